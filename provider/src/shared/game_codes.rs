//! Lookups in the error codes that a module lists in `errors(…)`.

use client::GameCode;

use super::error::Error;

/// The codes of each of a module's enums.
pub(crate) type GameCodes = &'static [&'static [GameCode]];

/// Returns the name of a game's error, if it is listed.
pub(crate) fn name(codes: GameCodes, error: &Error) -> Option<&'static str> {
    let Error::Game { code, .. } = error else { return None };
    codes.iter().copied().flatten().find(|listed| listed.code == *code).map(|listed| listed.name)
}

/// Returns whether a number is in both lists.
pub const fn overlap(first: &[GameCode], second: &[GameCode]) -> bool {
    let mut at = 0;
    while at < first.len() * second.len() {
        if first[at / second.len()].code == second[at % second.len()].code {
            return true;
        }
        at += 1;
    }
    false
}

/// Makes `?` convert an error code in a named service. For generated code, which cannot test this crate's features.
#[cfg(feature = "cluster")]
#[doc(hidden)]
#[macro_export]
macro_rules! failure_from_code {
    ($ty:ty) => {
        impl ::core::convert::From<$ty> for $crate::Failure {
            fn from(code: $ty) -> Self {
                $crate::Error::from(code).into()
            }
        }
    };
}

/// Without the feature `cluster` there are no services.
#[cfg(not(feature = "cluster"))]
#[doc(hidden)]
#[macro_export]
macro_rules! failure_from_code {
    ($ty:ty) => {};
}
