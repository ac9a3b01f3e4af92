//! Operators' requests about zones, with results in JSON. Each needs a timeout from its caller.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::Arc;

use serde_json::{Value, json};
use tables::{Record, Table, Tx};
use wire::arena::Refusal;

use crate::allocation::zone_records::{Location, Mail, ZoneRecord};
use crate::environment::PeerAction;
use crate::error::Error;
use crate::host::operator::hex;
use crate::host::{Host, Shared};
use crate::storage::{PAGE, StoredHead};

impl Host {
    /// Lists up to `limit` zones whose names begin with `prefix`: the loaded ones, and then the others.
    pub async fn zones(&self, prefix: &str, limit: usize) -> Result<Value, Error> {
        let shared = &self.0;
        let zones = shared.zones()?;
        let named = |stored: StoredHead| Some((stored.head.zone.as_ref()?.name.clone(), stored));
        let mut loaded: BTreeMap<_, _> = shared.store.heads().await?.into_iter().filter_map(named).collect();
        loaded.retain(|name, _| name.starts_with(prefix));

        // It reads the storage, so that it takes no record away from a host.
        let mut records =
            scan(&zones.tables.zones, zones.key(prefix), limit.saturating_add(1), |_| true).await?;
        for name in loaded.keys().take(limit) {
            if !records.contains_key(name) {
                records.extend(zones.stored_zone(name).await?.map(|record| (name.clone(), record)));
            }
        }

        let unread = Arc::default();
        let running =
            loaded.iter().map(|(name, it)| shared.row(name, records.get(name).unwrap_or(&unread), Some(it)));
        let others = records.iter().filter(|(name, _)| !loaded.contains_key(*name));

        let mut rows = running.chain(others.map(|(name, record)| shared.row(name, record, None)));
        let listed: Vec<_> = rows.by_ref().take(limit).collect();
        let more = rows.next().is_some();
        Ok(json!({ "type": shared.game.name, "module": shared.game.module, "zones": listed, "more": more }))
    }

    /// Describes a zone with its players, and the messages that it has set aside.
    pub async fn zone(&self, zone: &str) -> Result<Value, Error> {
        let (name, record) = self.0.find_zone(zone).await?;
        let stored = self.0.store.find_head(record.match_id).await?;

        let mut row = self.0.row(&name, &record, stored.as_ref());
        row["accounts"] = record.visits.values().cloned().collect();
        row["set_aside"] = record.set_aside.iter().map(|message| hex(message)).collect();
        // The record counts only those since the last reset.
        row["refused_events"] = self.find_refused_events(&name, "all").await?.len().into();
        row["open_payments"] = record.payments.len().into();
        let head = stored.map(|stored| stored.head).unwrap_or_default();
        let zone = head.zone.unwrap_or_default();
        row["deadline_ms"] = zone.deadline_ms.into();
        row["snapshot_bytes"] = zone.snapshot_bytes.into();
        row["undelivered"] = head.events.saturating_sub(record.delivered).into();
        row["failure"] = json!(Some(zone.failure).filter(|it| !it.is_empty()));
        row["refused_data"] = json!(Some(zone.data_refused).filter(|it| !it.is_empty()));
        Ok(row)
    }

    /// Closes a zone, and waits until its players have left.
    pub async fn close_zone(&self, zone: &str, reason: &str) -> Result<Value, Error> {
        let zones = self.0.zones()?;
        let (name, _) = self.0.find_zone(zone).await?;

        self.0.db().run(|tx| zones.close(tx, &name, reason)).await?;
        self.0.until_zone(&name, |zone| !zone.is_awake && zone.visits.is_empty()).await?;
        self.zone(&name).await
    }

    /// Lets a closed zone take players again.
    pub async fn open_zone(&self, zone: &str) -> Result<Value, Error> {
        let zones = self.0.zones()?;
        let (name, record) = self.0.find_zone(zone).await?;
        let stored = self.0.store.find_head(record.match_id).await?;
        let has_deadline =
            stored.is_some_and(|it| it.head.zone.is_some_and(|zone| zone.deadline_ms.is_some()));

        let open = |tx: &mut Tx| match zones.zone(tx, &name)? {
            zone if zone.is_resetting => Err(Error::invalid(format!("zone {name:?} opens after its reset"))),
            zone if zone.closed_until_ms == 0 => Ok(()),
            _ => zones.update(tx, &name, |zone| {
                zone.closed_until_ms = 0;
                zone.closed_reason.clear();
                // A closed zone has no wake time. This mail has no other effect than to load it.
                if has_deadline {
                    zone.post(Mail::default());
                }
            }),
        };
        self.0.db().run(open).await?;
        self.zone(&name).await
    }

