//! Cluster-wide sessions: login, resume, the loss of a home, held frames and channels.

use bytes::Bytes;
use expect_test::expect;
use wire::code::{self, Code};
use wire::session::message::{Attach, Attached, DynamicBind, LoginOptions, LoginResult, Membership, Resume};
use wire::session::{CHANNELS_MAX, MODULE, SECRET_BYTES, encode_auth};

use super::*;
use crate::router::attach::{AttachError, MOVES_MAX, SessionAction, SessionEvent};
use crate::router::channels::{ChannelOp, Publish};
use crate::router::held::HELD_MAX;
use crate::router::{ProviderRef, SLOTS_PER_TURN};

/// A [`World`] that also performs session actions.
#[derive(Default)]
struct Game {
    world: World,
    calls: BTreeMap<LinkSid, (ProviderRef, Box<Attach>)>,
}

impl Game {
    fn after(script: &str) -> Self {
        let mut game = Self::default();
        game.script(script);
        game
    }

    fn script(&mut self, script: &str) -> String {
        let lines = script.lines().map(str::trim);
        lines
            .flat_map(|line| [vec![format!("> {line}")], self.run(line)].concat())
            .map(|line| line + "\n")
            .collect()
    }

    fn run(&mut self, line: &str) -> Vec<String> {
        let words: Vec<_> = line.split_whitespace().collect();
        let sid = self.world.sid(words.get(1).unwrap_or(&""));
        let actions = match words[..] {
            ["resume", name] => self.resume(name, SECRET_BYTES),
            ["resume", name, bytes] => self.resume(name, bytes.parse().unwrap()),
            ["attached", _, ref state @ ..] => self.finish(sid, Ok(attached(state))),
            ["refused", _, "game", game] => {
                self.finish(sid, Err(AttachError { code: &code::AUTH_REFUSED, game: game.parse().unwrap() }))
            }
            ["refused", _, name] => self.finish(sid, Err(code_named(name).into())),
            ["admit", _] => self.step(SessionEvent::Admitted { sid, result: Ok(()) }),
            ["full", _] => self.step(SessionEvent::Admitted { sid, result: Err(&code::LOGIN_QUEUE_FULL) }),
            [verb @ ("join" | "leave"), _, channel] => {
                let names = |wanted| if verb == wanted { vec![channel.to_owned()] } else { Vec::new() };
                let membership = Membership { link_sid: sid.0, join: names("join"), leave: names("leave") };
                self.step(SessionEvent::Channel(ChannelOp::Membership(membership)))
            }
            ["publish", channel, bytes] => {
                let frame = Bytes::from(vec![0; bytes.parse().unwrap()]);
                let publish = Publish { channel: channel.into(), frame, level: wire::Level::Normal };
                self.step(SessionEvent::Channel(ChannelOp::Publish(publish)))
            }
            ["membership-lost"] => self.step(SessionEvent::MembershipLost),
            _ => self.world.run(line),
        };
        let mut shown: Vec<_> = actions.iter().map(|action| self.show(action)).collect();
        while let Some(action) = self.world.router.next_session_action() {
            shown.push(self.perform(action));
        }
        self.world.router.check();
        shown
    }

    fn step(&mut self, event: SessionEvent) -> Vec<Action> {
        self.world.router.step_session(self.world.now, event);
        Vec::new()
    }

    fn finish(&mut self, sid: LinkSid, result: Result<Attached, AttachError>) -> Vec<Action> {
        let (to, attach) = self.calls.remove(&sid).unwrap();
        self.step(SessionEvent::Attached { to, attach, result })
    }

    fn resume(&mut self, name: &str, secret_bytes: usize) -> Vec<Action> {
        let secret = Bytes::from(vec![1; secret_bytes]);
        let resume = Resume { session: 5, secrets: vec![secret.clone()], next_secret: secret, received: 0 };
        let options = LoginOptions { resumable: true, resume: Some(resume), ..LoginOptions::default() };
        let mut body = Vec::new();
        encode_auth(&Auth { account: name.as_bytes(), ..Auth::default() }, &options, &mut body);
        self.world.frame(name, AUTH, Head::request(1), &body)
    }

