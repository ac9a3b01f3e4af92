//! Operators' commands for matches: the `match` subcommand of a game's program, and the provider's side of
//! `linkstead match`. The matches themselves are in the crate `arena`. Not for games.
//!
//! | module | purpose |
//! |---|---|
//! | `catalog` | a game's match types and the descriptors of their messages |
//! | `operator` | a provider's hosts, for its functions for matches |
//! | `inspect`, `download` | decodes messages in the replies, and sends a recording in parts |
//! | `command` | exports and replays recordings |

mod catalog;
mod command;
mod download;
mod inspect;
mod operator;

pub use catalog::{Catalog, DeclaredMatch};
pub use command::{BundleReader, DataFiles, Game, Location, MatchArgs};
pub use operator::Hosts;
