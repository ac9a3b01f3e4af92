//! Core: a provider's session with the global cache, from login to lease expiry.
//!
//! The lease counts from the send time of the last acknowledged renewal or login. After `self_release`
//! without an acknowledgement commits stop, and after a further `flush` all records are dropped. A welcome is
//! interpreted by its fence alone, because a response marked "fresh" may be lost and the next one is not
//! marked:
//!
//! | fence in the welcome | local state | result |
//! |---|---|---|
//! | the current one | a session | it continues: [`Action::Resume`], or [`Action::Reopen`] if reassertions are unanswered |
//! | from a later global-cache epoch | a session | grants are reasserted: [`Action::Reopen`] |
//! | another from the same epoch | a session | it has ended: [`Action::Lose`], [`Action::Open`] |
//! | the one last dropped | no session | see [`RedialReason::Kept`] |
//! | any other | no session | [`Action::Open`] |

use base::lease::{BadTerms, Lease, LeaseState, Terms};
use base::{Epoch, Fence, Mono, Span};
use wire::code;

/// Minimum delay before retrying a rejected login.
const REFUSED_WAIT: Span = Span::secs(2);

/// The global cache's response to a login.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Welcome {
    /// When the login was sent.
    pub sent: Mono,
    pub fence: Fence,
    pub terms: Terms,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Event {
    /// A connection has completed its handshake.
    Connected,
    Welcome(Welcome),
    /// A login was rejected, or the global cache closed the connection with this code.
    Refused {
        code: i32,
    },
    /// The renewal sent at `sent` was acknowledged.
    Renewed {
        sent: Mono,
    },
    /// Each reassertion since the last [`Action::Reopen`] is answered.
    Reasserted,
    /// The connection has closed.
    Closed,
    /// The storage rejects writes with this fence.
    Abandon {
        fence: Fence,
    },
    /// Everything is written, and the provider stops.
    Leave,
    /// Time has passed, see [`Session::next`].
    Tick,
}

/// The reason for reconnecting.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum RedialReason {
    Closed,
    /// No renewal was acknowledged in time; another connection may work.
    Silent,
    /// The storage has fenced out the session.
    Abandoned,
    /// Rejected with this error code.
    Refused(i32),
    /// The login response arrived after its lease had expired.
    Late,
    /// The response came from an older global-cache epoch than one already seen.
    Outdated,
    /// The lease terms are invalid.
    Terms(BadTermsIn),
    /// The global cache resumed a session whose records this provider has dropped.
    ///
    /// Earlier commits may still be in flight to the storage, where only a raised fence stops them.
    /// Continuing with the same fence would let them through. So would a logout, which signals that no
    /// fencing is needed. Other providers could then load a value that is overwritten a moment later. The
    /// session must therefore be evicted; the next holder of each record then raises the fence first. A login
    /// requests that.
    Kept,
}

/// The invalid part of a welcome's lease terms.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BadTermsIn {
    /// See [`BadTerms`].
    Eviction,
    /// The renewal interval must be at most half of `self_release`.
    Renew,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Action {
    /// Send a login request.
    Login,
    /// Send a lease renewal.
    Renew,
    Open {
        fence: Fence,
        until: Mono,
    },
    /// Send reassertions; [`Event::Reasserted`] follows once all are answered. Repeated with the same fence
    /// if the connection is lost before that.
    Reopen {
        fence: Fence,
    },
    Resume,
    Extend {
        until: Mono,
    },
    Release,
    Lose,
    /// Close the connection, if any, and reconnect after at least this delay.
    Redial {
        after: Span,
        why: RedialReason,
    },
    /// Log out, confirming that all writes are flushed, and stop.
    Bye,
    /// Stop without logging out.
    End,
    /// Stop, because a newer instance of this node has superseded this one.
    Outlived,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// No connection.
    Disconnected,
    /// The login has no answer yet.
    LoggingIn,
    /// Logged in, with the time of the next renewal.
    LoggedIn { renew: Mono },
}

/// A session whose records are in memory.
#[derive(Debug, Clone, Copy)]
struct Held {
    fence: Fence,
    terms: Terms,
    lease: Lease,
    released: bool,
    /// Commits are paused until all reassertions are answered.
    reasserting: bool,
}

/// The session state machine.
#[derive(Debug)]
pub struct Session {
    at: Phase,
    held: Option<Held>,
    /// The last session that was lost.
    dropped: Option<Fence>,
    /// The newest global-cache epoch seen.
    newest: Epoch,
    over: bool,
}

