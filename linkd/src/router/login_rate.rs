//! Core: delays a login whose hash owner is at `provider.max_online_new`. At another provider, requests that are
//! routed by the same hash would miss the player.

use std::collections::BTreeMap;

use base::{LinkSid, Mono, Span};
use wire::code;
use wire::session::message::Attach;

use super::attach::{CallStage, SessionAction};
use super::{Action, ProviderRef, Router};

/// A login gets BUSY after this long, which is before the SDKs' default timeouts.
const DELAY_MAX: Span = Span::secs(4);

/// A session that waits for its provider's login rate. Each session has at most one.
#[derive(Debug)]
pub(super) struct Delayed {
    pub sid: LinkSid,
    pub to: ProviderRef,
    pub since: Mono,
    /// `None` without cluster-wide sessions, where a move holds the session's first frames.
    pub attach: Option<Box<Attach>>,
}

impl Router {
    pub(super) fn is_at_login_limit(&self, provider: ProviderRef) -> bool {
        self.providers.get(provider).is_some_and(|provider| !provider.takes_logins(0))
    }

    /// Continues delayed logins, oldest first, as far as the providers' last reports allow.
    pub(super) fn admit_delayed(&mut self, now: Mono, actions: &mut Vec<Action>) {
        if self.delayed.is_empty() {
            return;
        }

        // A login counts at its provider only once its Attach has succeeded.
        let mut attaching = BTreeMap::<ProviderRef, u32>::new();
        for call in self.attachments.calls.values().filter(|call| call.stage == CallStage::Sent) {
            *attaching.entry(call.to).or_default() += 1;
        }

        for delayed in std::mem::take(&mut self.delayed) {
            let Delayed { sid, to, since, .. } = delayed;
            let Some(addr) = self.sessions.get(sid).map(|session| session.addr) else { continue };

            let attaching = attaching.entry(to).or_default();
            let owner = self.providers.get(to).filter(|provider| !provider.disabled);
            let is_admitted = owner.is_some_and(|provider| provider.takes_logins(*attaching));

            match delayed.attach {
                Some(attach) if is_admitted => {
                    *attaching += 1;
                    self.attachments.calls.entry(sid).and_modify(|call| call.stage = CallStage::Sent);
                    self.emit(SessionAction::Attach { to, attach, addr });
                }
                None if is_admitted => {
                    self.bind_static(sid, to);
                    self.end_move(sid);
                }
                // The frames choose again.
                None if owner.is_none() => self.end_move(sid),
                _ if owner.is_some() && now.since(since) < DELAY_MAX => self.delayed.push(delayed),
                Some(attach) => self.attach_ended(now, to, *attach, Err((&code::BUSY).into()), actions),
                None => {
                    for frame in self.moves.remove(sid) {
                        self.refuse_held(now, sid, &frame, &code::PROVIDER_BUSY, actions);
                    }
                }
            }
        }
    }
}
