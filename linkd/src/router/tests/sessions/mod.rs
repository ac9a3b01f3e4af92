//! Cluster-wide sessions: login, resume, the loss of a home, held frames and channels. Also moves and
//! drains, which have session actions too.

mod channels;
mod drains;
mod early_attach;
mod homes;
mod login_rate;
mod logins;
mod moves;
mod order;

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
    /// The reply to the last Move.
    progress: message::MoveResult,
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
            ["early", _, node] => return vec![self.begin_early(sid, node)],
            ["early-accepted", _, account] => self.accept_early(sid, account),
            ["early-cancelled", _] => self.cancel_early(sid),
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
            ["move", node, ref scope @ ..] => {
                let movable = scope.iter().filter_map(|word| word.parse().ok()).collect();
                let request =
                    message::Move { movable, all: scope.contains(&"all"), closed: scope.contains(&"closed") };
                self.progress = self
                    .world
                    .router
                    .move_sessions(self.world.now, self.world.conns[node], &request)
                    .unwrap();
                Vec::new()
            }
            ["released", _, node] => self.step(SessionEvent::Released { conn: self.world.conns[node], sid }),
            ["drain-tick", ms] => {
                self.world.now += Span::millis(ms.parse().unwrap());
                self.step(SessionEvent::DrainTick)
            }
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
            SessionAction::RefuseLogin { sid, refusal, .. } => {
                format!("refuse {} {}", client(sid), refusal.name)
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
            SessionAction::Release { to, sid, close } => {
                format!("{} {} {}", if close { "end" } else { "release" }, conn(to), client(sid))
            }
            SessionAction::Hint { sid, .. } => format!("hint {}", client(sid)),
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
