//! Resumable sessions and the login queue.
//!
//! ```no_run
//! # async fn example() -> Result<(), linkstead_client::Error> {
//! use linkstead_client::{Client, Event, Options};
//! let options = Options::new("10.0.0.1:7710,10.0.0.2:7710", "alice")
//!     .on_queued(|queued| println!("position {} in the login queue", queued.position));
//! let client = Client::connect(options).await?;
//! while let Some(event) = client.events().next().await {
//!     match event {
//!         Event::Resumed { .. } => println!("same session; missed reliable pushes follow"),
//!         Event::Reconnected { .. } => println!("new session; repeat the game's login"),
//!         Event::Resync => println!("reliable pushes were dropped; reload the state"),
//!         other => println!("{other:?}"),
//!     }
//! }
//! # Ok(()) }
//! ```
//!
//! A [resumable](Options::resumable) client of a game with cluster-wide sessions:
//!
//! - resumes on any of its addresses without its credential, and logs in again if the resume is rejected;
//! - closes permanently after `SESSION_REPLACED`, which such a login gets if it would replace a newer one;
//! - delivers reliable pushes once and in order, as [`Event::Push`]. It buffers up to 1,024 pushes or 1 MiB behind
//!   a gap, and requests a replay if the gap lasts for a second;
//! - leaves a draining linkd without failing a request: it dials its next address, holds new messages until the
//!   replies in flight have arrived, and resumes there. The only event is [`Event::Resumed`], or
//!   [`Event::Reconnected`] in a game without sessions. Until an attempt succeeds, it uses the old connection;
//! - logs out when it is closed or dropped.
//!
//! A request that the client has [numbered](crate::Client::request_once) is resent after a resume. Other
//! requests in flight fail with [`Error::Lost`](crate::Error::Lost).

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use tokio::time::Instant;
use wire::session::message::{LoginOptions, LoginResult, Reliable, Resume, Resync, Sync as SyncRequest};
use wire::session::{SECRET_BYTES, SECRETS_MAX};

use crate::accounts::{FirstLogin, LoginStorage};
use crate::{Event, Options, Push};

/// Acknowledgements are batched for this long, and a gap may last this long before a replay is requested.
const SYNC_DELAY: Duration = Duration::from_secs(1);
/// A Sync without a reply is repeated after this long.
const SYNC_TIMEOUT: Duration = Duration::from_secs(5);
/// After this many pushes the acknowledgement is immediate, so that a burst does not overflow the provider's queue.
const UNACKNOWLEDGED_MAX: u64 = 32;
/// Limits of the reordering buffer. Pushes beyond them are dropped, and arrive again in the replay.
const BUFFERED_MAX: usize = 1024;
const BUFFERED_BYTES_MAX: usize = 1024 * 1024;

/// The client's position in a linkd's login queue.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub struct Queued {
    /// 1 is next.
    pub position: u32,
    /// The linkd's estimate of the remaining wait.
    pub estimated_wait: Duration,
}

/// The options that only the methods of [`Options`] set.
#[derive(Clone, Default)]
pub struct Login {
    pub(crate) first: Option<FirstLogin>,
    pub(crate) storage: Option<Arc<dyn LoginStorage>>,
    pub(crate) resumable: bool,
    pub(crate) device: String,
    pub(crate) keep_alive: Option<Duration>,
    pub(crate) probe_interval: Option<Duration>,
    pub(crate) first_retries_max: u32,
    #[cfg(feature = "quic")]
    pub(crate) quic: Option<Arc<net::quic::Dialer>>,
    #[cfg(feature = "quic")]
    pub(crate) quic_port: Option<u16>,
    pub(crate) on_queued: Option<Arc<dyn Fn(Queued) + Send + Sync>>,
    /// Called after a reconnect or a move, with whether the session was resumed and how long requests could
    /// not be sent.
    pub(crate) on_back: Option<Arc<dyn Fn(bool, Duration) + Send + Sync>>,
}

impl std::fmt::Debug for Login {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Login")
            .field("resumable", &self.resumable)
            .field("device", &self.device)
            .finish_non_exhaustive()
    }
}

impl Options {
    /// Ends the client and its session when the connection is lost, as a test or a tool may want.
    pub fn without_reconnect(mut self) -> Self {
        self.login.resumable = false;
        self.reconnect = None;
        self
    }

    /// Reconnects and [resumes](crate::session). That is the default, except for bots and a test cluster's players.
    pub fn resumable(mut self) -> Self {
        self.login.resumable = true;
        self.reconnect.get_or_insert_default();
        self
    }

    /// Names the device, in at most 64 bytes, for a game that allows an account one session per device.
    pub fn device(mut self, device: impl Into<String>) -> Self {
        self.login.device = device.into();
        self
    }

