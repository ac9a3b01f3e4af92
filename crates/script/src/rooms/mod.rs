//! Runs the rules of rooms in Node processes. `docs/design/rooms.md` has the design; the arena does all the rest.
//!
//! | module | purpose |
//! |---|---|
//! | `protocol`, `version` | the messages, and the code and tables that a worker loads |
//! | `launch`, `worker`, `supervisor` | one process: its command, its requests, and its pipes and limits |
//! | `pool` | which worker runs a room, and which room has killed one |
//! | `room`, `reports`, `profile` | one room, its lines for the log, and its CPU profile |

mod launch;
mod pool;
mod profile;
mod protocol;
mod reports;
mod room;
mod supervisor;
mod version;
mod worker;

use linkstead::raw::RemoteKind;

pub(crate) use self::launch::find_node;
pub(crate) use self::pool::{Options, Pool};
pub(crate) use self::version::for_test_kit;

/// The rules of a room come with its version of the data, so the build names only the form of its snapshots.
pub(crate) const KIND: RemoteKind = RemoteKind {
    build: "script-room-2",
    continues: &["script-room-1"],
    can_run: launch::has_node,
    create: room::create,
};
