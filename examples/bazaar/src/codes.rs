//! The bazaar's error codes. The client receives the number and the name; the text is only logged.

/// Why the bazaar rejects a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, linkstead::ErrorCode)]
#[non_exhaustive]
pub enum Refusal {
    /// this account has not been opened
    NoAccount = 1,
    /// this kind of item is not traded here
    NoSuchKind = 2,
    /// the amount or price is zero or too large
    BadAmount = 3,
    /// you have too few coins
    TooFewCoins = 4,
    /// you have too few of these items
    TooFewItems = 5,
    /// there are too many offers of this kind; buy one, or wait until one ends
    ShelfFull = 6,
    /// you have the maximum number of open offers
    TooManyOffers = 7,
    /// the offer does not exist or has ended
    NoSuchOffer = 8,
    /// the two accounts must differ
    SameAccount = 9,
    /// you have no such parcel, or it ended a while ago
    NoSuchParcel = 10,
}
