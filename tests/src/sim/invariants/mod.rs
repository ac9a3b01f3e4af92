//! The invariants of a run, one per file. Each checks the inputs and outputs of the cores, and never their
//! internals.

mod affinity;
mod epochs_grow;
mod ids_once;
mod kicked_is_ended;
mod left_behind;
mod no_misrouted_frame;
mod no_silent_loss;
mod observed;
mod one_holder;
mod one_home;
mod one_start;
mod only_silence_kills;
mod progress;
mod session_fifo;
mod stale_connections_change_nothing;
#[cfg(test)]
mod tests;
mod views_converge;

use std::collections::BTreeMap;
use std::fmt;
use std::ops::Range;

use base::{LinkSid, Mono};
use linkd::router::Action;
use linkstead::players::LinkRef;
use linkstead::sim::dial_plan::Key;
use linkstead::sim::request_queue;
use node::discovery::view;
use wire::directory as msg;

use super::cluster::Cluster;
use super::frames::Asked;
use super::input::Input;
use super::network::{ConnId, ProcessId};
use super::provider::{Info, Job};

pub use observed::{Observed, Provider};

/// One router of the run.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RouterId {
    pub pid: ProcessId,
    pub worker: usize,
}

/// One provider's side of a connection to a linkd.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct LinkId {
    pub pid: ProcessId,
    pub conn: ConnId,
}

