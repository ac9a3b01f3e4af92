//! The bazaar's error codes. The client receives the number in the response; the text is only logged.

use linkstead::Error;

macro_rules! codes {
    ($($name:ident = $number:literal, $text:literal;)*) => {
        $(
            #[doc = concat!($text, ".")]
            pub const $name: i32 = $number;
        )*

        /// All codes.
        pub const ALL: &[i32] = &[$($number),*];

        /// Returns the description of a code.
        pub fn text(code: i32) -> &'static str {
            match code {
                $($number => $text,)*
                _ => "unknown bazaar error",
            }
        }
    };
}

codes! {
    NO_ACCOUNT = 1, "this account has not been opened";
    NO_SUCH_KIND = 2, "this kind of item is not traded here";
    BAD_AMOUNT = 3, "the amount or price is zero or too large";
    TOO_FEW_COINS = 4, "you have too few coins";
    TOO_FEW_ITEMS = 5, "you have too few of these items";
    SHELF_FULL = 6, "there are too many offers of this kind; buy one, or wait until one ends";
    TOO_MANY_OFFERS = 7, "you have the maximum number of open offers";
    NO_SUCH_OFFER = 8, "the offer does not exist or has ended";
    SAME_ACCOUNT = 9, "the two accounts must differ";
    NO_SUCH_PARCEL = 10, "you have no such parcel, or it ended a while ago";
}

/// Returns the handler error for one of these codes.
pub fn refuse(code: i32) -> Error {
    Error::code(code, text(code))
}
