//! The connection task: opens the first connection, serves it, and reconnects when it is lost.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use base::{Retry, hash};
use net::dial::Backoff;
use net::{NetIo, Secured};
use tokio::time::{Instant, sleep, timeout_at};
use tokio_util::sync::CancellationToken;
use wire::code;

use crate::client::{Shared, State};
use crate::link::{Connection, Outgoing};
use crate::session::Session;
use crate::{Cause, Error, Event, Reconnect};

/// The background task of a client.
pub(crate) struct Connector<N: NetIo> {
    io: N,
    shared: Arc<Shared>,
    events: Outgoing,
    cancel: CancellationToken,
    /// Index of the address in use.
    addr: usize,
    /// The session to resume.
    session: Option<Session>,
}

impl<N: NetIo> Connector<N> {
    pub fn new(io: N, shared: Arc<Shared>, events: Outgoing, cancel: CancellationToken) -> Self {
        let addr = shared.options.first_addr();
        Self { io, shared, events, cancel, addr, session: None }
    }

    /// Opens the first connection, trying each address once in order. Returns the last error, or the first
    /// that makes other addresses pointless.
    pub async fn first(&mut self) -> Result<Connection<Secured<N::Stream>>, Error> {
        let mut tries = self.shared.options.addrs.len();
        loop {
            tries -= 1;
            match self.resolve_and_dial().await {
                Ok(connection) => return Ok(connection),
                Err(error) if tries == 0 || is_final(&error) => return Err(error),
                Err(error) => {
                    tracing::debug!(target: "client", %error, "trying the next address");
                    self.next_addr();
                }
            }
        }
    }

    /// Serves `connection`, reconnecting if configured, until the client is closed or a permanent error
    /// occurs.
    pub async fn run(mut self, mut connection: Connection<Secured<N::Stream>>) {
        let cause = loop {
            let cause = Box::pin(connection.run(&self.events, &self.cancel, self.session.as_mut())).await;
            let reconnect = self.shared.options.reconnect.clone();
            let Some(reconnect) = reconnect.filter(|_| cause.retry() != Retry::Never) else { break cause };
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

    async fn again(
        &mut self,
        lost: Cause,
        reconnect: &Reconnect,
    ) -> Result<Connection<Secured<N::Stream>>, Cause> {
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

    async fn redial(
        &mut self,
        lost: Cause,
        reconnect: &Reconnect,
    ) -> Result<Connection<Secured<N::Stream>>, Cause> {
        let seed = hash::bytes(self.shared.options.account.as_bytes()) ^ self.session_id().unwrap_or(0);
        let mut backoff = Backoff::new(reconnect.first_wait, reconnect.wait_max, seed);
        let (mut tries, lost_session) = (0u32, self.session_id());
        if lost_session.is_some() {
            // Spreads the resumes of all clients of a failed linkd.
            sleep(backoff.wait()).await;
        }
        loop {
            self.next_addr();
            tries = tries.saturating_add(1);
            match self.resume_or_log_in().await {
                Ok(connection) => {
                    self.shared.counters.reconnects.fetch_add(1, Ordering::Relaxed);
                    let addr = self.shared.options.addrs[self.addr].clone();
                    let resumed = lost_session.is_some() && lost_session == self.session_id();
                    let event = if resumed {
                        Event::Resumed { addr, tries }
                    } else {
                        Event::Reconnected { addr, tries }
                    };
                    self.events.put(event).await;
                    return Ok(connection);
                }
                Err(error) if is_final(&error) => return Err(last_cause(error)),
                Err(error) if tries == reconnect.tries_max => {
                    tracing::debug!(target: "client", %error, tries, "failed to reconnect; giving up");
                    return Err(lost);
                }
                Err(error) => {
                    let wait = backoff.wait();
                    tracing::debug!(target: "client", %error, ?wait, "failed to reconnect; retrying");
                    sleep(wait).await;
                }
            }
        }
    }

    fn session_id(&self) -> Option<u64> {
        self.session.as_ref().map(|session| session.id)
    }

    /// Resumes the session if there is one. If it cannot be resumed, logs in on a new connection.
    async fn resume_or_log_in(&mut self) -> Result<Connection<Secured<N::Stream>>, Error> {
        let resuming = self.session.is_some();
        match self.dial().await {
            Err(error) if resuming && needs_login(&error) => {
                tracing::info!(target: "client", %error, "failed to resume the session; logging in again");
                self.session = None;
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
    async fn resolve_and_dial(&mut self) -> Result<Connection<Secured<N::Stream>>, Error> {
        let addr = &self.shared.options.addrs[self.addr];
        let resolved = self.io.resolve(addr).await;
        resolved.map_err(|error| Error::Unreachable { addr: addr.clone(), reason: error.to_string() })?;
        self.dial().await
    }

    /// Dials, handshakes and logs in once. The client's requests then use the new connection.
    async fn dial(&mut self) -> Result<Connection<Secured<N::Stream>>, Error> {
        let options = &self.shared.options;
        let addr = &options.addrs[self.addr];
        let give_up = Instant::now() + options.connect_timeout;
        let stream = match timeout_at(give_up, self.io.connect(addr)).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) => {
                return Err(Error::Unreachable { addr: addr.clone(), reason: error.to_string() });
            }
            Err(_) => {
                return Err(Error::ConnectTimeout { addr: addr.clone(), within: options.connect_timeout });
            }
        };
        let stream = self.secure(stream, addr, give_up).await?;
        let ticket = || self.session.as_mut().map(Session::ticket).transpose();
        let (connection, result) =
            Connection::open(stream, addr, options, self.shared.counters.clone(), give_up, ticket).await?;
        let now = Instant::now();
        match (&mut self.session, &result) {
            (Some(session), Some(result)) if result.resumed => session.connected(result, now),
            // An old linkd ignored the ticket, and accepted a login without the credential.
            (Some(_), _) => return Err(Error::refused(code::RESUME_REFUSED.result())),
            (None, Some(result)) if options.token.login.resumable => self.session = Session::new(result, now),
            (None, _) => {}
        }
        self.shared.session.store(result.map_or(0, |result| result.session), Ordering::Relaxed);
        self.shared.set(State::Open(connection.link.clone(), addr.clone()));
        Ok(connection)
    }

    /// Wraps the stream in TLS if configured.
    async fn secure(
        &self,
        stream: N::Stream,
        addr: &str,
        give_up: Instant,
    ) -> Result<Secured<N::Stream>, Error> {
        let Some(tls) = &self.shared.options.tls else { return Ok(Secured::Plain(stream)) };
        let left = give_up.saturating_duration_since(Instant::now());
        tls.connect(stream, left).await.map_err(|error| match error.cause {
            net::tls::Cause::Deadline => {
                Error::ConnectTimeout { addr: addr.to_owned(), within: self.shared.options.connect_timeout }
            }
            _ => Error::Unproven { addr: addr.to_owned(), reason: error.to_string() },
        })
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

/// Returns whether a resume failed permanently, but a login may succeed. An old linkd rejects a resume for its
/// missing credential.
fn needs_login(error: &Error) -> bool {
    match error.code() {
        Some(code) if [&code::SESSION_REPLACED, &code::KICKED].contains(&code) => false,
        Some(code) if code == &code::SESSION_ENDED => true,
        _ => is_final(error),
    }
}

/// Converts a rejected login during a reconnect to the client's close cause.
fn last_cause(error: Error) -> Cause {
    match error {
        Error::Closed(cause) => cause,
        other if other.code() == Some(&code::SESSION_REPLACED) => Cause::replaced(),
        other => Cause::Broken(other.to_string()),
    }
}
