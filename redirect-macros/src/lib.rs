//! The macros of `linkstead`. `#[module]` leaves its block as written and adds the handler registrations,
//! typed constants for clients and the description that is announced to gateways.
//!
//! | module | purpose |
//! |---|---|
//! | `parse` | parses attributes and signatures |
//! | `check` | validates a block |
//! | `lock` | `protocols.lock`, which stops a rename from silently changing the wire protocol |
//! | `expand` | generates the module's items |
//! | `fields` | request fields of `once` and `route_by` |
//! | `every` | `#[every]` |
//! | `view` | `#[view]` |
//! | `gm` | `#[gm_function]` |
//! | `lifecycle` | `#[on_start]` and `#[on_stop]` |
//! | `error_code` | `#[derive(ErrorCode)]` |
//! | `redirect` | parses and validates redirect methods |
//! | `calls` | generates their code |
//! | `record` | `#[derive(Record)]` and `impl_record!` |
//! | `row` | `#[derive(Row)]` and `#[derive(Choice)]` |
//! | `shape` | field descriptions for `#[derive(Record)]` and `#[derive(Shape)]` |
//! | `open` | `#[derive(Open)]` |
//! | `match_defaults` | `#[match_defaults]` |
//! | `simulated` | `#[simulated]` |
//! | `prost` | parses `#[prost(…)]` |
//! | `was` | former names of tables and fields |
//! | `errors` | collects errors to report them together |

use proc_macro::TokenStream;
use proc_macro2::TokenStream as Tokens;

mod bean;
mod calls;
mod check;
mod commit;
mod error_code;
mod errors;
mod every;
mod expand;
mod fields;
mod former_names;
mod gm;
mod index;
mod lifecycle;
mod lock;
mod match_defaults;
mod open;
mod parse;
mod prost;
mod record;
mod redirect;
mod row;
mod shape;
mod simulated;
mod view;

/// Turns a type's `impl` block into a module: a numbered set of protocols that gateways route to a provider.
///
/// | argument | meaning | default |
/// |---|---|---|
/// | `id = 7` | the module's id in the cluster; not 0, 10000 or 11000–11999, except 11013 for Zeze's role login | required |
/// | `choice = "…"` | how a gateway chooses a provider: `request`, `hash_account`, `hash_role`, `hash_source`, `feed_full`, `load` | `request` |
/// | `dynamic` | bound to a session only by `Cx::bind`, instead of by the first request | static |
/// | `movable` | its sessions may move to another provider without notice, because their state is in records | a move reports PROVIDER_BROKEN |
/// | `name = "…"` | the prefix of its protocol names, from which their ids are hashed | the type's name |
/// | `pushes(A, B)` | messages that it pushes to clients | none |
/// | `sheddable(A)` | pushes that are dropped first when a gateway exceeds its egress limit | none |
/// | `critical(B)` | pushes that are never dropped | none |
/// | `errors(E)` | enums that derive [`macro@ErrorCode`]; clients receive the names of their codes | none |
///
/// Inside the block, `#[handler]` marks a request handler: `async fn name(&self, cx: &Cx, request: Message)
/// -> Result<Reply>`.
///
/// | argument | meaning | default |
/// |---|---|---|
/// | `level = "…"` | priority for load shedding, lowest first: `sheddable`, `normal`, `critical`, `critical_plus` | `normal` |
/// | `route_by = "room"` | the name or tag of the request field to route by | the module's choice |
/// | `parallel` | may overlap with the session's other requests | sequential |
/// | `notify` | the client expects no reply | replies |
/// | `id = …` | the protocol id | `hash32("Module.handler")` |
/// | `zeze = "Game.Bag.Move"` | the full name of a Zeze protocol, whose hash is the protocol id; excludes `id` | none |
/// | `once = "request"` | the name or tag of the field with the per-account request id; a duplicate gets the stored reply and does not run; `&mut Tx` only | no deduplication |
///
/// With `tx: &mut Tx` instead of `cx: &Cx` a handler is a transaction: see `linkstead::Tx`.
///
/// [`macro@redirect_hash`], [`macro@redirect_all`] and [`macro@redirect_to_server`] mark methods that other
/// providers call. They are renamed in the block and called through a generated type: `RankCalls` for `Rank`.
///
/// `#[on_broken] async fn name(&self, cx: &Cx)` runs once after the last request of an ended session.
/// [`macro@on_start`] and [`macro@on_stop`] mark the hooks of the provider's start and shutdown.
///
/// If `protocols.lock` exists next to the package's `Cargo.toml`, it must list every protocol with its id;
/// `LINKSTEAD_LOCK=off cargo run -- protocols --out protocols.lock` regenerates it. A newly created file takes
/// effect at the next source change.
#[proc_macro_attribute]
pub fn module(args: TokenStream, block: TokenStream) -> TokenStream {
    expanded(args.into(), block.into(), &lock::Lock::of_package()).into()
}

