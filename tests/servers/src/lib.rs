//! Child processes, polling and private database servers for tests and benchmarks. The servers come from
//! Debian's packages and use free ports. They can be started, killed, paused, restarted and run on a small disk.
//!
//! | module | contents |
//! |---|---|
//! | [`process`] | a child process |
//! | [`cluster`] | the processes of a Linkstead cluster |
//! | [`logs`] | the log files of child processes |
//! | [`poll`] | waiting for a condition |
//! | `paused` | a test in virtual time |
//! | [`rng`] | seeded random numbers |
//! | [`server`], `kind` | a running server |
//! | `supervisor` | the reaction to a server's own exit |
//! | `mongodb` | a MongoDB cluster and its faults |
//! | [`redis`] | a running Redis server |
//! | `disk` | a small disk |
//! | [`install`] | the template data directory |
//! | [`program`] | the packages' programs and users |
//! | [`variant`] | MySQL 8 and PgBouncer in place of the usual servers |
//! | [`proxy`] | a fault-injecting TCP proxy |
//! | [`udp`] | a fault-injecting UDP relay |
//! | [`ours`] | programs of this workspace |

pub mod cluster;
mod disk;
mod harms;
pub mod install;
mod kind;
pub mod logs;
pub mod mongodb;
pub mod ours;
#[cfg(feature = "paused")]
mod paused;
pub mod poll;
pub mod process;
pub mod program;
pub mod proxy;
pub mod redis;
pub mod rng;
pub mod server;
mod supervisor;
pub mod udp;
pub mod variant;

#[cfg(unix)]
use std::os::unix::fs::symlink;
#[cfg(windows)]
use std::os::windows::fs::symlink_file as symlink;

pub use harms::harm_names;
pub use kind::Kind;
#[cfg(feature = "paused")]
pub use paused::{is_paused, paused};
pub use poll::Poll;
pub use process::{Capture, Launcher, Process};
pub use proxy::Proxy;
pub use redis::Redis;
pub use rng::Rng;
pub use server::Server;

/// The default limit of a wait, long enough for a busy machine.
pub const PATIENCE: std::time::Duration = std::time::Duration::from_secs(60);

/// Fails in the quick lane, which neither installs servers nor builds programs. Without this check, a test
/// would pass there only on a machine that has run the system lane.
fn require_system_lane(program: &str) -> anyhow::Result<()> {
    anyhow::ensure!(
        std::env::var_os("LINKSTEAD_TEST_QUICK").is_none(),
        "the quick lane has no {program}; add this test to `system_tests` in test.sh"
    );
    Ok(())
}

/// Makes a command see another wall clock; `time` is in the format of libfaketime. As on a real machine, the
/// monotonic clock stays correct.
#[track_caller]
pub fn fake_wall_clock(command: &mut std::process::Command, time: &str) {
    or_panic(require_system_lane("libfaketime"));
    // The program `faketime` would leave its child running when it is killed.
    command.env("LD_PRELOAD", "/usr/$LIB/faketime/libfaketime.so.1").env("FAKETIME", time);
    command.env("FAKETIME_DONT_FAKE_MONOTONIC", "1").env("NO_FAKE_STAT", "1");
}

#[track_caller]
fn or_panic<T>(result: anyhow::Result<T>) -> T {
    match result {
        Ok(value) => value,
        Err(error) => panic!("{error:#}"),
    }
}
