//! Validates the calls of the control plane and runs them on the host.

use std::collections::BTreeMap;
use std::sync::Arc;

use net::InOrder;
use parking_lot::Mutex;
use serde_json::Value;
use tokio::sync::watch;
use tokio::task::JoinError;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::connection::Responder;
use crate::dedup::{Dedup, Lookup, Outcome};
use crate::protocol::{Attempt, Cause, Event, Failure, Function, Kind, PAYLOAD_BYTES_MAX, Request};
use crate::session::Session;
use crate::task::{Interrupt, Task};
use crate::{Call, Host};

/// Maximum number of concurrent calls. Further ones are rejected as busy.
const CALLS_MAX: usize = 256;
/// Maximum number of concurrent tasks.
const TASKS_MAX: usize = 64;
/// A result is sent and stored inside other JSON, which the parser reads only to a depth of 128.
const RESULT_DEPTH_MAX: usize = 64;

pub(crate) struct Executor {
    pub host: Arc<dyn Host>,
    pub functions: watch::Sender<BTreeMap<String, Function>>,
    agent: String,
    session: watch::Receiver<Option<Session>>,
    dedup: Mutex<Dedup>,
    tasks: Mutex<BTreeMap<(String, u32), Task>>,
    calls: TaskTracker,
    runs: TaskTracker,
    stop: CancellationToken,
}

impl Executor {
    pub fn new(
        agent: String,
        host: Arc<dyn Host>,
        session: watch::Receiver<Option<Session>>,
        stop: CancellationToken,
    ) -> Self {
        let (functions, dedup, tasks, calls, runs) = Default::default();
        let executor = Self { host, functions, agent, session, dedup, tasks, calls, runs, stop };
        executor.reload_functions();
        executor
    }

    pub fn reload_functions(&self) {
        // The host is asked under the lock, so that an older list never replaces a newer one.
        self.functions.send_if_modified(|known| {
            let functions = self.host.functions().into_iter().map(|function| (function.id.clone(), function));
            let before = std::mem::replace(known, functions.collect());
            before != *known
        });
    }

    pub fn receive(self: &Arc<Self>, request: Request, responder: Responder) {
        // A repetition may have run already, so `execute` rejects new calls only after the deduplication.
        if self.calls.len() >= 2 * CALLS_MAX {
            return responder
                .reply(&Outcome::Err(Failure::new(Cause::OutcomeUnknown, "the provider is overloaded")));
        }
        let executor = self.clone();
        self.calls.spawn(async move { responder.reply(&executor.deduplicate(request).await) });
    }

    /// Interrupts the tasks, and waits for them and for the running calls.
    pub async fn drain(&self) {
        self.calls.close();
        self.tasks.lock().values().for_each(|task| task.interrupt(Interrupt::Stopping));
        self.calls.wait().await;
        self.runs.close();
        // A task may have started while the calls finished.
        self.tasks.lock().values().for_each(|task| task.interrupt(Interrupt::Stopping));
        self.runs.wait().await;
    }

    async fn deduplicate(self: &Arc<Self>, request: Request) -> Outcome {
        let key = request.idempotency_key.clone();
        if key.is_empty() {
            return self.execute(request).await;
        }
        let lookup = self.dedup.lock().begin(&key);
        match lookup {
            Lookup::Finished(outcome) => outcome,
            Lookup::Running(mut first) => {
                let outcome =
                    first.wait_for(Option::is_some).in_order().await.ok().and_then(|outcome| outcome.clone());
                outcome
                    .unwrap_or_else(|| Err(Failure::new(Cause::OutcomeUnknown, "the provider has stopped")))
            }
            Lookup::New => {
                let outcome = self.execute(request).await;
                self.dedup.lock().finish(&key, &outcome);
                outcome
            }
        }
    }

    async fn execute(self: &Arc<Self>, request: Request) -> Outcome {
        if let (Kind::CancelTask, Some(attempt)) = (request.kind, &request.task) {
            let task = self.tasks.lock().get(&(attempt.task_id.clone(), attempt.number)).cloned();
            return Ok(task.map(|task| task.interrupt(Interrupt::Cancelled)).is_some().into());
        }
        let function = self.admit(&request)?;
        let Request { function: id, arguments, caller, idempotency_key, task, .. } = request;
        let call = Call { function: id, arguments, caller, idempotency_key, task: None };
        match task {
            Some(attempt) => self.start_task(call, attempt, function.retries > 0),
            None => outcome_of(tokio::spawn(self.host.run(call)).await),
        }
    }

