//! Logs to standard error, and Prometheus metrics. Both are set up once per process, by its first node.
//!
//! Metric names begin with `linkstead_` and use base units. No label holds an account, a role or a node.

pub(crate) mod filter;
mod help;
mod panics;
pub(crate) mod repeats;

use std::io;
use std::sync::OnceLock;
use std::sync::atomic::Ordering;
use std::time::Duration;

use metrics_exporter_prometheus::{Matcher, PrometheusBuilder, PrometheusHandle};
use tracing_subscriber::Layer;
use tracing_subscriber::fmt::format::Writer;
use tracing_subscriber::fmt::time::FormatTime;
use tracing_subscriber::layer::SubscriberExt;
use tracing_subscriber::util::SubscriberInitExt;

use crate::config::{Log, LogFormat};
use crate::{output, trace};
use repeats::RepeatLimit;

/// Bounds of every `_seconds` histogram: 50 us to 10 s.
const SECONDS: &[f64] = &[
    0.000_05, 0.000_1, 0.000_25, 0.000_5, 0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 2.5,
    5.0, 10.0,
];

/// How often histogram samples are folded into buckets. Until then each sample stays in memory.
const UPKEEP: Duration = Duration::from_secs(1);

/// Logs or metrics that could not be set up.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum TelemetryError {
    /// The configured level is invalid.
    #[error(
        "node.log.level: failed to parse {level:?}: {why}; use a level, or directives such as \
         info,linkd=debug"
    )]
    Level { level: String, why: String },
    /// Another recorder is already installed in this process.
    #[error("failed to install the metrics recorder: {0}")]
    Recorder(String),
}

/// The build's version and profile, for logs, `/status` and `version`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Build {
    pub version: &'static str,
    /// "release" or "debug".
    pub profile: &'static str,
}

/// This build.
pub const BUILD: Build = Build {
    version: env!("CARGO_PKG_VERSION"),
    profile: if cfg!(debug_assertions) { "debug" } else { "release" },
};

static COMMIT: OnceLock<&str> = OnceLock::new();

/// Records the commit of Linkstead that this program is built from. The first call wins.
pub fn set_commit(commit: &'static str) {
    COMMIT.get_or_init(|| commit);
}

/// Returns the commit of Linkstead that this program is built from, or `unknown`.
pub fn commit() -> &'static str {
    COMMIT.get().copied().unwrap_or("unknown")
}

/// Returns the text of `--version`.
pub fn version_text() -> &'static str {
    static TEXT: OnceLock<String> = OnceLock::new();
    TEXT.get_or_init(|| format!("{} commit {}", BUILD.version, commit()))
}

/// The metrics of this process.
#[derive(Debug, Clone)]
pub struct Metrics(PrometheusHandle);

impl Metrics {
    /// Everything recorded, in Prometheus' text form.
    pub fn render(&self) -> String {
        // Lines can be dropped before there is a recorder, so the log keeps its own counts.
        let (full, failed) = output::dropped();
        let repeated = repeats::SUPPRESSED.load(Ordering::Relaxed);
        for (cause, count) in [("queue_full", full), ("write_failed", failed), ("repeated", repeated)] {
            ::metrics::counter!("linkstead_log_lines_dropped_total", "cause" => cause).absolute(count);
        }
        self.0.render()
    }
}

/// The time of a log line: the wall clock, or the seconds since a simulation's start.
struct LogTime;

impl FormatTime for LogTime {
    fn format_time(&self, line: &mut Writer<'_>) -> std::fmt::Result {
        match net::machine::simulator() {
            Some(simulator) => write!(line, "{:7.3}", simulator.elapsed().as_secs_f64()),
            None => tracing_subscriber::fmt::time::SystemTime.format_time(line),
        }
    }
}

/// The rate limit of the installed subscriber.
static REPEATS: OnceLock<RepeatLimit> = OnceLock::new();

