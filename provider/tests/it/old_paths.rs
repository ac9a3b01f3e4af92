//! Programs that use the root of `linkstead` as commit 8e0f179 had it. The compiler is the test.
#![allow(unused_imports, reason = "the imports only have to resolve")]

mod by_name {
    use linkstead::{
        Account, Acknowledged, Action, Answer, Answers, AppVersion, Arbiter, Argument, Attempt, Audience,
        AuthRequest, Authenticator, AutoKey, Backend, BackendError, BackendKind, Backoff, BadBudgets,
        BadSetting, Bean, Blame, BroadcastReport, Budgets, Builder, Caller, Calls, CancellationToken,
        Changed, ChannelMember, Checked, Choice, Code, Committed, Config, ControlConfig, Cx, Db, DbError,
        DbSettings, DbStatus, DbTx, Descriptor, Directory, Durability, EntryId, Env, Epoch, Error, ErrorCode,
        Fired, FunctionCall, GameClock, GameCode, GmCall, Groups, Handlers, IdError, Interceptor, Isolation,
        JoinError, JsonSchema, Key, Leaderboard, LeaderboardConfig, Level, LinkCheck, LinkRef, LinkSid,
        Linkd, Linkds, Links, LogoutReason, Method, Methods, Module, ModuleConfig, ModuleId, Mono, NetIo,
        NodeConfig, NodeId, Notify, Online, OnlineHandle, OpenError, Operator, Outbox, Outcome, Overload,
        PRESETS, Payload, Place, Prefix, Presence, Preset, Problem, Protocol, ProtocolId, Push, Rank,
        Reached, Recipient, Record, RecordsConfig, RedirectMode, Redirected, Result, Retry, Role, Root, Rpc,
        Running, Savepoint, Score, Scored, Secret, Security, ServerId, SessionHooks, SessionInfo, Setup,
        Shape, Shutdown, Size, Span, Standing, StartError, Status, Table, TableId, Tcp, TelemetryError, Time,
        Timer, TimerId, Top, Tx, TxOptions, TypeId, TypesError, Way, arena, bean, client, code, crates,
        every, gm, gm_function, handler, history, kicks, linkds, load, module, on_broken, on_start, on_stop,
        overload, private, program, prost, provider, redirect_all, redirect_hash, redirect_to_server, routes,
        run, serde, serde_json, sessions, settings, sim, tokio,
    };
    #[cfg(feature = "cluster")]
    use linkstead::{
        Dial, Failure, MeshConfig, MeshError, MeshStartError, Node, NodeState, Nodes, Registration, Service,
    };
}

/// A module of the root that had the name of one of these crates would make its import ambiguous.
mod by_glob {
    use self::{Account as _, Bean as _, Place as _, Record as _, Result as _, history as _, sessions as _};
    use linkstead::prelude::*;
    use linkstead::*;
    use {
        agent as _, axum as _, base as _, control as _, metrics as _, net as _, node as _, tables as _,
        wire as _,
    };
}
