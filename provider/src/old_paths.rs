//! The names that earlier releases exported from the root. `lib.rs` keeps them there, hidden from the docs. New
//! items are not added here. Each import has its own attribute, because rustdoc ignores one on a glob.

#[doc(hidden)]
pub use crate::authentication::{AuthRequest, Authenticator, Secret};
#[doc(hidden)]
pub use crate::bean::Bean;
#[doc(hidden)]
pub use crate::embedding::{
    Acknowledged, Arbiter, Backend, BackendError, BackendKind, Backoff, BadBudgets, BadSetting, Budgets,
    CancellationToken, Choice, Config, ControlConfig, DbSettings, DbStatus, Directory, Env, JoinError, Linkd,
    Linkds, ModuleConfig, NetIo, NodeConfig, OpenError, Operator, Overload, PRESETS, Preset, Problem,
    RecordsConfig, Root, Running, Security, Shutdown, StartError, Status, Tcp, TelemetryError, TypesError,
};
#[cfg(feature = "cluster")]
#[doc(hidden)]
pub use crate::embedding::{Dial, MeshConfig, MeshStartError};
#[doc(hidden)]
pub use crate::gm::{FunctionCall, GmCall, JsonSchema};
#[doc(hidden)]
pub use crate::identifiers::{
    Account, AppVersion, Epoch, IdError, LinkSid, ModuleId, NodeId, ProtocolId, Role, ServerId, TypeId,
};
#[cfg(feature = "cluster")]
#[doc(hidden)]
pub use crate::named_services::{Failure, MeshError, Node, NodeState, Nodes, Registration, Service};
#[doc(hidden)]
pub use crate::players::{
    Action, Audience, BroadcastReport, ChannelMember, LinkCheck, LinkRef, Links, LogoutReason, Online,
    OnlineHandle, Presence, Recipient, SessionHooks, SessionInfo,
};
#[doc(hidden)]
pub use crate::ranks::{Leaderboard, LeaderboardConfig, Rank, Score, Scored, Standing, Top};
#[doc(hidden)]
pub use crate::redirects::{
    Answer, Answers, Argument, Caller, Calls, Groups, Method, Methods, RedirectMode, Redirected,
};
#[doc(hidden)]
pub use crate::requests::{
    Blame, Code, Descriptor, GameCode, Handlers, Interceptor, Level, Module, Notify, Outcome, Payload,
    Protocol, Push, Retry, Rpc,
};
#[doc(hidden)]
pub use crate::scheduling::{Fired, GameClock, Mono, Span, Timer, TimerId};
#[doc(hidden)]
pub use crate::settings::{Size, Time};
#[doc(hidden)]
pub use crate::transactions::{
    Attempt, AutoKey, Changed, Committed, Db, DbError, DbTx, Durability, EntryId, Isolation, Key, Outbox,
    Prefix, Record, Savepoint, Shape, Table, TableId, TxOptions, history,
};

// Internals.
#[doc(hidden)]
pub use crate::gateway::{dial_plan as linkds, kick_tracker as kicks, load, request_queue as sessions};
#[doc(hidden)]
pub use crate::shared::overload;

// Former names.
#[doc(hidden)]
pub use {BroadcastReport as Reached, LinkCheck as Checked, Rank as Place, RedirectMode as Way};
