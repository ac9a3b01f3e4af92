//! Lookups in the error codes that a module lists in `errors(…)`.

use std::sync::Arc;

use arc_swap::ArcSwap;
use base::ModuleId;
use client::GameCode;

use super::error::Error;

/// The codes of each of a module's enums.
pub(crate) type GameCodes = &'static [&'static [GameCode]];

/// The codes of all modules of a provider.
#[derive(Clone, Default)]
pub struct AllCodes {
    /// By module id. It is created at the start, and a release of scripts replaces its content.
    pub listed: Arc<ArcSwap<Vec<(i32, GameCodes)>>>,
    /// The ids of the modules that plugins have added.
    pub plugin_modules: Vec<i32>,
    /// The game has code in another language.
    pub has_binding: bool,
}

impl AllCodes {
    /// Returns the result and the name that a client receives for an error of `module`, which lists `codes`. An
    /// error that has passed into or out of a plugin belongs to the module that lists it.
    #[cold]
    pub fn resolve(&self, module: ModuleId, codes: GameCodes, error: &Error) -> (i64, Option<&'static str>) {
        let own = name(codes, error);
        if own.is_none() {
            for (other, codes) in self.listed.load().iter() {
                let Some(listed) = find(codes, error) else { continue };
                // A plugin's numbers are unique. A game's modules may share one, or use it without listing it.
                if self.plugin_modules.contains(other)
                    || self.plugin_modules.contains(&module.0) && error.was_created_from(listed)
                {
                    return (error.result(*other), Some(listed.name));
                }
            }
        }
        (error.result_in(module), own)
    }

    /// Returns `None` if the provider has no such module.
    pub fn of_module(&self, id: i32) -> Option<GameCodes> {
        self.listed.load().iter().find(|(listed, _)| *listed == id).map(|(_, codes)| *codes)
    }
}

/// Returns the name of a game's error, if it is listed.
pub(crate) fn name(codes: GameCodes, error: &Error) -> Option<&'static str> {
    find(codes, error).map(|listed| listed.name)
}

fn find(codes: GameCodes, error: &Error) -> Option<&'static GameCode> {
    let Error::Game { code, .. } = error else { return None };
    codes.iter().copied().flatten().find(|listed| listed.code == *code)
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
        impl ::core::convert::From<$ty> for $crate::private::ServiceFailure {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_cross_a_plugin_to_their_own_module() {
        const BAG: GameCodes = &[&[GameCode::new(1, "FULL", "no slot")]];
        const ROOM: GameCodes = &[&[GameCode::new(1, "FULL", "no seat")]];
        const PLUGIN: GameCodes = &[&[GameCode::new(901, "MUTED", "")]];
        let all = AllCodes {
            listed: Arc::new(ArcSwap::from_pointee(vec![(1, BAG), (2, ROOM), (9, PLUGIN)])),
            plugin_modules: vec![9],
            has_binding: false,
        };
        let owner =
            |module, code, text: &str| all.resolve(ModuleId(module), &[], &Error::code(code, text)).0 >> 32;
        assert_eq!(owner(9, 1, "FULL: no slot"), 1);
        assert_eq!(owner(9, 1, "FULL: no seat (room 7)"), 2);
        assert_eq!(owner(9, 1, "FULL moon"), 9);
        assert_eq!(owner(3, 1, "FULL: no slot"), 3);
        assert_eq!(owner(3, 901, "any text"), 9);
    }
}
