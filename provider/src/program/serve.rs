//! The `serve` subcommand: a provider's process that also has the gateway and the console, and is its storage's only
//! user. The crate `linkstead-serve` has the parts that need no provider.

use game_program::output::{exit, print_line, usable};
use game_program::production::ProductionArgs;
use game_program::sources::{DATA_DIR, SourceArgs};
use game_program::traces::start_tracing;
use net::Security;
use node::config::{Loaded, NodeConfig, Problem, Time};
use node::startup::print_warnings;
use serve::{Services, Storage};
use tables::backend::{self, LocalKind, LocalOptions, Purpose};

use super::exit_report::Watcher;
use super::load::{Configuration, Start};
use super::process::needs_a_fix;
use crate::records;
use crate::runtime::operator::Operator;
use crate::runtime::program::Root;
use crate::runtime::start::Builder;
use crate::runtime::unsaved::UnsavedCommits;
use crate::shared::error::Result;
use crate::shared::records_config::BackendKind;
use crate::shared::start_error::StartError;

type Process = super::process::Process<serve::Operator<Operator>>;

/// The findings of `check-config --production` that concern only the traffic between processes.
const CLUSTER_FINDINGS: [&str; 2] = ["node.insecure", "node.stop.propagation"];

impl Builder {
    /// Waits for the storage, and serves until a signal, an operator or a takeover ends the process.
    pub(super) async fn run_serve(
        mut self,
        sources: &SourceArgs,
        recover: bool,
    ) -> Result<Option<UnsavedCommits>> {
        let (start, config) = usable(self.prepare_serve(sources));
        usable(start_tracing(&start.tracing, &self.name, start.prepared.node.as_str()));
        let mut process = Process::open(start, Storage::CONDITION)?;
        process.readiness.unmet("linkds", "the gateway has not started");

        let Process { root, ops_address, readiness, shutdown, .. } = &process;
        let env = serve::Env::new(
            &config,
            root.node.clone(),
            ops_address.clone(),
            readiness.clone(),
            shutdown.clone(),
        );
        let env = env.unwrap_or_else(|error| fail(&error));

        let stopping = process.shutdown.stopping();
        let opening = open_storage(&process, self.game.records.local_options());
        let Some(opened) = stopping.run_until_cancelled(Box::pin(opening)).await else {
            // The reply to a stop request may not have been sent yet.
            process.close().await;
            return Ok(None);
        };
        let storage = opened.unwrap_or_else(|error| fail(&error));

        let mut watcher = None;
        let ended = tokio::select! {
            biased;
            // The storage rejects this process's writes, so a graceful stop could save nothing.
            error = storage.lost() => fail(&error),
            ended = Box::pin(self.serve_on(&storage, &mut process, &config, env, recover, &mut watcher)) => ended,
        };

        if storage.release().await
            && let Some(watcher) = watcher
        {
            watcher.stop().await;
        }
        process.close().await;
        ended.unwrap_or_else(|error| fail(&error))
    }

    /// Returns the provider's result, or why the services did not start. `watcher` must outlast the claim.
    async fn serve_on(
        mut self,
        storage: &Storage,
        process: &mut Process,
        config: &serve::Config,
        env: serve::Env,
        recover: bool,
        watcher: &mut Option<Watcher>,
    ) -> Result<Result<Option<UnsavedCommits>>, serve::Error> {
        let Process { root, shutdown, .. } = &*process;
        let started =
            shutdown.stopping().run_until_cancelled(Services::start(config, env, storage, recover)).await;
        let Some(services) = started.transpose()? else { return Ok(Ok(None)) };

        let service_manager = services.join(process.node.clone());
        self.game.claim.clone_from(&storage.claim);
        if storage.claim.is_some() {
            *watcher = Watcher::start(&self, root, &process.node, &service_manager);
        }

        // Named services need a mesh. A certificate is only for the ops port.
        process.root.provider.mesh =
            mesh::Config { listen: Some(net::in_process::reserve()), ..Default::default() };
        process.security = Security::Insecure;
        let backend = Some(storage.backend.clone());
        let ended = tokio::select! {
            biased;
            never = services.admit_clients(storage) => match never {},
            ended = process.run(self, service_manager, backend, |provider| services.operator(provider)) => ended,
        };

        services.stop().await;
        Ok(ended)
    }

    /// `check-config --serve`. Exits the process after a finding.
    pub(super) async fn check_serve(mut self, sources: &SourceArgs, args: &ProductionArgs) {
        let (start, config) = usable(self.prepare_serve(sources));
        print_warnings(&start.warnings);
        print_warnings(&config.warnings);
        #[cfg(feature = "data")]
        self.warn_of_missing_data();

        if args.production {
            start.missed.advise();
            let mut found = self.production_findings(&start).await;
            found.retain(|finding| !CLUSTER_FINDINGS.contains(&finding.key.as_str()));
            found.extend(config.check_production());
            usable(node::production::verdict(&found, &args.allow));
        }
        print_line("the configuration is valid for serve");
    }

