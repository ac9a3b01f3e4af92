//! The registry of error codes: name, number, responsible side and retry rule. A test generates
//! `docs/reference/errors.md` from it.
//!
//! A linkd closes a client with code X by sending ReportError(FromLink, X, name) and then FIN. A rejected
//! request gets an RPC result: Zeze's number where there is one, otherwise `-100 - X`.

use base::{Blame, Retry, Span};

/// One entry of the registry. Compare by `number`; `name` is for people and logs.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Code {
    pub number: i32,
    pub name: &'static str,
    pub blame: Blame,
    pub retry: Retry,
    /// The cause.
    pub what: &'static str,
    /// The action to take.
    pub remedy: &'static str,
}

impl Code {
    /// Returns the RPC result that rejects a request with this code.
    pub const fn result(&self) -> i64 {
        match self.number {
            n if n < 0 => n as i64,
            n => -100 - n as i64,
        }
    }

    /// The entry with this number.
    pub fn find(number: i32) -> Option<&'static Code> {
        ALL.iter().copied().find(|code| code.number == number)
    }

    /// Returns the entry for an RPC result, or `None` for success and for a game's own codes.
    pub fn of_result(result: i64) -> Option<&'static Code> {
        let number =
            if result <= -100 { i32::try_from(-100 - result).ok()? } else { i32::try_from(result).ok()? };
        Self::find(number).filter(|code| code.result() == result)
    }
}

impl std::fmt::Display for Code {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} ({}): {}; {}", self.name, self.number, self.what, self.remedy)
    }
}

const SOON: Retry = Retry::After(Span::millis(200));
const LATER: Retry = Retry::After(Span::secs(1));

macro_rules! codes {
    ($($name:ident = $number:literal, $blame:ident, $retry:expr, $what:literal, $remedy:literal;)*) => {
        $(
            #[doc = concat!("`", stringify!($number), "`: ", $what, ".")]
            pub const $name: Code = Code {
                number: $number,
                name: stringify!($name),
                blame: Blame::$blame,
                retry: $retry,
                what: $what,
                remedy: $remedy,
            };
        )*
        /// Every entry, in the order of the table above.
        pub const ALL: &[&Code] = &[$(&$name),*];
    };
}

