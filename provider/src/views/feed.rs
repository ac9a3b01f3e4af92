//! Evaluates a shared view once for all subscribers with the same arguments. It authorises none of them.

use std::collections::HashMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use bytes::Bytes;
use net::InOrder;
use node::lock::Mutex;
use tokio::sync::{Notify, watch};
use tokio::task::AbortHandle;

use super::group::Group;
use super::updates::Value;
use super::view::{Compute, Reads, View};
use crate::gateway::connection::Conn;
use crate::shared::common::Common;
use crate::shared::error::Result;
use crate::shared::lock_order;

/// The feeds of one view, by arguments. Each ends with its last subscriber.
#[derive(Default)]
pub(crate) struct Feeds(Mutex<HashMap<Bytes, Weak<Feed>>, { lock_order::FEEDS }>);

/// The result of one evaluation.
pub(super) struct Snapshot {
    /// Counts the feed's evaluations from 1.
    number: u64,
    pub value: Result<Arc<Value>>,
    reads: Reads,
}

pub(super) type Snapshots = watch::Receiver<Option<Arc<Snapshot>>>;

/// The subscribers' handle of a feed's task.
pub(super) struct Feed {
    feeds: Arc<Feeds>,
    arguments: Bytes,
    state: Arc<State>,
    groups: Mutex<Vec<Weak<Group>>, { lock_order::FEEDS }>,
    task: AbortHandle,
}

#[derive(Default)]
struct State {
    /// The number of evaluations that have begun.
    begun: AtomicU64,
    latest: watch::Sender<Option<Arc<Snapshot>>>,
    /// Requests an evaluation although no record has changed.
    refresh: Notify,
}

impl Feeds {
    /// Returns the feed for these arguments, and starts it if necessary.
    pub(super) fn join(
        self: &Arc<Self>,
        view: &Arc<View>,
        common: &Arc<Common>,
        arguments: &Bytes,
    ) -> Arc<Feed> {
        let mut feeds = self.0.lock();
        if let Some(feed) = feeds.get(arguments).and_then(Weak::upgrade) {
            return feed;
        }
        let state = Arc::<State>::default();
        let task =
            common.pool().spawn(publish(state.clone(), view.clone(), common.clone(), arguments.clone()));
        let feed = Feed {
            feeds: self.clone(),
            arguments: arguments.clone(),
            state,
            groups: Mutex::default(),
            task: task.abort_handle(),
        };
        let feed = Arc::new(feed);
        feeds.insert(arguments.clone(), Arc::downgrade(&feed));
        feed
    }
}

impl Feed {
    /// Returns the group of a connection's subscribers, and starts it if necessary.
    pub fn group(&self, conn: &Arc<Conn>) -> Arc<Group> {
        let mut groups = self.groups.lock();
        groups.retain(|group| group.strong_count() > 0);
        if let Some(group) = groups.iter().filter_map(Weak::upgrade).find(|group| group.is_for(conn)) {
            return group;
        }

        let group = Group::start(conn, self.state.latest.subscribe());
        groups.push(Arc::downgrade(&group));
        group
    }

    /// Waits until the latest snapshot includes every commit before this call, and returns the receiver of that one
    /// and all later ones. The client may have seen those commits at another provider.
    pub async fn current(&self) -> Snapshots {
        let begun = self.state.begun.load(Ordering::SeqCst);
        let mut snapshots = self.state.latest.subscribe();
        loop {
            let latest = snapshots.borrow_and_update().clone();
            if let Some(snapshot) = latest {
                match &snapshot.reads.watch {
                    _ if snapshot.number > begun => return snapshots,
                    Some(watch) if watch.is_current() => return snapshots,
                    // The next evaluation is already due.
                    Some(watch) if watch.invalidation().is_some() => {}
                    _ => self.state.refresh.notify_one(),
                }
            }
            // The sender is a part of this feed, so it is still there.
            let _ = snapshots.changed().in_order().await;
        }
    }
}

impl Drop for Feed {
    fn drop(&mut self) {
        self.task.abort();
        let mut feeds = self.feeds.0.lock();
        // A new feed may have replaced this one.
        if feeds.get(&self.arguments).is_some_and(|feed| feed.strong_count() == 0) {
            feeds.remove(&self.arguments);
        }
    }
}

async fn publish(state: Arc<State>, view: Arc<View>, common: Arc<Common>, arguments: Bytes) {
    let Compute::Shared(compute) = &view.compute else { return };
    let mut previous = Arc::new(Value::default());
    loop {
        let number = state.begun.fetch_add(1, Ordering::SeqCst) + 1;
        let (bytes, reads) = view.value(&common, &|tx| compute(tx, &arguments)).await;
        let value = bytes.map(|bytes| {
            if bytes != previous.bytes {
                previous = Arc::new(Value::after(&previous.bytes, bytes));
            }
            previous.clone()
        });
        state.latest.send_replace(Some(Arc::new(Snapshot { number, value, reads: reads.clone() })));
        tokio::select! {
            biased;
            () = reads.outdated(&common) => {}
            () = state.refresh.notified() => reads.next_period(&common).await,
        }
    }
}
