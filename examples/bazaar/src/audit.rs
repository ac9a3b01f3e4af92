//! Checks that coins and items are conserved. The audit reads the storage, not the providers' caches, so run
//! it only while no trades happen: before the providers start or after they stop.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Bound;

use linkstead::prelude::*;
use linkstead::transactions::Key;
use serde::Serialize;
use tables::{Backend, BackendError};

use crate::messages::Course;
use crate::records::{Account, Bag, Grants, Offer, Parcel, Shelf};
use crate::rules::{KINDS, START_COINS, START_ITEMS};

/// Records per scan.
const PAGE: usize = 1_000;

/// Actual and expected totals.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct Audit {
    pub accounts: u64,
    /// Coins in accounts and parcels.
    pub coins: u64,
    /// Starting coins and operators' grants, less the confiscated coins.
    pub coins_granted: u64,
    /// Items in bags, open offers and parcels, by kind.
    pub items: BTreeMap<String, u64>,
    /// Items granted of each kind.
    pub items_granted: u64,
    pub offers: u64,
    /// Parcels in transit.
    pub parcels: u64,
    /// Violations found; empty if the audit passed.
    pub wrong: Vec<String>,
}

/// All stored records.
#[derive(Debug, Default)]
struct Snapshot {
    accounts: BTreeMap<String, Account>,
    bags: BTreeMap<String, Bag>,
    offers: BTreeMap<(String, u64), Offer>,
    shelves: BTreeMap<String, Shelf>,
    parcels: BTreeMap<(String, u64), Parcel>,
    grants: BTreeMap<String, Grants>,
}

/// Reads all records and checks the totals.
///
/// # Errors
///
/// Fails if the storage cannot be read.
pub async fn audit(storage: &dyn Backend) -> Result<Audit, BackendError> {
    let snapshot = Snapshot {
        accounts: read(storage).await?,
        bags: read(storage).await?,
        offers: read(storage).await?,
        shelves: read(storage).await?,
        parcels: read(storage).await?,
        grants: read(storage).await?,
    };
    Ok(snapshot.count())
}

async fn read<V: Record>(storage: &dyn Backend) -> Result<BTreeMap<V::Key, V>, BackendError> {
    let damaged = || BackendError::Damaged { what: format!("a record of table {}", V::TABLE) };
    let (mut all, mut last) = (BTreeMap::new(), None::<bytes::Bytes>);
    loop {
        let from = last.as_deref().map_or(Bound::Unbounded, Bound::Excluded);
        let page = storage.scan(V::ID, from, PAGE).await?;
        let is_last = page.len() < PAGE;
        last = page.last().map(|(key, _)| key.clone());
        for (key, stored) in page {
            let key = V::Key::decode(&mut &key[..]).ok_or_else(damaged)?;
            all.insert(key, V::decode(stored.value).map_err(|_| damaged())?);
        }
        if is_last {
            return Ok(all);
        }
    }
}

impl Snapshot {
    fn count(&self) -> Audit {
        let accounts = self.accounts.len() as u64;
        // An operator can write any number into a record.
        let own = self.accounts.values().map(|account| account.coins).fold(0, u64::saturating_add);
        let granted =
            self.grants.values().map(|it| it.granted).fold(accounts * START_COINS, u64::saturating_add);
        let confiscated = self.grants.values().map(|it| it.confiscated).fold(0, u64::saturating_add);
        let mut audit = Audit {
            accounts,
            coins: self.parcels.values().map(Parcel::coins).fold(own, u64::saturating_add),
            coins_granted: granted.saturating_sub(confiscated),
            items_granted: accounts * START_ITEMS,
            offers: self.offers.len() as u64,
            parcels: self.parcels.values().filter(|parcel| parcel.items() > 0).count() as u64,
            ..Audit::default()
        };
        let in_bags = self.bags.values().flat_map(|bag| bag.items.iter().map(|(kind, count)| (kind, *count)));
        let offered = self.offers.values().map(|offer| (&offer.kind, offer.count));
        let packed = self.parcels.values().map(|parcel| (&parcel.kind, parcel.items()));
        for (kind, count) in in_bags.chain(offered).chain(packed) {
            *audit.items.entry(kind.clone()).or_default() += count;
        }
        audit.wrong = self.wrong(&audit);
        audit
    }

