//! Energy that regenerates up to a cap. It is computed on reading, so an absent player causes no work.

mod meter;
#[cfg(feature = "push")]
mod notifications;
mod part;
mod requests;
mod reward;
mod rows;
mod support;

use std::sync::Arc;

use linkstead::collections::OrderedMap;
use linkstead::data::{Data, Live};
use linkstead::prelude::*;
use serde_json::Value;

use self::meter::{Meter, Rule, Rules};
pub use self::requests::EnergyRequests;
pub(crate) use self::rows::ClientEnergy;
pub use self::rows::EnergyRow;
use crate::common::error::ensure;
use crate::common::{Common, PlayerData, millis, now_ms, paging, refresh_at};
use crate::hooks::Action;
use crate::messages::{EnergyLevel, RefillEnergy};
use crate::profiles::Profiles;
use crate::rewards::{Payout, Rewards};

/// The errors of the module `Energy`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum EnergyError {
    /// The game has no such kind of energy.
    NoSuchEnergy = 1_126_701,
    /// The player has too little energy.
    NotEnoughEnergy = 1_126_702,
    /// The player has no room for this much energy.
    EnergyFull = 1_126_703,
    /// No refill is sold at the price and size in the request; read the levels again.
    RefillChanged = 1_126_704,
}

impl RefillEnergy {
    /// Creates the request for a refill as the player has seen it.
    pub fn new(seen: &EnergyLevel) -> Self {
        Self { request_id: 0, id: seen.id.clone(), refill: seen.refill, price: seen.refill_price.clone() }
    }
}

/// Reads, spends and grants energy. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::energy::Energy;
///
/// /// Fails with `NOT_ENOUGH_ENERGY`.
/// fn enter_dungeon(energy: &Energy, tx: &mut DbTx, player: &Account) -> Result<()> {
///     energy.spend(tx, player, "stamina", 10).map(drop)
/// }
/// ```
#[derive(Clone)]
pub struct Energy {
    common: Arc<Common>,
    profiles: Profiles,
    rewards: Rewards,
    data: Live<Data>,
    rules: Table<String, Rules>,
    meters: OrderedMap<Account, String, Meter>,
}

