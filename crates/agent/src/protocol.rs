//! The messages between an agent and a control instance. They are JSON, and unknown fields are ignored, so that
//! releases can be mixed.

use std::fmt;

use node::trace::Context;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Maximum length of a game name, an environment name or a function id, in bytes.
pub const NAME_BYTES_MAX: usize = 64;
/// Maximum size of a call's arguments or result as JSON.
pub const PAYLOAD_BYTES_MAX: usize = 512 * 1024;
/// Maximum length of an operator's reason.
pub const REASON_BYTES_MAX: usize = 1_024;
/// Maximum number of functions of one agent.
pub const FUNCTIONS_MAX: usize = 512;
/// Maximum length of the message of a task event or a failure. Longer ones are truncated.
pub const MESSAGE_BYTES_MAX: usize = 2_048;

/// One deployment of one game. Functions, tasks and permissions belong to a scope.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
pub struct Scope {
    pub game: String,
    pub env: String,
}

impl Scope {
    /// # Errors
    ///
    /// A name is invalid; see [`check_name`].
    pub fn new(game: &str, env: &str) -> Result<Self, String> {
        check_name("game", game)?;
        check_name("environment", env)?;
        Ok(Self { game: game.to_owned(), env: env.to_owned() })
    }
}

impl fmt::Display for Scope {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.game, self.env)
    }
}

/// Validates a name that appears in URLs and store keys. `what` names it in the error.
///
/// # Errors
///
/// The name is empty, too long, begins with a dot, or has a character other than letters, digits, `.`, `_` and `-`.
pub fn check_name(what: &str, name: &str) -> Result<(), String> {
    let allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"._-".contains(&byte);
    if (1..=NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(allowed) && !name.starts_with('.') {
        return Ok(());
    }
    Err(format!(
        "invalid {what} {:?}: use 1 to {NAME_BYTES_MAX} letters, digits, '.', '_' and '-', without a leading dot",
        truncated(name, NAME_BYTES_MAX + 1)
    ))
}

/// Returns at most the first `bytes_max` bytes of `text`.
pub fn truncated(text: &str, bytes_max: usize) -> &str {
    &text[..text.floor_char_boundary(bytes_max)]
}

/// The damage that a function can do. `Danger` needs a second operator's approval.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Risk {
    Read,
    Write,
    Danger,
}

/// The description of a game-master function.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Function {
    /// A name such as `mail.send`.
    pub id: String,
    pub risk: Risk,
    #[serde(default)]
    pub description: String,
    /// The JSON schema of the arguments.
    #[serde(default)]
    pub input: Value,
    /// The JSON schema of the result.
    #[serde(default)]
    pub output: Value,
    /// Whether it runs as a task, with progress and cancellation.
    #[serde(default)]
    pub task: bool,
    /// How often a failed task is started again.
    #[serde(default)]
    pub retries: u32,
    /// The time limit of a call or of one attempt of a task. 0 selects the control plane's default.
    #[serde(default)]
    pub timeout_ms: u64,
    /// Whether Linkstead provides it.
    #[serde(default)]
    pub builtin: bool,
    /// Whether it only reads the cluster's status, which the console polls. Such calls are not audited.
    #[serde(default)]
    pub polled: bool,
}

impl Function {
    /// Returns a function that is no task and accepts any arguments.
    pub fn new(id: &str, risk: Risk) -> Self {
        Self {
            id: id.to_owned(),
            risk,
            description: String::new(),
            input: Value::Bool(true),
            output: Value::Bool(true),
            task: false,
            retries: 0,
            timeout_ms: 0,
            builtin: false,
            polled: false,
        }
    }
}

/// Identifies one connection of an agent. The agent issues it, so a later connection always compares greater,
/// however late an instance processes an earlier one.
#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize, JsonSchema,
)]
pub struct Generation {
    /// The provider's epoch, which grows with each start.
    pub epoch: u64,
    /// Counts the connections of that process.
    pub connection: u64,
}

/// The operator on whose behalf a call runs.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Caller {
    pub name: String,
    pub roles: Vec<String>,
    /// The operator who approved a `danger` call.
    pub approved_by: Option<String>,
    /// The reason that the operator gave; may be empty.
    pub reason: String,
    /// The id of the sampled trace, as 32 hexadecimal digits.
    pub trace_id: Option<String>,
    /// The span of that trace that passes the call on.
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(skip)]
    span_id: Option<String>,
}

impl Caller {
    pub fn new(name: &str) -> Self {
        Self { name: name.to_owned(), ..Self::default() }
    }

    /// Returns the parent of the receiver's span, if the call is sampled.
    pub fn trace(&self) -> Option<Context> {
        Context::from_hex(self.trace_id.as_ref()?, self.span_id.as_ref()?)
    }

    /// Makes `span` the parent of the receiver's span. `None` changes nothing.
    pub fn set_trace(&mut self, span: Option<Context>) {
        if let Some(span) = span {
            (self.trace_id, self.span_id) = (Some(span.trace_hex()), Some(span.span_hex()));
        }
    }
}

