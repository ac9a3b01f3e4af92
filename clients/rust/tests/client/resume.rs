//! Resumable sessions: tickets, reliable pushes, logout and the login queue.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use base::TypeId;
use bytes::Bytes;
use linkstead_client::once::IssuedRange;
use linkstead_client::{Client, Error, Event, Options, Token};
use prost::Message;
use tokio::time::{Instant, sleep};
use wire::auth::{AUTH, Auth};
use wire::payload::{self, Head};
use wire::session::message::{LoginOptions, LoginResult, Queued, Reliable, Resync, Sync};
use wire::session::{self, LOGOUT, SECRETS_MAX, SYNC};
use wire::{Push, code, report};

use crate::fake_network::{Dials, SAY, Server, Text, network, text};

const FIRST_SECRET: Bytes = Bytes::from_static(&[7; 32]);
pub const SECOND: Duration = Duration::from_secs(1);

/// A connection whose Auth awaits its reply.
pub struct Attempt {
    pub server: Server,
    request: i64,
    pub options: LoginOptions,
    token: Vec<u8>,
    account: Vec<u8>,
}

pub async fn attempt(dials: &mut Dials) -> Attempt {
    let mut server = dials.recv().await.unwrap();
    server.greet().await;
    server.next().await.unwrap();
    let auth = server.next().await.unwrap();
    let Auth { token, account, .. } = Auth::decode(&auth.body).unwrap();
    Attempt {
        server,
        request: auth.head.session,
        options: session::decode_options(&auth.body).unwrap(),
        token: token.to_vec(),
        account: account.to_vec(),
    }
}

impl Attempt {
    pub async fn accept(mut self, session: u64) -> Server {
        let resumed = self.options.resume.is_some();
        let secret = if resumed { Bytes::new() } else { FIRST_SECRET };
        let account = "alice".to_owned();
        let result = LoginResult {
            session,
            secret,
            resumed,
            account,
            secret_life_ms: 20_000,
            ..LoginResult::default()
        };
        let head = Head::response(self.request, 0);
        let write =
            |out: &mut _| payload::encode_frame(out, AUTH, head, |out| session::encode_result(&result, out));
        self.server.send(write).await;
        self.server
    }

    pub async fn reply(mut self, code: i64) {
        self.server.send(|out| payload::encode_refusal(out, AUTH, self.request, code)).await;
    }
}

async fn send(server: &mut Server, type_id: TypeId, head: Head, message: impl Message) {
    server.send(|out| payload::encode_frame(out, type_id, head, |out| message.encode(out).unwrap())).await;
}

pub async fn push<P: Push>(server: &mut Server, message: P) {
    send(server, P::TYPE_ID, Head::PROTOCOL, message).await;
}

pub async fn kick(server: &mut Server, code: i32) {
    server.send(|out| report::encode(out, report::From::Provider, code, "ended")).await;
}

pub async fn reliable(server: &mut Server, numbers: impl IntoIterator<Item = u64>) {
    for number in numbers {
        let body = text(&number.to_string()).encode_to_vec().into();
        push(server, Reliable { number, type_id: Text::TYPE_ID.0.cast_unsigned(), body }).await;
    }
}

/// Receives a Sync and replies with `code`.
pub async fn sync(server: &mut Server, code: i64) -> Sync {
    let request = server.next().await.unwrap();
    assert_eq!(request.type_id, SYNC.type_id);
    send(server, SYNC.type_id, Head::response(request.head.session, code), ()).await;
    Sync::decode(request.body).unwrap()
}

/// Describes the events that have arrived.
pub fn events(client: &Client) -> Vec<String> {
    let describe = |event| match event {
        Event::Push(push) => push.decode::<Text>().unwrap().unwrap().text,
        other => format!("{other:?}").chars().take_while(char::is_ascii_alphabetic).collect(),
    };
    std::iter::from_fn(|| client.events().ready()).map(describe).collect()
}

pub async fn connected() -> (Client, Server, Dials) {
    let (net, mut dials) = network(64 * 1024);
    let token = Token::fresh(|| async { Ok("ticket".into()) });
    let options = Options::new("a:1,b:2", "alice").resumable().device("phone").token(token);
    let serve = async {
        let login = attempt(&mut dials).await;
        assert!(login.options.resumable && login.options.queue_notices && login.options.device == "phone");
        login.accept(9).await
    };
    let (client, server) = tokio::join!(Client::connect_over(net, options), serve);
    (client.unwrap(), server, dials)
}

