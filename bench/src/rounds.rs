//! Measures the subjects in interleaved rounds, so that machine noise affects all of them, and takes the
//! medians.

use anyhow::Result;

use super::load::Measured;
use super::{process, report};

/// How often each subject is measured.
pub const ROUNDS: u32 = 3;

/// Returns the duration of one round of a benchmark that runs for `seconds`.
pub fn measure_ms(seconds: f64) -> u64 {
    (seconds * 1_000.0 / f64::from(ROUNDS)).max(50.0) as u64
}

/// A subject's name and the arguments of its load.
pub type Subject<'a> = (&'a str, Vec<String>);

/// How a load is put on a subject.
#[derive(Debug, Clone, Copy)]
pub struct LoadShape<'a> {
    pub workload: &'a str,
    /// Requests in flight.
    pub window: usize,
    /// All processes share one core.
    pub pinned: bool,
    /// Total measured time.
    pub seconds: f64,
}

/// The median of each subject, in their order; each round of each is a load process of its own.
pub fn medians(shape: &LoadShape<'_>, subjects: &[Subject<'_>]) -> Result<Vec<Measured>> {
    let mut rounds = vec![Vec::new(); subjects.len()];
    for _ in 0..ROUNDS {
        for ((name, args), rounds) in subjects.iter().zip(&mut rounds) {
            rounds.push(round(shape, name, args)?);
        }
    }
    Ok(rounds.iter().map(|rounds| report::median(rounds)).collect())
}

fn round(shape: &LoadShape<'_>, subject: &str, args: &[String]) -> Result<Measured> {
    let LoadShape { workload, window, pinned, seconds } = *shape;
    let [window, measure_ms] = [window as u64, measure_ms(seconds)].map(|number| number.to_string());
    let mut all = vec!["bench-part"];
    all.extend(args.iter().map(String::as_str));
    all.extend(["--window", &window, "--measure-ms", &measure_ms]);
    process::measured(process::ourselves(&all, pinned)?, &format!("{workload} on {subject}"))
}
