//! The table of the calls that the runtime makes into Rust. Each line yields a variant, the reading of its arguments, and
//! its type in `js/calls.d.ts`. The hosts that serve the calls are elsewhere.

use linkstead::prelude::Account;
use rquickjs::Value;

use crate::fault::{Fault, Result, misuse};
use crate::kit::Argument;
use crate::values::Arguments;

/// The remaining arguments of a call.
pub(crate) struct Rest<'js>(pub Vec<Value<'js>>);

trait Parameter<'js>: Sized {
    fn read(arguments: &Arguments<'_, 'js>, index: usize) -> Result<Self>;

    /// Returns it in TypeScript.
    #[cfg(test)]
    fn declare(name: &str) -> String;
}

impl<'js, T: Argument> Parameter<'js> for T {
    fn read(arguments: &Arguments<'_, 'js>, index: usize) -> Result<Self> {
        T::read(&arguments.at(index))
    }

    #[cfg(test)]
    fn declare(name: &str) -> String {
        T::parameter(name)
    }
}

/// The host reads it, with a type that only the call's other arguments decide.
impl<'js> Parameter<'js> for Value<'js> {
    fn read(arguments: &Arguments<'_, 'js>, index: usize) -> Result<Self> {
        Ok(arguments.at(index))
    }

    #[cfg(test)]
    fn declare(name: &str) -> String {
        <serde_json::Value as Argument>::parameter(name)
    }
}

impl<'js> Parameter<'js> for Rest<'js> {
    fn read(arguments: &Arguments<'_, 'js>, index: usize) -> Result<Self> {
        Ok(Self(arguments.values.get(index..).unwrap_or_default().to_vec()))
    }

    #[cfg(test)]
    fn declare(name: &str) -> String {
        format!("...{name}: unknown[]")
    }
}

