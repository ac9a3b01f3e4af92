//! The state of a task and its transitions. It does no I/O.

use agent::protocol::{Attempt, Caller, Cause, Event, Risk, Scope, TaskReport};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Maximum number of stored progress and log events of one task. Further ones are counted in a `truncated` event.
const EVENTS_MAX: u64 = 10_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum TaskState {
    Queued,
    Running,
    Succeeded,
    Failed,
    Cancelled,
    TimedOut,
}

impl TaskState {
    pub fn is_terminal(self) -> bool {
        !matches!(self, Self::Queued | Self::Running)
    }
}

/// A long-running call.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct Task {
    pub id: String,
    pub scope: Scope,
    pub function: String,
    pub risk: Risk,
    pub arguments: Value,
    pub caller: Caller,
    pub state: TaskState,
    /// The agent of the current attempt.
    pub agent: Option<String>,
    /// The number of the current attempt, counting from 1.
    pub attempt: u32,
    pub retries: u32,
    pub cancel_requested: bool,
    /// Whether it has failed in every attempt and waits for an operator.
    pub dead_letter: bool,
    pub done: u64,
    pub total: u64,
    pub message: String,
    pub result: Option<Value>,
    pub error: Option<String>,
    /// The sequence number of its last event.
    pub events: u64,
    pub created_ms: u64,
    pub updated_ms: u64,
}

/// A stored event of a task.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[non_exhaustive]
pub struct TaskEvent {
    /// Counts from 1, without gaps.
    pub seq: u64,
    pub attempt: u32,
    pub at_ms: u64,
    #[serde(flatten)]
    pub event: Event,
}

/// The stored form of a task.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(in crate::cluster) struct Record {
    pub task: Task,
    /// The agent that the caller has named.
    pub required_agent: Option<String>,
    pub timeout_ms: u64,
    pub lease_ms: u64,
    /// The number of the last attempt that starts automatically.
    pub last_attempt: u32,
    /// Whether the current attempt waits for its backoff to end.
    pub waiting: bool,
    /// The number of the agent's last event in the current attempt.
    pub reported: u64,
    pub dropped: u64,
    /// The events that are stored together with this change.
    #[serde(skip)]
    pub appended: Vec<TaskEvent>,
}

impl Record {
    pub fn attempt(&self) -> Attempt {
        let Self { task, timeout_ms, lease_ms, .. } = self;
        Attempt {
            task_id: task.id.clone(),
            number: task.attempt,
            timeout_ms: *timeout_ms,
            lease_ms: *lease_ms,
        }
    }

    /// Returns whether `attempt` has been handed out and has not ended.
    pub fn is_current(&self, attempt: u32) -> bool {
        self.task.attempt == attempt && !self.waiting && !self.task.state.is_terminal()
    }

    /// Applies an agent's report, and returns whether the agent may continue.
    pub fn report(&mut self, agent: &str, report: &TaskReport) -> bool {
        let (number, reported) = (report.attempt.number, self.reported);
        if self.task.agent.as_ref().is_some_and(|running| running != agent) {
            return false;
        }
        // A late success replaces a timeout, so that the operator does not repeat finished work.
        let is_late = self.task.attempt == number && self.task.state == TaskState::TimedOut;
        for (sequence, event) in report.events.iter().filter(|(sequence, _)| *sequence > reported) {
            if self.is_current(number) || is_late && matches!(event, Event::Succeeded { .. }) {
                self.reported = *sequence;
                self.apply(event.clone());
            }
        }
        self.is_current(number) && !self.task.cancel_requested
    }

    pub fn apply(&mut self, event: Event) {
        let task = &mut self.task;
        match &event {
            Event::Started { agent } => (task.state, task.agent) = (TaskState::Running, Some(agent.clone())),
            Event::Progress { done, total, message } => {
                (task.done, task.total, task.message) = (*done, *total, message.clone());
            }
            Event::Log { .. } | Event::Truncated { .. } => {}
            Event::Succeeded { result } => {
                (task.state, task.result, task.error) = (TaskState::Succeeded, Some(result.clone()), None);
                task.dead_letter = false;
            }
            Event::Failed { failure } => {
                (task.state, task.error) = (TaskState::Failed, Some(failure.message.clone()))
            }
            Event::Cancelled => task.state = TaskState::Cancelled,
            Event::TimedOut { message } => {
                (task.state, task.error) = (TaskState::TimedOut, Some(message.clone()))
            }
        }
        let may_retry = match &event {
            Event::Failed { failure } => failure.cause != Cause::InvalidArguments,
            other => matches!(other, Event::TimedOut { .. }),
        };
        self.append(event);
        if may_retry && !self.task.cancel_requested {
            match self.task.attempt < self.last_attempt {
                true => self.next_attempt(true),
                false => self.task.dead_letter = true,
            }
        }
    }

    /// Begins the next attempt. If `waiting`, the reconciler starts it after a backoff.
    pub fn next_attempt(&mut self, waiting: bool) {
        let task = &mut self.task;
        (task.state, task.agent, task.dead_letter) = (TaskState::Queued, None, false);
        (task.attempt, task.done, task.total, task.message) = (task.attempt + 1, 0, 0, String::new());
        (self.waiting, self.reported) = (waiting, 0);
    }

    fn append(&mut self, event: Event) {
        if event.is_final() && self.dropped > 0 {
            let dropped = std::mem::take(&mut self.dropped);
            self.push(Event::Truncated { dropped });
        }
        match event {
            Event::Progress { .. } | Event::Log { .. } if self.task.events >= EVENTS_MAX => self.dropped += 1,
            Event::Truncated { dropped } if self.task.events >= EVENTS_MAX => self.dropped += dropped,
            event => self.push(event),
        }
    }

    fn push(&mut self, event: Event) {
        self.task.events += 1;
        let (seq, attempt, at_ms) = (self.task.events, self.task.attempt, self.task.updated_ms);
        self.appended.push(TaskEvent { seq, attempt, at_ms, event });
    }
}
