//! Runs a cluster with its providers as the whole process.

use crate::{Error, Foreground};
use client::bots::Summary;
use node::config::{Log, Problem};

use super::Cluster;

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
    let Some(foreground) = Foreground::begin(log, warnings)? else { return Ok(None) };
    let (cluster, _page) = tokio::select! {
        biased;
        started = Box::pin(start) => started?,
        () = foreground.signalled() => return Ok(None),
    };

    let services = cluster.services();
    let summary = tokio::select! {
        biased;
        summary = play(services.client_addrs().join(",")) => Some(summary),
        () = foreground.stop_requested(services) => None,
    };

    let is_complete = foreground.stop(services, cluster.stop_boxed()).await;
    Ok(summary.filter(|_| is_complete))
}