macro_rules! calls {
    ($(#[doc = $purpose:literal] $group:ident($calls:ident) {
        $($(#[doc = $comment:literal])? $name:literal $variant:ident($($field:ident: $type:ty),*) -> $result:literal;)*
    })*) => {
        pub(crate) enum HostCall<'js> {
            $(#[doc = $purpose] $group($calls<'js>),)*
        }

        $(#[doc = $purpose] pub(crate) enum $calls<'js> {
            $($(#[doc = $comment])? $variant { $($field: $type),* },)*
        })*

        impl<'js> HostCall<'js> {
            pub fn read(name: &str, arguments: &Arguments<'_, 'js>) -> Result<Self> {
                let mut count = 0;
                let mut next = || {
                    count += 1;
                    count - 1
                };
                match name {
                    $($($name => Ok(Self::$group($calls::$variant {
                        $($field: Parameter::read(arguments, next()).map_err(|fault| fault.within(stringify!($field)))?),*
                    })),)*)*
                    _ => Err(misuse(format_args!("the host has no call {name:.64}"))),
                }
            }

            pub fn name(&self) -> &'static str {
                match self {
                    $($(Self::$group($calls::$variant { .. }) => $name,)*)*
                }
            }

            #[cfg(test)]
            fn typings() -> String {
                let mut out = "// src/host_calls.rs writes this file. Change its table, and run its test with UPDATE_EXPECT=1.\n\n\
                               export interface Calls {".to_owned();
                $(
                    out += concat!("\n  //", $purpose, "\n");
                    $(
                        $(out += concat!("  /**", $comment, " */\n");)?
                        let parameters: &[String] = &[$(<$type as Parameter<'js>>::declare(stringify!($field))),*];
                        out += &format!("  {}({}): {};\n", $name, parameters.join(", "), $result);
                    )*
                )*
                out + "}\n"
            }
        }
    };
}

calls! {
    /// What most hosts serve, each in its own way.
    Basic(BasicCall) {
        "account" Account() -> "string";
        "node" Node() -> "string";
        "now" Now() -> "number";
        /// Only a list may be empty.
        "below" Below(bound: Value<'js>, is_crypto: Option<bool>, is_list: Option<bool>) -> "number";
        "log" Log(level: String, text: String) -> "void";
        /// Returns whether the attempt can no longer commit, as after a cache miss.
        "hasFailed" HasFailed() -> "boolean";
    }
    /// The standard library.
    Standard(StandardCall) {
        "encodeUtf8" EncodeUtf8(text: String) -> "Uint8Array";
        "decodeUtf8" DecodeUtf8(bytes: Value<'js>, is_fatal: bool) -> "string";
        "areEqual" AreEqual(one: Value<'js>, other: Value<'js>) -> "boolean";
        "sha256" Sha256(data: Value<'js>) -> "Uint8Array";
        "hmacSha256" HmacSha256(key: Value<'js>, data: Value<'js>) -> "Uint8Array";
        "timingSafeEqual" TimingSafeEqual(one: Value<'js>, other: Value<'js>) -> "boolean";
        /// Returns nothing for an invalid one.
        "parseUrl" ParseUrl(address: String, base: Option<String>) -> "Record<string, string>";
        "changeUrl" ChangeUrl(address: String, part: String, value: String) -> "Record<string, string>";
        "parseQuery" ParseQuery(query: String) -> "string[][]";
        "formatQuery" FormatQuery(pairs: Value<'js>) -> "string";
        "zoned" Zoned(millis: Value<'js>, zone: String) -> "Record<string, never> | undefined";
    }
    /// The designers' tables.
    Data(DataCall) {
        "row" Row(table: String, key: Value<'js>) -> "object | undefined";
        "rows" Rows(table: String, first: Value<'js>) -> "object[]";
    }
    /// The records of a transaction.
    Record(RecordCall) {
        "get" Get(table: String, key: Value<'js>) -> "object | undefined";
        "has" Has(table: String, key: Value<'js>) -> "boolean";
        /// Returns the defaults for an absent record.
        "edit" Edit(table: String, key: Value<'js>) -> "object";
        "put" Put(table: String, key: Value<'js>, record: Value<'js>) -> "void";
        "remove" Remove(table: String, key: Value<'js>) -> "boolean";
        "isStored" IsStored(table: String, key: Value<'js>, record: Value<'js>) -> "boolean";
        "find" Find(table: String, index: String, value: Value<'js>) -> "{ key: unknown; value: object } | undefined";
        "query" Query(table: String, index: String, range: Value<'js>) -> "{ rows: { key: unknown; value: object }[] }";
    }
    /// The other calls of a transaction.
    Transaction(TransactionCall) {
        "kit" Kit(name: String, values: Rest<'js>) -> "unknown";
        /// Its result returns false once the present part of the transaction is undone.
        "watchSavepoint" WatchSavepoint() -> "() => boolean";
        "nextId" NextId() -> "bigint";
        "refreshAt" RefreshAt(time: std::time::SystemTime) -> "void";
        "millis" Millis(delay: Value<'js>) -> "number";
        "push" Push(kind: String, message: Value<'js>) -> "void";
        "pushTo" PushTo(accounts: Vec<Account>, kind: String, message: Value<'js>) -> "void";
        "publish" Publish(channel: String, kind: String, message: Value<'js>) -> "void";
        "broadcast" Broadcast(kind: String, message: Value<'js>) -> "void";
        "join" Join(account: Account, channel: String) -> "void";
        "leave" Leave(account: Account, channel: String) -> "void";
        "isOnline" IsOnline(account: Account) -> "boolean";
    }
    /// The work that a transaction stores for later.
    Work(WorkCall) {
        "schedule" Schedule(timer: String, time: std::time::SystemTime, message: Value<'js>) -> "string";
        "cancelTimer" CancelTimer(timer: String, id: String) -> "boolean";
        "sendEntry" SendEntry(outbox: String, message: Value<'js>) -> "string";
        "startJob" StartJob(job: String, state: Value<'js>) -> "boolean";
        "jobState" JobState(job: String) -> "object | undefined";
        "cancelJob" CancelJob(job: String) -> "boolean";
    }
    /// A transaction's calls on a match type.
    Match(MatchCall) {
        "enqueue" Enqueue(game: String, queue: String, party: Value<'js>) -> "void";
        "dequeue" Dequeue(game: String, player: String) -> "boolean";
        "queueStatus" QueueStatus(game: String, player: String) -> "object | undefined";
        "accept" Accept(game: String, player: String) -> "void";
        "openLobby" OpenLobby(game: String, queue: String, party: Value<'js>) -> "string";
        "joinLobby" JoinLobby(game: String, code: String, party: Value<'js>) -> "void";
        "editLobby" EditLobby(game: String, leader: String, details: Value<'js>) -> "void";
        "setReady" SetReady(game: String, player: String, is_ready: bool) -> "void";
        "removeFromLobby" RemoveFromLobby(game: String, leader: String, options: Value<'js>) -> "void";
        "startLobby" StartLobby(game: String, leader: String, options: Value<'js>) -> "bigint";
        "lobby" Lobby(game: String, code: String) -> "object | undefined";
        "lobbies" Lobbies(game: String, queue: String, settings: Value<'js>) -> "object[]";
        "startMatch" Start(game: String, id: String, options: Value<'js>) -> "bigint";
        "currentMatch" Current(game: String, player: String) -> "bigint | undefined";
        "openMatches" OpenMatches(game: String, player: String) -> "object[]";
        "addPlayer" AddPlayer(game: String, id: u64, player: Account) -> "number";
        "ticket" Ticket(game: String, id: u64, player: Account) -> "Uint8Array";
        "sendToMatch" Send(game: String, id: u64, message: Value<'js>) -> "void";
    }
    /// The rules of a match.
    Play(PlayCall) {
        "elapsed" Elapsed() -> "number";
        "setDeadline" SetDeadline(key: u32, delay: Value<'js>) -> "void";
        "cancelDeadline" CancelDeadline(key: u32) -> "void";
        "startTurn" StartTurn(seats: Value<'js>) -> "void";
        "removePlayer" RemovePlayer(seat: Value<'js>) -> "void";
        "emit" Emit(event: Value<'js>) -> "void";
        "finish" Finish(summary: Value<'js>, winners: Value<'js>) -> "void";
        "show" Show(id: u32, entity: Value<'js>, viewers: Rest<'js>) -> "void";
        "showAt" ShowAt(id: u32, entity: Value<'js>, x: Value<'js>, y: Value<'js>, viewers: Rest<'js>) -> "void";
        "watch" Watch(viewer: Value<'js>, x: Value<'js>, y: Value<'js>, radius: Value<'js>) -> "void";
    }
    /// What only a room's worker serves.
    Room(RoomCall) {
        "tick" Tick() -> "number";
        "seenTick" SeenTick() -> "number";
        "entityAt" EntityAt(_values: Rest<'js>) -> "unknown";
        "entitiesAt" EntitiesAt(_values: Rest<'js>) -> "[number, unknown][]";
        "pushToViewers" Push(_values: Rest<'js>) -> "void";
    }
    /// The end of an async function.
    End(EndCall) {
        "resolve" Resolve(result: Value<'js>) -> "void";
        "reject" Reject(error: Value<'js>) -> "void";
    }
    /// An action. A number is that of an operation which Rust settles later.
    Action(ActionCall) {
        "key" Key() -> "string";
        "secret" Secret(name: String) -> "string";
        "nodes" Nodes(service: String) -> "string[]";
        "transact" Transact() -> "number";
        "fetch" Fetch(url: String, method: String, headers: Value<'js>, body: Option<String>, is_form: Option<bool>) -> "number";
        "callService" CallService(service: String, method: String, json: String, options: Value<'js>) -> "number";
        "sendToService" SendToService(service: String, method: String, json: String) -> "number";
        "queryLater" Query(table: String, index: String, range: Value<'js>) -> "number";
        "scan" Scan(table: String, range: Value<'js>) -> "number";
    }
    /// A bot, whose operations are numbered too.
    Bot(BotCall) {
        "index" Index() -> "number";
        "otherAccount" OtherAccount() -> "string";
        "entities" Entities() -> "[number, object][]";
        "request" Request(request: String, message: Value<'js>, resend: bool) -> "number";
        "think" Think() -> "number";
        "joinMatch" Join(game: String) -> "number";
        "input" Input(input: Value<'js>) -> "number";
        "leaveMatch" Leave() -> "number";
    }
}

impl HostCall<'_> {
    /// Returns the error of a host that does not serve this call. It puts the call's name between the two texts.
    pub fn refuse(&self, before: &str, after: &str) -> Fault {
        misuse(format_args!("{before} `{}`{after}", self.name()))
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn typings_of_the_runtime_are_current() {
        expect_test::expect_file!["../js/calls.d.ts"].assert_eq(&super::HostCall::typings());
    }
}
