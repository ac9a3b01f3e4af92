//! The connections whose state a provider doubts, and the protection periods that it waits for. A session that is
//! connected and open has no entry.
//!
//! Core: it decides when to check a connection, and interprets the result. Times are monotonic milliseconds,
//! except the end of a protection period, which is game time.

use std::collections::BTreeMap;

use super::machine::{Attachment, Loss, Remaining};

/// How long after an Attach its Opened may arrive.
const OPENED_WITHIN_MS: u64 = 5_000;
/// How long a linkd may take to give a connection that still exists another home.
const REATTACHED_WITHIN_MS: u64 = 60_000;
/// Interval between two checks of one connection.
const RETRY_MS: u64 = 1_000;

/// Why a connection is watched.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Cause {
    /// It has logged in or resumed, and the linkd has not confirmed that.
    Unopened,
    /// Its home has lost it or is dead, but the client may still be connected.
    Doubtful,
    Ended(Loss),
    Protected {
        until: u64,
    },
}

/// The known state of a connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum LinkState {
    /// It is open at this provider, which is its expected home.
    OpenHere,
    /// Its linkd has it, and its home is another provider, which was missing from the list only for a while.
    OpenElsewhere,
    /// Its linkd has it.
    Exists,
    Gone,
    /// Its linkd is unreachable, or was not queried.
    Unknown,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Verdict {
    /// Finish with this, without reading the record.
    Skip(Remaining),
    /// Run [`Machine::settle`](super::machine::Machine::settle), and finish with its result.
    Settle(Option<Loss>),
}

#[derive(Debug, Clone)]
struct Watch {
    cause: Cause,
    /// Replay the reliable pushes after this number once the connection is open.
    replay: Option<u64>,
    since: u64,
    /// `None` while it is being checked.
    due: Option<u64>,
    /// Distinguishes it from a later watch of the same connection.
    serial: u64,
}

/// A watch that is being checked.
#[derive(Debug, Clone)]
pub(crate) struct Due {
    pub of: Attachment,
    pub cause: Cause,
    since: u64,
    serial: u64,
}

/// At most one entry per connection and home.
#[derive(Debug, Default)]
pub(crate) struct Watches {
    entries: BTreeMap<Attachment, Watch>,
    serial: u64,
}

impl Watches {
    /// Watches a connection, in place of any earlier watch of it.
    pub fn insert(&mut self, now: u64, of: Attachment, cause: Cause, replay: Option<u64>) {
        let delay = match cause {
            Cause::Unopened => OPENED_WITHIN_MS,
            Cause::Doubtful if replay.is_some() => RETRY_MS,
            _ => 0,
        };
        self.serial += 1;
        let watch = Watch { cause, replay, since: now, due: Some(now + delay), serial: self.serial };
        self.entries.insert(of, watch);
    }

    /// Watches a session that a scan has found, unless it is watched already.
    pub fn adopt(&mut self, now: u64, of: Attachment) {
        if !self.entries.contains_key(&of) {
            self.insert(now, of, Cause::Doubtful, None);
        }
    }

    /// Ends the watch of a connection that is now open at its home. Returns the number to replay from.
    pub fn opened(&mut self, of: &Attachment) -> Option<u64> {
        self.entries.remove(of)?.replay
    }

    /// Ends the watch of a connection whose session has durably moved to another.
    pub fn remove(&mut self, of: &Attachment) {
        self.entries.remove(of);
    }

    /// Returns whether the watch has neither ended nor been replaced since it was due.
    pub fn is_current(&self, due: &Due) -> bool {
        self.entries.get(&due.of).is_some_and(|watch| watch.serial == due.serial)
    }

    /// Returns the watches to check. Each is returned once, until it is passed to [`finish`](Self::finish).
    pub fn take_due(&mut self, now: u64, game_now: u64) -> Vec<Due> {
        let mut all = Vec::new();
        for (of, watch) in &mut self.entries {
            let waits = matches!(watch.cause, Cause::Protected { until } if game_now < until);
            if !waits && watch.due.take_if(|due| *due <= now).is_some() {
                all.push(Due {
                    of: of.clone(),
                    cause: watch.cause,
                    since: watch.since,
                    serial: watch.serial,
                });
            }
        }
        all
    }

    /// Records the result of a check; `None` if its transaction failed.
    pub fn finish(&mut self, now: u64, due: &Due, remaining: Option<Remaining>) {
        let Some(watch) = self.entries.get_mut(&due.of).filter(|watch| watch.serial == due.serial) else {
            return;
        };
        match (remaining, watch.cause) {
            (Some(Remaining::Protected { until }), _) => {
                (watch.cause, watch.due) = (Cause::Protected { until }, Some(now));
            }
            (None, _) | (Some(Remaining::Connected), Cause::Doubtful) => watch.due = Some(now + RETRY_MS),
            (Some(_), _) => drop(self.entries.remove(&due.of)),
        }
    }

    pub fn len(&self) -> usize {
        self.entries.len()
    }
}

impl Due {
    /// Returns whether the verdict depends on the linkd's view.
    pub fn needs_check(&self) -> bool {
        self.cause == Cause::Doubtful
    }

    /// An unreachable linkd ends nothing before `grace_ms` have passed.
    pub fn verdict(&self, now: u64, state: LinkState, grace_ms: u64) -> Verdict {
        let waited = now.saturating_sub(self.since);
        match (self.cause, state) {
            (Cause::Ended(loss), _) => Verdict::Settle(Some(loss)),
            (Cause::Protected { .. }, _) => Verdict::Settle(None),
            (_, LinkState::OpenHere | LinkState::OpenElsewhere) => Verdict::Skip(Remaining::Nothing),
            (Cause::Doubtful, LinkState::Gone) => Verdict::Settle(Some(Loss::Closed)),
            (Cause::Doubtful, LinkState::Exists) if waited < REATTACHED_WITHIN_MS => Verdict::Settle(None),
            (Cause::Doubtful, LinkState::Unknown) if waited < grace_ms => Verdict::Skip(Remaining::Connected),
            _ => Verdict::Settle(Some(Loss::Presumed)),
        }
    }
}
