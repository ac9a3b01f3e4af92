//! Additional global-cache shards. Each is a Raft group that manages the slots moved to it. It has its own
//! connection, but uses the session and lease of the first shard.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use base::{Fence, Generation};
use global_cache::slots::{FIRST, Routes};
use net::InOrder;
use net::inbox::SCRATCH_BYTES;
use net::link::{self, Closed, Handler, Link};
use net::outbox::Outbox;
use node::lock::RwLock;
use prost::Message;
use tokio::sync::watch;
use tokio::task::{AbortHandle, spawn_local};
use wire::cache::{self, message};
use wire::code;
use wire::node::{Frame, Meta};

use super::codec;
use super::connection::EARLY_MESSAGES_MAX;
use super::session_task::{OVERDUE, SessionTask};
use crate::global_cache_client::routing::Routing;
use crate::global_cache_client::{FromArbiter, ToArbiter};

/// Timeouts for connecting (including the handshake) and for joining.
const DIAL_TIMEOUT: Duration = Duration::from_secs(1);
const JOIN_TIMEOUT: Duration = Duration::from_secs(3);
/// Heartbeat interval.
const HEARTBEAT_INTERVAL: Duration = Duration::from_millis(500);
/// Delay between connection attempts.
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The known shards and their slots.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Groups {
    pub routes: Routes,
    /// Member addresses of each shard except the first.
    pub places: BTreeMap<String, Vec<String>>,
}

/// Connections to the additional shards.
#[derive(Debug, Default)]
pub(super) struct Shards {
    /// Whether there is more than one shard.
    several: AtomicBool,
    open: RwLock<Open>,
}

#[derive(Debug, Default)]
struct Open {
    routing: Routing,
    links: BTreeMap<String, Link>,
}

impl Shards {
    pub fn is_sharded(&self) -> bool {
        self.several.load(Ordering::Acquire)
    }

    /// Splits the messages by shard, preserving order. `say` gets no link for the first shard.
    pub fn split(&self, messages: &mut Vec<ToArbiter>, say: impl Fn(Option<&Link>, &mut Vec<ToArbiter>)) {
        let open = self.open.read();
        let mut split: BTreeMap<&str, Vec<ToArbiter>> = BTreeMap::new();
        for message in messages.drain(..) {
            split.entry(open.routing.group(&message)).or_default().push(message);
        }
        for (group, mut messages) in split {
            match open.links.get(group) {
                Some(link) => say(Some(link), &mut messages),
                None if group == FIRST => say(None, &mut messages),
                // Resent once there is a connection.
                None => super::lost("no_session", messages.len()),
            }
        }
    }

    pub fn flush(&self, flush: fn(&Outbox)) {
        if self.is_sharded() {
            self.open.read().links.values().for_each(|link| flush(&link.outbox));
        }
    }

    /// See [`Routing::heard`].
    pub fn learn(&self, group: &str, received: &[FromArbiter]) {
        let has_news = |open: &Open| received.iter().any(|received| open.routing.is_news(group, received));
        if self.is_sharded() && has_news(&self.open.read()) {
            let mut open = self.open.write();
            received.iter().for_each(|received| open.routing.heard(group, received));
        }
    }

    fn know(&self, groups: &Groups) {
        let mut open = self.open.write();
        open.links.retain(|group, _| groups.places.contains_key(group));
        self.several.store(!groups.places.is_empty(), Ordering::Release);
        open.routing.listed(&groups.routes);
        open.routing.retain(|group| group == FIRST || groups.places.contains_key(group));
    }
}

/// Aborts a connection task on drop.
struct ConnectionTask(AbortHandle);

impl Drop for ConnectionTask {
    fn drop(&mut self) {
        self.0.abort();
    }
}

impl SessionTask {
    /// Maintains a connection to each additional shard while it is listed.
    pub async fn shards(self: &Rc<Self>, mut known: watch::Receiver<Arc<Groups>>) {
        let mut lines: BTreeMap<String, ConnectionTask> = BTreeMap::new();
        loop {
            let groups = known.borrow_and_update().clone();
            self.shared.shards.know(&groups);
            lines.retain(|group, _| groups.places.contains_key(group));
            for group in groups.places.keys().filter(|group| !lines.contains_key(*group)).collect::<Vec<_>>()
            {
                let line = self.clone().line(group.clone(), known.clone());
                lines.insert(group.clone(), ConnectionTask(spawn_local(line).abort_handle()));
            }
            if known.changed().in_order().await.is_err() {
                // No more updates will come; keep the current shard list.
                std::future::pending::<()>().await;
            }
        }
    }