/// Gives a struct `fn open(&Setup) -> Result<Self>`, which opens its tables and handles. `linkstead::requests::FromSetup`
/// lists the field types, and has an example.
///
/// | `#[open(…)]` on a field | value |
/// |---|---|
/// | `default` | its type's default |
/// | `with = function` | the result of a `fn(&Setup) -> Result<T>` |
#[proc_macro_derive(Open, attributes(open))]
pub fn open(item: TokenStream) -> TokenStream {
    open::derived(item.into()).unwrap_or_else(darling::Error::write_errors).into()
}

/// Adds the items that an `impl Match` leaves out.
///
/// | item | default |
/// |---|---|
/// | `Setup`, `Reply`, `External`, `Event`, `Summary` | `()` |
/// | `init` | the state's `Default` |
/// | `tick` | does nothing |
/// | `snapshot` and `restore` | the state as a protobuf message, whose maps must be `BTreeMap`s |
#[proc_macro_attribute]
pub fn match_defaults(args: TokenStream, item: TokenStream) -> TokenStream {
    match_defaults::expand(args.into(), item.into()).unwrap_or_else(|error| error.to_compile_error()).into()
}

/// Makes a message a record: the value type of a game's table.
///
/// ```ignore
/// #[derive(Clone, PartialEq, prost::Message, Record)]
/// #[record(table = "score", id = 101, key = u64)]
/// pub struct Score { #[prost(uint64, tag = "1")] pub best: u64 }
/// ```
///
/// | argument | meaning | default |
/// |---|---|---|
/// | `table = "…"` | the table's name in messages and in the storage: 1 to 64 letters a to z, digits and `_`, not starting with `_`; rename it with `was` | required |
/// | `id = 101` | the table's id in the storage and between nodes, 1 to 2147483647; never change or reuse it | required |
/// | `key = u64` | the key type: a number, a string, an id, or a tuple of them (`linkstead::transactions::Key`) | required |
/// | `durability = "…"` | when a commit is durable: `memory`, `grouped`, `sync` (`linkstead::transactions::Durability`) | `sync` |
/// | `write_back = true` | on a database server, commits go to a log and the rows are written later | `false` |
/// | `was = "points"` | the table's former name; repeat it or use commas for several | never renamed |
/// | `index(by_price: item, price)` | an index of these fields, as the constant `BY_PRICE`; see `Table::query` | none |
/// | `unique(by_name: str::to_lowercase(name))` | a unique index, here of a normalised field; see `Table::find` | none |
/// | `erasure = "erased"` or `"kept"` | whether the kit's erasure removes the records whose key begins with the account | `"erased"` |
/// | `export = "shown"` or `"hidden"` | whether the player's export has them | `"shown"` |
/// | `removed_index = "by_name"` | a former index, whose entries are to be freed | none |
///
/// On a field, `#[record(was = "…")]` gives its former name. Nested messages derive [`macro@Shape`].
#[proc_macro_derive(Record, attributes(record, prost))]
pub fn record(item: TokenStream) -> TokenStream {
    record::derived(item.into()).into()
}

