//! `was = "…"`: the former names of a table or field.

use std::collections::BTreeSet;

use proc_macro2::Span;
use syn::LitStr;

use crate::errors::Errors;

/// A name of a table or a field has at most these bytes.
pub const NAME_BYTES_MAX: usize = 64;

/// A former name and its span.
pub struct FormerName {
    pub name: String,
    pub at: Span,
}

/// Splits an argument into its comma-separated names.
pub fn names(text: &LitStr) -> Vec<FormerName> {
    text.value().split(',').map(|name| FormerName { name: name.trim().to_owned(), at: text.span() }).collect()
}

/// Validates former names. `present` is the current name; `noun` is "table" or "field".
pub fn check(
    all: &[FormerName],
    present: &str,
    noun: &str,
    allowed: impl Fn(u8) -> bool,
    errors: &mut Errors,
) {
    let mut seen = BTreeSet::new();
    for was in all {
        let name = was.name.as_str();
        if name.is_empty() || name.len() > NAME_BYTES_MAX || !name.bytes().all(&allowed) {
            let text = format!(
                "`was` needs a name that the {noun} had: `was = \"points\"`; {name:?} is not a valid name"
            );
            errors.add(was.at, text);
        } else if name == present {
            errors.add(was.at, format!("the {noun} is called `{name}` now; `was` is for its former names"));
        } else if !seen.insert(name) {
            errors.add(was.at, format!("`was` lists `{name}` twice"));
        }
    }
}
