//! Rehearses a release: this build starts on a private copy of the running game's storage, and releases its folder there.
//! It serves nobody, and runs no timer, job or `#[on_start]` hook of the game.
//!
//! | module | purpose |
//! |---|---|
//! | `source` | the running game's side |
//! | `copy` | the storage that reads from it |
//! | `check_config` | the same start on an empty storage, without a running game |

mod check_config;
mod copy;
pub(crate) mod source;

use std::collections::BTreeSet;
use std::sync::Arc;

use base::{Epoch, NodeId};
use net::InOrder;
use node::Placement;
use node::admin::Client;
use serde::Serialize;
use tables::schema::{Schema, stored};
use tables::{Backend, TableId};
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use self::copy::StorageCopy;
use self::source::About;
use super::lifecycle;
use super::prepare::{Plan, build_modules};
use super::start::{Assembled, Builder, Env, Linkds};
use super::threads::Pool;
use crate::dispatch::table::Table;
use crate::runtime::building::parts::Parts;
use crate::shared::config::Config;
use crate::shared::start_error::StartError;

/// The result of a rehearsal.
#[derive(Debug, Default, Serialize)]
#[doc(hidden)]
pub struct Findings {
    /// Whether a publication is not enough. A change of Rust code or of the configuration is not noticed.
    pub needs_restart: bool,
    /// The command that must follow the restart, in a game whose start releases nothing.
    pub command: Option<&'static str>,
    pub differences: Vec<String>,
    pub warnings: Vec<String>,
    /// The release waits until each is accepted.
    pub harms: Vec<release::Harm>,
    /// The release passes if there are none.
    pub refusals: Vec<String>,
}

impl Builder {
    /// `providers` is the number of those that run. Fails if the running game cannot be read.
    #[allow(unused_mut, reason = "only some feature sets change it")]
    #[doc(hidden)]
    pub async fn rehearse(
        mut self,
        config: Config,
        client: Client,
        providers: usize,
    ) -> Result<Findings, String> {
        let (copy, running) = StorageCopy::open(client).await?;
        if running.name != self.name {
            return Err(format!(
                "the running game is {:?}, and this one is {:?}; correct --ops",
                running.name, self.name
            ));
        }

        let copy = Arc::new(copy);
        let mut findings = Findings::default();
        findings.compare_builds(&running, &About::of(&self));
        #[cfg(feature = "data")]
        {
            self.program.data.is_rehearsal = true;
        }

        let node = NodeId::new("check-release").expect("a plain name");
        let env = Env { storage: Some(copy.clone()), ..Env::new("check-release", node, unconnected()) };
        let cancel = CancellationToken::new();

        let mut of_scripts = Vec::new();
        let start = async {
            let Assembled { parts, plan, pool, .. } =
                self.assemble(Placement::current(), config, env, &cancel).await?;
            let started = findings.start(&parts, plan, providers, &cancel).await;
            if started.is_ok() {
                findings.find_stranded_matches(&parts, &*copy, &running).await;
            }
            if let Some(db) = parts.common.db.get() {
                of_scripts
                    .extend(db.tables().iter().map(|table| table.id).filter(|id| !db.has_typed_table(*id)));
            }
            end(&parts, pool).await;
            started
        };
        let mut failure = copy.failure.subscribe();
        let started = tokio::select! {
            biased;
            _ = failure.changed().in_order() => {
                return Err(format!("failed to read the running game: {}", copy.failure.borrow().clone().unwrap_or_default()));
            }
            started = Box::pin(start) => started,
        };
        findings.refusals.extend(started.err().map(|error: StartError| format!("the start fails: {error}")));

        let (_, registered) = copy.schema().await.map_err(|error| error.to_string())?;
        findings.compare_records(&stored::read(&running.schema)?, &stored::read(&registered)?, &of_scripts);
        Ok(findings)
    }
}

impl Findings {
    async fn find_stranded_matches(&mut self, parts: &Parts, storage: &dyn Backend, running: &About) {
        // The copy reports a failed read itself.
        let hosted: Vec<_> = parts.matches.hosts().iter().map(|host| host.game().module).collect();
        let others = arena::host::data_of_other_types(storage, &hosted).await.unwrap_or_default();
        for module in others.keys().filter(|it| running.modules.contains(it)) {
            self.warnings
                .push(format!("the open matches of module {module} stop, since this build lacks their type"));
        }
    }

