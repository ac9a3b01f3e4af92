//! Performs the router's actions for cluster-wide sessions, the login queue, moves and drains.

use std::net::SocketAddr;
use std::rc::Weak;
use std::time::Duration;

use base::{LinkSid, Mono, Span};
use net::calls::CallError;
use node::trace::Context;
use prost::Message;
use wire::frame::{self, Decoded};
use wire::link::message::{Opened, Release};
use wire::link::{OPENED, RELEASE};
use wire::node::Meta;
use wire::payload::{self, Head};
use wire::session::message::{Attach, Attached, OpenedOptions, Queued, Reconnect};
use wire::{Push, code, session};

use super::perform::OWN_FRAME_BYTES;
use super::state::{State, Worker};
use crate::router::attach::{AttachError, SessionAction, SessionEvent};
use crate::router::queue::{Applicant, Entry, LoginKind};
use crate::router::{Event, ProviderRef};

/// Long enough for a home to acquire the records of a provider that has died.
const ATTACH_TIMEOUT: Duration = Duration::from_secs(15);
/// How often a worker with waiting clients polls the login queue.
const QUEUE_POLL: Duration = Duration::from_millis(20);
/// How often a waiting client gets its position.
const NOTICE_EVERY: Span = Span::secs(2);

impl State {
    /// Runs one event through the router and performs its actions.
    pub(super) fn step_session(&mut self, now: Mono, event: SessionEvent) {
        self.router.step_session(now, event);
        self.perform_session_actions(now);
    }

    #[cold]
    pub(super) fn perform_session_actions(&mut self, now: Mono) {
        while let Some(action) = self.router.next_session_action() {
            self.perform_session_action(now, action);
        }
        while let Some(sid) = self.slow.pop() {
            self.step(now, Event::ClientViolation { sid, code: &code::SLOW_READER }, &[]);
        }
    }

    fn perform_session_action(&mut self, now: Mono, action: SessionAction) {
        match action {
            SessionAction::Ordinary(action) => self.perform(action, &[]),
            SessionAction::Enqueue { applicant, addr } => self.enqueue(now, applicant, addr),
            SessionAction::Dequeue { sid } => {
                if let Some(queue) = &self.login_queue {
                    queue.with(|queue, _| queue.leave(sid));
                }
            }
            SessionAction::Unauthenticated { sid } => {
                if let Some(client) = self.client(sid) {
                    client.admission.unauthed();
                }
            }
            SessionAction::Attach { to, attach, addr } => self.attach(to, attach, addr),
            SessionAction::Authed { sid, rpc, result } => {
                if let Some(client) = self.client(sid) {
                    client.admission.authed();
                    super::trace::replied(&mut client.traces, rpc, 0);
                }
                let type_id = self.router.auth_id(sid);
                self.queue_for_client(sid, OWN_FRAME_BYTES + result.encoded_len(), |out| {
                    let head = Head::response(rpc, 0);
                    payload::encode_frame(out, type_id, head, |out| session::encode_result(&result, out));
                });
            }
            SessionAction::RefuseLogin { sid, type_id, rpc, refusal } => {
                self.refuse(sid, type_id, Head::response(rpc, refusal.result()), &refusal.name);
            }
            SessionAction::Opened { to, opened, session } => self.introduce(to, &opened, session),
            SessionAction::Route { sid, frame } => {
                if let Ok(Decoded::Frame(frame)) = frame::decode(&frame, u32::MAX) {
                    let mut actions = Vec::new();
                    self.router.route_held(now, sid, frame, &mut actions);
                    self.perform_routed(now, sid, frame, &mut actions);
                }
            }
            SessionAction::Deliver { sids, frame } => {
                sids.into_iter().for_each(|sid| self.forward(sid, &frame))
            }
            SessionAction::HeldFull => self.counters.dropped(crate::router::Loss::HeldFull),
            SessionAction::Release { to, sid, close } => {
                let release = Release { link_sid: sid.0, close };
                self.queue_for_provider(to, |provider| {
                    provider.link.push_message(&Meta::notice(RELEASE), &release)
                });
            }
            SessionAction::Hint { sid, delay } => {
                self.send_notice(
                    sid,
                    Reconnect { delay_ms: delay.as_millis().try_into().unwrap_or(u32::MAX) },
                );
            }
        }
    }

    /// Sends Opened, followed by the id of the cluster-wide session if there is one.
    pub(super) fn introduce(&mut self, to: ProviderRef, opened: &Opened, session: u64) {
        let (meta, moved) = (Meta::notice(OPENED), self.router.has_moved(LinkSid(opened.link_sid)));
        self.queue_for_provider(to, |provider| match (OpenedOptions { session, moved }) {
            OpenedOptions { session: 0, moved: false } => provider.link.push_message(&meta, opened),
            options => {
                let body = [opened.encode_to_vec(), options.encode_to_vec()].concat();
                provider.link.push(&meta, &[], &body)
            }
        });
    }

