//! C# identifiers, string literals and documentation comments.

use std::collections::BTreeSet;
use std::fmt::Write;

/// The members that every class inherits.
const INHERITED: [&str; 7] =
    ["Equals", "Finalize", "GetHashCode", "GetType", "MemberwiseClone", "ReferenceEquals", "ToString"];

/// The identifiers of one namespace or type.
pub(super) struct Scope(BTreeSet<String>);

impl Scope {
    pub fn new(reserved: &[&str]) -> Self {
        Self(reserved.iter().chain(&INHERITED).map(|&name| name.to_owned()).collect())
    }

    /// Returns `name` in PascalCase, with underscores appended until it is unique. Keywords are in lower
    /// case, so the result is never one.
    pub fn claim(&mut self, name: &str) -> String {
        let mut name = pascal(name);
        while !self.0.insert(name.clone()) {
            name.push('_');
        }
        name
    }
}

/// Converts `snake_case`, `SCREAMING_CASE`, `camelCase` and dotted names.
pub(super) fn pascal(name: &str) -> String {
    let mut out = String::new();
    let has_lower_case = name.chars().any(char::is_lowercase);
    for word in name.split(|c: char| !c.is_alphanumeric()) {
        let mut chars = word.chars();
        out.extend(chars.next().into_iter().flat_map(char::to_uppercase));
        out.push_str(&if has_lower_case { chars.collect() } else { chars.as_str().to_lowercase() });
    }
    if !out.starts_with(char::is_alphabetic) {
        out.insert(0, '_');
    }
    out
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
