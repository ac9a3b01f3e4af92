//! Bad histories of a linkd's routing decisions.

use base::{AppVersion, Epoch, Generation, LinkSid};
use linkd::router::{Action, Answer};
use wire::link::message;

use super::{History, PROCESS, SID, Seen, check, dispatch, frame, node, request};
use crate::sim::frames::{HALL, ROOM, Route, Said, spec};
use crate::sim::input::Input;
use crate::sim::talk::Ask;

impl History {
    fn provider_call(&mut self, conn: u64, ask: Ask, answer: Answer) {
        let conn = Generation(conn);
        self.router(Input::Call { conn, call: 1, ask }, &[Action::Answer { conn, call: 1, answer }]);
    }

    fn announce(&mut self, conn: u64, version: &str) {
        let app_version = version.parse::<AppVersion>().unwrap().0;
        let announce = message::Announce { app_version, ..Default::default() };
        self.provider_call(conn, Ask::Announce(announce), Answer::Done);
    }

    /// Connects a provider that serves the hall and the room but has not announced itself.
    fn connect(&mut self, conn: u64) {
        let node = node(&format!("game-{conn}"));
        self.router(Input::ProviderOpened { conn: Generation(conn), node, epoch: Epoch(1) }, &[]);
        let subscribe = message::Subscribe { modules: vec![spec(HALL), spec(ROOM)] };
        self.provider_call(conn, Ask::Subscribe(subscribe), Answer::Done);
    }

    fn accept(&mut self, sid: LinkSid) {
        self.router(Input::Tick, &[Action::Accept { token: 0, sid }]);
    }

    /// Sets up providers 1 and 2 and a logged-in session, all of version 1.
    fn set_up(&mut self) {
        for conn in [1, 2] {
            self.connect(conn);
            self.announce(conn, "1.0.0.0");
        }
        self.accept(SID);
        let auth = Said::Auth { account: "ann".into(), version: "1.0.0.0".parse().unwrap() };
        self.router(frame(auth), &[Action::Authed { sid: SID, session: 1 }]);
    }

    fn route(&mut self, way: Route, conn: u64) {
        self.router(frame(Said::Asked(request(1, way))), &[dispatch(way, conn)]);
    }
}

#[test]
fn dispatch_to_an_ineligible_provider_is_rejected() {
    type Change = fn(&mut History);
    let cases: [(&str, Change); 4] = [
        ("not announced", |history| history.connect(2)),
        ("version 2", |history| history.announce(2, "2.0.0.0")),
        ("disabled", |history| {
            history.provider_call(2, Ask::Disable(message::Disable { disabled: true }), Answer::Done);
        }),
        ("goes to an unknown provider", |history| {
            history.router(Input::ProviderClosed { conn: Generation(2) }, &[])
        }),
    ];
    for (message, make_ineligible) in cases {
        check("no_misrouted_frame", message, [1, 2], |history, conn| {
            history.set_up();
            make_ineligible(history);
            history.route(Route::Hall, conn);
        });
    }
}

#[test]
fn dispatch_of_an_unserved_module_is_rejected() {
    check("no_misrouted_frame", "doesn't serve it", [Route::Hall, Route::Shop], |history, way| {
        history.set_up();
        history.route(way, 1);
    });
}

#[test]
fn dispatch_without_a_login_is_rejected() {
    check("no_misrouted_frame", "has not logged in", [LinkSid(2), SID], |history, fresh| {
        history.set_up();
        history.accept(fresh);
        history.route(Route::Hall, 1);
    });
}

#[test]
fn dispatch_after_the_session_closed_is_rejected() {
    check("no_misrouted_frame", "has ended", [LinkSid(2), SID], |history, sid| {
        history.set_up();
        history.router(Input::ClientClosed { sid }, &[]);
        history.route(Route::Hall, 1);
    });
}

#[test]
fn one_key_on_two_providers_is_rejected() {
    check("affinity", "was game-1's and goes to game-2", [1, 2], |history, conn| {
        history.set_up();
        history.route(Route::Key, 1);
        history.route(Route::Key, conn);
    });
}

#[test]
fn unreported_static_rebind_is_rejected() {
    let code = wire::code::PROVIDER_BROKEN.number;
    let report = [Action::Report { sid: SID, from: wire::report::From::Link, code, text: String::new() }];
    check("one_home", "and was not notified", [&report[..], &[]], |history, actions| {
        history.route(Route::Hall, 1);
        history.router(Input::ProviderClosed { conn: Generation(1) }, actions);
        history.route(Route::Hall, 2);
    });
}

#[test]
fn ignored_dynamic_binding_is_rejected() {
    check("one_home", "for its room and goes to", [1, 2], |history, conn| {
        history.set_up();
        let bind = message::Bind { modules: vec![spec(ROOM)], link_sids: vec![SID.0] };
        history.provider_call(1, Ask::Bind(bind), Answer::Bound(message::BindResult::default()));
        history.route(Route::Room, conn);
    });
}

#[test]
fn reused_session_id_is_rejected() {
    check("stale_connections_change_nothing", "given a second time", [LinkSid(2), SID], |history, sid| {
        history.accept(SID);
        history.accept(sid);
    });
}

#[test]
fn change_by_a_stale_connection_is_rejected() {
    check("stale_connections_change_nothing", "an old connection", [false, true], |history, changed| {
        history.event(Seen::Stale { at: PROCESS, changed });
    });
}
