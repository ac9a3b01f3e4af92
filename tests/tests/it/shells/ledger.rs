//! The observed history of a run, and its invariants.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base::{Epoch, Retry};
use client::Error;
use linkstead::players::LinkRef;
use parking_lot::Mutex;

use crate::shells::plan::{PLAYERS, Plan, Theme};

/// How long a player waits for a response or a loss report.
pub const ANSWER_MAX: Duration = Duration::from_secs(30);

/// A fresh cluster must serve all players after this time.
const SETTLED: Duration = Duration::from_secs(3);

/// The ledger that the whole run shares.
pub type Shared = Arc<Mutex<Ledger>>;

/// A request: its account and number.
type Key = (String, u64);

/// The events that hosts and players record.
#[derive(Debug, Default)]
pub struct Ledger {
    /// Where each request ran.
    runs: BTreeMap<Key, Vec<String>>,
    /// How each request ended, with its beginning.
    ends: BTreeMap<Key, (Duration, Result<(), Error>)>,
    /// The account of each session.
    accounts: BTreeMap<LinkRef, String>,
    epochs: BTreeMap<String, Epoch>,
    /// When each player received a report that its requests may be lost.
    reports: BTreeMap<String, Vec<Duration>>,
    /// Violations, in the order found.
    wrong: Vec<String>,
}

impl Ledger {
    /// Records that a handler runs a request on the provider `at`.
    pub fn ran(&mut self, account: &str, number: u64, link: LinkRef, at: String) {
        let owner = self.accounts.entry(link.clone()).or_insert_with(|| account.to_owned());
        if owner != account {
            let wrong = format!("session {link} was {owner}'s and is {account}'s");
            self.wrong.push(wrong);
        }
        self.runs.entry((account.to_owned(), number)).or_default().push(at);
    }

    /// A node has started.
    pub fn started(&mut self, node: &str, epoch: Epoch) {
        let before = self.epochs.insert(node.to_owned(), epoch);
        if before.is_some_and(|before| before >= epoch) {
            self.wrong.push(format!("{node} starts with epoch {epoch} after {before:?}"));
        }
    }

    /// Records that a player received a report.
    pub fn record_report(&mut self, account: &str, at: Duration) {
        self.reports.entry(account.to_owned()).or_default().push(at);
    }

    /// Records a request's response or error.
    pub fn ended(&mut self, account: &str, number: u64, began: Duration, end: Result<(), Error>) {
        if self.ends.insert((account.to_owned(), number), (began, end)).is_some() {
            self.wrong(format!("{account}'s request {number} ended twice"));
        }
    }

    pub fn wrong(&mut self, what: String) {
        self.wrong.push(what);
    }

    /// A player's requests that were answered.
    pub fn answered(&self, account: &str) -> BTreeSet<u64> {
        let answered =
            |((of, _), (_, end)): &(&Key, &(Duration, Result<(), Error>))| of == account && end.is_ok();
        self.ends.iter().filter(answered).map(|((_, number), _)| *number).collect()
    }

    /// Returns how many of a player's requests timed out.
    pub fn given_up(&self, account: &str) -> u64 {
        let given_up = |((of, _), (_, end)): (&Key, &(Duration, Result<(), Error>))| {
            of == account && matches!(end, Err(Error::Timeout(_)))
        };
        self.ends.iter().filter(|end| given_up(*end)).count() as u64
    }

    /// Returns the number of successful requests and of all requests.
    pub fn counts(&self) -> (usize, usize) {
        (self.ends.values().filter(|(_, end)| end.is_ok()).count(), self.ends.len())
    }

    /// Returns all violations.
    pub fn violations(mut self, plan: &Plan) -> Vec<String> {
        let mut wrong = std::mem::take(&mut self.wrong);
        for (key, runs) in self.runs.iter().filter(|(_, runs)| runs.len() > 1) {
            wrong.push(format!("request {key:?} ran more than once: {runs:?}"));
        }
        for (key, (began, end)) in &self.ends {
            wrong.extend(self.check_end(plan, key, *began, end).map(|why| format!("request {key:?}: {why}")));
        }
        for player in PLAYERS {
            let served = |((account, _), (began, end)): (&Key, &(Duration, Result<(), Error>))| {
                account == player && *began >= plan.recovered() && end.is_ok()
            };
            if !self.ends.iter().any(served) {
                wrong.push(format!("{player} is not served again"));
            }
        }
        wrong
    }

    fn check_end(&self, plan: &Plan, key: &Key, began: Duration, end: &Result<(), Error>) -> Option<String> {
        let ran = self.runs.contains_key(key);
        let error = match end {
            Ok(()) if ran => return None,
            Ok(()) => return Some("was answered and never ran".to_owned()),
            Err(error) => error,
        };
        if began >= plan.recovered() {
            return Some(format!("began at {began:?}, after everything had recovered: {error}"));
        }
        if began > SETTLED && undisturbed(plan) {
            return Some(format!(
                "began at {began:?}, and nothing between player and game was disturbed: {error}"
            ));
        }
        match error {
            Error::Timeout(_) if plan.isolates(&key.0) || self.got_report(&key.0, began) => None,
            Error::Timeout(_) => {
                Some(format!("began at {began:?} and timed out without a loss report: {error}"))
            }
            _ => match error.retry() {
                // A request that is reported as safe to retry must not have run.
                Retry::Now | Retry::After(_) if ran => Some(format!("ran although it was refused: {error}")),
                Retry::Now | Retry::After(_) | Retry::Unknown => None,
                Retry::Never => Some(error.to_string()),
            },
        }
    }

    /// Returns whether a player received a loss report while this request was pending.
    fn got_report(&self, account: &str, began: Duration) -> bool {
        let waited = began..=began + ANSWER_MAX;
        self.reports.get(account).is_some_and(|reports| reports.iter().any(|at| waited.contains(at)))
    }
}

/// Returns whether the request path had no faults. The service manager is not on that path.
fn undisturbed(plan: &Plan) -> bool {
    matches!(plan.theme, Theme::Calm | Theme::LostServiceManager)
}

#[cfg(test)]
pub mod tests;
