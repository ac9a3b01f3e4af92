//! Overload control with real threads. A test occupies the only worker, so no outcome depends on timing.

mod calls;
mod storage;

use std::sync::{Arc, Barrier};
use std::time::{Duration, Instant};

use linkstead::embedding::{Config, Overload, Running};
use linkstead::testing::simulated;
use linkstead::{Cx, Result, code, module};
use node::config::Time;
use wire::link::{self, message};

use crate::linkd::{Gateway, Provider, pair, start, until};

const SLOW: u64 = 8;
const BLOCKING: u64 = 9;

struct Work(Arc<Barrier>);

#[module(id = 3)]
impl Work {
    /// Uses up the I/O worker's budget, so that the rest of its batch is queued.
    #[handler(notify, level = "critical_plus")]
    async fn slow(&self, _cx: &Cx, _request: ()) -> Result<()> {
        let began = Instant::now();
        while began.elapsed() < Duration::from_millis(1) {}
        Ok(())
    }

    /// Occupies a worker thread between two meetings with the test.
    #[handler(notify, level = "critical_plus")]
    async fn block(&self, _cx: &Cx, _request: ()) -> Result<()> {
        tokio::task::yield_now().await;
        self.0.wait();
        self.0.wait();
        Ok(())
    }

    #[handler(level = "critical_plus")]
    async fn pay(&self, _cx: &Cx, _request: ()) -> Result<()> {
        Ok(())
    }

    #[handler]
    async fn walk(&self, _cx: &Cx, _request: ()) -> Result<()> {
        Ok(())
    }
}

/// A provider whose only worker is blocked.
struct Blocked {
    running: Running,
    linkd: Provider,
    barrier: Arc<Barrier>,
    _gateway: Gateway,
}

impl Blocked {
    /// The requests that the test sends before it next waits are queued.
    async fn start() -> Self {
        let barrier = Arc::new(Barrier::new(2));
        let work = Work(barrier.clone());
        let config = Config { workers: 1, in_flight_max: 2, overload: thresholds(60_000), ..crate::config() };
        let (running, _gateway, linkd) = pair(linkstead::provider("game").module(|_| Ok(work)), config).await;
        (1..10).for_each(|sid| linkd.open(sid, &format!("player-{sid}"), None));
        linkd.notify(BLOCKING, Work::BLOCK, &());
        let blocked = Self { running, linkd, barrier, _gateway };
        blocked.meet().await;
        blocked.linkd.notify(SLOW, Work::SLOW, &());
        blocked
    }

    async fn meet(&self) {
        let barrier = self.barrier.clone();
        tokio::task::spawn_blocking(move || barrier.wait()).await.expect("no panic");
    }

    async fn in_flight(&self, queued: u64) {
        until(&self.running, "queued", |status| status["in_flight"] == queued + 1).await;
    }
}

fn thresholds(millis: u64) -> Overload {
    Overload { threshold: Time::millis(millis), overload: Time::millis(millis * 2), ..Overload::default() }
}

/// Session 2 is at its limit of two requests when its payment arrives.
///
/// Holds: Z-28.
#[tokio::test]
async fn critical_plus_runs_first_and_its_session_stays_in_order() {
    let mut blocked = Blocked::start().await;
    for (sid, rpc, id) in [(1, Work::WALK, 1), (2, Work::WALK, 2), (2, Work::WALK, 3), (2, Work::PAY, 4)] {
        blocked.linkd.request(sid, rpc, id, &());
    }
    blocked.in_flight(4).await;
    blocked.meet().await;
    for id in [2, 3, 4, 1] {
        assert_eq!(blocked.linkd.sent().await.result(id), 0);
    }
}

/// New thresholds and a new maximum age apply to requests that are already queued.
///
/// Holds: Z-29, Z-31.
#[tokio::test]
async fn overdue_request_gets_busy_while_all_workers_are_stuck() {
    for (overload, age_max) in
        [(thresholds(20), Duration::ZERO), (thresholds(60_000), Duration::from_millis(20))]
    {
        let mut blocked = Blocked::start().await;
        blocked.linkd.request(1, Work::WALK, 1, &());
        blocked.linkd.request(2, Work::PAY, 2, &());
        blocked.in_flight(2).await;
        blocked.running.set_overload(&Overload { request_age_max: Time(age_max), ..overload }).unwrap();
        let busy = blocked.linkd.sent().await;
        assert_eq!(busy.result(1), code::BUSY.result());
        assert!(wire::busy::decode_retry(&busy.body) >= Some(Duration::from_millis(200)), "{busy:?}");
        assert_eq!(blocked.running.status()["counts"]["shed"]["normal"], 1);
        blocked.meet().await;
        assert_eq!(blocked.linkd.sent().await.result(2), 0);

        // The reported level is still high, and sheds nothing. The request's own wait must not shed it either.
        blocked.running.set_overload(&thresholds(60_000)).unwrap();
        blocked.linkd.request(1, Work::WALK, 3, &());
        assert_eq!(blocked.linkd.sent().await.result(3), 0);
    }
}

#[tokio::test]
async fn queued_requests_of_a_closed_connection_never_start() {
    let blocked = Blocked::start().await;
    blocked.linkd.request(1, Work::WALK, 1, &());
    blocked.in_flight(1).await;
    blocked.linkd.link.goodbye(&code::SHUTTING_DOWN, "the test is over");
    until(&blocked.running, "dropped", |status| status["counts"]["dropped"]["link_closed"] == 1).await;
    blocked.meet().await;
}

#[simulated]
async fn load_report_declares_shedding_and_bad_thresholds_are_rejected() {
    let gateway = Gateway::new("linkd-1", 3).await;
    let builder = linkstead::provider("game").module(|_| Ok(Work(Arc::new(Barrier::new(1)))));
    let (running, _list) = start(builder, crate::config(), vec![gateway.listed(1)]).await;
    let mut linkd = gateway.accept().await;
    linkd.call::<message::Announce>(link::ANNOUNCE).await;
    let load = linkd.frame().await;
    assert_eq!(load.meta.kind, link::LOAD);
    assert!(<message::LoadOptions as prost::Message>::decode(load.body).unwrap().sheds_requests);
    let bad = Overload { threshold: Time::secs(9), ..Overload::default() };
    assert_eq!(running.set_overload(&bad).unwrap_err().key, "provider.overload.threshold");
}
