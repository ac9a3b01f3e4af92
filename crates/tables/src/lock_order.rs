//! The ranks of this crate's locks that are held while another is taken, outermost first. All others are leaves.
//! `docs/design/locks.md` has the whole order.

use node::lock::Rank;

/// The versions of a raw table, while one is added or activated.
pub const RAW_VERSIONS: Rank = 490;
/// The open collections, while one is opened with its table and its outbox.
pub const COLLECTIONS: Rank = 500;
/// The tables of all indexes, while they are opened.
pub const INDEX_TABLES: Rank = 510;
/// The thread of the table jobs, while it starts.
pub const JOB_THREAD: Rank = 520;
/// The lists of migrations, ID sequences, group sets and outboxes, while an entry is created.
pub const DECLARATIONS: Rank = 530;
/// The list of the jobs' statuses, while they are read.
pub const JOB_STATUSES: Rank = 540;
/// The flush pipeline. It stays locked while a batch collects its records, so that a lost session cannot discard half
/// of them.
pub const PIPELINE: Rank = 600;
/// A record. A commit takes several, in the order of their addresses.
pub const RECORD: Rank = 610;
/// One thread's part of the open batch, while a commit installs its writes.
pub const OPEN_BATCH: Rank = 620;
/// The session with the global cache, while a record's message is queued.
pub const CACHE_SESSION: Rank = 630;
