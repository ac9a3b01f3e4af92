//! Runs one role as a process: configuration, logging, signals, the ops port, the service and graceful
//! shutdown.

use anyhow::{Context, anyhow};
use linkstead::launch::Process;
use net::Network;
use net::hello::Role;
use node::ops::Readiness;
use node::service::LaunchError;
use node::watchdog::{Runs, watch_pool, watch_thread};
use node::{Directory, descriptors, output};
use service_manager::server::{Parts, STORE};

use crate::Failed;
use crate::config::{ConfigSources, Sections};

/// The readiness condition of a node that the service manager must admit.
const EPOCH: &str = "epoch";

/// Options of `control`.
#[derive(Debug, clap::Args)]
pub struct ControlOptions {
    #[command(flatten)]
    given: ConfigSources,
    /// Print a one-time link that creates an administrator or resets one's password, even if operators exist.
    #[arg(long)]
    recover: bool,
}

/// Runs a role with its main thread and its runtime under the watchdog.
pub async fn watched(role: impl Future<Output = Result<(), Failed>>) -> Result<(), Failed> {
    let _pool = watch_pool("main", Runs::Framework, &tokio::runtime::Handle::current());
    watch_thread("main", Runs::Framework, role).await
}

/// Validates the configuration for `role`, and opens its process. It is not ready until `condition` is met.
fn open(given: &ConfigSources, role: Role, condition: &'static str) -> Result<(Process, Sections), Failed> {
    let (start, sections) = given.prepare(role)?;
    let readiness = Readiness::new(&[condition]);
    if condition == EPOCH {
        readiness.unmet(EPOCH, "the service manager has not admitted this node yet");
    }
    Ok((Process::open(start, &format!("linkstead-{}", role.service_name()), readiness), sections))
}

/// Runs a service manager until it is stopped.
pub async fn service_manager(given: &ConfigSources) -> Result<(), Failed> {
    let (process, Sections { service_manager: config, .. }) = open(given, Role::Directory, STORE)?;
    let Process { settings, security, clock, shutdown, readiness, metrics, cancel, ops_listener, .. } =
        process;
    descriptors::raise();
    let listener = Network::listen(config.listen);
    let listener = listener.map_err(|error| Failed::Usage(format!("service_manager.listen: {error}")))?;
    let addr = listener.local_addr().context("failed to read the service manager's listen address")?;

    let parts = Parts::new(&settings, ops_listener, Some(metrics)).context("failed to start")?;
    let parts = Parts { security, clock, shutdown, readiness, ..parts };
    let running = service_manager::launch(config, listener, parts, None, cancel).await?;
    output::print_line(&format!("service-manager ready on {addr}"));
    Ok(running.await?)
}

/// Runs a gateway until it is stopped.
pub async fn linkd(given: &ConfigSources) -> Result<(), Failed> {
    let (mut process, Sections { linkd: section, .. }) = open(given, Role::Linkd, EPOCH)?;
    let ops = process.serve_ops("directory");
    let service_manager = process.join();

    let options = linkd::Options { tls: section.set_up_process(&process.readiness), ..Default::default() };
    let starting = async {
        let gateway =
            linkd::launch(&section.config, process.context(), service_manager.clone(), options).await?;
        gateway.linkd.open_when_connected().await;
        Ok(gateway)
    };
    let Some(gateway) = unless_stopped(&process, starting).await? else { return Ok(()) };
    process.readiness.met(EPOCH);
    ops.serve(gateway.clone());

    let linkd = &gateway.linkd;
    let clients = linkd.client_addr;
    let ws = linkd.ws_addr.map_or(String::new(), |addr| format!(", WebSocket on {addr}"));
    let quic = match linkd.quic_certificate_hash() {
        Some(hash) => format!(", QUIC with the certificate hash {hash}"),
        None if section.config.quic.enabled => format!(", QUIC on UDP {clients}"),
        None => String::new(),
    };
    output::print_line(&format!(
        "linkd ready, clients on {clients}{ws}, providers on {}{quic}",
        linkd.provider_addr
    ));

    let running = async {
        gateway.run().await;
        Ok(())
    };
    run_as_member(process, &service_manager, running).await
}

/// Runs a global cache until it is stopped.
pub async fn global_cache(given: &ConfigSources) -> Result<(), Failed> {
    let (mut process, Sections { global_cache: config, .. }) = open(given, Role::Arbiter, EPOCH)?;
    let ops = process.serve_ops("directory");
    let service_manager = process.join();
    descriptors::raise_for("global_cache.sessions_max", config.sessions_max, &process.readiness);

    let starting = global_cache::launch(&config, process.context(), service_manager.clone());
    let Some(cache) = unless_stopped(&process, starting).await? else { return Ok(()) };
    process.readiness.met(EPOCH);
    ops.serve(cache.clone());

    // A new global cache grants nothing during its grace period.
    let grace = match cache.server.opens_after().as_millis() {
        0 => String::new(),
        ms => format!(", grants in {} s", ms.div_ceil(1_000)),
    };
    output::print_line(&format!("global-cache ready, providers on {}{grace}", cache.server.addr));
    run_as_member(process, &service_manager, cache.run()).await
}

/// Runs a control instance until it is stopped. It does not join the service manager.
pub async fn control(ControlOptions { given, recover }: &ControlOptions) -> Result<(), Failed> {
    let (mut process, Sections { control: section, .. }) = open(given, Role::Control, control::STORE)?;
    let ops = process.serve_ops("directory");
    descriptors::raise();

    let starting = control::launch(&section.config, process.context(), None);
    let Some(control) = unless_stopped(&process, starting).await? else { return Ok(()) };
    ops.serve(control.clone());
    process.readiness.met(control::STORE);

    control.print_link(*recover).await?;
    let http = control.instance.http_addr();
    output::print_line(&format!(
        "control ready, console on http://{http}, agents on {}",
        control.instance.agent_addr()
    ));

    let is_superseded = Box::pin(control.run(process.readiness.clone())).await;
    process.close().await;
    if is_superseded { Err(superseded()) } else { Ok(()) }
}

/// Returns `None` if a signal or an operator has stopped the process first.
async fn unless_stopped<T>(
    process: &Process,
    starting: impl Future<Output = Result<T, LaunchError>>,
) -> Result<Option<T>, LaunchError> {
    process.shutdown.stopping().run_until_cancelled(Box::pin(starting)).await.transpose()
}

/// Runs a service to its end, and closes the process. The admission of a newer instance with the same id stops it.
async fn run_as_member(
    process: Process,
    service_manager: &Directory,
    running: impl Future<Output = Result<(), LaunchError>>,
) -> Result<(), Failed> {
    let mut running = Box::pin(running);
    let ended = tokio::select! {
        biased;
        ended = &mut running => ended.map_err(Failed::from),
        () = service_manager.outlived() => {
            tracing::error!("superseded by a newer instance of this node; stopping (restart this process to rejoin)");
            process.shutdown.stop();
            running.await.map_err(Failed::from).and(Err(superseded()))
        }
    };

    process.close().await;
    ended
}

fn superseded() -> Failed {
    Failed::Running(anyhow!("stopped: superseded by a newer instance of this node"))
}

impl From<LaunchError> for Failed {
    fn from(error: LaunchError) -> Self {
        match error {
            LaunchError::Setting(why) | LaunchError::InUse(why) => Self::Usage(why),
            LaunchError::Transient(why) => Self::Running(anyhow::Error::msg(why)),
        }
    }
}
