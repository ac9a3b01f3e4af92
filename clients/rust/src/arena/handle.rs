//! The handle of a joined match, and the requests that need no join.

use std::marker::PhantomData;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;

use base::{ModuleId, Retry};
use parking_lot::Mutex;
use prost::Message;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep, timeout_at};
use wire::Rpc;

use super::inputs::Numbered;
use super::message::{INPUT_BYTES_MAX, Join, MatchResult, Protocols, ResultRequest, Ticket, TicketRequest};
use super::session::{Session, Shared, Signals};
use super::timed::PolledTicketRequest;
use super::{InputReply, MatchError, MatchState, Refusal};
use crate::bots::Random;
use crate::{Client, Error};

/// The delay between two requests for a ticket or a result.
const POLL_DELAY: std::ops::Range<Duration> = Duration::from_millis(100)..Duration::from_millis(250);

/// The settings of a [`MatchClient`].
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct MatchOptions {
    /// How long a join or a rejoin is retried before [`MatchError::Unreachable`]. The default is 2 minutes.
    pub join_timeout: Duration,
}

impl Default for MatchOptions {
    fn default() -> Self {
        Self { join_timeout: Duration::from_secs(120) }
    }
}

/// The counters of a [`MatchClient`]. Bytes are those of the `State` messages, without frame headers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
#[non_exhaustive]
pub struct MatchStats {
    /// Full states received.
    pub full_states: u64,
    /// Their bytes.
    pub full_bytes: u64,
    /// Deltas received.
    pub delta_states: u64,
    /// Their bytes.
    pub delta_bytes: u64,
    /// Successful joins after the first, without the routine ones of an idle event-driven match.
    pub rejoins: u64,
    /// Repeated transmissions of inputs.
    pub resent_inputs: u64,
}

/// A player or spectator in one match. After a lost owner or connection, it joins again and resends the unanswered
/// inputs, so each is applied once. A lost connection needs [`Options::reconnect`](crate::Options::reconnect).
///
/// A clone is the same participant, and keeps the connection open. Dropping the last clone disconnects from the match
/// but keeps the seat. The match's pushes bypass [`Client::events`], but a full event queue stops them too.
///
/// ```no_run
/// # use linkstead_client::{Client, arena::{MatchClient, MatchError}};
/// # #[derive(Clone, PartialEq, prost::Message)]
/// # struct Fire {}
/// # #[derive(Clone, PartialEq, prost::Message)]
/// # struct Fired { #[prost(uint32, tag = "1")] ammunition: u32 }
/// # async fn example(client: Client) -> Result<(), MatchError> {
/// let game = MatchClient::join_current(&client, 20).await?;
/// match game.input::<Fired>(&Fire {}).await?.outcome {
///     Ok(fired) => println!("{} bullets left", fired.ammunition),
///     Err(code) => println!("the game rejected the shot: {code}"),
/// }
/// while let Some(state) = game.next_state().await {
///     println!("tick {}: {} entities", state.tick, state.entities.len());
/// }
/// println!("{:?}", game.ended().await?);
/// # Ok(()) }
/// ```
#[derive(Debug)]
pub struct MatchClient {
    pub(super) shared: Arc<Shared>,
    stops: Arc<StopOnDrop>,
    match_id: u64,
    seat: Option<u32>,
    session: u64,
    /// The delivery that `next_state` of this handle returned last.
    seen: Mutex<u64>,
}

/// The future of [`MatchClient::input`]. It keeps the match client running.
#[derive(Debug)]
pub struct PendingInput<R> {
    numbered: Result<Numbered, MatchError>,
    _stops: Arc<StopOnDrop>,
    reply: PhantomData<fn() -> R>,
}

impl<R> PendingInput<R> {
    /// Returns the input's sequence number, or `None` if it was refused without being sent.
    pub fn sequence(&self) -> Option<u64> {
        self.numbered.as_ref().ok().map(|it| it.sequence)
    }
}

impl<R: Message + Default> Future for PendingInput<R> {
    type Output = Result<InputReply<R>, MatchError>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        match &mut self.numbered {
            Ok(Numbered { completion, .. }) => Pin::new(completion)
                .poll(context)
                .map(|reply| reply.unwrap_or(Err(MatchError::Left))?.decode()),
            Err(error) => Poll::Ready(Err(error.clone())),
        }
    }
}

/// Ends the session and its timer task.
#[derive(Debug)]
struct StopOnDrop(Arc<Shared>);

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        let mut session = self.0.session.lock();
        session.flush_packets();
        session.finish(Err(MatchError::Left));
    }
}

impl Clone for MatchClient {
    fn clone(&self) -> Self {
        let seen = Mutex::new(*self.seen.lock());
        Self { shared: self.shared.clone(), stops: self.stops.clone(), seen, ..*self }
    }
}

