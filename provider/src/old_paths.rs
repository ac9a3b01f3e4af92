//! The names that earlier releases exported from the root. `lib.rs` keeps them there, hidden from the docs. New
//! items are not added here.

pub use crate::authentication::{AuthRequest, Authenticator, Secret};
pub use crate::bean::Bean;
pub use crate::embedding::{
    Acknowledged, Arbiter, Backend, BackendError, BackendKind, Backoff, BadBudgets, BadSetting, Budgets,
    CancellationToken, Choice, Config, ControlConfig, DbSettings, DbStatus, Directory, Env, JoinError, Linkd,
    Linkds, ModuleConfig, NetIo, NodeConfig, OpenError, Operator, Overload, PRESETS, Preset, Problem,
    RecordsConfig, Root, Running, Security, Shutdown, StartError, Status, Tcp, TelemetryError, TypesError,
};
#[cfg(feature = "cluster")]
pub use crate::embedding::{Dial, MeshConfig, MeshStartError};
pub use crate::gm::{FunctionCall, GmCall, JsonSchema};
pub use crate::identifiers::{
    Account, AppVersion, Epoch, IdError, LinkSid, ModuleId, NodeId, ProtocolId, Role, ServerId, TypeId,
};
#[cfg(feature = "cluster")]
pub use crate::named_services::{Failure, MeshError, Node, NodeState, Nodes, Registration, Service};
pub use crate::players::{
    Action, Audience, BroadcastReport, ChannelMember, LinkCheck, LinkRef, Links, LogoutReason, Online,
    OnlineHandle, Presence, Recipient, SessionHooks, SessionInfo,
};
pub use crate::ranks::{Leaderboard, LeaderboardConfig, Rank, Score, Scored, Standing, Top};
pub use crate::redirects::{
    Answer, Answers, Argument, Caller, Calls, Groups, Method, Methods, RedirectMode, Redirected,
};
pub use crate::requests::{
    Blame, Code, Descriptor, GameCode, Handlers, Interceptor, Level, Module, Notify, Outcome, Payload,
    Protocol, Push, Retry, Rpc,
};
pub use crate::scheduling::{Fired, GameClock, Mono, Span, Timer, TimerId};
pub use crate::settings::{Size, Time};
pub use crate::transactions::{
    Attempt, AutoKey, Changed, Committed, Db, DbError, DbTx, Durability, EntryId, Isolation, Key, Outbox,
    Prefix, Record, Savepoint, Shape, Table, TableId, TxOptions, history,
};

// Internals.
pub use crate::gateway::{dial_plan as linkds, kick_tracker as kicks, load, request_queue as sessions};
pub use crate::shared::overload;

// Former names.
pub use {BroadcastReport as Reached, LinkCheck as Checked, Rank as Place, RedirectMode as Way};
