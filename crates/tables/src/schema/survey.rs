//! This provider's part in the survey, by which a table job learns which indexes and migrations the running
//! providers declare, and that they have written their earlier commits.
//!
//! Each lease renewal carries a report, and its reply has the merged reports of all sessions. A provider reads the
//! schema only when a report asks for a newer revision, so a game without table jobs has no cost.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use node::lock::Mutex;
use storage::TableId;
use tokio::sync::{Notify, watch};
use wire::cache::message::{LogSupport, MissingDeclaration, SchemaSurvey};

use super::declarations::{Declarations, Declared, name_of, undeclared};
use super::language::Language;
use super::logs::Document;
use super::registration::Registration;
use crate::error::Error;

#[derive(Default)]
pub(crate) struct Survey {
    state: Mutex<State>,
    /// Notified when the schema must be read again.
    pub outdated: Notify,
    /// The latest reply, once there is one.
    pub reply: watch::Sender<Option<LogSupport>>,
}

#[derive(Default)]
struct State {
    tables: BTreeMap<TableId, OpenTable>,
    wanted_revision: u64,
    revision: u64,
    /// The required and added declarations of that revision.
    listed: Declarations,
    /// Why a table was closed.
    closed: Option<String>,
    /// Counts the tables whose removals have ended.
    removals_ended: u64,
}

struct OpenTable {
    language: Language,
    name: &'static str,
    registration: Arc<Registration>,
    declared: BTreeSet<String>,
    /// The indexes that this provider removes before it uses the table.
    removing: &'static [&'static str],
    /// The value of `removals_ended` since their removal, or `u64::MAX` before it.
    removed_at: u64,
}

/// The moment before a read of the schema. Its result may still list the indexes that were removed since.
#[derive(Clone, Copy)]
pub(crate) struct ReadStart(u64);

impl Survey {
    pub fn add_table(
        &self,
        id: TableId,
        name: &'static str,
        declared: Declared,
        registration: Arc<Registration>,
    ) {
        let Declared { removed: removing, language, .. } = declared;
        let declared = declared.all().map(str::to_owned).collect();
        self.state
            .lock()
            .tables
            .insert(id, OpenTable { name, registration, declared, removing, removed_at: u64::MAX, language });
    }

    pub fn declare(&self, table: TableId, declaration: &str) {
        if let Some(table) = self.state.lock().tables.get_mut(&table) {
            table.declared.insert(declaration.to_owned());
        }
    }

    /// Notes that the table's former indexes are no longer required.
    pub fn end_removals(&self, table: TableId) {
        let State { tables, removals_ended, .. } = &mut *self.state.lock();
        if let Some(table) = tables.get_mut(&table) {
            *removals_ended += 1;
            table.removed_at = *removals_ended;
        }
    }

    pub fn begin_read(&self) -> ReadStart {
        ReadStart(self.state.lock().removals_ended)
    }

    /// Asks all providers to read this revision.
    pub fn want(&self, revision: u64) {
        let mut state = self.state.lock();
        state.wanted_revision = state.wanted_revision.max(revision);
        self.outdated.notify_one();
    }

    pub fn report(&self, provider: &str) -> SchemaSurvey {
        let state = self.state.lock();
        let is_missing = |(table, one): &&(TableId, String)| {
            state.tables.get(table).is_some_and(|table| !table.declared.contains(one))
        };
        let missing = state.listed.iter().filter(is_missing).map(|(table, declaration)| MissingDeclaration {
            table: table.0,
            declaration: declaration.clone(),
            provider: provider.to_owned(),
        });
        SchemaSurvey {
            wanted_revision: state.wanted_revision,
            revision: state.revision,
            missing: missing.collect(),
        }
    }

    pub fn receive(&self, reply: &LogSupport) {
        if reply.schema.as_ref().is_some_and(|all| all.wanted_revision > self.state.lock().revision) {
            self.outdated.notify_one();
        }
        self.reply.send_replace(Some(reply.clone()));
    }

    /// Reports this revision from now on. The commits from before it was read must be durable.
    pub fn acknowledge(&self, revision: u64, schema: Document) {
        let mut state = self.state.lock();
        state.revision = revision;
        state.listed = schema.required();
        state.listed.extend(schema.added);
    }

    /// Closes each table that requires an index which this provider does not maintain. That can be the case if the
    /// provider had no session while the index was built.
    pub fn close_outdated_tables(&self, schema: &Document, read: ReadStart) {
        let State { tables, closed, .. } = &mut *self.state.lock();
        for (id, one) in schema.required() {
            let Some(table) = tables.get(&id) else { continue };
            let was_removing = table.removed_at > read.0 && table.removing.contains(&name_of(&one));
            if table.declared.contains(&one) || was_removing {
                continue;
            }
            let why = undeclared(id, table.name, &one, table.language).to_string();
            // A pending registration reports its own failure.
            if table.registration.is_open() {
                tracing::error!("closing a table: {why}");
                *closed = Some(why.clone());
                node::watchdog::fail(format!("table {} is closed", table.name));
            }
            table.registration.close(Error::Schema(why));
        }
    }

    /// Returns why a table was closed, if one was.
    pub fn closed(&self) -> Option<String> {
        self.state.lock().closed.clone()
    }
}

#[cfg(test)]
mod tests {
    use redirect_macros::Record;

    use super::*;
    use crate::schema::declarations::set_required;
    use crate::schema::shape::TableShape;

    const HERO: TableId = TableId(1);

    #[derive(Clone, PartialEq, prost::Message, Record)]
    #[record(crate = "crate", table = "hero", id = 1, key = u64)]
    struct Hero {}

    /// A read that began before the removal still lists the index. In a later read, it has been added again.
    #[test]
    fn late_read_does_not_close_a_table_for_its_removed_index() {
        let mut schema = Document::read(&[]).unwrap();
        schema.schema.tables.push(TableShape::of::<Hero>());
        set_required(&mut schema.schema, &[(HERO, "by_name=unique(name)".to_owned())].into());
        let survey = Survey::default();
        survey.add_table(
            HERO,
            "hero",
            Declared { removed: &["by_name"], ..Declared::default() },
            Registration::open(),
        );

        let late = survey.begin_read();
        survey.end_removals(HERO);
        survey.close_outdated_tables(&schema, late);
        assert_eq!(survey.closed(), None);

        survey.close_outdated_tables(&schema, survey.begin_read());
        assert!(survey.closed().is_some());
    }
}
