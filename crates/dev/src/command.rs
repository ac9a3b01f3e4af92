//! The `dev` subcommand: a game, its cluster, its playground and its console in one process.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use crate::described::Outputs;
use crate::game_page::{self, GamePage};
use crate::playground::{Playground, Records};
use crate::web::{Page, PageListener};
use crate::{DevArgs, Error, Foreground, Services, interrupted};
use game_program::bots;
use game_program::last_dev::LastDev;
use game_program::output::exit;
use game_program::sources::SourceArgs;
use game_program::traces::start_tracing;
use node::config::{Log, mask_passwords};
use node::task::Boxed;
use serde_json::Value;
use tables::backend::owner::{self, OwnerError};
use tables::backend::{self, Database, LocalKind, Purpose};
use tables::operator::{RecordFailure, RecordRequest, TableInfo};

use crate::cluster::{Cluster, ClusterConfig, ProviderPlan};
use engine::Builder;
use engine::embedding::BackendKind;
use engine::embedding::RecordsConfig;
use engine::launch::Factory;
use engine::launch::Status;
use engine::launch::dev_dir;

/// Runs until a signal comes or the bots have ended. Exits the process after an error.
pub async fn run_dev(game: Builder, args: DevArgs, sources: SourceArgs) {
    let ended = Box::pin(run_cluster(game, args, sources)).await;
    node::telemetry::flush();

    match ended {
        Ok(()) => {}
        Err(error @ Error::Usage(_)) => exit(2, &error),
        Err(error) => exit(1, &error),
    }
}

async fn run_cluster(mut game: Builder, args: DevArgs, sources: SourceArgs) -> Result<(), Error> {
    if args.watch && args.watched.is_none() {
        let game_file = game.program.file.map(|file| file.path);
        let files: Vec<_> = sources.project.into_iter().chain(sources.config).collect();
        return crate::watch::run_with(&args, &files, game_file.as_deref()).await;
    }

    let mut config = ClusterConfig::for_dev(&mut game, &sources.sources(), &args).map_err(Error::usage)?;
    let has_guests = config.has_guests(&game);
    game.game.test_kit_port = args.test_kit_port;
    game.game.inspect_port = args.inspect;
    game.game.clock.advance(Duration::from_millis(args.test_kit_clock));

    start_tracing(&config.resolved.node.tracing, &game.name, "dev").map_err(Error::usage)?;
    let scenario = args.bots.map(|_| game.program.bots.find(args.scenario.as_deref()));
    let scenario = scenario.transpose().map_err(Error::Usage)?;
    let log = log(&game, &args, &config);
    let warnings = std::mem::take(&mut config.warnings);

    if let Some(watched) = &args.watched {
        // Finds a mistake in the data files while the previous build still runs.
        game.check_data(&|path| watched.report_data(path)).await.map_err(Error::Usage)?;
    }

    let is_announced = sources.project.is_some() && args.test_kit_port.is_none();
    let mut games = copies(game, args.providers)?;
    for game in &mut games {
        game.reload_data_on_save(args.watched.is_some().then_some(crate::watch::Watched::request_restart));
    }

    if let Some(watched) = &args.watched {
        watched.wait_for_handover().await?;
    }

    let Some(foreground) = Foreground::begin(log, &warnings)? else { return interrupted(args.bots) };
    let (cluster, _page) = tokio::select! {
        biased;
        started = Box::pin(start(games, &args, config, is_announced)) => started?,
        () = foreground.signalled() => return interrupted(args.bots),
    };

    let services = cluster.services();
    let playing = async {
        let Some((play, count)) = scenario.zip(args.bots) else { return std::future::pending().await };
        let plan = bots::plan(&services.client_addrs().join(","), count, args.seconds, args.seed, None);
        play(if has_guests { plan.guests() } else { plan }, None).await
    };
    let summary = tokio::select! {
        biased;
        summary = playing => Some(summary),
        () = foreground.stop_requested(services) => None,
    };

    let is_complete = foreground.stop(services, Box::pin(cluster.stop())).await;
    match summary.filter(|_| is_complete) {
        Some(summary) => bots::report(&summary, args.json.then_some(&summary)).map_err(Error::Failed),
        None => interrupted(args.bots),
    }
}

fn log(game: &Builder, args: &DevArgs, config: &ClusterConfig) -> Log {
    let packages = game.modules.iter().map(|module| module.package);
    let packages: Vec<_> = packages.filter(|package| *package != engine::launch::PACKAGE).collect();
    args.log(config.resolved.node.log.clone(), config.has_log_level, &packages)
}

/// Returns one builder per provider, all with the settings and the clock of `game`.
fn copies(game: Builder, count: u16) -> Result<Vec<Builder>, Error> {
    let mut games = Vec::new();
    for _ in 1..count {
        games.push(copier(&game)());
    }

    games.insert(0, game);
    Ok(games)
}

fn copier(game: &Builder) -> Factory {
    let factory = game.program.factory.clone().expect("`run` has set it");
    let inputs = game.game.clone();
    Arc::new(move || {
        let mut copy = factory();
        copy.game = inputs.clone();
        copy
    })
}

