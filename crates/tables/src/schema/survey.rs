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
}

struct OpenTable {
    name: &'static str,
    registration: Arc<Registration>,
    declared: BTreeSet<String>,
    /// The indexes that this provider removes before it uses the table.
    removing: &'static [&'static str],
}

impl Survey {
    pub fn add_table(
        &self,
        id: TableId,
        name: &'static str,
        declared: Declared,
        registration: Arc<Registration>,
    ) {
        let removing = declared.removed;
        let declared = declared.indexes.iter().map(|index| index.declaration.to_owned()).collect();
        self.state.lock().tables.insert(id, OpenTable { name, registration, declared, removing });
    }

    pub fn declare(&self, table: TableId, declaration: &str) {
        if let Some(table) = self.state.lock().tables.get_mut(&table) {
            table.declared.insert(declaration.to_owned());
        }
    }

    /// Notes that the table's former indexes are no longer required.
    pub fn end_removals(&self, table: TableId) {
        if let Some(table) = self.state.lock().tables.get_mut(&table) {
            table.removing = &[];
        }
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
    pub fn close_outdated_tables(&self, schema: &Document) {
        let State { tables, closed, .. } = &mut *self.state.lock();
        for (id, one) in schema.required() {
            let Some(table) = tables.get(&id) else { continue };
            if table.declared.contains(&one) || table.removing.contains(&name_of(&one)) {
                continue;
            }
            let why = undeclared(id, table.name, &one).to_string();
            // A pending registration reports its own failure.
            if table.registration.is_open() {
                tracing::error!("closing a table: {why}");
                *closed = Some(why.clone());
            }
            table.registration.close(Error::Schema(why));
        }
    }

    /// Returns why a table was closed, if one was.
    pub fn closed(&self) -> Option<String> {
        self.state.lock().closed.clone()
    }
}
