//! Tasks: long-running calls whose state and events are in the shared store, so that any instance can show or cancel
//! them. The calling instance creates the row, and the agent's owner only stores its reports.

mod erase;
mod record;
mod storage;

use std::time::Duration;

use agent::protocol::{Caller, Cause, Event, Failure, Kind, Request, Scope, TaskAck, TaskReport};
use base::backoff::Exponential;
use control_store::{Error, Update, Write};
use schemars::JsonSchema;
use serde::Serialize;
use serde_json::Value;

use super::calls::check_call;
use super::dispatch::Dispatch;
use super::idempotency::Reservation;
use super::registry::AgentKey;
use super::staleness::Staleness;
use super::{CallError, Cluster, ErrorKind, Invocation, millis};
use crate::secret::random_hex;
pub(super) use erase::erase;
use record::Record;
pub use record::{Task, TaskEvent, TaskState};
pub(super) use storage::sweep;
use storage::{ACTIVE, DEAD_LETTERS, Marker, TASKS, change, key, load};

/// Maximum size of a task's arguments. Every report rewrites them.
const ARGUMENT_BYTES_MAX: usize = 256 * 1024;
/// Maximum number of tasks or events that one query returns.
const PAGE_MAX: usize = 500;
/// Maximum number of automatic retries.
const RETRIES_MAX: u32 = 100;
/// The time limit of a cancellation's delivery. The reply to the task's next report carries it as well.
const CANCEL_TIMEOUT_MS: u64 = 1_000;

/// The result of cancelling a task.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Cancellation {
    pub task: Task,
    /// False if the task had ended or was already being cancelled.
    pub changed: bool,
}

impl Cluster {
    /// Creates a task and starts it on an agent. If the agent's reply is lost, the task is returned as queued, and
    /// either reports or times out.
    ///
    /// # Errors
    ///
    /// The call is invalid, or no agent has accepted it; the task is then marked as failed.
    pub async fn start_task(&self, call: Invocation) -> Result<Task, CallError> {
        check_call(&call, true)?;
        if call.arguments.to_string().len() > ARGUMENT_BYTES_MAX {
            let why = format!("the arguments of a task are limited to {ARGUMENT_BYTES_MAX} bytes");
            return Err(CallError::new(ErrorKind::Invalid, why));
        }
        let (store, reservation) = (&self.0.store, Reservation::new(&call, "")?);
        let record = self.new_record(call);
        let Task { scope, id, .. } = &record.task;
        let write = match &reservation {
            Some(reservation) => reservation.bind_task(id).and_put(&key(TASKS, scope, id), &record),
            None => Write::put(&key(TASKS, scope, id), 0, &record),
        };
        if !store.commit(storage::with_lists(write, &record)).await? {
            let earlier = match &reservation {
                Some(reservation) => reservation.task(store).await?,
                None => None,
            };
            let busy =
                || CallError::new(ErrorKind::Busy, "failed to create the task: its key is locked; retry");
            return self.task(scope, &earlier.ok_or_else(busy)?).await;
        }
        let started = self.start_attempt(&record, true).await;
        if let (Err(_), Some(reservation)) = (&started, &reservation) {
            // Nothing has run, so a repetition may start a new task.
            store.update::<Value, _>(&reservation.key, |_| (Update::Delete, ())).await?;
        }
        started
    }

    /// Requests the cancellation of a task. It ends when its function has returned.
    ///
    /// # Errors
    ///
    /// The task does not exist, or the store is unavailable.
    pub async fn cancel_task(
        &self,
        scope: &Scope,
        id: &str,
        caller: Caller,
    ) -> Result<Cancellation, CallError> {
        let request_cancel = |record: &mut Record, _| {
            if record.task.state.is_terminal() || std::mem::replace(&mut record.task.cancel_requested, true) {
                return false;
            }
            if std::mem::take(&mut record.waiting) {
                record.apply(Event::Cancelled);
            }
            true
        };
        let (record, changed) = change(&self.0.store, scope, id, request_cancel).await?;
        if let Some(agent) = record.task.agent.as_deref().filter(|_| changed) {
            let request = Request {
                kind: Kind::CancelTask,
                arguments: Value::Null,
                caller,
                idempotency_key: String::new(),
                ..request(&record, CANCEL_TIMEOUT_MS)
            };
            if let Err(error) = Box::pin(Dispatch::new(self, scope, request, Some(agent), None).run()).await {
                tracing::debug!(%error, task = id, "failed to deliver a cancellation; the next report receives it");
            }
        }
        Ok(Cancellation { task: record.task, changed })
    }