/// Gives a table to a message that is generated from a `.proto` file. It takes the message, and then the
/// arguments of [`#[derive(Record)]`](macro@Record). Write it in the crate that includes the generated code.
///
/// ```ignore
/// impl_record!(messages::Score, table = "score", id = 101, key = u64);
/// ```
///
/// The message and its parts need a [`macro@Shape`], which build.rs derives for all generated types:
///
/// ```ignore
/// prost_build::Config::new().type_attribute(".", "#[derive(linkstead::prelude::Shape)]").compile_fds(files)?;
/// ```
#[proc_macro]
pub fn impl_record(input: TokenStream) -> TokenStream {
    record::declared(input.into()).into()
}

/// Describes a message's fields, so that it can be nested in a record. Derive it with `prost::Message` for a
/// struct, or with `prost::Oneof` for a oneof enum. `#[record(was = "…")]` on a field or variant gives its
/// former name. On an enumeration, it lists the values, which take `was` too.
///
/// ```ignore
/// #[derive(Clone, PartialEq, prost::Message, Shape)]
/// pub struct Listing { #[prost(string, tag = "1")] pub seller: String }
/// ```
#[proc_macro_derive(Shape, attributes(record, prost))]
pub fn shape(item: TokenStream) -> TokenStream {
    shape::derived(item.into()).into()
}

/// Gives a struct Zeze's Bean encoding. With `Default`, it can then be a request, a reply or a push. Each field has
/// the id of its `<variable>` in Zeze's schema; `linkstead::bean::Value` lists the field types.
///
/// ```ignore
/// #[derive(Default, Bean)]
/// struct BMove {
///     #[bean(id = 1)]
///     slots: Vec<i32>,
/// }
/// ```
#[proc_macro_derive(Bean, attributes(bean))]
pub fn bean(item: TokenStream) -> TokenStream {
    bean::derived(item.into()).into()
}

/// Makes a struct the row type of a data table, with one column per field. See `linkstead::data`.
///
/// | `#[row(…)]` on | argument | meaning |
/// |---|---|---|
/// | the struct | `table = "items"` | the name of its sheet or file |
/// | | `check = function` | the game's rules, a `fn(&Self, &mut Check)` |
/// | a field | `key` | identifies the row; an integer, a `String` or a `Choice` |
/// | | `references = Row` | each value must be a key of that table |
/// | | `client` | clients can fetch the column |
/// | either | `alias = "name"` | another name in the files; may be repeated |
#[proc_macro_derive(Row, attributes(row))]
pub fn row(item: TokenStream) -> TokenStream {
    row::row(item.into()).unwrap_or_else(darling::Error::write_errors).into()
}

/// Makes an enum without fields a column type of data tables. A cell has a variant's name, or its explicit number.
#[proc_macro_derive(Choice, attributes(row))]
pub fn choice(item: TokenStream) -> TokenStream {
    row::choice(item.into()).unwrap_or_else(darling::Error::write_errors).into()
}

/// Makes an enum the error codes of a game. Each variant has an explicit number other than 0, and its doc comment
/// is its text. `NoGold` gets the name `NO_GOLD`. The enum converts into `linkstead::Error`; list it in
/// `#[module(errors(…))]`, so that clients receive the names.
///
/// ```ignore
/// #[derive(Debug, Clone, Copy, PartialEq, ErrorCode)]
/// pub enum Refusal {
///     /// The player has too little gold.
///     NoGold = 1,
/// }
/// ```
#[proc_macro_derive(ErrorCode)]
pub fn error_code(item: TokenStream) -> TokenStream {
    error_code::derived(item.into()).into()
}

/// Marks the hook that runs before the provider serves anything, inside a [`macro@module`] block: `async fn
/// name(&self, cx: &Cx) -> Result<()>`. It can use records, and its error fails the start. The context has no
/// session.
#[proc_macro_attribute]
pub fn on_start(_args: TokenStream, item: TokenStream) -> TokenStream {
    misplaced("on_start", item.into()).into()
}

