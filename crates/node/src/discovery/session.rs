//! One session with the service manager: hello, then an event loop. It is independent of the transport:
//! `dial` passes it tonic's stream, and tests pass channels.

mod admission;
mod reports;

use std::collections::BTreeSet;
use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use base::{Epoch, NodeId};
use tokio::sync::mpsc;
use tokio::time::{Instant, Interval, MissedTickBehavior};
use tokio_stream::{Stream, StreamExt};
use wire::Code;
use wire::directory::{self as msg, from_directory::Kind as From, to_directory::Kind as To};

use super::error::JoinError;
use super::ids::IdsError;
use super::service::Instance;
use super::view::{Action, Event, Key};
use super::{Directory, Shared};
use admission::{admission, refusal};

/// The session protocol version of this release.
pub const PROTO: u32 = 1;
/// Timeout for admission. The service manager probes the holder of a duplicate node id for at most 1 s.
const ADMISSION_TIMEOUT: Duration = Duration::from_secs(5);
/// With several service managers, one that does not reply for this long is abandoned for the next, regardless
/// of the lease.
const OVERDUE: Duration = Duration::from_secs(2);
/// Bounds for the heartbeat interval and lease that a service manager may set. A lease may always last three heartbeats.
const HEARTBEAT_RANGE: (Duration, Duration) = (Duration::from_millis(10), Duration::from_secs(60));

/// Why a session ended.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum End {
    #[error("this node left the cluster")]
    Left,
    #[error("the session with the service manager closed: {0}")]
    Closed(String),
    #[error("timed out after {0:?} without a message from the service manager")]
    Silent(Duration),
    #[error("the service manager sent an unexpected message: {0}")]
    OutOfOrder(&'static str),
    /// Refused before admission, or evicted after it.
    #[error("{0}")]
    Refused(JoinError),
    /// This service manager is a follower; the leader's address, if known.
    #[error("another service manager is the leader{}", .0.as_ref().map_or(String::new(), |at| format!(", at {at}")))]
    Elsewhere(Option<String>),
}

/// Runs one session until it ends. `to` is bounded: a service manager that does not read for one lease counts
/// as unresponsive.
pub async fn session<S, E>(client: &Directory, mut from: S, to: mpsc::Sender<msg::ToDirectory>) -> End
where
    S: Stream<Item = Result<msg::FromDirectory, E>> + Unpin,
    E: Display,
{
    let shared = &client.shared;
    let welcome = tokio::select! {
        biased;
        () = shared.leave.cancelled() => return End::Left,
        welcome = admission(shared, &mut from, &to) => match welcome {
            Ok(welcome) => welcome,
            Err(end) => return end,
        },
    };
    tracing::info!(node = %shared.join.node, epoch = welcome.epoch, warming = welcome.warming, "connected to the service manager");
    let mut session = Session::begin(shared.clone(), to, &welcome);
    session.run(from).await
}

/// An admitted session.
struct Session {
    shared: Arc<Shared>,
    to: mpsc::Sender<msg::ToDirectory>,
    ttl: Duration,
    beat: Interval,
    heartbeats: u64,
    last_received: Instant,
    /// When the oldest request since the last received message was sent.
    pending: Option<Instant>,
    /// The last `DesiredState::seq` sent.
    registered: u64,
    /// How many of `DesiredState::names` the view knows.
    followed: usize,
    /// Progress of the claim replay; `None` once it is complete.
    replaying: Option<Replay>,
    /// The names that this session observes.
    observed: BTreeSet<String>,
    /// The versions of this node's load and offline ids that this session has sent.
    loads_sent: u64,
    offline_ids_sent: u64,
}

/// Progress of the claim replay.
#[derive(Default)]
struct Replay {
    last: Option<Arc<str>>,
    /// The heartbeat whose reply confirms the current batch. A new claim thus waits for one batch at most,
    /// not for the whole replay.
    until: Option<u64>,
}

/// Updates the handle however the session ends, including by being dropped.
impl Drop for Session {
    fn drop(&mut self) {
        self.shared.claims.lock().close();
        self.shared.ids.lock().close(|| Err(IdsError::Unknown));
        self.shared.state.send_modify(|state| state.connected = false);
    }
}

impl Session {
    fn begin(shared: Arc<Shared>, to: mpsc::Sender<msg::ToDirectory>, welcome: &msg::Welcome) -> Self {
        let given = Epoch(welcome.epoch);
        let millis = |ms: u32| Duration::from_millis(ms.into());
        let every = millis(welcome.heartbeat_ms).clamp(HEARTBEAT_RANGE.0, HEARTBEAT_RANGE.1);
        let mut beat = tokio::time::interval_at(Instant::now() + every, every);
        beat.set_missed_tick_behavior(MissedTickBehavior::Delay);
        // Watchers of the state read the epoch, so the epoch is set first.
        shared.claims.lock().open();
        shared.ids.lock().open();
        if shared.epoch.send_if_modified(|epoch| std::mem::replace(epoch, given) != given) {
            shared.claims.lock().start_over();
        }
        shared.state.send_modify(|state| {
            state.connected = true;
            state.admitted += 1;
            state.identity = super::Identity { number: welcome.identity, is_lasting: welcome.is_lasting };
            state.warming = welcome.warming;
        });
        let ttl = millis(welcome.ttl_ms).clamp(every, HEARTBEAT_RANGE.1.max(every * 3));
        let followed = shared.known.lock().view.followed();
        let (last_received, replaying) = (Instant::now(), Some(Replay::default()));
        shared.takeovers.lock().open();
        let observed = BTreeSet::new();
        let (registered, loads_sent, offline_ids_sent) = (0, 0, 0);
        Self {
            shared,
            to,
            ttl,
            beat,
            heartbeats: 0,
            last_received,
            pending: None,
            registered,
            followed,
            replaying,
            observed,
            loads_sent,
            offline_ids_sent,
        }
    }

