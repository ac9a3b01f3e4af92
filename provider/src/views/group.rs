//! Sends the values of a feed to the subscribers of one linkd from one task. Those that are in step get the same update,
//! which is encoded and sent once. A subscriber that must wait for its client returns to its own task.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use net::InOrder;
use node::lock::Mutex;
use tokio::sync::{Notify, oneshot};
use tokio::task::AbortHandle;

use super::feed::Snapshots;
use super::updates::{self, Updates, Value};
use crate::gateway::connection::Conn;

/// The longest time that a member stays after its end. Each search looks through all members.
const PRUNE_INTERVAL: Duration = Duration::from_secs(1);

/// The subscribers' handle of a group's task.
pub(super) struct Group {
    state: Arc<State>,
    task: AbortHandle,
}

struct State {
    conn: Arc<Conn>,
    /// The members that the task has yet to take.
    arrivals: Mutex<Vec<Member>>,
    changed: Notify,
}

struct Member {
    updates: Updates,
    /// Returns `updates` to the subscription's task. It is closed once the subscription has ended.
    back: oneshot::Sender<Updates>,
}

/// Makes the task drop the members that have ended, since each holds its session.
struct Departure<'a>(&'a State);

impl Drop for Departure<'_> {
    fn drop(&mut self) {
        self.0.changed.notify_one();
    }
}

impl Drop for Group {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl Group {
    pub fn start(conn: &Arc<Conn>, snapshots: Snapshots) -> Arc<Self> {
        let state =
            Arc::new(State { conn: conn.clone(), arrivals: Mutex::default(), changed: Notify::new() });
        let task = conn.pool().spawn(run(state.clone(), snapshots)).abort_handle();
        Arc::new(Self { state, task })
    }

    pub fn is_for(&self, conn: &Arc<Conn>) -> bool {
        Arc::ptr_eq(&self.state.conn, conn)
    }

    /// Sends a subscription's updates, until the client is behind or the view has failed.
    pub async fn serve(&self, updates: Updates) -> Updates {
        let (back, returned) = oneshot::channel();
        self.state.arrivals.lock().push(Member { updates, back });
        self.state.changed.notify_one();

        let _departure = Departure(&self.state);
        match returned.await {
            Ok(updates) => updates,
            // The subscription has ended, or the pool is stopping.
            Err(_) => std::future::pending().await,
        }
    }
}

impl Member {
    fn has_ended(&self) -> bool {
        self.back.is_closed() || self.updates.has_ended()
    }

    fn leave(self) {
        // The subscription may have ended.
        let _ = self.back.send(self.updates);
    }
}

async fn run(state: Arc<State>, mut snapshots: Snapshots) {
    let mut members = Vec::<Member>::new();
    let mut prune_at = None;
    loop {
        // Arrivals are taken first, so that none has had a later value than this one.
        let mut due = std::mem::take(&mut *state.arrivals.lock());
        let (has_changed, latest) = {
            let snapshot = snapshots.borrow_and_update();
            (snapshot.has_changed(), snapshot.as_ref().map(|snapshot| snapshot.value.clone()))
        };
        if has_changed {
            due.append(&mut members);
        }
        match latest {
            Some(Ok(value)) => members.append(&mut send(&state.conn, due, value, &snapshots).await),
            _ => due.into_iter().for_each(Member::leave),
        }

        let prune = async {
            match prune_at {
                Some(at) => tokio::time::sleep_until(at).await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            biased;
            () = prune => {
                members.retain(|member| !member.has_ended());
                prune_at = None;
            }
            () = state.changed.notified() => {
                prune_at.get_or_insert(tokio::time::Instant::now() + PRUNE_INTERVAL);
            }
            changed = snapshots.changed().in_order() => {
                if changed.is_err() {
                    return;
                }
                snapshots.mark_changed();
            }
        }
    }
}

/// Gives each member that lacks `value` one turn, and returns those that stay in the group.
///
/// A round over many members can outlast several values. They keep their order, and each batch takes the latest value,
/// so that a write reaches all of them within the time of one round.
async fn send(
    conn: &Conn,
    members: Vec<Member>,
    mut value: Arc<Value>,
    snapshots: &Snapshots,
) -> Vec<Member> {
    let mut staying = Vec::with_capacity(members.len());
    let mut positions = BTreeMap::new();
    let mut steps = BTreeMap::<usize, VecDeque<Member>>::new();
    for (position, member) in members.into_iter().enumerate() {
        match &member.updates {
            updates if !updates.is_new(&value.bytes) => staying.push(member),
            updates if updates.is_ready() => {
                let first = *positions.entry(updates.step(&value)).or_insert(position);
                steps.entry(first).or_default().push_back(member);
            }
            _ => member.leave(),
        }
    }

    for mut in_step in steps.into_values() {
        while let Some(first) = in_step.front() {
            let mut slots = vec![first.updates.reserve(conn).await];
            slots.extend(std::iter::from_fn(|| conn.window.try_reserve()).take(in_step.len() - 1));

            // The snapshot stays unseen, so the next round serves the earlier batches, or reports an error.
            if let Some(Ok(latest)) = snapshots.borrow().as_ref().map(|snapshot| &snapshot.value) {
                value = latest.clone();
            }
            if !first.updates.is_new(&value.bytes) {
                staying.extend(in_step);
                break;
            }

            let mut batch: Vec<_> =
                in_step.drain(..slots.len()).filter(|member| !member.has_ended()).collect();
            let all = batch.iter_mut().map(|member| &mut member.updates).collect();
            updates::send_in_step(all, &value).await;
            slots.into_iter().take(batch.len()).for_each(|slot| slot.consume());
            staying.append(&mut batch);
        }
    }
    staying
}
