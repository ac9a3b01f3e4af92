//! The public modules that group this crate's items by topic. It defines nothing.
//!
//! A program that imports `linkstead::*` also gets the names of these modules, which would hide its crates of the
//! same name. So none is named like a crate of this workspace or a common one, such as `tables` or `config`.

/// The items that a typical module needs.
///
/// ```
/// use linkstead::prelude::*;
/// ```
pub mod prelude {
    pub use redirect_macros::Open;

    #[doc(no_inline)]
    pub use super::identifiers::{Account, Role};
    #[doc(no_inline)]
    pub use super::players::{LinkRef, Links, Presence, Subscriber};
    #[doc(no_inline)]
    pub use super::transactions::{Db, DbExt, DbTx, Record, Shape, Table, impl_record};
    #[doc(no_inline)]
    pub use crate::{Builder, Cx, Error, ErrorCode, Result, Setup, Tx, module};
}

/// Records, their tables, and transactions over them. See [`Setup::table`](crate::Setup::table).
pub mod transactions {
    pub use redirect_macros::impl_record;
    #[doc(hidden)]
    pub use tables::Dependents;
    pub use tables::Index;
    pub use tables::history;
    pub use tables::index::{IndexPage, IndexPrefix, Query};
    pub use tables::jobs::{Duplicate, JobKind, JobState, JobStatus};
    #[doc(hidden)]
    pub use tables::private;
    pub use tables::scan::Prefix;
    pub use tables::tx::Random as TxRandom;
    pub use tables::tx::{Attempt, Committed, Invalidation, Savepoint, Watch};
    pub use tables::{AutoKey, Changed, Db, Durability, EntryId, Key, Outbox, Record, Shape, Table, TableId};
    pub use tables::{Error as DbError, Level as Isolation, Options as TxOptions, Tx as DbTx};

    pub use crate::api::db::DbExt;
    pub use crate::runtime::building::invariants::Records;
}

/// Large maps and queues. See [`Setup::ordered_map`](crate::Setup::ordered_map).
pub mod collections {
    pub use tables::collections::{ENTRY_BYTES_MAX, RANGE_BYTES_MAX, RANGE_ENTRIES_MAX, TRIM_ENTRIES_MAX};
    pub use tables::collections::{EntryPage, OrderedMap, Queue};
}

/// Connected players: pushes, broadcasts, and cluster-wide sessions with their hooks.
pub mod players {
    pub use crate::api::links::Links;
    pub use crate::gateway::broadcast::{Audience, BroadcastReport};
    pub use crate::gateway::delivery::LinkCheck;
    pub use crate::gateway::link_ref::LinkRef;
    pub use crate::gateway::online::Online;
    pub use crate::presence::handle::{ChannelMember, Presence, Recipient};
    pub use crate::presence::hooks::{LogoutReason, SessionHooks, SessionInfo};
    pub use crate::runtime::building::setup::OnlineHandle;
    pub use crate::runtime::features::transmit::Action;
    pub use crate::runtime::operators::personal_data::{ActiveBan, CurrentMatch, PersonalData};
    pub use crate::views::subscriber::Subscriber;
    #[doc(inline)]
    pub use ::arena::host::ZonePlayer;
}

/// Logins that the game validates. See [`Builder::authenticator_with`](crate::Builder::authenticator_with).
pub mod authentication {
    pub use base::Secret;
    pub use wire::login::{Credential, Issued};

    pub use crate::gateway::auth::{AuthRequest, Authenticator, Issuer, Login};
    #[doc(hidden)]
    pub use crate::gateway::login_commit::LoginCommit;
}

/// Interceptors, plugins, the details of errors, and the items that [`#[module]`](macro@crate::module) generates.
pub mod requests {
    pub use base::{Blame, Retry};
    pub use client::GameCode;
    pub use wire::{Code, Level, Notify, Push, Rpc};

    pub use crate::dispatch::interceptor::{Interceptor, Outcome};
    pub use crate::dispatch::module::{Handlers, Module, Payload};
    pub use crate::runtime::building::from_setup::FromSetup;
    pub use crate::runtime::building::plugin::Plugin;
    pub use crate::shared::descriptor::{Descriptor, Protocol};
}