#[tokio::test(start_paused = true)]
async fn resume_continues_the_pushes_on_another_linkd() {
    let (client, mut server, mut dials) = connected().await;
    reliable(&mut server, [1, 3]).await;
    let addr = server.addr.clone();
    kick(&mut server, code::SESSION_ENDED.number).await;
    drop(server);
    let resume = attempt(&mut dials).await;
    let ticket = resume.options.resume.clone().unwrap();
    assert_eq!((ticket.session, ticket.received, ticket.secrets), (9, 1, vec![FIRST_SECRET]));
    assert!(resume.token.is_empty() && resume.server.addr != addr);
    let mut server = resume.accept(9).await;
    reliable(&mut server, [1, 2, 3, 4]).await;
    assert_eq!(sync(&mut server, 0).await, Sync { received: 4, ..Sync::default() });
    assert_eq!(events(&client), ["1", "Report", "Lost", "Resumed", "2", "3", "4"]);
    assert_eq!(client.session(), Some(9));
    drop(server);
    assert_eq!(attempt(&mut dials).await.options.resume.unwrap().secrets, [ticket.next_secret]);
}

#[tokio::test(start_paused = true)]
async fn every_unconfirmed_secret_is_offered() {
    let (_client, server, mut dials) = connected().await;
    drop(server);
    let mut possible = vec![FIRST_SECRET];
    for _ in 0..SECRETS_MAX + 3 {
        let ticket = attempt(&mut dials).await.options.resume.unwrap();
        assert_eq!(ticket.secrets, possible);
        possible.insert(0, ticket.next_secret);
        possible.dedup();
    }
    assert_eq!(possible.len(), SECRETS_MAX);
    let (mut server, resumed) = (attempt(&mut dials).await.accept(9).await, Instant::now());
    let replacement = sync(&mut server, 0).await.next_secret;
    assert!(replacement.len() == 32 && !possible.contains(&replacement) && resumed.elapsed() < SECOND);
}

#[tokio::test(start_paused = true)]
async fn rejected_resume_falls_back_to_a_login() {
    for reply in [code::RESUME_REFUSED.result(), code::AUTH_REFUSED.result()] {
        let (client, mut server, mut dials) = connected().await;
        reliable(&mut server, [1]).await;
        drop(server);
        attempt(&mut dials).await.reply(reply).await;
        let login = attempt(&mut dials).await;
        assert_eq!((&login.options.resume, &login.token[..]), (&None, &b"ticket"[..]));
        assert_eq!(login.options.follows, 9);
        let mut server = login.accept(10).await;
        reliable(&mut server, [1]).await;
        sync(&mut server, 0).await;
        assert_eq!(events(&client), ["1", "Lost", "Reconnected", "1"]);
        assert_eq!(client.session(), Some(10));
    }
}

#[tokio::test(start_paused = true)]
async fn replaced_session_never_reconnects() {
    for source in ["report", "kick", "reply", "resume"] {
        let (client, mut server, mut dials) = connected().await;
        match source {
            "report" => server.report(&code::SESSION_REPLACED).await,
            "kick" => kick(&mut server, code::SESSION_REPLACED.number).await,
            "reply" => drop(sync(&mut server, code::SESSION_REPLACED.result()).await),
            _ => {}
        }
        drop(server);
        if source == "resume" {
            attempt(&mut dials).await.reply(code::SESSION_REPLACED.result()).await;
        }
        assert!(dials.recv().await.is_none(), "{source}");
        assert_eq!(client.closed().unwrap().code(), Some(&code::SESSION_REPLACED));
    }
}

#[tokio::test(start_paused = true)]
async fn secret_is_replaced_at_half_of_its_life() {
    let (_client, mut server, mut dials) = connected().await;
    let began = Instant::now();
    let rejected = sync(&mut server, code::BUSY.result()).await.next_secret;
    assert_eq!(began.elapsed().as_secs(), 10);
    assert_eq!(sync(&mut server, 0).await.next_secret, rejected);
    let unanswered = Sync::decode(server.next().await.unwrap().body).unwrap().next_secret;
    assert_eq!(began.elapsed().as_secs(), 21);
    drop(server);
    assert_eq!(attempt(&mut dials).await.options.resume.unwrap().secrets, [unanswered, rejected]);
}

#[tokio::test(start_paused = true)]
async fn lasting_gap_requests_a_replay_and_resync_skips_it() {
    let (client, mut server, _dials) = connected().await;
    reliable(&mut server, [2, 1, 2, 4, 6]).await;
    assert_eq!(sync(&mut server, 0).await, Sync { received: 2, replay: true, ..Sync::default() });
    push(&mut server, Resync { dropped: 5 }).await;
    push(&mut server, Resync { dropped: 5 }).await;
    assert_eq!(sync(&mut server, 0).await, Sync { received: 6, ..Sync::default() });
    assert_eq!(events(&client), ["1", "2", "Resync", "6"]);
}

