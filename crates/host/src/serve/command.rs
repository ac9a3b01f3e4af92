//! The `serve` subcommand: a provider's process that also has the gateway and the console, and is its storage's only
//! user.

use game_program::output::{exit, print_line, usable};
use game_program::production::ProductionArgs;
use game_program::resolve::{Resolved, Start};
use game_program::sources::SourceArgs;
use net::Security;
use node::config::{Loaded, NodeTls, Problem};
use tables::backend::owner::Standalone;
use tables::backend::{LocalKind, Purpose};

use super::{Services, Storage};
use crate::exit_report::Watcher;
use crate::reload::Reload;
use engine::Builder;
use engine::Result;
use engine::embedding::BackendKind;
use engine::embedding::StartError;
use engine::embedding::UnsavedCommits;
use engine::launch::Operator;
use engine::launch::Sections;
use engine::launch::needs_a_fix;
use engine::launch::with_own_storage;

type ProviderProcess = crate::process::ProviderProcess<super::Operator<Operator>>;

/// The findings of `check-config --production` that concern only the traffic between processes.
const CLUSTER_FINDINGS: [&str; 2] = ["node.insecure", "node.stop.propagation"];

/// Waits for the storage, and serves until a signal, an operator or a takeover ends the process.
pub(crate) async fn run_serve(
    mut game: Builder,
    sources: &SourceArgs,
    recover: bool,
) -> Result<Option<UnsavedCommits>> {
    let (start, sections, config) = usable(prepare_serve(&mut game, sources));
    let reload = Reload { sources: sources.sources(), mode: alone, sections };
    let mut provider = ProviderProcess::open(start, &game.name, reload, Storage::CONDITION);

    provider.process.readiness.unmet("linkds", "the gateway has not started");
    let env = super::Env::new(&config, &provider.process);

    let stopping = provider.process.shutdown.stopping();
    let opening = open_storage(&provider, game.name.clone());
    let Some(opened) = stopping.run_until_cancelled(Box::pin(opening)).await else {
        // The reply to a stop request may not have been sent yet.
        provider.process.close().await;
        return Ok(None);
    };
    let storage = opened.unwrap_or_else(|error| fail(&error));

    let mut watcher = None;
    let ended = tokio::select! {
        biased;
        // The storage rejects this process's writes, so a graceful stop could save nothing.
        error = storage.lost() => fail(&error),
        ended = Box::pin(serve_on(game, &storage, &mut provider, &config, env, recover, &mut watcher)) => ended,
    };

    if storage.release().await
        && let Some(watcher) = watcher
    {
        watcher.stop().await;
    }
    provider.process.close().await;
    ended.unwrap_or_else(|error| fail(&error))
}

/// Returns the provider's result, or why the services did not start. `watcher` must outlast the claim.
async fn serve_on(
    mut game: Builder,
    storage: &Storage,
    provider: &mut ProviderProcess,
    config: &super::Config,
    env: super::Env,
    recover: bool,
    watcher: &mut Option<Watcher>,
) -> Result<Result<Option<UnsavedCommits>>, super::Error> {
    game.game.shortcuts = Some(env.shortcuts.clone());
    let process = &mut provider.process;
    let started =
        process.shutdown.stopping().run_until_cancelled(Services::start(config, env, storage, recover)).await;
    let Some(services) = started.transpose()? else { return Ok(Ok(None)) };

    let service_manager = services.join(process.node.clone());
    if storage.was_standby {
        game.note_takeover();
    }
    game.game.claim.clone_from(&storage.claim);
    if storage.claim.is_some() {
        *watcher = Watcher::start(&game, process, &provider.config, &service_manager);
    }

    // Named services need a mesh. A certificate is only for the ops port.
    provider.config.mesh = mesh::Config { listen: Some(net::in_process::reserve()), ..Default::default() };
    process.security = Security::Insecure;
    let backend = Some(storage.backend.clone());
    let ended = tokio::select! {
        biased;
        never = services.admit_clients(storage) => match never {},
        ended = provider.run(game, service_manager, backend, |operator| services.operator(operator)) => ended,
    };

    services.stop().await;
    Ok(ended)
}

