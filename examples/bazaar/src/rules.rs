//! The bazaar's rules for single records: coins and items are never created or lost, except when an account
//! is opened. No I/O. A handler that fails halfway changes nothing, because its transaction is not committed.

use crate::codes::{
    BAD_AMOUNT, NO_SUCH_KIND, NO_SUCH_OFFER, SHELF_FULL, TOO_FEW_COINS, TOO_FEW_ITEMS, TOO_MANY_OFFERS,
};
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

type Allowed<T = ()> = Result<T, i32>;

/// Checks that `name` is a traded kind.
pub fn kind(name: &str) -> Allowed {
    if KINDS.contains(&name) { Ok(()) } else { Err(NO_SUCH_KIND) }
}

/// Checks that `count` is between 1 and [`AMOUNT_MAX`].
pub fn amount(count: u64) -> Allowed<u64> {
    if (1..=AMOUNT_MAX).contains(&count) { Ok(count) } else { Err(BAD_AMOUNT) }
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

    pub fn pay(&mut self, coins: u64) -> Allowed {
        self.coins = self.coins.checked_sub(coins).ok_or(TOO_FEW_COINS)?;
        Ok(())
    }

    pub fn earn(&mut self, coins: u64) {
        self.coins += coins;
    }

    pub fn add_offer(&mut self, number: u64) -> Allowed {
        if self.offers.len() >= OFFERS_MAX {
            return Err(TOO_MANY_OFFERS);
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

    pub fn remove(&mut self, kind: &str, count: u64) -> Allowed {
        let has = self.items.get_mut(kind).ok_or(TOO_FEW_ITEMS)?;
        *has = has.checked_sub(count).ok_or(TOO_FEW_ITEMS)?;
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
    pub fn add(&mut self, seller: &str, number: u64, offer: &Offer) -> Allowed {
        if self.places.len() >= SHELF_MAX {
            return Err(SHELF_FULL);
        }
        let (count, price) = (offer.count, offer.price);
        self.places.push(Place { seller: seller.to_owned(), number, count, price });
        Ok(())
    }

    pub fn remove(&mut self, seller: &str, number: u64) -> Allowed {
        let is = |place: &Place| place.seller == seller && place.number == number;
        let at = self.places.iter().position(is).ok_or(NO_SUCH_OFFER)?;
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
        assert_eq!(account.pay(START_COINS + 1), Err(TOO_FEW_COINS));
        assert_eq!(account.coins, START_COINS);
        account.pay(START_COINS).unwrap();
        assert_eq!((account.coins, account.pay(1)), (0, Err(TOO_FEW_COINS)));
        account.earn(3);
        assert_eq!(account.coins, 3);
    }

    #[test]
    fn bag_cannot_be_overdrawn() {
        let mut bag = Bag::fresh();
        assert_eq!(bag.remove("apple", START_ITEMS + 1), Err(TOO_FEW_ITEMS));
        assert_eq!(bag, Bag::fresh());
        bag.remove("apple", START_ITEMS).unwrap();
        assert!(!bag.items.contains_key("apple"), "a zero count left an entry");
        assert_eq!(bag.remove("apple", 1), Err(TOO_FEW_ITEMS));
        bag.add("apple", 2);
        assert_eq!((bag.items["apple"], bag.items["rug"]), (2, START_ITEMS));
    }

    #[test]
    fn full_shelf_rejects_an_offer_and_is_unchanged() {
        let mut shelf = Shelf::default();
        (0..SHELF_MAX as u64).for_each(|number| shelf.add("ann", number, &offer("rug")).unwrap());
        let before = shelf.clone();
        assert_eq!(shelf.add("ann", 100, &offer("rug")), Err(SHELF_FULL));
        assert_eq!(shelf, before);
        assert_eq!(shelf.remove("bob", 7), Err(NO_SUCH_OFFER), "another seller's offer with the same number");
        shelf.remove("ann", 7).unwrap();
        assert_eq!(shelf.remove("ann", 7), Err(NO_SUCH_OFFER));
        shelf.add("ann", 100, &offer("rug")).unwrap();
        assert_eq!((shelf.places.len(), shelf.places[7].number), (SHELF_MAX, 8));
    }

    #[test]
    fn unknown_kind_is_rejected() {
        assert!(KINDS.iter().all(|name| kind(name).is_ok()));
        assert_eq!(kind("moon"), Err(NO_SUCH_KIND));
    }

    #[test]
    fn open_offers_per_account_are_limited() {
        let mut account = Account::fresh();
        (0..OFFERS_MAX as u64).for_each(|id| account.add_offer(id).unwrap());
        assert_eq!(account.add_offer(100), Err(TOO_MANY_OFFERS));
        account.end_offer(3);
        account.add_offer(100).unwrap();
        assert!(!account.offers.contains(&3) && account.offers.len() == OFFERS_MAX);
    }

    #[test]
    fn amounts_are_positive_and_bounded() {
        assert_eq!((amount(0), amount(1)), (Err(BAD_AMOUNT), Ok(1)));
        assert_eq!((amount(AMOUNT_MAX), amount(AMOUNT_MAX + 1)), (Ok(AMOUNT_MAX), Err(BAD_AMOUNT)));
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
