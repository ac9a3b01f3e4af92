//! Records: what a game keeps, typed and in memory, with transactions over them, and where it is kept.
//!
//! | module | is |
//! |---|---|
//! | [`Db`] | a provider's database: [`Table`]s, and transactions by [`Db::run`] |
//! | [`tx`] | transactions |
//! | [`cache`] | the records in memory, and what may be done with each |
//! | [`flush`] | from commit to storage |
//! | [`history`] | who has changed what |
//! | [`arbiter`] | who may hold what, as a provider sees it |
//! | [`scan`] | tables from one key to another |
//! | [`delayed`] | records that are removed later |
//! | [`outbox`] | effects that follow a transaction for certain |
//! | [`groups`] | what is divided into groups |
//! | [`rank`] | leaderboards |
//! | [`backend`] | storages |
//! | [`schema`] | what the tables look like, for providers in several versions |

pub mod arbiter;
mod auto_key;
pub mod backend;
pub mod cache;
mod db;
pub mod delayed;
mod error;
pub mod flush;
pub mod groups;
pub mod history;
mod key;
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

pub use arbiter::{Arbiter, Hear, Heard, Mode, Word};
pub use auto_key::AutoKey;
pub use backend::{Backend, BackendError, Local, TableId};
pub use cache::Hold;
pub use db::{Db, OpenError, Opening, Settings, Status};
pub use error::Error;
pub use global_cache::slots;
pub use groups::Groups;
pub use key::Key;
pub use outbox::{EntryId, Outbox};
pub use rank::{Leaderboard, LeaderboardConfig};
pub use record::{Durability, Record};
pub use redirect_macros::{Record, Shape};
pub use schema::Shape;
pub use table::{Changed, Table};
pub use tx::{Level, Options, Tx};

/// What generated code refers to. Not for games.
#[doc(hidden)]
pub mod private {
    pub use crate::record::kept;
    pub use crate::schema::{Fields, Scalar};
}