impl Default for Session {
    fn default() -> Self {
        Self { at: Phase::Disconnected, held: None, dropped: None, newest: Epoch::NONE, over: false }
    }
}

impl Session {
    /// Returns the fence of the current session.
    pub fn fence(&self) -> Option<Fence> {
        self.held.map(|held| held.fence)
    }

    /// Returns the fence of the last session that was lost.
    pub fn dropped(&self) -> Option<Fence> {
        self.dropped
    }

    /// Returns the newest global cache epoch that was accepted.
    pub fn newest_epoch(&self) -> Epoch {
        self.newest
    }

    /// When [`Event::Tick`] is due.
    pub fn next(&self) -> Option<Mono> {
        let renew = match self.at {
            Phase::LoggedIn { renew } => Some(renew),
            _ => None,
        };
        let held = self.held.filter(|_| !self.over);
        let expires = held.map(|held| {
            let release = held.lease.self_release_at();
            if held.released { release + held.terms.flush } else { release }
        });
        [renew.filter(|_| !self.over), expires].into_iter().flatten().min()
    }

    pub fn step(&mut self, now: Mono, event: Event, actions: &mut Vec<Action>) {
        if self.over {
            return;
        }
        // Expire first, so that a late response cannot revive an expired session.
        self.expire(now, actions);
        match event {
            Event::Connected => {
                self.at = Phase::LoggingIn;
                actions.push(Action::Login);
            }
            Event::Welcome(welcome) => self.welcome(now, welcome, actions),
            Event::Refused { code } => self.refused(code, actions),
            Event::Renewed { sent } => self.renewed(now, sent, actions),
            Event::Reasserted => self.reasserted(now, actions),
            Event::Closed => self.redial(Span::ZERO, RedialReason::Closed, actions),
            Event::Abandon { fence } if self.fence() == Some(fence) => {
                self.lose(actions);
                if self.at != Phase::LoggingIn {
                    self.redial(Span::ZERO, RedialReason::Abandoned, actions);
                }
            }
            Event::Leave => {
                self.lose(actions);
                let inside = matches!(self.at, Phase::LoggedIn { .. });
                actions.push(if inside { Action::Bye } else { Action::End });
                self.over = true;
            }
            Event::Abandon { .. } | Event::Tick => {}
        }
        self.renew(now, actions);
    }

    /// Applies lease expiry.
    fn expire(&mut self, now: Mono, actions: &mut Vec<Action>) {
        let Some(held) = &mut self.held else { return };
        match held.lease.state(now) {
            LeaseState::Held => {}
            LeaseState::Releasing if held.released => {}
            LeaseState::Releasing => {
                held.released = true;
                actions.push(Action::Release);
                self.silent(actions);
            }
            LeaseState::Lost => {
                self.lose(actions);
                self.silent(actions);
            }
        }
    }

    /// Reconnects an unresponsive connection. A pending login has its own timeout.
    fn silent(&mut self, actions: &mut Vec<Action>) {
        if matches!(self.at, Phase::LoggedIn { .. }) {
            self.redial(Span::ZERO, RedialReason::Silent, actions);
        }
    }

    fn welcome(&mut self, now: Mono, welcome: Welcome, actions: &mut Vec<Action>) {
        if self.at != Phase::LoggingIn {
            return;
        }
        let Welcome { sent, fence, terms } = welcome;
        let lease = Lease::new(terms, sent);
        if let Some(why) = self.rejection(now, &welcome, &lease) {
            // By then even a global cache whose clock is 25% slow has evicted the session that this login
            // renewed.
            let evicted = terms.eviction + Span(terms.eviction.0 / 4);
            let after = if why == RedialReason::Kept { evicted } else { REFUSED_WAIT };
            return self.redial(after, why, actions);
        }
        self.newest = fence.epoch;
        self.at = Phase::LoggedIn { renew: sent + terms.renew };
        let before = self.held.map(|held| (held.fence, held.reasserting));
        let until = lease.self_release_at();
        let mut held = Held { fence, terms, lease, released: false, reasserting: false };
        match before {
            Some((ours, false)) if ours == fence => {
                actions.extend([Action::Resume, Action::Extend { until }]);
            }
            // It is unknown which reassertions were answered before the disconnect. They are idempotent.
            Some((ours, _)) if ours == fence || ours.epoch < fence.epoch => {
                held.reasserting = true;
                actions.push(Action::Reopen { fence });
            }
            _ => {
                self.lose(actions);
                actions.push(Action::Open { fence, until });
            }
        }
        self.held = Some(held);
    }

