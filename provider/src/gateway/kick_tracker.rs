//! Core: tracks pending kicks. A kick is retried until its linkd confirms it or that linkd incarnation can no
//! longer hold sessions. Until then, and if the linkd comes back after all, no request of the session runs
//! here.
//!
//! When a newer incarnation of a linkd is known, the older one is superseded but may not know it yet. Its
//! sessions count as ended, yet the kicked ones still may not start requests over a connection to it.

use std::collections::BTreeMap;
use std::mem;

use base::backoff::Exponential;
use base::{Epoch, Mono, NodeId, Span};

use super::dial_plan::Linkd;
use super::link_ref::LinkRef;

/// Limit on pending kicks; further ones are rejected.
pub const KICKS_MAX: usize = 65_536;
/// After being unreachable for this long, an unlisted linkd is assumed to have no sessions, and a superseded
/// one is assumed to be no longer dialled.
pub const LEASE: Span = Span::secs(15);
/// Retry backoff, doubled after each attempt.
const BACKOFF: Exponential = Exponential::new(Span::millis(50), Span::secs(1));

/// An input to the tracker.
#[derive(Debug)]
pub enum Event<'a> {
    /// End this session.
    Begin(LinkRef),
    /// The linkd reported that the session has ended or does not exist.
    Confirmed(LinkRef),
    /// The linkd did not respond.
    Failed(LinkRef),
    /// There is no connection to its linkd.
    Unreachable(LinkRef),
    /// The current list of linkds.
    Listed(&'a [Linkd]),
    /// A connection to this linkd incarnation now accepts calls.
    Connected {
        /// The linkd's node id.
        linkd: &'a NodeId,
        /// Its incarnation.
        epoch: Epoch,
    },
    /// Time has passed.
    Tick,
}

/// An output of the tracker.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Action {
    /// Send the kick to the linkd and report the outcome.
    Ask(LinkRef),
    /// The session has ended, or is gone with its linkd.
    Done(LinkRef),
    /// Too many kicks are pending; nothing was done.
    Refused(LinkRef),
}

#[derive(Debug, Clone)]
struct Kick {
    /// Time of the next attempt; `None` while one is in flight.
    next: Option<Mono>,
    backoff: Exponential,
    /// Since when the linkd has been neither listed nor reachable.
    missing: Option<Mono>,
    /// Reported as done because the linkd's lease expired or it was superseded. Retained, because the linkd
    /// may only be partitioned.
    over: bool,
    /// The linkd has a newer incarnation.
    superseded: bool,
}

/// The pending kicks.
#[derive(Debug, Default)]
pub struct Kicks {
    kicks: BTreeMap<LinkRef, Kick>,
    listed: BTreeMap<NodeId, Epoch>,
}

impl Kicks {
    /// Applies an event and appends the resulting actions.
    pub fn step(&mut self, now: Mono, event: Event<'_>, actions: &mut Vec<Action>) {
        match event {
            Event::Begin(link) => self.begin(link, actions),
            Event::Confirmed(link) => self.end(link, actions),
            Event::Failed(link) => self.failed(now, &link, true),
            Event::Unreachable(link) => self.failed(now, &link, false),
            Event::Listed(linkds) => {
                self.listed.clear();
                for Linkd { node, epoch, .. } in linkds {
                    let newest = self.listed.entry(node.clone()).or_default();
                    *newest = (*newest).max(*epoch);
                }
                for Linkd { node, epoch, .. } in linkds {
                    self.supersede(node, *epoch, actions);
                }
            }
            Event::Connected { linkd, epoch } => {
                self.supersede(linkd, epoch, actions);
                let here = |link: &LinkRef| link.linkd == *linkd && link.epoch == epoch;
                for (link, kick) in
                    self.kicks.iter_mut().filter(|(link, kick)| here(link) && kick.next.is_some())
                {
                    (kick.next, kick.missing) = (None, None);
                    actions.push(Action::Ask(link.clone()));
                }
            }
            Event::Tick => self.tick(now, actions),
        }
    }

    /// Returns whether this session is being kicked, so that none of its requests may run.
    pub fn contains(&self, link: &LinkRef) -> bool {
        self.kicks.contains_key(link)
    }

    /// Returns whether no kick is tracked.
    pub fn is_empty(&self) -> bool {
        self.kicks.is_empty()
    }

    /// Returns the number of tracked kicks.
    pub fn len(&self) -> usize {
        self.kicks.len()
    }

    fn begin(&mut self, link: LinkRef, actions: &mut Vec<Action>) {
        if self.kicks.len() >= KICKS_MAX && !self.kicks.contains_key(&link) {
            let over = self.kicks.iter().find(|(_, kick)| kick.over).map(|(link, _)| link.clone());
            let Some(over) = over else { return actions.push(Action::Refused(link)) };
            self.kicks.remove(&over);
        }
        let superseded = self.listed.get(&link.linkd).is_some_and(|epoch| *epoch > link.epoch);
        let kick = Kick { next: None, backoff: BACKOFF, missing: None, over: superseded, superseded };
        self.kicks.insert(link.clone(), kick);
        actions.extend(superseded.then(|| Action::Done(link.clone())));
        actions.push(Action::Ask(link));
    }

    fn end(&mut self, link: LinkRef, actions: &mut Vec<Action>) {
        if self.kicks.remove(&link).is_some_and(|kick| !kick.over) {
            actions.push(Action::Done(link));
        }
    }

    fn failed(&mut self, now: Mono, link: &LinkRef, reached: bool) {
        let listed = self.listed.contains_key(&link.linkd);
        let Some(kick) = self.kicks.get_mut(link) else { return };
        kick.next = Some(now + kick.backoff.next_delay());
        let there = reached || (listed && !kick.superseded);
        kick.missing = if there { None } else { kick.missing.or(Some(now)) };
    }

    /// Records a linkd incarnation; the sessions of earlier ones are gone.
    fn supersede(&mut self, node: &NodeId, epoch: Epoch, actions: &mut Vec<Action>) {
        let old = |link: &LinkRef| link.linkd == *node && link.epoch < epoch;
        for (link, kick) in self.kicks.iter_mut().filter(|(link, kick)| old(link) && !kick.superseded) {
            kick.superseded = true;
            if !mem::replace(&mut kick.over, true) {
                actions.push(Action::Done(link.clone()));
            }
        }
    }

    fn tick(&mut self, now: Mono, actions: &mut Vec<Action>) {
        let missing = |kick: &Kick| kick.missing.is_some_and(|since| now.since(since) >= LEASE);
        self.kicks.retain(|_, kick| !(kick.superseded && missing(kick)));
        for (link, kick) in &mut self.kicks {
            if !kick.over && missing(kick) {
                kick.over = true;
                actions.push(Action::Done(link.clone()));
            }
            if kick.next.is_some_and(|next| next <= now) {
                kick.next = None;
                actions.push(Action::Ask(link.clone()));
            }
        }
    }

    /// Asserts the invariants.
    pub fn check(&self) {
        assert!(self.kicks.len() <= KICKS_MAX, "kicks are bounded");
        for (link, kick) in &self.kicks {
            let newer = self.listed.get(&link.linkd).is_some_and(|epoch| *epoch > link.epoch);
            assert!(!newer || kick.superseded, "{link} is not marked superseded although its linkd is");
            assert!(!kick.superseded || kick.over, "{link} waits for a superseded linkd");
        }
    }
}

#[cfg(test)]
mod tests;
