//! Runs a cluster as the whole process: until a signal or `stop --all`, or until its bots have ended.

use base::Span;
use client::bots::Summary;
use dev::Error;
use node::config::{Log, NodeConfig, Problem, Watchdog};
use node::lifecycle::Budgets;
use node::{Clock, Shutdown, descriptors, signal, startup, telemetry, watchdog};

use super::Cluster;

/// How long a stop may take in all; a second signal ends it at once.
const STOP: Budgets = Budgets {
    propagation: Span::ZERO,
    close: Span::secs(1),
    drain: Span::secs(20),
    save: Span::secs(1),
    grace: Span::secs(30),
};

/// Sets up logs and signals, awaits `start`, and then stops the cluster on a signal or when `play` returns. The
/// second value of `start` lives as long as the cluster, and `play` gets the gateways' addresses. Returns the
/// result of `play`, or `None` after a signal.
///
/// # Errors
///
/// Fails if the log filter is invalid or `start` fails.
pub async fn run_in_foreground<T, P: Future<Output = Summary>>(
    log: Log,
    warnings: &[Problem],
    start: impl Future<Output = Result<(Cluster, T), Error>>,
    play: impl FnOnce(String) -> P,
) -> Result<Option<Summary>, Error> {
    let config = NodeConfig { log, ..NodeConfig::default() };
    startup::begin(&config, warnings).map_err(Error::usage)?;
    telemetry::level_warnings(&config.log).iter().for_each(|why| tracing::warn!("--log: {why}"));
    // Players, bots and all nodes are in this process.
    descriptors::raise();
    let shutdown = Shutdown::new(STOP, Clock::start()).map_err(Error::failed_to("set up the shutdown"))?;
    signal::take_over(shutdown.clone()).map_err(Error::failed_to("install signal handlers"))?;
    watchdog::start(&Watchdog::default(), shutdown.clone())
        .map_err(Error::failed_to("start the watchdog"))?;
    // The drain waits for the cluster, and a second signal does not. The hold precedes "the cluster is up", since a
    // reader of that line may stop the cluster immediately.
    let Ok(pass) = shutdown.hold() else { return Ok(None) };
    let (cluster, _page) = tokio::select! {
        biased;
        started = Box::pin(start) => started?,
        () = shutdown.stopping().cancelled_owned() => return Ok(None),
    };
    let live = async {
        let summary = tokio::select! {
            biased;
            summary = play(cluster.services().client_addrs().join(",")) => Some(summary),
            () = shutdown.stopping().cancelled_owned() => None,
            () = cluster.services().stopped_by_operator() => None,
        };
        shutdown.stop();
        cluster.stop().await;
        drop(pass);
        summary
    };
    let services = cluster.services();
    let stopped = shutdown.run(|| async { services.close_ports() }, || async { Ok(()) });
    tokio::pin!(live, stopped);
    let (summary, stopped) = tokio::select! {
        biased;
        summary = &mut live => (summary, stopped.await),
        stopped = &mut stopped => (None, stopped),
    };
    match stopped {
        Ok(()) if shutdown.statistics().forced => services.plan().progress.line("stopped without waiting"),
        Ok(()) => services.plan().progress.line("stopped"),
        Err(error) => services.plan().progress.line(&format!("stopped without waiting: {error}")),
    }
    Ok(summary)
}

/// Returns the result of a run that a signal ended: success without bots, failure with them.
///
/// # Errors
///
/// Fails if `bots` is set.
pub fn interrupted(bots: Option<u32>) -> Result<(), Error> {
    match bots {
        Some(_) => {
            Err(Error::Failed("interrupted before the bots had ended; there is no summary".to_owned()))
        }
        None => Ok(()),
    }
}
