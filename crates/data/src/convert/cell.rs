//! A value as its file has it, before its column's type gives it a meaning.

use serde_json::Value;

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) enum Cell {
    #[default]
    Empty,
    Text(String),
    /// A number that has only the 15 digits of a spreadsheet.
    Number(f64),
    /// A value that the sheet displays as another text.
    Formatted(Box<Formatted>),
    /// A date in ISO 8601. It has an offset only if the sheet displays one.
    Date(String),
    /// A time without a date. A spreadsheet makes one of `1:30`, whether that meant hours, minutes or a count.
    Clock,
    /// The values of a list, from several columns or already separated.
    List(Vec<Cell>),
    /// A value of a JSON file or a bundle.
    Json(Value),
    /// Why the cell has no usable value.
    Invalid(String),
}

#[derive(Debug, Clone, PartialEq)]
pub(crate) struct Formatted {
    pub stored: Cell,
    /// `None` if the format hides the value or is not supported.
    pub shown: Option<String>,
}

impl Cell {
    pub fn text(text: &str) -> Self {
        match text.trim_matches(|it: char| it.is_whitespace() || matches!(it, '\u{200b}' | '\u{feff}')) {
            "" => Self::Empty,
            text => Self::Text(if text.contains('\r') { unify_line_ends(text) } else { text.to_owned() }),
        }
    }

    /// Adds the text that the sheet displays.
    pub fn shown_as(self, shown: Option<&str>) -> Self {
        let shown = shown.map(Self::text).unwrap_or_default();
        if self == shown || self == Self::Empty {
            return self;
        }
        Self::Formatted(Box::new(Formatted { stored: self, shown: shown.as_text().map(str::to_owned) }))
    }

    /// Returns the stored text.
    pub fn as_text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            Self::Formatted(formatted) => formatted.stored.as_text(),
            _ => None,
        }
    }

    pub fn text_bytes(&self) -> usize {
        match self {
            Self::Text(text) | Self::Date(text) | Self::Invalid(text) => text.len(),
            Self::Formatted(it) => it.stored.text_bytes() + it.shown.as_ref().map_or(0, String::len),
            _ => 0,
        }
    }
}

pub(crate) fn unify_line_ends(text: &str) -> String {
    text.replace("\r\r\n", "\n").replace("\r\n", "\n").replace('\r', "\n")
}
