//! Moves the client off a draining linkd. The old connection serves until the new one has the session.

use std::future::pending;
use std::pin::pin;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use super::{Connector, greet, until_dead};
use crate::link::Connection;
use crate::session::Session;
use crate::transport::Stream;
use crate::{Cause, Error, Reconnect};

/// How long new requests are held for the replies in flight. The attempt is abandoned then.
const REPLIES_WAIT_MAX: Duration = Duration::from_secs(2);
/// How long they are held for the resume.
const LOGIN_WAIT_MAX: Duration = Duration::from_secs(5);

impl Connector {
    /// Serves `connection` until it ends, and replaces it after each reconnect hint.
    pub(super) async fn serve(&mut self, connection: &mut Connection<Stream>) -> Cause {
        loop {
            let hint = connection.take_hint();
            let due = async {
                match hint.await {
                    Ok(delay) => sleep(delay).await,
                    Err(_) => pending().await,
                }
            };
            let link = connection.link.clone();
            let dead = until_dead(&self.io, &self.shared, self.addr, &link);
            if let Err(cause) | Ok(Err(cause)) =
                connection.serve(&self.events, self.session.as_mut(), unless_dead(due, dead)).await
            {
                return cause;
            }
            // Boxed, because most clients never move.
            if let Err(cause) = Box::pin(self.hand_over(connection)).await {
                return cause;
            }
        }
    }

    /// Tries the other addresses in turn. Fails if the old connection ends first.
    async fn hand_over(&mut self, connection: &mut Connection<Stream>) -> Result<(), Cause> {
        let mut backoff =
            self.backoff(self.shared.options.reconnect.as_ref().unwrap_or(&Reconnect::default()));
        let (count, before) = (self.shared.options.addrs.len(), self.session_id());
        let (mut addr, mut tries) = (self.addr, 0u32);
        // A load balancer may cut the connection to a draining linkd, and its replies then never arrive.
        let io = self.io.clone();
        let shared = self.shared.clone();
        let link = connection.link.clone();
        let mut dead = pin!(until_dead(&io, &shared, addr, &link));
        loop {
            tries = tries.saturating_add(1);
            addr = (addr + 1) % count;
            // A single address is a load balancer's.
            if addr == self.addr {
                addr = (addr + 1) % count;
            }
            match self.try_hand_over(connection, addr, &mut dead).await? {
                Ok((next, held_for)) => {
                    let old = std::mem::replace(connection, next);
                    connection.read_during(old.drain(&self.events, self.session.as_mut())).await;
                    self.announce(before, tries, held_for).await;
                    connection.restart_silence();
                    return Ok(());
                }
                Err(error) => {
                    let wait = backoff.wait();
                    tracing::debug!(target: "client", %error, ?wait, "failed to leave a draining linkd; retrying");
                    let waiting = unless_dead(sleep(wait), &mut dead);
                    connection.serve(&self.events, self.session.as_mut(), waiting).await??;
                }
            }
        }
    }

    /// Returns the new connection and how long requests were held. The outer error is the end of `old`.
    async fn try_hand_over(
        &mut self,
        old: &mut Connection<Stream>,
        addr: usize,
        mut dead: impl Future<Output = Duration> + Unpin,
    ) -> Result<Result<(Connection<Stream>, Duration), Error>, Cause> {
        let shared = self.shared.clone();
        let (name, within) = (&shared.options.addrs[addr], shared.options.connect_timeout);
        let dial = greet(&self.io, &shared, name, Instant::now() + within);
        let mut next =
            match old.serve(&self.events, self.session.as_mut(), unless_dead(dial, &mut dead)).await?? {
                Ok(next) => next,
                Err(error) => return Ok(Err(error)),
            };
        shared.hold();
        let (link, began) = (old.link.clone(), Instant::now());
        let replies = timeout(REPLIES_WAIT_MAX, link.settled(self.session.is_some()));
        if old.serve(&self.events, self.session.as_mut(), unless_dead(replies, dead)).await??.is_err() {
            shared.open(&old.link, &shared.options.addrs[self.addr]);
            return Ok(Err(Error::Timeout(REPLIES_WAIT_MAX)));
        }
        old.link.ticket_used.store(self.session.is_some(), Ordering::Relaxed);
        let ticket = self.session.as_mut().map(Session::ticket);
        let account = self.session.as_ref().map(|session| session.account.clone());
        // The login queue must not extend the wait, because requests are held.
        let within = within.min(LOGIN_WAIT_MAX);
        let login = async {
            let session = account.as_deref().zip(ticket);
            let login = timeout(within, next.log_in(name, &shared, Instant::now() + within, session, 0));
            login.await.unwrap_or_else(|_| Err(Error::ConnectTimeout { addr: name.clone(), within }))
        };
        let result = old.serve_during(&self.events, self.session.as_mut(), login).await;
        match result.map(|result| self.logged_in(&next, addr, result)) {
            Ok(()) => Ok(Ok((next, began.elapsed()))),
            Err(error) => {
                shared.falls_back(&error);
                old.check_open()?;
                if let Some(session) = &mut self.session {
                    session.stayed(Instant::now());
                }
                shared.open(&old.link, &shared.options.addrs[self.addr]);
                Ok(Err(error))
            }
        }
    }
}

/// Returns the result of `work`, unless a probe first finds the connection dead.
async fn unless_dead<T>(
    work: impl Future<Output = T>,
    dead: impl Future<Output = Duration>,
) -> Result<T, Cause> {
    tokio::select! {
        biased;
        done = work => Ok(done),
        silence = dead => Err(Cause::Silent(silence)),
    }
}