    async fn run<S, E>(&mut self, mut from: S) -> End
    where
        S: Stream<Item = Result<msg::FromDirectory, E>> + Unpin,
        E: Display,
    {
        let shared = self.shared.clone();
        let mut next = self.replay().await;
        while next.is_ok() {
            let patience = self.patience();
            next = tokio::select! {
                biased;
                () = shared.leave.cancelled() => {
                    // The stream ends when the service manager has processed the Bye.
                    let sent = self.send(To::Bye(msg::Bye {})).await;
                    let closed = async { while let Some(Ok(_)) = from.next().await {} };
                    let _ = tokio::time::timeout(ADMISSION_TIMEOUT, closed).await;
                    Err(sent.err().unwrap_or(End::Left))
                }
                _ = self.beat.tick() => {
                    self.heartbeats += 1;
                    self.send(To::Heartbeat(msg::Heartbeat { seq: self.heartbeats })).await
                }
                () = shared.changed.notified() => self.sync().await,
                // After the heartbeat, so that a flood of changes cannot make this node look dead; before the
                // timeout.
                message = from.next() => match message {
                    Some(Ok(message)) => {
                        (self.last_received, self.pending) = (Instant::now(), None);
                        self.take(message).await
                    }
                    Some(Err(error)) => Err(End::Closed(error.to_string())),
                    None => Err(End::Closed("the stream ended".to_owned())),
                },
                // After all other work, so that a hundred thousand claims delay neither heartbeats nor
                // replies.
                () = std::future::ready(()), if self.may_replay() => self.replay_claims().await,
                silent = silence(patience) => Err(End::Silent(silent)),
            };
        }
        next.err().unwrap_or(End::Left)
    }

    /// Returns the deadline for the next message from the service manager, and the timeout behind it.
    fn patience(&self) -> (Instant, Duration) {
        let lease = (self.last_received + self.ttl, self.ttl);
        let overdue = self.pending.filter(|_| self.shared.join.directory.len() > 1);
        overdue.map_or(lease, |pending| lease.min((pending + OVERDUE, OVERDUE)))
    }

    async fn take(&mut self, message: msg::FromDirectory) -> Result<(), End> {
        match message.kind {
            Some(From::Snapshot(snapshot)) if snapshot.code != 0 => {
                let (name, code) = (&snapshot.name, code_name(snapshot.code));
                tracing::error!(%name, code, text = %snapshot.text, "the service manager rejected a subscription; no updates will arrive for this name");
                metrics::counter!("linkstead_node_directory_refusals_total", "what" => "subscribe")
                    .increment(1);
                Ok(())
            }
            Some(From::Snapshot(snapshot)) => {
                let msg::Snapshot { name, revision, warming, more, instances, .. } = snapshot;
                let instances = instances.into_iter().filter_map(Instance::from_wire).collect();
                self.feed(Event::Snapshot { name, revision, warming, instances, more }).await
            }
            Some(From::Delta(delta)) => {
                let msg::Delta { name, previous, revision, added, removed } = delta;
                let added = added.into_iter().filter_map(Instance::from_wire).collect();
                let removed = removed.into_iter().filter_map(key).collect();
                self.feed(Event::Delta { name, previous, revision, added, removed }).await
            }
            Some(From::Warm(_)) => {
                self.shared.state.send_modify(|state| state.warming = false);
                self.feed(Event::Warm).await
            }
            Some(From::Ping(ping)) => self.send(To::Pong(msg::Pong { nonce: ping.nonce })).await,
            Some(From::Registered(answer)) => {
                if answer.code != 0 {
                    let code = code_name(answer.code);
                    tracing::error!(seq = answer.seq, code, text = %answer.text, "the service manager rejected this node's services; the previous set stays registered");
                    metrics::counter!("linkstead_node_directory_refusals_total", "what" => "register")
                        .increment(1);
                }
                Ok(())
            }
            Some(From::Refused(refused)) => Err(refusal(&self.shared, refused)),
            Some(From::Welcome(_)) => Err(End::OutOfOrder("a second welcome")),
            Some(From::Claimed(claimed)) => {
                self.shared.claims.lock().answered(self.shared.clock.now(), claimed);
                Ok(())
            }
            Some(From::AllocatedIds(answer)) => {
                self.shared.ids.lock().take(answer);
                Ok(())
            }
            Some(From::Loads(loads)) => {
                self.shared.loads.lock().take(loads);
                Ok(())
            }
            Some(From::Offline(question)) => {
                self.shared.offer_takeover(question);
                Ok(())
            }
            Some(From::Unreachable(unreachable)) => {
                reports::log_reachability(&unreachable);
                Ok(())
            }
            Some(From::Heartbeat(beat)) => {
                if let Some(replay) = &mut self.replaying {
                    replay.until.take_if(|until| *until <= beat.seq);
                }
                Ok(())
            }
            // A newer service manager may send unknown messages.
            None => Ok(()),
        }
    }