    /// Calls `notify`, which must not block, with each notice from the login queue. A notice restarts
    /// [`connect_timeout`](Self::connect_timeout) and adds the estimated wait, up to 60 s, to it.
    pub fn on_queued(mut self, notify: impl Fn(Queued) + Send + Sync + 'static) -> Self {
        self.login.on_queued = Some(Arc::new(notify));
        self
    }

    /// Sends a keep-alive after this idle time instead of 25 s, and treats the connection as lost after 2.4 times as
    /// long without receiving. The interval is clamped to between 100 ms and an hour.
    pub fn keep_alive(mut self, interval: Duration) -> Self {
        self.login.keep_alive = Some(interval.clamp(Duration::from_millis(100), Duration::from_secs(3600)));
        self
    }

    /// Sets how long a request may meet silence before the client [probes](crate::Client::probe) its connection;
    /// 1 s by default, and at most an hour. Zero disables probes.
    pub fn probe_interval(mut self, interval: Duration) -> Self {
        self.login.probe_interval = Some(interval.min(Duration::from_secs(3600)));
        self
    }

    /// Repeats a first login that has failed at every address for a temporary cause, such as `NO_PROVIDER`, up to
    /// `retries_max` times. Each retry waits for the code's delay and the backoff of [`reconnect`](Self::reconnect).
    pub fn retry_first_login(mut self, retries_max: u32) -> Self {
        self.login.first_retries_max = retries_max;
        self
    }

    pub(crate) fn takes_hints(&self) -> bool {
        self.login.resumable && self.reconnect.is_some()
    }

    /// Returns the options of an Auth, or `None` if the client uses none.
    pub(crate) fn login_options(&self, resume: Option<Resume>, follows: u64) -> Option<LoginOptions> {
        let Login { resumable, device, on_queued, .. } = &self.login;
        let mut options = LoginOptions { resume, follows, device: device.clone(), ..LoginOptions::default() };
        (options.resumable, options.queue_notices) = (*resumable, *resumable || on_queued.is_some());
        options.reconnect_hints = self.takes_hints();
        (options != LoginOptions::default()).then_some(options)
    }
}

/// A Sync that awaits its reply.
struct PendingSync {
    request: i64,
    sent: Instant,
    received: u64,
    rotates: bool,
}

/// The state of a resumable session, which outlasts its connections. Does no I/O and reads no clock.
pub(crate) struct Session {
    pub id: u64,
    /// The account that the linkd authenticated; empty if the cluster did not report it.
    pub account: String,
    /// Every secret that may be current, newest first.
    secrets: Vec<Bytes>,
    /// `None` if secrets do not expire.
    rotate_every: Option<Duration>,
    rotate_at: Option<Instant>,
    /// The last push delivered in order, the last acknowledged, and the highest number seen.
    received: u64,
    acknowledged: u64,
    highest: u64,
    buffered: BTreeMap<u64, Push>,
    buffered_bytes: usize,
    acknowledge_at: Option<Instant>,
    replay_at: Option<Instant>,
    pending: Option<PendingSync>,
    /// No Sync is sent before this, so that rejections are not retried in a tight loop.
    not_before: Instant,
    /// A resume is in progress, so a Sync would race with it for the secret.
    is_resuming: bool,
    /// The latest ticket reused the newest secret.
    has_reused: bool,
}

impl Session {
    /// Returns the session of a new login, if it is resumable.
    pub fn new(result: &LoginResult, now: Instant) -> Option<Self> {
        let mut session = Self {
            id: result.session,
            account: result.account.clone(),
            secrets: vec![result.secret.clone()],
            rotate_every: None,
            rotate_at: None,
            received: 0,
            acknowledged: 0,
            highest: 0,
            buffered: BTreeMap::new(),
            buffered_bytes: 0,
            acknowledge_at: None,
            replay_at: None,
            pending: None,
            not_before: now,
            is_resuming: false,
            has_reused: false,
        };
        session.connected(result, now);
        (result.secret.len() == SECRET_BYTES).then_some(session)
    }

    /// Returns the ticket of one resume attempt. Later attempts also offer its new secret, since the attempt
    /// may succeed without a reply. With a full list, the newest secret is reused: any of them may be current.
    pub fn ticket(&mut self) -> Resume {
        let secrets = self.secrets.clone();
        (self.pending, self.is_resuming) = (None, true);
        self.has_reused = secrets.len() == SECRETS_MAX;
        self.add_secret();
        Resume { session: self.id, secrets, next_secret: self.secrets[0].clone(), received: self.received }
    }

    /// Handles a refused resume, and returns whether another ticket may succeed. A reused secret is refused as
    /// the next one if it is current, and no other secret can be current then.
    pub fn refused(&mut self) -> bool {
        self.secrets.truncate(1);
        std::mem::take(&mut self.has_reused)
    }

    fn add_secret(&mut self) {
        if self.secrets.len() < SECRETS_MAX {
            self.secrets.insert(0, net::machine::random::<SECRET_BYTES>().to_vec().into());
        }
    }

