//! The requests of clients to a zone type. Any host serves them from the player's location.

mod operator;
mod refused_events;
pub(super) mod waking;

use std::time::Duration;

use prost::Message;
use tables::Tx;
use tokio::time::timeout;
use wire::arena::Refusal;
use wire::arena::message::MatchResult;
use wire::arena::zone::{DEPARTED, Enter, Exit, ZoneTicket};

use super::{Connection, Host, Shared};
use crate::config::{duration, millis};
use crate::error::Error;
use crate::game::zone::Zone;
use crate::hooks::Hooks;
use crate::ticket::{Claims, TicketKey};

/// How long a request waits for a crossing, before the client repeats it.
const REQUEST_WAIT: Duration = Duration::from_secs(2);
/// A join during a takeover must not wait long for the records of the dead host.
const LOCATION_TIMEOUT: Duration = Duration::from_millis(200);

impl Host {
    /// Sets the hooks of a zone type.
    ///
    /// # Errors
    ///
    /// Fails if one of them is only for matches.
    pub fn set_zone_hooks<Z: Zone>(&self, hooks: Hooks<Z>) -> Result<(), Error> {
        self.set_hooks(hooks.checking_payloads())
    }

    /// Logs a player in if necessary, and returns the ticket for its zone.
    pub async fn enter(&self, account: &str, enter: &Enter) -> Result<ZoneTicket, Error> {
        let zones = self.0.zones()?;
        if enter.client == 0 {
            return Err(Error::invalid("`client` must not be 0"));
        }

        let entering = async {
            let mut may_replace = enter.after == 0;
            loop {
                self.0.db().run(|tx| zones.log_in(tx, account, enter, may_replace)).await?;
                may_replace = false;
                if let Some(ticket) = self.0.until(|tx| self.0.zone_ticket(tx, account, enter)).await? {
                    return Ok(ticket);
                }
            }
        };
        match timeout(REQUEST_WAIT, entering).await.unwrap_or(Err(Refusal::Recovering.into())) {
            // A client gets only the name of a refusal, and this text is meant for the player.
            Err(Error::Refused(Refusal::EntryRefused, reason)) => {
                let mut ticket = ZoneTicket::default();
                ticket.reason = reason;
                Ok(ticket)
            }
            entered => entered,
        }
    }

    /// Logs a player out, and waits until its payload is saved.
    pub async fn exit(&self, connection: &Connection, account: &str, exit: &Exit) -> Result<(), Error> {
        let zones = self.0.zones()?;
        let log_out = |tx: &mut Tx| match zones.location(tx, account)? {
            location if location.client == exit.client => zones.log_out(tx, account),
            location if location.is_inside() => Err(Refusal::SessionClosed.into()),
            _ => Ok(()),
        };

        let leaving = async {
            self.0.db().run(log_out).await?;
            self.0.until(|tx| Ok((!zones.location(tx, account)?.is_inside()).then_some(()))).await?;
            self.0.env.unbind(vec![connection.clone()]).await;
            Ok(())
        };
        timeout(REQUEST_WAIT, leaving).await.unwrap_or(Err(Refusal::Recovering.into()))
    }
}

impl Shared {
    /// Waits until a read-only transaction returns a value from durable records.
    async fn until<T>(&self, read: impl Fn(&mut Tx) -> Result<Option<T>, Error>) -> Result<T, Error> {
        loop {
            let (value, watch) = Box::pin(self.db().watch(&read)).await?;
            if let Some(value) = value? {
                return Ok(value);
            }
            watch.invalidated().await;
        }
    }

    /// Returns `None` while the client must wait, and `Some(None)` if its login must be checked again.
    fn zone_ticket(
        &self,
        tx: &mut Tx,
        account: &str,
        enter: &Enter,
    ) -> Result<Option<Option<ZoneTicket>>, Error> {
        let zones = self.zones()?;
        let location = zones.location(tx, account)?;
        if location.client != enter.client || location.has_timed_out {
            return Ok(Some(None));
        }

        let mut ticket = ZoneTicket::default();
        ticket.reason.clone_from(&location.reason);
        if !location.is_inside() {
            return Ok(Some(Some(ticket)));
        }
        if location.session <= enter.after || !location.was_awake && !zones.zone(tx, &location.zone)?.is_awake
        {
            return Ok(None);
        }

        // The zone chooses the seat, so the ticket names the visit.
        let claims = Claims {
            match_id: location.match_id,
            generation: 1,
            seat: location.visit,
            serial: location.session,
            expires_ms: self.now_ms() + millis(duration(self.config.ticket_life)),
        };
        ticket.match_id = location.match_id;
        ticket.token = TicketKey::new(&location.secret).sign(claims, account).into();
        ticket.zone = location.zone;
        ticket.session = location.session;
        Ok(Some(Some(ticket)))
    }

    /// Returns `ENDED` for a failed join once the location has moved on, and with it the session's result.
    pub(super) async fn refusal_in_zone(&self, account: &str, token: &[u8]) -> Refusal {
        let Some(claims) = Claims::unverified(token) else { return Refusal::TicketInvalid };
        let reading = self.until(|tx| self.zones()?.location(tx, account).map(Some));
        match timeout(LOCATION_TIMEOUT, reading).await {
            Ok(Ok(it)) if it.match_id != claims.match_id || it.session != claims.serial => Refusal::Ended,
            _ => Refusal::Recovering,
        }
    }

    /// Returns the end of a player's last input session in a zone, without a participant if it has crossed again.
    pub(super) async fn zone_result(&self, account: &str, match_id: u64) -> Result<MatchResult, Error> {
        let location = self.db().run(|tx| self.zones()?.location(tx, account)).await?;
        let last = MatchResult::decode(&location.result[..]).ok().filter(|it| it.match_id == match_id);
        Ok(last.unwrap_or(MatchResult { match_id, aborted: DEPARTED.to_owned(), ..MatchResult::default() }))
    }
}