impl MatchClient {
    /// Requests a ticket for a match of the type `module`; `match_id` 0 is the account's current match. Waits without
    /// a limit while the account is queued or the match is starting. Cancel-safe.
    ///
    /// A join with a newer ticket closes the seat's older input session, so request one ticket per match.
    ///
    /// # Errors
    ///
    /// A refusal such as `NO_MATCH`, also if the wait ends without a match, or a failure of the cluster that lasts for the client's deadline.
    pub async fn ticket(client: &Client, module: i32, match_id: u64) -> Result<Ticket, MatchError> {
        let Rpc { type_id, name, .. } = Protocols::of(module).ticket;
        let request = |has_waited: bool| {
            let mut request = PolledTicketRequest::from(TicketRequest { match_id });
            request.has_waited = has_waited.into();
            request
        };
        poll(client, Rpc::new(module, type_id.protocol().0, name), request).await
    }

    /// Requests the result of a match.
    ///
    /// # Errors
    ///
    /// `NO_RESULT` while the match runs; otherwise as [`ticket`](Self::ticket).
    pub async fn result(client: &Client, module: i32, match_id: u64) -> Result<MatchResult, MatchError> {
        poll(client, Protocols::of(module).result, |_| ResultRequest { match_id }).await
    }

    /// Waits for the account's current match and joins it.
    ///
    /// # Errors
    ///
    /// As [`ticket`](Self::ticket) and [`join`](Self::join).
    pub async fn join_current(client: &Client, module: i32) -> Result<Self, MatchError> {
        Self::join_by_id(client, module, 0).await
    }

    /// Requests a [ticket](Self::ticket) and joins with it. Unlike those two calls, it counts as a pending join while
    /// it waits for the ticket, so it never replaces a join that began later.
    ///
    /// # Errors
    ///
    /// As [`ticket`](Self::ticket) and [`join`](Self::join).
    pub async fn join_by_id(client: &Client, module: i32, match_id: u64) -> Result<Self, MatchError> {
        let join = async {
            let ticket = Self::ticket(client, module, match_id).await?;
            Self::enter(client, module, ticket, MatchOptions::default()).await
        };
        until_replaced(client, module, pin!(join)).await
    }

    /// Joins a match. A pending join of the same type fails with [`MatchError::Replaced`], and a match client does
    /// when this join succeeds.
    ///
    /// # Errors
    ///
    /// A final refusal such as `JOIN_TICKET_EXPIRED` or `ENDED`, or [`MatchError::Unreachable`].
    pub async fn join(client: &Client, module: i32, ticket: Ticket) -> Result<Self, MatchError> {
        Self::join_with(client, module, ticket, MatchOptions::default()).await
    }

    /// As [`join`](Self::join), with other settings.
    pub async fn join_with(
        client: &Client,
        module: i32,
        ticket: Ticket,
        options: MatchOptions,
    ) -> Result<Self, MatchError> {
        until_replaced(client, module, pin!(Self::enter(client, module, ticket, options))).await
    }

    pub(super) async fn enter(
        client: &Client,
        module: i32,
        ticket: Ticket,
        options: MatchOptions,
    ) -> Result<Self, MatchError> {
        let Ticket { match_id, token } = ticket;
        let join = Join { match_id, token, client: net::machine::random_number().max(1) };
        let signals = Arc::new(Signals::default());
        let session = Mutex::new(Session::new(client.clone(), module, join, options, signals.clone()));
        let shared = Arc::new(Shared { session, signals });
        let stops = Arc::new(StopOnDrop(shared.clone()));
        client.matches().add(ModuleId(module), &shared);
        tokio::spawn(run_timer(shared.clone()));
        let joined = wait(&shared, &shared.signals.phase, |session| match (&session.joined, &session.end) {
            (Some(joined), _) => Some(Ok(joined.clone())),
            (None, end) => Some(Err(end.clone()?.err().unwrap_or(MatchError::Refused(Refusal::Ended)))),
        });
        let joined = joined.await?;
        client.matches().replace_older(ModuleId(module), &shared);
        let (seat, session) = ((!joined.spectator).then_some(joined.seat), joined.session);
        Ok(Self { shared, stops, match_id, seat, session, seen: Mutex::default() })
    }

    /// Returns the id of the match.
    pub fn match_id(&self) -> u64 {
        self.match_id
    }

    /// Returns the seat, or `None` for a spectator.
    pub fn seat(&self) -> Option<u32> {
        self.seat
    }

    /// Returns the input session.
    pub fn session(&self) -> u64 {
        self.session
    }

    /// Returns the ticks per second, or 0 for an event-driven match.
    pub fn tick_rate(&self) -> u32 {
        self.shared.session.lock().joined.as_ref().map_or(0, |joined| joined.tick_rate)
    }

    /// Returns whether the client is joining again after a failure. Inputs are held meanwhile.
    pub fn is_recovering(&self) -> bool {
        self.shared.session.lock().is_recovering()
    }

