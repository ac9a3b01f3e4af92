//! The tables, the stored work and the match types that a provider has opened for one version of the code. They do not
//! keep that code alive.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use linkstead::arena::Arena;
use linkstead::data::Data;
use linkstead::raw::{Conflicts, RawActive, RawMatches, RawSchema, RawTable};
use linkstead::{Error, code};

use crate::fault::exception;
use crate::manifest::WorkKind;
use crate::matches::{Script, mail};
use crate::program::Program;
use crate::provider::{Own, Provider};
use crate::records::Table;
use crate::work::Handle;

/// Beyond the current and the pending version, those of transactions that overlap a release.
const RECENT_MAX: usize = 4;
/// The storage may be down. The caller tries again.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(crate) struct Opened {
    code_hash: String,
    /// By name.
    pub tables: BTreeMap<String, Table>,
    /// By the key of the function.
    pub work: BTreeMap<String, Handle>,
    /// By name.
    pub arenas: BTreeMap<&'static str, Arena<Script>>,
    matches: Vec<RawMatches>,
}

/// Those of the latest versions.
#[derive(Default)]
pub(crate) struct Recent(ArcSwap<Vec<Arc<Opened>>>);

impl Opened {
    /// Nothing of it runs before its activation.
    pub async fn open(
        provider: &Arc<Provider>,
        data: &Data,
        program: &Program,
        conflicts: Conflicts,
    ) -> Result<Self, Error> {
        let mut opened =
            Self { code_hash: data.code_hash().unwrap_or_default().to_owned(), ..Self::default() };
        let schemas = table_schemas(provider, program, conflicts)?;
        opened.add_tables(program, provider.setup.raw_tables(schemas)).await?;
        opened.open_work(provider, program, conflicts)?;

        for (name, service) in crate::services::all(provider, program) {
            // An operator may also have removed the mesh together with the last service.
            let offered = provider.setup.raw_service(&name, service);
            if conflicts == Conflicts::Refuse {
                offered?;
            }
        }

        for raw in &program.declarations.matches {
            if !provider.setup.has_rust_module(raw.module, raw.name) {
                opened.matches.push(crate::matches::open(provider, program, raw.module, &[]).await?);
                opened.arenas.insert(raw.name, provider.setup.raw_arena(raw.module)?);
            }
        }
        Ok(opened)
    }

    /// Opens an earlier version for the hooks of a match type that the current one lacks. It hosts and offers nothing.
    pub async fn open_for_hooks(provider: &Arc<Provider>, program: &Program) -> Result<Self, Error> {
        let mut opened = Self::default();
        // The kit does not review them, since the rules for erasure and export stay those of the current version.
        let schemas = table_schemas(provider, program, Conflicts::Skip)?;
        opened.add_tables(program, async { Ok(provider.db.earlier_raw_tables(schemas).await?) }).await?;
        opened.open_work(provider, program, Conflicts::Skip)?;
        for raw in &program.declarations.matches {
            opened.arenas.extend(provider.setup.raw_arena(raw.module).ok().map(|arena| (raw.name, arena)));
        }
        Ok(opened)
    }

    fn open_work(
        &mut self,
        provider: &Arc<Provider>,
        program: &Program,
        conflicts: Conflicts,
    ) -> Result<(), Error> {
        if program.matches.values().any(|messages| messages.has("receive")) {
            self.work.extend(
                mail::open(&provider.setup, Own::of(provider))?.map(|it| (mail::OUTBOX.to_owned(), it)),
            );
        }

        for work in program.manifest.work.iter().filter(|work| work.kind != WorkKind::Service) {
            let key = work.key();
            if let Some(handle) = Handle::open(&provider.setup, work, Own::of(provider))? {
                self.work.insert(key, handle);
            } else if conflicts == Conflicts::Refuse {
                return Err(exception(format_args!("{key}: a module in Rust has this name; choose another")));
            }
        }
        Ok(())
    }

    async fn add_tables(
        &mut self,
        program: &Program,
        registered: impl Future<Output = Result<Vec<RawTable>, Error>>,
    ) -> Result<(), Error> {
        let late =
            |_| Error::framework(&code::BUSY, "timed out registering the scripts' tables in the storage");
        for raw in tokio::time::timeout(REGISTRATION_TIMEOUT, registered).await.map_err(late)?? {
            let name = raw.schema().name;
            self.tables
                .insert(name.to_owned(), Table { raw, kind: program.declarations.tables[name].clone() });
        }
        Ok(())
    }

    /// Returns the tables, the work and the match types that this version activates.
    pub fn active(&self) -> RawActive {
        let mut active = RawActive::default();
        active.tables = self.tables.values().map(|table| table.raw.clone()).collect();
        active.matches.clone_from(&self.matches);
        for handle in self.work.values() {
            match handle {
                Handle::Timer(timer) => active.timers.push(timer.clone()),
                Handle::Outbox(outbox) => active.outboxes.push(outbox.clone()),
                Handle::Job(job) => active.jobs.push(job.raw()),
            }
        }
        active
    }
}

/// Returns the tables of a version that Rust code does not have.
fn table_schemas(
    provider: &Provider,
    program: &Program,
    conflicts: Conflicts,
) -> Result<Vec<RawSchema>, Error> {
    let setup = &provider.setup;
    let open = provider.db.tables();
    let mut schemas = Vec::new();
    for (name, kind) in &program.declarations.tables {
        let id = kind.schema.id;
        if !setup.has_rust_table(id) {
            if let Some(open) = open.iter().find(|table| table.id == id && table.name != *name) {
                return Err(exception(format_args!(
                    "table {name} has the ID {} of the stored table {former}; choose another ID, or add `name: \"{former}\"` to its options if its message was renamed",
                    id.0,
                    former = open.name
                )));
            }
            schemas.push(kind.schema.clone());
        } else if conflicts == Conflicts::Refuse {
            return Err(exception(format_args!(
                "table {name}: a table in Rust has the ID {}; choose another",
                id.0
            )));
        }
    }

    Ok(schemas)
}

impl Recent {
    /// Returns nothing open for code that was not prepared, as in the preview of an upload.
    pub fn find(&self, data: &Data) -> Arc<Opened> {
        let hash = data.code_hash().unwrap_or_default();
        self.0.load().iter().find(|opened| opened.code_hash == hash).cloned().unwrap_or_default()
    }

    /// Adds one, or keeps it longest. The current one is activated again before a further version is prepared, so it stays.
    pub fn keep(&self, latest: Arc<Opened>) {
        let mut all = self.0.load().to_vec();
        all.retain(|opened| opened.code_hash != latest.code_hash);
        all.insert(0, latest);
        all.truncate(RECENT_MAX);
        self.0.store(Arc::new(all));
    }
}