    async fn line(self: Rc<Self>, group: String, known: watch::Receiver<Arc<Groups>>) {
        let (mut session, mut redirect) = (self.session_changes(), None);
        for turn in 0.. {
            let Ok(Some(fence)) = session.wait_for(Option::is_some).in_order().await.map(|fence| *fence)
            else {
                return;
            };
            let listed = || {
                let places = known.borrow().places.get(&group).cloned().unwrap_or_default();
                (!places.is_empty()).then(|| places[turn % places.len()].clone())
            };
            if let Some(address) = redirect.take().or_else(listed) {
                let over = session.wait_for(|now| *now != Some(fence)).in_order();
                redirect = tokio::select! {
                    biased;
                    _ = over => None,
                    redirect = self.join(&address, &group, fence) => redirect,
                };
                self.shared.shards.open.write().links.remove(&group);
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    }

    /// Runs one connection. Returns the leader's address if redirected.
    async fn join(self: &Rc<Self>, address: &str, group: &str, fence: Fence) -> Option<String> {
        let dialled = tokio::time::timeout(DIAL_TIMEOUT, self.dial(address)).await;
        let (stream, peer) = match dialled {
            Ok(Ok(greeted)) => greeted,
            Ok(Err(error)) => {
                tracing::debug!(%address, %error, group, "failed to connect to a global-cache shard; retrying");
                return None;
            }
            Err(_) => return None,
        };
        let (mut read, write) = tokio::io::split(stream);
        let link = Link::new(peer, Generation(0), write);
        let receiver = Rc::new(ShardReceiver {
            task: self.clone(),
            fence,
            group: group.to_owned(),
            joined: Cell::default(),
            heard: RefCell::default(),
        });
        let mut inbound = Inbound(receiver.clone());
        let joining = async {
            let join = message::Join { epoch: fence.epoch.0, session: fence.session };
            let body = [join.encode_to_vec(), self.listing(&link.peer)].concat();
            match link.call_for_bytes(Meta::notice(cache::JOIN), &[], &body, JOIN_TIMEOUT).await {
                Ok(_) => {
                    tracing::info!(arbiter = %link.peer.node, group, "joined a global-cache shard");
                    self.shared.shards.open.write().links.insert(group.to_owned(), link.clone());
                    self.listener.resumed();
                    receiver.joined.set(true);
                    receiver.deliver();
                    heartbeat(&link).await;
                }
                Err(error) => {
                    tracing::debug!(%error, group, "failed to join a global-cache shard; retrying");
                }
            }
        };
        let mut scratch = vec![0; SCRATCH_BYTES];
        let closed = tokio::select! {
            biased;
            closed = link::serve(&link, &mut read, &mut scratch, &mut inbound) => closed,
            () = joining => Closed::Silent,
        };
        link.outbox.abandon();
        match closed {
            Closed::Goodbye(refusal) if refusal.code == code::NOT_LEADER.number => {
                Some(refusal.text).filter(|address| !address.is_empty())
            }
            closed => {
                tracing::info!(%closed, group, "connection to a global-cache shard closed");
                None
            }
        }
    }
}

/// Sends heartbeats until one fails. Additional shards have no lease, so nothing else would detect a frozen
/// or lost leader.
async fn heartbeat(link: &Link) {
    while link.call::<message::Done>(cache::RENEW, &message::Done {}, OVERDUE).await.is_ok() {
        tokio::time::sleep(HEARTBEAT_INTERVAL).await;
    }
}

/// Receives the messages of one shard connection.
struct ShardReceiver {
    task: Rc<SessionTask>,
    fence: Fence,
    group: String,
    /// Whether the join has completed. Messages are buffered until then, since replies to them would be
    /// dropped.
    joined: Cell<bool>,
    heard: RefCell<codec::Received>,
}

impl ShardReceiver {
    fn deliver(&self) {
        if !self.joined.get() {
            return;
        }
        let mut received = self.heard.take();
        // Messages for an ended session must not reach the next one.
        if !received.messages.is_empty() && self.task.holds(self.fence) {
            self.task.shared.shards.learn(&self.group, &received.messages);
            received.deliver(&*self.task.listener);
        }
        received.clear();
        self.heard.replace(received);
    }
}

struct Inbound(Rc<ShardReceiver>);

impl Handler for Inbound {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        let mut received = self.0.heard.borrow_mut();
        if received.messages.len() >= EARLY_MESSAGES_MAX {
            let text = "too many undelivered messages for one session".to_owned();
            return Err(Closed::Refused { code: &code::LIMIT, text });
        }
        codec::read(&frame, &mut received)
    }

    fn batch_end(&mut self) {
        self.0.deliver();
    }
}

#[cfg(test)]
mod tests {
    use base::Span;

    use super::*;
    use crate::global_cache_client::Mode;

    #[test]
    fn late_reduce_route_is_dropped_with_its_shard() {
        let shards = Shards::default();
        let list = |names: &[&str]| {
            let places = names.iter().map(|name| ((*name).to_owned(), Vec::new())).collect();
            shards.know(&Groups { places, ..Groups::default() });
        };
        let message = ToArbiter::Reduced { record: 7, seq: 1, to: Mode::Invalid, flushed: 0 };
        list(&["b", "c"]);
        shards
            .learn("b", &[FromArbiter::Reduce { record: 7, seq: 1, to: Mode::Invalid, within: Span::ZERO }]);
        assert_eq!(shards.open.read().routing.group(&message), "b");
        list(&["c"]);
        assert_eq!(shards.open.read().routing.group(&message), FIRST);
    }
}