    fn show(&self, action: &Action) -> String {
        match action {
            Action::Keep { .. } => "keep".into(),
            Action::Forget { .. } => "forget".into(),
            Action::ForwardKept { sid, .. } => format!("forward {} kept", self.world.client_name(*sid)),
            Action::Refuse { result, .. } if *result > 0 => {
                format!("refuse with {}:{}", result >> 32, *result as i32)
            }
            other => self.world.show(other),
        }
    }

    fn perform(&mut self, action: SessionAction) -> String {
        let (client, conn) =
            (|sid| self.world.client_name(sid), |to: ProviderRef| self.world.conn_name(to.conn));
        match action {
            SessionAction::Ordinary(action) => self.show(&action),
            SessionAction::Enqueue { applicant, .. } => {
                format!("enqueue {} {}", client(applicant.sid), applicant.kind.as_str())
            }
            SessionAction::Dequeue { sid } => format!("dequeue {}", client(sid)),
            SessionAction::Unauthenticated { sid } => format!("unauthenticated {}", client(sid)),
            SessionAction::Attach { to, attach, .. } => {
                let kind = match &attach.options {
                    Some(options) if options.resume.is_some() => "resume".into(),
                    Some(_) => "login".into(),
                    None => format!("session {}", attach.session),
                };
                let shown = format!("attach {} {} {kind}", conn(to), attach.account);
                assert!(self.calls.insert(LinkSid(attach.link_sid), (to, attach)).is_none());
                shown
            }
            SessionAction::Authed { sid, result, .. } => {
                format!("authed {} session {}", client(sid), result.session)
            }
            SessionAction::Opened { to, opened, session } => {
                format!("{} session {session}", self.show(&Action::Opened { to, opened }))
            }
            SessionAction::Route { sid, frame } => {
                let Ok(Decoded::Frame(frame)) = frame::decode(&frame, u32::MAX) else { panic!() };
                let mut actions = Vec::new();
                self.world.router.route_held(self.world.now, sid, frame, &mut actions);
                actions.iter().map(|action| self.show(action)).collect::<Vec<_>>().join(", ")
            }
            SessionAction::Deliver { sids, frame } => {
                format!(
                    "deliver {} to {}",
                    frame.len(),
                    sids.into_iter().map(client).collect::<Vec<_>>().join(" ")
                )
            }
            SessionAction::HeldFull => "dropped held_full".into(),
        }
    }

    fn log_in(&mut self, count: usize, state: &str) {
        for n in 0..count {
            self.script(&format!("login c{n}\nattached c{n} {state}"));
        }
    }
}

fn code_named(name: &str) -> &'static Code {
    code::ALL.iter().find(|code| code.name == name).unwrap()
}

/// Session 5, with `role=9`, `in=world` or `8=game-2`.
fn attached(state: &[&str]) -> Attached {
    let mut attached =
        Attached { result: Some(LoginResult { session: 5, ..Default::default() }), ..Default::default() };
    for word in state {
        match word.split_once('=').unwrap() {
            ("role", role) => attached.role = role.parse().ok(),
            ("in", channel) => attached.channels.push(channel.into()),
            (module, node) => {
                attached.binds.push(DynamicBind { module: module.parse().unwrap(), node: node.into() })
            }
        }
    }
    attached
}

const ONE_HOME: &str = "up game-1 7 11100";
const LOGGED_IN: &str = "up game-1 7 11100\nlogin a\nattached a in=world";