    /// Starts a dead letter again, with its full number of retries.
    ///
    /// # Errors
    ///
    /// The task is no dead letter, or no agent has accepted it.
    pub async fn retry_task(&self, scope: &Scope, id: &str, caller: Caller) -> Result<Task, CallError> {
        let record = self.take_dead_letter(scope, id, |record| {
            record.next_attempt(false);
            (record.task.caller, record.last_attempt) =
                (caller.clone(), record.task.attempt + record.task.retries);
        });
        self.start_attempt(&record.await?, false).await
    }

    /// Takes a task off the dead-letter list.
    ///
    /// # Errors
    ///
    /// The task is no dead letter.
    pub async fn dismiss_task(&self, scope: &Scope, id: &str) -> Result<Task, CallError> {
        Ok(self.take_dead_letter(scope, id, |_| {}).await?.task)
    }

    /// # Errors
    ///
    /// The task does not exist, or the store is unavailable.
    pub async fn task(&self, scope: &Scope, id: &str) -> Result<Task, CallError> {
        Ok(load(&self.0.store, scope, id).await?.1.task)
    }

    /// Returns the tasks that are older than the task `after`, newest first.
    ///
    /// # Errors
    ///
    /// The store is unavailable.
    pub async fn tasks(
        &self,
        scope: &Scope,
        after: Option<&str>,
        count: usize,
    ) -> Result<Vec<Task>, CallError> {
        let after = after.map(|id| key(TASKS, scope, id));
        let rows = self
            .0
            .store
            .scan::<Record>(&key(TASKS, scope, ""), after.as_deref(), count.min(PAGE_MAX))
            .await?;
        Ok(rows.into_iter().map(|row| row.value.task).collect())
    }

    /// Like [`tasks`](Self::tasks), for the dead letters.
    ///
    /// # Errors
    ///
    /// The store is unavailable.
    pub async fn dead_letters(
        &self,
        scope: &Scope,
        after: Option<&str>,
        count: usize,
    ) -> Result<Vec<Task>, CallError> {
        let (prefix, after) = (key(DEAD_LETTERS, scope, ""), after.map(|id| key(DEAD_LETTERS, scope, id)));
        let mut tasks = Vec::new();
        for row in self.0.store.scan::<Marker>(&prefix, after.as_deref(), count.min(PAGE_MAX)).await? {
            tasks.push(self.task(scope, &row.value.id).await?);
        }
        Ok(tasks)
    }

    /// Returns the events of a task that follow the sequence number `after`.
    ///
    /// # Errors
    ///
    /// As [`task`](Self::task).
    pub async fn task_events(
        &self,
        scope: &Scope,
        id: &str,
        after: u64,
        count: usize,
    ) -> Result<Vec<TaskEvent>, CallError> {
        let task = self.task(scope, id).await?;
        let stored = usize::try_from(task.events.saturating_sub(after)).unwrap_or(usize::MAX);
        Ok(storage::events(&self.0.store, &task.id, after, count.min(PAGE_MAX).min(stored)).await?)
    }

    /// Stores an agent's report. Every report rewrites the row, which renews the task's lease.
    pub(super) async fn store_report(
        &self,
        agent: &AgentKey,
        report: &TaskReport,
    ) -> Result<TaskAck, CallError> {
        let mut continues = false;
        let apply = |record: &mut Record, _| {
            continues = record.report(&agent.id, report);
            record.is_current(report.attempt.number) || !record.appended.is_empty()
        };
        match change(&self.0.store, &agent.scope, &report.attempt.task_id, apply).await {
            Err(error) if error.kind != ErrorKind::NotFound => Err(error),
            _ => Ok(TaskAck { cancel: !continues }),
        }
    }

