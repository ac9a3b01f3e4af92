//! The connection task: opens the first connection, serves it, and reconnects when it is lost.

mod handover;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::Retry;
use net::Network;
use net::dial::Backoff;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use wire::code;

use crate::client::{Shared, State};
use crate::link::{Accepted, Connection, Link, Outgoing};
use crate::session::Session;
use crate::transport::{self, Stream};
use crate::{Cause, Error, Event, Options, Reconnect, Report, probe};

/// The background task of a client.
pub(crate) struct Connector {
    io: Network,
    shared: Arc<Shared>,
    events: Outgoing,
    cancel: CancellationToken,
    /// Index of the address in use.
    addr: usize,
    /// The session to resume.
    session: Option<Session>,
    /// The session that could not be resumed, until a login succeeds; otherwise 0.
    follows: u64,
}

impl Connector {
    pub fn new(io: Network, shared: Arc<Shared>, events: Outgoing, cancel: CancellationToken) -> Self {
        let addr = shared.options.first_addr();
        Self { io, shared, events, cancel, addr, session: None, follows: 0 }
    }

    /// Opens the first connection, trying each address once in order, and then with backoff if the options allow
    /// it. Returns the last error, or the first that makes further attempts pointless.
    pub async fn first(&mut self) -> Result<Connection<Stream>, Error> {
        let options = &self.shared.options;
        let mut backoff = self.backoff(&options.reconnect.clone().unwrap_or_default());
        let mut other_addrs = options.addrs.len() - 1;
        let mut retries = options.login.first_retries_max;
        loop {
            let error = match self.resolve_and_dial().await {
                Ok(connection) => return Ok(connection),
                Err(error) if is_final(&error) => return Err(error),
                Err(error) => error,
            };
            if other_addrs > 0 {
                other_addrs -= 1;
            } else if let Some(delay) = login_delay(&error).filter(|_| retries > 0) {
                retries -= 1;
                sleep(delay + backoff.wait()).await;
            } else {
                return Err(error);
            }
            tracing::debug!(target: "client", %error, "trying the next address");
            self.next_addr();
        }
    }

    /// Serves `connection`, reconnecting if configured, until the client is closed or a permanent error
    /// occurs.
    pub async fn run(mut self, mut connection: Connection<Stream>) {
        let cause = loop {
            let cancel = self.cancel.clone();
            let cause = tokio::select! {
                biased;
                () = cancel.cancelled() => Cause::ByUs,
                cause = Box::pin(self.serve(&mut connection)) => cause,
            };
            let cause = Box::pin(connection.end(cause, self.session.is_some())).await;
            let reconnect = self.shared.options.reconnect.clone();
            let Some(reconnect) = reconnect.filter(|_| cause.retry() != Retry::Never) else { break cause };
            if !matches!(cause, Cause::Silent(_)) {
                self.shared.udp.end_suspicion();
            }
            self.shared.set(State::Reconnecting);
            tracing::info!(target: "client", %cause, "connection lost; reconnecting");
            match self.again(cause, &reconnect).await {
                Ok(next) => connection = next,
                Err(cause) => break cause,
            }
        };
        tracing::debug!(target: "client", %cause, "client closed");
        self.shared.set(State::Closed(cause.clone()));
        if let Some(last) = self.events.offer(Event::Closed(cause)) {
            tokio::select! {
                biased;
                () = self.events.put(last) => {}
                () = self.cancel.cancelled() => {}
            }
        }
        self.shared.ended.cancel();
    }

    async fn again(&mut self, lost: Cause, reconnect: &Reconnect) -> Result<Connection<Stream>, Cause> {
        let cancel = self.cancel.clone();
        let redial = async {
            self.events.put(Event::Lost(lost.clone())).await;
            self.redial(lost, reconnect).await
        };
        tokio::select! {
            biased;
            () = cancel.cancelled() => Err(Cause::ByUs),
            connection = redial => connection,
        }
    }

