//! The one function that plans the step from one version to another. A check, a publication, a rollback, a start, the
//! console and `dev` all call it, and so cannot disagree.

use std::fmt;

use crate::change::{Change, Parts, apply, between, labels};
use crate::definition::{Definition, Kind, Readers};
use crate::harm::{self, Harm};
use crate::meanings::{Meanings, Misreading};

/// The inputs of a plan besides the two definitions.
#[derive(Debug, Default)]
pub struct Context {
    pub parts_before: Parts,
    pub parts_after: Parts,
    /// Those of all earlier versions.
    pub meanings: Meanings,
    /// The publications that are scheduled for later, in their order.
    pub schedules: Vec<Schedule>,
    /// The harms that a comparison of the rows has found.
    pub losses: Vec<Harm>,
    /// Lets a message get a meaning back that it has had. A provider that restarts with the previous build needs that.
    pub allows_returns: bool,
}

/// A scheduled publication.
#[derive(Debug, Clone)]
pub struct Schedule {
    pub number: u64,
    pub changes: Vec<Change>,
}

/// The step from one version to another. It may be taken if it has no refusals, and each harm is accepted.
#[derive(Debug, Default)]
pub struct Plan {
    /// The parts that change.
    pub changes: Vec<Change>,
    /// The declarations that change.
    pub steps: Vec<Step>,
    /// Effects that need no consent.
    pub notes: Vec<String>,
    pub harms: Vec<Harm>,
    pub refusals: Vec<String>,
    /// The scheduled publications that can no longer be made, each with the cause.
    pub broken_schedules: Vec<(u64, String)>,
    /// Those to store with the new version.
    pub meanings: Meanings,
}

/// The change of one declaration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Step {
    Add(Kind, String),
    Change(Kind, String),
    Remove(Kind, String),
}

/// Plans the step from the version with the definition `before` to the one with `after`.
pub fn plan(before: &Definition, after: &Definition, context: Context) -> Plan {
    let Context { parts_before, parts_after, mut meanings, schedules, losses, allows_returns } = context;
    let mut plan = Plan { changes: between(&parts_before, &parts_after), ..Plan::default() };
    plan.compare_declarations(before, after);

    // A provider of 1859de7 stores no meanings, so they may lack the live version.
    meanings.add(before);
    for misreading in meanings.add(after) {
        plan.add_misreading(misreading, allows_returns);
    }
    plan.meanings = meanings;

    for (number, conflicts) in broken_schedules(parts_after, &schedules) {
        plan.add_broken_schedule(number, &labels(conflicts));
    }
    plan.harms.extend(losses);
    plan.harms = harm::listed(std::mem::take(&mut plan.harms));
    plan
}

impl Plan {
    fn compare_declarations(&mut self, before: &Definition, after: &Definition) {
        for (key, declared) in &after.declarations {
            let (kind, name) = key;
            let earlier = before.declarations.get(key);
            if earlier == Some(declared) {
                continue;
            }

            if declared.is_unique {
                self.notes.push(format!(
                    "the index {name} refuses new duplicates while it is built, also those of the running code; stored \
                     ones delay the release until they are resolved"
                ));
            }
            let Some(earlier) = earlier else {
                self.steps.push(Step::Add(*kind, name.clone()));
                continue;
            };
            self.steps.push(Step::Change(*kind, name.clone()));
            if let (Some(old), Some(new)) = (earlier.id, declared.id)
                && old != new
            {
                self.add_new_id(*kind, name, old, new);
            }
        }

        for (kind, name) in before.declarations.keys().filter(|key| !after.declarations.contains_key(*key)) {
            self.steps.push(Step::Remove(*kind, name.clone()));
            match kind {
                Kind::Timer => self.notes.push(format!(
                    "pending calls of the timer {name} stay stored, and fire only if it returns"
                )),
                Kind::Outbox | Kind::Job => self.notes.push(format!(
                    "pending work of the {kind} {name} stays stored, and is done only if it returns"
                )),
                _ => {}
            }
        }
    }

    fn add_new_id(&mut self, kind: Kind, name: &str, old: i64, new: i64) {
        match kind {
            Kind::Match => self.refusals.push(format!(
                "match {name} has the ID {new}, and its open matches have {old}; keep the ID, or change the name too"
            )),
            Kind::Module | Kind::Error => self.harms.push(Harm::new(
                "clients",
                format!("installed clients know the {kind} {name} by the number {old}, and it gets {new}"),
            )),
            // The storage checks the IDs of tables and fields.
            _ => {}
        }
    }

    fn add_misreading(&mut self, misreading: Misreading, allows_returns: bool) {
        let Misreading { readers, is_return, text } = misreading;
        let (topic, effect) = match readers {
            Readers::Storage => ("stored", format!("stored messages would be misread as {text}")),
            Readers::Clients => ("clients", format!("installed clients disagree about {text}")),
        };

        if is_return && allows_returns {
            self.notes.push(effect);
        } else if readers == Readers::Storage && !is_return {
            self.refusals.push(format!(
                "{effect}; use a new name and number instead, or declare a rename with `reserved \"former name\";`"
            ));
        } else {
            self.harms.push(Harm::new(topic, effect));
        }
    }

    fn add_broken_schedule(&mut self, number: u64, parts: &str) {
        let text = format!(
            "the scheduled publication {number} fails, because it would undo this change of {parts}; schedule it again \
             afterwards"
        );
        self.harms.push(Harm::new("schedule", text));
        self.broken_schedules
            .push((number, format!("{parts} has changed since it was scheduled; schedule it again")));
    }
}

/// Returns the scheduled publications that cannot follow a version, each with the parts that conflict.
pub fn broken_schedules(mut parts: Parts, schedules: &[Schedule]) -> Vec<(u64, Vec<String>)> {
    let mut broken = Vec::new();
    for Schedule { number, changes } in schedules {
        match apply(&parts, changes) {
            Ok(changed) => parts = changed,
            Err(conflicts) => broken.push((*number, conflicts)),
        }
    }
    broken
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Add(kind, name) => write!(f, "{kind} {name} is new"),
            Self::Change(kind, name) => write!(f, "{kind} {name} changes"),
            Self::Remove(kind, name) => write!(f, "{kind} {name} is removed"),
        }
    }
}

#[cfg(test)]
mod tests;
