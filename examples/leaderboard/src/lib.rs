//! An example of a leaderboard. It is partitioned, so updates in different partitions do not contend.
//!
//! | module | contents |
//! |---|---|
//! | [`messages`] | client protocol messages |
//! | [`arena`] | module `Arena`: submit, top, mine |
//! | [`feed`] | module `Feed`: share, news, cheer |
//! | [`mod@bots`] | load-test bots, which verify the final ranking |

pub mod arena;
pub mod bots;
pub mod feed;
pub mod messages;

pub use arena::Arena;
pub use bots::bots;
pub use feed::Feed;

/// Builds the arena's provider. Providers that share a storage must also share a global cache:
/// `records.global_cache = "service_manager"`.
pub fn provider() -> linkstead::Builder {
    linkstead::provider("leaderboard")
        .descriptors(messages::DESCRIPTORS)
        .module(Arena::open)
        .module(Feed::open)
        .bots(bots)
}
