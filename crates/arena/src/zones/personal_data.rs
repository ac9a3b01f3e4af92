//! Reads and erases an account's locations in all zone types. It uses no rules, because the provider that erases an
//! account may declare none of those types.

use std::ops::Bound;

use tables::{Db, Error, Tx};

use crate::allocation::zone_records::{Mail, ZoneTables};
use crate::storage::PAGE;

/// The stored location of an account in one zone type.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ZonePlayer {
    /// The module id of the zone type.
    pub module: i32,
    /// Its zone, or the one in which it has logged out.
    pub zone: String,
    /// The encoded payload, as of its last entry or exit.
    pub payload: Vec<u8>,
}

impl ZoneTables {
    /// Returns the module ids of the zone types that have a stored player, with one read for each.
    pub async fn modules(&self) -> Result<Vec<i32>, Error> {
        let mut modules = Vec::new();
        let mut next = Some(i32::MIN);
        while let Some(first) = next
            && let Some(((module, _), _)) = self.locations.scan((first, String::new()).., 1).await?.pop()
        {
            modules.push(module);
            next = module.checked_add(1);
        }
        Ok(modules)
    }

    /// Returns an account's location in one zone type.
    pub fn player(&self, tx: &mut Tx, module: i32, account: &str) -> Result<Option<ZonePlayer>, Error> {
        let location = self.locations.get(tx, &(module, account.to_owned()))?;
        Ok(location.map(|it| ZonePlayer { module, zone: it.zone.clone(), payload: it.payload.clone() }))
    }

    /// Drops the events of these players that were set aside.
    pub async fn erase_events(
        &self,
        db: &Db,
        is_erased: &(dyn Fn(&str) -> bool + Sync),
    ) -> Result<(), Error> {
        let mut from = Bound::Unbounded;
        loop {
            let page = self.refused.scan((from, Bound::Unbounded), PAGE).await?;
            for (key, _) in page.iter().filter(|(_, event)| is_erased(&event.account)) {
                db.run(|tx| self.take_refused(tx, key)).await?;
            }

            let Some((last, _)) = page.last() else { return Ok(()) };
            from = Bound::Excluded(last.clone());
        }
    }

    /// Removes a player's location, and sends it out of its zone. That departure runs no hook and saves nothing.
    pub fn erase(&self, tx: &mut Tx, module: i32, account: &str) -> Result<(), Error> {
        let key = (module, account.to_owned());
        let Some(location) = self.locations.get(tx, &key)? else { return Ok(()) };

        // A zone with a visit is already awake or due, and a move has already posted this order.
        if location.is_inside()
            && location.moves().is_empty()
            && let Some(zone) = self.zones.get_mut(tx, &(module, location.zone.clone()))?
        {
            zone.post(Mail { evicted_visit: location.visit, ..Mail::default() });
        }
        self.locations.remove(tx, &key).map(drop)
    }
}
