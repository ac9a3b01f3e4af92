//! The files of the web console, embedded in the binary. They contain no inline script or style. The HTTP layer
//! serves them and adds the security headers.

const HTML: &str = "text/html; charset=utf-8";

/// Path, content type and content.
const FILES: &[(&str, &str, &str)] = &[("/index.html", HTML, include_str!("../console/index.html"))];

/// Returns the content type and the content of the file at a URL's path, such as `/index.html`.
pub fn file(path: &str) -> Option<(&'static str, &'static str)> {
    let mut files = FILES.iter().chain(js_client::UI_FILES);
    files.find(|(name, ..)| *name == path).map(|&(_, kind, text)| (kind, text))
}
