//! Validation and normal forms of players' text. The rules of single scripts are in `spelling`.

use std::ops::RangeInclusive;

use linkstead::Result;
use unicode_normalization::UnicodeNormalization;

use super::error::{KitError, ensure};
use super::spelling::{is_name_character, without_stray_joiners};

/// The most characters in a name under any settings.
pub(crate) const NAME_MAX: usize = 64;
/// Keeps a folded name within the size of a key. One character can expand to 33 bytes.
pub(crate) const FOLDED_BYTES_MAX: usize = 256;

/// Returns a name without its case and Unicode form. Indexes store its results, so it must never change.
pub(crate) fn fold(name: &str) -> String {
    if name.is_ascii() {
        return name.to_ascii_lowercase();
    }

    // The round trip through upper case also equates ß with ss, and both forms of sigma.
    let lower = name.nfkc().flat_map(char::to_lowercase);
    lower.flat_map(char::to_uppercase).flat_map(char::to_lowercase).nfkc().collect()
}

/// Returns a name in composed form, with single spaces between its words.
pub(crate) fn name(typed: &str, length: &RangeInclusive<usize>) -> Result<String> {
    ensure(typed.len() <= 4 * FOLDED_BYTES_MAX, KitError::TextTooLong)?;
    let words = without_stray_joiners(typed).split_whitespace().collect::<Vec<_>>().join(" ");
    // Phone keyboards type a curly apostrophe.
    let name: String = words.replace('\u{2019}', "'").nfc().collect();
    check_length(&name, length)?;
    ensure(fold(&name).len() <= FOLDED_BYTES_MAX, KitError::TextTooLong)?;
    ensure(name.chars().all(is_name_character), KitError::InvalidCharacter)?;
    Ok(name)
}

/// Returns a line or a description, trimmed and with Unix line ends.
pub(crate) fn prose(typed: &str, length: &RangeInclusive<usize>) -> Result<String> {
    let text = typed.trim().replace("\r\n", "\n");
    check_length(&text, length)?;
    let is_direction_override = |it| matches!(it, '\u{202D}' | '\u{202E}');
    let is_allowed = |it: char| matches!(it, '\n' | '\t') || !it.is_control() && !is_direction_override(it);
    ensure(text.chars().all(is_allowed), KitError::InvalidCharacter)?;
    Ok(text)
}

fn check_length(text: &str, length: &RangeInclusive<usize>) -> Result<()> {
    let count = text.chars().count();
    ensure(count >= *length.start(), KitError::TextTooShort)?;
    ensure(count <= *length.end(), KitError::TextTooLong)
}
