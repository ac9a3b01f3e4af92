//! C++ member names, string literals and comments.

use std::fmt::Write;

use crate::names::Scope;

/// The keywords of C++20, and the lower-case macros of compilers and common system headers.
const RESERVED: &str = "alignas alignof and and_eq asm assert auto bitand bitor bool break case catch char char16_t \
    char32_t char8_t class co_await co_return co_yield compl concept const const_cast consteval constexpr constinit \
    continue decltype default delete do double dynamic_cast else enum errno explicit export extern false far float \
    for friend goto i386 if inline int interface linux long mutable namespace near new noexcept not not_eq nullptr \
    operator or or_eq private protected public register reinterpret_cast requires return short signed sizeof small \
    static static_assert static_cast stderr stdin stdout struct switch template this thread_local throw true try \
    typedef typeid typename typeof union unix unsigned using virtual void volatile wchar_t while xor xor_eq";

/// Returns the scope of a struct's members.
pub(super) fn member_scope() -> Scope {
    Scope::new(&RESERVED.split(' ').collect::<Vec<_>>())
}

/// Converts `camelCase`, which the descriptors have, to `snake_case`.
pub(super) fn snake(name: &str) -> String {
    let mut out = String::new();
    for c in name.chars() {
        if c.is_ascii_uppercase() && out.ends_with(|last| last != '_') {
            out.push('_');
        }
        out.push(if c.is_ascii_alphanumeric() { c.to_ascii_lowercase() } else { '_' });
    }

    if out.starts_with(|c: char| c.is_ascii_lowercase()) { out } else { format!("field_{out}") }
}

/// Returns a string literal in ASCII. An octal escape, unlike a hexadecimal one, cannot absorb the next character.
pub(super) fn literal(text: &str) -> String {
    let mut out = String::from('"');
    for byte in text.bytes() {
        let _ = match byte {
            b'"' | b'\\' | b'?' => write!(out, "\\{}", char::from(byte)),
            b' '..=b'~' => write!(out, "{}", char::from(byte)),
            _ => write!(out, "\\{byte:03o}"),
        };
    }
    out + "\""
}

/// Returns a comment of one line, or nothing for an empty text.
pub(super) fn comment(indent: &str, text: &str) -> String {
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ");
    // A final backslash, or its trigraph, would extend the comment over the next line.
    let end = if text.ends_with('\\') || text.ends_with("??/") { "." } else { "" };
    if text.is_empty() { text } else { format!("{indent}/// {text}{end}\n") }
}