#[tokio::test(start_paused = true)]
async fn reordering_buffer_is_bounded() {
    let (client, mut server, _dials) = connected().await;
    let pushes = client.pushes();
    tokio::spawn(async move { while pushes.next().await.is_some() {} });
    reliable(&mut server, (2..=1100).chain([1])).await;
    assert_eq!(sync(&mut server, 0).await, Sync { received: 1025, ..Sync::default() });
    assert!(sync(&mut server, 0).await.replay);
}

#[tokio::test(start_paused = true)]
async fn unanswered_once_request_is_resent_after_a_resume() {
    let (client, mut server, mut dials) = connected().await;
    let serve = async {
        let request = server.next().await.unwrap();
        let range = IssuedRange { first: 500, count: 10, protocols: vec![1] };
        send(&mut server, request.type_id, Head::response(request.head.session, 0), range).await;
        let first = server.next().await.unwrap();
        drop(server);
        let mut server = attempt(&mut dials).await.accept(9).await;
        let second = server.next().await.unwrap();
        assert_eq!(first.body, second.body);
        server.answer(second.head.session, "bought").await;
        server
    };
    let (reply, _server) = tokio::join!(client.request_once(SAY, text("buy")), serve);
    assert_eq!(reply, Ok(text("bought")));
}

#[tokio::test(start_paused = true)]
async fn close_logs_out() {
    let (client, mut server, _dials) = connected().await;
    let began = Instant::now();
    let serve = async move {
        let request = server.next().await.unwrap();
        assert_eq!(request.type_id, LOGOUT.type_id);
        send(&mut server, LOGOUT.type_id, Head::response(request.head.session, 0), ()).await;
        assert_eq!(server.next().await, None);
    };
    tokio::join!(client.close(), serve);
    assert!(began.elapsed() < SECOND);
}

#[tokio::test(start_paused = true)]
async fn queue_notices_postpone_the_connect_timeout() {
    for admitted in [true, false] {
        let (net, mut dials) = network(4096);
        let position = Arc::new(AtomicU32::new(0));
        let seen = position.clone();
        let options = Options::new("a:1", "alice")
            .without_reconnect()
            .on_queued(move |queued| seen.store(queued.position, Ordering::Relaxed));
        let serve = async {
            let mut login = attempt(&mut dials).await;
            assert!(login.options.queue_notices && !login.options.resumable);
            for next in (1..=4).rev() {
                push(&mut login.server, Queued { position: next, estimated_wait_ms: 1000 }).await;
                // Sleep: the wait in the queue; time is paused.
                sleep(4 * SECOND).await;
                assert_eq!(position.load(Ordering::Relaxed), next);
            }
            if admitted { login.accept(9).await } else { login.server }
        };
        match tokio::join!(Client::connect_over(net, options), serve) {
            (Ok(client), _server) => assert!(admitted && events(&client).is_empty()),
            (Err(error), _) => assert!(!admitted && matches!(error, Error::ConnectTimeout { .. })),
        }
    }
}

/// Only the attempt that filled the list of secrets reached the provider.
#[tokio::test(start_paused = true)]
async fn refusal_of_a_reused_secret_gets_another_ticket() {
    let (client, server, mut dials) = connected().await;
    drop(server);
    for _ in 1..SECRETS_MAX {
        attempt(&mut dials).await;
    }
    let reuse = attempt(&mut dials).await;
    let current = reuse.options.resume.clone().unwrap().next_secret;
    reuse.reply(code::RESUME_REFUSED.result()).await;
    let retry = attempt(&mut dials).await;
    let ticket = retry.options.resume.clone().unwrap();
    assert!(ticket.next_secret != current && ticket.secrets == [current]);
    retry.reply(code::RESUME_REFUSED.result()).await;
    assert_eq!((attempt(&mut dials).await.options.resume, client.closed()), (None, None));
}

#[tokio::test(start_paused = true)]
async fn resume_names_the_account_of_a_token_only_login() {
    let (net, mut dials) = network(4096);
    let options = Options::new("a:1", "").resumable().token("ticket");
    let serve = async { attempt(&mut dials).await.accept(9).await };
    let (client, server) = tokio::join!(Client::connect_over(net, options), serve);
    let _client = client.unwrap();
    drop(server);
    assert_eq!(attempt(&mut dials).await.account, b"alice");
}