    fn rejection(&self, now: Mono, welcome: &Welcome, lease: &Lease) -> Option<RedialReason> {
        let Welcome { fence, terms, .. } = welcome;
        // The global cache has allowed for message delay; the terms must be valid even with zero delay.
        let bad: Option<BadTerms> = terms.check(Span::ZERO, Span::ZERO).err();
        if bad.is_some() {
            return Some(RedialReason::Terms(BadTermsIn::Eviction));
        }
        if terms.renew == Span::ZERO || terms.renew.times(2) > terms.self_release {
            return Some(RedialReason::Terms(BadTermsIn::Renew));
        }
        if fence.epoch < self.newest {
            return Some(RedialReason::Outdated);
        }
        if self.dropped == Some(*fence) {
            return Some(RedialReason::Kept);
        }
        (lease.state(now) != LeaseState::Held).then_some(RedialReason::Late)
    }

    fn refused(&mut self, code: i32, actions: &mut Vec<Action>) {
        if code == code::STALE_EPOCH.number {
            self.lose(actions);
            self.over = true;
            return actions.push(Action::Outlived);
        }
        if code == code::NOT_LOGGED_IN.number {
            self.lose(actions);
        }
        // Reconnect at once after a logged-in connection is closed, to find a restarted global cache within
        // the lease, and after a redirect to the leader.
        let refused = self.at == Phase::LoggingIn && code != code::NOT_LEADER.number;
        let after = if refused { REFUSED_WAIT } else { Span::ZERO };
        self.redial(after, RedialReason::Refused(code), actions);
    }

    fn renewed(&mut self, now: Mono, sent: Mono, actions: &mut Vec<Action>) {
        let (Some(held), Phase::LoggedIn { .. }) = (&mut self.held, self.at) else { return };
        let before = held.lease.self_release_at();
        held.lease.renewed(sent);
        let until = held.lease.self_release_at();
        if until > before && held.lease.state(now) == LeaseState::Held {
            held.released = false;
            if !held.reasserting {
                actions.push(Action::Extend { until });
            }
        }
    }

    fn reasserted(&mut self, now: Mono, actions: &mut Vec<Action>) {
        let (Some(held), Phase::LoggedIn { .. }) = (&mut self.held, self.at) else { return };
        let rested = std::mem::replace(&mut held.reasserting, false);
        if rested && held.lease.state(now) == LeaseState::Held {
            actions.push(Action::Extend { until: held.lease.self_release_at() });
        }
    }

    fn renew(&mut self, now: Mono, actions: &mut Vec<Action>) {
        let (Some(held), Phase::LoggedIn { renew }) = (&self.held, &mut self.at) else { return };
        if *renew <= now && !self.over {
            *renew = now + held.terms.renew;
            actions.push(Action::Renew);
        }
    }

    fn lose(&mut self, actions: &mut Vec<Action>) {
        if let Some(held) = self.held.take() {
            self.dropped = Some(held.fence);
            actions.push(Action::Lose);
        }
    }

    fn redial(&mut self, after: Span, why: RedialReason, actions: &mut Vec<Action>) {
        if self.at != Phase::Disconnected {
            self.at = Phase::Disconnected;
            actions.push(Action::Redial { after, why });
        }
    }

    /// Asserts the invariants.
    pub fn check(&self) {
        let inside = matches!(self.at, Phase::LoggedIn { .. });
        assert!(self.over || !inside || self.held.is_some(), "logged in implies a session");
        assert!(
            self.held.is_none_or(|held| self.dropped != Some(held.fence)),
            "a dropped session is never held"
        );
        assert!(
            self.held.is_none_or(|held| held.fence.epoch <= self.newest),
            "the held session is not newer than the newest epoch seen"
        );
    }
}

impl RedialReason {
    /// The reason as text for logs.
    pub(crate) fn description(self) -> &'static str {
        match self {
            Self::Closed => "the connection closed",
            Self::Silent => "lease renewals timed out",
            Self::Abandoned => "the session's writes were fenced out",
            Self::Refused(_) => "the login was rejected",
            Self::Late => "the login response arrived after its lease had expired",
            Self::Outdated => "the response came from an outdated global-cache instance",
            Self::Terms(BadTermsIn::Eviction) => "the eviction time is too short for the lease",
            Self::Terms(BadTermsIn::Renew) => "the renewal interval is zero or above half of the lease",
            Self::Kept => "it resumed a session that this provider has dropped, which must be evicted first",
        }
    }
}

#[cfg(test)]
mod tests;
