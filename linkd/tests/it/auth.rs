//! Authentication: tickets, authenticating providers, wrong keys and the failed-login limit.

use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use base::{Account, Generation};
use bytes::BytesMut;
use linkd::auth::attempts::Attempts;
use linkd::auth::ticket::{Replay, Tickets, Used};
use linkd::auth::{AuthMode, Authenticator};
use wire::auth::{AUTH, Auth};
use wire::code::{self, Code};
use wire::link::{AUTHENTICATE, message};
use wire::payload::{self, Head};
use wire::ticket::{Key, Signer, Ticket};

use crate::client::Client;
use crate::world::{Provider, World, request, settings, within};

/// A fixed test key.
pub fn signer(kid: u16) -> Signer {
    Signer::new(kid, &[kid as u8; 32])
}

pub fn now() -> u64 {
    node::clock::unix_micros() / 1_000_000
}

pub fn ticket(signer: &Signer, account: &str, id: u8) -> String {
    let ticket = Ticket {
        kid: signer.kid(),
        issued: now(),
        not_before: now(),
        expires: now() + 300,
        id: [id; 16],
        app_main: 0,
        audience: "test".into(),
        account: Account::new(account).unwrap(),
    };
    ticket.sign(signer).unwrap()
}

pub fn gate(mode: AuthMode) -> Authenticator {
    Authenticator::new(mode, Attempts::new(10, 20), 4)
}

pub fn tickets(paths: Vec<PathBuf>, given: Vec<Key>) -> AuthMode {
    let replay = Replay::Local(Arc::new(Used::new(1_000)));
    AuthMode::Ticket(Arc::new(Tickets::new("test".into(), paths, given, replay).unwrap()))
}

impl Client {
    /// Sends an Auth and returns its result.
    pub async fn auth(&mut self, account: &str, token: &[u8]) -> i64 {
        let mut out = BytesMut::new();
        let auth = Auth { account: account.as_bytes(), token, ..Auth::default() };
        payload::encode_frame(&mut out, AUTH, Head::request(1), |out| auth.encode(out));
        self.send(&out).await;
        loop {
            let got = self.frame().await.expect("an answer to Auth");
            if got.type_id == AUTH {
                return got.head.code;
            }
        }
    }
}

impl World {
    /// An authenticating provider whose replies the test controls.
    pub async fn authenticator(&self, node: &str) -> Provider {
        self.authenticator_as(node, Generation(base::hash::bytes(node.as_bytes()))).await
    }

    /// The same, as another connection of its node.
    pub async fn authenticator_as(&self, node: &str, conn: Generation) -> Provider {
        self.announced(node, conn, true, true).await
    }
}

async fn once(world: &World, account: &str, token: &[u8]) -> &'static str {
    let result = world.connect().await.auth(account, token).await;
    if result == 0 { "in" } else { Code::of_result(result).unwrap().name }
}

/// Holds: BI-021, BI-023, BI-024.
#[tokio::test]
async fn ticket_authenticates_exactly_one_session() {
    let world = World::guarded_threaded(settings(), gate(tickets(Vec::new(), vec![signer(1).public()])));
    let _provider = world.provider("game-1", true).await;
    let text = ticket(&signer(1), "ann", 1);
    let mut client = world.connect().await;
    assert_eq!(client.auth("ann", text.as_bytes()).await, 0);
    client.send(&request(5, b"hi")).await;
    assert_eq!(client.frame().await.unwrap().head, Head::response(5, 0));
    // A second login is refused and the session is unaffected.
    let other = ticket(&signer(1), "bob", 2);
    assert_eq!(client.auth("bob", other.as_bytes()).await, code::ALREADY_AUTHED.result());
    client.send(&request(6, b"hi")).await;
    assert_eq!(client.frame().await.unwrap().head, Head::response(6, 0));

    assert_eq!(once(&world, "ann", text.as_bytes()).await, "TICKET_REPLAYED");
    assert_eq!(once(&world, "", text.as_bytes()).await, "TICKET_REPLAYED");
    assert_eq!(once(&world, "carl", other.as_bytes()).await, "TICKET_MISMATCH");
    // Neither the session that was logged in already nor the wrong account has used it up.
    assert_eq!(once(&world, "", other.as_bytes()).await, "in");
    for wrong in [&b""[..], b"x", &text.as_bytes()[1..], ticket(&signer(2), "ann", 3).as_bytes()] {
        assert_eq!(once(&world, "ann", wrong).await, "TICKET_INVALID");
    }
    let mut refused = world.connect().await;
    refused.auth("ann", b"x").await;
    assert_eq!(refused.closed_with().await, Some(code::TICKET_INVALID.number.into()));
}

