//! Typed, cached game records with optimistic transactions and pluggable storage.
//!
//! Start with [`Db`], which opens [`Table`]s and runs transactions. A module imports only those listed before it.
//!
//! | layer | module | purpose |
//! |---|---|---|
//! | storage | [`backend`] | the crate `linkstead-storage` |
//! | keys and schema | `error`, `key`, `game_clock` | [`Error`], [`Key`] and [`GameClock`] |
//! | | `key_codec` | keys as JSON |
//! | | `turns` | which providers scan the whole cluster's data |
//! | | `lock_order` | the ranks of the locks |
//! | | `intern` | one `'static` copy of each small description |
//! | | `index_spec` | the compiled description of an index |
//! | | [`schema`] | schema evolution across game versions |
//! | | `record` | the trait [`Record`](trait@Record) |
//! | global cache client | [`global_cache_client`] | the session with the distributed lock manager |
//! | engine | [`cell`] | one cached record and its grant |
//! | | [`history`] | the change history |
//! | | [`flush`] | group commit to the storage |
//! | | [`commit_log`] | deferred writing of rows |
//! | | [`cache`] | the record cache |
//! | | [`tx`] | transactions |
//! | | `shell` | the thread that reads and writes the storage |
//! | typed tables | `table`, [`scan`] | [`Table`] and range scans |
//! | | `auto_key`, `groups` | ID sequences and hash partitioning |
//! | features | [`delayed`] | delayed removal |
//! | | [`outbox`] | the transactional outbox |
//! | | [`collections`] | large maps and queues |
//! | | [`rank`] | leaderboards |
//! | | [`jobs`] | passes over a table beside live traffic |
//! | | `dependents` | records that their parents' grants cover |
//! | | [`index`], `migration` | secondary indexes and data migrations |
//! | | [`operator`] | operators' access to records, as JSON |
//! | | [`privacy`] | the choices of a table for a player's export and erasure |
//! | | [`raw`] | tables that are described at run time, in several versions at once |
//! | assembly | `db` | [`Db`], which connects all of these |

mod auto_key;
pub mod cache;
pub mod cell;
pub mod collections;
pub mod commit_log;
mod db;
pub mod delayed;
mod dependents;
mod error;
pub mod flush;
mod game_clock;
pub mod global_cache_client;
mod groups;
pub mod history;
pub mod index;
mod index_spec;
#[doc(hidden)]
pub mod intern;
pub mod jobs;
mod key;
mod key_codec;
mod lock_order;
mod migration;
pub mod operator;
pub mod outbox;
pub mod privacy;
pub mod rank;
mod rare_vec;
pub mod raw;
mod raw_record;
mod raw_shape;
mod record;
pub mod scan;
pub mod schema;
mod shell;
#[doc(hidden)]
pub mod sim;
mod table;
mod turns;
pub mod tx;

pub use auto_key::AutoKey;
pub use cache::Hold;
pub use db::{Db, Opening, Settings, Status, Unsaved};
#[doc(hidden)]
pub use dependents::Dependents;
pub use error::{Error, OpenError};
pub use game_clock::GameClock;
pub use global_cache::slots;
pub use global_cache_client::{Arbiter, ArbiterListener, FromArbiter, Mode, ToArbiter};
pub use groups::Groups;
pub use index_spec::Index;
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
#[doc(hidden)]
pub use turns::Turns;
pub use tx::{Level, Options, Tx};

/// Support for generated code. Not part of the game API.
#[doc(hidden)]
pub mod private {
    pub use crate::index_spec::{Index, IndexSpec, describe, normalize};
    pub use crate::privacy::{Erasure, Export};
    pub use crate::record::kept;
    pub use crate::schema::enumeration::{Listed, Probed, Unknown, Values, ValuesOf};
    pub use crate::schema::{Fields, Scalar};
}
