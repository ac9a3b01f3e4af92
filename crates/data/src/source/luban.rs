//! The conventions of Luban's source files: the marks in a header, and the tags of rows.

use super::ReadOptions;
use crate::convert::Cell;
use crate::field::Kind;

/// The field of a JSON object that holds its tags.
pub(super) const TAG_FIELD: &str = "__tag__";
pub(super) const TEST_ROWS: &str = "this row has the tag test; set game.data.skip_tags = [\"test\"] to leave such rows out, or [] to include them";

/// Recognises `##` and `##var`, which begin a header. The column below holds each row's tags.
pub(super) fn is_header_mark(text: &str) -> bool {
    text.strip_prefix("##")
        .is_some_and(|rest| rest.chars().all(|it| it.is_ascii_alphabetic() || "#+".contains(it)))
}

/// Returns `parts` for `!parts#sep=,`.
pub(super) fn column_name(title: &str) -> &str {
    title.split('#').next().unwrap_or_default().trim_start_matches('!')
}

/// Returns an attribute that would change the column's values, such as `default=1`.
pub(super) fn unsupported_attribute(title: &str) -> Option<&str> {
    title.split('#').skip(1).find(|it| it.contains('=') && !it.starts_with("sep="))
}

/// Returns `,` for `parts#sep=,`.
pub(super) fn separators(title: &str) -> Vec<char> {
    let value = title.split('#').find_map(|attribute| attribute.strip_prefix("sep="));
    value.unwrap_or_default().chars().collect()
}

/// Applies the meanings of an empty cell, `""`, `null` and the column's separators.
pub(super) fn cell(kind: &Kind, cell: Cell, separators: &[char]) -> Cell {
    match (kind, cell.as_text()) {
        (Kind::Text, Some("\"\"")) => Cell::Json("".into()),
        (Kind::Text, None) if cell == Cell::Empty => Cell::Json("".into()),
        (Kind::Optional(_), Some("null" | "\"\"")) => Cell::Empty,
        (Kind::List(inner), Some(text)) if !separators.is_empty() => {
            let values = text.split(separators).map(Cell::text).filter(|it| *it != Cell::Empty);
            Cell::List(values.map(|value| self::cell(inner, value, &[])).collect())
        }
        _ => cell,
    }
}

/// `tags` are separated by commas.
fn has_tag(tags: &str, wanted: &str) -> bool {
    tags.split(',').any(|tag| tag.trim().to_lowercase() == wanted)
}

/// A row for tests goes live only if the game has chosen that.
pub(super) fn is_undecided(tags: &str, options: &ReadOptions) -> bool {
    options.skipped_tags.is_none() && has_tag(tags, "test")
}

pub(super) fn is_skipped(tags: &str, options: &ReadOptions) -> bool {
    options.skipped_tags.iter().flatten().any(|tag| has_tag(tags, tag))
}