/// Excess attempts are refused unverified, and logged-in sessions are unaffected.
///
/// Holds: BI-026.
#[tokio::test(flavor = "local", start_paused = true)]
async fn failed_logins_are_rate_limited_per_address() {
    let gate = Arc::new(tickets(Vec::new(), vec![signer(1).public()]));
    let AuthMode::Ticket(tickets) = &*gate else { panic!() };
    let slow = Authenticator::new(AuthMode::Ticket(tickets.clone()), Attempts::new(1, 5), 4);
    let world = World::guarded(settings(), slow);
    let _provider = world.provider("game-1", true).await;
    let mut inside = world.connect().await;
    assert_eq!(inside.auth("ann", ticket(&signer(1), "ann", 1).as_bytes()).await, 0);
    let mut refusals = std::collections::BTreeMap::new();
    for _ in 0..200 {
        *refusals.entry(once(&world, "eve", b"guess").await).or_insert(0) += 1;
    }
    assert_eq!(refusals, [("TICKET_INVALID", 5), ("TOO_MANY_ATTEMPTS", 195)].into());
    inside.send(&request(7, b"hi")).await;
    assert_eq!(inside.frame().await.unwrap().head, Head::response(7, 0));
}

/// Sessions survive key rotation, both keys are valid while both are present, and an invalid file changes
/// nothing.
///
/// Holds: X-15, BI-025.
#[tokio::test(flavor = "local", start_paused = true)]
async fn keys_rotate_without_ending_a_session() {
    let dir = tempfile::tempdir().unwrap();
    let files = [dir.path().join("a.pub"), dir.path().join("b.pub")];
    let write = |at: usize, key: &Key| std::fs::write(&files[at], key.to_string()).unwrap();
    write(0, &signer(1).public());
    write(1, &signer(2).public());
    let tickets =
        Tickets::new("test".into(), files.to_vec(), Vec::new(), Replay::Local(Arc::new(Used::new(100))));
    let tickets = Arc::new(tickets.unwrap());
    let world = World::guarded(settings(), gate(AuthMode::Ticket(tickets.clone())));
    let _provider = world.provider("game-1", true).await;
    let mut inside = world.connect().await;
    assert_eq!(inside.auth("ann", ticket(&signer(1), "ann", 1).as_bytes()).await, 0);
    assert_eq!(once(&world, "bob", ticket(&signer(2), "bob", 2).as_bytes()).await, "in");

    let mut retired = signer(1).public();
    retired.retire_at = Some(now() - 1);
    write(0, &retired);
    write(1, &signer(3).public());
    tickets.reload();
    assert_eq!(once(&world, "ann", ticket(&signer(1), "ann", 3).as_bytes()).await, "TICKET_INVALID");
    assert_eq!(once(&world, "bob", ticket(&signer(2), "bob", 4).as_bytes()).await, "TICKET_INVALID");
    assert_eq!(once(&world, "cid", ticket(&signer(3), "cid", 5).as_bytes()).await, "in");

    std::fs::write(&files[1], "half a fi").unwrap();
    tickets.reload();
    assert_eq!(once(&world, "cid", ticket(&signer(3), "cid", 6).as_bytes()).await, "in");
    inside.send(&request(7, b"hi")).await;
    assert_eq!(inside.frame().await.unwrap().head, Head::response(7, 0));
}