/// `check-config --serve`. Exits the process after a finding.
pub(crate) async fn check_serve(mut game: Builder, sources: &SourceArgs, args: &ProductionArgs) {
    let (start, mut sections, mut config) = usable(prepare_serve(&mut game, sources));
    start.print_warnings();
    let own = Standalone { game: game.name.clone(), cluster: start.resolved.node.cluster.clone() };
    usable(game.check_modules_alone(&start.resolved.node, sections.provider.config.clone()).await);

    if args.production {
        let mut found = start.check_production(&sections.with(Some(&mut config)));
        found.retain(|finding| !CLUSTER_FINDINGS.contains(&finding.key.as_str()));
        found.extend(sections.provider.check_storage(Some(own)).await);
        usable(node::production::verdict(&found, &args.allow));
    }
    print_line("the configuration is valid for serve");
}

/// `print-config --serve`.
pub(crate) fn print_serve(mut game: Builder, args: &SourceArgs) {
    let (resolved, mut sections, mut config) = usable(load_for_serve(&mut game, args));
    crate::command_line::print_config(&resolved, &sections.with(Some(&mut config)));
}

pub(crate) fn prepare_serve(
    game: &mut Builder,
    args: &SourceArgs,
) -> Result<(Start, Sections, super::Config), StartError> {
    let (resolved, mut sections, mut config) = load_for_serve(game, args)?;
    Ok((game.check_start(resolved, &mut sections, Some(&mut config))?, sections, config))
}

pub(crate) fn load_for_serve(
    game: &mut Builder,
    args: &SourceArgs,
) -> Result<(Resolved, Sections, super::Config), StartError> {
    let mut config = super::Config::unread(game.has_authenticator());
    let (resolved, mut sections) = game.load(&args.sources(), &alone, Some(&mut config))?;
    let node = &resolved.node;
    if let Some(bad) = config.conflict(&node.id, &sections.provider.config.records.data_dir) {
        return Err(bad.into());
    }

    sections.provider.config.control.connect_to(config.agent_addr(), &game.name, &node.cluster);
    Ok((resolved, sections, config))
}

/// The mode of `serve`, for `[node]` and `[provider]`. `docs/guides/serve.md` lists its keys.
pub(crate) fn alone(loaded: &mut Loaded<()>) -> Result<(), Vec<Problem>> {
    // No other node can take the players during a stop, so the wait would only lengthen a restart.
    loaded.replace("node.stop.propagation = '0s'");
    loaded.replace(&format!("node.insecure = {}", !loaded.section::<NodeTls>("node.tls")?.is_set()));
    loaded.ignore("node.service_manager");
    loaded.ignore("provider.mesh.listen");
    loaded.add_defaults(&format!("node.ops = '127.0.0.1:{}'", super::OPS_PORT));
    // This connection cannot break, so its heartbeats only bring the load to the console.
    loaded.add_defaults("provider.control.heartbeat = '10s'");
    // The limit sends logins to other providers.
    loaded.add_defaults(&format!("provider.max_online_new = {}", u32::MAX));

    if !["node.grace", "node.stop.close", "node.stop.drain", "node.stop.save"]
        .iter()
        .any(|key| loaded.is_set(key))
    {
        // No other node has the records, so the stop waits for a database that restarts.
        loaded.add_defaults("node.stop.save = '20s'\nnode.grace = '38s'");
    }

    const BACKEND: &str = "provider.records.backend";
    let records = with_own_storage(loaded)?;
    if records.backend == BackendKind::Memory {
        let why = "`serve` would lose all records at its exit; use redb or a database server";
        return Err(vec![loaded.problem(BACKEND, why)]);
    }
    if !loaded.is_set(BACKEND) && !records.url.is_empty() {
        let why = format!("it needs {BACKEND}: postgres, mysql or mongodb");
        return Err(vec![loaded.problem("provider.records.url", why)]);
    }

    Ok(())
}

async fn open_storage(provider: &ProviderProcess, game: String) -> Result<Storage, super::Error> {
    let process = &provider.process;
    let config = &provider.config.records;
    process.readiness.unmet(Storage::CONDITION, "it is not open yet");

    let database = engine::launch::connect_database(config, Purpose::Claim).await;
    let Some(database) = database.map_err(|error| super::Error::new(&error, needs_a_fix(&error)))? else {
        let kind = if config.backend == BackendKind::Sled { LocalKind::Sled } else { LocalKind::Redb };
        let options = config.local_options(&config.data_dir);
        return Storage::lock(kind, &config.data_dir, &process.settings.cluster, options, &process.readiness)
            .await;
    };

    let name = format!("{} (process {} on {})", process.node, std::process::id(), process.settings.host);
    let own = Standalone { game, cluster: process.settings.cluster.clone() };
    Storage::claim(database, own, &name, &process.readiness).await
}

fn fail(error: &super::Error) -> ! {
    node::telemetry::flush();
    exit(error.exit_code(), error)
}