    fn wrong(&self, sums: &Audit) -> Vec<String> {
        let mut wrong = Vec::new();
        if sums.coins != sums.coins_granted {
            wrong.push(format!("{} coins, of which {} were granted", sums.coins, sums.coins_granted));
        }
        for kind in KINDS {
            let count = sums.items.get(kind).copied().unwrap_or_default();
            if count != sums.items_granted {
                wrong.push(format!("{count} of {kind}, of which {} were granted", sums.items_granted));
            }
        }
        if !self.accounts.keys().eq(self.bags.keys()) {
            wrong.push("an account without a bag, or a bag without an account".to_owned());
        }
        let offers: BTreeSet<_> =
            self.offers.iter().map(|(id, offer)| (id.clone(), offer.kind.clone())).collect();
        let on = |(kind, shelf): (&String, &Shelf)| -> Vec<_> {
            shelf
                .places
                .iter()
                .map(|listing| ((listing.seller.clone(), listing.number), kind.clone()))
                .collect()
        };
        if self.shelves.iter().flat_map(on).collect::<BTreeSet<_>>() != offers {
            wrong.push("an offer that is on no shelf, or a shelf entry without an offer".to_owned());
        }
        let of = |(name, account): (&String, &Account)| -> Vec<_> {
            account.offers.iter().map(|number| (name.clone(), *number)).collect()
        };
        let known: BTreeSet<_> = self.accounts.iter().flat_map(of).collect();
        if !known.iter().eq(self.offers.keys()) {
            wrong.push(
                "an offer that its account does not list, or a listed offer that does not exist".to_owned(),
            );
        }
        for ((sender, number), parcel) in &self.parcels {
            if let Some(what) = self.wrong_parcel(sender, parcel) {
                wrong.push(format!("parcel {number} of {sender} {what}"));
            }
        }
        wrong
    }

    fn wrong_parcel(&self, sender: &str, parcel: &Parcel) -> Option<&'static str> {
        let has = |name: &str| self.accounts.contains_key(name);
        match Course::try_from(parcel.course) {
            Err(_) | Ok(Course::Unknown) => Some("has an unknown state"),
            Ok(_) if !has(sender) => Some("has no sender account"),
            Ok(Course::Paid | Course::Delivered) if !has(&parcel.to) => {
                Some("was paid by an unknown account")
            }
            Ok(_) if parcel.count == 0 => Some("is empty"),
            Ok(_) => None,
        }
    }
}

impl Audit {
    pub fn holds(&self) -> bool {
        self.wrong.is_empty()
    }
}

