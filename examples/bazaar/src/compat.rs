//! The earlier form of this crate's API, with error codes as plain numbers. A new game needs none of it.

use crate::codes::Refusal;
use crate::records::{Account, Bag, Offer, Shelf};
use crate::rules;

pub(crate) mod codes {
    use linkstead::{Error, ErrorCode};

    use super::Refusal;

    pub const NO_ACCOUNT: i32 = Refusal::NoAccount as i32;
    pub const NO_SUCH_KIND: i32 = Refusal::NoSuchKind as i32;
    pub const BAD_AMOUNT: i32 = Refusal::BadAmount as i32;
    pub const TOO_FEW_COINS: i32 = Refusal::TooFewCoins as i32;
    pub const TOO_FEW_ITEMS: i32 = Refusal::TooFewItems as i32;
    pub const SHELF_FULL: i32 = Refusal::ShelfFull as i32;
    pub const TOO_MANY_OFFERS: i32 = Refusal::TooManyOffers as i32;
    pub const NO_SUCH_OFFER: i32 = Refusal::NoSuchOffer as i32;
    pub const SAME_ACCOUNT: i32 = Refusal::SameAccount as i32;
    pub const NO_SUCH_PARCEL: i32 = Refusal::NoSuchParcel as i32;

    /// The numbers of all codes.
    pub const ALL: &[i32] = &[1, 2, 3, 4, 5, 6, 7, 8, 9, 10];

    /// Returns the description of a code.
    pub fn text(code: i32) -> &'static str {
        Refusal::from_code(code).map_or("unknown bazaar error", |code| code.describe().text)
    }

    /// Returns the handler error for a code.
    pub fn refuse(code: i32) -> Error {
        Error::code(code, text(code))
    }
}

fn number(refusal: Refusal) -> i32 {
    refusal as i32
}

#[doc(hidden)]
pub fn kind(name: &str) -> Result<(), i32> {
    rules::check_kind(name).map_err(number)
}

#[doc(hidden)]
pub fn amount(count: u64) -> Result<u64, i32> {
    rules::check_amount(count).map_err(number)
}

impl Account {
    #[doc(hidden)]
    pub fn pay(&mut self, coins: u64) -> Result<(), i32> {
        self.spend(coins).map_err(number)
    }

    #[doc(hidden)]
    pub fn add_offer(&mut self, number: u64) -> Result<(), i32> {
        self.open_offer(number).map_err(self::number)
    }
}

impl Bag {
    #[doc(hidden)]
    pub fn remove(&mut self, kind: &str, count: u64) -> Result<(), i32> {
        self.take(kind, count).map_err(number)
    }
}

impl Shelf {
    #[doc(hidden)]
    pub fn add(&mut self, seller: &str, number: u64, offer: &Offer) -> Result<(), i32> {
        self.insert(seller, number, offer).map_err(self::number)
    }

    #[doc(hidden)]
    pub fn remove(&mut self, seller: &str, number: u64) -> Result<(), i32> {
        self.take(seller, number).map_err(self::number)
    }
}

#[cfg(test)]
mod tests {
    use linkstead::ErrorCode;

    use super::*;

    #[test]
    fn numbers_and_texts_are_unchanged() {
        assert!(Refusal::CODES.iter().map(|code| &code.code).eq(codes::ALL));
        assert_eq!(codes::refuse(codes::NO_ACCOUNT).to_string(), "code 1: this account has not been opened");
        assert_eq!(
            (Account::default().pay(1), rules::kind("moon"), rules::amount(0)),
            (Err(4), Err(2), Err(3))
        );
    }
}
