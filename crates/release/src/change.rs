//! A version consists of *parts*: its code and each data table, or each key of a section of settings. A change replaces
//! one part, and names the content that its author saw there.

use std::collections::{BTreeMap, BTreeSet};

/// The name of the part that has the code. No table can have it.
pub const CODE: &str = "_code";

/// A digest of each part of a version, by name.
pub type Parts = BTreeMap<String, String>;

/// The replacement of one part. An empty digest means that the part is absent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    pub part: String,
    /// The digest that its author saw.
    pub from: String,
    pub to: String,
}

impl Change {
    /// Returns whether something else has changed the part since the author saw it.
    pub fn conflicts_with(&self, live: &Parts) -> bool {
        let found = digest(live, &self.part);
        found != self.from && found != self.to
    }
}

/// Returns the changes that lead from one version to another.
pub fn between(from: &Parts, to: &Parts) -> Vec<Change> {
    let mut changes = Vec::new();
    for part in from.keys().chain(to.keys()).collect::<BTreeSet<_>>() {
        if from.get(part) != to.get(part) {
            changes.push(Change {
                part: part.clone(),
                from: digest(from, part).to_owned(),
                to: digest(to, part).to_owned(),
            });
        }
    }
    changes
}

/// Returns a version with these changes, which leave all other parts alone.
///
/// # Errors
///
/// Returns the parts that conflict.
pub fn apply(live: &Parts, changes: &[Change]) -> Result<Parts, Vec<String>> {
    let mut changed = live.clone();
    let mut conflicts = Vec::new();
    for change in changes {
        if change.conflicts_with(live) {
            conflicts.push(change.part.clone());
        } else if change.to.is_empty() {
            changed.remove(&change.part);
        } else {
            changed.insert(change.part.clone(), change.to.clone());
        }
    }

    if conflicts.is_empty() { Ok(changed) } else { Err(conflicts) }
}

pub(crate) fn digest<'a>(parts: &'a Parts, part: &str) -> &'a str {
    parts.get(part).map_or("", String::as_str)
}

/// Names a part for an operator.
pub fn label(part: &str) -> &str {
    if part == CODE { "the code" } else { part }
}

/// Names several parts for an operator.
pub fn labels(parts: impl IntoIterator<Item = impl AsRef<str>>) -> String {
    let labels: Vec<_> = parts.into_iter().map(|part| label(part.as_ref()).to_owned()).collect();
    labels.join(", ")
}
