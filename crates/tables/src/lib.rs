//! Typed, cached game records with optimistic transactions and pluggable storage.
//!
//! | module | purpose |
//! |---|---|
//! | [`Db`] | a provider's database: [`Table`]s, and transactions by [`Db::run`] |
//! | [`tx`] | transactions |
//! | [`cache`] | the record cache and its grants |
//! | [`flush`] | group commit to the storage |
//! | [`history`] | the change history |
//! | [`arbiter`] | the client side of the global cache (distributed lock manager) |
//! | [`scan`] | range scans |
//! | [`delayed`] | delayed removal |
//! | [`outbox`] | the transactional outbox |
//! | [`groups`] | hash partitioning |
//! | [`rank`] | leaderboards |
//! | [`operator`] | operators' access to records, as JSON |
//! | [`backend`] | storage backends |
//! | [`schema`] | schema evolution across game versions |

pub mod arbiter;
mod auto_key;
pub mod cache;
mod db;
pub mod delayed;
mod error;
pub mod flush;
mod game_clock;
pub mod groups;
pub mod history;
mod key;
pub mod operator;
pub mod outbox;
pub mod rank;
mod record;
pub mod scan;
pub mod schema;
mod shell;
#[doc(hidden)]
pub mod sim;
mod table;
pub mod tx;

pub use arbiter::{Arbiter, ArbiterListener, FromArbiter, Mode, ToArbiter};
pub use auto_key::AutoKey;
pub use cache::Hold;
pub use db::{Db, OpenError, Opening, Settings, Status};
pub use error::Error;
pub use game_clock::GameClock;
pub use global_cache::slots;
pub use groups::Groups;
pub use key::Key;
pub use outbox::{EntryId, Outbox};
pub use rank::{Leaderboard, LeaderboardConfig};
pub use record::{Durability, Record};
pub use redirect_macros::{Record, Shape};
pub use schema::Shape;
#[doc(inline)]
pub use storage as backend;
pub use storage::{Backend, BackendError, Local, TableId};
pub use table::{Changed, Table};
pub use tx::{Level, Options, Tx};

/// Support for generated code. Not part of the game API.
#[doc(hidden)]
pub mod private {
    pub use crate::record::kept;
    pub use crate::schema::{Fields, Scalar};
}

#[deprecated(note = "renamed to `ToArbiter`")]
#[doc(hidden)]
pub use self::ToArbiter as Word;

#[deprecated(note = "renamed to `FromArbiter`")]
#[doc(hidden)]
pub use self::FromArbiter as Heard;

#[deprecated(note = "renamed to `ArbiterListener`")]
#[doc(hidden)]
pub use self::ArbiterListener as Hear;