/// Marks the hook that runs at shutdown, after the last request and while records can still be written, inside a
/// [`macro@module`] block: `async fn name(&self, cx: &Cx) -> Result<()>`. The context has no session.
#[proc_macro_attribute]
pub fn on_stop(_args: TokenStream, item: TokenStream) -> TokenStream {
    misplaced("on_stop", item.into()).into()
}

/// Marks a transaction that runs on a schedule, once in the cluster, inside a [`macro@module`] block: `async fn
/// name(&self, tx: &mut Tx) -> Result<()>`, optionally with a last parameter `due: SystemTime`.
///
/// | argument | meaning | default |
/// |---|---|---|
/// | `"10s"` | an interval of at least 100 ms, counted from 1970 | |
/// | `cron = "0 4 * * *"` | instead, a cron expression | |
/// | `zone = "Europe/Berlin"` | the expression's time zone | `"UTC"` |
/// | `catch_up = "all"` | missed occurrences: `"skip"` them, run `"once"`, or run `"all"` | `"once"` |
/// | `name = "…"` | the key of its stored progress, to keep across a rename | `Module.method` |
#[proc_macro_attribute]
pub fn every(_args: TokenStream, item: TokenStream) -> TokenStream {
    misplaced("every", item.into()).into()
}

/// Marks a method that operators call through the control plane, inside a [`macro@module`] block: `async fn
/// name(&self, cx: &Cx, arguments: Type, call: &GmCall) -> Result<Reply>`. The last two parameters are optional. With
/// `tx: &mut Tx` it is a transaction, which is durable before the reply. Its doc comment is its description, and its
/// JSON schemas come from its types; see `linkstead::gm`.
///
/// | argument | meaning | default |
/// |---|---|---|
/// | `id = "mail.send"` | its name: 1 to 64 letters, digits, `.`, `_` and `-` | required |
/// | `risk = "write"` | `read`, `write`, or `danger`, which needs a second operator's approval | required |
/// | `task` | runs in the background, with progress and cancellation; `&Cx` only | the caller waits |
/// | `retries = 3` | how often a failed task is started again, at most 10 | 0 |
/// | `timeout = "10m"` | the time limit of a call or of one attempt of a task, at most `24h` | the control plane's |
#[proc_macro_attribute]
pub fn gm_function(_args: TokenStream, item: TokenStream) -> TokenStream {
    misplaced("gm_function", item.into()).into()
}

/// Marks a request handler inside a [`macro@module`] block, which documents its arguments.
#[proc_macro_attribute]
pub fn handler(_args: TokenStream, item: TokenStream) -> TokenStream {
    misplaced("handler", item.into()).into()
}

/// Marks a live view inside a [`macro@module`] block: `fn name(&self, tx: &mut DbTx, subscriber: &Subscriber,
/// arguments: Message) -> Result<Value>`. Its subscribers get a new value whenever a record that it has read changes.
/// Without the parameter `subscriber`, those with the same arguments share one evaluation per provider.
///
/// | argument | meaning | default |
/// |---|---|---|
/// | `authorize = method` | `fn(&self, &mut DbTx, &Subscriber, &Message) -> Result<()>`; runs per subscriber and update | none |
/// | `id = …` | the protocol id | `hash32("Module.view")` |
#[proc_macro_attribute]
pub fn view(_args: TokenStream, item: TokenStream) -> TokenStream {
    misplaced("view", item.into()).into()
}

/// Marks the hook that runs when a session has ended, inside a [`macro@module`] block.
#[proc_macro_attribute]
pub fn on_broken(_args: TokenStream, item: TokenStream) -> TokenStream {
    misplaced("on_broken", item.into()).into()
}

