//! The options of a test cluster.

use std::fmt::Display;
use std::path::PathBuf;
use std::sync::Arc;

use crate::simulation::Simulation;
use arena::host::Audit;
use game_program::sources::SourceArgs;
use net::machine::{Usage, report};
use node::config::{CommandKind, Time};
use node::task::boxed_local;
use node::telemetry;
use tables::Backend;
use tables::backend::{Local, StoreId};

use super::{Cluster, Failure, Result};
use crate::cluster::config::ClusterConfig;
use engine::Builder;
use engine::launch::Factory;

/// The most providers of one cluster.
const PROVIDERS_MAX: usize = 256;
const LINKDS_MAX: u16 = 8;

/// Configures a [`Cluster`]. Create it with [`Cluster::builder`].
///
/// A test reads no file and no environment variable by itself, so it runs the same on every machine.
#[must_use]
pub struct ClusterBuilder {
    game: Factory,
    providers: usize,
    linkds: u16,
    sources: SourceArgs,
    is_trial: bool,
    is_exclusive: bool,
    storage: Option<Arc<dyn Backend>>,
}

impl ClusterBuilder {
    pub(super) fn new(game: impl Fn() -> Builder + Send + Sync + 'static) -> Self {
        Self::with_sources(
            Arc::new(game),
            SourceArgs { kind: Some(CommandKind::Development), ..SourceArgs::default() },
        )
    }

    pub(super) fn with_sources(game: Factory, sources: SourceArgs) -> Self {
        Self { game, providers: 1, linkds: 1, sources, is_trial: false, is_exclusive: false, storage: None }
    }

    /// Checks the rules of matches, and makes a game with guests verify logins unless `linkd.auth` is set, as `dev` does.
    pub(super) fn for_trial(self) -> Self {
        Self { is_trial: true, ..self }
    }

    /// Makes the one provider its storage's only user, as under `serve`.
    #[doc(hidden)]
    pub fn exclusive_storage(self) -> Self {
        Self { providers: 1, is_exclusive: true, ..self }
    }

    /// Starts on this storage, which may have data.
    #[doc(hidden)]
    pub fn storage(self, storage: Arc<dyn Backend>) -> Self {
        Self { storage: Some(storage), ..self }
    }

    /// Sets the number of providers, from 1 (the default) to 256.
    pub fn providers(self, providers: usize) -> Self {
        Self { providers, ..self }
    }

    /// Sets the number of gateways, from 1 (the default) to 8. Players spread over them by their accounts.
    pub fn linkds(self, linkds: u16) -> Self {
        Self { linkds, ..self }
    }

    /// Adds a configuration file, like `--config`. Its `[game]`, `[provider]` and `[linkd]` sections apply, except
    /// for addresses and the storage, and so does its `[profile.development]`.
    pub fn config(mut self, file: impl Into<PathBuf>) -> Self {
        self.sources.config.push(file.into());
        self
    }

    /// Selects a profile, like `--profile`. The start refuses `production`.
    pub fn profile(mut self, name: &str) -> Self {
        self.sources.profile = Some(name.to_owned());
        self
    }

    /// Sets one setting, like `--set`. Setting `node.log.level` turns on logs for the whole test program.
    pub fn set(mut self, key: &str, value: impl Display) -> Self {
        self.sources.set.push(format!("{key}={value}"));
        self
    }

    /// Starts the cluster, and waits until a request succeeds at once. In a [`#[simulated]`](macro@super::simulated) test it
    /// is simulated.
    ///
    /// # Errors
    ///
    /// Fails if a setting is invalid or a module fails to build.
    pub fn start(self) -> impl Future<Output = Result<Cluster>> {
        boxed_local(async move {
            if !(1..=PROVIDERS_MAX).contains(&self.providers) {
                return Err(Failure::new(format_args!("a test cluster has 1 to {PROVIDERS_MAX} providers")));
            }
            if !(1..=LINKDS_MAX).contains(&self.linkds) {
                return Err(Failure::new(format_args!("a test cluster has 1 to {LINKDS_MAX} gateways")));
            }

            let mut sources = self.sources.sources();
            sources.env.clear();
            let mut first = (self.game)();
            let simulation = Simulation::for_new_cluster();
            let has_guests = self.is_trial && first.program.has_guests;
            let mut config = ClusterConfig::for_test(&mut first, &sources, simulation.is_some(), has_guests)?;

            if config.has_log_level {
                telemetry::logs(&config.resolved.node.log)?;
            }
            game_program::traces::start_tracing(&config.resolved.node.tracing, &first.name, "test")?;

            let services = &mut config.services;
            // The recorder is global, and a test program may have its own.
            services.metrics = false;
            services.linkds = self.linkds;
            if simulation.is_none() {
                services.node_ttl = Time::secs(30);
            }
            services.simulation = simulation;
            if self.is_trial {
                first.game.audit = Some(audit_of(&first));
            }

            let storage = match self.storage {
                Some(storage) => storage,
                None => new_storage(self.is_exclusive)?,
            };
            boxed_local(Cluster::launch(self.game, first, config, self.providers, storage)).await
        })
    }
}

fn new_storage(is_exclusive: bool) -> Result<Arc<dyn Backend>> {
    let id = StoreId(u128::from_le_bytes(net::machine::random()));
    Ok(Arc::new(Local::memory(id)?.with_exclusive(is_exclusive)))
}

fn audit_of(game: &Builder) -> Audit {
    let names = game.match_catalog().input_names();
    for declared in &game.match_types {
        if names.keys().all(|(module, _)| *module != declared.game.module) {
            report("input", &format_args!("{}.input", declared.game.name), Usage::Declared);
        }
    }
    Audit::new(names)
}
