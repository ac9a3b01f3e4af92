//! The handlers, hooks, timers and inputs that a simulation has run, and their recent failures.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{self, Display};

use net::machine::Usage;
use serde::{Deserialize, Serialize};

/// The failing functions that a cause lists.
const FAILING_SHOWN_MAX: usize = 3;
const LINE_CHARS_MAX: usize = 110;
/// The protocols of matches and zones. Their inputs are listed instead.
const BUILT_IN: [&str; 2] = ["Match.", "Zone."];

/// The number of runs, by kind and name.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct Coverage(BTreeMap<String, BTreeMap<String, u64>>);

impl Coverage {
    pub fn add(&mut self, other: &Self) {
        for (kind, counts) in &other.0 {
            for (name, count) in counts {
                *self.count(kind, name.clone()) += count;
            }
        }
    }

    /// Lists the game's own code, and then the handlers of the `built_in` modules. Each line starts with a line break.
    pub(super) fn describe(&self, built_in: &BTreeSet<String>) -> String {
        let mut own = self.clone();
        let mut others = Self::default();
        let is_built_in =
            |name: &str| name.split_once('.').is_some_and(|(module, _)| built_in.contains(module));
        for (name, count) in own.0.remove("handler").unwrap_or_default() {
            match is_built_in(&name) {
                true => *others.count("built-in handler", name) = count,
                false => *own.count("handler", name) = count,
            }
        }
        format!("{own}{others}")
    }

    fn count(&mut self, kind: &str, name: String) -> &mut u64 {
        self.0.entry(kind.to_owned()).or_default().entry(name).or_default()
    }
}

/// Each line starts with a line break.
impl Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (kind, counts) in &self.0 {
            let ran = counts.iter().filter(|(_, count)| **count > 0);
            list(f, &format!("{kind}s that ran"), ran.map(|(name, count)| format!("{name} {count}")))?;
        }
        for (kind, counts) in &self.0 {
            let idle = counts.iter().filter(|(_, count)| **count == 0);
            list(f, &format!("{kind}s that never ran"), idle.map(|(name, _)| name.clone()))?;
        }
        Ok(())
    }
}

fn list(f: &mut fmt::Formatter<'_>, title: &str, items: impl Iterator<Item = String>) -> fmt::Result {
    let mut lines: Vec<String> = Vec::new();
    for item in items {
        match lines.last_mut().filter(|line| line.len() + item.len() < LINE_CHARS_MAX) {
            Some(line) => *line = format!("{line}, {item}"),
            None => lines.push(item),
        }
    }

    if lines.is_empty() { Ok(()) } else { write!(f, "\n{title}:\n  {}", lines.join(",\n  ")) }
}

/// The reports of all machines.
#[derive(Default)]
pub(super) struct Uses {
    pub coverage: Coverage,
    /// The number of failures and the last cause, by kind and name.
    pub failures: BTreeMap<String, (u64, String)>,
    /// The function that last wrote each record, by its table and key.
    pub writers: BTreeMap<(&'static str, Vec<u8>), String>,
}

impl Uses {
    pub fn record(&mut self, kind: &str, name: String, usage: Usage<'_>) {
        if kind == "handler" && BUILT_IN.iter().any(|prefix| name.starts_with(prefix)) {
            return;
        }

        match usage {
            Usage::Failed(cause) => {
                let (count, last) = self.failures.entry(format!("the {kind} {name}")).or_default();
                *count += 1;
                *last = cause.to_string();
            }
            usage => *self.coverage.count(kind, name) += u64::from(matches!(usage, Usage::Ran)),
        }
    }

    /// Describes the functions that have failed most often.
    pub fn describe_failures(&self) -> Vec<String> {
        let mut failures: Vec<_> = self.failures.iter().collect();
        failures.sort_by_key(|(_, (count, _))| std::cmp::Reverse(*count));

        let shown = failures.into_iter().take(FAILING_SHOWN_MAX);
        shown
            .map(|(name, (count, cause))| format!("{name} failed {count} times after the faults: {cause}"))
            .collect()
    }
}
