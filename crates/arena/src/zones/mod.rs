//! The transactions of zones: their names, records and mailboxes. It runs no zone.
//!
//! Everything reaches a zone as numbered mail in its record, and leaves it as numbered events of its ticks. Each side
//! stores the last number that it has applied, so both directions work in order and once, with constant state.

mod crossing;
mod payments;
pub(crate) mod personal_data;
mod players;
pub(crate) mod refused_events;

use std::sync::Arc;

use tables::Tx;
use wire::arena::Refusal;
use wire::arena::message::INPUT_BYTES_MAX;

use crate::allocation::zone_records::{DueZone, Location, Mail, ZoneRecord, ZoneTables};
use crate::config::unix_millis;
use crate::error::Error;
use crate::game::zone::{Layout, NAME_BYTES_MAX, Summary, ZoneEvent, ZoneEventKind, shorten};
use crate::shared::Shared;
use crate::simulation::ZoneType;
use crate::storage::zone::NEVER;
pub(crate) use crossing::result_of;
pub(crate) use payments::Unpaid;

/// The messages in one mailbox.
const MESSAGES_MAX: usize = 256;
const SET_ASIDE_MAX: usize = 16;

/// The zones of one type.
#[derive(Clone, Copy)]
pub(crate) struct Directory<'a> {
    shared: &'a Shared,
    game: ZoneType,
    pub tables: &'a ZoneTables,
}

/// A valid name of a zone.
#[derive(Clone, Copy)]
pub(crate) struct Address<'a> {
    pub base: &'a str,
    /// `None` for any copy.
    copy: Option<u32>,
    pub layout: Layout,
}

impl Address<'_> {
    /// Returns the name of its record. The first copy has no number, so a zone keeps its state when it gains copies.
    pub fn name(&self) -> String {
        match self.copy {
            Some(copy @ 2..) => format!("{}#{copy}", self.base),
            _ => self.base.to_owned(),
        }
    }

    fn exact(self) -> Self {
        Self { copy: self.copy.or(Some(1)), ..self }
    }
}

impl Shared {
    pub fn zones(&self) -> Result<Directory<'_>, Error> {
        match self.game.zone.zip(self.allocator.tables.zones.as_ref()) {
            Some((game, tables)) => Ok(Directory { shared: self, game, tables }),
            None => Err(Error::invalid(format!("match type {} has no zones", self.game.name))),
        }
    }
}