    async fn redial(&mut self, lost: Cause, reconnect: &Reconnect) -> Result<Connection<Stream>, Cause> {
        let (mut backoff, began) = (self.backoff(reconnect), Instant::now());
        let (mut tries, lost_session) = (0u32, self.session_id());
        if lost_session.is_some() {
            // Spreads the resumes of all clients of a failed linkd.
            self.shared.back_off(backoff.wait()).await;
        }
        loop {
            self.next_addr();
            tries = tries.saturating_add(1);
            match self.resume_or_log_in().await {
                Ok(mut connection) => {
                    self.announce(lost_session, tries, began.elapsed()).await;
                    connection.restart_silence();
                    return Ok(connection);
                }
                Err(error) if is_final(&error) => return Err(last_cause(error, &self.shared.options)),
                Err(error) if tries == reconnect.tries_max => {
                    tracing::debug!(target: "client", %error, tries, "failed to reconnect; giving up");
                    return Err(lost);
                }
                Err(error) => {
                    let wait = backoff.wait();
                    tracing::debug!(target: "client", %error, ?wait, "failed to reconnect; retrying");
                    self.shared.back_off(wait).await;
                }
            }
        }
    }

    fn backoff(&self, reconnect: &Reconnect) -> Backoff {
        let seed = self.shared.options.seed() ^ self.session_id().unwrap_or(0);
        Backoff::new(reconnect.first_wait, reconnect.wait_max, seed)
    }

    /// Reports a new connection. `before` is the session of the previous one.
    async fn announce(&mut self, before: Option<u64>, tries: u32, away: Duration) {
        self.shared.counters.reconnects.fetch_add(1, Ordering::Relaxed);
        let addr = self.shared.options.addrs[self.addr].clone();
        let resumed = before.is_some() && before == self.session_id();
        if let Some(notify) = &self.shared.options.login.on_back {
            notify(resumed, away);
        }
        let event = if resumed { Event::Resumed { addr, tries } } else { Event::Reconnected { addr, tries } };
        self.events.put(event).await;
    }

    fn session_id(&self) -> Option<u64> {
        self.session.as_ref().map(|session| session.id)
    }

    /// Resumes the session if there is one. If it cannot be resumed, logs in on a new connection.
    async fn resume_or_log_in(&mut self) -> Result<Connection<Stream>, Error> {
        let resuming = self.session.is_some();
        let mut outcome = self.dial().await;
        if outcome.as_ref().is_err_and(needs_login) && self.session.as_mut().is_some_and(Session::refused) {
            outcome = self.dial().await;
        }
        match outcome {
            Err(error) if resuming && needs_login(&error) => {
                tracing::info!(target: "client", %error, "failed to resume the session; logging in again");
                self.follows = self.session.take().map_or(0, |session| session.id);
                self.dial().await
            }
            outcome => outcome,
        }
    }

    fn next_addr(&mut self) {
        self.addr = (self.addr + 1) % self.shared.options.addrs.len();
    }

    /// Waits for the name lookup before the connect timeout starts. A reconnect does not need to, because its
    /// next attempt finds the lookup's result.
    async fn resolve_and_dial(&mut self) -> Result<Connection<Stream>, Error> {
        let addr = &self.shared.options.addrs[self.addr];
        let resolved = self.io.resolve(addr).await;
        resolved.map_err(|error| Error::Unreachable { addr: addr.clone(), reason: error.to_string() })?;
        self.dial().await
    }

    /// Logs in on a new connection, and on a second one if a guest's refresh token is refused.
    async fn dial(&mut self) -> Result<Connection<Stream>, Error> {
        loop {
            match self.dial_once().await {
                Err(error) if self.shared.falls_back(&error) => {}
                outcome => return outcome,
            }
        }
    }