/// An event that is observable outside a core.
#[derive(Debug)]
pub enum Seen<'a> {
    /// A router's input and the resulting actions.
    Router { at: RouterId, input: &'a Input, actions: &'a [Action] },
    /// The same for the sessions of a provider's connection.
    Sessions { at: LinkId, key: &'a Key, fed: Fed, actions: &'a [request_queue::Action<Info, Job>] },
    /// A provider ends a session.
    Kicked { at: ProcessId, link: &'a LinkRef },
    /// The same for a node's view of the service manager.
    View { at: ProcessId, listing: Listing, actions: &'a [view::Action] },
    /// Input from a superseded connection.
    Stale { at: ProcessId, changed: bool },
    /// The service manager admitted an incarnation.
    Welcome {
        service_manager: ProcessId,
        at: Mono,
        node: &'a str,
        start: ProcessId,
        claimed: u64,
        epoch: u64,
        warming: bool,
        remembers: bool,
    },
    /// The service manager unlisted a node.
    Lost { node: &'a str, at: Mono },
    /// The service manager's warm-up has ended. Nodes that have not reconnected are considered dead.
    Warm { service_manager: ProcessId },
    /// The service manager starts.
    Restarts { at: Mono },
    /// It granted or renewed a claim.
    Claimed(Claimed<'a>),
    /// A node registered the work to take over if it fails.
    Named { service_manager: ProcessId, node: &'a str, ids: &'a [String] },
    /// The service manager requests a takeover.
    HandedOver { service_manager: ProcessId, at: Mono, question: &'a msg::Offline },
    /// A node accepted a takeover.
    TakenOver { service_manager: ProcessId, seq: u64 },
    /// The response to an ID allocation.
    Ids { at: ProcessId, code: i32, ids: Range<u64> },
    /// A process learned of this epoch, of any node.
    Met { at: ProcessId, epoch: u64 },
    /// Another incarnation took over a node ID.
    Superseded { node: &'a str, claimed: u64, healthy: bool },
    /// The service manager evicted a node for missed heartbeats.
    Evicted { node: &'a str, healthy: bool },
    /// A client sent or received something.
    Client { conn: ConnId, saw: Saw<'a> },
    /// A process is gone.
    Ended { pid: ProcessId },
}

/// A claim that was granted.
#[derive(Debug, Clone, Copy)]
pub struct Claimed<'a> {
    pub service_manager: ProcessId,
    pub remembers: bool,
    pub warming: bool,
    pub node: &'a str,
    pub claim: &'a msg::Claim,
    pub at: Mono,
    pub until: Mono,
}

/// An input of a provider's sessions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fed {
    Opened(LinkSid),
    Dispatch(LinkSid, u64),
    Done(LinkSid),
    Kicked(LinkSid),
    Broken(LinkSid),
    Closed,
}

/// An input of a view.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Listing {
    Session,
    Snapshot { warming: bool },
    Delta,
    Warm,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Saw<'a> {
    Asked(&'a Asked),
    Answered {
        uid: u64,
        result: i64,
        by: Option<u64>,
    },
    /// A report with this code.
    Report(i64),
    /// Its connection is over.
    Closed,
}

pub type Verdict = Result<(), String>;

/// A checker for one invariant.
pub trait Invariant: fmt::Debug {
    fn name(&self) -> &'static str;

    /// Checks an event. `observed` is the state before it.
    fn see(&mut self, _observed: &Observed, _seen: &Seen<'_>) -> Verdict {
        Ok(())
    }

    /// Checks the final state, after healing and quiescence.
    fn end(&mut self, _cluster: &Cluster) -> Verdict {
        Ok(())
    }
}

/// A violated invariant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Violation {
    pub invariant: &'static str,
    pub at: Mono,
    pub why: String,
}

/// Activity counters, which reveal a run that did nothing.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Tally {
    pub asked: u64,
    pub answered: u64,
    pub refused: u64,
    pub closed: u64,
    pub stale: u64,
    pub gaps: u64,
    /// Frames that routers dropped, by cause.
    pub lost: BTreeMap<&'static str, u64>,
}

impl Tally {
    pub fn add(&mut self, other: &Tally) {
        self.asked += other.asked;
        self.answered += other.answered;
        self.refused += other.refused;
        self.closed += other.closed;
        self.stale += other.stale;
        self.gaps += other.gaps;
        for (cause, count) in &other.lost {
            *self.lost.entry(cause).or_default() += count;
        }
    }
}

/// All invariants, and the first violation.
#[derive(Debug)]
pub struct Watch {
    invariants: Vec<Box<dyn Invariant>>,
    observed: Observed,
    pub violation: Option<Violation>,
    pub tally: Tally,
}

impl Default for Watch {
    fn default() -> Self {
        let invariants: Vec<Box<dyn Invariant>> = vec![
            Box::<no_misrouted_frame::NoMisroutedFrame>::default(),
            Box::<no_silent_loss::NoSilentLoss>::default(),
            Box::<one_home::OneHome>::default(),
            Box::<affinity::Affinity>::default(),
            Box::<session_fifo::SessionFifo>::default(),
            Box::<epochs_grow::EpochsGrow>::default(),
            Box::<one_start::OneStart>::default(),
            Box::<one_holder::OneHolder>::default(),
            Box::<ids_once::IdsOnce>::default(),
            Box::<left_behind::LeftBehind>::default(),
            Box::<only_silence_kills::OnlySilenceKills>::default(),
            Box::<views_converge::ViewsConverge>::default(),
            Box::<stale_connections_change_nothing::StaleConnectionsChangeNothing>::default(),
            Box::<kicked_is_ended::KickedIsEnded>::default(),
            Box::<progress::Progress>::default(),
        ];
        Self { invariants, observed: Observed::default(), violation: None, tally: Tally::default() }
    }
}

impl Watch {
    pub fn see(&mut self, now: Mono, seen: &Seen<'_>) {
        self.count(seen);
        for invariant in &mut self.invariants {
            if let Err(why) = invariant.see(&self.observed, seen) {
                let invariant = invariant.name();
                self.violation.get_or_insert(Violation { invariant, at: now, why });
            }
        }
        self.observed.observe(seen);
    }

    /// Runs the end-of-run checks.
    pub fn end(mut self, now: Mono, cluster: &Cluster) -> Option<Violation> {
        for invariant in &mut self.invariants {
            if let Err(why) = invariant.end(cluster) {
                let invariant = invariant.name();
                self.violation.get_or_insert(Violation { invariant, at: now, why });
            }
        }
        self.violation
    }

    fn count(&mut self, seen: &Seen<'_>) {
        match seen {
            Seen::Client { saw, .. } => match saw {
                Saw::Asked(_) => self.tally.asked += 1,
                Saw::Answered { result: 0, .. } => self.tally.answered += 1,
                Saw::Answered { .. } => self.tally.refused += 1,
                Saw::Closed => self.tally.closed += 1,
                Saw::Report(_) => {}
            },
            Seen::Stale { .. } => self.tally.stale += 1,
            _ => {}
        }
    }
}

/// Returns `Err` with the description unless the condition holds.
fn hold(holds: bool, why: impl FnOnce() -> String) -> Verdict {
    if holds { Ok(()) } else { Err(why()) }
}
