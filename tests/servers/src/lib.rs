//! Private database servers for tests and benchmarks, from Debian's packages, on free ports. They can be
//! started, killed, paused, restarted and run on a small disk.
//!
//! | module | contents |
//! |---|---|
//! | [`server`] | a running server |
//! | [`redis`] | a running Redis server |
//! | `disk` | a small disk |
//! | [`install`] | the template data directory |
//! | [`program`] | the packages' programs and users |
//! | [`variant`] | MySQL 8 and PgBouncer in place of the usual servers |
//! | [`proxy`] | a fault-injecting TCP proxy |
//! | [`ours`] | programs of this workspace |

mod disk;
pub mod install;
pub mod ours;
pub mod program;
pub mod proxy;
pub mod redis;
pub mod server;
pub mod variant;

pub use proxy::Proxy;
pub use redis::Redis;
pub use server::{Kind, Server};
