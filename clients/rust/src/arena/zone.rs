//! Follows a player from zone to zone. Inputs, states and rejoins belong to the match client of each visit.

use std::ops::Deref;
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::time::Duration;

use base::Retry;
use parking_lot::Mutex;
use prost::Message;
use tokio::sync::Notify;
use tokio::task::AbortHandle;
use tokio::time::{Instant, sleep_until};
use wire::Rpc;
use wire::arena::zone::{Enter, Exit, Protocols, ZoneTicket};

use super::handle::until_replaced;
use super::message::Ticket;
use super::session::RETRY_DELAY;
use super::{MatchClient, MatchError, MatchOptions, Refusal};
use crate::bots::Random;
use crate::{Client, Error};

/// A request is repeated after this long without a reply. The server holds one for up to 2 s.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(4);

/// A player in a world of zones. It opens a new [`Visit`] after each crossing and each restart of a zone.
///
/// Dropping it stops following the player, who keeps the seat for the zone's grace period.
///
/// ```no_run
/// # use linkstead_client::{Client, arena::{MatchError, ZoneClient}};
/// # async fn example(client: Client) -> Result<(), MatchError> {
/// let world = ZoneClient::resume(&client, 30, "town").await?;
/// let mut visit = world.visit();
/// loop {
///     while let Some(state) = visit.next_state().await {
///         println!("{}: {} entities", visit.zone(), state.entities.len());
///     }
///     visit = world.next_visit().await?;
/// }
/// # }
/// ```
#[derive(Debug)]
pub struct ZoneClient {
    shared: Arc<Shared>,
    follower: AbortHandle,
}

/// One stay in a zone, with its own seat, inputs and states. Its unanswered inputs fail when it ends.
#[derive(Debug, Clone)]
pub struct Visit {
    game: MatchClient,
    ticket: Arc<ZoneTicket>,
}

#[derive(Debug)]
struct Shared {
    requests: Requests,
    progress: Mutex<Progress>,
    changed: Notify,
}

#[derive(Debug)]
struct Progress {
    visit: Visit,
    /// `next_visit` has yet to return the visit.
    is_new: bool,
    end: Option<MatchError>,
}

#[derive(Debug)]
struct Requests {
    client: Client,
    module: i32,
    options: MatchOptions,
    enter: Enter,
}

/// Boxed, so that an entry is compiled once, in this crate.
type Entering = Pin<Box<dyn Future<Output = Result<ZoneClient, MatchError>> + Send>>;

impl ZoneClient {
    /// Enters the zone `name` of the type `module`. A player who is still in a zone continues there instead,
    /// and its earlier client ends.
    ///
    /// # Errors
    ///
    /// A final refusal such as `REQUEST_INVALID` or `MATCH_FULL`, [`MatchError::NoZone`] with the server's
    /// reason, or [`MatchError::Unreachable`].
    pub async fn enter(client: &Client, module: i32, name: &str) -> Result<Self, MatchError> {
        Self::enter_with(client, module, name, MatchOptions::default()).await
    }

    /// As [`enter`](Self::enter), but first tries the zone in which the player logged out.
    pub async fn resume(client: &Client, module: i32, fallback: &str) -> Result<Self, MatchError> {
        Self::resume_with(client, module, fallback, MatchOptions::default()).await
    }

    /// As [`enter`](Self::enter), with other settings.
    pub async fn enter_with(
        client: &Client,
        module: i32,
        name: &str,
        options: MatchOptions,
    ) -> Result<Self, MatchError> {
        Self::start(Requests::new(client, module, name, options)).await
    }

    /// As [`resume`](Self::resume), with other settings.
    pub async fn resume_with(
        client: &Client,
        module: i32,
        fallback: &str,
        options: MatchOptions,
    ) -> Result<Self, MatchError> {
        let mut requests = Requests::new(client, module, fallback, options);
        requests.enter.resume = true;
        Self::start(requests).await
    }

    fn start(requests: Requests) -> Entering {
        Box::pin(async move {
            let visit = until_replaced(&requests.client, requests.module, pin!(requests.visit(0))).await?;

            let progress = Mutex::new(Progress { visit, is_new: false, end: None });
            let shared = Arc::new(Shared { requests, progress, changed: Notify::new() });
            let follower = tokio::spawn(shared.clone().follow()).abort_handle();
            Ok(Self { shared, follower })
        })
    }

    /// Returns the newest visit. During a crossing, that is the one which has ended.
    pub fn visit(&self) -> Visit {
        self.shared.progress.lock().visit.clone()
    }

    /// Waits for a visit after the first that this call has not returned yet, and skips all but the newest.
    /// Cancel-safe.
    ///
    /// # Errors
    ///
    /// [`MatchError::NoZone`] if the server has logged the player out, [`MatchError::Left`] after
    /// [`leave`](Self::leave), `SESSION_CLOSED` after another login, or the error that ended a visit.
    pub async fn next_visit(&self) -> Result<Visit, MatchError> {
        loop {
            // Created before the check, so that it receives every later signal.
            let changed = self.shared.changed.notified();
            if let Some(next) = self.shared.take_next() {
                return next;
            }
            changed.await;
        }
    }

