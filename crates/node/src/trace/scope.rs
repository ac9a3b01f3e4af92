//! The trace, session and match of the code that this thread runs. Log lines carry their ids.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::fmt;
use std::marker::PhantomData;
use std::pin::Pin;
use std::task::{self, Poll};

use base::{Epoch, LinkSid, NodeId};
use parking_lot::Mutex;

use super::Context;

/// The most gateway names that a process remembers. Further ones are logged as `?`.
const NAMES_MAX: usize = 65_536;
/// The most names in a thread's own cache.
const CACHED_MAX: usize = 32;

thread_local! {
    static CURRENT: Cell<Scope> = const { Cell::new(Scope::NONE) };
}

/// The ids of a piece of work. It is `Copy`, so entering it counts no references.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Scope {
    pub trace: Option<Context>,
    pub session: Option<Session>,
    pub match_id: Option<u64>,
}

/// A client's connection.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Session {
    /// From [`intern`].
    pub linkd: &'static str,
    pub epoch: Epoch,
    pub sid: LinkSid,
}

impl fmt::Display for Session {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}/{}", self.linkd, self.epoch, self.sid)
    }
}

/// Restores the previous scope when it is dropped. It cannot be held across an `await` of a `Send` future.
pub struct Entered(Scope, PhantomData<*const ()>);

/// A future that runs in a scope.
pub struct Scoped<F>(Scope, F);

impl Scope {
    pub const NONE: Self = Self { trace: None, session: None, match_id: None };

    #[inline]
    pub fn current() -> Self {
        CURRENT.get()
    }

    /// Makes this the current scope.
    #[inline]
    pub fn enter(self) -> Entered {
        Entered(CURRENT.replace(self), PhantomData)
    }

    /// Makes this the current scope whenever `future` is polled.
    pub fn around<F: Future + Unpin>(self, future: F) -> Scoped<F> {
        Scoped(self, future)
    }

    /// Returns the fields that log lines get. No value needs escaping in JSON.
    pub fn log_fields(self) -> impl Iterator<Item = (&'static str, String)> {
        let trace = self.trace.map(|trace| ("trace_id", trace.trace_hex()));
        let session = self.session.map(|session| ("session", session.to_string()));
        [trace, session, self.match_id.map(|id| ("match_id", id.to_string()))].into_iter().flatten()
    }
}

impl Drop for Entered {
    #[inline]
    fn drop(&mut self) {
        CURRENT.set(self.0);
    }
}

impl<F: Future + Unpin> Future for Scoped<F> {
    type Output = F::Output;

    fn poll(mut self: Pin<&mut Self>, task: &mut task::Context<'_>) -> Poll<F::Output> {
        let _entered = self.0.enter();
        Pin::new(&mut self.1).poll(task)
    }
}

/// Returns a gateway's name for a [`Session`]. Each distinct name stays allocated.
pub fn intern(node: &NodeId) -> &'static str {
    static NAMES: Mutex<BTreeSet<&'static str>> = Mutex::new(BTreeSet::new());
    thread_local! {
        static CACHED: RefCell<Vec<&'static str>> = const { RefCell::new(Vec::new()) };
    }
    CACHED.with_borrow_mut(|cached| {
        if let Some(name) = cached.iter().find(|name| **name == node.as_str()) {
            return *name;
        }
        let mut names = NAMES.lock();
        let name = match names.get(node.as_str()) {
            Some(name) => *name,
            None if names.len() >= NAMES_MAX => return "?",
            None => node.as_str().to_owned().leak(),
        };
        names.insert(name);
        cached.truncate(CACHED_MAX - 1);
        cached.insert(0, name);
        name
    })
}

/// Appends the current scope's fields to a formatted log line, except those that the line has itself.
pub(crate) fn annotate(line: &[u8], is_json: bool) -> Vec<u8> {
    let end: &[u8] = if is_json { b"}\n" } else { b"\n" };
    let Some(body) = line.strip_suffix(end) else { return line.to_vec() };
    let mut annotated = body.to_vec();
    for (name, value) in Scope::current().log_fields() {
        let key = if is_json { format!(",\"{name}\":") } else { format!(" {name}=") };
        // A terminal's line has a colour code after a field's name.
        let has = |key: &str| body.windows(key.len()).any(|part| part == key.as_bytes());
        if !has(&key) && !has(&format!("m{name}\u{1b}")) {
            let quote = if is_json && name != "match_id" { "\"" } else { "" };
            annotated.extend(format!("{key}{quote}{value}{quote}").bytes());
        }
    }
    annotated.extend(end);
    annotated
}
