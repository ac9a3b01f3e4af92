//! Builds, starts and stops a provider, and wires the other folders together.
//!
//! | folder | purpose |
//! |---|---|
//! | `building` | the `Setup` of the modules, and the parts that result |
//! | `features` | joins each feature to the builder and to `Setup` |
//! | `startup` | the start, and its rehearsal |
//! | `serving` | the connections of a started provider, and its stop |
//! | `versions` | the scripts' modules, which each release replaces |
//! | `health` | whether the provider can serve |
//! | `operators` | game-master functions and the ops port |
//! | `testing` | the access of tests and simulations |

pub(crate) mod building;
pub(crate) mod features;
pub(crate) mod health;
pub(crate) mod operators;
pub(crate) mod serving;
pub(crate) mod startup;
pub(crate) mod testing;
#[cfg(feature = "data")]
pub(crate) mod versions;
