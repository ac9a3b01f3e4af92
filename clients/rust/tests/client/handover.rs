//! Leaving a draining linkd after its reconnect hint.

use std::time::Duration;

use linkstead_client::bots::{self, Bot, Failure, Plan, Scenario};
use linkstead_client::{Client, Error, Notify, Options};
use prost::Message;
use tokio::task::{JoinHandle, yield_now};
use tokio::time::{Instant, sleep};
use wire::code;
use wire::session::message::Reconnect;

use crate::fake_network::{SAY, Server, Text, network, text};
use crate::resume::{SECOND, attempt, connected, events, kick, push, reliable, sync};

const NOTE: Notify<Text> = Notify::new(2, 3, "Rooms.note");

async fn hint(server: &mut Server, delay_ms: u32) {
    push(server, Reconnect { delay_ms }).await;
}

/// Starts a request, and lets it reach the client.
async fn say(client: &Client, said: &str) -> JoinHandle<Result<Text, Error>> {
    let (client, said) = (client.clone(), text(said));
    let request = tokio::spawn(async move { client.request(SAY, said).await });
    yield_now().await;
    request
}

/// Replies to the next request with its own text, and returns that.
async fn echo(server: &mut Server) -> String {
    let (request, said) = server.said().await;
    server.answer(request, &said.text).await;
    said.text
}

async fn settle() {
    // Sleep: with paused time, it ends once every task is idle.
    sleep(Duration::from_millis(1)).await;
}

#[tokio::test(start_paused = true)]
async fn move_keeps_requests_and_pushes_in_order() {
    let (client, mut old, mut dials) = connected().await;
    let began = Instant::now();
    hint(&mut old, 3000).await;
    settle().await;
    let slow = say(&client, "slow").await;
    let (slow_request, _) = old.said().await;
    let serve_old = async {
        let probe = old.next().await.unwrap();
        old.send(|out| wire::handshake::keep_alive_answer(out, probe.head.session)).await;
        // Sleep: beyond the hint's delay; time is paused.
        sleep(3 * SECOND).await;
        let first = say(&client, "first").await;
        client.notify(NOTE, text("note")).unwrap();
        let second = say(&client, "second").await;
        old.answer(slow_request, "slow").await;
        (first, second)
    };
    let (resume, (first, second)) = tokio::join!(
        async {
            let resume = attempt(&mut dials).await;
            assert_eq!(began.elapsed().as_secs(), 4, "the resume waits for the reply in flight");
            resume
        },
        serve_old
    );
    assert!(resume.options.reconnect_hints && resume.server.addr != old.addr);
    old.push("before").await;
    let mut new = resume.accept(9).await;
    reliable(&mut new, [1]).await;
    assert_eq!(echo(&mut new).await, "first");
    assert_eq!(Text::decode(new.next().await.unwrap().body).unwrap().text, "note");
    assert_eq!(echo(&mut new).await, "second");
    for (request, reply) in [(slow, "slow"), (first, "first"), (second, "second")] {
        assert_eq!(request.await.unwrap(), Ok(text(reply)));
    }
    assert_eq!(old.next().await, None, "it is closed without a logout");
    old.push("late").await;
    kick(&mut old, code::SESSION_REPLACED.number).await;
    settle().await;
    assert_eq!(events(&client), ["before", "late", "Resumed", "1"]);
    assert_eq!((client.addr(), client.session()), (Some(new.addr), Some(9)));
}

#[tokio::test(start_paused = true)]
async fn kick_of_the_old_connection_may_precede_the_reply() {
    let (client, mut old, mut dials) = connected().await;
    client.notify(NOTE, text("note")).unwrap();
    hint(&mut old, 0).await;
    let barrier = async {
        assert_eq!(old.next().await.unwrap().type_id, NOTE.type_id);
        sync(&mut old, 0).await;
    };
    let (resume, ()) = tokio::join!(attempt(&mut dials), barrier);
    let held = say(&client, "held").await;
    kick(&mut old, code::SESSION_REPLACED.number).await;
    drop(old);
    settle().await;
    let mut new = resume.accept(9).await;
    echo(&mut new).await;
    assert_eq!(held.await.unwrap(), Ok(text("held")));
    assert_eq!(events(&client), ["Resumed"]);
}

