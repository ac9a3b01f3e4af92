//! Calls functions for an operator at the ops port. That operator can already stop the node and write any record, so
//! roles and approvals do not apply. Arguments are checked as for the console.

use std::time::Duration;

use agent::protocol::{Cause, Failure, Function, PAYLOAD_BYTES_MAX, REASON_BYTES_MAX, Risk};
use node::admin::{CallFailure, FunctionCall};
use serde_json::Value;
use tokio::sync::watch;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;
use wire::code;

use super::builtin::Outcome;
use super::{Found, matches, not_found};
use crate::functions::call::{GmCall, Progress, Task};
use crate::functions::entry::{Entry, Reply, invalid};
use crate::runtime::serving::handle::Status;
use crate::runtime::startup::rehearsal;

/// The time that an interrupted task has to return.
const RETURN_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the functions that [`call`] reaches.
pub(crate) fn functions(status: &Status) -> Vec<Function> {
    let mut functions = status.functions();
    for entry in only_here(status) {
        if status.find_function(&entry.function.id).is_none() {
            functions.push(entry.function.clone());
        }
    }
    functions
}

/// Runs a function, and returns its result as JSON.
pub(crate) async fn call(status: &Status, call: FunctionCall, operator: &str) -> Result<String, CallFailure> {
    let failure = match run(status, call, operator).await {
        Ok(result) => return Ok(result.to_string()),
        Err(failure) => failure,
    };

    let code = match failure.cause {
        _ if failure.code != 0 => failure.code,
        Cause::InvalidArguments => code::DECODE_ERROR.number,
        Cause::NotFound => code::METHOD_NOT_FOUND.number,
        Cause::Busy => code::BUSY.number,
        Cause::OutcomeUnknown => code::TIMEOUT.number,
        _ => code::EXCEPTION.number,
    };
    Err(CallFailure { code, text: failure.message })
}

async fn run(status: &Status, call: FunctionCall, operator: &str) -> Outcome {
    let found = find(status, &call).ok_or_else(|| not_found(&call.id))?;
    let arguments = arguments(&call)?;
    check_reason(&call, found.function())?;

    let time_limit = call.timeout;
    let cancel = CancellationToken::new();
    let is_task = found.function().task;
    let task = is_task.then(|| Task::Local(watch::Sender::new(Progress::default()), cancel.clone()));
    let mut reply = status.start(&found, arguments, GmCall::at_ops_port(call, operator, task))?;
    if is_task {
        reply = Box::pin(supervise(reply, cancel.clone(), status.shutdown.stopping()));
    }

    // As in the console, a call runs to its end even if its caller gives up. Only a task is then cancelled.
    let _cancel_on_drop = cancel.drop_guard();
    let why = match timeout(time_limit, tokio::spawn(reply)).await {
        Ok(Ok(outcome)) => return outcome,
        Ok(Err(error)) => format!("the call has ended without a result: {error}"),
        Err(_) => format!("timed out after {time_limit:?}"),
    };
    Err(Failure::new(Cause::OutcomeUnknown, why))
}

fn find<'a>(status: &'a Status, call: &FunctionCall) -> Option<Found<'a>> {
    let is_called = |entry: &&Entry<Status>| entry.function.id == call.id;
    let here = only_here(status).find(is_called).map(Found::Builtin);
    let in_console = status.find_function(&call.id);
    if !call.is_builtin {
        return in_console.or(here);
    }

    // A module declares the functions that `data` shares with the console, so no game can replace those.
    super::every_builtin().find(is_called).map(Found::Builtin).or(here).or(in_console)
}

/// Returns the functions that the control plane does not have.
fn only_here(status: &Status) -> impl Iterator<Item = &Entry<Status>> {
    let parts = &status.parts;
    let for_matches = if parts.matches.hosts().is_empty() { &[] } else { matches::only_for_ops_port() };
    let for_data = parts.data_functions.get().into_iter().flatten();
    for_matches.iter().chain(for_data).chain(rehearsal::source::only_for_ops_port())
}

fn arguments(call: &FunctionCall) -> Result<Value, Failure> {
    // A command may send more than the console can, such as a part of a bundle. The port limits its requests.
    if !call.is_builtin && call.json.len() > PAYLOAD_BYTES_MAX {
        return Err(invalid("", &format!("they have more than {PAYLOAD_BYTES_MAX} bytes")));
    }

    serde_json::from_str(&call.json).map_err(|error| invalid("", &error.to_string()))
}

fn check_reason(call: &FunctionCall, function: &Function) -> Result<(), Failure> {
    let refuse = |why: String| Err(Failure::new(Cause::InvalidArguments, why));
    if call.reason.len() > REASON_BYTES_MAX {
        return refuse(format!("the reason exceeds {REASON_BYTES_MAX} bytes"));
    }

    // The commands for single built-in functions, such as `match end`, take no reason.
    if function.risk == Risk::Danger && !call.is_builtin && call.reason.trim().is_empty() {
        return refuse(format!("{} is a danger function; give --reason", function.id));
    }
    Ok(())
}

/// Runs a task until it ends, its caller leaves, or the provider stops.
async fn supervise(mut reply: Reply, cancel: CancellationToken, stopping: CancellationToken) -> Outcome {
    tokio::select! {
        biased;
        outcome = &mut reply => return outcome,
        () = cancel.cancelled() => {}
        () = stopping.cancelled() => cancel.cancel(),
    }

    // A task may return `Ok` for partial work, so its result no longer counts.
    let _ = timeout(RETURN_TIMEOUT, reply).await;
    Err(Failure::new(Cause::Failed, "the provider stopped before the task ended"))
}