#[test]
fn login_gets_its_reply_after_the_attach() {
    expect![[r#"
        > login a
        attach game-1 a login
        > req a 7:1
        refuse a call 9 NOT_AUTHED
        report a Link 1 NOT_AUTHED
        > auth a other
        refuse a call 1 AUTH_RUNNING
        > attached a
        authed a session 5
        opened game-1 a session 5
        > req a 7:1
        dispatch game-1 a 7:1
        > req a 11100:1
        dispatch game-1 a 11100:1
        > close a
        broken game-1 a 0
    "#]]
    .assert_eq(&Game::after(ONE_HOME).script(
        "login a
         req a 7:1
         auth a other
         attached a
         req a 7:1
         req a 11100:1
         close a",
    ));
}

/// No credential is verified, and only binds whose providers still serve their modules come back.
#[test]
fn resume_restores_role_binds_and_channels() {
    expect![[r#"
        > resume a
        attach game-1 a resume
        > attached a role=9 in=world 8=game-2 6=game-2 4=game-3
        authed a session 5
        opened game-1 a role 9 session 5
        opened game-2 a role 9
        > req a 8:1
        dispatch game-2 a 8:1
        > publish world 10
        > fan
        deliver 10 to a
    "#]]
    .assert_eq(&Game::after("judging shell\nup game-1 7 11100\nup game-2 8/dynamic\nclient a").script(
        "resume a
         attached a role=9 in=world 8=game-2 6=game-2 4=game-3
         req a 8:1
         publish world 10
         fan",
    ));
}

#[test]
fn failed_attach_is_passed_to_the_client() {
    expect![[r#"
        > resume a
        attach game-1 a resume
        > refused a BUSY
        failed BUSY
        refuse a call 1 BUSY
        > resume a
        attach game-1 a resume
        > refused a RESUME_REFUSED
        failed RESUME_REFUSED
        refuse a call 1 RESUME_REFUSED
        close a Link 148 RESUME_REFUSED
        > auth b b
        attach game-1 b login
        > refused b game 3
        failed AUTH_REFUSED
        refuse with 11100:3
        close b Link 107 AUTH_REFUSED
        > resume c 1
        failed DECODE_ERROR
        refuse c call 1 DECODE_ERROR
        close c Link 132 DECODE_ERROR
        > gone game-1
        > login d
        failed NO_PROVIDER
        refuse d call 1 NO_PROVIDER
    "#]]
    .assert_eq(&Game::after(&format!("{ONE_HOME}\nclient a\nclient b\nclient c")).script(
        "resume a
         refused a BUSY
         resume a
         refused a RESUME_REFUSED
         auth b b
         refused b game 3
         resume c 1
         gone game-1
         login d",
    ));
}

/// A linkd without providers cannot know yet that the game has no sessions.
#[test]
fn resume_without_sessions_is_refused() {
    expect![[r#"
        > resume a
        failed NO_PROVIDER
        refuse a call 1 NO_PROVIDER
        > up game-1 7
        > resume a
        failed RESUME_REFUSED
        refuse a call 1 RESUME_REFUSED
        close a Link 148 RESUME_REFUSED
    "#]]
    .assert_eq(&Game::after("client a").script(
        "resume a
         up game-1 7
         resume a",
    ));
}

#[test]
fn pushes_and_changes_wait_for_the_reply() {
    expect![[r#"
        > send game-2 a a b
        keep
        keep
        > role game-2 a 4
        > bindto game-2 8 a
        bound, refused []
        > leave a old
        > join a new
        > fan
        > attached a role=9 in=old
        authed a session 5
        opened game-1 a role 9 session 5
        role game-1 a 4
        opened game-2 a role 4
        forward a kept
        forget
        > publish old 1
        > publish new 2
        > fan
        deliver 2 to a
        > refused b BUSY
        forget
        dropped session_gone
        failed BUSY
        refuse b call 1 BUSY
    "#]]
    .assert_eq(&Game::after("up game-1 7 11100\nup game-2 8/dynamic\nlogin a\nlogin b").script(
        "send game-2 a a b
         role game-2 a 4
         bindto game-2 8 a
         leave a old
         join a new
         fan
         attached a role=9 in=old
         publish old 1
         publish new 2
         fan
         refused b BUSY",
    ));
}

#[test]
fn role_set_during_a_move_reaches_its_sender() {
    let mut game =
        Game::after(&format!("{LOGGED_IN}\nup game-2 7 11100\ngone game-1\nwait 250\nrole game-2 a 4"));
    assert_eq!(game.run("attached a role=9"), ["opened game-2 a role 9 session 5", "role game-2 a 4"]);
}

#[test]
fn held_frames_and_changes_are_bounded() {
    let mut game = Game::after(&format!("{ONE_HOME}\nlogin a"));
    for _ in 0..HELD_MAX {
        assert_eq!(
            game.script("send game-1 a\nrole game-1 a 1"),
            "> send game-1 a\nkeep\n> role game-1 a 1\n"
        );
    }
    assert_eq!(game.run("send game-1 a"), ["dropped held_full"]);
    let closed = game.run("role game-1 a 1");
    assert_eq!(closed[0], "close a Link 151 SESSION_ENDED");
    assert_eq!(closed.iter().filter(|action| *action == "forget").count(), HELD_MAX);
}

#[test]
fn home_learns_of_a_client_that_left_during_the_attach() {
    let mut game = Game::after(&format!("{ONE_HOME}\nlogin a\nclose a"));
    assert_eq!(game.run("attached a"), ["opened game-1 a session 5", "broken game-1 a 0"]);
}

/// The linkd needs no request to do so, retries, and forwards the requests that arrived meanwhile.
#[test]
fn lost_home_is_replaced() {
    expect![[r#"
        > gone game-1
        report a Link 4 PROVIDER_BROKEN
        > wait 250
        > req a 7:1
        refuse a call 9 NO_PROVIDER
        > up game-2 7 11100
        > wait 1000
        attach game-2 a session 5
        > req a 7:1
        > refused a TIMEOUT
        refuse a call 9 BUSY
        > wait 250
        > wait 1000
        attach game-2 a session 5
        > req a 7:1
        > say a 7:2
        > attached a
        opened game-2 a session 5
        dispatch game-2 a 7:1
        dispatch game-2 a 7:2
        > wait 1000
    "#]]
    .assert_eq(&Game::after(LOGGED_IN).script(
        "gone game-1
         wait 250
         req a 7:1
         up game-2 7 11100
         wait 1000
         req a 7:1
         refused a TIMEOUT
         wait 250
         wait 1000
         req a 7:1
         say a 7:2
         attached a
         wait 1000",
    ));
}

#[test]
fn replaced_or_ended_session_closes_its_client() {
    for code in [&code::SESSION_REPLACED, &code::SESSION_ENDED] {
        let mut game = Game::after(&format!("{LOGGED_IN}\nup game-2 7 11100\ngone game-1\nwait 250"));
        let Code { name, number, .. } = code;
        assert_eq!(game.run(&format!("refused a {name}")), [format!("close a Link {number} {name}")]);
    }
}

#[test]
fn sessions_of_a_lost_home_move_a_few_at_a_time() {
    let mut game = Game::after(ONE_HOME);
    game.log_in(MOVES_MAX + 2, "");
    game.script("up game-2 7 11100\ngone game-1");
    assert_eq!(game.run("wait 250").len(), MOVES_MAX);
    assert!(game.run("wait 250").is_empty());
    game.run("attached c0");
    assert_eq!(game.calls.len(), MOVES_MAX);
}

#[test]
fn session_leaves_an_unhealthy_or_withdrawn_home() {
    expect![[r#"
        > wait 3000
        > up game-2 7 11100
        > req a 7:1
        dispatch game-1 a 7:1
        > wait 250
        report a Link 4 PROVIDER_BROKEN
        attach game-2 a session 5
        > attached a
        opened game-2 a session 5
        > req a 7:1
        dispatch game-2 a 7:1
        > records game-1 available
        > unserve game-2 11100
        done
        > wait 250
        attach game-1 a session 5
    "#]]
    .assert_eq(&Game::after(&format!("{LOGGED_IN}\nrecords game-1 unavailable")).script(
        "wait 3000
         up game-2 7 11100
         req a 7:1
         wait 250
         attached a
         req a 7:1
         records game-1 available
         unserve game-2 11100
         wait 250",
    ));
}

#[test]
fn earlier_login_is_attached_before_its_next_request() {
    expect![[r#"
        > wait 250
        > req a 7:1
        attach game-1 a login
        > attached a
        opened game-1 a role 3 session 5
        dispatch game-1 a 7:1
    "#]]
    .assert_eq(&Game::after("up old 7\nlogin a\nreq a 7:1\nrole old a 3\nup game-1 7 11100").script(
        "wait 250
         req a 7:1
         attached a",
    ));
}

#[test]
fn publishes_keep_their_order_with_membership_changes() {
    expect![[r#"
        > publish world 1
        > join b world
        > join b world
        > publish world 2
        > leave a world
        > publish world 3
        > publish other 4
        > fan
        deliver 1 to a
        deliver 2 to a b
        deliver 3 to b
        > close b
        broken game-1 b 0
        > publish world 5
        > fan
        > membership-lost
        > wait 250
        attach game-1 a session 5
    "#]]
    .assert_eq(&Game::after(&format!("{LOGGED_IN}\nlogin b\nattached b")).script(
        "publish world 1
         join b world
         join b world
         publish world 2
         leave a world
         publish world 3
         publish other 4
         fan
         close b
         publish world 5
         fan
         membership-lost
         wait 250",
    ));
}

#[test]
fn large_channel_is_served_in_batches() {
    let mut game = Game::after(ONE_HOME);
    game.log_in(SLOTS_PER_TURN + 1, "in=world");
    game.script("publish world 1\npublish world 2");
    let members = |shown: &String| shown.split(' ').count() - 3;
    assert_eq!(game.run("fan").iter().map(members).collect::<Vec<_>>(), [SLOTS_PER_TURN; 2]);
    assert_eq!(game.run("fan"), ["deliver 1 to c500", "deliver 2 to c500"]);
    assert!(!game.world.router.fans_out());
}

#[test]
fn publishes_and_channels_are_bounded() {
    let mut game = Game::after(LOGGED_IN);
    let refused = (0..300).flat_map(|_| game.run("publish none 65408")).collect::<Vec<_>>();
    assert_eq!(refused, ["dropped broadcast_refused"; 300 - 256]);
    for n in 1..=CHANNELS_MAX {
        assert!(game.run(&format!("join a {n}")).is_empty());
    }
    game.script(&format!("fan\npublish {} 1\npublish {CHANNELS_MAX} 2", CHANNELS_MAX - 1));
    assert_eq!(game.run("fan"), ["deliver 1 to a"]);
}

#[test]
fn publish_is_shed_beyond_the_egress_limit() {
    let mut game = Game::default();
    game.world.router = Router::new(Rules { out_bytes_per_second: 100, ..rules() });
    game.script(&format!("{LOGGED_IN}\npublish world 1000\nfan\nwait 100\npublish world 1"));
    assert_eq!(game.run("fan"), ["dropped out_shed"]);
}

/// Credentials are verified before the wait, and the login timeout applies again after it.
#[test]
fn queued_login_outlasts_the_login_timeout() {
    let mut game = Game::after("judging shell\nup game-1 7 11100\nclient a\nclient b\nclient c\ndone c");
    game.world.router.enable_login_queue();
    expect![[r#"
        > auth a a
        judge a as a
        > judged a a
        enqueue a login
        > resume b
        enqueue b resume
        > resume c
        enqueue c resume
        > wait 60000
        > ping a
        keep-alive a 3
        > close b
        dequeue b
        > full c
        unauthenticated c
        failed LOGIN_QUEUE_FULL
        refuse c call 1 LOGIN_QUEUE_FULL
        > admit a
        attach game-1 a login
        > attached a
        authed a session 5
        opened game-1 a session 5
        > wait 10000
        close c Link 106 AUTH_TIMEOUT
    "#]]
    .assert_eq(&game.script(
        "auth a a
         judged a a
         resume b
         resume c
         wait 60000
         ping a
         close b
         full c
         admit a
         attached a
         wait 10000",
    ));
}

#[test]
fn session_module_cannot_be_dynamic() {
    let mut game = Game::after("up game-1 7");
    assert!(game.run(&format!("subscribe game-1 {MODULE}"))[0].starts_with("refused BAD_MESSAGE"));
    assert_eq!(game.run("login a"), ["authed a"]);
}
