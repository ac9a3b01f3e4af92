//! The static files of the browser client.

/// One file of the page.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct File {
    /// The URL path without the leading `/`; empty for the page itself.
    pub path: &'static str,
    pub content_type: &'static str,
    pub text: &'static str,
}

/// All files of the page.
pub const FILES: &[File] = &[];
