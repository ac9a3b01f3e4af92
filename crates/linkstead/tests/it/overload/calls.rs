//! Redirect calls under overload.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::task::{Context, Waker};
use std::time::Duration;

use linkstead::embedding::Overload;
use linkstead::identifiers::ServerId;
use linkstead::testing::{self, Cluster, eventually, simulated};
use linkstead::{Builder, Cx, Error, Result, code, module};
use parking_lot::Mutex;
use tokio::sync::Notify;

use crate::linkd::{pair, until};

#[derive(Default)]
struct Shared {
    calls: Mutex<Option<RelayCalls>>,
    release: Notify,
    late_starts: AtomicU32,
}

struct Relay {
    calls: RelayCalls,
    shared: Arc<Shared>,
}

#[module(id = 4, choice = "feed_full")]
impl Relay {
    #[handler]
    async fn normal(&self, cx: &Cx, _request: ()) -> Result<()> {
        self.calls.ping(cx, ServerId(2)).await
    }

    #[handler(level = "critical_plus")]
    async fn urgent(&self, cx: &Cx, _request: ()) -> Result<()> {
        self.calls.ping(cx, ServerId(2)).await
    }

    #[handler]
    async fn hang(&self, _cx: &Cx, _request: ()) -> Result<()> {
        self.shared.release.notified().await;
        Ok(())
    }

    #[redirect_to_server]
    async fn ping(&self, _cx: &Cx, _server: ServerId) -> Result<()> {
        Ok(())
    }

    #[redirect_hash]
    async fn hold(&self, _cx: &Cx, _hash: u32) -> Result<()> {
        self.shared.release.notified().await;
        Ok(())
    }

    #[redirect_hash(timeout_ms = 50)]
    async fn late(&self, _cx: &Cx, _hash: u32) -> Result<()> {
        self.shared.late_starts.fetch_add(1, Ordering::SeqCst);
        Ok(())
    }
}

fn game(shared: Arc<Shared>) -> Builder {
    linkstead::provider("relay").module(move |setup| {
        *shared.calls.lock() = Some(setup.redirect::<Relay>());
        Ok(Relay { calls: setup.redirect::<Relay>(), shared })
    })
}

/// One hanging request overloads the second provider.
///
/// Holds: Z-28.
#[simulated]
async fn call_has_the_level_of_its_request() -> testing::Result {
    let shared = Arc::new(Shared::default());
    let given = shared.clone();
    let cluster = Cluster::builder(move || game(given.clone())).providers(2).start().await?;
    let (caller, callee) = (cluster.provider(0)?, cluster.provider(1)?);
    let ann = cluster.player("ann").await?;
    eventually("the providers are connected", async || Ok(ann.request(Relay::NORMAL, ()).await.is_ok()))
        .await?;
    caller.reader().set_disabled(true, Duration::from_secs(10)).await;
    callee.set_overload(&Overload { in_flight_max: 1, ..Overload::for_shared_machine() }).unwrap();
    let bob = cluster.player("bob").await?;
    let calling = async {
        until(callee, "overloaded", |status| status["overload"] == 2).await;
        let refused = ann.request(Relay::NORMAL, ()).await.unwrap_err();
        assert_eq!(refused.code(), Some(&code::BUSY));
        assert_eq!(callee.status()["counts"]["shed"]["normal"], 1);
        ann.request(Relay::URGENT, ()).await?;
        // A session that is not bound yet reaches the only enabled provider, although it is overloaded.
        let carol = cluster.player("carol").await?;
        carol.request(Relay::URGENT, ()).await?;
        assert_eq!(cluster.provider_of(&carol), Some(1));
        shared.release.notify_one();
        testing::Result::Ok(())
    };
    let (hung, called) = tokio::join!(bob.request(Relay::HANG, ()), calling);
    hung?;
    called
}

/// The caller does not poll the second call again, and so does not cancel it.
#[simulated]
async fn call_does_not_start_after_its_deadline() {
    let shared = Arc::new(Shared::default());
    let (running, _gateway, _linkd) = pair(game(shared.clone()), crate::config()).await;
    let (calls, cx) = (shared.calls.lock().take().unwrap(), running.cx());
    let (mut hold, mut late) = (Box::pin(calls.hold(&cx, 1)), Box::pin(calls.late(&cx, 1)));
    let mut task = Context::from_waker(Waker::noop());
    assert!(hold.as_mut().poll(&mut task).is_pending());
    assert!(late.as_mut().poll(&mut task).is_pending());
    // Sleep: the deadline has to pass.
    tokio::time::sleep(Duration::from_millis(60)).await;
    shared.release.notify_one();
    hold.await.unwrap();
    until(&running, "idle", |status| status["calls_here"] == 0).await;
    assert_eq!(shared.late_starts.load(Ordering::SeqCst), 0);
    assert!(matches!(late.await, Err(Error::Framework { code, .. }) if *code == code::TIMEOUT));
}