/// The operation of a [`Request`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    Invoke,
    StartTask,
    CancelTask,
    /// An invoke of a [polled](Function::polled) function.
    Inspect,
    /// An operation of a later release. It is rejected.
    #[serde(other)]
    Unknown,
}

/// A call from the control plane to an agent. The reply is `Result<Value, Failure>`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Request {
    pub kind: Kind,
    pub function: String,
    /// The risk for which the caller was authorized. An agent whose function has a higher one rejects the call.
    pub risk: Risk,
    pub arguments: Value,
    pub caller: Caller,
    /// An agent runs the calls with one key once, and repeats the result. Empty: no deduplication.
    pub idempotency_key: String,
    /// For `StartTask` and `CancelTask`.
    pub task: Option<Attempt>,
    /// The time that the caller still waits.
    pub timeout_ms: u64,
}

/// One run of a task.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Attempt {
    pub task_id: String,
    /// Counts from 1.
    pub number: u32,
    /// The time limit of the run.
    pub timeout_ms: u64,
    /// The control plane gives up on a run that sends no report for this long.
    pub lease_ms: u64,
}

/// The cause of a [`Failure`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum Cause {
    /// The arguments do not fit the schema. The function did not run.
    InvalidArguments,
    /// The agent has no such function, task or operation. Nothing ran.
    NotFound,
    /// The agent is overloaded, starting or stopping. Nothing ran.
    Busy,
    /// The function may or may not have taken effect.
    OutcomeUnknown,
    /// The function returned an error.
    #[serde(other)]
    Failed,
}

/// The error of a function, or the reason that it did not run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, JsonSchema, thiserror::Error)]
#[error("{message}")]
#[non_exhaustive]
pub struct Failure {
    pub cause: Cause,
    /// A code of the error registry or of the game; 0 if there is none.
    #[serde(default)]
    pub code: i32,
    pub message: String,
}

impl Failure {
    pub fn new(cause: Cause, message: impl fmt::Display) -> Self {
        Self { cause, code: 0, message: truncated(&message.to_string(), MESSAGE_BYTES_MAX).to_owned() }
    }

    #[must_use]
    pub fn with_code(self, code: i32) -> Self {
        Self { code, ..self }
    }
}

/// A provider's load, sent with each heartbeat. Counters count from the start of the process.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[non_exhaustive]
pub struct Sample {
    /// The sessions that the provider serves now.
    pub players: u64,
    pub requests: u64,
    pub errors: u64,
    /// The requests that overload protection rejected.
    pub shed: u64,
    /// The median handler latency since the previous sample.
    pub p50_us: u64,
    pub p99_us: u64,
    /// 0 is normal, 1 near the limit, 2 overloaded.
    pub overload: u8,
    pub matches: u64,
    /// Whether the provider takes no new sessions.
    pub draining: bool,
    /// The time of the sample, on the agent's monotonic clock. The agent sets it.
    pub uptime_ms: u64,
}

/// A call from an agent to its control instance.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Report {
    /// The reply is `Result<Registered, String>`.
    Register(Registration),
    /// The reply is [`HeartbeatAck`].
    Heartbeat(Heartbeat),
    /// The reply is `Result<TaskAck, String>`; after an error the agent sends the events again.
    Task(TaskReport),
}

/// The complete description of an agent. It replaces any earlier one.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Registration {
    pub scope: Scope,
    pub generation: Generation,
    pub version: String,
    pub functions: Vec<Function>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Registered {
    /// The instance that now owns the agent.
    pub owner: String,
}

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Heartbeat {
    /// The owner according to the agent, for drift detection.
    pub owner: String,
    pub sample: Sample,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct HeartbeatAck {
    /// False if the instance has no registration for this connection. The agent then connects again.
    pub registered: bool,
}

/// New events of one attempt. Without events it only shows that the attempt still runs.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct TaskReport {
    pub attempt: Attempt,
    /// Each event with its number in the attempt, so that a repeated report adds nothing.
    pub events: Vec<(u64, Event)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TaskAck {
    /// The attempt must stop: it was cancelled, or the control plane has given up on it.
    pub cancel: bool,
}

/// A step in the life of a task.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Event {
    Started {
        agent: String,
    },
    Progress {
        done: u64,
        total: u64,
        message: String,
    },
    Log {
        message: String,
    },
    /// Events were dropped because the task produced them faster than they were stored, or exceeded the limit.
    Truncated {
        dropped: u64,
    },
    Succeeded {
        result: Value,
    },
    Failed {
        failure: Failure,
    },
    Cancelled,
    TimedOut {
        message: String,
    },
}

impl Event {
    /// Returns whether the event ends its attempt.
    pub fn is_final(&self) -> bool {
        matches!(self, Self::Succeeded { .. } | Self::Failed { .. } | Self::Cancelled | Self::TimedOut { .. })
    }
}
