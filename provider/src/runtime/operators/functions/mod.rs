//! The registry of the game's and the built-in game-master functions, which the control plane and the ops port call.
//!
//! | module | purpose |
//! |---|---|
//! | `connection` | the agent, and the load samples that it sends |
//! | `ops_port` | calls from the command line |
//! | `local` | calls from a game's tests |
//! | `builtin` | the built-in functions for the provider |
//! | `matches` | those for matches |
//! | `records` | those for records |
//! | `players` | those for players |
//! | `zones` | those for zones |
//! | `hosts` | the time limit and the errors of operations on match hosts |
//! | `peers` | finds and kicks sessions on all providers, without cluster-wide sessions |
//!
//! The functions for data and for rehearsals are beside those features, in `data/` and `startup/rehearsal/`.

pub(crate) mod builtin;
pub(crate) mod connection;
mod hosts;
pub(crate) mod local;
mod matches;
pub(crate) mod ops_port;
mod peers;
mod players;
mod records;
mod zones;

use std::sync::Arc;

use agent::protocol::{Cause, FUNCTIONS_MAX, Failure, Function, Risk, truncated};
use base::fault::panic_text;
use node::trace::{self, Span};
use serde_json::Value;
use tokio_util::task::AbortOnDropHandle;

use crate::api::call_context::CallContext;
use crate::api::cx::Cx;
use crate::dispatch::table::Table;
use crate::functions::call::GmCall;
use crate::functions::entry::{Entry, Reply};
use crate::runtime::building::setup::Setup;
use crate::runtime::serving::handle::Status;
use crate::shared::error::Error;
use crate::shared::records_config::BackendKind;
use crate::shared::start_error::StartError;

/// Validates the game's functions, and prepares the built-in ones. Runs after the modules are built.
pub(crate) fn open(setup: &Setup, table: &mut Table) -> Result<(), StartError> {
    check(table)?;
    let common = &setup.parts.common;
    let failed = |error: Error| StartError::Module { name: "with bans", why: error.to_string() };

    let has_control = !common.config.control.address.is_empty();
    let backend = common.config.records.backend;
    // A game without tables has bans too, if another provider or an operator can store one.
    let has_bans = setup.parts.records.get().is_some()
        || backend.is_server()
        || (has_control && backend != BackendKind::None);
    if has_bans {
        let bans = setup.table().map_err(failed)?;
        common.bans.get_or_init(|| bans);
        table.enforce_bans();
    }

    if (has_bans || has_control) && table.presence.is_none() {
        peers::offer(setup).map_err(failed)?;
    }
    Ok(())
}

fn check(table: &Table) -> Result<(), StartError> {
    for (at, (name, entry)) in table.functions.iter().enumerate() {
        check_function(name, entry, &table.functions[..at])?;
    }
    Ok(())
}

/// Fails if a function of the module `name` cannot be added to the `earlier` ones.
pub(crate) fn check_function(
    name: &'static str,
    entry: &Entry<Cx>,
    earlier: &[(&'static str, Arc<Entry<Cx>>)],
) -> Result<(), StartError> {
    let id = &entry.function.id;
    let why = match earlier.iter().find(|(_, other)| other.function.id == *id) {
        Some((other, _)) => format!("module {other} also has a function {id}; change one of the ids"),
        None if builtin::find(id).is_some() => format!("{id} is a built-in function; choose another id"),
        None if !entry.takes_an_object() => {
            format!("the arguments of {id} must be a struct with named fields")
        }
        None if earlier.len() + builtin::all().len() >= FUNCTIONS_MAX => {
            format!("a provider has at most {FUNCTIONS_MAX} functions, including the built-in ones")
        }
        None => return Ok(()),
    };
    Err(StartError::Module { name, why })
}

/// Returns the built-in functions, including those that this game lacks or replaces.
fn every_builtin() -> impl Iterator<Item = &'static Entry<Status>> {
    builtin::all()
        .iter()
        .chain(matches::replaceable())
        .chain(zones::all())
        .chain(matches::only_for_ops_port())
}

fn not_found(id: &str) -> Failure {
    Failure::new(Cause::NotFound, format_args!("this provider has no function {:?}", truncated(id, 80)))
}

/// A function of the registry.
enum Found<'a> {
    Builtin(&'a Entry<Status>),
    Game(Arc<Entry<Cx>>),
}

impl Found<'_> {
    fn function(&self) -> &Function {
        match self {
            Self::Builtin(entry) => &entry.function,
            Self::Game(entry) => &entry.function,
        }
    }
}

