-- The framework's error codes. A Rust test writes the rows from `wire::code`.

---@alias linkstead.Retry "never"|"now"|"after"|"unknown"

---@class linkstead.Code
---@field name string
---@field number integer
---@field result integer The result code of a response that has this error.
---@field retry linkstead.Retry
---@field retry_after_ms integer
---@field text string The cause and the remedy.

---@type { by_name: table<string, linkstead.Code>, by_number: linkstead.Code[], by_result: linkstead.Code[] }
local codes = { by_name = {}, by_number = {}, by_result = {} }

---@type fun(name: string, number: integer, retry: linkstead.Retry, retry_after_ms: integer, text: string)
local function code(name, number, retry, retry_after_ms, text)
  local result = number < 0 and number or -100 - number
  local row = { name = name, number = number, result = result, retry = retry, retry_after_ms = retry_after_ms }
  row.text = text
  codes.by_name[name], codes.by_number[number], codes.by_result[result] = row, row, row
end

-- luacheck: push no max line length
-- codes: begin
code("EXCEPTION", -1, "unknown", 0, "the handler failed unexpectedly; look for the panic or error in the provider's log")
code("TIMEOUT", -10, "unknown", 0, "no reply arrived in time; retry only with a request id")
code("BUSY", -19, "after", 200, "the server is overloaded, or its records are unavailable; retry after a delay; if this persists, check the database or add providers")
code("NOT_AUTHED", 1, "never", 0, "a game message arrived before login; send Auth first")
code("NO_PROVIDER", 2, "after", 1000, "no provider of this module is reachable now; retry; if this persists, start a provider")
code("PROVIDER_BUSY", 3, "after", 1000, "the provider is overloaded; retry after a delay")
code("PROVIDER_BROKEN", 4, "unknown", 0, "the provider disconnected, or lost its records before a commit was durable; restore any state that it kept in memory, and retry only with a request id")
code("FRAME_TOO_LARGE", 100, "never", 0, "a frame announces more bytes than allowed; send smaller frames or raise linkd.frame_max")
code("EMPTY_FRAME", 101, "never", 0, "a frame announces no payload; send at least the family byte")
code("BAD_FRAME", 102, "never", 0, "a payload has a malformed head; check the client's encoder against docs/reference/wire.md")
code("HANDSHAKE_VIOLATION", 103, "never", 0, "a handshake message arrived twice or out of order; handshake once per connection")
code("ENCRYPTION_UNSUPPORTED", 104, "never", 0, "the client requested Zeze's encryption or compression; turn it off in the client")
code("HANDSHAKE_TIMEOUT", 105, "now", 0, "the handshake timed out; reconnect")
code("AUTH_TIMEOUT", 106, "now", 0, "no valid Auth arrived in time; reconnect and send Auth immediately")
code("AUTH_REFUSED", 107, "never", 0, "the account or its credentials were rejected; get a new ticket")
code("ALREADY_AUTHED", 108, "never", 0, "an Auth arrived on a connection that is already logged in; open a new connection for another account")
code("ROLE_VIOLATION", 109, "never", 0, "a message for another role arrived at this port; check the address dialled")
code("SLOW_READER", 110, "now", 0, "the client reads too slowly and its send buffer is full; read more often")
code("TOO_MANY_CONNECTIONS", 111, "after", 1000, "this linkd has reached its connection limit; try another linkd")
code("TOO_MANY_FROM_ADDRESS", 112, "after", 1000, "too many connections from one address; close some of them")
code("TOO_MANY_UNAUTHED", 113, "after", 1000, "too many connections are waiting to log in; retry after a delay")
code("SHUTTING_DOWN", 114, "now", 0, "this node is stopping; connect to another linkd")
code("FRAME_TIMEOUT", 115, "now", 0, "a frame did not arrive completely in time; send each frame without pauses")
code("IDLE_TIMEOUT", 116, "now", 0, "the client was idle for too long; send keep-alives")
code("FLOOD", 117, "after", 1000, "the client far exceeded its rate limit; send less; see linkd.frames_per_second and linkd.bytes_per_second")
code("KICKED", 118, "never", 0, "an operator ended the session; contact the operator")
code("BAD_WEBSOCKET", 129, "never", 0, "a WebSocket message is text or violates the protocol; send binary messages")
code("UNKNOWN_MODULE", 130, "never", 0, "no provider has ever announced this module; check the module id")
code("UNKNOWN_PROTOCOL", 131, "never", 0, "the module has no such protocol; check the protocol id against protocols.lock")
code("DECODE_ERROR", 132, "never", 0, "the request body could not be decoded, or a once request has no number; encode the message the handler expects, and send a once request with the SDK's once call")
code("NO_ROLE", 133, "never", 0, "this module is routed by role and the session has no role; log a role in first")
code("VERSION_NOT_SERVED", 134, "never", 0, "no provider serves the client's main version; update the client")
code("VERSION_INVALID", 135, "never", 0, "the client's version is not of the form a.b.c.d; send four numbers of 0 to 65535")
code("REPLY_TOO_LARGE", 136, "never", 0, "the reply exceeds the frame size limit; paginate the reply")
code("NAME_INVALID", 137, "never", 0, "the account is empty, too long or contains invalid characters; send 1 to 128 bytes without control or text direction characters, or set linkd.auth to module for guests and credentials")
code("RESYNC_REQUIRED", 138, "never", 0, "the request is older than the account's dedup window; reload the state, then send a new request")
code("INVALID_VALUE", 139, "never", 0, "a key or name in the request is empty, too long or malformed, or a cursor is damaged; send a valid value; a cursor is the unchanged `next` of an earlier page")
code("TICKET_INVALID", 140, "never", 0, "the ticket is not signed by a key of this cluster; get a new ticket")
code("TICKET_EXPIRED", 141, "never", 0, "the ticket has expired; get a new ticket and use it immediately")
code("TICKET_NOT_YET_VALID", 142, "never", 0, "the ticket is not valid yet; synchronise the clocks of the login service and the linkd")
code("TICKET_MISMATCH", 143, "never", 0, "the ticket is for another account, cluster or version; get a matching ticket")
code("TICKET_REPLAYED", 144, "never", 0, "the ticket was already used; get a new ticket for each login")
code("TOO_MANY_ATTEMPTS", 145, "after", 1000, "too many logins from this address have failed; wait, then send a valid ticket")
code("AUTH_RUNNING", 146, "never", 0, "an Auth arrived while another was being verified; wait for the reply to the first")
code("LOGIN_QUEUE_FULL", 147, "after", 5000, "the login queue is full; retry after a delay, or try another linkd")
code("RESUME_REFUSED", 148, "never", 0, "the resume ticket is unknown, used or expired; log in again")
code("SESSION_REPLACED", 150, "never", 0, "a newer login or connection of the account replaced this one; log in again only if the player chooses to")
code("SESSION_ENDED", 151, "now", 0, "the connection no longer has a session; resume, or log in again")
code("PLAYER_OFFLINE", 152, "never", 0, "the target player is not connected; try again when the player is online")
code("PLAYER_MOVED", 153, "after", 200, "the target player moved to another provider twice during the call; retry; the action did not run")
code("BAD_HELLO", 160, "never", 0, "the peer's hello was rejected; check cluster, role and version of the peer")
code("NOT_LOOPBACK", 161, "never", 0, "a plaintext connection came from a non-loopback address; configure TLS between nodes")
code("PROTOCOL_ORDER", 162, "never", 0, "a message arrived out of order; announce, then bind, then subscribe")
code("LIMIT", 163, "never", 0, "a message exceeds a limit; split the message")
code("NOT_OWNER", 164, "never", 0, "the bind belongs to another provider; only the owner may unbind")
code("DUPLICATE_NODE", 165, "after", 1000, "a node of this name is alive; give each node its own id")
code("CONTRACT_CLASH", 166, "never", 0, "two projects implement the same module id; give one of them another module id")
code("CHOICE_CLASH", 167, "never", 0, "two providers route one module with different choice types; use the same choice in both")
code("UNKNOWN_SESSION", 168, "never", 0, "the client session does not exist; discard the session")
code("STALE_EPOCH", 169, "never", 0, "the sender's epoch is older than one already seen; restart the sender")
code("DUPLICATE_SERVER_ID", 170, "after", 1000, "another live provider has this server id; give each provider its own server_id")
code("BAD_MESSAGE", 171, "never", 0, "a message could not be decoded; check that versions differ by at most one")
code("SUPERSEDED", 173, "never", 0, "a newer connection from the same node replaced this one; no action is needed")
code("IDENTITY_MISMATCH", 174, "never", 0, "a node's claimed identity differs from its certificate; give each node the certificate issued for its own cluster, role and id")
code("TAKEN", 175, "never", 0, "the key is already claimed with another value; wait until the claim ends, or use another key")
code("NO_STORE", 176, "never", 0, "this operation needs a durable service manager store; set service_manager.store to a durable store")
code("NOT_MEMBER", 177, "never", 0, "the sender is not a member of this Raft group; add it to the Raft group, or stop it")
code("NO_ROOM", 178, "after", 1000, "the disk is nearly full; free disk space; the operation is retried automatically")
code("NOT_LEADER", 179, "now", 0, "this node is not the Raft leader; retry at the leader's address given in the text, or at the other members in turn")
code("NOT_LOGGED_IN", 180, "never", 0, "the provider has no session at the global cache, or was evicted; drop every record and log in again")
code("BAD_STATE", 181, "never", 0, "a record can be acquired only in Share or Modify mode; check that versions differ by at most one")
code("KEY_INVALID", 182, "never", 0, "a record's key is empty or too long; use keys of 1 to 1024 bytes")
code("QUOTA", 183, "never", 0, "the provider has reached its limit of held records; release some, or raise global_cache.held_max")
code("ID_CONFLICT", 184, "never", 0, "a request id was reused for a different request; give each request its own id")
code("OTHER_STORAGE", 185, "never", 0, "providers use different storages for the same backend; run them in one process, or use a backend that processes share")
code("WARMING", 186, "after", 1000, "the global cache has just started and earlier grants may still be in use; retry after a delay")
code("MOVED", 187, "after", 10, "the record belongs to another global cache shard, or is moving there; retry at the shard that `cache/shards` in the service manager lists")
code("NODE_NOT_FOUND", 190, "never", 0, "no node of this name is known; check the name; `linkstead topology` lists the nodes")
code("NODE_SUSPECT", 191, "after", 1000, "the node has missed heartbeats; retry; the call was not sent")
code("NODE_OFFLINE", 192, "after", 1000, "the node is unreachable, or disconnected during the call; retry when it is back; after a disconnect during the call, only with a request id")
code("NODE_REMOVED", 193, "never", 0, "the node is no longer registered; use another node")
code("SERVICE_NOT_FOUND", 194, "never", 0, "the node offers no service of this name; check the name; the service may not be registered yet")
code("METHOD_NOT_FOUND", 195, "never", 0, "the service or the module has no such method, or none that operators may call; check the name, and that versions differ by at most one")
code("SERVER_NOT_FOUND", 200, "after", 200, "no reachable provider has this server id or owns this data; start one, or wait until it is back")
code("VERSION_MISMATCH", 201, "never", 0, "caller and callee share no version of the method; deploy versions that differ by at most one")
code("REENTRANT", 202, "never", 0, "the call would deadlock with the call that it is nested in; make the call at commit, or with another hash")
code("DEPTH", 203, "never", 0, "calls are nested too deeply; make the calls sequentially from the first caller")
code("DUPLICATE_VALUE", 220, "never", 0, "another record has this value in a unique index; choose another value")
code("INDEX_NOT_READY", 221, "after", 5000, "an index is not built yet, or was removed; retry later; `linkstead record jobs` shows the progress")
code("UNAVAILABLE", 172, "after", 1000, "the peer is unreachable; wait for it or check its log")
-- codes: end
-- luacheck: pop

return codes
