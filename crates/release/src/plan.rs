//! The one function that plans the step from one version to another. A check, a publication, a rollback, a start, the
//! console and `dev` all call it, and so cannot disagree.

use std::fmt;

use crate::change::{Change, Parts, apply, between, label, labels};
use crate::definition::{Declaration, Definition, Kind, Readers};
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
    /// Matches are open whose type the new version lacks.
    pub has_retired_matches: bool,
    pub purpose: Purpose,
}

/// The use of a plan.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Purpose {
    #[default]
    Release,
    /// Stored code cannot be corrected, so nothing that has run before is refused. It may do harm.
    Rollback,
    /// A message may get a meaning back that it has had, since a provider may restart with the previous build.
    Start,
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
    /// The input of that name, if the harms depend on it.
    pub has_retired_matches: Option<bool>,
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
    let Context { parts_before, parts_after, mut meanings, schedules, losses, has_retired_matches, purpose } =
        context;
    let mut plan = Plan { changes: between(&parts_before, &parts_after), ..Plan::default() };
    plan.compare_declarations(before, after, purpose);
    plan.check_indexes_of_hooks(before, after, has_retired_matches);

    // A provider of 1859de7 stores no meanings, so they may lack the live version.
    meanings.add(before);
    for misreading in meanings.add(after) {
        plan.add_misreading(misreading, purpose);
    }
    plan.meanings = meanings;

    plan.compare_schedules(&parts_before, &parts_after, &schedules);
    plan.harms.extend(losses);
    plan.harms = harm::listed(std::mem::take(&mut plan.harms));
    plan
}

impl Plan {
    fn compare_declarations(&mut self, before: &Definition, after: &Definition, purpose: Purpose) {
        for (key, declared) in &after.declarations {
            let (kind, name) = key;
            match before.declarations.get(key) {
                Some(earlier) if earlier == declared => continue,
                Some(earlier) => self.add_change(*kind, name, [earlier, declared], purpose),
                None => {
                    self.steps.push(Step::Add(*kind, name.clone()));
                    self.check_kind_of_id(*kind, name, declared, before);
                }
            }

            if declared.is_unique {
                self.notes.push(format!(
                    "the index {name} refuses new duplicates while it is built, also those of the running code; stored \
                     ones refuse the release"
                ));
            }
        }

        for (kind, name) in before.declarations.keys().filter(|key| !after.declarations.contains_key(*key)) {
            self.add_removal(*kind, name, after);
        }
    }

    /// The hooks of a removed match type keep their code. A transaction can read only an index that is unique.
    fn check_indexes_of_hooks(&mut self, before: &Definition, after: &Definition, has_retired_matches: bool) {
        for (key @ (_, name), declared) in &before.declarations {
            if !declared.is_unique || after.declarations.contains_key(key) {
                continue;
            }

            self.has_retired_matches = Some(has_retired_matches);
            if has_retired_matches {
                let text = format!(
                    "the hooks of a removed match type may read the index {name}, and its open matches would then pay only \
                     after a rollback; remove the index once they have ended"
                );
                self.harms.push(Harm::new("index", text));
            }
        }
    }

    fn add_change(
        &mut self,
        kind: Kind,
        name: &str,
        [earlier, declared]: [&Declaration; 2],
        purpose: Purpose,
    ) {
        self.steps.push(Step::Change(kind, name.to_owned()));
        if let (Some(old), Some(new)) = (earlier.id, declared.id)
            && old != new
        {
            self.add_new_id(kind, name, old, new);
        }

        // The running code needs the index of that name until the release.
        if kind == Kind::Index && purpose == Purpose::Rollback {
            let text = format!(
                "the index {name} has another definition, so its queries fail until it is built again"
            );
            self.harms.push(Harm::new("index", text));
        } else if kind == Kind::Index {
            self.refusals.push(format!("the index {name} has another definition; give it a new name"));
        }
    }

