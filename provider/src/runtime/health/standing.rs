//! Core: whether a provider serves, and whether it gives up its work. It does that only beside a healthy provider.

use std::collections::VecDeque;

use base::{Mono, Span};

/// How long records must be unavailable before redirect groups move. A failover takes less.
const LISTED_AFTER: Span = Span::secs(2);
/// How long another provider must be healthy before this one gives up its matches and its unwritten records. In an
/// outage of the whole database, the others are listed as unavailable by then.
const REPLACED_AFTER: Span = Span::secs(4);
/// The same beside a provider that may be dead. By default, the service manager has removed such a one by then.
const REPLACED_BY_SILENT_AFTER: Span = Span::secs(20);
/// The providers notice a dead linkd up to 3 s apart.
const CUT_OFF_AFTER: Span = Span::secs(4);
/// A provider that fails alone this often within `FAILURES_WITHIN` must then stay healthy for `PROBATION`.
const FAILURES_MAX: usize = 3;
const FAILURES_WITHIN: Span = Span::secs(300);
const PROBATION: Span = Span::secs(60);

/// The best of the other providers.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Peer {
    #[default]
    None,
    /// It is listed as healthy, but has missed heartbeats.
    Silent,
    Healthy,
}

#[derive(Debug, Clone, Default)]
pub struct Surroundings {
    pub peer: Peer,
    pub cut: Option<Cut>,
}

/// This provider must give way to others that reach more of the cluster.
#[derive(Debug, Clone)]
pub struct Cut {
    pub cause: String,
    /// Otherwise the others may be dead.
    pub is_confirmed: bool,
}

/// Why the service manager lists a provider as unavailable.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Listed {
    /// It lacks its records, so no publication waits for its vote.
    Sick,
    /// It has them again, but does not serve yet.
    Waiting,
    CutOff,
}

#[derive(Debug, Default, PartialEq, Eq)]
pub struct Verdict {
    /// Why it does not serve.
    pub obstacle: Option<String>,
    pub listed: Option<Listed>,
    /// It gives up its matches and zones.
    pub is_replaced: bool,
    /// It drops its unseen commits, and acquires no records.
    pub frees_records: bool,
}

/// The time since which a condition holds.
#[derive(Debug, Default)]
pub struct Since(Option<Mono>);

impl Since {
    /// Notes whether the condition holds now, and returns whether it has held for `span`.
    pub fn has_held(&mut self, now: Mono, holds: bool, span: Span) -> bool {
        self.0 = holds.then(|| self.0.unwrap_or(now));
        self.0.is_some_and(|since| now.since(since) >= span)
    }
}

#[derive(Debug, Default)]
pub struct Standing {
    without_records: Since,
    cut: Since,
    confirmed_cut: Since,
    beside_healthy: Since,
    beside_listed: Since,
    /// During a failure: whether another provider has been healthy throughout.
    fails_alone: Option<bool>,
    /// When the last such failures ended.
    failures: VecDeque<Mono>,
    probation_until: Mono,
}

impl Standing {
    /// `records` is the reason why they are unavailable.
    pub fn step(&mut self, now: Mono, records: Option<&str>, around: &Surroundings) -> Verdict {
        let is_sick = self.without_records.has_held(now, records.is_some(), LISTED_AFTER);
        let is_confirmed = around.cut.as_ref().is_some_and(|cut| cut.is_confirmed);
        let is_cut_off = self.confirmed_cut.has_held(now, is_confirmed, CUT_OFF_AFTER)
            | self.cut.has_held(now, around.cut.is_some(), REPLACED_BY_SILENT_AFTER);
        let has_healthy_peer = around.peer == Peer::Healthy;

        let beside_healthy = self.beside_healthy.has_held(now, is_sick && has_healthy_peer, REPLACED_AFTER);
        let has_peer = around.peer != Peer::None;
        let beside_listed = self.beside_listed.has_held(now, is_sick && has_peer, REPLACED_BY_SILENT_AFTER);
        let frees_records = beside_healthy || beside_listed;

        self.count_failures(now, is_sick || is_cut_off, has_peer);
        if !has_healthy_peer {
            self.probation_until = Mono::ZERO;
        } else if records.is_some() && now < self.probation_until {
            self.probation_until = now + PROBATION;
        }
        let is_on_probation = now < self.probation_until;

        let probation =
            || format!("it has failed {FAILURES_MAX} times, and must stay healthy for {PROBATION}");
        let cut = around.cut.as_ref().filter(|_| is_cut_off).map(|cut| cut.cause.as_str());
        Verdict {
            obstacle: records.or(cut).map(str::to_owned).or_else(|| is_on_probation.then(probation)),
            listed: is_sick
                .then_some(Listed::Sick)
                .or(is_on_probation.then_some(Listed::Waiting))
                .or(is_cut_off.then_some(Listed::CutOff)),
            is_replaced: frees_records || is_cut_off || is_on_probation,
            frees_records,
        }
    }

    fn count_failures(&mut self, now: Mono, fails: bool, has_peer: bool) {
        if fails {
            self.fails_alone = Some(has_peer && self.fails_alone.unwrap_or(true));
            return;
        }
        if self.fails_alone.take() != Some(true) {
            return;
        }

        self.failures.retain(|ended| now.since(*ended) < FAILURES_WITHIN);
        self.failures.push_back(now);
        if self.failures.len() >= FAILURES_MAX {
            self.failures.pop_front();
            self.probation_until = now + PROBATION;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Default)]
    struct Provider {
        standing: Standing,
        seconds: u64,
    }

    impl Provider {
        /// Steps once a second, and returns the last verdict.
        fn pass(&mut self, seconds: u64, records: Option<&str>, peer: Peer) -> Verdict {
            let around = Surroundings { peer, cut: None };
            let step = |_| {
                self.seconds += 1;
                self.standing.step(Mono::ZERO + Span::secs(self.seconds), records, &around)
            };
            (0..seconds).map(step).last().unwrap()
        }

        /// Loses and regains its records three times.
        fn flap(&mut self, peer_meanwhile: Peer) -> Verdict {
            let flap = |_| {
                self.pass(4, Some("away"), peer_meanwhile);
                self.pass(1, None, Peer::Healthy)
            };
            (0..FAILURES_MAX).map(flap).last().unwrap()
        }
    }

    #[test]
    fn work_is_given_up_only_beside_a_living_provider() {
        let replaced_after = |peer| {
            let mut provider = Provider::default();
            (0..60).find(|_| provider.pass(1, Some("away"), peer).is_replaced)
        };
        assert_eq!([Peer::Healthy, Peer::Silent, Peer::None].map(replaced_after), [Some(6), Some(22), None]);
    }

    #[test]
    fn flapping_provider_must_stay_healthy_for_a_minute() {
        let mut provider = Provider::default();
        assert_eq!(provider.flap(Peer::Healthy).listed, Some(Listed::Waiting));
        provider.pass(50, None, Peer::Healthy);
        provider.pass(1, Some("away"), Peer::Healthy);

        assert!(provider.pass(59, None, Peer::Healthy).obstacle.is_some());
        assert_eq!(provider.pass(1, None, Peer::Healthy), Verdict::default());
    }

    #[test]
    fn probation_ends_when_no_other_provider_is_healthy() {
        let mut provider = Provider::default();
        assert!(provider.flap(Peer::Healthy).is_replaced);
        assert_eq!(provider.pass(1, None, Peer::None), Verdict::default());
    }

    #[test]
    fn outages_of_all_providers_cause_no_probation() {
        assert_eq!(Provider::default().flap(Peer::None), Verdict::default());
    }
}