    /// Resends this node's state. Services go first, so that they are missing as briefly as possible.
    async fn replay(&mut self) -> Result<(), End> {
        self.register().await?;
        self.feed(Event::Connected).await?;
        self.follow().await?;
        self.send_reports().await
    }

    /// Sends the handle's changes since the last call.
    async fn sync(&mut self) -> Result<(), End> {
        self.register().await?;
        self.follow().await?;
        self.send_reports().await?;
        while let Some(claim) = self.next_claim() {
            self.send(To::Claim(claim)).await?;
        }
        while let Some(ids) = self.next_ids() {
            self.send(To::AllocateIds(ids)).await?;
        }
        Ok(())
    }

    fn may_replay(&self) -> bool {
        self.replaying.as_ref().is_some_and(|replay| replay.until.is_none())
    }

    async fn replay_claims(&mut self) -> Result<(), End> {
        let Some(Replay { last, .. }) = self.replaying.take() else { return Ok(()) };
        let (claims, next) = self.shared.claims.lock().replay(self.shared.clock.now(), last.as_ref());
        for claim in claims {
            self.send(To::Claim(claim)).await?;
        }
        if let Some(key) = next {
            self.heartbeats += 1;
            self.replaying = Some(Replay { last: Some(key), until: Some(self.heartbeats) });
            self.send(To::Heartbeat(msg::Heartbeat { seq: self.heartbeats })).await?;
        }
        Ok(())
    }

    async fn register(&mut self) -> Result<(), End> {
        let register = {
            let wanted = self.shared.wanted.lock();
            (wanted.seq > self.registered).then(|| wanted.registration())
        };
        let Some(register) = register else { return Ok(()) };
        self.registered = register.seq;
        self.send(To::Register(register)).await
    }

    async fn follow(&mut self) -> Result<(), End> {
        let names: Vec<String> =
            self.shared.wanted.lock().names.iter().skip(self.followed).cloned().collect();
        for name in names {
            self.followed += 1;
            self.feed(Event::Follow { name }).await?;
        }
        Ok(())
    }

    /// Steps the view, publishes its changes and sends its requests.
    async fn feed(&mut self, event: Event) -> Result<(), End> {
        let mut actions = Vec::new();
        {
            let mut known = self.shared.known.lock();
            let known = &mut *known;
            known.view.step(self.shared.clock.now(), event, &mut actions);
            for action in &actions {
                if let Action::Changed { name, .. } = action
                    && let Some(watch) = known.watches.get(name)
                {
                    watch.send_replace(known.view.services(name));
                    // For `Directory::next_change`.
                    self.shared.state.send_modify(|_| {});
                }
            }
            let less =
                |action: &Action| matches!(action, Action::Changed { removed, .. } if !removed.is_empty());
            if actions.iter().any(less) {
                self.forget_loads(&known.view);
            }
        }
        for action in actions {
            match action {
                Action::Subscribe { name } => self.send_subscribe(name).await?,
                Action::Changed { name, added, removed } => {
                    tracing::debug!(%name, ?added, ?removed, "the service list changed");
                }
                Action::Gap { name, expected, previous } => {
                    tracing::warn!(%name, expected, previous, "missed a change of the service list; requesting a new snapshot");
                    metrics::counter!("linkstead_node_directory_gaps_total").increment(1);
                }
            }
        }
        Ok(())
    }

    async fn send(&mut self, kind: To) -> Result<(), End> {
        if matches!(kind, To::Heartbeat(_) | To::Claim(_) | To::AllocateIds(_) | To::Register(_)) {
            self.pending.get_or_insert_with(Instant::now);
        }
        let message = msg::ToDirectory { kind: Some(kind) };
        match tokio::time::timeout(self.ttl, self.to.send(message)).await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(_)) => Err(End::Closed("while sending".to_owned())),
            Err(_) => Err(End::Silent(self.ttl)),
        }
    }
}

/// Sleeps until the deadline and returns the timeout.
async fn silence((until, long): (Instant, Duration)) -> Duration {
    tokio::time::sleep_until(until).await;
    long
}

fn key(key: msg::Key) -> Option<Key> {
    Some((key.name, NodeId::new(&key.node).ok()?))
}

pub(super) fn code_name(number: i32) -> &'static str {
    Code::find(number).map_or("UNKNOWN", |code| code.name)
}

#[cfg(test)]
mod tests;
