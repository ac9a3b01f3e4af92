//! A timed step of a trace.

use std::cell::Cell;
use std::fmt::Display;
use std::future::poll_fn;
use std::pin::Pin;
use std::time::{Duration, Instant};

use super::{Context, INSTALLED, Sampler, Scope, derived, random};

/// Longer attribute values and error texts are truncated.
const TEXT_BYTES_MAX: usize = 512;

thread_local! {
    /// The error that [`fail_current`] has reported during this poll, with the id of its span.
    static FAILURE: Cell<Option<(u64, String)>> = const { Cell::new(None) };
}

/// The role of a span in a call between nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Kind {
    Internal,
    /// It serves a request of a client or another node.
    Server,
    /// It waits for another node.
    Client,
}

/// A span for an [`Exporter`](super::Exporter).
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct FinishedSpan {
    pub context: Context,
    /// 0 for the root of a trace.
    pub parent: u64,
    pub name: String,
    pub kind: Kind,
    /// The start, since 1970.
    pub start: Duration,
    pub duration: Duration,
    pub attributes: Vec<(&'static str, String)>,
    pub error: Option<String>,
}

/// A span, which ends when it is dropped. Outside a sampled trace it does nothing. In a process without an exporter it
/// only passes its parent's context on.
#[derive(Debug, Default)]
#[must_use = "a span ends when it is dropped"]
pub struct Span {
    context: Option<Context>,
    recording: Option<Box<(FinishedSpan, Instant)>>,
}

impl Span {
    /// Starts a trace. The caller's [`Sampler`] has selected it.
    pub fn root(name: &str) -> Self {
        let mut span =
            Self::begin(Context { trace: derived(random().get()), span: random() }, name, Kind::Server);
        if let Some((span, _)) = span.recording.as_deref_mut() {
            span.parent = 0;
        }
        span
    }

    /// Starts a trace with the probability of this process's sample ratio.
    pub fn sampled_root(name: &str) -> Self {
        if Sampler::default().sample() { Self::root(name) } else { Self::default() }
    }

    /// Starts a span under `parent`.
    #[inline]
    pub fn under(parent: Option<Context>, name: &str, kind: Kind) -> Self {
        parent.map_or_else(Self::default, |parent| Self::begin(parent, name, kind))
    }

    /// Starts a span under the [current](Context::current) one.
    #[inline]
    pub fn child(name: &str, kind: Kind) -> Self {
        Self::under(Context::current(), name, kind)
    }

    #[cold]
    fn begin(parent: Context, name: &str, kind: Kind) -> Self {
        if !super::is_installed() {
            return Self { context: Some(parent), recording: None };
        }
        let span = FinishedSpan {
            context: Context { span: random(), ..parent },
            parent: parent.span_id(),
            name: name.to_owned(),
            kind,
            start: Duration::from_micros(crate::clock::unix_micros()),
            duration: Duration::ZERO,
            attributes: Vec::new(),
            error: None,
        };
        Self { context: Some(span.context), recording: Some(Box::new((span, Instant::now()))) }
    }

    /// Returns the context for its children; `None` if it is not sampled.
    #[inline]
    pub fn context(&self) -> Option<Context> {
        self.context
    }

    /// Sets an attribute. The value is formatted only if the span is recorded.
    #[inline]
    pub fn set(&mut self, key: &'static str, value: &dyn Display) {
        if let Some((span, _)) = self.recording.as_deref_mut() {
            span.attributes.retain(|(other, _)| *other != key);
            span.attributes.push((key, text(value)));
        }
    }

    /// Marks the span as failed.
    #[inline]
    pub fn fail(&mut self, error: &dyn Display) {
        if let Some((span, _)) = self.recording.as_deref_mut() {
            span.error = Some(text(error));
        }
    }

    /// Undoes [`fail`](Self::fail), for a span that fails unless it reaches its end.
    pub fn succeed(&mut self) {
        if let Some((span, _)) = self.recording.as_deref_mut() {
            span.error = None;
        }
    }

    /// Runs `future` with this span as the current one, and ends the span with it.
    pub async fn around<F: Future + Unpin>(mut self, mut future: F) -> F::Output {
        let Some(context) = self.context else { return future.await };
        // It remains if the future is dropped.
        self.fail(&"it was cancelled or panicked");
        let mut error = None;
        let output = poll_fn(|task| {
            let _entered = Scope { trace: Some(context), ..Scope::current() }.enter();
            let polled = Pin::new(&mut future).poll(task);
            match FAILURE.take() {
                Some((span, text)) if span == context.span_id() => error = Some(text),
                other => FAILURE.set(other),
            }
            polled
        })
        .await;
        match error {
            Some(error) => self.fail(&error),
            None => self.succeed(),
        }
        output
    }
}

impl Drop for Span {
    #[inline]
    fn drop(&mut self) {
        if let Some(recording) = self.recording.take() {
            finish(*recording);
        }
    }
}

#[cold]
fn finish((span, began): (FinishedSpan, Instant)) {
    if let Some(installed) = INSTALLED.get() {
        installed.exporter.export(FinishedSpan { duration: began.elapsed(), ..span });
    }
}

/// Marks the span that runs [around](Span::around) the caller as failed, if there is one.
pub fn fail_current(error: &dyn Display) {
    if let Some(context) = Context::current() {
        FAILURE.set(Some((context.span_id(), text(error))));
    }
}

#[cold]
fn text(value: &dyn Display) -> String {
    let mut text = value.to_string();
    text.truncate(text.floor_char_boundary(TEXT_BYTES_MAX));
    text
}
