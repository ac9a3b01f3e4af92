//! An HTTP endpoint for events, on loopback.

use axum::response::{IntoResponse, Response};
use parking_lot::Mutex;
use tokio::time::Instant;

use super::*;

/// Returns the response to a body that it refuses.
type Rule = Box<dyn FnMut(&str) -> Option<Response> + Send>;

/// Records the batches. Without a status, it lets the requests wait.
#[derive(Default)]
pub struct Collector {
    pub status: watch::Sender<Option<StatusCode>>,
    pub body_bytes_max: std::sync::OnceLock<usize>,
    rule: Mutex<Option<Rule>>,
    pub received: watch::Sender<Vec<String>>,
    pub accepted: watch::Sender<Vec<String>>,
}

impl Collector {
    pub(super) async fn start(
        status: Option<StatusCode>,
        setting: (&str, &str),
    ) -> testing::Result<(Arc<Self>, World)> {
        let listener = Tcp::listen(([127, 0, 0, 1], 0).into())?;
        let url = format!("http://{}/events?table=game", listener.local_addr()?);
        let collector = Arc::new(Self { status: watch::Sender::new(status), ..Self::default() });
        let served = collector.clone();
        let handler = move |uri: Uri, headers: HeaderMap, body: String| async move {
            assert_eq!(uri.query(), Some("table=game"));
            assert_eq!(
                [&headers["authorization"], &headers["content-type"]],
                ["Bearer key", "application/x-ndjson"]
            );
            if let Some(refusal) = served.rule.lock().as_mut().and_then(|rule| rule(&body)) {
                return refusal;
            }
            if served.body_bytes_max.get().is_some_and(|max| body.len() > *max) {
                return StatusCode::PAYLOAD_TOO_LARGE.into_response();
            }
            let status = *served.status.borrow();
            served.received.send_modify(|batches| batches.push(body.clone()));
            let Some(status) = status else { return std::future::pending().await };
            served.accepted.send_modify(|batches| batches.extend(status.is_success().then_some(body)));
            status.into_response()
        };
        let router = axum::Router::new().route("/events", axum::routing::post(handler));
        tokio::spawn(axum::serve(listener, router).into_future());
        Ok((collector, World::start(&[("url", &url), ("authorization", "Bearer key"), setting]).await?))
    }
}

/// Starts with an empty backlog, so that only one provider sends.
async fn with_rule(rule: Rule) -> testing::Result<(Arc<Collector>, World)> {
    let (collector, world) = Collector::start(Some(StatusCode::OK), ("timeout", "10s")).await?;
    arrived(&collector.accepted, "kit.login", 1).await?;
    *collector.rule.lock() = Some(rule);
    Ok((collector, world))
}

/// Every fourth request starts a pause. A request during a pause fails the test, since it ends all delivery.
#[tokio::test]
async fn limits_on_size_and_rate_lose_no_progress() -> testing::Result {
    let mut requests = 0;
    let mut open_at = Instant::now();
    let rule = move |_: &str| {
        requests += 1;
        if Instant::now() < open_at {
            open_at += DAY;
        } else if requests % 4 == 0 {
            open_at = Instant::now() + Duration::from_secs(1);
        } else {
            return None;
        }
        Some((StatusCode::TOO_MANY_REQUESTS, [("retry-after", "1")]).into_response())
    };
    let (collector, world) = with_rule(Box::new(rule)).await?;
    collector.body_bytes_max.set(2_000).unwrap();

    world.game(0).steps(0..40).await?;
    assert_eq!(numbers(&arrived(&collector.accepted, "step", 40).await?), Vec::from_iter(0..40));
    assert_eq!(collector.accepted.borrow().concat().matches("\"step\"").count(), 40);
    Ok(())
}

/// The endpoint refuses everything until the first event comes alone for the second time, and then only event 7.
#[tokio::test]
async fn event_is_dropped_only_if_others_are_accepted() -> testing::Result {
    let mut attempts = 0;
    let rule = move |body: &str| {
        attempts += u32::from(body.lines().count() == 1 && body.contains(r#""number":0}"#));
        (attempts < 2 || body.contains(r#""number":7}"#)).then(|| StatusCode::BAD_REQUEST.into_response())
    };
    let (collector, world) = with_rule(Box::new(rule)).await?;

    world.game(0).steps(0..20).await?;
    assert_eq!(
        numbers(&arrived(&collector.accepted, "step", 19).await?),
        Vec::from_iter((0..7).chain(8..20))
    );
    Ok(())
}

/// Each event fills a page, so the endpoint refuses more than a whole batch.
#[tokio::test]
async fn batch_of_refused_events_blocks_no_later_one() -> testing::Result {
    let rule = |body: &str| body.contains("outdated").then(|| StatusCode::BAD_REQUEST.into_response());
    let (collector, world) = with_rule(Box::new(rule)).await?;

    let game = world.game(0);
    let names = ["outdated"; 130].into_iter().chain(["step"; 2]);
    let emit = |tx: &mut DbTx, name| {
        game.analytics.emit(tx, &account("ann"), name, json!({ "text": "a".repeat(2_000) }))
    };
    game.db.transact(|tx| tx.each(names.clone(), emit)).await?;
    arrived(&collector.accepted, "step", 2).await.map(drop)
}