    /// Handles a successful login or resume, which made the newest secret current.
    pub fn connected(&mut self, result: &LoginResult, now: Instant) {
        let maybe_offered = self.secrets.len() == SECRETS_MAX;
        self.secrets.truncate(1);
        let life = result.secret_life_ms;
        self.rotate_every = (life > 0).then(|| Duration::from_millis(life.into()) / 2);
        self.rotate_at = if maybe_offered { Some(now) } else { self.rotate_every.map(|every| now + every) };
        (self.pending, self.not_before, self.is_resuming) = (None, now, false);
        self.acknowledge_at = (self.received > self.acknowledged).then(|| now + SYNC_DELAY);
        self.replay_at = (self.highest > self.received).then(|| now + SYNC_DELAY);
    }

    /// Handles a failed resume while the old connection is open. Making the attempt's secret current there
    /// voids the attempt, in case it is only delayed.
    pub fn stayed(&mut self, now: Instant) {
        (self.rotate_at, self.is_resuming) = (Some(now), false);
    }

    /// Appends the events for the application that result from `push`.
    pub fn receive(
        &mut self,
        push: Push,
        now: Instant,
        out: &mut Vec<Event>,
    ) -> Result<(), prost::DecodeError> {
        let before = self.received;
        if let Some(Reliable { number, type_id, body }) = push.decode().transpose()? {
            self.buffer(number, Push { type_id: base::TypeId(type_id.cast_signed()), body });
        } else if let Some(Resync { dropped }) = push.decode().transpose()? {
            if dropped > self.received {
                self.received = dropped;
                self.buffered.retain(|number, _| *number > dropped);
                self.buffered_bytes = self.buffered.values().map(|push| push.body.len()).sum();
                out.push(Event::Resync);
            }
        } else {
            out.push(Event::Push(push));
            return Ok(());
        }
        while let Some(push) = self.buffered.remove(&self.received.wrapping_add(1)) {
            self.received += 1;
            self.buffered_bytes -= push.body.len();
            out.push(Event::Push(push));
        }
        if self.received > before {
            self.replay_at = None;
        }
        if self.highest > self.received {
            self.replay_at.get_or_insert(now + SYNC_DELAY);
        }
        self.schedule_acknowledgement(now);
        Ok(())
    }

    fn buffer(&mut self, number: u64, push: Push) {
        self.highest = self.highest.max(number);
        let bytes = self.buffered_bytes + push.body.len();
        let fits = self.buffered.len() < BUFFERED_MAX && bytes <= BUFFERED_BYTES_MAX;
        let is_new = number > self.received && !self.buffered.contains_key(&number);
        if is_new && (fits || number - 1 == self.received) {
            self.buffered.insert(number, push);
            self.buffered_bytes = bytes;
        }
    }

    fn schedule_acknowledgement(&mut self, now: Instant) {
        self.acknowledge_at = match self.received - self.acknowledged {
            0 => None,
            UNACKNOWLEDGED_MAX.. => Some(now),
            _ => self.acknowledge_at.or(Some(now + SYNC_DELAY)),
        };
    }

    /// Returns when the next Sync is due.
    pub fn sync_at(&self) -> Option<Instant> {
        if self.is_resuming {
            return None;
        }
        if let Some(pending) = &self.pending {
            return Some(pending.sent + SYNC_TIMEOUT);
        }
        let due = [self.acknowledge_at, self.replay_at, self.rotate_at].into_iter().flatten().min()?;
        Some(due.max(self.not_before))
    }

    /// Returns the Sync to send as request number `request`. A repeated rotation sends the same secret.
    pub fn sync(&mut self, request: i64, now: Instant) -> SyncRequest {
        let is_due = |at: Option<Instant>| at.is_some_and(|at| at <= now);
        let rotates = is_due(self.rotate_at);
        if rotates && self.secrets.len() <= 1 {
            self.add_secret();
        }
        let replay = is_due(self.replay_at);
        if replay {
            self.replay_at = Some(now + SYNC_DELAY);
        }
        self.acknowledge_at = None;
        self.pending = Some(PendingSync { request, sent: now, received: self.received, rotates });
        let next_secret = if rotates { self.secrets[0].clone() } else { Bytes::new() };
        SyncRequest { received: self.received, replay, next_secret }
    }

    /// Handles the reply to a Sync.
    pub fn synced(&mut self, request: i64, code: i64, now: Instant) {
        let Some(pending) = self.pending.take_if(|pending| pending.request == request) else { return };
        if code == 0 {
            self.acknowledged = pending.received;
        }
        if code == 0 && pending.rotates {
            self.secrets.truncate(1);
            self.rotate_at = self.rotate_every.map(|every| pending.sent + every);
        }
        // A rotation that is still due has failed.
        if code != 0 || self.rotate_at.is_some_and(|at| at <= pending.sent) {
            self.not_before = now + SYNC_DELAY;
        }
        self.schedule_acknowledgement(now);
    }
}