    fn admit(&self, request: &Request) -> Result<Function, Failure> {
        let (agent, id) = (&self.agent, &request.function);
        if self.calls.is_closed() || self.calls.len() > CALLS_MAX {
            let state = if self.calls.is_closed() { "is stopping" } else { "runs too many calls" };
            return Err(Failure::new(Cause::Busy, format!("provider {agent} {state}")));
        }
        let missing = |why: String| Failure::new(Cause::NotFound, format!("provider {agent} {why}"));
        let function = self.functions.borrow().get(id).cloned();
        let function = function.ok_or_else(|| missing(format!("has no function {id:?}")))?;
        let fits = match request.kind {
            Kind::Invoke => !function.task && request.task.is_none(),
            Kind::Inspect => function.polled && request.task.is_none(),
            Kind::StartTask => function.task && request.task.is_some(),
            Kind::CancelTask | Kind::Unknown => false,
        };
        if !fits {
            return Err(missing(format!("does not support this kind of call for {id:?}")));
        }
        if function.risk > request.risk {
            return Err(missing(format!(
                "declares a higher risk for {id:?} than the call was authorized for"
            )));
        }
        Ok(function)
    }

    fn start_task(self: &Arc<Self>, call: Call, attempt: Attempt, retried: bool) -> Outcome {
        let (key, task) = ((attempt.task_id.clone(), attempt.number), Task::new(attempt));
        {
            let mut tasks = self.tasks.lock();
            if tasks.len() >= TASKS_MAX {
                let why = format!("provider {} already runs {TASKS_MAX} tasks", self.agent);
                return Err(Failure::new(Cause::Busy, why));
            }
            tasks.insert(key.clone(), task.clone());
        }
        task.push(Event::Started { agent: self.agent.clone() });
        let running = tokio::spawn(self.host.run(Call { task: Some(task.clone()), ..call }));
        let executor = self.clone();
        self.runs.spawn(async move {
            let report = executor.stop.run_until_cancelled(task.report(executor.session.clone(), retried));
            tokio::join!(task.supervise(running), report);
            executor.tasks.lock().remove(&key);
        });
        Ok(Value::Null)
    }
}

/// Maps a panic and an oversized result to failures.
pub(crate) fn outcome_of(joined: Result<Outcome, JoinError>) -> Outcome {
    let panicked = |_| Failure::new(Cause::Failed, "the function panicked; see the provider's log");
    let result = joined.map_err(panicked)??;
    check_result(&result)
        .map_err(|why| Failure::new(Cause::Failed, format!("the function ran, but {why}")))?;
    Ok(result)
}

/// Checks that a function's result can be sent and stored.
///
/// # Errors
///
/// Describes the limit that it exceeds.
pub fn check_result(result: &Value) -> Result<(), String> {
    if is_deeper(result, RESULT_DEPTH_MAX) {
        return Err(format!("its result is nested more than {RESULT_DEPTH_MAX} levels deep"));
    }

    match result.to_string().len() {
        0..=PAYLOAD_BYTES_MAX => Ok(()),
        bytes => Err(format!("its result has {bytes} bytes; the limit is {PAYLOAD_BYTES_MAX}")),
    }
}

fn is_deeper(value: &Value, levels: usize) -> bool {
    match value {
        Value::Array(items) => levels == 0 || items.iter().any(|item| is_deeper(item, levels - 1)),
        Value::Object(fields) => levels == 0 || fields.values().any(|field| is_deeper(field, levels - 1)),
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn result_that_could_not_be_stored_is_a_failure() {
        let nested = |levels| (0..levels).fold(json!(0), |inner, _| json!({ "a": inner }));
        assert!(outcome_of(Ok(Ok(nested(RESULT_DEPTH_MAX)))).is_ok());
        for result in [nested(RESULT_DEPTH_MAX + 1), json!("x".repeat(PAYLOAD_BYTES_MAX))] {
            assert!(outcome_of(Ok(Ok(result))).unwrap_err().message.starts_with("the function ran, but"));
        }
    }
}
