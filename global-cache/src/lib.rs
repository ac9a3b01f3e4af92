//! The global cache (Zeze's GlobalCacheManager): a distributed lock manager that grants records to providers
//! in Share or Modify mode.
//!
//! | module | contents |
//! |---|---|
//! | [`lock_manager`] | the sans-I/O core, which tracks time, sessions and keys, but no record values |
//! | [`server`] | the I/O shell: provider connections and replication |
//! | `launch` | the start and the stop that every launcher uses |
//! | [`hot`] | the most contended records |
//! | `operator`, [`show`] | operator commands and their output |
//! | [`slots`] | the mapping of records to shards |
//! | [`config`] | the `[global_cache]` section |

#[cfg(feature = "server")]
pub mod config;
#[cfg(feature = "server")]
pub mod hot;
#[cfg(feature = "server")]
mod launch;
pub mod lock_manager;
#[cfg(feature = "server")]
mod operator;
#[cfg(feature = "server")]
mod section;
#[cfg(feature = "server")]
pub mod server;
#[cfg(feature = "server")]
pub mod show;
pub mod slots;

pub use lock_manager::Arbiter;
#[cfg(feature = "server")]
pub use {
    config::{Config, PRESETS},
    launch::launch,
    operator::Operator,
    server::{Env, SERVICE, Server, StartError, start},
};
