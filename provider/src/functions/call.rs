//! One call of a game-master function: its operator, and a task's progress and cancellation.

use std::sync::Arc;
use std::time::Duration;

use agent::protocol::Caller;
use node::admin::FunctionCall;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::shared::error::{Error, Result};

/// The most log lines that a local call retains; later ones are dropped.
const LOCAL_LINES_MAX: usize = 10_000;

/// The call that a [`gm_function`](crate::gm_function) serves. Cheap to clone. Outside a task, progress and log lines
/// go nowhere, and the call is never cancelled.
///
/// ```
/// use linkstead::gm::GmCall;
/// use linkstead::prelude::*;
///
/// struct Archive;
///
/// #[module(id = 1)]
/// impl Archive {
///     /// Rebuilds the index.
///     #[gm_function(id = "archive.reindex", risk = "write", task, timeout = "10m")]
///     async fn reindex(&self, _cx: &Cx, call: &GmCall) -> Result<()> {
///         for shelf in 0..100 {
///             call.check_cancelled()?;
///             call.progress(shelf + 1, 100, "indexing");
///         }
///         Ok(())
///     }
/// }
/// ```
#[derive(Clone)]
pub struct GmCall(Arc<Inner>);

struct Inner {
    caller: Caller,
    idempotency_key: String,
    task: Option<Task>,
    time_limit: Option<Duration>,
    /// The name that the user of a command claims; may be empty.
    user: String,
}

/// The receiver of a task's progress.
pub(crate) enum Task {
    Control(agent::Task),
    Local(watch::Sender<Progress>, CancellationToken),
}

/// The progress that a task has reported to a [`FunctionCall`](crate::gm::FunctionCall).
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Progress {
    /// The finished steps.
    pub done: u64,
    /// All steps; 0 if their number is unknown.
    pub total: u64,
    /// The last progress message.
    pub message: String,
    /// The first 10,000 log lines.
    pub log: Vec<String>,
}

impl GmCall {
    pub(crate) fn new(caller: Caller, idempotency_key: String, task: Option<Task>) -> Self {
        Self(Arc::new(Inner { caller, idempotency_key, task, time_limit: None, user: String::new() }))
    }

    /// Returns the call of an operator at the ops port.
    pub(crate) fn at_ops_port(call: FunctionCall, operator: &str, task: Option<Task>) -> Self {
        let FunctionCall { timeout, reason, key, user, .. } = call;
        let mut caller = Caller::new(operator);
        caller.reason = reason;
        Self(Arc::new(Inner { caller, idempotency_key: key, task, time_limit: Some(timeout), user }))
    }

    /// Returns the caller under the name that a command's user claims, if there is one. That name is not verified, so
    /// the log and the history of records use [`caller`](Self::caller).
    #[allow(dead_code, reason = "only the feature `data` uses it")]
    pub(crate) fn author(&self) -> Caller {
        let mut author = self.0.caller.clone();
        if !self.0.user.is_empty() {
            author.name.clone_from(&self.0.user);
        }
        author
    }

    /// Returns how long the operator waits, if the operator has chosen that.
    pub(crate) fn time_limit(&self) -> Option<Duration> {
        self.0.time_limit
    }

    /// Returns the name of the calling operator.
    pub fn operator(&self) -> &str {
        &self.0.caller.name
    }

    /// Returns the operator's roles and reason, and the approver of a `danger` call.
    pub fn caller(&self) -> &Caller {
        &self.0.caller
    }

    /// Returns a key that is the same for all attempts of a task and all repetitions of a call. Store it with a change
    /// to apply that change once. It is empty for a call that cannot be repeated.
    pub fn key(&self) -> &str {
        match &self.0.task {
            Some(Task::Control(task)) => task.id(),
            _ => &self.0.idempotency_key,
        }
    }

    /// Returns the number of this attempt of a task, from 1.
    pub fn attempt(&self) -> u32 {
        if let Some(Task::Control(task)) = &self.0.task { task.attempt() } else { 1 }
    }

    /// Reports that `done` of `total` steps are finished. Pass a total of 0 if it is unknown. Never waits.
    pub fn progress(&self, done: u64, total: u64, message: &str) {
        match &self.0.task {
            Some(Task::Control(task)) => task.progress(done, total, message),
            Some(Task::Local(progress, _)) => {
                progress
                    .send_modify(|it| (it.done, it.total, it.message) = (done, total, message.to_owned()));
            }
            None => {}
        }
    }

    /// Adds a line to the task's events. Never waits.
    pub fn log(&self, message: &str) {
        match &self.0.task {
            Some(Task::Control(task)) => task.log(message),
            Some(Task::Local(progress, _)) => {
                progress.send_modify(|it| {
                    it.log.extend((it.log.len() < LOCAL_LINES_MAX).then(|| message.to_owned()))
                });
            }
            None => {}
        }
    }

    /// Returns whether the task must stop: it was cancelled, its time is up, or the provider is stopping. It is soon
    /// dropped.
    pub fn is_cancelled(&self) -> bool {
        match &self.0.task {
            Some(Task::Control(task)) => task.is_cancelled(),
            Some(Task::Local(_, cancel)) => cancel.is_cancelled(),
            None => false,
        }
    }

    /// Ends a cancelled task with `?`.
    ///
    /// # Errors
    ///
    /// Fails if [`is_cancelled`](Self::is_cancelled).
    pub fn check_cancelled(&self) -> Result<()> {
        if self.is_cancelled() { Err(Error::code(0, "the task was cancelled")) } else { Ok(()) }
    }

    /// Waits until [`is_cancelled`](Self::is_cancelled).
    pub async fn cancelled(&self) {
        match &self.0.task {
            Some(Task::Control(task)) => task.cancelled().await,
            Some(Task::Local(_, cancel)) => cancel.cancelled().await,
            None => std::future::pending().await,
        }
    }
}
