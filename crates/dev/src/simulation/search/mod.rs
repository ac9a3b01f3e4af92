//! Runs many seeds of a game on all cores, and removes faults from a failing plan while the failure remains. The
//! `linkstead` crate runs each seed.

mod args;
mod process;
mod report;

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::io::IsTerminal;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use indicatif::{ProgressBar, ProgressStyle};
use node::output::{error_line, print_line};
use tokio::time::{Instant, timeout_at};

pub use self::args::{FaultNumbers, SimulateArgs};
use self::process::Program;
pub use self::report::{InjectedFault, RULES_REPLAY, Report, Violation};
use super::coverage::Coverage;
use crate::Error;

/// The interval of progress lines, if there is no terminal for a bar.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);
const REPLAYS: &str = "the seed replays";

/// Runs the seeds of `args`, and prints the result. `sources` are the flags that select the configuration.
///
/// # Errors
///
/// Fails if a seed fails, or if the game cannot be simulated.
pub async fn run(args: SimulateArgs, sources: Vec<OsString>) -> Result<(), Error> {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let search = Search { jobs: args.jobs.map_or(cores, usize::from), program: Program { args, sources } };
    let args = &search.program.args;

    let mut progress = Progress::new((args.seeds.end() - args.seeds.start()).saturating_add(1));
    let mut reports =
        stream::iter(args.seeds.clone()).map(|seed| search.run_seed(seed)).buffer_unordered(search.jobs);
    loop {
        let Ok(next) = timeout_at(progress.shown + PROGRESS_INTERVAL, reports.next()).await else {
            progress.show();
            continue;
        };
        let Some(report) = next.transpose()? else { break };

        progress.add(&report);
        if report.failure.is_none() {
            continue;
        }

        if !args.keep_going {
            drop((reports, progress));
            return search.explain(report).await;
        }
        progress.bar.suspend(|| print_line(&search.describe(&report, None)));
    }
    progress.finish()
}

struct Search {
    program: Program,
    jobs: usize,
}

impl Search {
    async fn run_seed(&self, seed: u64) -> Result<Report, Error> {
        let report = self.program.run(seed, None).await?;
        if self.program.args.twice { self.run_again(report).await } else { Ok(report) }
    }

    /// Returns the report, or a failure if a second run of its seed differs.
    async fn run_again(&self, first: Report) -> Result<Report, Error> {
        if !may_replay(&first) {
            return Ok(first);
        }
        let second = self.program.run(first.seed, None).await?;
        if first == second {
            return Ok(first);
        }

        let outcome = |report: &Report| match &report.failure {
            Some(Violation { check, cause }) => {
                format!("digest {}, failed \"{check}\": {cause}", report.digest)
            }
            None => format!("digest {}, passed", report.digest),
        };
        let cause = format!(
            "it does not replay. The game or its bots probably use the system's clock, random numbers from outside \
             Linkstead, a thread, or the order of a HashMap.\nfirst run: {}\nsecond run: {}",
            outcome(&first),
            outcome(&second),
        );
        Ok(Report { failure: Some(Violation::new(REPLAYS, cause)), ..first })
    }

    /// Prints a failure with its shortest plan.
    async fn explain(&self, report: Report) -> Result<(), Error> {
        let seed = report.seed;
        error_line(&format!("seed {seed} has failed; checking it"));
        let report = if self.program.args.twice { report } else { self.run_again(report).await? };

        if may_replay(&report) {
            let check = check_of(&report).unwrap_or_default();
            error_line(&format!("seed {seed} failed the check \"{check}\"; shortening its plan"));
            let shortest = self.shorten(report).await?;
            print_line(&self.describe(&shortest, Some(&numbers(&shortest))));
        } else {
            print_line(&self.describe(&report, None));
        }
        Err(Error::Failed(format!("seed {seed} failed")))
    }

