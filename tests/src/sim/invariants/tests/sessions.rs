//! Bad histories of a session's requests: lost, repeated, reordered, or run after a kick.

use base::{Epoch, LinkSid, Span};
use linkd::router::Action;
use linkstead::sim::dial_plan::Key;
use linkstead::sim::request_queue;
use wire::link::message;

use super::super::{Fed, LinkId, Saw, Seen};
use super::{History, PROCESS, SID, check, dispatch, frame, link, new_cluster, node, provider, request};
use crate::sim::frames::{Route, Said};
use crate::sim::input::Input;
use crate::sim::network::ConnId;
use crate::sim::provider::{Info, Job};

const OTHER: LinkSid = LinkSid(2);

impl History {
    fn sessions(&mut self, fed: Fed, actions: &[request_queue::Action<Info, Job>]) {
        let key = Key { node: node("linkd-0"), epoch: Epoch(1), worker: 0 };
        self.event(Seen::Sessions { at: LinkId { pid: PROCESS, conn: ConnId(1) }, key: &key, fed, actions });
    }

    fn run(&mut self, uid: u64) {
        let job = Job(request(uid, Route::Hall));
        let run = request_queue::Action::Run { sid: SID, job, parallel: false, waited: Span::ZERO };
        self.sessions(Fed::Dispatch(SID, uid), &[run]);
    }

    fn response(&mut self, uid: u64) {
        self.client(Saw::Answered { uid, result: 0, by: Some(1) });
    }
}

fn opened(conn: u64) -> Action {
    let opened = Box::new(message::Opened { link_sid: SID.0, ..Default::default() });
    Action::Opened { to: provider(conn), opened }
}

#[test]
fn request_needs_exactly_one_routing_outcome() {
    for count in [0, 2] {
        check("no_silent_loss", &format!("has {count} ends"), [1, count], |history, count| {
            let actions: Vec<_> = (0..count).map(|conn| dispatch(Route::Hall, conn)).collect();
            history.router(frame(Said::Asked(request(1, Route::Hall))), &actions);
        });
    }
}

#[test]
fn request_without_a_response_is_rejected() {
    check("no_silent_loss", "no answer and no refusal", [Saw::Closed, Saw::Report(1)], |history, last| {
        history.client(Saw::Asked(&request(1, Route::Hall)));
        history.client(last);
        history.finish(&new_cluster());
    });
}

#[test]
fn repeated_or_unsolicited_response_is_rejected() {
    for (message, bad) in [("request 1 twice", 1), ("request 3 that never was", 3)] {
        check("no_silent_loss", message, [2, bad], |history, uid| {
            history.client(Saw::Asked(&request(1, Route::Hall)));
            history.client(Saw::Asked(&request(2, Route::Hall)));
            history.response(1);
            history.response(uid);
        });
    }
}

#[test]
fn request_that_runs_twice_is_rejected() {
    check("no_silent_loss", "request 1 runs twice", [2, 1], |history, uid| {
        history.run(1);
        history.run(uid);
    });
}

#[test]
fn session_must_open_once_before_it_is_used() {
    let broken = |conn| Action::LinkBroken { to: provider(conn), sid: SID, cause: 0 };
    for (message, actions) in [
        ("introduced twice", [opened(2), opened(1)]),
        ("gets a request of", [dispatch(Route::Hall, 1), dispatch(Route::Hall, 2)]),
        ("receives the close of", [broken(1), broken(2)]),
    ] {
        check("session_fifo", message, actions, |history, action| {
            history.router(Input::Tick, &[opened(1), action]);
        });
    }
}

#[test]
fn unreported_session_close_is_rejected() {
    let broken = [Action::LinkBroken { to: provider(1), sid: SID, cause: 0 }];
    check("session_fifo", "was not notified of this close", [&broken[..], &[]], |history, actions| {
        history.router(Input::Tick, &[opened(1)]);
        history.router(Input::ClientClosed { sid: SID }, actions);
    });
}

#[test]
fn overlapping_or_reordered_requests_are_rejected() {
    for (message, bad) in [("run at once", (OTHER, 3)), ("runs after 2", (SID, 1))] {
        check("session_fifo", message, [(SID, 3), bad], |history, (done, next)| {
            history.sessions(Fed::Opened(SID), &[]);
            history.run(2);
            history.sessions(Fed::Done(done), &[]);
            history.run(next);
        });
    }
}

#[test]
fn request_after_a_kick_or_close_is_rejected() {
    for (message, ends) in [
        ("which was kicked", [OTHER, SID].map(Fed::Kicked)),
        ("comes after the end of its session", [OTHER, SID].map(Fed::Broken)),
    ] {
        check("session_fifo", message, ends, |history, end| {
            history.sessions(Fed::Opened(SID), &[]);
            history.sessions(end, &[]);
            history.run(1);
        });
    }
}

#[test]
fn close_that_overtakes_a_request_is_rejected() {
    check("session_fifo", "is gone while Some(1) runs", [SID, OTHER], |history, done| {
        history.sessions(Fed::Opened(SID), &[]);
        history.run(1);
        history.sessions(Fed::Done(done), &[]);
        let gone = request_queue::Action::Gone { sid: SID, state: Info { account: "ann".into() }, cause: 0 };
        history.sessions(Fed::Broken(SID), &[gone]);
    });
}

#[test]
fn reordered_responses_are_rejected() {
    check("session_fifo", "the answer to 1 comes after", [[1, 2], [2, 1]], |history, uids| {
        uids.into_iter().for_each(|uid| history.response(uid));
    });
}

#[test]
fn request_of_a_kicked_session_is_rejected() {
    check("kicked_is_ended", "is kicked and runs on", [OTHER, SID], |history, kicked| {
        history.event(Seen::Kicked { at: PROCESS, link: &link(kicked) });
        history.run(1);
    });
}