impl Directory<'_> {
    pub fn address<'n>(&self, name: &'n str) -> Result<Address<'n>, Error> {
        if !(1..=NAME_BYTES_MAX).contains(&name.len()) || name.contains(char::is_control) {
            let rule = format!("a zone's name has 1 to {NAME_BYTES_MAX} bytes and no control character");
            return Err(Error::invalid(rule));
        }

        // The `#` belongs to the name unless the zone has copies, since an account may contain one.
        let as_copy = name.rsplit_once('#').and_then(|(base, number)| {
            let copy = Some(number.parse().ok()?);
            Some(Address { base, copy, layout: (self.game.layout)(base).filter(|it| it.copies > 1)? })
        });
        as_copy
            .or_else(|| Some(Address { base: name, copy: None, layout: (self.game.layout)(name)? }))
            .filter(|it| it.copy.is_none_or(|copy| (1..=it.layout.copies).contains(&copy)))
            .ok_or_else(|| Error::invalid(format!("there is no zone {name:?}")))
    }

    /// Returns a name without the copy's number.
    pub fn base(&self, name: &str) -> String {
        self.address(name).map_or(name, |address| address.base).to_owned()
    }

    pub fn key(&self, name: &str) -> (i32, String) {
        (self.shared.game.module, name.to_owned())
    }

    /// Returns the default for a zone that was never used.
    pub fn zone(&self, tx: &mut Tx, name: &str) -> Result<Arc<ZoneRecord>, Error> {
        Ok(self.tables.zones.get(tx, &self.key(name))?.unwrap_or_default())
    }

    /// Reads a zone's record from the storage, without taking it away from the provider that holds it.
    pub async fn stored_zone(&self, name: &str) -> Result<Option<Arc<ZoneRecord>>, Error> {
        let mut found = self.tables.zones.scan(self.key(name)..=self.key(name), 1).await?;
        Ok(found.pop().map(|(_, record)| record))
    }

    pub fn location(&self, tx: &mut Tx, account: &str) -> Result<Location, Error> {
        Ok(self.tables.locations.get(tx, &self.key(account))?.as_deref().cloned().unwrap_or_default())
    }

    fn put_location(&self, tx: &mut Tx, account: &str, location: Location) -> Result<(), Error> {
        Ok(self.tables.locations.put(tx, &self.key(account), location)?)
    }

    /// Changes or creates a zone's record, and lists the zone as due while it sleeps with work to do.
    pub fn update<T>(
        &self,
        tx: &mut Tx,
        name: &str,
        change: impl FnOnce(&mut ZoneRecord) -> T,
    ) -> Result<T, Error> {
        let key = self.key(name);
        if self.tables.zones.get_mut(tx, &key)?.is_none() {
            let match_id = self.shared.allocator.tables.match_ids.next(tx)?;
            let secret = net::machine::random::<32>().to_vec();
            self.tables.zones.put(tx, &key, ZoneRecord { match_id, secret, ..ZoneRecord::default() })?;
        }

        let now_ms = unix_millis(tx.now());
        let zone = self.tables.zones.get_or_default(tx, &key)?;
        let changed = change(zone);

        let has_mail = !zone.mailbox.is_empty() && zone.closed_until_ms != NEVER;
        let is_due = !zone.is_awake && (has_mail || zone.is_resetting || !zone.visits.is_empty());
        if is_due && zone.due_ms == 0 {
            zone.due_ms = now_ms.max(1);
            let listing = DueZone { match_id: zone.match_id };
            self.tables.due.put(tx, &key, listing)?;
            // If the queue is full or this provider fails, a scan finds the zone.
            let due = self.shared.due_zones.clone();
            tx.on_commit(move || drop(due.send(key.1)));
        } else if !is_due && std::mem::take(&mut zone.due_ms) != 0 {
            self.tables.due.remove(tx, &key)?;
        }
        Ok(changed)
    }

    pub fn message(&self, tx: &mut Tx, zone: &str, body: Vec<u8>) -> Result<(), Error> {
        let name = self.address(zone)?.name();
        if body.len() > INPUT_BYTES_MAX {
            let details = format!("a message has {} bytes; the limit is {INPUT_BYTES_MAX}", body.len());
            return Err(Error::Refused(Refusal::InputInvalid, details));
        }

        self.tables.zones.prefetch_mut(tx, &[self.key(&name)])?;
        if self.zone(tx, &name)?.mailbox.iter().filter(|mail| mail.message.is_some()).count() >= MESSAGES_MAX
        {
            let details = format!("zone {name:?} has {MESSAGES_MAX} messages waiting");
            return Err(Error::Refused(Refusal::QueueFull, details));
        }
        self.update(tx, &name, |zone| zone.post(Mail { message: Some(body), ..Mail::default() })).map(drop)
    }

    /// Applies an event of the zone `name`.
    pub fn apply(&self, tx: &mut Tx, name: &str, event: ZoneEvent) -> Result<(), Error> {
        if let Some(summary) = &event.summary {
            return self.store_summary(tx, name, summary);
        }

        match event.kind() {
            _ if event.keeps_payment.is_some() => self.settle_payment(tx, name, &event),
            ZoneEventKind::Departure => self.depart(tx, name, event),
            ZoneEventKind::Restart => self.end_session(tx, name, &event),
            ZoneEventKind::Message => self.forward(tx, event),
            ZoneEventKind::SetAside => {
                self.count_drop(tx, name, "set_aside");
                self.update(tx, name, |zone| {
                    zone.set_aside.push(event.body);
                    zone.set_aside.drain(..zone.set_aside.len().saturating_sub(SET_ASIDE_MAX));
                })
            }
        }
    }

    fn store_summary(&self, tx: &mut Tx, name: &str, summary: &Summary) -> Result<(), Error> {
        match &self.shared.hooks()?.summaries {
            Some(summaries) if summaries.table == summary.table => {
                (summaries.store)(tx, name, Some(&summary.record))
            }
            _ => {
                self.report_loss(tx, name, "store a summary: `Hooks::summaries` does not name its table");
                Ok(())
            }
        }
    }

    /// Logs and counts work of an event that is left undone, because no retry could do it.
    pub fn report_loss(&self, tx: &mut Tx, name: &str, what: &str) {
        let failures = self.shared.stats.failed_deliveries.clone();
        let zone = name.to_owned();
        let what = what.to_owned();
        tx.on_commit(move || {
            failures.increment(1);
            tracing::error!(zone, "failed to {what}; continuing without it");
        });
    }

    /// A full mailbox makes the sender's events wait, unless it would never drain.
    fn forward(&self, tx: &mut Tx, ZoneEvent { to, body, .. }: ZoneEvent) -> Result<(), Error> {
        let Ok(name) = self.address(&to).map(|address| address.name()) else {
            self.count_drop(tx, &to, "unknown");
            return Ok(());
        };

        let now_ms = unix_millis(tx.now());
        match self.message(tx, &to, body) {
            Err(Error::Refused(..)) if self.zone(tx, &name)?.is_closed(now_ms) => {
                self.count_drop(tx, &name, "closed");
                Ok(())
            }
            sent => sent,
        }
    }

    fn count_drop(&self, tx: &mut Tx, zone: &str, cause: &'static str) {
        let dropped = self.shared.stats.dropped_messages(cause);
        let zone = zone.to_owned();
        tx.on_commit(move || {
            dropped.increment(1);
            tracing::warn!(zone, cause, "failed to deliver a message to a zone; continuing without it");
        });
    }

    /// Returns the name of a zone's record. It also accepts a stored zone that the rules no longer know.
    pub fn stored_name(&self, tx: &mut Tx, zone: &str) -> Result<String, Error> {
        match self.address(zone) {
            Err(_) if zone.len() <= NAME_BYTES_MAX && self.zone(tx, zone)?.match_id != 0 => {
                Ok(zone.to_owned())
            }
            address => Ok(address?.name()),
        }
    }

    /// Makes a zone return its players and refuse others, until it is opened.
    pub fn close(&self, tx: &mut Tx, name: &str, reason: &str) -> Result<(), Error> {
        self.update(tx, name, |zone| {
            zone.closed_until_ms = NEVER;
            zone.closed_reason = shorten(reason);
        })
    }

    /// Closes a zone and drops its messages. Its state is removed once it sleeps.
    pub fn reset(&self, tx: &mut Tx, zone: &str) -> Result<(), Error> {
        let name = self.stored_name(tx, zone)?;
        if self.zone(tx, &name)?.match_id == 0 {
            return Ok(());
        }

        self.close(tx, &name, "it is being reset")?;
        self.update(tx, &name, |zone| {
            zone.is_resetting = true;
            zone.mailbox.retain(|mail| mail.message.is_none());
        })
    }

    /// Removes the record of a reset zone whose data is gone. Messages since the reset go to its successor.
    pub fn complete_reset(&self, tx: &mut Tx, name: &str, id: u64) -> Result<(), Error> {
        let old = self.zone(tx, name)?;
        if old.match_id != id {
            return Ok(());
        }

        self.tables.zones.remove(tx, &self.key(name))?;
        self.tables.due.remove(tx, &self.key(name))?;
        if let Some(summaries) = &self.shared.hooks()?.summaries {
            (summaries.store)(tx, name, None)?;
        }
        for mail in old.mailbox.iter().filter(|mail| mail.message.is_some()) {
            self.update(tx, name, |zone| zone.post(mail.clone()))?;
        }
        Ok(())
    }
}
