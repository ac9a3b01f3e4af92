//! The longest gap between two states that a player sees when its match moves to another host. The baseline is the
//! longest gap in a period of the same length without a move.

use std::ops::Range;
use std::time::Duration;

use anyhow::Result;
use serde_json::json;
use tokio::time::{Instant, sleep, sleep_until};

use super::players::{SEATS, Watch};
use super::trial::{Outcome, Setup, Trial, operate};
use super::{BENCH, Options};
use crate::cluster::{POLL, admin};
use crate::load::Measured;
use crate::report;

const WORKLOAD: &str = "handover";
const BASELINE: &str = "no-handover";
const MATCHES: u32 = 100;
const PAUSE_MAX_MS: f64 = 250.0;
/// Gaps this near to the first state of a new owner belong to the handover.
const MARGIN: Duration = Duration::from_secs(1);
const DRAIN_DEADLINE: Duration = Duration::from_secs(60);

pub async fn run(options: &Options) -> Result<()> {
    let setup = Setup { watch: Watch::Arrivals, ..Setup::new(options, MATCHES) };
    let trial = Trial::start(options, setup).await?;
    let calm = Instant::now() + MARGIN;
    sleep(2 * MARGIN).await;
    let moves = [("operator", move_each(&trial, options.seconds).await?), ("drain", drain(&trial).await?)];
    let outcome = trial.finish().await?;

    let calm_gaps = outcome.players.iter().map(|player| longest_gap(&player.log.lock().arrivals, calm));
    let period = calm - MARGIN..calm + MARGIN;
    let (baseline, _) = print(options, &outcome, BASELINE, (&period, 0), calm_gaps.collect())?;
    for (subject, (period, moved)) in moves {
        let (measured, longest) =
            print(options, &outcome, subject, (&period, moved), pauses(&outcome, &period))?;
        let workload = &format!("{WORKLOAD}-{subject}");
        report::ratio(BENCH, workload, BASELINE, &measured, &baseline, options.json);
        options.at_most(workload, "pause_max_ms", longest, PAUSE_MAX_MS);
    }
    options.at_most(WORKLOAD, "lost", outcome.losses.total() as f64, 0.0);
    Ok(())
}

/// Hands each match over once, evenly over `time`. Returns the period and the number of matches.
async fn move_each(trial: &Trial, time: Duration) -> Result<(Range<Instant>, usize)> {
    let (began, matches) = (Instant::now(), trial.players.all.chunks(SEATS as usize));
    let count = matches.len();
    for (number, seated) in (0..).zip(matches) {
        sleep_until(began + time * number / count as u32).await;
        operate(&trial.cluster.providers[0], "match.handover", json!({ "id": seated[0].game.match_id() }))
            .await?;
    }
    sleep(2 * MARGIN).await;
    Ok((began..Instant::now(), count))
}

/// Moves all matches of the busiest host, as `linkstead drain --move` does.
async fn drain(trial: &Trial) -> Result<(Range<Instant>, usize)> {
    let (host, matches) = trial.busiest_host().await?;
    let (host, began) = (&trial.cluster.providers[host], Instant::now());
    admin(host).await?.evacuate(DRAIN_DEADLINE).await?;
    POLL.try_until(&format!("{} has no matches", host.name), async || {
        (host.try_status().await.ok()?["drain"]["matches"] == 0).then_some(())
    })
    .await?;
    sleep(2 * MARGIN).await;
    Ok((began..Instant::now(), matches.len()))
}

/// Returns one pause for each change of owner that a player saw in a period.
fn pauses(outcome: &Outcome, period: &Range<Instant>) -> Vec<Duration> {
    let mut pauses = Vec::new();
    for player in &outcome.players {
        let arrivals = &player.log.lock().arrivals;
        let changes = arrivals.windows(2).filter(|pair| pair[0].1 != pair[1].1).map(|pair| pair[1].0);
        pauses.extend(changes.filter(|at| period.contains(at)).map(|at| longest_gap(arrivals, at)));
    }
    pauses
}

fn longest_gap(arrivals: &[(Instant, u64)], around: Instant) -> Duration {
    let near =
        arrivals.windows(2).filter(|pair| pair[1].0 + MARGIN >= around && pair[0].0 <= around + MARGIN);
    near.map(|pair| pair[1].0 - pair[0].0).max().unwrap_or(2 * MARGIN)
}

/// Returns the row's figures, and the longest pause in milliseconds.
fn print(
    options: &Options,
    outcome: &Outcome,
    subject: &str,
    (period, moved): (&Range<Instant>, usize),
    pauses: Vec<Duration>,
) -> Result<(Measured, f64)> {
    let longest = pauses.iter().max().map_or(0.0, |pause| pause.as_secs_f64() * 1e3);
    // These players saw no state of the new owner in time, so their pauses are longer than the measured ones.
    let (samples, missing) = (pauses.len(), (moved * SEATS as usize).saturating_sub(pauses.len()));
    let mut measured =
        Measured { ops_per_s: outcome.inputs(period)?.ops_per_s, ..outcome.percentiles(pauses)? };
    measured.errors += missing as u64;
    let longest = if missing == 0 { longest } else { longest.max((2 * MARGIN).as_secs_f64() * 1e3) };
    let figures = json!({
        "pause_p99_ms": measured.p99_us / 1e3,
        "pause_max_ms": longest,
        "handovers": moved,
        "samples": samples,
    });
    outcome.print(options, [WORKLOAD, subject], measured, figures)?;
    Ok((measured, longest))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pause_is_the_longest_gap_near_the_handover() {
        let start = Instant::now();
        let at = |millis| start + Duration::from_millis(millis);
        let arrivals =
            [0, 900, 1_500, 2_100, 2_700, 2_800, 3_500, 3_850, 5_000].map(|millis| (at(millis), 1));
        assert_eq!(longest_gap(&arrivals, at(2_800)), Duration::from_millis(700));
    }
}
