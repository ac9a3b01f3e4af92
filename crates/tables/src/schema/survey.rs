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
    /// Counts the reads of the schema that may close a table.
    reads: u64,
}

struct OpenTable {
    language: Language,
    name: &'static str,
    registration: Arc<Registration>,
    declared: BTreeSet<String>,
    /// The indexes that this provider removes, each with the last read that may still list it.
    removing: BTreeMap<&'static str, u64>,
    /// The last read that may list indexes which were removed before the table opened.
    opened_after: u64,
}

/// Stands for a read that has not begun, since a removal or an opening has not ended.
const PENDING: u64 = u64::MAX;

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
        let table = OpenTable {
            language: declared.language,
            name,
            registration,
            declared: declared.all().map(str::to_owned).collect(),
            removing: declared.removed.iter().map(|name| (*name, PENDING)).collect(),
            opened_after: if declared.removes_others { PENDING } else { 0 },
        };
        self.state.lock().tables.insert(id, table);
    }

    pub fn declare(&self, table: TableId, declaration: &str) {
        if let Some(table) = self.state.lock().tables.get_mut(&table) {
            table.declared.insert(declaration.to_owned());
        }
    }

    /// Withdraws an index, which keeps other providers from building it again. It must be maintained until it is no
    /// longer required.
    pub fn begin_removal(&self, table: TableId, declaration: &'static str) {
        if let Some(table) = self.state.lock().tables.get_mut(&table) {
            table.declared.remove(declaration);
            table.removing.insert(name_of(declaration), PENDING);
        }
    }

    /// Notes that the table's former indexes are no longer required.
    pub fn end_removals(&self, table: TableId) {
        let State { tables, reads, .. } = &mut *self.state.lock();
        let Some(table) = tables.get_mut(&table) else { return };
        for last_read in table.removing.values_mut().filter(|read| **read == PENDING) {
            *last_read = *reads;
        }
    }

    pub fn begin_read(&self) -> ReadStart {
        let mut state = self.state.lock();
        state.reads += 1;
        ReadStart(state.reads)
    }

    pub fn last_read(&self) -> ReadStart {
        ReadStart(self.state.lock().reads)
    }

    /// Makes the reads after `last` check a table that removes its undeclared indexes. Returns false if one of them has
    /// begun, and so may have skipped the table.
    pub fn open_table(&self, table: TableId, last: ReadStart) -> bool {
        let State { tables, reads, .. } = &mut *self.state.lock();
        let Some(table) = tables.get_mut(&table).filter(|table| table.opened_after == PENDING) else {
            return true;
        };
        if *reads != last.0 {
            return false;
        }

        table.opened_after = last.0;
        true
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
            let was_removing =
                table.removing.get(name_of(&one)).is_some_and(|last_read| read.0 <= *last_read);
            if table.declared.contains(&one) || was_removing || read.0 <= table.opened_after {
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