    /// Ends the attempts whose leases have expired, and starts those whose backoff has ended. Every instance does
    /// this, and the version of the row lets one of them win.
    pub(super) async fn reconcile_tasks(&self, staleness: &mut Staleness) -> Result<(), Error> {
        for (row, unchanged) in staleness.scan::<Marker>(&self.0.store, ACTIVE).await? {
            let Marker { scope, id, retry, waiting, lease_ms } = row.value;
            let lease = Duration::from_millis(lease_ms);
            let delays = Exponential::new((lease / 20).into(), (lease * 3).into());
            let backoff = Duration::from(delays.delay(retry.saturating_sub(1)));
            if unchanged < if waiting { backoff } else { lease } {
                continue;
            }
            let advance = |record: &mut Record, version| {
                if !std::mem::take(&mut record.waiting) {
                    record.apply(Event::TimedOut {
                        message: format!("the provider sent no report for {lease:?}"),
                    });
                }
                version == row.version
            };
            // After an error the row is unchanged, so the next round tries again.
            if let (Ok((record, true)), true) = (change(&self.0.store, &scope, &id, advance).await, waiting) {
                let cluster = self.clone();
                self.0.connections.spawn(async move { cluster.start_attempt(&record, false).await });
            }
        }
        Ok(())
    }

    /// Delivers the current attempt. If no agent accepts the `first` one, the caller gets the error, and the task is
    /// neither retried nor listed as a dead letter.
    async fn start_attempt(&self, record: &Record, first: bool) -> Result<Task, CallError> {
        self.0.task_started.notify_one();
        let Task { scope, id, attempt, .. } = &record.task;
        let request = request(record, millis(self.0.config.call_timeout.0).min(record.lease_ms / 2));
        let started =
            Box::pin(Dispatch::new(self, scope, request, record.required_agent.as_deref(), None).run()).await;
        let error = match started {
            Err(error) if error.kind != ErrorKind::OutcomeUnknown => error,
            Err(_) => return Ok(record.task.clone()),
            Ok(reply) => {
                return Ok(Task {
                    state: TaskState::Running,
                    agent: Some(reply.agent),
                    ..record.task.clone()
                });
            }
        };
        let fail = |record: &mut Record, _| {
            let current = record.is_current(*attempt);
            record.last_attempt = if first { *attempt } else { record.last_attempt };
            record.apply(Event::Failed { failure: Failure::new(Cause::Busy, &error) });
            record.task.dead_letter &= !first;
            current
        };
        change(&self.0.store, scope, id, fail).await?;
        Err(error)
    }

    async fn take_dead_letter(
        &self,
        scope: &Scope,
        id: &str,
        edit: impl Fn(&mut Record),
    ) -> Result<Record, CallError> {
        let take = |record: &mut Record, _| {
            let listed = std::mem::take(&mut record.task.dead_letter);
            edit(record);
            listed
        };
        match change(&self.0.store, scope, id, take).await? {
            (record, true) => Ok(record),
            _ => {
                Err(CallError::new(ErrorKind::Conflict, format!("task {id} is not on the dead-letter list")))
            }
        }
    }

    fn new_record(&self, call: Invocation) -> Record {
        let Invocation { scope, function, arguments, caller, agent, .. } = call;
        let (now_ms, retries) = (crate::now_ms(), function.retries.min(RETRIES_MAX));
        let task = Task {
            id: format!("{:014x}{}", node::clock::unix_micros(), random_hex(3)),
            scope,
            function: function.id,
            risk: function.risk,
            arguments,
            caller,
            state: TaskState::Queued,
            agent: None,
            attempt: 1,
            retries,
            cancel_requested: false,
            dead_letter: false,
            done: 0,
            total: 0,
            message: String::new(),
            result: None,
            error: None,
            events: 0,
            created_ms: now_ms,
            updated_ms: now_ms,
        };
        Record {
            task,
            required_agent: agent,
            timeout_ms: if function.timeout_ms == 0 {
                millis(self.0.config.task_timeout.0)
            } else {
                function.timeout_ms
            },
            lease_ms: millis(self.0.config.task_lease.0),
            last_attempt: 1 + retries,
            waiting: false,
            reported: 0,
            dropped: 0,
            appended: Vec::new(),
        }
    }
}

/// Returns the request that starts the current attempt.
fn request(record: &Record, timeout_ms: u64) -> Request {
    let task = &record.task;
    Request {
        kind: Kind::StartTask,
        function: task.function.clone(),
        risk: task.risk,
        arguments: task.arguments.clone(),
        caller: task.caller.clone(),
        idempotency_key: format!("task/{}/{}", task.id, task.attempt),
        task: Some(record.attempt()),
        timeout_ms,
    }
}
