//! The ranks of this crate's locks that are held while another is taken, outermost first. All others are leaves.
//! `docs/design/locks.md` has the whole order.
//!
//! A lock under which a future can be dropped is no leaf, since the future may hold records or subscriptions. That
//! includes every spawn, because a pool that has stopped drops its task at once.

use node::lock::Rank;

/// The versions of the scripts, while their modules are built and announced, or their port opens.
#[cfg(feature = "data")]
pub const VERSIONS: Rank = 102;
/// The tables of timers, or the resources of match hosts, while the first kind or type opens them.
pub const FIRST_OPENING: Rank = 105;
/// The database, while it opens.
pub const DATABASE: Rank = 110;
/// The lists of tables, timers and mesh services, while an entry is opened, started or dropped.
pub const DECLARATIONS: Rank = 120;
/// The map of linkd connections, while the previous one is dropped.
pub const CONNECTIONS: Rank = 130;
/// The request queues of a connection's sessions.
pub const SESSIONS: Rank = 140;
/// A session's role, while the provider's index of players changes with it.
pub const LOGIN: Rank = 150;
/// A session's subscriptions or timers, or the logins that wait, while a task is spawned for one.
pub const SESSION_TASKS: Rank = 160;
/// The evaluations of a view, while one is spawned.
pub const FEEDS: Rank = 170;
/// The queues of requests and of redirect calls, which own futures.
pub const RUN_QUEUE: Rank = 180;
/// The replies that wait for their commits, while the flush pipeline is asked for an outcome.
pub const COMMIT_QUEUE: Rank = 190;
