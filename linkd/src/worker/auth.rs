//! Runs the authentications that the router requests, and returns their results to it.

use base::{LinkSid, Mono};
use node::trace::Scope;
use wire::code;
use wire::session::message::Attach;

use super::state::State;
use crate::auth::module::Outcome;
use crate::auth::{AuthResult, AuthStep};
use crate::router::attach::SessionEvent;
use crate::router::queue::LoginKind;
use crate::router::{Event, Proof, ProviderRef};

impl State {
    /// Authenticates immediately, or spawns a task that waits for another node.
    pub(super) fn authenticate(&mut self, sid: LinkSid, proof: Proof) {
        if self.login_queue_is_full(sid) {
            return self.judged.push((sid, Err(&code::LOGIN_QUEUE_FULL)));
        }
        if let Some(to) = proof.by {
            return self.call_provider(sid, to, proof);
        }
        match self.gate.begin(sid, proof, None) {
            AuthStep::Judged(result) => self.judged.push((sid, result)),
            AuthStep::Waits(pending) => self.spawn_auth(sid, pending, Self::authenticated),
        }
    }

    fn call_provider(&mut self, sid: LinkSid, to: ProviderRef, proof: Proof) {
        let link = self.provider(to).map(|provider| provider.link.clone());
        let attach = self.begin_early_attach(sid, to);
        match self.gate.call_provider(proof, link, attach.clone()) {
            Ok(call) => self.spawn_auth(sid, call, move |state, now, sid, outcome| {
                state.provider_replied(now, sid, to, attach, outcome)
            }),
            Err(code) => {
                self.router.cancel_early_attach(sid);
                self.judged.push((sid, Err(code)));
            }
        }
    }

    fn begin_early_attach(&mut self, sid: LinkSid, to: ProviderRef) -> Option<Box<Attach>> {
        let queue = self.login_queue.as_ref();
        if queue.is_some_and(|queue| queue.with(|queue, _| queue.is_limited(LoginKind::Login))) {
            return None;
        }
        self.router.begin_early_attach(self.worker.upgrade()?.now(), sid, to)
    }

    fn spawn_auth<T: 'static>(
        &mut self,
        sid: LinkSid,
        pending: impl Future<Output = T> + 'static,
        finish: impl FnOnce(&mut Self, Mono, LinkSid, T) + 'static,
    ) {
        let worker = self.worker.clone();
        let scope = Scope { trace: self.login_trace(sid), ..Scope::NONE };
        tokio::task::spawn_local(async move {
            let result = scope.around(std::pin::pin!(pending)).await;
            if let Some(worker) = worker.upgrade() {
                worker.with(|state| {
                    finish(state, worker.now(), sid, result);
                    state.flush();
                });
            }
        });
    }

    fn provider_replied(
        &mut self,
        now: Mono,
        sid: LinkSid,
        to: ProviderRef,
        attach: Option<Box<Attach>>,
        mut outcome: Outcome,
    ) {
        // The login may still wait in the queue or fail. With its secrets, the client's next attempt
        // reaches the same account.
        if let Outcome::Accepted { issued, .. } = &mut outcome
            && let Some(issued) = issued.take()
        {
            self.send_notice(sid, issued);
        }

        if let Some(attach) = attach {
            if let Outcome::Accepted { account, attached: Some(attached), .. } = outcome {
                self.count_early_attach();
                self.router.accept_early_attach(now, to, attach, account, *attached);
                return self.perform_session_actions(now);
            }
            self.router.cancel_early_attach(sid);
        }

        match outcome {
            Outcome::Accepted { account, .. } => self.authenticated(now, sid, Ok(account)),
            Outcome::RefusedByGame(refusal) => {
                self.step_session(now, SessionEvent::RefusedByGame { sid, refusal })
            }
            Outcome::Failed(code) => self.authenticated(now, sid, Err(code)),
        }
    }

    fn count_early_attach(&self) {
        metrics::counter!("linkstead_linkd_attaches_total", "kind" => "login", "code" => "OK").increment(1);
        if let Some(queue) = &self.login_queue {
            queue.with(|queue, _| queue.count_admitted(LoginKind::Login));
        }
    }

    fn authenticated(&mut self, now: Mono, sid: LinkSid, result: AuthResult) {
        self.step(now, Event::Authenticated { sid, result }, &[]);
    }
}