impl Energy {
    /// Returns the handle. Fails without [`Kit::energy`](crate::Kit::energy).
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            common: Common::open_for(setup, "energy")?,
            profiles: Profiles::open(setup)?,
            rewards: Rewards::open(setup)?,
            data: setup.data()?,
            rules: setup.table()?,
            meters: setup.ordered_map()?,
        })
    }

    /// Returns a player's energy of one kind. A view that calls it follows each new point.
    pub fn get(&self, tx: &mut DbTx, player: &Account, id: &str) -> Result<EnergyLevel> {
        let data = self.data.current(tx)?;
        let row = find(&data, id)?;
        let level = level(row, &self.meter(tx, player, row)?);
        refresh_at(tx, level.next_ms);
        Ok(level)
    }

    /// Takes energy, and returns the new level.
    pub fn spend(&self, tx: &mut DbTx, player: &Account, id: &str, amount: u32) -> Result<EnergyLevel> {
        tx.nested(|tx| {
            let level = self.change(tx, player, id, |_, old| {
                old.checked_sub(amount).ok_or(EnergyError::NotEnoughEnergy)
            })?;
            self.common.action(tx, player, Action::SpendEnergy { energy: id, amount })?;
            Ok(level)
        })
    }

    /// Adds energy, and returns the new level. Fails with `ENERGY_FULL` above the cap plus the overfill.
    pub fn grant(&self, tx: &mut DbTx, player: &Account, id: &str, amount: u32) -> Result<EnergyLevel> {
        self.change(tx, player, id, |row, old| added(row, old, amount))
    }

    /// Sells a refill, if it still has the request's size and price. The price goes to the sink `energy`.
    pub fn refill(&self, tx: &mut DbTx, player: &Account, request: &RefillEnergy) -> Result<EnergyLevel> {
        let RefillEnergy { id, refill, price, .. } = request;
        let data = self.data.current(tx)?;
        let row = find(&data, id)?;
        let is_as_seen = *row.refill_price == *price && row.refill.unwrap_or(0) == *refill;
        ensure(is_as_seen && !price.is_empty(), EnergyError::RefillChanged)?;

        tx.nested(|tx| {
            let level = self.change(tx, player, id, |row, old| match row.refill {
                Some(amount) => added(row, old, amount),
                None if old < row.cap => Ok(row.cap),
                None => Err(EnergyError::EnergyFull),
            })?;
            self.rewards.pay_out(
                tx,
                player,
                Payout { origin: "energy", reference: id, price, goods: &[] },
            )?;
            self.common.action(tx, player, Action::RefillEnergy { energy: id })?;
            Ok(level)
        })
    }

    fn change(
        &self,
        tx: &mut DbTx,
        player: &Account,
        id: &str,
        new_amount: impl FnOnce(&EnergyRow, u32) -> Result<u32, EnergyError>,
    ) -> Result<EnergyLevel> {
        let data = self.data.current(tx)?;
        let row = find(&data, id)?;
        self.meters.prefetch_owners_mut(tx, std::slice::from_ref(player))?;
        let mut meter = self.meter(tx, player, row)?;

        meter.amount = new_amount(row, meter.amount)?;
        self.meters.insert(tx, player, &row.id, meter)?;

        #[cfg(feature = "push")]
        self.schedule_notification(tx, player, row, meter.time_of(row.cap))?;
        Ok(level(row, &meter))
    }

    fn meter(&self, tx: &mut DbTx, player: &Account, row: &EnergyRow) -> Result<Meter> {
        let rules = self.rules(tx, row)?;
        let created_ms = self.profiles.require(tx, player)?.created_ms;
        let stored = self.meters.get(tx, player, &row.id)?;
        Ok(stored.unwrap_or_else(|| Meter::full(&rules, created_ms)).at(&rules, now_ms(tx)))
    }

    /// Returns the rules up to the row's. The first transaction that sees a change records its time.
    fn rules(&self, tx: &mut DbTx, row: &EnergyRow) -> Result<Arc<Rules>> {
        let rule = Rule { since_ms: now_ms(tx), cap: row.cap, interval_ms: millis(row.interval) };
        let seen = self.rules.get(tx, &row.id)?.unwrap_or_default();
        if seen.ends_with(rule) {
            return Ok(seen);
        }

        let table = self.rules.clone();
        let id = row.id.clone();
        self.common.db.write_on_read(tx, move |tx| -> Result<()> {
            // Every subscriber's view gets here at once.
            if table.get(tx, &id)?.unwrap_or_default() == seen {
                table.get_or_default(tx, &id)?.push(rule);
            }
            Ok(())
        })?;
        Ok(self.rules.get(tx, &row.id)?.unwrap_or_default())
    }
}

fn find<'a>(data: &'a Data, id: &str) -> Result<&'a EnergyRow> {
    data.get(id).ok_or_else(|| Error::detailed(&EnergyError::NoSuchEnergy, format_args!("{id:.64}")))
}

fn added(row: &EnergyRow, old: u32, amount: u32) -> Result<u32, EnergyError> {
    old.checked_add(amount).filter(|new| *new <= row.amount_max()).ok_or(EnergyError::EnergyFull)
}

fn level(row: &EnergyRow, meter: &Meter) -> EnergyLevel {
    EnergyLevel {
        id: row.id.clone(),
        amount: meter.amount,
        cap: row.cap,
        next_ms: meter.time_of(row.cap.min(meter.amount.saturating_add(1))),
        full_ms: meter.time_of(row.cap),
        refill: row.refill.unwrap_or(0),
        refill_price: row.refill_price.to_vec(),
    }
}

impl PlayerData for Energy {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        paging::export_map(tx, &self.meters, account)
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        self.meters.clear(tx, account)?;
        Ok(true)
    }
}
