//! The load that one host sustains: a fixed number of matches, a rising number, and more than it can serve in full.

use std::time::Duration;

use anyhow::Result;
use linkstead::arena::Match;
use skirmish::Skirmish;
use tokio::time::sleep;

use super::period::Period;
use super::players::{INPUT_PERIOD, Refused, reply_times};
use super::trial::{Setup, Trial, WARM_UP};
use super::{BENCH, Options};
use crate::load::Measured;
use crate::records::Storage;
use crate::report;

const BASELINE: &str = "results_only";
const MATCHES_MIN: u32 = 250;
const TICK_P99_MAX_US: f64 = 50_000.0;
const REPLY_P99_MAX_US: f64 = 100_000.0;
const OVERLOADED_REPLY_P99_MAX_US: f64 = 300_000.0;
/// An overloaded host skips states and then slows its matches down, which the replies alone would not show.
const RATE_MIN: f64 = Skirmish::TICK_RATE as f64 * 0.98;
/// A rising load starts with this many steps at once.
const FIRST_STEPS: u32 = 4;
/// Unmeasured play after a step.
const STEP_PAUSE: Duration = Duration::from_millis(500);
/// A single failed step may be due to a stall of the machine.
const FAILED_STEPS_MAX: u32 = 2;

/// Measures a fixed number of matches. The baseline is the same load without commits.
pub async fn fixed(options: &Options, storage: Storage) -> Result<()> {
    let workload = &format!("capacity-{}", storage.as_str());
    let setup = Setup { storage, hosts: 1, ..Setup::new(options, MATCHES_MIN) };
    let (ours, period) = measure(options, workload, Trial::start(options, setup).await?).await?;
    let trial = Trial::start(options, Setup { commit: BASELINE, ..setup }).await?;
    let (baseline, _) = measure(options, workload, trial).await?;
    report::ratio(BENCH, workload, BASELINE, &ours, &baseline, options.json);
    options.at_least(workload, "matches", setup.matches.into(), MATCHES_MIN.into());
    options.at_most(workload, "p99_us", ours.p99_us, REPLY_P99_MAX_US);
    options.at_most(workload, "tick_p99_us", period.figure("tick_p99_us")?, TICK_P99_MAX_US);
    for rate in ["ticks_per_s", "states_per_s"] {
        options.at_least(workload, rate, period.figure(rate)?, RATE_MIN);
    }
    Ok(())
}

/// Finds the most matches whose players get every state, and their replies in time.
pub async fn limit(options: &Options, storage: Storage) -> Result<()> {
    let workload = &format!("limit-{}", storage.as_str());
    let setup = Setup { storage, hosts: 1, ..Setup::new(options, 4 * MATCHES_MIN) };
    let step = step_of(&setup);
    let ramp = Ramp { first: setup.matches.min(FIRST_STEPS * step), step, last: setup.matches };

    let sustained = search(ramp, async |ramp| climb(options, workload, setup, ramp).await).await?;
    options.at_least(workload, "matches", sustained.into(), MATCHES_MIN.into());
    Ok(())
}

/// The numbers of matches that one cluster plays in turn.
#[derive(Clone, Copy)]
struct Ramp {
    first: u32,
    step: u32,
    last: u32,
}

/// Starts again with half the matches and finer steps until one is sustained. Returns 0 if a single match is not.
async fn search(mut ramp: Ramp, climb: impl AsyncFn(Ramp) -> Result<Option<u32>>) -> Result<u32> {
    while ramp.first > 0 {
        if let Some(sustained) = climb(ramp).await? {
            return Ok(sustained);
        }

        let first = ramp.first / 2;
        ramp = Ramp { first, step: first.div_ceil(FIRST_STEPS), last: ramp.first - 1 };
    }
    Ok(0)
}

/// Prints the steps of a ramp on a new cluster, and returns the highest one that was sustained.
async fn climb(options: &Options, workload: &str, setup: Setup, ramp: Ramp) -> Result<Option<u32>> {
    // A slow host refuses some matches of the first step too.
    let mut trial = Trial::start_with(options, setup, 1).await?;
    add_step(&mut trial, ramp.first - 1).await?;
    sleep(WARM_UP).await;

    let mut periods = Vec::new();
    let mut failed_steps = 0;
    loop {
        let period = Period::measure(&trial, options.seconds).await?;
        // The replies to the period's last inputs are still in flight.
        sleep(2 * INPUT_PERIOD).await;
        let times = reply_times(&trial.players.all, &period.time);
        let has_passed = !times.is_empty() && is_sustained(&period, &report::percentiles(times))?;
        failed_steps = if has_passed { 0 } else { failed_steps + 1 };
        let step = ramp.step.min(ramp.last - period.matches);
        periods.push(period);
        if step == 0 || failed_steps == FAILED_STEPS_MAX {
            break;
        }
        add_step(&mut trial, step).await?;
    }

    let outcome = trial.finish().await?;
    let mut sustained = None;
    for period in periods {
        let measured = outcome.inputs(&period.time)?;
        if is_sustained(&period, &measured)? {
            sustained = Some(period.matches);
        }
        outcome.print(options, [workload, setup.commit], measured, period.figures)?;
    }
    Ok(sustained)
}

fn is_sustained(period: &Period, replies: &Measured) -> Result<bool> {
    Ok(replies.p99_us <= REPLY_P99_MAX_US && period.figure("states_per_s")? >= RATE_MIN)
}

/// Offers each match once while the earlier ones play, and measures those that the host admits.
pub async fn overload(options: &Options, storage: Storage) -> Result<()> {
    let workload = &format!("overload-{}", storage.as_str());
    let setup = Setup { storage, hosts: 1, ..Setup::new(options, MATCHES_MIN * 3 / 2) };
    let step = step_of(&setup);
    let first = setup.matches.min(FIRST_STEPS * step);
    let mut trial = Trial::start_with(options, setup, first).await?;
    for offered in (first..setup.matches).step_by(step as usize) {
        add_step(&mut trial, step.min(setup.matches - offered)).await?;
    }
    let (measured, period) = measure(options, workload, trial).await?;
    options.at_least(workload, "matches", period.matches.into(), MATCHES_MIN.into());
    options.at_most(workload, "p99_us", measured.p99_us, OVERLOADED_REPLY_P99_MAX_US);
    Ok(())
}

/// Returns the matches that a rising load adds at a time: 25, or fewer in a small run.
fn step_of(setup: &Setup) -> u32 {
    setup.matches.div_ceil(15).min(25)
}

async fn add_step(trial: &mut Trial, matches: u32) -> Result<()> {
    trial.players.add(matches, Refused::GiveUp).await?;
    sleep(STEP_PAUSE).await;
    Ok(())
}

async fn measure(options: &Options, workload: &str, trial: Trial) -> Result<(Measured, Period)> {
    let mut period = Period::measure(&trial, options.seconds).await?;
    let Setup { matches, commit, .. } = trial.setup;
    period.figures["refused_matches"] = (matches - period.matches).into();
    let outcome = trial.finish().await?;
    let measured = outcome.inputs(&period.time)?;
    outcome.print(options, [workload, commit], measured, period.figures.clone())?;
    Ok((measured, period))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn search_finds_limits_below_its_first_step() {
        for (limit, expected) in [(160, 150), (84, 76), (7, 6), (1, 1), (0, 0)] {
            let climb =
                async |ramp: Ramp| Ok((ramp.first..=ramp.last.min(limit)).step_by(ramp.step as usize).last());
            assert_eq!(search(Ramp { first: 100, step: 25, last: 1_000 }, climb).await.unwrap(), expected);
        }
    }
}
