//! Runs a cluster as the whole process: until a signal or `stop --all`, or until its bots have ended.

use std::net::SocketAddr;
use std::path::Path;

use base::Span;
use node::config::{Log, NodeConfig, Problem, Watchdog};
use node::lifecycle::Budgets;
use node::task::Boxed;
use node::{Clock, Pass, Shutdown, descriptors, signal, startup, telemetry, watchdog};

use crate::web::Page;
use crate::{Error, Services, game_page, terminal};

/// The target by which operators' filters select these log lines.
const LOG_TARGET: &str = "linkstead::dev::foreground";
/// How long a stop may take in all; a second signal ends it at once.
const STOP: Budgets = Budgets {
    propagation: Span::ZERO,
    close: Span::secs(1),
    drain: Span::secs(20),
    save: Span::secs(1),
    grace: Span::secs(30),
};

/// A process whose logs and signals are set up for its cluster.
pub struct Foreground {
    shutdown: Shutdown,
    /// The drain waits for the cluster, and a second signal does not.
    pass: Pass,
}

impl Foreground {
    /// Sets up logs, signals and the watchdog. Returns `None` if a signal has come already.
    ///
    /// # Errors
    ///
    /// Fails if the log filter is invalid.
    pub fn begin(log: Log, warnings: &[Problem]) -> Result<Option<Self>, Error> {
        let config = NodeConfig { log, ..NodeConfig::default() };
        startup::begin(&config, warnings).map_err(Error::usage)?;
        for why in telemetry::level_warnings(&config.log) {
            tracing::warn!(target: LOG_TARGET, "--log: {why}");
        }
        // Players, bots and all nodes are in this process.
        descriptors::raise();

        let shutdown =
            Shutdown::new(STOP, Clock::start()).map_err(Error::failed_to("set up the shutdown"))?;
        signal::take_over(shutdown.clone()).map_err(Error::failed_to("install signal handlers"))?;
        watchdog::start(&Watchdog::default(), shutdown.clone())
            .map_err(Error::failed_to("start the watchdog"))?;

        let closed = terminal::closed()?;
        let orphaned = shutdown.clone();
        tokio::spawn(async move {
            closed.await;
            orphaned.stop();
        });

        // The hold precedes "the cluster is up", since a reader of that line may stop the cluster immediately.
        let Ok(pass) = shutdown.hold() else { return Ok(None) };
        Ok(Some(Self { shutdown, pass }))
    }

    /// Waits for a signal.
    pub fn signalled(&self) -> Boxed<'static, ()> {
        Box::pin(self.shutdown.stopping().cancelled_owned())
    }

    /// Waits for a signal or for `stop --all`.
    pub fn stop_requested<'a>(&'a self, services: &'a Services) -> Boxed<'a, ()> {
        Box::pin(async move {
            self.shutdown.stopping().run_until_cancelled(services.stopped_by_operator()).await;
        })
    }

    /// Awaits `stopping`, which stops the cluster of `services`. Returns false if a second signal or the time limit has
    /// cut it short.
    pub fn stop<'a>(self, services: &'a Services, stopping: Boxed<'a, ()>) -> Boxed<'a, bool> {
        Box::pin(self.stop_within_budgets(services, stopping))
    }

    async fn stop_within_budgets(self, services: &Services, stopping: Boxed<'_, ()>) -> bool {
        let Self { shutdown, pass } = self;
        shutdown.stop();

        let stopping = async {
            stopping.await;
            drop(pass);
        };
        let stopped = shutdown.run(|| async { services.close_ports() }, || async { Ok(()) });
        tokio::pin!(stopping, stopped);
        let (is_complete, stopped) = tokio::select! {
            biased;
            () = &mut stopping => (true, stopped.await),
            stopped = &mut stopped => (false, stopped),
        };

        let progress = services.plan().progress;
        match stopped {
            Ok(()) if shutdown.statistics().forced => progress.line("stopped without waiting"),
            Ok(()) => progress.line("stopped"),
            Err(error) => progress.line(&format!("stopped without waiting: {error}")),
        }
        is_complete
    }
}

/// Prints how to use a game's cluster. `records` is the place of its records.
pub fn announce(services: &Services, playground: Option<&Page>, http: Option<SocketAddr>, records: &str) {
    let progress = services.plan().progress;
    progress.line("");
    progress.line(&format!("the cluster is up; clients connect to {}", services.client_addrs().join(" or ")));

    if let Some(hash) = services.quic_certificate_hash() {
        progress.line(&format!("  QUIC:       the same port over UDP; certificate hash {hash}"));
    }
    if let Some(page) = playground {
        progress.line(&format!("  playground: http://{}", page.addr));
        if Path::new(game_page::DIRECTORY).is_dir() {
            progress.line(&format!("  page:       http://{}{}", page.addr, game_page::URL_PATH));
        }
    }
    if let Some(addr) = http {
        progress.line(&format!("  HTTP:       http://{addr}"));
    }
    for (label, url) in services.console_links() {
        progress.line(&format!("  {label:<11} {url}"));
    }
    progress.line(&format!("  records:    {records}"));
    if let Some(ops) = services.ops_addr() {
        progress.line(&format!("  status:     linkstead status --ops {ops}"));
    }
    progress.line("  stop:       Ctrl-C; press it again to skip the waits");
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