/// Begins to log as configured. Later calls change nothing: the first node of a process decides. Lines are
/// written in the background, so call [`flush`] before the process exits.
pub fn logs(log: &Log) -> Result<(), TelemetryError> {
    let filter = filter::parse(&log.level)?.filter;
    let format = log.format;
    let lines = tracing_subscriber::fmt::layer()
        .with_timer(LogTime)
        .with_writer(move || LogWriter(format))
        .log_internal_errors(false);
    // By default it uses colours unless NO_COLOR is set, even in a file.
    let lines = if platform::own::shows_colours() { lines } else { lines.with_ansi(false) };
    let lines = match log.format {
        LogFormat::Text => lines.boxed(),
        LogFormat::Json => lines.json().flatten_event(true).boxed(),
    };
    let limit = RepeatLimit::default();
    // This fails only if a subscriber is already installed, and the first one wins.
    if tracing_subscriber::registry().with(lines).with(limit.clone()).with(filter).try_init().is_ok() {
        panics::install();
        let limit = REPEATS.get_or_init(|| limit);
        // Without the thread, suppressed lines are only counted, and reported at the exit.
        let _ = std::thread::Builder::new().name("log-repeats".into()).spawn(|| {
            loop {
                std::thread::park_timeout(repeats::INTERVAL);
                limit.report();
            }
        });
    }
    Ok(())
}

/// Returns the mistake in a log filter, if it has one.
pub fn level_mistake(level: &str) -> Option<String> {
    let Err(TelemetryError::Level { why, .. }) = filter::parse(level) else { return None };
    Some(why)
}

/// Returns a warning for each part of the level that probably does not do what was meant.
pub fn level_warnings(log: &Log) -> Vec<String> {
    filter::parse(&log.level).map(|filter| filter.warnings).unwrap_or_default()
}

/// Exports the remaining spans, reports suppressed lines, and waits up to two seconds for queued output. Returns whether all of it left
/// the queue.
pub fn flush() -> bool {
    trace::flush();
    if let Some(limit) = REPEATS.get() {
        limit.report();
    }
    output::flush()
}

/// Queues log events, with the ids of the current scope. The formatter writes each event in one call.
struct LogWriter(LogFormat);

impl io::Write for LogWriter {
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        output::log(trace::annotate(event, self.0 == LogFormat::Json));
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Installs the metrics recorder, or returns the one already installed.
pub fn metrics() -> Result<Metrics, TelemetryError> {
    static METRICS: OnceLock<Result<Metrics, TelemetryError>> = OnceLock::new();
    METRICS.get_or_init(install).clone()
}

fn install() -> Result<Metrics, TelemetryError> {
    let refused = |error: &dyn std::fmt::Display| TelemetryError::Recorder(error.to_string());
    let builder = PrometheusBuilder::new()
        .set_buckets_for_metric(Matcher::Suffix("_seconds".to_owned()), SECONDS)
        .map_err(|error| refused(&error))?;
    let recorder = builder.build_recorder();
    let handle = recorder.handle();
    ::metrics::set_global_recorder(recorder).map_err(|error| refused(&error))?;
    help::describe();
    crate::listen::export_accept_errors();
    ::metrics::gauge!("linkstead_build_info", "version" => BUILD.version, "profile" => BUILD.profile)
        .set(1.0);
    let kept = handle.clone();
    let upkeep = std::thread::Builder::new().name("metrics".into()).spawn(move || keep_up(&kept));
    upkeep.map_err(|error| refused(&error))?;
    Ok(Metrics(handle))
}

/// Runs for the life of the process, on a thread, because the recorder outlives every runtime.
fn keep_up(metrics: &PrometheusHandle) {
    loop {
        std::thread::park_timeout(UPKEEP);
        metrics.run_upkeep();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn metrics_are_recorded_once_and_rendered() {
        let first = metrics().unwrap();
        ::metrics::counter!("linkstead_telemetry_test_total").increment(2);
        ::metrics::histogram!("linkstead_telemetry_test_seconds").record(0.003);
        let text = metrics().unwrap().render();
        assert!(text.contains("linkstead_telemetry_test_total 2"), "{text}");
        assert!(text.contains("linkstead_telemetry_test_seconds_bucket{le=\"0.005\"} 1"), "{text}");
        assert!(first.render().contains("# HELP linkstead_build_info version and profile"));
    }

    /// Holds: BI-109.
    #[test]
    fn invalid_log_level_is_named_in_the_error() {
        let log = Log { level: "linkd=loud".to_owned(), ..Log::default() };
        let why = logs(&log).unwrap_err().to_string();
        assert!(why.contains("node.log.level") && why.contains("linkd=loud"), "{why}");
    }
}
