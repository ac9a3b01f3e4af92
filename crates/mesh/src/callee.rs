//! The callee side: methods that run for other nodes. Each connection's calls are bounded in number and end
//! with the connection.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use net::link::{Closed, Link};
use node::lock::Mutex;
use tokio::task::{AbortHandle, JoinError};
use wire::code;
use wire::hello::Refusal;
use wire::mesh::{SEND, Target};
use wire::node::Frame;

use crate::error::Failure;
use crate::handle::Hub;
use crate::meters::Metrics;
use crate::services::{Method, Outcome};
pub(crate) use crate::services::{read, write};

/// The bounds of a call's timeout.
pub(crate) const TIMEOUT_MIN: Duration = Duration::from_millis(1);
pub(crate) const TIMEOUT_MAX: Duration = Duration::from_secs(5 * 60);
/// How long a method may outlive its caller's deadline if no cancellation arrives.
const GRACE: Duration = Duration::from_secs(30);

/// The running calls of one connection.
#[derive(Debug)]
pub(crate) struct InboundCalls {
    link: Link,
    hub: Arc<Hub>,
    running: Mutex<Running>,
}

#[derive(Debug, Default)]
struct Running {
    /// `None` while the task is being spawned.
    tasks: BTreeMap<Key, Option<AbortHandle>>,
    sends: u64,
    closed: bool,
}

/// A call by its caller's number, or a one-way message by a local one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Key {
    Call(u64),
    Send(u64),
}

impl InboundCalls {
    pub fn new(hub: Arc<Hub>, link: Link) -> Arc<Self> {
        Arc::new(Self { link, hub, running: Mutex::default() })
    }

    /// Handles a call or a one-way message.
    pub fn frame(self: &Arc<Self>, frame: Frame<'_>) -> Result<(), Closed> {
        let bad = |text: String| Closed::Refused { code: &code::BAD_MESSAGE, text };
        let target = Target::decode(frame.head).map_err(|error| bad(error.to_string()))?;
        let call = frame.meta.call;
        if (call == 0) != (frame.meta.kind == SEND) {
            return Err(bad("a call without a number, or a one-way message with one".to_owned()));
        }
        self.hub.meters.called.increment(1);
        let method = match self.method(&target) {
            Ok(method) => method,
            Err(failure) => {
                self.answer(call, Err(failure));
                return Ok(());
            }
        };
        let left = match frame.meta.deadline_ms {
            0 => TIMEOUT_MAX,
            ms => Duration::from_millis(ms.into()).clamp(TIMEOUT_MIN, TIMEOUT_MAX),
        };
        self.run(call, left, &method, &target, frame.body)
    }

    fn method(&self, target: &Target<'_>) -> Result<Method, Failure> {
        let Target { form, service: name, method } = *target;
        let Some(service) = self.hub.services.find(name) else {
            return Err(Failure::of(&code::SERVICE_NOT_FOUND, format!("there is no service {name:?}")));
        };
        service.find(method, form).ok_or_else(|| {
            Failure::of(&code::METHOD_NOT_FOUND, format!("service {name:?} has no method {method:?} to call"))
        })
    }

    fn run(
        self: &Arc<Self>,
        call: u64,
        left: Duration,
        method: &Method,
        target: &Target<'_>,
        body: &[u8],
    ) -> Result<(), Closed> {
        let mut running = self.running.lock();
        let key = if call == 0 {
            running.sends += 1;
            Key::Send(running.sends)
        } else {
            Key::Call(call)
        };
        if running.tasks.contains_key(&key) {
            let text = format!("call {call} arrived twice");
            return Err(Closed::Refused { code: &code::BAD_MESSAGE, text });
        }
        if running.tasks.len() >= self.hub.config.proxied_max {
            drop(running);
            let text = format!("{} calls from this node are already running", self.hub.config.proxied_max);
            self.answer(call, Err(Failure::of(&code::BUSY, text)));
            return Ok(());
        }
        running.tasks.insert(key, None);
        drop(running);
        self.hub.meters.running.increment(1.0);
        let (form, body, method) = (target.form, bytes::Bytes::copy_from_slice(body), method.clone());
        let end = End { proxied: self.clone(), key, outcome: None };
        let task = self.hub.runtime.spawn(async move {
            let late = || Err(Failure::of(&code::TIMEOUT, "the method timed out"));
            let running = async { method.run(form, &body).await };
            let outcome = tokio::time::timeout(left + GRACE, running).await;
            end.with(outcome.unwrap_or_else(|_| late()));
        });
        // It may have ended meanwhile.
        if let Some(entry) = self.running.lock().tasks.get_mut(&key) {
            *entry = Some(task.abort_handle());
        }
        Ok(())
    }

    /// Aborts a method whose caller has cancelled.
    pub fn cancel(&self, call: u64) {
        let task = self.running.lock().tasks.remove(&Key::Call(call));
        if let Some(task) = task.flatten() {
            task.abort();
        }
    }

    /// Aborts all methods, because the connection has ended.
    pub fn close(&self) {
        let mut running = self.running.lock();
        running.closed = true;
        let tasks = std::mem::take(&mut running.tasks);
        drop(running);
        tasks.into_values().flatten().for_each(|task| task.abort());
    }

    fn answer(&self, call: u64, outcome: Outcome) {
        if call == 0 {
            if outcome.is_err() {
                // A one-way message has no reply that could carry the error.
                Metrics::dropped("send_failed");
            }
            return;
        }
        let sent = match outcome {
            Ok(result) if result.len() > ANSWER_BYTES_MAX => {
                let text = format!("the result has {} bytes, at most {ANSWER_BYTES_MAX}", result.len());
                self.link.refuse(call, &code::REPLY_TOO_LARGE, text)
            }
            Ok(result) => self.link.reply_bytes(call, &result),
            Err(Failure { code, text }) => {
                self.link.refuse_with(call, &Refusal { code, text, ..Refusal::default() })
            }
        };
        if sent.is_err() {
            Metrics::dropped("answer");
        }
    }
}

/// The largest result that fits into a frame.
const ANSWER_BYTES_MAX: usize = wire::node::FRAME_BYTES_MAX - wire::node::HEADER_BYTES;

/// Unregisters a method and replies, whether it returned, panicked or was dropped with its runtime.
struct End {
    proxied: Arc<InboundCalls>,
    key: Key,
    outcome: Option<Outcome>,
}

impl End {
    fn with(mut self, outcome: Outcome) {
        self.outcome = Some(outcome);
    }
}

impl Drop for End {
    fn drop(&mut self) {
        let mut running = self.proxied.running.lock();
        let waited_for = running.tasks.remove(&self.key).is_some() && !running.closed;
        drop(running);
        self.proxied.hub.meters.running.decrement(1.0);
        // A cancelled call is already unregistered and needs no reply.
        if !waited_for {
            return;
        }
        let call = match self.key {
            Key::Call(call) => call,
            Key::Send(_) => 0,
        };
        let panicked = || Err(Failure::of(&code::EXCEPTION, "the method panicked"));
        self.proxied.answer(call, self.outcome.take().unwrap_or_else(panicked));
    }
}

/// Why a task has no outcome.
pub(crate) fn how_it_ended(ended: JoinError) -> String {
    match ended.try_into_panic() {
        Ok(_) => "the method panicked".to_owned(),
        Err(_) => "the method was cancelled".to_owned(),
    }
}
