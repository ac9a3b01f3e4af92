//! Rounds: each subject in turn, again and again, so that what disturbs the machine disturbs all of them; and of each the
//! median.

use anyhow::Result;

use super::load::Measured;
use super::{process, report};

/// How often each subject is measured.
pub const ROUNDS: u32 = 3;

/// How long one round measures, of a bench that measures for so long.
pub fn measure_ms(seconds: f64) -> u64 {
    (seconds * 1_000.0 / f64::from(ROUNDS)).max(50.0) as u64
}

/// What is measured: its name, and the arguments of its load.
pub type Subject<'a> = (&'a str, Vec<String>);

/// How a load is put on a subject.
#[derive(Debug, Clone, Copy)]
pub struct Pressure<'a> {
    pub workload: &'a str,
    /// So many outstanding.
    pub window: usize,
    /// All processes share one core.
    pub pinned: bool,
    /// Of the whole bench.
    pub seconds: f64,
}

/// The median of each subject, in their order; each round of each is a load process of its own.
pub fn medians(pressure: &Pressure<'_>, subjects: &[Subject<'_>]) -> Result<Vec<Measured>> {
    let mut rounds = vec![Vec::new(); subjects.len()];
    for _ in 0..ROUNDS {
        for ((name, args), rounds) in subjects.iter().zip(&mut rounds) {
            rounds.push(round(pressure, name, args)?);
        }
    }
    Ok(rounds.iter().map(|rounds| report::median(rounds)).collect())
}

fn round(pressure: &Pressure<'_>, subject: &str, args: &[String]) -> Result<Measured> {
    let Pressure { workload, window, pinned, seconds } = *pressure;
    let [window, measure_ms] = [window as u64, measure_ms(seconds)].map(|number| number.to_string());
    let mut all = vec!["bench-part"];
    all.extend(args.iter().map(String::as_str));
    all.extend(["--window", &window, "--measure-ms", &measure_ms]);
    process::measured(process::ourselves(&all, pinned)?, &format!("{workload} on {subject}"))
}
