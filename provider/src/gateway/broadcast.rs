//! Broadcasts: one frame per linkd worker, which delivers it to its clients in batches.

use std::sync::Arc;
use std::time::Duration;

use base::{AppVersion, NodeId};
use bytes::BytesMut;
use wire::Level;
use wire::link::{self, message};
use wire::node::Meta;

use super::connection::Conn;
use super::send;
use super::state::Gateways;
use crate::shared::error::Error;
use crate::shared::metrics::Drop;

/// How long a worker may take to deliver a broadcast to all its clients.
const TIMEOUT: Duration = Duration::from_secs(10);

/// Which clients a broadcast is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Audience {
    /// All clients.
    #[default]
    Everybody,
    /// Clients with the same major version as this provider, and clients that send no version.
    SameVersion,
}

/// The outcome of a broadcast.
#[derive(Debug, Clone, Default)]
pub struct BroadcastReport {
    /// Sessions it was queued for.
    pub sent: u64,
    /// Sessions that were skipped because their linkd exceeded its egress limit.
    pub shed: u64,
    /// Linkd workers that failed, and why: `LIMIT` (too large), `BUSY` (too many concurrent broadcasts),
    /// `TIMEOUT` or `UNAVAILABLE` (some of their clients may have received it).
    pub failed: Vec<(NodeId, Error)>,
}

impl Audience {
    fn version(self, gateways: &Gateways) -> AppVersion {
        match self {
            Audience::Everybody => AppVersion(0),
            Audience::SameVersion => gateways.common.config.version(),
        }
    }
}

/// Sends without waiting. Returns the number of workers it was queued for.
pub(crate) fn cast(gateways: &Gateways, audience: Audience, level: Level, frame: &[u8]) -> usize {
    let version = audience.version(gateways);
    let sent = |conn: &Arc<Conn>| match send::to_all(conn, version, level, frame) {
        Ok(()) => true,
        Err(_) => {
            gateways.common.metrics.dropped(Drop::PushFull);
            false
        }
    };
    gateways.conns.announced().iter().filter(|conn| sent(conn)).count()
}

/// Sends and waits for every worker's result.
pub(crate) async fn count(
    gateways: &Arc<Gateways>,
    audience: Audience,
    level: Level,
    frame: BytesMut,
) -> BroadcastReport {
    let (version, frame) = (audience.version(gateways), frame.freeze());
    let (mut reached, mut asked) = (BroadcastReport::default(), Vec::new());
    for conn in gateways.conns.announced() {
        let (node, frame) = (conn.link.peer.node.clone(), frame.clone());
        let meta = Meta::notice(link::BROADCAST).at(level);
        let asking = async move {
            let head = version.0.to_le_bytes();
            conn.link.call_with::<message::BroadcastResult>(meta, &head, &frame, TIMEOUT).await
        };
        asked.push((node, gateways.common.spawn(asking)));
    }
    for (node, answer) in asked {
        match answer.await {
            Ok(Ok(message::BroadcastResult { sent, shed })) => {
                reached.sent += sent;
                reached.shed += shed;
            }
            Ok(Err(error)) => reached.failed.push((node, error.into())),
            Err(_) => {
                let text = "the provider stopped before the linkd responded";
                reached.failed.push((node, Error::framework(&wire::code::SHUTTING_DOWN, text)));
            }
        }
    }
    reached
}
