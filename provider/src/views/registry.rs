//! The subscriptions of one session. They are a part of its data, so they end with it.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use node::lock::Mutex;
use tokio::sync::watch;
use tokio::task::AbortHandle;
use wire::code;

use super::subscription::Subscription;
use super::updates::{Updates, send_end};
use super::view::View;
use crate::gateway::session::Session;
use crate::shared::error::{Error, Result};
use crate::shared::lock_order;

/// The most subscriptions of one session at one provider.
const SUBSCRIPTIONS_MAX: usize = 64;

/// A session's subscriptions, by the client's numbers.
pub(crate) struct Registry {
    session: Arc<Session>,
    entries: Mutex<BTreeMap<u64, Entry>, { lock_order::SESSION_TASKS }>,
}

/// Stops a subscription's task when it is dropped.
struct Entry {
    view: Arc<View>,
    acknowledged: watch::Sender<u64>,
    task: AbortHandle,
}

impl Drop for Entry {
    fn drop(&mut self) {
        self.task.abort();
        self.view.metrics.subscriptions.decrement(1);
    }
}

impl Registry {
    /// Starts a subscription. It replaces one with the same number.
    pub fn subscribe(number: u64, subscription: Subscription) -> Result<()> {
        let session = subscription.session.clone();
        let view = subscription.view.clone();
        let new = Arc::new(Self { session: session.clone(), entries: Mutex::default() });
        let registry = session.data.get_or_insert(&new).ok_or_else(session_has_left)?;
        let mut entries = registry.entries.lock();
        if entries.len() >= SUBSCRIPTIONS_MAX && !entries.contains_key(&number) {
            let text = format!("a session has at most {SUBSCRIPTIONS_MAX} subscriptions");
            return Err(Error::framework(&code::LIMIT, text));
        }
        let (acknowledged, receiver) = watch::channel(0);
        let updates = Updates::new(session.clone(), view.clone(), number, receiver);
        let serve = Box::pin(serve(Arc::downgrade(&registry), number, subscription, updates));
        // A shutdown does not wait for the task.
        let task = session.conn.pool().spawn(session.conn.scope(session.sid).around(serve));
        view.metrics.subscriptions.increment(1);
        entries.insert(number, Entry { view, acknowledged, task: task.abort_handle() });
        Ok(())
    }

    /// Fails if the subscription is at another provider, which makes the client subscribe here.
    pub fn acknowledge(session: &Session, number: u64, sequence: u64) -> Result<()> {
        let unknown = || Error::framework(&code::UNAVAILABLE, "the subscription is not at this provider");
        let registry = session.data.get::<Self>().ok_or_else(unknown)?;
        let entries = registry.entries.lock();
        let entry = entries.get(&number).ok_or_else(unknown)?;
        entry.acknowledged.send_modify(|acknowledged| *acknowledged = sequence.max(*acknowledged));
        Ok(())
    }

    pub fn unsubscribe(session: &Session, number: u64) {
        if let Some(registry) = session.data.get::<Self>() {
            registry.entries.lock().remove(&number);
        }
    }
}

impl Drop for Registry {
    /// A client whose session moves to another provider gets no report from the linkd.
    fn drop(&mut self) {
        if self.session.end() == Some(code::UNAVAILABLE.number) {
            for (number, entry) in self.entries.get_mut() {
                send_end(&self.session, &entry.view, *number, &session_has_left());
            }
        }
    }
}

async fn serve(registry: Weak<Registry>, number: u64, subscription: Subscription, updates: Updates) {
    let error = subscription.run(updates).await;
    let Subscription { session, view, .. } = &subscription;
    view.metrics.errors.increment(1);
    match &error {
        // The client is referred to this log.
        Error::Framework { code, text } if code.number == code::EXCEPTION.number => {
            tracing::warn!(
                view = view.protocol.name,
                "view failed: {text}; ending the subscription with EXCEPTION"
            );
        }
        _ => tracing::debug!(view = view.protocol.name, %error, "subscription ended"),
    }
    let Some(registry) = registry.upgrade() else { return };
    let mut entries = registry.entries.lock();
    if entries.get(&number).is_some_and(|entry| entry.task.id() == tokio::task::id()) {
        // Under the lock, so that Ended precedes the refusal of an Acknowledge.
        send_end(session, view, number, &error);
        entries.remove(&number);
    }
}

fn session_has_left() -> Error {
    Error::framework(&code::UNAVAILABLE, "the session has left this provider")
}