    /// A provider keeps the host of a match type, so its ID cannot pass between a module and a match type.
    fn check_kind_of_id(&mut self, kind: Kind, name: &str, declared: &Declaration, before: &Definition) {
        for ((other_kind, other), earlier) in &before.declarations {
            let is_switch =
                matches!((kind, other_kind), (Kind::Module, Kind::Match) | (Kind::Match, Kind::Module));
            if is_switch && earlier.id == declared.id {
                self.refusals
                    .push(format!("{kind} {name} has the ID of {other_kind} {other}; choose another"));
            }
        }
    }

    fn add_removal(&mut self, kind: Kind, name: &str, after: &Definition) {
        self.steps.push(Step::Remove(kind, name.to_owned()));
        match (kind, name.split_once('.')) {
            (Kind::Timer, _) => {
                self.notes.push(format!(
                    "pending calls of the timer {name} stay stored, and fire only if it returns"
                ));
            }
            (Kind::Outbox | Kind::Job, _) => {
                self.notes.push(format!(
                    "pending work of the {kind} {name} stays stored, and is done only if it returns"
                ));
            }
            (Kind::Hook, Some((game, "onUndelivered"))) => {
                let text = format!(
                    "the messages on their way to the rooms of {game} may be neither delivered nor refunded"
                );
                self.harms.push(Harm::new("players", text));
            }
            // The matches of a removed type keep the hooks of its last version.
            (Kind::Hook, Some((game, "onResult" | "onRefund")))
                if after.declarations.contains_key(&(Kind::Match, game.to_owned())) =>
            {
                let text = format!(
                    "the open matches of {game} lose their hook {name}, so it pays their players nothing"
                );
                self.harms.push(Harm::new("players", text));
            }
            _ => {}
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

    fn add_misreading(&mut self, misreading: Misreading, purpose: Purpose) {
        let Misreading { readers, is_return, text } = misreading;
        let (topic, effect) = match readers {
            Readers::Storage => ("stored", format!("stored messages would be misread as {text}")),
            Readers::Clients => (
                "clients",
                format!(
                    "installed clients disagree about {text}; a mere rename needs `reserved \"former name\";`"
                ),
            ),
        };

        if is_return && purpose == Purpose::Start {
            self.notes.push(effect);
        } else if readers == Readers::Storage && !is_return && purpose != Purpose::Rollback {
            self.refusals.push(format!(
                "{effect}; use a new name and number instead, or declare a rename with `reserved \"former name\";`"
            ));
        } else {
            self.harms.push(Harm::new(topic, effect));
        }
    }

    fn compare_schedules(&mut self, before: &Parts, after: &Parts, schedules: &[Schedule]) {
        let were_broken = broken_schedules(before.clone(), schedules);
        for (number, conflicts) in broken_schedules(after.clone(), schedules) {
            let parts = labels(conflicts);
            self.broken_schedules
                .push((number, format!("{parts} has changed since it was scheduled; schedule it again")));
            if were_broken.iter().all(|(other, _)| *other != number) {
                let text = format!(
                    "the scheduled publication {number} fails, because it would undo this change of {parts}; schedule it \
                     again afterwards"
                );
                self.harms.push(Harm::new("schedule", text));
            }
        }

        // The files still have the rows that were scheduled last, such as the prices after a sale.
        for change in &self.changes {
            let is_same = |scheduled: &Change| scheduled.part == change.part && scheduled.to == change.to;
            let next = schedules
                .iter()
                .find(|schedule| schedule.changes.iter().any(|next| next.part == change.part));
            if let Some(Schedule { number, .. }) = next.filter(|next| next.changes.iter().any(is_same)) {
                let text = format!(
                    "it changes {} earlier than the scheduled publication {number} would; to leave that out, name the \
                     other tables, or `code`, with `--only`",
                    label(&change.part)
                );
                self.harms.push(Harm::new("schedule", text));
            }
        }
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
