//! The library that a game links. It turns the game's modules into a provider, to which gateways route
//! requests.
//!
//! A module is a type with an `impl` block under [`#[module]`](macro@module); each `#[handler]` in it serves
//! one kind of client request. [`provider`] builds a program from modules.
//!
//! ```no_run
//! use linkstead::{Cx, Result, module};
//!
//! #[derive(Clone, PartialEq, prost::Message)]
//! pub struct Post { #[prost(string, tag = "1")] pub text: String }
//! #[derive(Clone, PartialEq, prost::Message)]
//! pub struct Posted { #[prost(string, tag = "1")] pub author: String, #[prost(string, tag = "2")] pub text: String }
//!
//! pub struct Chat;
//!
//! #[module(id = 7, choice = "hash_account", pushes(Posted))]
//! impl Chat {
//!     /// Broadcasts to the clients of every gateway.
//!     #[handler(level = "sheddable")]
//!     async fn post(&self, cx: &Cx, post: Post) -> Result<()> {
//!         cx.broadcast(&Posted { author: cx.account().to_string(), text: post.text });
//!         Ok(())
//!     }
//! }
//!
//! #[tokio::main]
//! async fn main() -> Result<()> {
//!     linkstead::provider("chat").module(|_| Ok(Chat)).run().await
//! }
//! ```
//!
//! Requests of one session run sequentially, in the order the client sent them, and the end of the session
//! comes last; `#[handler(parallel)]` allows overlap. Handlers of different sessions run concurrently. A
//! handler that does not wait runs on the I/O thread that received it, so it must not block: no `std::fs`, no
//! `block_in_place`; put long computations into `tokio::task::spawn_blocking`. If a handler panics, its
//! request gets EXCEPTION and no other is affected.

#![warn(missing_docs, unnameable_types)]

// Lets this crate use its own derives.
extern crate self as linkstead;

// A folder imports only from those before it: bean, shared, records, types, gateway, api, presence, redirect, tx, timers,
// functions, dispatch, runtime, dev, testing, command_line.
mod api;
pub mod bean;
mod command_line;
#[cfg(feature = "dev")]
#[doc(hidden)]
pub mod dev;
mod dispatch;
mod functions;
mod gateway;
mod presence;
mod records;
mod redirect;
mod runtime;
mod shared;
#[doc(hidden)]
pub mod sim;
#[cfg(feature = "dev")]
pub mod testing;
mod timers;
mod tx;
mod types;

pub use api::cx::Cx;
pub use api::links::Links;
pub use base::{Account, AppVersion, Epoch, LinkSid, NodeId, Role, Secret, ServerId};
pub use bean::Bean;
/// The Rust client and bots, so that a game's tests and load tests need no second dependency.
pub use client;
pub use client::{ErrorCode, GameCode};
pub use command_line::run;
pub use dispatch::interceptor::{Interceptor, Outcome};
pub use dispatch::methods::{Methods, Redirected};
pub use dispatch::module::{Handlers, Module, Payload};
pub use functions::call::GmCall;
pub use gateway::auth::{AuthRequest, Authenticator};
pub use gateway::broadcast::{Audience, BroadcastReport};
pub use gateway::delivery::LinkCheck;
pub use gateway::dial_plan::Linkd;
pub use gateway::disable::Acknowledged;
pub use gateway::link_ref::LinkRef;
pub use gateway::online::Online;
pub use gateway::{dial_plan as linkds, kick_tracker as kicks, load, request_queue as sessions};
#[cfg(feature = "cluster")]
pub use mesh::{Config as MeshConfig, Dial, Failure, Registration, Service, State as NodeState};
pub use node::Directory;
pub use node::config::BadSetting;
pub use presence::handle::{ChannelMember, Presence, Recipient};
pub use presence::hooks::{LogoutReason, SessionHooks, SessionInfo};
pub use redirect::{Answer, Answers, Argument, Caller, Calls};
pub use redirect_macros::{
    Bean, ErrorCode, every, gm_function, handler, module, on_broken, on_start, on_stop, redirect_all,
    redirect_hash, redirect_to_server,
};
#[cfg(feature = "cluster")]
pub use runtime::cluster::Nodes;
pub use runtime::functions::local::FunctionCall;
pub use runtime::handle::{Running, Status};
pub use runtime::operator::Operator;
pub use runtime::program::Root;
pub use runtime::setup::{OnlineHandle, Setup};
pub use runtime::start::{Builder, Env, Linkds};
pub use runtime::transmit::Action;
pub use shared::config::{Choice, Config, ModuleConfig, Overload, PRESETS};
pub use shared::control_config::ControlConfig;
pub use shared::descriptor::{Descriptor, Protocol};
pub use shared::error::{Error, Result};
pub use shared::method::{Method, RedirectMode};
pub use shared::overload;
pub use shared::records_config::{Arbiter, BackendKind, RecordsConfig};
pub use shared::start_error::StartError;
pub use tables::history;
pub use tables::rank::{Rank, Score, Scored, Standing, Top};
pub use tables::{AutoKey, Changed, Db, Durability, EntryId, Key, Outbox, Record, Shape, Table, TableId};
pub use tables::{GameClock, Groups, Leaderboard, LeaderboardConfig};
pub use tables::{Level as Isolation, Options as TxOptions};
pub use timers::durable::{Fired, Timer, TimerId};
pub use tx::Tx;
pub use types::TypesError;
pub use wire::code;
pub use wire::{Code, Level, Notify, Push, Rpc};