    /// Ends this client and logs the player out, also during a crossing. Returns once the payload is saved.
    ///
    /// # Errors
    ///
    /// A final refusal, a closed connection or [`MatchError::Unreachable`].
    pub async fn leave(&self) -> Result<(), MatchError> {
        self.follower.abort();
        self.shared.finish(MatchError::Left);

        let outcome = self.shared.requests.exit().await;
        self.visit().close();
        outcome
    }
}

impl Drop for ZoneClient {
    fn drop(&mut self) {
        self.follower.abort();
    }
}

impl Visit {
    /// Returns the zone's name, such as `town`, or `town#2` for a copy.
    pub fn zone(&self) -> &str {
        &self.ticket.zone
    }

    /// Returns why the player is not where it was sent; otherwise an empty text.
    pub fn reason(&self) -> &str {
        &self.ticket.reason
    }
}

impl Deref for Visit {
    type Target = MatchClient;

    fn deref(&self) -> &MatchClient {
        &self.game
    }
}

impl Shared {
    async fn follow(self: Arc<Self>) {
        loop {
            if let Err(error) = self.cross().await {
                return self.finish(error);
            }
            self.changed.notify_waiters();
        }
    }

    async fn cross(&self) -> Result<(), MatchError> {
        let current = self.progress.lock().visit.clone();
        current.ended().await?;
        let next = self.requests.visit(current.ticket.session).await?;

        let mut progress = self.progress.lock();
        // A leave on another thread aborts this task only at its next wait.
        if let Some(end) = &progress.end {
            return Err(end.clone());
        }
        progress.visit = next;
        progress.is_new = true;
        Ok(())
    }

    fn take_next(&self) -> Option<Result<Visit, MatchError>> {
        let mut progress = self.progress.lock();
        if std::mem::take(&mut progress.is_new) {
            return Some(Ok(progress.visit.clone()));
        }
        progress.end.clone().map(Err)
    }

    fn finish(&self, error: MatchError) {
        self.progress.lock().end.get_or_insert(error);
        self.changed.notify_waiters();
    }
}

impl Requests {
    fn new(client: &Client, module: i32, name: &str, options: MatchOptions) -> Self {
        let mut enter = Enter::default();
        name.clone_into(&mut enter.zone);
        enter.client = net::machine::random_number().max(1);
        (enter.series, enter.order) = client.matches().begin_entry();
        Self { client: client.clone(), module, options, enter }
    }

    /// Joins the player's stay that follows the session `after`.
    async fn visit(&self, after: u64) -> Result<Visit, MatchError> {
        let since = Instant::now();
        let mut enter = self.enter.clone();
        enter.after = after;
        loop {
            let sent_at = Instant::now();
            let ticket = self.repeat(Protocols::of(self.module).enter, &enter, enter.after != 0).await?;
            if ticket.match_id == 0 {
                return Err(MatchError::NoZone(ticket.reason));
            }

            let join = Ticket { match_id: ticket.match_id, token: ticket.token.clone() };
            match MatchClient::enter(&self.client, self.module, join, self.options.clone()).await {
                Ok(game) => return Ok(Visit { game, ticket: Arc::new(ticket) }),
                Err(MatchError::Refused(Refusal::Ended)) => enter.after = ticket.session,
                Err(error @ MatchError::Refused(Refusal::TicketExpired)) => {
                    self.back_off(since, sent_at, error).await?;
                }
                Err(error) => return Err(error),
            }
        }
    }

    async fn exit(&self) -> Result<(), MatchError> {
        let mut exit = Exit::default();
        exit.client = self.enter.client;
        self.repeat(Protocols::of(self.module).exit, &exit, true).await
    }

    async fn repeat<Q, A>(&self, rpc: Rpc<Q, A>, request: &Q, has_entered: bool) -> Result<A, MatchError>
    where
        Q: Message + Clone,
        A: Message + Default,
    {
        let since = Instant::now();
        let within = ATTEMPT_TIMEOUT.min(self.options.join_timeout);
        loop {
            let sent_at = Instant::now();
            match self.client.request_within(rpc, request.clone(), within).await {
                Err(error) if is_temporary(&error, has_entered) => {
                    self.back_off(since, sent_at, error.into()).await?;
                }
                outcome => return Ok(outcome?),
            }
        }
    }

    /// Spaces the attempts, until the join timeout. A request that the server has held is repeated at once.
    async fn back_off(&self, since: Instant, sent_at: Instant, error: MatchError) -> Result<(), MatchError> {
        let after = self.options.join_timeout;
        if since.elapsed() >= after {
            return Err(MatchError::Unreachable { after, last: Box::new(error) });
        }
        sleep_until(sent_at + Random::new(net::machine::random_number(), 0).duration(&RETRY_DELAY)).await;
        Ok(())
    }
}

fn is_temporary(error: &Error, has_entered: bool) -> bool {
    match error {
        Error::BadReply { .. } => false,
        // A restarted linkd may not know the module yet.
        Error::Refused { .. } if has_entered && error.game_code().is_none() => true,
        _ => error.is(Refusal::Recovering) || error.retry() != Retry::Never,
    }
}