codes! {
    // Numbers that Zeze's clients know.
    EXCEPTION = -1, Us, Retry::Unknown, "the handler failed unexpectedly", "look for the panic or error in the provider's log";
    TIMEOUT = -10, Peer, Retry::Unknown, "no reply arrived in time", "retry only with a request id";
    BUSY = -19, Us, SOON, "the server is overloaded, or its records are unavailable", "retry after a delay; if this persists, check the database or add providers";
    NOT_AUTHED = 1, Client, Retry::Never, "a game message arrived before login", "send Auth first";
    NO_PROVIDER = 2, Us, LATER, "no provider of this module is reachable now", "retry; if this persists, start a provider";
    PROVIDER_BUSY = 3, Us, LATER, "the provider is overloaded", "retry after a delay";
    PROVIDER_BROKEN = 4, Peer, Retry::Unknown, "the provider disconnected, or lost its records before a commit was durable", "restore any state that it kept in memory, and retry only with a request id";

    // Closing a client connection.
    FRAME_TOO_LARGE = 100, Client, Retry::Never, "a frame announces more bytes than allowed", "send smaller frames or raise linkd.frame_max";
    EMPTY_FRAME = 101, Client, Retry::Never, "a frame announces no payload", "send at least the family byte";
    BAD_FRAME = 102, Client, Retry::Never, "a payload has a malformed head", "check the client's encoder against docs/reference/wire.md";
    HANDSHAKE_VIOLATION = 103, Client, Retry::Never, "a handshake message arrived twice or out of order", "handshake once per connection";
    ENCRYPTION_UNSUPPORTED = 104, Client, Retry::Never, "the client requested Zeze's encryption or compression", "turn it off in the client";
    HANDSHAKE_TIMEOUT = 105, Client, Retry::Now, "the handshake timed out", "reconnect";
    AUTH_TIMEOUT = 106, Client, Retry::Now, "no valid Auth arrived in time", "reconnect and send Auth immediately";
    AUTH_REFUSED = 107, Client, Retry::Never, "the account or its credentials were rejected", "get a new ticket";
    ALREADY_AUTHED = 108, Client, Retry::Never, "an Auth arrived on a connection that is already logged in", "open a new connection for another account";
    ROLE_VIOLATION = 109, Client, Retry::Never, "a message for another role arrived at this port", "check the address dialled";
    SLOW_READER = 110, Client, Retry::Now, "the client reads too slowly and its send buffer is full", "read more often";
    TOO_MANY_CONNECTIONS = 111, Us, LATER, "this linkd has reached its connection limit", "try another linkd";
    TOO_MANY_FROM_ADDRESS = 112, Client, LATER, "too many connections from one address", "close some of them";
    TOO_MANY_UNAUTHED = 113, Us, LATER, "too many connections are waiting to log in", "retry after a delay";
    SHUTTING_DOWN = 114, Us, Retry::Now, "this node is stopping", "connect to another linkd";
    FRAME_TIMEOUT = 115, Client, Retry::Now, "a frame did not arrive completely in time", "send each frame without pauses";
    IDLE_TIMEOUT = 116, Client, Retry::Now, "the client was idle for too long", "send keep-alives";
    FLOOD = 117, Client, LATER, "the client far exceeded its rate limit", "send less; see linkd.frames_per_second and linkd.bytes_per_second";
    KICKED = 118, Us, Retry::Never, "an operator ended the session", "contact the operator";
    BAD_WEBSOCKET = 129, Client, Retry::Never, "a WebSocket message is text or violates the protocol", "send binary messages";

    // Rejecting a request.
    UNKNOWN_MODULE = 130, Client, Retry::Never, "no provider has ever announced this module", "check the module id";
    UNKNOWN_PROTOCOL = 131, Client, Retry::Never, "the module has no such protocol", "check the protocol id against protocols.lock";
    DECODE_ERROR = 132, Client, Retry::Never, "the request body could not be decoded, or a once request has no number", "encode the message the handler expects, and send a once request with the SDK's once call";
    NO_ROLE = 133, Client, Retry::Never, "this module is routed by role and the session has no role", "log a role in first";
    VERSION_NOT_SERVED = 134, Client, Retry::Never, "no provider serves the client's main version", "update the client";
    VERSION_INVALID = 135, Client, Retry::Never, "the client's version is not of the form a.b.c.d", "send four numbers of 0 to 65535";
    REPLY_TOO_LARGE = 136, Us, Retry::Never, "the reply exceeds the frame size limit", "paginate the reply";
    NAME_INVALID = 137, Client, Retry::Never, "the account is empty, too long or contains invalid characters", "send 1 to 128 bytes without control or text direction characters, or set linkd.auth to module for guests and credentials";
    RESYNC_REQUIRED = 138, Client, Retry::Never, "the request is older than the account's dedup window", "reload the state, then send a new request";
    INVALID_VALUE = 139, Client, Retry::Never, "a key or name in the request is empty, too long or malformed, or a cursor is damaged", "send a valid value; a cursor is the unchanged `next` of an earlier page";

    // Rejecting an Auth.
    TICKET_INVALID = 140, Client, Retry::Never, "the ticket is not signed by a key of this cluster", "get a new ticket";
    TICKET_EXPIRED = 141, Client, Retry::Never, "the ticket has expired", "get a new ticket and use it immediately";
    TICKET_NOT_YET_VALID = 142, Client, Retry::Never, "the ticket is not valid yet", "synchronise the clocks of the login service and the linkd";
    TICKET_MISMATCH = 143, Client, Retry::Never, "the ticket is for another account, cluster or version", "get a matching ticket";
    TICKET_REPLAYED = 144, Client, Retry::Never, "the ticket was already used", "get a new ticket for each login";
    TOO_MANY_ATTEMPTS = 145, Client, LATER, "too many logins from this address have failed", "wait, then send a valid ticket";
    AUTH_RUNNING = 146, Client, Retry::Never, "an Auth arrived while another was being verified", "wait for the reply to the first";
    LOGIN_QUEUE_FULL = 147, Us, Retry::After(Span::secs(5)), "the login queue is full", "retry after a delay, or try another linkd";
    RESUME_REFUSED = 148, Client, Retry::Never, "the resume ticket is unknown, used or expired", "log in again";

    // Cluster-wide sessions.
    SESSION_REPLACED = 150, Client, Retry::Never, "a newer login or connection of the account replaced this one", "log in again only if the player chooses to";
    SESSION_ENDED = 151, Us, Retry::Now, "the connection no longer has a session", "resume, or log in again";
    PLAYER_OFFLINE = 152, Client, Retry::Never, "the target player is not connected", "try again when the player is online";
    PLAYER_MOVED = 153, Peer, SOON, "the target player moved to another provider twice during the call", "retry; the action did not run";

    // Between nodes.
    BAD_HELLO = 160, Peer, Retry::Never, "the peer's hello was rejected", "check cluster, role and version of the peer";
    NOT_LOOPBACK = 161, Peer, Retry::Never, "a plaintext connection came from a non-loopback address", "configure TLS between nodes";
    PROTOCOL_ORDER = 162, Peer, Retry::Never, "a message arrived out of order", "announce, then bind, then subscribe";
    LIMIT = 163, Peer, Retry::Never, "a message exceeds a limit", "split the message";
    NOT_OWNER = 164, Peer, Retry::Never, "the bind belongs to another provider", "only the owner may unbind";
    DUPLICATE_NODE = 165, Peer, LATER, "a node of this name is alive", "give each node its own id";
    CONTRACT_CLASH = 166, Peer, Retry::Never, "two projects implement the same module id", "give one of them another module id";
    CHOICE_CLASH = 167, Peer, Retry::Never, "two providers route one module with different choice types", "use the same choice in both";
    UNKNOWN_SESSION = 168, Peer, Retry::Never, "the client session does not exist", "discard the session";
    STALE_EPOCH = 169, Peer, Retry::Never, "the sender's epoch is older than one already seen", "restart the sender";
    DUPLICATE_SERVER_ID = 170, Peer, LATER, "another live provider has this server id", "give each provider its own server_id";
    BAD_MESSAGE = 171, Peer, Retry::Never, "a message could not be decoded", "check that versions differ by at most one";
    SUPERSEDED = 173, Peer, Retry::Never, "a newer connection from the same node replaced this one", "no action is needed";
    IDENTITY_MISMATCH = 174, Peer, Retry::Never, "a node's claimed identity differs from its certificate", "give each node the certificate issued for its own cluster, role and id";
    TAKEN = 175, Peer, Retry::Never, "the key is already claimed with another value", "wait until the claim ends, or use another key";
    NO_STORE = 176, Us, Retry::Never, "this operation needs a durable service manager store", "set service_manager.store to a durable store";
    NOT_MEMBER = 177, Peer, Retry::Never, "the sender is not a member of this Raft group", "add it to the Raft group, or stop it";
    NO_ROOM = 178, Us, LATER, "the disk is nearly full", "free disk space; the operation is retried automatically";
    NOT_LEADER = 179, Peer, Retry::Now, "this node is not the Raft leader", "retry at the leader's address given in the text, or at the other members in turn";

    // Acquiring records from the global cache.
    NOT_LOGGED_IN = 180, Peer, Retry::Never, "the provider has no session at the global cache, or was evicted", "drop every record and log in again";
    BAD_STATE = 181, Peer, Retry::Never, "a record can be acquired only in Share or Modify mode", "check that versions differ by at most one";
    KEY_INVALID = 182, Peer, Retry::Never, "a record's key is empty or too long", "use keys of 1 to 1024 bytes";
    QUOTA = 183, Peer, Retry::Never, "the provider has reached its limit of held records", "release some, or raise global_cache.held_max";
    ID_CONFLICT = 184, Peer, Retry::Never, "a request id was reused for a different request", "give each request its own id";
    OTHER_STORAGE = 185, Peer, Retry::Never, "providers use different storages for the same backend", "run them in one process, or use a backend that processes share";
    WARMING = 186, Us, LATER, "the global cache has just started and earlier grants may still be in use", "retry after a delay";
    MOVED = 187, Peer, Retry::After(Span::millis(10)), "the record belongs to another global cache shard, or is moving there", "retry at the shard that `cache/shards` in the service manager lists";

    // Calling another node.
    NODE_NOT_FOUND = 190, Peer, Retry::Never, "no node of this name is known", "check the name; `linkstead topology` lists the nodes";
    NODE_SUSPECT = 191, Peer, LATER, "the node has missed heartbeats", "retry; the call was not sent";
    NODE_OFFLINE = 192, Peer, LATER, "the node is unreachable, or disconnected during the call", "retry when it is back; after a disconnect during the call, only with a request id";
    NODE_REMOVED = 193, Peer, Retry::Never, "the node is no longer registered", "use another node";
    SERVICE_NOT_FOUND = 194, Peer, Retry::Never, "the node offers no service of this name", "check the name; the service may not be registered yet";
    METHOD_NOT_FOUND = 195, Peer, Retry::Never, "the service or the module has no such method, or none that operators may call", "check the name, and that versions differ by at most one";

    // Calling another provider's module.
    SERVER_NOT_FOUND = 200, Peer, SOON, "no reachable provider has this server id or owns this data", "start one, or wait until it is back";
    VERSION_MISMATCH = 201, Peer, Retry::Never, "caller and callee share no version of the method", "deploy versions that differ by at most one";
    REENTRANT = 202, Us, Retry::Never, "the call would deadlock with the call that it is nested in", "make the call at commit, or with another hash";
    DEPTH = 203, Us, Retry::Never, "calls are nested too deeply", "make the calls sequentially from the first caller";

    // Indexes.
    DUPLICATE_VALUE = 220, Client, Retry::Never, "another record has this value in a unique index", "choose another value";
    INDEX_NOT_READY = 221, Us, Retry::After(Span::secs(5)), "an index is not built yet, or was removed", "retry later; `linkstead record jobs` shows the progress";

    // General.
    UNAVAILABLE = 172, Peer, LATER, "the peer is unreachable", "wait for it or check its log";
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_names_and_results_are_unique() {
        for (i, a) in ALL.iter().enumerate() {
            assert_eq!(Code::find(a.number), Some(*a));
            assert_eq!(Code::of_result(a.result()), Some(*a));
            assert!(
                ALL[..i].iter().all(|b| b.number != a.number && b.name != a.name && b.result() != a.result())
            );
        }
        assert_eq!(BUSY.result(), -19);
        assert_eq!(UNKNOWN_MODULE.result(), -230);
        assert_eq!(Code::of_result(0), None);
        assert_eq!(Code::of_result((7 << 32) | 5), None);
    }
}
