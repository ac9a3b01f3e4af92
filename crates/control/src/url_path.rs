//! The rule for the segments of a path, in requests and in the public URL.

pub(crate) const SEGMENT_BYTES_MAX: usize = 128;

/// Returns whether a path may have this text between two slashes.
pub(crate) fn is_valid_segment(part: &str) -> bool {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-@".contains(&byte);
    part.len() <= SEGMENT_BYTES_MAX && !part.starts_with('.') && part.bytes().all(allowed)
}