    /// Resets a zone, and waits until its state is removed.
    pub async fn reset_zone(&self, zone: &str) -> Result<Value, Error> {
        let (name, record) = self.0.find_zone(zone).await?;
        if record.match_id == 0 {
            return Err(Error::invalid(format!("zone {name:?} has no state to reset")));
        }

        self.0.db().run(|tx| self.0.zones()?.reset(tx, &name)).await?;
        self.0.until_zone(&name, |zone| !zone.is_resetting).await?;
        Ok(self.0.row(&name, &ZoneRecord::default(), None))
    }

    /// Moves a running zone to `successor`, or to any fitting host if that is empty.
    pub async fn move_zone(&self, zone: &str, successor: &str) -> Result<Value, Error> {
        let (name, record) = self.0.find_zone(zone).await?;
        if !record.is_awake {
            return Err(Error::Refused(Refusal::NoMatch, format!("zone {name:?} is not running")));
        }
        self.hand_over(record.match_id, successor).await
    }

    /// Returns a player's zone, and why it is not where it was last sent.
    pub async fn zone_player(&self, account: &str) -> Result<Value, Error> {
        let location = self.0.db().run(|tx| self.0.zones()?.location(tx, account)).await?;
        let zone = location.is_inside().then_some(&location.zone);
        Ok(json!({ "account": account, "zone": zone, "reason": location.reason }))
    }

    /// Sends a player to a zone or logs it out, and waits until it has left its present one.
    pub async fn send_player(&self, account: &str, zone: &str) -> Result<Value, Error> {
        let zones = self.0.zones()?;
        let send = |tx: &mut Tx| match zones.location(tx, account)?.session {
            // A mistyped account would get a seat and a payload.
            0 => Err(Error::invalid(format!("account {account:?} has never been in a zone"))),
            session => zones.send(tx, &[account.to_owned()], zone).map(|()| session),
        };

        let session = self.0.db().run(send).await?;
        let moved = self
            .0
            .until(|tx| Ok(Some(zones.location(tx, account)?).filter(|it| it.moves().is_empty())))
            .await?;

        let mut player = self.zone_player(account).await?;
        let has_moved = moved.session != session || !moved.is_inside() && !zone.is_empty();
        player["refused"] = (has_moved && !moved.reason.is_empty()).into();
        Ok(player)
    }

    /// Returns the first location that its zone's record does not list. One transaction writes both, so no crossing
    /// explains that.
    pub async fn check_locations(&self) -> Result<Option<String>, Error> {
        let zones = self.0.zones()?;
        for account in
            scan(&zones.tables.locations, zones.key(""), usize::MAX, Location::is_inside).await?.keys()
        {
            let check = |tx: &mut Tx| {
                let location = zones.location(tx, account)?;
                let is_listed = !location.is_inside()
                    || zones.zone(tx, &location.zone)?.visits.get(&location.visit) == Some(account);
                Ok::<_, Error>((!is_listed).then_some(location.zone))
            };
            if let Some(zone) = self.0.db().run(check).await? {
                return Ok(Some(format!("account {account:?} is in zone {zone:?}, which does not list it")));
            }
        }
        Ok(None)
    }

