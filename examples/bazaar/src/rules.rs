//! The bazaar's rules for single records: coins and items are never created or lost, except when an account
//! is opened and by operators. No I/O. A handler that fails halfway changes nothing, because its transaction is not committed.

use crate::codes::Refusal;
use crate::messages::Course;
use crate::records::{Account, Bag, Offer, Parcel, Place, Shelf};

/// The kinds of item. Each has its own shelf, so trades in different kinds do not conflict.
pub const KINDS: [&str; 12] =
    ["apple", "bell", "candle", "drum", "fig", "horn", "jar", "knife", "lamp", "pearl", "rug", "salt"];
/// Coins of a new account.
pub const START_COINS: u64 = 100;
/// Items of each kind in a new bag.
pub const START_ITEMS: u64 = 10;
/// Maximum open offers per account.
pub const OFFERS_MAX: usize = 8;
/// Maximum open offers per kind. Further offers are rejected, since dropping the oldest would cancel it
/// without its seller's consent.
pub const SHELF_MAX: usize = 64;
/// Maximum amount or price: above the total supply, and small enough that sums do not overflow.
pub const AMOUNT_MAX: u64 = 1 << 40;
/// Each session gets its own range of 2^32 request numbers.
const SESSION_REQUESTS_BITS: u32 = 32;

type Allowed<T = ()> = Result<T, Refusal>;

/// Checks that `name` is a traded kind.
pub fn check_kind(name: &str) -> Allowed {
    if KINDS.contains(&name) { Ok(()) } else { Err(Refusal::NoSuchKind) }
}

/// Checks that `count` is between 1 and [`AMOUNT_MAX`].
pub fn check_amount(count: u64) -> Allowed<u64> {
    if (1..=AMOUNT_MAX).contains(&count) { Ok(count) } else { Err(Refusal::BadAmount) }
}

impl Account {
    /// Returns a new account.
    pub fn fresh() -> Self {
        Self { coins: START_COINS, ..Self::default() }
    }

    /// Starts a session and returns its first request number, which is larger than all earlier ones.
    pub fn begin(&mut self) -> u64 {
        self.sessions += 1;
        self.sessions << SESSION_REQUESTS_BITS
    }

    pub fn spend(&mut self, coins: u64) -> Allowed {
        self.coins = self.coins.checked_sub(coins).ok_or(Refusal::TooFewCoins)?;
        Ok(())
    }

    pub fn earn(&mut self, coins: u64) {
        self.coins = self.coins.saturating_add(coins);
    }

    pub fn open_offer(&mut self, number: u64) -> Allowed {
        if self.offers.len() >= OFFERS_MAX {
            return Err(Refusal::TooManyOffers);
        }
        self.offers.push(number);
        Ok(())
    }

    pub fn end_offer(&mut self, number: u64) {
        self.offers.retain(|offer| *offer != number);
    }
}

impl Bag {
    /// Returns the bag of a new account.
    pub fn fresh() -> Self {
        Self { items: KINDS.map(|kind| (kind.to_owned(), START_ITEMS)).into() }
    }

    pub fn take(&mut self, kind: &str, count: u64) -> Allowed {
        let has = self.items.get_mut(kind).ok_or(Refusal::TooFewItems)?;
        *has = has.checked_sub(count).ok_or(Refusal::TooFewItems)?;
        if *has == 0 {
            self.items.remove(kind);
        }
        Ok(())
    }

    pub fn add(&mut self, kind: &str, count: u64) {
        *self.items.entry(kind.to_owned()).or_default() += count;
    }
}

impl Shelf {
    /// Adds an offer to the shelf.
    pub fn insert(&mut self, seller: &str, number: u64, offer: &Offer) -> Allowed {
        if self.places.len() >= SHELF_MAX {
            return Err(Refusal::ShelfFull);
        }
        let (count, price) = (offer.count, offer.price);
        self.places.push(Place { seller: seller.to_owned(), number, count, price });
        Ok(())
    }

    pub fn take(&mut self, seller: &str, number: u64) -> Allowed {
        let is = |listing: &Place| listing.seller == seller && listing.number == number;
        let at = self.places.iter().position(is).ok_or(Refusal::NoSuchOffer)?;
        self.places.remove(at);
        Ok(())
    }
}

impl Parcel {
    /// Returns a new, unpaid parcel.
    pub fn packed(to: String, kind: String, count: u64, price: u64) -> Self {
        Self { to, kind, count, price, course: Course::Packed.into() }
    }

    /// Returns the number of items in the parcel.
    pub fn items(&self) -> u64 {
        if matches!(self.course(), Course::Packed | Course::Paid) { self.count } else { 0 }
    }

    /// Returns the number of coins in the parcel.
    pub fn coins(&self) -> u64 {
        if self.course() == Course::Paid { self.price } else { 0 }
    }

