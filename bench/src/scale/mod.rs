//! `bench scale`: one linkd with more sessions than a process may have sockets. The baseline has a tenth of them.

pub mod gateway;
mod network;

use anyhow::{Context, Result};
use serde_json::Value;

use crate::load::Measured;
use crate::process;
use crate::report::{self, Row, Target};

const BENCH: &str = "scale";
const FACTOR: u32 = 10;
/// A figure may grow this much faster than the sessions, because tables double and CPU caches do not.
const GROWTH_MAX: f64 = 1.5;
/// Each figure that is compared, and whether it is already divided by the sessions.
const FIGURES: [(&str, bool); 5] = [
    ("linkd_bytes", true),
    ("provider_bytes", true),
    ("login_cpu_us", true),
    ("close_cpu_us", true),
    ("idle_percent", false),
];

/// How to measure.
#[derive(Debug, Clone, clap::Args)]
pub struct Options {
    #[arg(long, default_value_t = 200_000, value_parser = clap::value_parser!(u32).range(100..=1_000_000))]
    sessions: u32,
    /// Seconds of idling, and of requests.
    #[arg(long, default_value_t = 5.0)]
    seconds: f64,
    /// One JSON object a line.
    #[arg(long)]
    json: bool,
}

pub fn run(options: &Options) -> Result<()> {
    let few = measure(options.sessions / FACTOR, options)?;
    let many = measure(options.sessions, options)?;
    for (figure, is_per_session) in FIGURES {
        let read = |figures: &Value| figures[figure].as_f64().with_context(|| format!("no figure {figure}"));
        let growth = read(&many)? / read(&few)? / if is_per_session { 1.0 } else { FACTOR.into() };
        report::target(
            BENCH,
            "growth",
            &Target { figure, least: false, measured: growth, target: GROWTH_MAX },
            options.json,
        );
    }
    Ok(())
}

/// Each size gets its own process, so that it reuses no memory.
fn measure(sessions: u32, options: &Options) -> Result<Value> {
    let workload = &sessions.to_string();
    let arguments =
        ["bench-part", "scale", "--sessions", workload, "--seconds", &options.seconds.to_string()];
    let (measured, figures): (Measured, Value) =
        process::measured(process::ourselves(&arguments, false)?, workload)?;
    let limits = format!("simulated client sockets, one worker, {} requests a second", gateway::RATE);
    let row = Row { bench: BENCH, subject: "linkstead", workload, measured, pinned: false, limits: &limits };
    report::row_with(&row, &figures, options.json);
    Ok(figures)
}