fn module(timeout: Duration, auths_max: usize) -> Authenticator {
    Authenticator::new(AuthMode::Module { timeout }, Attempts::new(100, 100), auths_max)
}

const LONG: Duration = Duration::from_secs(20);

/// Only a provider that announced itself as an authenticator is called.
#[tokio::test(flavor = "local", start_paused = true)]
async fn provider_authenticates_logins() {
    let world = World::guarded(settings(), module(LONG, 4));
    let _game = world.provider("game-1", true).await;
    assert_eq!(once(&world, "ann", b"word").await, "NO_PROVIDER");
    let mut judge = world.authenticator("judge-1").await;
    let mut client = world.connect().await;
    let (result, ()) = tokio::join!(client.auth("ann", b"word"), async {
        let call = judge.next(AUTHENTICATE).await;
        let ask = <message::Authenticate as prost::Message>::decode(call.body).unwrap();
        assert_eq!((ask.account.as_str(), &ask.token[..]), ("ann", &b"word"[..]));
        assert!(!format!("{ask:?}").contains("word"), "a token is never shown");
        judge.link.reply(call.meta.call, &message::Authenticated { account: "Ann the 1st".into() }).unwrap();
    });
    assert_eq!(result, 0);
    client.send(&request(5, b"hi")).await;
    assert_eq!(client.frame().await.unwrap().head, Head::response(5, 0));
    for (said, received) in
        [(&code::AUTH_REFUSED, "AUTH_REFUSED"), (&code::EXCEPTION, "AUTH_REFUSED"), (&code::BUSY, "BUSY")]
    {
        let (result, ()) = tokio::join!(once(&world, "ann", b"word"), async {
            let call = judge.next(AUTHENTICATE).await;
            judge.link.refuse(call.meta.call, said, "the game's own reason").unwrap();
        });
        assert_eq!(result, received);
    }
}

/// The client gets one failure, no other provider is called, and the concurrency slot is released.
#[tokio::test(flavor = "local", start_paused = true)]
async fn lost_authenticator_fails_each_login_once() {
    let world = World::guarded(settings(), module(LONG, 1));
    let mut judge = world.authenticator("judge-1").await;
    let mut client = world.connect().await;
    let (result, ()) = tokio::join!(client.auth("ann", b"word"), async {
        judge.next(AUTHENTICATE).await;
        // One is under way and no more may be.
        assert_eq!(once(&world, "bob", b"word").await, "BUSY");
        judge.link.outbox.close();
    });
    assert_eq!(result, code::PROVIDER_BROKEN.result());
    let mut ends = 0;
    while let Some(got) = client.frame().await {
        assert_ne!(got.type_id, AUTH, "a second answer");
        ends += 1;
    }
    assert_eq!(ends, 1, "one report, then the end");
    drop(judge);
    let mut judge = world.authenticator_as("judge-1", Generation(77)).await;
    let (result, ()) = tokio::join!(once(&world, "ann", b"word"), async {
        let call = judge.next(AUTHENTICATE).await;
        judge.link.reply(call.meta.call, &message::Authenticated { account: "ann".into() }).unwrap();
    });
    assert_eq!(result, "in");
}

#[tokio::test(flavor = "local", start_paused = true)]
async fn unresponsive_authenticator_times_out() {
    let world = World::guarded(settings(), module(Duration::from_millis(50), 4));
    let _judge = world.authenticator("judge-1").await;
    let mut client = world.connect().await;
    assert_eq!(within(client.auth("ann", b"word")).await, code::TIMEOUT.result());
    assert_eq!(client.closed_with().await, Some(code::TIMEOUT.number.into()));
}
