//! An HTTP endpoint for events, on loopback.

use super::*;

/// Records the batches. Without a status, it lets the requests wait.
#[derive(Default)]
pub struct Collector {
    pub status: watch::Sender<Option<StatusCode>>,
    pub body_bytes_max: std::sync::OnceLock<usize>,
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
            if served.body_bytes_max.get().is_some_and(|max| body.len() > *max) {
                return StatusCode::PAYLOAD_TOO_LARGE;
            }
            let status = *served.status.borrow();
            served.received.send_modify(|batches| batches.push(body.clone()));
            let Some(status) = status else { return std::future::pending().await };
            served.accepted.send_modify(|batches| batches.extend(status.is_success().then_some(body)));
            status
        };
        let router = axum::Router::new().route("/events", axum::routing::post(handler));
        tokio::spawn(axum::serve(listener, router).into_future());
        Ok((collector, World::start(&[("url", &url), ("authorization", "Bearer key"), setting]).await?))
    }
}