/// Modules, tables and pushes that are described at run time, for a binding of another language such as
/// `linkstead-script`. A Rust game uses the macros.
pub mod raw {
    pub use arena::host::{
        LoadedData, RawTiming, RemoteCall, RemoteEntry, RemoteError, RemoteKind, RemoteOrigin, RemoteOutput,
        RemotePush, RemoteRules, RemoteStart, TimingOf,
    };
    pub use node::task::Boxed;
    pub use tables::intern;
    pub use tables::raw::{
        RAW_INDEXES_MAX, RawField, RawMessage, RawPage, RawQuery, RawRow, RawSchema, RawTable,
    };

    pub use crate::dispatch::raw::{RawHandlers, RawModule};
    pub use crate::jobs::kinds::RawJob;
    pub use crate::runtime::building::raw::Receivers;
    pub use crate::runtime::features::matches::raw::{RawMatchType, RawMatches};
    pub use crate::runtime::features::raw::{RawActive, RawTableReview};
    #[doc(hidden)]
    pub use crate::runtime::testing::test_kit::TestKit;
    #[cfg(feature = "data")]
    pub use crate::{
        dispatch::released::VersionedModule,
        runtime::versions::binding::{Binding, RawDescription, RawVersion},
    };
    #[cfg(feature = "data")]
    pub use publishing::Conflicts;
}

/// Calls to a module's methods on other providers. See [`Setup::redirect`](crate::Setup::redirect).
pub mod redirects {
    pub use tables::Groups;

    pub use crate::dispatch::methods::{Methods, Redirected};
    pub use crate::redirect::{Answer, Answers, Argument, Caller, Calls};
    pub use crate::shared::method::{Method, RedirectMode};
}

/// RPC methods that belong to one node of the mesh. See [`Setup::service`](crate::Setup::service).
#[cfg(feature = "cluster")]
pub mod named_services {
    pub use mesh::{Error as MeshError, Failure, Node, Registration, Service, State as NodeState};

    pub use crate::runtime::features::cluster::Nodes;
}

/// Leaderboards. See [`Setup::leaderboard`](crate::Setup::leaderboard).
pub mod ranks {
    pub use tables::rank::{Rank, Score, Scored, Standing, Top};
    pub use tables::{Leaderboard, LeaderboardConfig};
}

/// Durable timers and clocks. See [`Setup::timer`](crate::Setup::timer).
pub mod scheduling {
    pub use base::{Mono, Span};
    pub use tables::GameClock;

    pub use crate::timers::calendar::Calendar;
    pub use crate::timers::durable::{Fired, Timer, TimerId};
}

/// The names and numbers of players, nodes and protocols.
pub mod identifiers {
    pub use base::id::IdError;
    pub use base::{
        Account, AppVersion, Epoch, LinkSid, ModuleId, NodeId, ProtocolId, Role, ServerId, TypeId,
    };
}

/// A provider inside another program, which supplies its configuration and storage. See
/// [`Builder::start`](crate::Builder::start). A game's own program needs only `linkstead::run`.
pub mod embedding {
    pub use client_types::TypesError;
    #[cfg(feature = "cluster")]
    pub use mesh::{Config as MeshConfig, Dial, StartError as MeshStartError};
    pub use net::dial::Backoff;
    pub use net::{Security, Tcp};
    #[doc(hidden)]
    pub use node::config::NamedFiles;
    pub use node::config::{BadSetting, NodeConfig, Preset, Problem};
    pub use node::discovery::JoinError;
    pub use node::lifecycle::{BadBudgets, Budgets};
    pub use node::telemetry::TelemetryError;
    pub use node::trace::Scope as TraceScope;
    pub use node::{Directory, Shutdown};
    pub use tables::{Backend, BackendError, OpenError, Settings as DbSettings, Status as DbStatus};
    pub use tokio_util::sync::CancellationToken;

    pub use crate::gateway::dial_plan::Linkd;
    pub use crate::gateway::disable::Acknowledged;
    pub use crate::runtime::building::program::Root;
    pub use crate::runtime::operators::operator::Operator;
    pub use crate::runtime::serving::handle::{Running, Status};
    pub use crate::runtime::serving::unsaved::UnsavedCommits;
    pub use crate::runtime::startup::start::{Env, Linkds};
    pub use crate::shared::config::{Choice, Config, ModuleConfig, Overload, PRESETS};
    pub use crate::shared::control_config::ControlConfig;
    pub use crate::shared::exit_watcher_config::ExitWatcherConfig;
    pub use crate::shared::http_config::HttpConfig;
    pub use crate::shared::records_config::{BackendKind, GlobalCache, RecordsConfig};
    pub use crate::shared::sessions_config::SessionsConfig;
    pub use crate::shared::start_error::StartError;
}