#[tokio::test(start_paused = true)]
async fn failed_move_stays_and_avoids_the_draining_address() {
    let (client, mut old, mut dials) = connected().await;
    hint(&mut old, 0).await;
    drop(dials.recv().await);
    for refusal in [code::BUSY, code::RESUME_REFUSED] {
        let resume = attempt(&mut dials).await;
        assert_ne!(resume.server.addr, old.addr);
        let offered = resume.options.resume.clone().unwrap().next_secret;
        let held = say(&client, "held").await;
        resume.reply(refusal.result()).await;
        echo(&mut old).await;
        assert_eq!(held.await.unwrap(), Ok(text("held")));
        assert_eq!(sync(&mut old, 0).await.next_secret, offered);
    }
    drop(old);
    assert_eq!(attempt(&mut dials).await.options.resume.unwrap().secrets.len(), 1);
}

/// The resume succeeds, but its reply is lost, so the old connection is fenced.
#[tokio::test(start_paused = true)]
async fn own_resume_is_not_taken_for_a_newer_login() {
    let (client, mut old, mut dials) = connected().await;
    hint(&mut old, 0).await;
    let resume = attempt(&mut dials).await;
    let (held, current) = (say(&client, "held").await, resume.options.resume.clone().unwrap().next_secret);
    drop(resume);
    let (request, _) = old.said().await;
    old.refuse(request, code::SESSION_REPLACED.result()).await;
    kick(&mut old, code::SESSION_REPLACED.number).await;
    assert_eq!(held.await.unwrap(), Err(Error::Reconnecting));
    let resume = attempt(&mut dials).await;
    assert!(resume.options.resume.as_ref().unwrap().secrets.contains(&current));
    let _new = resume.accept(9).await;
    settle().await;
    assert_eq!(events(&client), ["Lost", "Resumed"]);
}

#[tokio::test(start_paused = true)]
async fn slow_reply_postpones_the_move() {
    let (client, mut old, mut dials) = connected().await;
    let _slow = say(&client, "slow").await;
    old.said().await;
    hint(&mut old, 0).await;
    let mut new = dials.recv().await.unwrap();
    new.greet().await;
    settle().await;
    let held = say(&client, "held").await;
    assert_eq!(new.next().await, None);
    echo(&mut old).await;
    assert_eq!(held.await.unwrap(), Ok(text("held")));
}

#[tokio::test(start_paused = true)]
async fn held_requests_are_bounded_and_time_out_unsent() {
    let (client, mut old, mut dials) = connected().await;
    hint(&mut old, 0).await;
    let resume = attempt(&mut dials).await;
    assert_eq!(client.request_within(SAY, text("late"), SECOND).await, Err(Error::Timeout(SECOND)));
    for _ in 1..64 {
        say(&client, "held").await;
    }
    assert_eq!(client.request(SAY, text("extra")).await, Err(Error::Busy { waiting: 64 }));
    assert_eq!(echo(&mut resume.accept(9).await).await, "held");
}

#[tokio::test(start_paused = true)]
async fn game_without_sessions_gets_a_new_login() {
    let (net, mut dials) = network(4096);
    let options = Options::new("balancer:1", "alice").resumable().token("secret");
    let login = async {
        let mut server = dials.recv().await.unwrap();
        server.admit().await;
        server
    };
    let (client, mut old) = tokio::join!(Client::connect_over(net, options), login);
    let client = client.unwrap();
    hint(&mut old, 0).await;
    let mut new = dials.recv().await.unwrap();
    new.admit().await;
    assert_eq!(old.next().await, None);
    drop(old);
    settle().await;
    assert_eq!(events(&client), ["Reconnected"]);
}

struct Idler;

impl Scenario for Idler {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        bot.think().await;
        Ok(())
    }
}

#[tokio::test(start_paused = true)]
async fn summary_counts_resumes_and_lost_logins() {
    let (net, mut dials) = network(4096);
    let plan = Plan { bots: 1, seconds: 8, progress: false, ..Plan::new("a:1,b:2") }.resumable();
    let serve = async {
        let mut first = attempt(&mut dials).await.accept(9).await;
        hint(&mut first, 0).await;
        drop(attempt(&mut dials).await.accept(9).await);
        drop(attempt(&mut dials).await.accept(9).await);
        attempt(&mut dials).await.reply(code::RESUME_REFUSED.result()).await;
        attempt(&mut dials).await.accept(10).await
    };
    let (summary, _server) = tokio::join!(bots::run_over(net, Idler, plan), serve);
    assert_eq!((summary.resumes(), summary.lost_logins(), summary.p99_us, summary.errors), (2, 1, 0, 0));
}
