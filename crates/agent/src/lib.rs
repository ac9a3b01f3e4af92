//! A provider's connection to the control plane. The agent only dials out, to one control instance, and runs the
//! game-master functions that arrive on that connection.
//!
//! | module | purpose |
//! |---|---|
//! | [`protocol`] | the messages |
//! | [`connection`] | JSON calls in both directions, used by both sides |
//! | [`schema`] | the JSON schemas of functions, and the check of arguments against them |
//! | `session` | dialling, registration and heartbeats |
//! | `executor` | validating and running calls |
//! | `dedup` | the results of recent calls, by idempotency key |
//! | `task` | the progress, cancellation and event delivery of a task |

pub mod connection;
mod dedup;
mod executor;
pub mod protocol;
pub mod schema;
mod session;
mod task;

use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use base::{Epoch, NodeId};
use net::InOrder;
use net::Security;
use serde_json::Value;
use tokio::sync::watch;
use tokio_util::sync::CancellationToken;

use executor::Executor;
pub use executor::check_result;
pub use protocol::{Caller, Cause, Failure, Function, Risk, Sample, Scope};
use session::Session;
pub use task::Task;

/// The process that an agent serves.
pub trait Host: Send + Sync + 'static {
    /// Returns the functions to register. It is called at the start, and by [`Agent::reload_functions`].
    fn functions(&self) -> Vec<Function>;

    /// Returns the current load. It is called for each heartbeat and must not block.
    fn sample(&self) -> Sample;

    /// Returns the ID of the storage that the provider shares with its cluster.
    #[doc(hidden)]
    fn storage_id(&self) -> Option<String> {
        None
    }

    /// Runs a function. An invoke runs to its end even if the caller gives up. A task is dropped if it has not
    /// returned 5 s after its cancellation or time limit.
    fn run(&self, call: Call) -> Pin<Box<dyn Future<Output = Result<Value, Failure>> + Send>>;
}

/// One call of a function.
#[derive(Debug)]
#[non_exhaustive]
pub struct Call {
    pub function: String,
    pub arguments: Value,
    pub caller: Caller,
    /// Equal for the repetitions of one call. Empty for reads and tasks.
    pub idempotency_key: String,
    pub task: Option<Task>,
}

impl Call {
    /// Returns a call that does not come from a control instance.
    pub fn new(function: &str, arguments: Value, caller: Caller) -> Self {
        Self { function: function.to_owned(), arguments, caller, idempotency_key: String::new(), task: None }
    }
}

/// The identity of an agent and the address that it dials.
#[derive(Debug, Clone)]
pub struct Settings {
    /// `host:port` of a control instance, or of a load balancer in front of several.
    pub address: String,
    pub scope: Scope,
    pub version: String,
    pub heartbeat: Duration,
    pub cluster: String,
    pub node: NodeId,
    pub epoch: Epoch,
    pub security: Security,
}

/// A running agent. Clones share it, and it runs until it is [stopped](Agent::stop).
#[derive(Clone)]
pub struct Agent {
    executor: Arc<Executor>,
    session: watch::Receiver<Option<Session>>,
    stop: CancellationToken,
}

impl Agent {
    /// Starts the agent in the current runtime. It connects in the background and reconnects indefinitely.
    pub fn start(settings: Settings, host: Arc<dyn Host>) -> Self {
        let (current, session) = watch::channel(None);
        let stop = CancellationToken::new();
        let executor =
            Arc::new(Executor::new(settings.node.to_string(), host, session.clone(), stop.clone()));
        tokio::spawn(session::run(settings, executor.clone(), current, stop.clone()));
        Self { executor, session, stop }
    }

    /// Reads the host's functions again, and registers them if they have changed.
    pub fn reload_functions(&self) {
        self.executor.reload_functions();
    }

    /// Returns the instance at which the agent is registered.
    pub fn owner(&self) -> Option<String> {
        self.session.borrow().as_ref().map(|session| session.owner.clone())
    }

    /// Waits until the agent is registered or has stopped.
    pub async fn registered(&self) {
        // An error means that the agent has stopped.
        let _ = self.session.clone().wait_for(Option::is_some).in_order().await;
    }

    /// Rejects new calls, interrupts tasks, waits up to `grace` for running calls and unreported events, and
    /// disconnects.
    pub async fn stop(&self, grace: Duration) {
        let mut session = self.session.clone();
        if tokio::time::timeout(grace, self.executor.drain()).await.is_err() {
            tracing::warn!(
                "failed to finish all game-master calls before the stop; their outcome is unknown"
            );
        }
        self.stop.cancel();
        while session.changed().in_order().await.is_ok() {}
    }
}