    async fn start(
        &mut self,
        parts: &Arc<Parts>,
        plan: Plan,
        providers: usize,
        cancel: &CancellationToken,
    ) -> Result<(), StartError> {
        let mut table = build_modules(plan, parts, cancel).await?;

        #[cfg(feature = "data")]
        let tables = parts.data.get().and_then(|subjects| subjects.tables().ok());
        #[cfg(feature = "data")]
        if let Some(tables) = tables {
            self.compare_folder(tables, providers).await;
        }
        #[cfg(not(feature = "data"))]
        let _ = providers;

        start_built_in(parts, &mut table, cancel).await?;
        #[cfg(feature = "data")]
        if let Some(tables) = tables {
            let why = tables.finish_start().await;
            if self.refusals.is_empty() {
                self.refusals.extend(why);
            }
        }
        Ok(())
    }

    #[cfg(feature = "data")]
    async fn compare_folder(&mut self, tables: &Arc<publishing::Subject>, providers: usize) {
        let found = match tables.compare_folder().await {
            Ok(found) => found,
            Err(error) => return self.refusals.push(error.to_string()),
        };

        self.needs_restart |= found.needs_restart;
        self.command = found.command;
        self.differences.extend(found.differences);
        self.warnings.extend(found.warnings);
        self.harms = found.harms;
        self.refusals.extend(found.refusal);
        if found.refuses_current && providers > 1 {
            let why = "this build refuses the current tables, so it cannot start beside the running providers; publish \
                       its tables first, with `data publish`";
            self.refusals.push(why.to_owned());
        }
    }

    fn compare_builds(&mut self, running: &About, own: &About) {
        self.compare_lines(
            "protocol",
            &running.protocols.iter().cloned().collect(),
            &own.protocols.iter().cloned().collect(),
        );
        self.compare_lines("game.toml", &lines_of(&running.game_file), &lines_of(&own.game_file));
    }

    fn compare_lines(&mut self, what: &str, before: &BTreeSet<String>, after: &BTreeSet<String>) {
        self.needs_restart |= before != after;
        self.differences.extend(before.difference(after).map(|line| format!("{what} removed: {line}")));
        self.differences.extend(after.difference(before).map(|line| format!("{what} added: {line}")));
    }

    /// The registered schema only grows, so a removed table or field does not show.
    fn compare_records(&mut self, before: &Schema, after: &Schema, of_scripts: &[TableId]) {
        for table in after.tables.iter().filter(|table| !table.name().starts_with('_')) {
            let change = match before.tables.iter().find(|it| it.id == table.id) {
                None => "is new",
                Some(earlier) if earlier.graph != table.graph || earlier.names != table.names => {
                    "has new fields or names"
                }
                Some(_) => continue,
            };
            self.needs_restart |= !of_scripts.contains(&table.id);
            let difference = format!("record table {} {change}", table.name());
            self.differences.retain(|it| *it != difference);
            self.differences.push(difference);
        }
    }
}

/// Returns a source of linkds that has none, and needs no service manager.
fn unconnected() -> Linkds {
    Linkds::Fixed { epoch: Epoch(1), linkds: watch::channel(Arc::default()).1 }
}

/// Runs the `#[on_start]` hooks of the framework and the kit. Those of the game may have effects outside the storage.
async fn start_built_in(
    parts: &Parts,
    table: &mut Table,
    cancel: &CancellationToken,
) -> Result<(), StartError> {
    table.lifecycles.retain(|module| module.is_built_in);
    lifecycle::start(parts, &table.lifecycles, cancel).await.map_err(|(_, error)| error)
}

async fn end(parts: &Parts, pool: Pool) {
    parts.matches.halt();
    if let Some(records) = parts.records.get() {
        records.end().await;
    }
    pool.end();
}

/// Returns the lines of a TOML file without its comments, each after the header of its table.
fn lines_of(text: &str) -> BTreeSet<String> {
    let mut header = "";
    let lines = text.trim_start_matches('\u{feff}').lines().map(str::trim);
    let describe = |line| {
        if str::starts_with(line, '[') {
            header = line;
            return header.to_owned();
        }
        format!("{header} {line}").trim_start().to_owned()
    };
    lines.filter(|line| !line.is_empty() && !line.starts_with('#')).map(describe).collect()
}
