//! Authoritative matches with durable ticks. Games use this crate as `linkstead::arena`.
//!
//! | module | purpose |
//! |---|---|
//! | `game`, `view` | the trait that a game implements |
//! | `api`, `hooks` | allocation, matchmaking and rewards, as the game's modules see them |
//! | `allocation`, `ticket` | allocation records, capacity and join tickets |
//! | `matchmaking` | queues |
//! | `simulation` | runs the game's code, in the provider or in a child process |
//! | `state` | the replayable state: the simulation, the seats and their dedup windows |
//! | `storage` | ownership, the log, snapshots, events and results |
//! | `running` | the task of one match: start or recovery, ticks, settlement |
//! | `host` | one provider's matches: heartbeats, takeover, routing and operator commands |
//! | `tester` | runs a match without a cluster |

#![warn(missing_docs)]

mod allocation;
mod api;
mod config;
mod error;
mod game;
mod hooks;
#[doc(hidden)]
pub mod host;
mod matchmaking;
mod running;
mod simulation;
mod state;
mod stats;
mod storage;
mod tester;
#[cfg(test)]
mod tests;
mod ticket;
mod view;

pub use allocation::request::{Allocation, AllocationState, MatchRequest};
pub use api::Arena;
pub use config::{CommitMode, Config, Launcher};
pub use error::Error;
pub use game::{Context, Match, MatchMessage, Rejection, SEATS_MAX, Seat, SeatChange};
pub use hooks::{AbortCause, Delivery, Hooks, Outcome, Player};
pub use matchmaking::{Dequeued, Party, Queue};
pub use tester::{MatchTester, TestError};
pub use view::{View, Viewer};
pub use wire::arena::Refusal;
