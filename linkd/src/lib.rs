//! The gateway: holds the players' connections and routes each protocol by its module. It has no game state
//! and no database.
//!
//! | module | purpose |
//! |---|---|
//! | [`config`] | the `[linkd]` section |
//! | [`gateway`] | one linkd instance: start, status, kick, stop |
//! | `launch` | the start and the stop that every launcher uses |
//! | `drain` | the graceful stop, and the drain without a stop |
//! | `pool` | the worker pool |
//! | `ports`, `acceptor` | the listeners |
//! | `quic` | the UDP port, with the feature `quic` |
//! | [`auth`] | authentication by ticket, token or provider |
//! | [`admission`] | connection limits |
//! | `login_queue` | the login queue that all workers share |
//! | [`worker`] | one thread's connections and I/O |
//! | [`router`] | the sans-I/O core that routes each frame |
//! | `operator`, `status` | the ops port |
//! | `groups` | the registered modules |
//! | [`counters`], `export` | per-worker counters and their export as metrics |
//! | [`mailbox`] | the command queue into a worker |

mod acceptor;
pub mod admission;
pub mod auth;
pub mod config;
pub mod counters;
mod drain;
mod export;
pub mod gateway;
mod groups;
mod launch;
mod login_queue;
pub mod mailbox;
mod operator;
mod pool;
mod ports;
#[cfg(feature = "quic")]
mod quic;
pub mod router;
mod status;
pub mod worker;

pub use config::Config;
pub use gateway::{Env, Linkd, StartError, start, start_closed, start_over};
pub use launch::{Options, launch};
pub use operator::Operator;