    /// Numbers and sends an input at once. The future returns its reply; dropping it does not withdraw the input.
    ///
    /// # Errors
    ///
    /// [`MatchError::InputTooLarge`], [`MatchError::WindowFull`] or [`MatchError::Spectator`] without sending,
    /// [`MatchError::Ended`] if the match ends first, or the error that ended this match client.
    pub fn input<R: Message + Default>(&self, input: &impl Message) -> PendingInput<R> {
        self.input_seen(input, self.state().map_or(0, |state| state.tick))
    }

    /// As [`input`](Self::input), with the tick on the player's screen in place of the newest state's. The rules use it
    /// for lag compensation; 0 requests none.
    pub fn input_seen<R: Message + Default>(&self, input: &impl Message, seen_tick: u64) -> PendingInput<R> {
        let numbered = match input.encoded_len() {
            bytes if bytes > INPUT_BYTES_MAX => Err(MatchError::InputTooLarge(bytes)),
            _ => self.shared.session.lock().input(input.encode_to_vec().into(), seen_tick),
        };
        PendingInput { numbered, _stops: self.stops.clone(), reply: PhantomData }
    }

    /// Returns the newest state, or `None` before the first.
    pub fn state(&self) -> Option<Arc<MatchState>> {
        self.shared.session.lock().baselines.newest().cloned()
    }

    /// Waits for a state that this handle has not returned yet, and skips all but the newest. Returns `None` after
    /// the end. An event-driven match repeats its tick to correct [`MatchState::elapsed`]. Cancel-safe.
    pub async fn next_state(&self) -> Option<Arc<MatchState>> {
        let next = |session: &mut Session| {
            if std::mem::replace(&mut *self.seen.lock(), session.deliveries) == session.deliveries {
                session.end.is_some().then_some(None)
            } else {
                Some(session.baselines.newest().cloned())
            }
        };
        wait(&self.shared, &self.shared.signals.state, next).await
    }

    /// Waits for the result of the match. Cancel-safe.
    ///
    /// # Errors
    ///
    /// The error that ended this match client first, such as [`MatchError::Left`].
    pub async fn ended(&self) -> Result<MatchResult, MatchError> {
        wait(&self.shared, &self.shared.signals.phase, |session| session.end.clone()).await
    }

    /// Gives up the seat for good once all inputs are answered, or stops watching. Succeeds if the match has ended.
    ///
    /// # Errors
    ///
    /// The error that ended this match client first.
    pub async fn leave(&self) -> Result<(), MatchError> {
        self.shared.session.lock().leave();
        match self.ended().await {
            Ok(_) | Err(MatchError::Left) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Ends this client and its clones without a request.
    pub(super) fn close(&self) {
        self.shared.session.lock().finish(Err(MatchError::Left));
    }

    /// Returns the counters.
    pub fn stats(&self) -> MatchStats {
        self.shared.session.lock().stats
    }
}

/// Runs a join until a later one of the module begins. It must send nothing more then: its ticket may be the newer
/// one, and would close the later join's session.
pub(super) async fn until_replaced<T>(
    client: &Client,
    module: i32,
    join: impl Future<Output = Result<T, MatchError>>,
) -> Result<T, MatchError> {
    let replaced = client.matches().begin_join(ModuleId(module));
    tokio::select! {
        biased;
        () = replaced.cancelled() => Err(MatchError::Replaced),
        joined = join => joined,
    }
}

async fn run_timer(shared: Arc<Shared>) {
    loop {
        let Some(deadline) = shared.session.lock().poll(Instant::now()) else { return };
        let _ = timeout_at(deadline, shared.signals.timer.notified()).await;
    }
}

/// Waits until `check` returns a value.
pub(super) async fn wait<T>(
    shared: &Shared,
    signal: &Notify,
    mut check: impl FnMut(&mut Session) -> Option<T>,
) -> T {
    loop {
        // Created before the check, so that it receives every later signal.
        let changed = pin!(signal.notified());
        if let Some(value) = check(&mut shared.session.lock()) {
            return value;
        }
        changed.await;
    }
}

/// Repeats a request while the match is not ready, and after other temporary failures for the client's deadline.
/// `request` receives whether the match was not ready before.
async fn poll<Q, A>(client: &Client, rpc: Rpc<Q, A>, request: impl Fn(bool) -> Q) -> Result<A, MatchError>
where
    Q: Message,
    A: Message + Default,
{
    let (mut random, mut healthy_at) = (Random::new(net::machine::random_number(), 0), Instant::now());
    let mut has_waited = false;
    loop {
        let error = match client.request(rpc, request(has_waited)).await {
            Ok(reply) => return Ok(reply),
            Err(error) => error,
        };
        let is_temporary = error.is(Refusal::Recovering)
            || (error.retry() != Retry::Never && !matches!(error, Error::BadReply { .. }));
        if error.is(Refusal::Queued) || error.is(Refusal::Starting) {
            healthy_at = Instant::now();
            has_waited = true;
        } else if !is_temporary || healthy_at.elapsed() >= client.options().deadline {
            return Err(error.into());
        }
        sleep(random.duration(&POLL_DELAY)).await;
    }
}
