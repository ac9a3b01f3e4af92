//! Authoritative matches with durable ticks. Games use this crate as `linkstead::arena`.
//!
//! A module imports only those listed before it.
//!
//! | module | purpose |
//! |---|---|
//! | `config`, `error`, `abort`, `stats` | settings, errors and metrics |
//! | `data`, `view`, `game` | the trait that a game implements, and its data tables |
//! | `storage` | ownership, the log, snapshots, events and results |
//! | `simulation` | runs the game's code, in the provider or in a child process |
//! | `environment` | the services that the provider supplies |
//! | `state` | the replayable state: the simulation, the seats and their dedup windows |
//! | `recording` | a log as a file, and its replay under other rules |
//! | `ticket`, `allocation` | join tickets, allocation records and capacity |
//! | `matchmaking`, `hooks` | queues and rewards |
//! | `shared` | the state of one host: heartbeats, the other hosts, and the slots and inboxes of its matches |
//! | `zones` | the transactions of zones: mail, locations and crossings |
//! | `running` | the task of one match: start or recovery, ticks, settlement |
//! | `host` | one provider's matches: takeover, handover, routing and operator commands |
//! | `api`, `zone_api` | allocation, matchmaking and zones, as the game's modules see them |
//! | `tester` | runs a match without a cluster |

#![warn(missing_docs)]

mod abort;
mod allocation;
mod api;
mod config;
mod data;
mod dormancy;
mod environment;
mod error;
mod game;
mod hooks;
#[doc(hidden)]
pub mod host;
mod lock_order;
mod matchmaking;
mod recording;
mod running;
mod shared;
mod simulation;
mod state;
mod stats;
mod storage;
mod tester;
#[cfg(test)]
mod tests;
mod ticket;
mod view;
mod zone_api;
mod zones;

pub use abort::AbortCause;
pub use allocation::entry::Entrant;
pub use allocation::request::{Allocation, AllocationState, MatchRequest};
pub use api::Arena;
pub use config::{CommitMode, Config, Launcher, TypeConfig};
pub use error::Error;
pub use game::zone::{Crossing, CrossingCause, Layout, Zone};
pub use game::{Context, Match, MatchMessage, Rejection, SEATS_MAX, Seat, SeatChange};
pub use hooks::{Delivery, Hooks, Outcome, Payment, Player, RefundHook, Turn};
pub use matchmaking::{
    Candidate, Dequeued, Lobby, LobbyDetails, Party, Queue, QueueStatus, Removal, RemovalCause,
};
pub use recording::{Divergence, Recording, Verification};
pub use tester::{MatchTester, TestError};
pub use view::{View, Viewer};
pub use wire::arena::Refusal;
pub use zone_api::{Place, Zones};
