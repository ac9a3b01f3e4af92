//! The retry time in a BUSY reply.

use std::time::Duration;

use linkstead_client::bots::{self, Bot, Failure, Plan, Scenario};
use linkstead_client::once::IssuedRange;
use prost::Message;
use tokio::time::Instant;
use wire::payload::{self, Head};
use wire::{busy, code};

use crate::fake_network::{SAY, Server, alice, connected, network, text};

const WAIT: Duration = Duration::from_secs(3);

async fn shed(server: &mut Server) {
    let head = Head::response(server.said().await.0, code::BUSY.result());
    server
        .send(|out| payload::encode_frame(out, SAY.type_id, head, |out| busy::encode_retry(WAIT, out)))
        .await;
}

async fn shed_then_serve(server: &mut Server) {
    shed(server).await;
    let began = Instant::now();
    let (request, _) = server.said().await;
    assert!((WAIT..=WAIT * 3 / 2).contains(&began.elapsed()), "{:?}", began.elapsed());
    server.answer(request, "done").await;
}

#[tokio::test(start_paused = true)]
async fn caller_reads_the_latest_retry_time() {
    let (client, mut server) = connected(alice()).await;
    let (reply, ()) = tokio::join!(client.request(SAY, text("a")), shed(&mut server));
    assert_eq!(client.retry_after(&reply.unwrap_err()), Some(WAIT));
    for (code, wait) in [(code::BUSY, Some(Duration::from_millis(200))), (code::NO_ROLE, None)] {
        let refuse = async {
            let (request, _) = server.said().await;
            server.refuse(request, code.result()).await;
        };
        let (reply, ()) = tokio::join!(client.request(SAY, text("a")), refuse);
        assert_eq!(client.retry_after(&reply.unwrap_err()), wait);
    }
}

#[tokio::test(start_paused = true)]
async fn once_request_waits_for_the_retry_time() {
    let (client, mut server) = connected(alice()).await;
    let serve = async {
        let request = server.next().await.unwrap();
        let range = IssuedRange { first: 500, count: 10, protocols: vec![1] };
        let head = Head::response(request.head.session, 0);
        server
            .send(|out| payload::encode_frame(out, request.type_id, head, |out| range.encode(out).unwrap()))
            .await;
        shed_then_serve(&mut server).await;
    };
    assert_eq!(tokio::join!(client.request_once(SAY, text("buy")), serve).0, Ok(text("done")));
}

struct Patient;

impl Scenario for Patient {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        bot.request_with_retry(SAY, text("a"), 1).await.map(drop)
    }
}

#[tokio::test(start_paused = true)]
async fn bot_waits_for_the_retry_time() {
    let (net, mut dials) = network(4096);
    let plan = Plan { bots: 1, seconds: 1, progress: false, ..Plan::new("a:1") };
    let serve = async {
        let mut server = dials.recv().await.unwrap();
        server.admit().await;
        shed_then_serve(&mut server).await;
        server
    };
    let (summary, _server) = tokio::join!(bots::run_over(net, Patient, plan), serve);
    assert_eq!((summary.retried, summary.errors), (1, 0));
}
