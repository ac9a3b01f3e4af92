//! Makes a function of an operation on match hosts: it adds the time limit, and converts the errors.

use std::time::Duration;

use agent::protocol::{Cause, Failure, Risk};
use node::task::Boxed;
use serde_json::Value;
use wire::code;

use super::builtin::{Outcome, entry};
use crate::functions::call::GmCall;
use crate::functions::entry::{Entry, Input};
use crate::runtime::serving::handle::Status;

/// The time limit of an operation, unless its caller has chosen one.
const TIMEOUT: Duration = Duration::from_secs(8);

pub(super) type Operated = Result<Value, arena::Error>;

pub(super) fn function<Q: Input, R>(
    id: &'static str,
    risk: Risk,
    description: &'static str,
    run: fn(Status, Q) -> R,
) -> Entry<Status>
where
    R: Future<Output = Operated> + Send + 'static,
{
    entry(id, risk, description, move |status, arguments, call| {
        finish(Box::pin(run(status, arguments)), call)
    })
}

/// Returns a function that only reads, and that also runs while the provider is overloaded or stopping.
pub(super) fn polled<Q: Input, R>(
    id: &'static str,
    description: &'static str,
    run: fn(Status, Q) -> R,
) -> Entry<Status>
where
    R: Future<Output = Operated> + Send + 'static,
{
    let mut entry = function(id, Risk::Read, description, run);
    entry.function.polled = true;
    entry
}

async fn finish(operation: Boxed<'static, Operated>, call: GmCall) -> Outcome {
    let limit = call.time_limit().unwrap_or(TIMEOUT);
    let Ok(operated) = tokio::time::timeout(limit, operation).await else {
        let failure = Failure::new(Cause::OutcomeUnknown, format_args!("timed out after {limit:?}"));
        return Err(failure.with_code(code::TIMEOUT.number));
    };

    operated.map_err(|error| {
        let code = error.refusal().map_or(code::UNAVAILABLE.number, |refusal| refusal as i32);
        Failure::new(Cause::Failed, error).with_code(code)
    })
}