impl std::fmt::Display for Audit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let Self { accounts, coins, offers, parcels, .. } = self;
        write!(
            f,
            "{accounts} accounts, {coins} coins, {offers} open offers, {parcels} parcels on their way"
        )?;
        if self.holds() { f.write_str(", all there") } else { write!(f, ": {}", self.wrong.join("; ")) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Two accounts. One offers two apples and has sent three figs (unpaid) and four horns (paid).
    fn snapshot() -> Snapshot {
        let mut snapshot = Snapshot::default();
        for name in ["ann", "bob"] {
            snapshot.accounts.insert(name.into(), Account::fresh());
            snapshot.bags.insert(name.into(), Bag::fresh());
        }
        let offer = Offer { kind: "apple".into(), count: 2, price: 5 };
        snapshot.shelves.entry("apple".into()).or_default().insert("ann", 7, &offer).unwrap();
        snapshot.bags.get_mut("ann").unwrap().take("apple", 2).unwrap();
        snapshot.accounts.get_mut("ann").unwrap().open_offer(7).unwrap();
        snapshot.offers.insert(("ann".into(), 7), offer);
        for (number, kind, count) in [(8, "fig", 3), (9, "horn", 4)] {
            snapshot.bags.get_mut("ann").unwrap().take(kind, count).unwrap();
            snapshot
                .parcels
                .insert(("ann".into(), number), Parcel::packed("bob".into(), kind.into(), count, 5));
        }
        snapshot.accounts.get_mut("bob").unwrap().spend(5).unwrap();
        assert!(snapshot.parcel(9).advance(Course::Paid));
        snapshot
    }

    impl Snapshot {
        fn parcel(&mut self, number: u64) -> &mut Parcel {
            self.parcels.get_mut(&("ann".to_owned(), number)).unwrap()
        }
    }

    #[test]
    fn offered_and_in_transit_goods_are_counted() {
        let audit = snapshot().count();
        assert!(audit.holds(), "{audit}");
        assert_eq!((audit.accounts, audit.coins, audit.offers, audit.parcels), (2, 200, 1, 2));
        assert_eq!(["apple", "fig", "horn"].map(|kind| audit.items[kind]), [20; 3]);
        let said = "2 accounts, 200 coins, 1 open offers, 2 parcels on their way, all there";
        assert_eq!(audit.to_string(), said);
    }

    #[test]
    fn coins_of_operators_must_be_booked() {
        let mut snapshot = snapshot();
        snapshot.grants.insert("ann".into(), Grants { granted: 30, confiscated: 130, ..Grants::default() });
        assert!(!snapshot.count().holds());
        snapshot.accounts.get_mut("ann").unwrap().coins = 0;
        assert!(snapshot.count().holds(), "{}", snapshot.count());
    }

    #[test]
    fn every_inconsistency_is_detected() {
        type Break = fn(&mut Snapshot);
        let breaks: [(Break, &str); 15] = [
            (|snapshot| snapshot.accounts.get_mut("bob").unwrap().coins = u64::MAX, "551615 coins"),
            (|snapshot| snapshot.accounts.get_mut("bob").unwrap().coins -= 1, "199 coins"),
            (|snapshot| snapshot.accounts.get_mut("bob").unwrap().coins += 1, "201 coins"),
            (|snapshot| snapshot.bags.get_mut("bob").unwrap().add("rug", 1), "21 of rug"),
            (|snapshot| drop(snapshot.bags.remove("bob")), "without a bag"),
            (|snapshot| snapshot.offers.clear(), "shelf entry without"),
            (|snapshot| snapshot.shelves.clear(), "on no shelf"),
            (|snapshot| snapshot.accounts.get_mut("ann").unwrap().offers.clear(), "does not list"),
            (|snapshot| drop(snapshot.parcels.remove(&("ann".to_owned(), 8))), "17 of fig"),
            (|snapshot| snapshot.parcel(9).set_course(Course::Packed), "195 coins"),
            (|snapshot| snapshot.parcel(9).set_course(Course::Returned), "16 of horn"),
            (|snapshot| snapshot.parcel(8).course = 77, "parcel 8 of ann has an unknown state"),
            (
                |snapshot| snapshot.parcel(9).to = "carl".into(),
                "parcel 9 of ann was paid by an unknown account",
            ),
            (|snapshot| snapshot.parcel(8).count = 0, "parcel 8 of ann is empty"),
            (
                |snapshot| {
                    let parcel = snapshot.parcel(8).clone();
                    snapshot.parcels.insert(("carl".into(), 1), parcel);
                },
                "parcel 1 of carl has no sender account",
            ),
        ];
        for (spoil, expected) in breaks {
            let mut snapshot = snapshot();
            spoil(&mut snapshot);
            let audit = snapshot.count();
            assert!(!audit.holds() && audit.to_string().contains(expected), "{expected}: {audit}");
        }
    }
}