/// Marks a method that runs on the owner of a hash, inside a [`macro@module`] block: `async fn name(&self,
/// tx: &mut Tx, hash: u32, more: Type) -> Result<T>`, or with `cx: &Cx`.
///
/// | argument | meaning | default |
/// |---|---|---|
/// | `groups = 128` | the number of groups that hashes are partitioned into; never change it once there is data | 128 |
/// | `serial = false` | calls with the same hash may overlap | sequential |
/// | `timeout_ms = …` | the call's timeout, capped by the deadline of the enclosing call | 30000 |
/// | `version = 1` | version of the arguments and result; increase it on an incompatible change | 0 |
/// | `version_min = 0` | the oldest supported version | `version` |
/// | `idempotent` | running it twice is harmless, so no result is stored for retries; `&mut Tx` only | result stored |
/// | `id = …` | the method id | `hash32("Module.method")` |
///
/// An argument marked `#[default]` may be missing in a call from an older version.
#[proc_macro_attribute]
pub fn redirect_hash(_args: TokenStream, item: TokenStream) -> TokenStream {
    misplaced("redirect_hash", item.into()).into()
}

/// Marks a method that runs once per group, on its owner: `async fn name(&self, tx: &mut Tx, group: u32,
/// more: Type) -> Result<T>`. The caller passes no group and gets one result per group. Takes the arguments
/// of [`macro@redirect_hash`] except `serial`.
#[proc_macro_attribute]
pub fn redirect_all(_args: TokenStream, item: TokenStream) -> TokenStream {
    misplaced("redirect_all", item.into()).into()
}

/// Marks a method that runs on one provider, by server id: `async fn name(&self, cx: &Cx, server: ServerId,
/// more: Type) -> Result<T>`. Takes the arguments of [`macro@redirect_hash`] except `groups` and `serial`.
/// With `or_other`, another provider runs it if that one is unavailable.
#[proc_macro_attribute]
pub fn redirect_to_server(_args: TokenStream, item: TokenStream) -> TokenStream {
    misplaced("redirect_to_server", item.into()).into()
}

/// Runs an `async` test in a simulation, in place of `#[tokio::test]`. Every test cluster that it starts is simulated,
/// and all its waits take virtual time.
///
/// `#[simulated(seed = 7)]` selects a seed. Otherwise it is the value of the variable `LINKSTEAD_SEED`, or 0.
#[proc_macro_attribute]
pub fn simulated(args: TokenStream, item: TokenStream) -> TokenStream {
    simulated::expand(args.into(), item.into()).unwrap_or_else(|error| error.to_compile_error()).into()
}

/// `#[module]` removes the attributes in its block, so one that is still expanded is outside such a block.
fn misplaced(what: &str, item: Tokens) -> Tokens {
    let text = format!("`#[{what}]` must be on a function in an `impl` block marked `#[module(id = …)]`");
    let error = syn::Error::new(proc_macro2::Span::call_site(), text).to_compile_error();
    quote::quote!(#item #error)
}

/// Returns the block as written, followed by the generated code or all errors.
fn expanded(args: Tokens, block: Tokens, lock: &lock::Lock) -> Tokens {
    let mut item: syn::ItemImpl = match syn::parse2(block.clone()) {
        Ok(item) => item,
        Err(_) => {
            let error =
                syn::Error::new(proc_macro2::Span::call_site(), "`#[module]` must be on an `impl` block");
            let error = error.to_compile_error();
            return quote::quote!(#error #block);
        }
    };
    let (block, unread) = parse::block(args, &mut item);
    let generated = match check::block(&block, unread) {
        Ok(()) => {
            // Lock errors are emitted along with the module, to avoid follow-on errors about a missing
            // module.
            let locked = lock.check(&block).unwrap_or_else(|error| error.to_compile_error());
            expand::all(&block, lock, locked)
        }
        Err(error) => error.to_compile_error(),
    };
    quote::quote!(#item #generated)
}

#[cfg(test)]
mod tests;

/// Expands to the commit of Linkstead, for the `main` of its own programs.
#[doc(hidden)]
#[proc_macro]
pub fn program_commit(_: TokenStream) -> TokenStream {
    commit::for_program().into()
}

/// Expands to the commit of Linkstead, or to `unknown` in a checkout that can get new commits.
#[doc(hidden)]
#[proc_macro]
pub fn library_commit(_: TokenStream) -> TokenStream {
    commit::for_library().into()
}