/// `is_announced`: whether the project's other commands are to find this cluster.
async fn start(
    games: Vec<Builder>,
    args: &DevArgs,
    config: ClusterConfig,
    is_announced: bool,
) -> Result<(Arc<Cluster>, Option<Page>), Error> {
    let game = games.first().expect("--providers is at least 1");
    let playground = Playground::new(game.for_clients(), config.has_guests(game), args.watched.as_ref());
    let game_page = GamePage::new(game_page::DIRECTORY, Some(game.for_clients()));
    let types: Vec<_> = args.types.iter().map(|file| (file, game.for_clients())).collect();

    let described = copier(game);
    let name = game.name.clone();
    let crashable = args.crashable.then(|| copier(game));

    let mut plan = config.services.clone();
    plan.service_managers = args.service_managers;
    plan.global_caches = args.global_caches;
    plan.linkds = args.linkds;
    plan.holds_clients = true;
    let mut services = Services::start(plan).await?;
    let listener = PageListener::bind(args.playground())?;

    // After the ports, so that a port in use creates no directory.
    let (providers, records, dir) = open_storage(args, config.providers).await?;
    services.start_controls(args.controls, dir.as_deref()).await?;
    if is_announced && let Some(ops) = services.ops_addr() {
        LastDev { ops_port: ops.port(), game: name }.write();
    }
    let cluster = Cluster::start(services, games, providers, crashable).await?;

    // After the start, so that clients never get the types of a build that fails.
    for (file, game) in types {
        if let Err(error) = file.update(game, cluster.services().plan().progress) {
            cluster.stop().await;
            return Err(error);
        }
    }

    if let Some(status) = cluster.lasting_status().await {
        let outputs = Outputs {
            playground: playground.description(),
            page: game_page.types(),
            files: args.types.clone(),
            progress: cluster.services().plan().progress,
        };
        outputs.follow(described, &status);
    }

    let http = cluster.http_addr().await;
    let mut page = None;
    if let (Some(listener), Some(status)) = (listener, cluster.lasting_status().await) {
        let gateways = cluster.services().ws_addrs();
        let routes = playground.router(&gateways, Arc::new(ProviderRecords(status)));
        let game_page = game_page.with_ports(cluster.services(), &listener, http);
        let routes = listener.same_origin_only(routes.merge(game_page.router()));
        page = Some(listener.serve(&gateways, routes)?);
    }

    crate::announce(cluster.services(), page.as_ref(), http, &records);
    if let Some(watched) = &args.watched {
        watched.report_started();
    }
    Ok((cluster, page))
}

/// The records that the playground shows.
struct ProviderRecords(Status);

impl Records for ProviderRecords {
    fn tables(&self) -> Vec<TableInfo> {
        self.0.tables()
    }

    fn record(&self, request: RecordRequest) -> Boxed<'_, Result<Value, RecordFailure>> {
        Box::pin(self.0.record(request))
    }
}

/// Opens the storage unless it is a database server. Also returns its location for the user, and its directory.
async fn open_storage(
    args: &DevArgs,
    mut plan: ProviderPlan,
) -> Result<(ProviderPlan, String, Option<PathBuf>), Error> {
    let records = &plan.config.records;
    let kind = match records.backend {
        BackendKind::Memory | BackendKind::Postgres | BackendKind::Mysql | BackendKind::Mongodb
            if args.data_dir.is_some() =>
        {
            return Err(Error::usage(
                "--data-dir: provider.records.backend stores no files; remove one of them",
            ));
        }
        BackendKind::Postgres | BackendKind::Mysql | BackendKind::Mongodb => {
            take_database(records).await?;
            let url = mask_passwords(&records.url);
            return Ok((plan, url, None));
        }
        BackendKind::Memory => LocalKind::Memory,
        BackendKind::None | BackendKind::Redb => LocalKind::Redb,
        BackendKind::Sled => LocalKind::Sled,
    };

    let dir = args.data_dir.clone().unwrap_or_else(|| dev_dir(&records.data_dir));
    if kind != LocalKind::Memory && owner::dir::is_of_production(&dir) {
        return Err(Error::Usage(format!("{}: {}", dir.display(), OwnerError::Production)));
    }

    let failed =
        |error| Error::Usage(format!("failed to open the records: {error}; choose another --data-dir"));
    let is_new = kind != LocalKind::Memory && backend::is_new_local(&dir);
    plan.storage = Some(backend::open_with(kind, &dir, &records.local_options(&dir)).map_err(failed)?);
    if is_new {
        owner::dir::take_for_dev(&dir).map_err(Error::failed_to("mark the records as those of `dev`"))?;
    }

    Ok(match kind {
        LocalKind::Memory => (plan, "in memory, until the cluster stops".to_owned(), None),
        LocalKind::Sled | LocalKind::Redb => (plan, dir.display().to_string(), Some(dir)),
    })
}

/// Takes a database server's records for `dev`, and ends the process when production takes them.
async fn take_database(records: &RecordsConfig) -> Result<(), Error> {
    let database = engine::launch::connect_database(records, Purpose::Read).await.map_err(Error::usage)?;
    let Some(database) = database else { return Ok(()) };
    database.take_for_dev().await.map_err(|error| refusal(&error))?;

    node::task::spawn(exit_when_lost(database));
    Ok(())
}

/// A graceful stop would write this cluster's last commits into production's database.
async fn exit_when_lost(database: Database) {
    owner::lost_to_production(&database).await;
    exit(2, &refusal(&OwnerError::Production));
}

fn refusal(error: &OwnerError) -> Error {
    Error::Usage(format!("provider.records.url: {error}"))
}
