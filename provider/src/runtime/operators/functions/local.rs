//! Calls a function without a control plane, as a game's tests do.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};

use agent::protocol::{Caller, Failure, Function};
use serde_json::Value;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use crate::functions::call::{GmCall, Progress, Task};
use crate::functions::entry::Reply;
use crate::runtime::serving::handle::Running;

/// A call of [`Running::call_function`]. Await it for the result; dropping it aborts the function.
#[must_use = "dropping it aborts the function"]
pub struct FunctionCall {
    reply: Reply,
    progress: watch::Receiver<Progress>,
    cancel: CancellationToken,
}

impl Running {
    /// Returns the game-master functions of this provider, including the built-in ones.
    pub fn functions(&self) -> Vec<Function> {
        self.reader().functions()
    }

    /// Calls a game-master function directly. Permissions, approval, audit, retries and time limits belong to the
    /// control plane and do not apply. `key` becomes [`GmCall::key`].
    pub fn call_function(&self, id: &str, arguments: Value, caller: Caller, key: &str) -> FunctionCall {
        let ((sender, progress), cancel) = (watch::channel(Progress::default()), CancellationToken::new());
        let call = GmCall::new(caller, key.to_owned(), Some(Task::Local(sender, cancel.clone())));
        let started = self.reader().start_function(id, arguments, call);
        let reply = started.unwrap_or_else(|failure| Box::pin(std::future::ready(Err(failure))));
        FunctionCall { reply, progress, cancel }
    }
}

impl FunctionCall {
    /// Returns the progress so far.
    pub fn progress(&self) -> Progress {
        self.progress.borrow().clone()
    }

    /// Requests the function to stop, as cancelling a task does.
    pub fn cancel(&self) {
        self.cancel.cancel();
    }
}

impl Future for FunctionCall {
    type Output = Result<Value, Failure>;

    fn poll(mut self: Pin<&mut Self>, task: &mut Context<'_>) -> Poll<Self::Output> {
        self.reply.as_mut().poll(task)
    }
}
