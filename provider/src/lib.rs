//! The engine, which runs one game: it turns the game's modules into a provider, to which gateways route requests.
//!
//! It does not know how it is launched, and imports no service. A game depends on the package `linkstead`, which
//! re-exports this crate and adds the command line and the test cluster.

#![warn(missing_docs, unnameable_types)]

// Lets this crate use its own derives.
extern crate self as linkstead;

// A folder imports only from those before it. The path of a request: bean, shared, records, gateway, api, presence,
// redirect, tx, timers, jobs, views, functions, dispatch, runtime. The builder's other declarations: declarations, data.
// The public paths: topics, and launch for the launchers.
mod api;
pub mod bean;
#[cfg(feature = "data")]
pub mod data;
mod declarations;
mod dispatch;
mod functions;
mod gateway;
pub mod jobs;
#[doc(hidden)]
pub mod launch;
#[cfg(not(feature = "data"))]
mod no_data;
mod presence;
mod records;
mod redirect;
mod runtime;
mod shared;
#[doc(hidden)]
pub mod sim;
mod timers;
mod topics;
mod tx;
mod views;

pub use api::cx::Cx;
/// The Rust client and bots, so that a game's tests and load tests need no second dependency.
pub use client;
pub use client::ErrorCode;
pub use net::machine::random_number;
pub use redirect_macros::{
    ErrorCode, every, gm_function, handler, module, on_broken, on_start, on_stop, redirect_all,
    redirect_hash, redirect_to_server, view,
};
pub use runtime::building::setup::Setup;
pub use runtime::startup::start::Builder;
pub use shared::error::{Error, Result};
#[cfg(feature = "cluster")]
pub use topics::named_services;
pub use topics::{
    authentication, collections, embedding, identifiers, players, prelude, ranks, raw, redirects, requests,
    scheduling, transactions,
};
pub use tx::Tx;
pub use wire::code;

// The libraries whose types occur in public signatures, in the versions that this crate uses.
/// The crate `axum`, for [`Builder::http`]. Under its own name, a glob import would clash with another version.
pub use axum as routes;
pub use metrics;
pub use prost;
pub use serde;
pub use serde_json;
pub use tokio;

/// The framework's other crates. They name every type that is reachable from this crate's, such as those of a
/// storage [`Backend`](embedding::Backend) or a simulated network.
#[doc(hidden)]
pub mod crates {
    #[cfg(feature = "cluster")]
    pub use mesh;
    pub use {base, net, node, platform, release, tables, wire};
}

/// Authoritative matches that survive the death of their host. Implement [`Match`](arena::Match), add it with
/// [`Builder::matches`], and allocate matches through [`Setup::arena`]. A [`Zone`](arena::Zone) is a match with a name
/// that never ends.
pub mod arena {
    #[doc(hidden)]
    pub use ::arena::host::Blocks;
    pub use ::arena::{
        AbortCause, Allocation, AllocationState, Arena, Candidate, CommitMode, Config, Context, Crossing,
        CrossingCause, Delivery, Dequeued, Divergence, Entrant, Error, Hooks, Launcher, Layout, Lobby,
        LobbyDetails, Match, MatchMessage, MatchRequest, MatchTester, Outcome, Party, Payment, Place, Player,
        Queue, QueueStatus, Recording, RefundHook, Refusal, Rejection, Removal, RemovalCause, SEATS_MAX,
        Seat, SeatChange, TestError, Turn, Verification, View, Viewer, Zone, Zones,
    };
    pub use client::arena::message::Ticket;
    pub use redirect_macros::match_defaults;
}

/// Game-master functions, which operators call through the control plane. See [`macro@gm_function`].
///
/// ```
/// use linkstead::gm::{GmCall, JsonSchema, schemars};
/// use linkstead::prelude::*;
/// use linkstead::serde::Deserialize;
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
    pub use ::schemars::JsonSchema;

    pub use crate::functions::call::{GmCall, Progress};
    pub use crate::functions::entry::{Input, Output};
    pub use crate::runtime::operators::functions::local::FunctionCall;
}

/// Types for a game's own [settings](Builder::settings).
pub mod settings {
    pub use game_program::game_file::GameFile;
    pub use node::config::{Secret, Size, Time, read_game_file};
}

/// Creates a provider builder. `name` names the program and, with the server id, its node: `chat-1`.
pub fn provider(name: &str) -> Builder {
    Builder::new(name)
}

/// Items for generated code and Linkstead's other crates. Not for games.
#[doc(hidden)]
pub mod private {
    pub use base::TypeId;
    pub use base::hash::hash32;
    pub use client_types::js_names;
    #[cfg(feature = "cluster")]
    pub use mesh::Failure as ServiceFailure;
    pub use redirect_macros::program_commit;

    pub use crate::dispatch::table::type_id;
    pub use crate::functions::entry::{GmSpec, NoArguments};
    pub use crate::redirect::{GROUPS, TIMEOUT, server};
    pub use crate::shared::error::Cause;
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
