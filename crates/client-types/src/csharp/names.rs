//! C# identifiers, string literals and documentation comments.

use std::fmt::Write;

use crate::names::Scope;

/// The members that every class inherits.
const INHERITED: [&str; 7] =
    ["Equals", "Finalize", "GetHashCode", "GetType", "MemberwiseClone", "ReferenceEquals", "ToString"];

/// Returns the scope of a class or namespace.
pub(super) fn new_scope(reserved: &[&str]) -> Scope {
    Scope::new(&[reserved, &INHERITED].concat())
}

/// Returns a string literal in ASCII.
pub(super) fn literal(text: &str) -> String {
    let mut out = String::from('"');
    for unit in text.encode_utf16() {
        let _ = match u8::try_from(unit).map(char::from) {
            Ok(c @ ('"' | '\\')) => write!(out, "\\{c}"),
            Ok(c @ ' '..='~') => write!(out, "{c}"),
            _ => write!(out, "\\u{unit:04x}"),
        };
    }
    out + "\""
}

/// Returns a documentation comment of one line, or nothing for an empty text.
pub(super) fn summary(indent: &str, text: &str) -> String {
    // C# also ends a line at U+0085, U+2028 and U+2029, and XML forbids control characters.
    let is_break = |c: char| c.is_whitespace() || c.is_control();
    let text = text.split(is_break).filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ");
    if text.is_empty() {
        return text;
    }

    let text = text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;");
    format!("{indent}/// <summary>{text}</summary>\n")
}