    /// Removes halves, quarters and finally single faults, as long as the same check fails.
    async fn shorten(&self, mut report: Report) -> Result<Report, Error> {
        let mut size = report.faults.len();
        while size > 0 {
            let all = numbers(&report);
            error_line(&format!("{} faults are left; trying without {size} of them", all.len()));
            let without =
                |part: &[u32]| all.iter().copied().filter(|number| !part.contains(number)).collect();
            let candidates: Vec<Vec<u32>> = all.chunks(size).map(without).collect();

            match self.first_failure(&report, candidates).await? {
                Some(shorter) => {
                    size = size.min(shorter.faults.len());
                    report = shorter;
                }
                None => size /= 2,
            }
        }
        Ok(report)
    }

    /// Returns the report of the first set of faults that fails the same check as `failed`.
    async fn first_failure(
        &self,
        failed: &Report,
        candidates: Vec<Vec<u32>>,
    ) -> Result<Option<Report>, Error> {
        let run = |faults: Vec<u32>| async move { self.program.run(failed.seed, Some(&faults)).await };
        let mut reports = stream::iter(candidates).map(run).buffered(self.jobs);
        while let Some(report) = reports.next().await.transpose()? {
            if check_of(&report) == check_of(failed) {
                return Ok(Some(report));
            }
        }
        Ok(None)
    }

    fn describe(&self, report: &Report, faults: Option<&[u32]>) -> String {
        format!("{report}\nreplay with logs:\n  {}", self.program.replay_command(report.seed, faults))
    }
}

/// A process without a result has no digest.
fn may_replay(report: &Report) -> bool {
    !report.digest.is_empty() && !matches!(check_of(report), Some(REPLAYS | RULES_REPLAY))
}

fn check_of(report: &Report) -> Option<&str> {
    report.failure.as_ref().map(|failure| failure.check.as_str())
}

fn numbers(report: &Report) -> Vec<u32> {
    report.faults.iter().map(|fault| fault.number).collect()
}

/// The totals so far, and their display.
struct Progress {
    bar: ProgressBar,
    total: u64,
    failed: u64,
    faults: usize,
    requests: u64,
    has_matches: bool,
    milliseconds: u64,
    coverage: Coverage,
    built_in_modules: BTreeSet<String>,
    began: Instant,
    shown: Instant,
}

impl Progress {
    fn new(total: u64) -> Self {
        let bar = ProgressBar::new(total).with_finish(indicatif::ProgressFinish::AndClear);
        if let Ok(style) = ProgressStyle::with_template("{wide_bar} {pos} of {len} seeds after {elapsed}") {
            bar.set_style(style);
        }
        bar.enable_steady_tick(Duration::from_secs(1));

        let began = Instant::now();
        Self {
            bar,
            total,
            failed: 0,
            faults: 0,
            requests: 0,
            has_matches: false,
            milliseconds: 0,
            coverage: Coverage::default(),
            built_in_modules: BTreeSet::new(),
            began,
            shown: began,
        }
    }

    fn add(&mut self, report: &Report) {
        self.failed += u64::from(report.failure.is_some());
        self.faults += report.faults.len();
        self.requests += report.requests;
        self.has_matches |= report.has_matches;
        self.milliseconds += report.milliseconds;
        self.coverage.add(&report.coverage);
        self.built_in_modules.extend(report.built_in_modules.iter().cloned());
        self.bar.inc(1);
    }

    fn show(&mut self) {
        self.shown = Instant::now();
        if !std::io::stderr().is_terminal() {
            let seconds = self.began.elapsed().as_secs();
            error_line(&format!(
                "{} of {} seeds after {seconds} s; {} failed",
                self.bar.position(),
                self.total,
                self.failed
            ));
        }
    }

    fn finish(self) -> Result<(), Error> {
        let coverage = self.coverage.describe(&self.built_in_modules);
        let Self { bar, total, failed, faults, requests, has_matches, milliseconds, began, .. } = self;
        drop(bar);

        print_line(&format!(
            "{} of {total} seeds passed; faults: {faults}, requests: {requests}, virtual time: {} s, real time: {:.1} s{coverage}",
            total - failed,
            milliseconds / 1_000,
            began.elapsed().as_secs_f64(),
        ));
        if requests == 0 && !has_matches {
            error_line(
                "warning: the bots have sent no request with `bot.request`, so the seeds have tested little",
            );
        }

        if failed == 0 { Ok(()) } else { Err(Error::Failed(format!("{failed} of {total} seeds failed"))) }
    }
}
