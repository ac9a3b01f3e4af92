//! Runs a control instance as a process. It does not join the service manager.

use std::sync::Arc;
use std::time::Duration;

use control::cluster::Env;
use control::{Instance, Operator, StartError};
use linkstead::launch::Process;
use net::hello::Role;
use node::ops::Readiness;
use node::{Shutdown, descriptors, output};

use crate::Failed;
use crate::config::{ConfigSources, Sections};

const HEALTH_INTERVAL: Duration = Duration::from_secs(1);

/// Options of `control`.
#[derive(Debug, clap::Args)]
pub struct Options {
    #[command(flatten)]
    given: ConfigSources,
    /// Print a one-time link that creates an administrator or resets one's password, even if operators exist.
    #[arg(long)]
    recover: bool,
}

/// Runs a control instance until it is stopped.
pub async fn run(Options { given, recover }: &Options) -> Result<(), Failed> {
    let (mut process, Sections { control: section, .. }) = super::open(given, Role::Control, "store")?;
    let late = process.serve_ops("directory");
    descriptors::raise();

    let Process { settings, node, security, shutdown, readiness, .. } = &process;
    let env = Env { cluster: settings.cluster.clone(), node: Some(node.clone()), security: security.clone() };
    let instance = tokio::select! {
        biased;
        started = Box::pin(Instance::start(&section.config, env)) => Arc::new(started.map_err(not_started)?),
        () = shutdown.stopping().cancelled_owned() => return Ok(()),
    };
    late.serve(Operator::new(instance.clone(), shutdown.clone()));
    readiness.met("store");
    let link = match recover {
        true => Some(instance.recovery_link().await.map_err(not_started)?),
        false => instance.setup_link(),
    };
    if let Some(link) = link {
        output::print_line(&format!("set-up link: {link}"));
    }
    let (http, agents) = (instance.http_addr(), instance.agent_addr());
    output::print_line(&format!("control ready, console on http://{http}, agents on {agents}"));
    let is_superseded = Box::pin(serve(&instance, shutdown, readiness)).await;
    process.close().await;
    match is_superseded {
        true => Err(Failed::Running(anyhow::anyhow!("stopped: superseded by a newer instance of this node"))),
        false => Ok(()),
    }
}

/// Waits for the stop and performs it. Returns whether a newer instance with the same id caused it.
async fn serve(instance: &Arc<Instance>, shutdown: &Shutdown, readiness: &Readiness) -> bool {
    let pass = shutdown.hold();
    let counted = Arc::downgrade(instance);
    let in_flight = move || counted.upgrade().map_or(0, |instance| instance.requests_in_flight() as u64);
    shutdown.count_requests_with(move || node::shutdown::RequestCounts::new(in_flight(), 0));
    let is_superseded = tokio::select! {
        biased;
        () = shutdown.stopping().cancelled_owned() => false,
        () = instance.cluster().superseded() => true,
        () = report_health(instance, readiness) => false,
    };
    shutdown.stop();
    instance.set_not_ready();
    let draining = instance.clone();
    let close = || async {
        node::task::spawn(async move { (draining.drain().await, drop(pass)) });
    };
    let save = || async { instance.close().await.map_err(|error| error.to_string()) };
    if let Err(error) = shutdown.run(close, save).await {
        tracing::warn!(%error, "failed to stop gracefully; exiting anyway");
    }
    is_superseded
}

/// Keeps the ops port's readiness and warnings current. Never returns.
async fn report_health(instance: &Instance, readiness: &Readiness) {
    loop {
        match instance.store_problem().await {
            None => readiness.met("store"),
            Some(problem) => readiness.unmet("store", problem),
        }
        match instance.cluster().warnings().join("\n") {
            none if none.is_empty() => readiness.calm("control"),
            warnings => readiness.warn("control", warnings),
        }
        tokio::time::sleep(HEALTH_INTERVAL).await;
    }
}

/// Maps a start error to its exit code: 2 for a setting, 1 for anything that may be transient.
pub fn not_started(error: StartError) -> Failed {
    match error.is_misconfiguration() {
        true => Failed::Usage(error.to_string()),
        false => Failed::Running(anyhow::anyhow!("{error}")),
    }
}
