//! The errors of data files, each with its place.

use std::fmt;

/// Further problems are only counted.
pub(crate) const LISTED_MAX: usize = 10_000;
const QUOTED_CHARS_MAX: usize = 60;

/// One error in the data. A part of its place that does not apply is empty or 0.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord)]
#[non_exhaustive]
pub struct Problem {
    /// The file, or the table of a bundle.
    pub file: String,
    /// The sheet of a workbook.
    pub sheet: String,
    /// The row of a sheet, the line of a CSV file or the position in a JSON list, from 1.
    pub row: u32,
    /// The column's letter and name.
    pub column: String,
    /// The cause and the remedy.
    pub text: String,
}

impl Problem {
    pub(crate) fn in_file(file: &str, text: impl fmt::Display) -> Self {
        Self { file: file.to_owned(), text: text.to_string(), ..Self::default() }
    }

    pub(crate) fn place(&self) -> String {
        let sheet = (!self.sheet.is_empty()).then(|| format!(", sheet {}", self.sheet));
        let row = (self.row > 0).then(|| format!(", row {}", self.row));
        let column = (!self.column.is_empty()).then(|| format!(", column {}", self.column));
        [Some(self.file.clone()), sheet, row, column].into_iter().flatten().collect()
    }
}

impl fmt::Display for Problem {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.place(), self.text)
    }
}

/// All errors of the data. It prints one per line.
#[derive(Debug, Clone, Default, PartialEq, Eq, thiserror::Error)]
pub struct Problems {
    listed: Vec<Problem>,
    count: usize,
}

impl Problems {
    /// Returns the first 10,000, by place.
    pub fn list(&self) -> &[Problem] {
        &self.listed
    }

    /// Returns the number of errors, including those that are not listed.
    pub fn count(&self) -> usize {
        self.count
    }

    pub(crate) fn add(&mut self, problem: Problem) {
        self.count += 1;
        if self.listed.len() < LISTED_MAX {
            self.listed.push(problem);
        }
    }

    pub(crate) fn into_result(mut self) -> Result<(), Self> {
        self.listed.sort();
        if self.count == 0 { Ok(()) } else { Err(self) }
    }
}

impl From<Problem> for Problems {
    fn from(problem: Problem) -> Self {
        Self { listed: vec![problem], count: 1 }
    }
}

impl fmt::Display for Problems {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.count {
            1 => write!(f, "the data has 1 error:")?,
            count @ ..=LISTED_MAX => write!(f, "the data has {count} errors:")?,
            count => write!(f, "the data has {count} errors; the first {LISTED_MAX} are:")?,
        }
        self.listed.iter().try_for_each(|problem| write!(f, "\n  {problem}"))
    }
}

/// Shortens a designer's text for a message, and escapes its control characters.
pub(crate) fn quoted(text: &str) -> String {
    match text.char_indices().nth(QUOTED_CHARS_MAX) {
        Some((end, _)) => format!("{:?}…", &text[..end]),
        None => format!("{text:?}"),
    }
}

/// Returns the candidate that is most probably a misspelling or a variation of `name`.
pub(crate) fn similar<'a>(name: &str, candidates: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let scored = candidates.filter(|it| it.len() <= 4 * QUOTED_CHARS_MAX).map(|candidate| {
        let lower = candidate.to_lowercase();
        let floor = if name.len() > 2 && lower.contains(name) { 0.9 } else { 0.0 };
        (strsim::jaro_winkler(&lower, name).max(floor), candidate)
    });
    scored.filter(|(score, _)| *score > 0.85).max_by(|one, other| one.0.total_cmp(&other.0)).map(|it| it.1)
}