    /// Compares the locations of all players with the records and the seats of all zones, and returns the first
    /// difference. A player that is crossing counts as one.
    pub async fn check_zones(&self) -> Result<Option<String>, Error> {
        let zones = self.0.zones()?;
        let mut located: BTreeMap<String, BTreeMap<u64, String>> = BTreeMap::new();
        for (account, location) in
            scan(&zones.tables.locations, zones.key(""), usize::MAX, Location::is_inside).await?
        {
            located.entry(location.zone.clone()).or_default().insert(location.visit, account);
        }

        let is_active = |zone: &ZoneRecord| zone.is_awake || zone.due_ms != 0 || !zone.visits.is_empty();
        for (name, record) in scan(&zones.tables.zones, zones.key(""), usize::MAX, is_active).await? {
            let located = located.remove(&name).unwrap_or_default();
            let seated = match self.0.seated(record.match_id).await {
                // It may have fallen asleep since the scan.
                Err(_) if !self.0.find_zone(&name).await?.1.is_awake => BTreeMap::new(),
                Err(error) => return Ok(Some(format!("zone {name:?} does not respond: {error}"))),
                Ok(seated) => seated,
            };
            if located != record.visits || located != seated {
                let visits = &record.visits;
                return Ok(Some(format!(
                    "zone {name:?} seats {seated:?}, lists {visits:?}, and is the location of {located:?}"
                )));
            }
            if record.due_ms != 0 && !record.is_closed(self.0.now_ms()) {
                return Ok(Some(format!("zone {name:?} has mail and sleeps")));
            }
        }
        Ok(located
            .pop_first()
            .map(|(name, visits)| format!("zone {name:?} of {visits:?} sleeps or does not exist")))
    }
}

impl Shared {
    async fn find_zone(&self, zone: &str) -> Result<(String, Arc<ZoneRecord>), Error> {
        let zones = self.zones()?;
        let find = |tx: &mut Tx| {
            let name = zones.stored_name(tx, zone)?;
            zones.zone(tx, &name).map(|record| (name, record))
        };
        self.db().run(find).await
    }

    async fn until_zone(&self, name: &str, holds: fn(&ZoneRecord) -> bool) -> Result<(), Error> {
        self.until(|tx| Ok(holds(&*self.zones()?.zone(tx, name)?).then_some(()))).await
    }

    /// Returns the account of each visit in a zone's ledger.
    async fn seated(self: &Arc<Self>, id: u64) -> Result<BTreeMap<u64, String>, Error> {
        // A request would wake the zone, and so hide that nothing else does.
        self.store.head(id).await?.ok_or(Refusal::Recovering)?;
        let visits = self.route(id, PeerAction::Visits).await?;
        serde_json::from_slice(&visits).map_err(|error| Error::Unavailable(error.to_string()))
    }

    fn row(&self, name: &str, record: &ZoneRecord, stored: Option<&StoredHead>) -> Value {
        let loaded = stored.filter(|stored| !stored.is_unloaded);
        let zone = loaded.and_then(|stored| stored.head.zone.as_ref());
        let closed = record.is_closed(self.now_ms()).then_some(&record.closed_reason);
        let state = match loaded {
            _ if record.is_resetting => "resetting",
            _ if closed.is_some() => "closed",
            Some(stored) => self.head_state(stored),
            None if record.match_id == 0 => "unused",
            None if record.due_ms != 0 => "waking",
            None => "sleeping",
        };

        let received = zone.map_or(0, |zone| zone.received);
        json!({
            "name": name, "id": stored.map_or(record.match_id, |stored| stored.id), "state": state, "closed": closed,
            "players": zone.map_or(0, |zone| zone.players), "tick_us": zone.map(|zone| zone.tick_us),
            "node": loaded.map(|stored| &stored.head.node), "build": stored.map(|stored| &stored.head.build),
            "waiting": record.mailbox.iter().filter(|mail| mail.number > received).count(),
        })
    }
}

/// Returns the records of a module whose names begin with that of `first`, until it has at least `count`.
async fn scan<V: Record<Key = (i32, String)>>(
    table: &Table<(i32, String), V>,
    first: (i32, String),
    count: usize,
    is_wanted: fn(&V) -> bool,
) -> Result<BTreeMap<String, Arc<V>>, Error> {
    let (module, prefix) = first.clone();
    let mut found = BTreeMap::new();
    let mut from = Bound::Included(first);
    while found.len() < count {
        let mut page = table.scan((from, Bound::Unbounded), PAGE).await?;
        page.retain(|((other, name), _)| *other == module && name.starts_with(&prefix));
        let Some((last, _)) = page.last() else { break };

        from = Bound::Excluded(last.clone());
        page.retain(|(_, record)| is_wanted(record));
        found.extend(page.into_iter().map(|((_, name), record)| (name, record)));
    }
    Ok(found)
}