    /// Calls the provider in a task of its own.
    fn attach(&mut self, to: ProviderRef, attach: Box<Attach>, addr: SocketAddr) {
        let is_resume = attach.options.as_ref().is_some_and(|options| options.resume.is_some());
        let link = match self.provider(to).map(|provider| provider.link.clone()) {
            _ if is_resume && !self.gate.allows(addr.ip()) => Err(&code::TOO_MANY_ATTEMPTS),
            link => link.ok_or(&code::NO_PROVIDER),
        };

        let kind = match attach.session {
            0 if is_resume => "resume",
            0 => "login",
            _ => "move",
        };

        let trace = self.login_trace(LinkSid(attach.link_sid)).filter(|_| attach.session == 0);
        let meta = Meta { trace: trace.and_then(Context::to_bytes), ..Meta::notice(session::ATTACH) };
        let worker = self.worker.clone();
        node::task::spawn_local(async move {
            let result = match link {
                Ok(link) => link
                    .call_with::<Attached>(meta, &[], &attach.encode_to_vec(), ATTACH_TIMEOUT)
                    .await
                    .map_err(attach_error),
                Err(code) => Err(code.into()),
            };
            let outcome = result.as_ref().map_or_else(|error| error.code.name, |_| "OK");
            metrics::counter!("linkstead_linkd_attaches_total", "kind" => kind, "code" => outcome)
                .increment(1);
            if let Some(worker) = worker.upgrade() {
                let now = worker.now();
                worker.with(|state| {
                    state.step_session(now, SessionEvent::Attached { to, attach, result });
                    state.flush();
                });
            }
        });
    }

    /// Returns whether the queue would refuse this login. Checked before its credentials are used up.
    pub(super) fn login_queue_is_full(&self, sid: LinkSid) -> bool {
        let notices = self.router.wants_queue_notices(sid);
        let queue = self.login_queue.as_ref();
        queue.is_some_and(|queue| queue.with(|queue, now| queue.is_full(now, LoginKind::Login, notices)))
    }

    fn enqueue(&mut self, now: Mono, applicant: Applicant, addr: SocketAddr) {
        let (Some(queue), sid) = (&self.login_queue, applicant.sid) else { return };
        let result = if applicant.kind == LoginKind::Resume && !self.gate.allows(addr.ip()) {
            Err(&code::TOO_MANY_ATTEMPTS)
        } else {
            match queue.with(|queue, now| queue.enter(now, applicant)) {
                Entry::Admitted => Ok(()),
                Entry::Full => Err(&code::LOGIN_QUEUE_FULL),
                Entry::Waiting(notice) => return self.wait_in_queue(applicant, notice),
            }
        };

        self.router.step_session(now, SessionEvent::Admitted { sid, result });
    }

    fn wait_in_queue(&mut self, applicant: Applicant, notice: Queued) {
        // The queue has its own limit, which `unauthed_max` must not undercut.
        if let Some(client) = self.client(applicant.sid) {
            client.admission.authed();
        }

        if applicant.notices {
            self.send_notice(applicant.sid, notice);
        }

        if !std::mem::replace(&mut self.polls_login_queue, true) {
            node::task::spawn_local(poll_login_queue(self.worker.clone()));
        }
    }

    pub(super) fn send_notice<P: Push>(&mut self, sid: LinkSid, notice: P) {
        self.queue_for_client(sid, OWN_FRAME_BYTES + notice.encoded_len(), |out| {
            let write = |out: &mut bytes::BytesMut| out.extend_from_slice(&notice.encode_to_vec());
            payload::encode_frame(out, P::TYPE_ID, Head::PROTOCOL, write);
        });
    }

    /// Continues the admitted logins. Returns whether clients of this worker still wait.
    fn poll_login_queue(&mut self, now: Mono, worker: u8) -> bool {
        let Some(queue) = self.login_queue.clone() else { return false };

        for kind in LoginKind::ALL {
            let is_held = self.router.homes_are_behind(kind);
            queue.with(|queue, _| queue.hold(kind, is_held));
        }

        for sid in queue.with(|queue, now| queue.admit(now, worker)) {
            self.step_session(now, SessionEvent::Admitted { sid, result: Ok(()) });
        }

        for (sid, notice) in queue.with(|queue, now| queue.notices(now, worker, NOTICE_EVERY)) {
            self.send_notice(sid, notice);
        }

        self.perform_session_actions(now);
        self.flush();
        self.polls_login_queue = self.router.has_queued_logins();
        self.polls_login_queue
    }
}

/// Runs while clients of this worker wait in the login queue.
async fn poll_login_queue(worker: Weak<Worker>) {
    loop {
        tokio::time::sleep(QUEUE_POLL).await;
        let Some(worker) = worker.upgrade() else { return };
        let now = worker.now();
        if !worker.with(|state| state.poll_login_queue(now, worker.settings.rules.worker)) {
            return;
        }
    }
}

fn attach_error(error: CallError) -> AttachError {
    match error {
        CallError::Refused(refusal) if refusal.game != 0 => {
            AttachError { code: &code::AUTH_REFUSED, game: refusal.game }
        }
        CallError::Broken | CallError::BadAnswer => (&code::PROVIDER_BROKEN).into(),
        other => other.code().into(),
    }
}