    /// Moves to state `to` if the transition is valid: packed to paid or returned, or paid to delivered.
    /// Otherwise returns false and changes nothing: another step came first.
    pub fn advance(&mut self, to: Course) -> bool {
        let from = match to {
            Course::Paid | Course::Returned => Course::Packed,
            Course::Delivered => Course::Paid,
            Course::Packed | Course::Unknown => return false,
        };
        let fits = self.course() == from;
        if fits {
            self.set_course(to);
        }
        fits
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn offer(kind: &str) -> Offer {
        Offer { kind: kind.into(), count: 2, price: 5 }
    }

    #[test]
    fn account_cannot_be_overdrawn() {
        let mut account = Account::fresh();
        assert_eq!(account.spend(START_COINS + 1), Err(Refusal::TooFewCoins));
        assert_eq!(account.coins, START_COINS);
        account.spend(START_COINS).unwrap();
        assert_eq!((account.coins, account.spend(1)), (0, Err(Refusal::TooFewCoins)));
        account.earn(3);
        assert_eq!(account.coins, 3);
    }

    #[test]
    fn bag_cannot_be_overdrawn() {
        let mut bag = Bag::fresh();
        assert_eq!(bag.take("apple", START_ITEMS + 1), Err(Refusal::TooFewItems));
        assert_eq!(bag, Bag::fresh());
        bag.take("apple", START_ITEMS).unwrap();
        assert!(!bag.items.contains_key("apple"), "a zero count left an entry");
        assert_eq!(bag.take("apple", 1), Err(Refusal::TooFewItems));
        bag.add("apple", 2);
        assert_eq!((bag.items["apple"], bag.items["rug"]), (2, START_ITEMS));
    }

    #[test]
    fn full_shelf_rejects_an_offer_and_is_unchanged() {
        let mut shelf = Shelf::default();
        (0..SHELF_MAX as u64).for_each(|number| shelf.insert("ann", number, &offer("rug")).unwrap());
        let before = shelf.clone();
        assert_eq!(shelf.insert("ann", 100, &offer("rug")), Err(Refusal::ShelfFull));
        assert_eq!(shelf, before);
        assert_eq!(
            shelf.take("bob", 7),
            Err(Refusal::NoSuchOffer),
            "another seller's offer with the same number"
        );
        shelf.take("ann", 7).unwrap();
        assert_eq!(shelf.take("ann", 7), Err(Refusal::NoSuchOffer));
        shelf.insert("ann", 100, &offer("rug")).unwrap();
        assert_eq!((shelf.places.len(), shelf.places[7].number), (SHELF_MAX, 8));
    }

    #[test]
    fn unknown_kind_is_rejected() {
        assert!(KINDS.iter().all(|name| check_kind(name).is_ok()));
        assert_eq!(check_kind("moon"), Err(Refusal::NoSuchKind));
    }

    #[test]
    fn open_offers_per_account_are_limited() {
        let mut account = Account::fresh();
        (0..OFFERS_MAX as u64).for_each(|id| account.open_offer(id).unwrap());
        assert_eq!(account.open_offer(100), Err(Refusal::TooManyOffers));
        account.end_offer(3);
        account.open_offer(100).unwrap();
        assert!(!account.offers.contains(&3) && account.offers.len() == OFFERS_MAX);
    }

    #[test]
    fn amounts_are_positive_and_bounded() {
        assert_eq!((check_amount(0), check_amount(1)), (Err(Refusal::BadAmount), Ok(1)));
        assert_eq!(
            (check_amount(AMOUNT_MAX), check_amount(AMOUNT_MAX + 1)),
            (Ok(AMOUNT_MAX), Err(Refusal::BadAmount))
        );
    }

    #[test]
    fn numbers_of_a_later_session_are_larger() {
        let mut account = Account::fresh();
        let first = account.begin();
        assert!(first > 0 && account.begin() > first + u64::from(u32::MAX));
    }

    #[test]
    fn parcel_allows_only_valid_transitions() {
        use Course::{Delivered, Packed, Paid, Returned, Unknown};
        let packed = Parcel::packed("bob".into(), "rug".into(), 2, 5);
        assert_eq!((packed.course(), packed.items(), packed.coins()), (Packed, 2, 0));
        // The valid transitions, with the items and coins in the parcel afterwards.
        let own = [(Packed, Paid, 2, 5), (Packed, Returned, 0, 0), (Paid, Delivered, 0, 0)];
        for from in [Unknown, Packed, Paid, Delivered, Returned] {
            for to in [Unknown, Packed, Paid, Delivered, Returned] {
                let mut parcel = packed.clone();
                parcel.set_course(from);
                let before = parcel.clone();
                let expected = own.iter().find(|(own, next, ..)| (*own, *next) == (from, to));
                assert_eq!(parcel.advance(to), expected.is_some(), "{from:?} to {to:?}");
                match expected {
                    Some((_, _, items, coins)) => {
                        let is = (parcel.course(), parcel.items(), parcel.coins());
                        assert_eq!(is, (to, *items, *coins));
                    }
                    None => assert_eq!(parcel, before),
                }
            }
        }
    }
}