    /// Dials, handshakes and logs in once.
    async fn dial_once(&mut self) -> Result<Connection<Stream>, Error> {
        let options = &self.shared.options;
        let addr = &options.addrs[self.addr];
        let give_up = Instant::now() + options.connect_timeout;
        let mut connection = greet(&self.io, &self.shared, addr, give_up).await?;
        let ticket = self.session.as_mut().map(Session::ticket);
        let account = self.session.as_ref().map(|session| session.account.as_str());
        let result =
            connection.log_in(addr, &self.shared, give_up, account.zip(ticket), self.follows).await?;
        self.logged_in(&connection, self.addr, result);
        Ok(connection)
    }

    /// Handles an accepted Auth. The client's requests then use the new connection.
    fn logged_in(&mut self, connection: &Connection<Stream>, addr: usize, accepted: Accepted) {
        let result = accepted.session.as_ref();
        let (options, now) = (&self.shared.options, Instant::now());
        match (&mut self.session, result) {
            (Some(session), Some(result)) => session.connected(result, now),
            (None, Some(result)) if options.login.resumable => self.session = Session::new(result, now),
            _ => {}
        }
        (self.addr, self.follows) = (addr, 0);
        self.shared.session.store(result.map_or(0, |result| result.session), Ordering::Relaxed);
        self.shared.set_account(accepted.account);
        self.shared.open(&connection.link, &options.addrs[addr]);
    }
}

/// Dials, and waits for the greeting.
async fn greet(
    io: &Network,
    shared: &Shared,
    addr: &str,
    give_up: Instant,
) -> Result<Connection<Stream>, Error> {
    // Boxed, because the race of the transports would enlarge the future of every connect and of every idle client.
    let (stream, unreliable) =
        Box::pin(transport::open(io, &shared.options, &shared.udp, addr, give_up)).await?;
    Connection::greeted(stream, unreliable, addr, shared, give_up).await
}

/// Probes `link`, and returns the length of its silence once it is dead. A client that cannot reconnect gains
/// nothing from that, and keeps its connection.
async fn until_dead(io: &Network, shared: &Shared, addr: usize, link: &Link) -> Duration {
    let options = &shared.options;
    let interval = options.login.probe_interval.unwrap_or(probe::INTERVAL);
    if options.reconnect.is_none() || interval.is_zero() {
        return std::future::pending().await;
    }
    let test = move || async move {
        shared.udp.suspect();
        match greet(io, shared, &options.addrs[addr], Instant::now() + options.connect_timeout).await {
            Ok(connection) => connection.responds().await,
            Err(_) => false,
        }
    };
    probe::until_dead(link, interval, test).await
}

/// Returns the least delay before a failed login is repeated, or `None` if that cannot help.
fn login_delay(error: &Error) -> Option<Duration> {
    let retry = if let Error::Closed(cause) = error { cause.retry() } else { error.retry() };
    match retry {
        Retry::Never => None,
        Retry::After(delay) => Some(delay.into()),
        Retry::Now | Retry::Unknown => Some(Duration::ZERO),
    }
}

/// Returns whether a retry or another address would fail the same way.
fn is_final(error: &Error) -> bool {
    match error {
        Error::Refused { .. } => error.retry() == Retry::Never,
        Error::Closed(cause) => cause.retry() == Retry::Never,
        Error::BadOptions(_) => true,
        _ => false,
    }
}

/// Returns whether a resume failed permanently, but a login may succeed.
fn needs_login(error: &Error) -> bool {
    match error.code() {
        Some(code) if [&code::SESSION_REPLACED, &code::KICKED].contains(&code) => false,
        Some(code) if code == &code::SESSION_ENDED => true,
        _ => is_final(error),
    }
}

/// Converts a rejected login during a reconnect to the client's close cause.
fn last_cause(error: Error, options: &Options) -> Cause {
    match error {
        Error::Closed(cause) => cause,
        Error::Refused { code, name } if options.uses_credentials() && error.game_code().is_some() => {
            let from = wire::report::From::Provider as i64;
            Cause::Reported(Report { from, number: (code as i32).into(), text: name.to_owned(), ban: None })
        }
        other if other.code() == Some(&code::SESSION_REPLACED) => Cause::replaced(),
        other => Cause::Broken(other.to_string()),
    }
}