impl Status {
    /// Returns the built-in functions and the game's.
    fn functions(&self) -> Vec<Function> {
        let builtin = self.builtins().map(|entry| entry.function.clone());
        builtin.chain(self.own_functions().iter().map(|entry| entry.function.clone())).collect()
    }

    /// Returns those of the modules in Rust, and of the current scripts.
    fn own_functions(&self) -> Vec<Arc<Entry<Cx>>> {
        let released = self.table.released.table();
        self.table.functions.iter().chain(&released.functions).map(|(_, entry)| entry.clone()).collect()
    }

    fn builtins(&self) -> impl Iterator<Item = &'static Entry<Self>> {
        let own = self.own_functions();
        let room = FUNCTIONS_MAX.saturating_sub(own.len());
        let hosts = self.parts.matches.hosts();
        let for_matches = if hosts.is_empty() { &[] } else { matches::replaceable() };
        let for_zones = if hosts.iter().any(|host| host.game().is_zone()) { zones::all() } else { &[] };

        let replaceable = for_matches
            .iter()
            .chain(for_zones)
            .filter(move |entry| own.iter().all(|other| other.function.id != entry.function.id));
        builtin::all().iter().chain(replaceable).take(room)
    }

    fn find_function(&self, id: &str) -> Option<Found<'_>> {
        if let Some(entry) = self.builtins().find(|entry| entry.function.id == id) {
            return Some(Found::Builtin(entry));
        }
        let released = self.table.released.table();
        let listed = self.table.functions.iter().chain(&released.functions).map(|(_, entry)| entry);
        let found = listed.chain(&released.unlisted_functions).find(|entry| entry.function.id == id);
        found.cloned().map(Found::Game)
    }

    /// Starts a call. Dropping the result aborts it.
    fn start_function(&self, id: &str, arguments: Value, call: GmCall) -> Result<Reply, Failure> {
        self.start(&self.find_function(id).ok_or_else(|| not_found(id))?, arguments, call)
    }

    fn start(&self, found: &Found<'_>, arguments: Value, call: GmCall) -> Result<Reply, Failure> {
        let function = found.function();
        let id = function.id.as_str();
        let reply = match found {
            Found::Builtin(entry) => entry.start(self.clone(), arguments, call.clone())?,
            Found::Game(entry) => {
                let cx = CallContext::of_operator(&self.parts.gateways, id, call.caller());
                entry.start(cx, arguments, call.clone())?
            }
        };

        let mut span = Span::under(call.caller().trace(), id, trace::Kind::Server);
        span.set("linkstead.node", &self.parts.common.identity.node);
        let reply = Box::pin(async move { reply.await.inspect_err(|failure| trace::fail_current(failure)) });
        let _scope = trace::Scope { trace: span.context(), ..trace::Scope::NONE }.enter();
        let reply: Reply = Box::pin(span.around(reply));
        // The console must show a provider that is overloaded or stopping.
        if function.polled {
            return Ok(reply);
        }

        // A graceful stop waits for a call, but interrupts a task. An operator can look at a match until it has ended.
        let only_shows = matches!(found, Found::Builtin(_)) && function.risk == Risk::Read && !function.task;
        let pass = match self.shutdown.enter() {
            Ok(pass) => (!function.task).then_some(pass),
            Err(_) if only_shows => None,
            Err(_) => return Err(Failure::new(Cause::Busy, "the provider is stopping; retry")),
        };
        if function.risk != Risk::Read {
            tracing::info!(function = id, operator = call.operator(), "an operator called a function");
        }
        let running = AbortOnDropHandle::new(self.parts.common.spawn(async move {
            let _pass = pass;
            reply.await
        }));
        let (common, id) = (self.parts.common.clone(), id.to_owned());
        Ok(Box::pin(async move {
            running.await.unwrap_or_else(|error| {
                let Ok(panic) = error.try_into_panic() else {
                    return Err(Failure::new(Cause::OutcomeUnknown, "the provider stopped during the call"));
                };
                let panic = panic_text(&*panic).unwrap_or("no message");
                common.metrics.panics.add(1);
                tracing::error!(function = id, panic, "a game-master function panicked; returning an error");
                Err(Failure::new(Cause::Failed, format_args!("the function panicked: {panic}")))
            })
        }))
    }
}