// The remaining types that occur in public signatures.
pub use base::id::IdError;
pub use base::{Blame, ModuleId, Mono, ProtocolId, Retry, Span, TypeId};
#[cfg(feature = "cluster")]
pub use mesh::{Error as MeshError, Node, StartError as MeshStartError};
pub use net::dial::Backoff;
pub use net::{NetIo, Security, Tcp};
pub use node::Shutdown;
pub use node::config::{NodeConfig, Preset, Problem, Size, Time};
pub use node::directory::JoinError;
pub use node::lifecycle::{BadBudgets, Budgets};
pub use node::telemetry::TelemetryError;
pub use tables::scan::Prefix;
pub use tables::tx::{Attempt, Committed, Savepoint};
pub use tables::{Backend, BackendError, OpenError};
pub use tables::{Error as DbError, Settings as DbSettings, Status as DbStatus, Tx as DbTx};
pub use tokio_util::sync::CancellationToken;

// The libraries whose types occur in public signatures, in the versions that this crate uses.
/// The crate `axum`, for [`Builder::http`]. Under its own name, a glob import would clash with another version.
pub use axum as routes;
pub use prost;
pub use schemars::JsonSchema;
pub use serde;
pub use serde_json;
pub use tokio;

/// The framework's other crates. They name every type that is reachable from this crate's, such as those of a
/// storage [`Backend`] or a simulated network.
pub mod crates {
    #[cfg(feature = "cluster")]
    pub use mesh;
    pub use {base, net, node, tables, wire};
}

/// Another name for [`BroadcastReport`].
pub use BroadcastReport as Reached;
/// Another name for [`LinkCheck`].
pub use LinkCheck as Checked;
/// Another name for [`Rank`].
pub use Rank as Place;
/// Another name for [`RedirectMode`].
pub use RedirectMode as Way;

/// Authoritative matches that survive the death of their host. Implement [`Match`](arena::Match), add it with
/// [`Builder::matches`], and allocate matches through [`Setup::arena`].
pub mod arena {
    pub use ::arena::{
        AbortCause, Allocation, AllocationState, Arena, CommitMode, Config, Context, Delivery, Dequeued,
        Error, Hooks, Launcher, Match, MatchMessage, MatchRequest, MatchTester, Outcome, Party, Player,
        Queue, Refusal, Rejection, SEATS_MAX, Seat, SeatChange, TestError, View, Viewer,
    };
    pub use client::arena::message::Ticket;
}

/// Game-master functions, which operators call through the control plane. See [`macro@gm_function`].
///
/// ```
/// use linkstead::gm::schemars;
/// use linkstead::serde::Deserialize;
/// use linkstead::{Cx, GmCall, JsonSchema, Result, module};
///
/// #[derive(Deserialize, JsonSchema)]
/// #[serde(crate = "linkstead::serde")]
/// struct Greeting {
///     /// The account to greet.
///     #[schemars(length(min = 1, max = 128))]
///     account: String,
/// }
///
/// struct Hall;
///
/// #[module(id = 1)]
/// impl Hall {
///     /// Returns a greeting.
///     #[gm_function(id = "hall.greet", risk = "read")]
///     async fn greet(&self, _cx: &Cx, greeting: Greeting, call: &GmCall) -> Result<String> {
///         Ok(format!("{} greets {}", call.operator(), greeting.account))
///     }
/// }
/// ```
pub mod gm {
    pub use ::agent::protocol::{Caller, Cause, Failure, Function, Risk};
    /// The crate that `#[derive(JsonSchema)]` needs in scope.
    pub use ::schemars;

    pub use crate::functions::call::Progress;
    pub use crate::functions::entry::{Input, Output};
}

/// Types for a game's own [settings](Builder::settings).
pub mod settings {
    pub use node::config::{Secret, Size, Time};
}

/// Items that the `linkstead` command shares with a game's program. Not for games.
#[doc(hidden)]
pub mod program {
    pub use crate::runtime::program::bots::{BotArgs, plan, report};
    pub use crate::runtime::program::traces::{check_tracing, start_tracing};
    pub use crate::shared::http_config::ProviderExtra;
}

/// Creates a provider builder. `name` names the program and, with the server id, its node: `chat-1`.
pub fn provider(name: &str) -> Builder {
    Builder::new(name)
}

/// Items for generated code. Not for games.
#[doc(hidden)]
pub mod private {
    pub use base::TypeId;
    pub use base::hash::hash32;
    pub use tables::private::{Fields, Scalar, kept};

    pub use crate::dispatch::table::type_id;
    pub use crate::functions::entry::{GmSpec, NoArguments};
    pub use crate::redirect::{GROUPS, TIMEOUT, server};
    pub use crate::shared::game_codes::overlap;
    pub use crate::shared::request_field::{RequestField, RequestId, RouteKey};
    pub use crate::timers::schedule::{CatchUp, Every};
    pub use serde;

    /// Returns whether `list` contains `id`.
    pub const fn contains(list: &[i32], id: i32) -> bool {
        let mut at = 0;
        while at < list.len() {
            if list[at] == id {
                return true;
            }
            at += 1;
        }
        false
    }
}