    fn prepare_serve(&mut self, args: &SourceArgs) -> Result<(Start, serve::Config), StartError> {
        let (configuration, config) = self.load_for_serve(args)?;
        let is_set = |key: &str| configuration.loaded.is_set(key);
        let missed = serve::linkd_entries().missed(configuration.key.selected(), &is_set);

        let mut start = self.check_start(configuration, args, &config.listeners())?;
        start.missed.node.extend(missed);
        Ok((start, config))
    }

    /// `print-config --serve`.
    pub(super) fn print_serve(mut self, args: &SourceArgs) {
        let (configuration, config) = usable(self.load_for_serve(args));
        print_line(usable(self.print_config(&configuration).and_then(|text| config.print(&text))).trim_end());
    }

    fn load_for_serve(&mut self, args: &SourceArgs) -> Result<(Configuration, serve::Config), StartError> {
        let mut sources = args.sources();
        // No other node can take the players meanwhile, so the wait would only lengthen a restart.
        sources.set.push("node.stop.propagation=0s".to_owned());
        let mut configuration = self.load_with_services(sources, &serve::Config::sections())?;
        let defaults = configuration.key.selected();
        let loaded = &mut configuration.loaded;
        self.choose_storage(loaded).map_err(|problem| StartError::Config(vec![problem]))?;
        drop_cluster_settings(loaded);

        let url = &loaded.config.provider.records.url;
        let config = serve::Config::read(loaded, defaults, self.authenticator.is_some(), url);
        let config = config.map_err(StartError::Config)?;
        if let Some(bad) = config.conflict(&loaded.config.node.id, &loaded.config.provider.records.data_dir) {
            return Err(bad.into());
        }

        if !loaded.is_set("provider.control.heartbeat") {
            // This connection cannot break, so its heartbeats only bring the load to the console.
            self.game.control.heartbeat = Time::secs(10);
        }
        self.game.control.connect_to(config.agent_addr(), &self.name, &loaded.config.node.cluster);
        self.game.control.scope(&self.name, &loaded.config.node.cluster)?;

        Ok((configuration, config))
    }

    /// Selects the directory of `dev` if the configuration names no storage.
    fn choose_storage(&mut self, loaded: &mut Loaded<Root>) -> Result<(), Problem> {
        const KEY: &str = "provider.records.backend";
        let records = &loaded.config.provider.records;
        let is_default = records.backend == BackendKind::Memory;
        if is_default && loaded.is_set(KEY) {
            return Err(loaded
                .problem(KEY, "`serve` would lose all records at its exit; use redb or a database server"));
        }
        if is_default && !records.url.is_empty() {
            return Err(
                loaded.problem("provider.records.url", format!("it needs {KEY}: postgres, mysql or mongodb"))
            );
        }

        let records = &mut loaded.config.provider.records;
        if is_default {
            records.backend = BackendKind::Redb;
        }
        if records.data_dir.as_os_str().is_empty() {
            records.data_dir = DATA_DIR.into();
        }
        if backend::is_new_local(&records.data_dir) {
            self.game.records.journal.get_or_insert(true);
        }
        Ok(())
    }
}

/// Replaces the settings that exist for other nodes.
fn drop_cluster_settings(loaded: &mut Loaded<Root>) {
    if !loaded.is_set("provider.max_online_new") {
        // It sends logins to other providers.
        loaded.config.provider.max_online_new = u32::MAX;
    }

    if !["node.grace", "node.stop.close", "node.stop.drain", "node.stop.save"]
        .iter()
        .any(|key| loaded.is_set(key))
    {
        // No other node has the records, so the stop waits for a database that restarts.
        loaded.config.node.stop.save = Time::secs(20);
        loaded.config.node.grace = Time::secs(38);
    }

    let Root { node, provider } = &mut loaded.config;
    node.directory = NodeConfig::default().directory;
    node.insecure = !node.tls.is_set();
    node.ops = Some(node.ops_or(serve::OPS_PORT));
    provider.mesh.listen = None;
}

async fn open_storage(process: &Process, options: LocalOptions) -> Result<Storage, serve::Error> {
    let config = &process.root.provider.records;
    process.readiness.unmet(Storage::CONDITION, "it is not open yet");

    let database = records::connect(config, Purpose::Claim).await;
    let Some(database) = database.map_err(|error| serve::Error::new(&error, needs_a_fix(&error)))? else {
        let kind = if config.backend == BackendKind::Sled { LocalKind::Sled } else { LocalKind::Redb };
        return Storage::lock(kind, &config.data_dir, options, &process.readiness).await;
    };

    let name = format!("{} (process {} on {})", process.node, std::process::id(), process.root.node.host);
    Storage::claim(database, &name, &process.readiness).await
}

fn fail(error: &serve::Error) -> ! {
    node::telemetry::flush();
    exit(error.exit_code(), error)
}
