//! Sampled traces. A gateway or a control instance starts a trace, and every node that works on it adds spans. This
//! module only collects them; an [`Exporter`] sends them on. Work that is not sampled has spans that do nothing.
//!
//! A frame has 16 bytes for a trace, which must also hold the parent span. A trace is therefore 64 random bits, from
//! which every node derives the same 128-bit id.

mod scope;
mod span;
#[cfg(test)]
mod tests;

use std::cell::Cell;
use std::num::NonZeroU64;
use std::sync::OnceLock;

use base::hash::mix;

pub(crate) use scope::annotate;
pub use scope::{Entered, Scope, Scoped, Session, intern};
pub use span::{FinishedSpan, Kind, Span, fail_current};

/// Identifies a span of a sampled trace.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Context {
    /// The halves of the trace's id. A `u128` would make every [`Scope`] larger.
    trace: [u64; 2],
    span: NonZeroU64,
}

impl Context {
    /// Returns the context that the running handler, method or function belongs to.
    #[inline]
    pub fn current() -> Option<Self> {
        Scope::current().trace
    }

    /// Reads the trace field of a node frame.
    pub fn from_bytes(bytes: [u8; 16]) -> Option<Self> {
        let both = u128::from_be_bytes(bytes);
        Some(Self { trace: derived((both >> 64) as u64), span: NonZeroU64::new(both as u64)? })
    }

    /// Returns the trace field of a node frame; `None` for a trace that another system has started.
    pub fn to_bytes(self) -> Option<[u8; 16]> {
        let both = u128::from(self.trace[0]) << 64 | u128::from(self.span.get());
        (self.trace == derived(self.trace[0])).then(|| both.to_be_bytes())
    }

    /// Reads ids of 32 and 16 hexadecimal digits, as in a W3C `traceparent` header. Neither may be 0.
    pub fn from_hex(trace: &str, span: &str) -> Option<Self> {
        let is_hex =
            |text: &str, digits| text.len() == digits && text.bytes().all(|it| it.is_ascii_hexdigit());
        let id = u128::from_str_radix(trace, 16)
            .ok()
            .filter(|id| *id != 0 && is_hex(trace, 32) && is_hex(span, 16))?;
        Some(Self {
            trace: [(id >> 64) as u64, id as u64],
            span: NonZeroU64::new(u64::from_str_radix(span, 16).ok()?)?,
        })
    }

    /// Returns the trace's id as a collector shows it.
    pub fn trace_id(self) -> u128 {
        u128::from(self.trace[0]) << 64 | u128::from(self.trace[1])
    }

    pub fn span_id(self) -> u64 {
        self.span.get()
    }

    /// Returns the trace's id as 32 hexadecimal digits.
    pub fn trace_hex(self) -> String {
        format!("{:032x}", self.trace_id())
    }

    /// Returns the span's id as 16 hexadecimal digits.
    pub fn span_hex(self) -> String {
        format!("{:016x}", self.span)
    }
}

/// Returns the id of the trace with these random bits.
fn derived(bits: u64) -> [u64; 2] {
    [bits, mix(bits)]
}

/// Receives the finished spans of this process.
pub trait Exporter: Send + Sync + 'static {
    /// Queues a span. Must not block.
    fn export(&self, span: FinishedSpan);

    /// Waits briefly until the queued spans are sent.
    fn flush(&self);
}

struct Installed {
    exporter: Box<dyn Exporter>,
    ratio: f64,
}

static INSTALLED: OnceLock<Installed> = OnceLock::new();

/// Sets the exporter of this process, and the share of requests that start a trace here. Call it before any node
/// starts. Later calls change nothing.
pub fn install(exporter: impl Exporter, ratio: f64) {
    INSTALLED.get_or_init(|| Installed { exporter: Box::new(exporter), ratio });
}

/// Returns whether this process has an exporter.
pub fn is_installed() -> bool {
    INSTALLED.get().is_some()
}

pub(crate) fn flush() {
    INSTALLED.get().inspect(|installed| installed.exporter.flush());
}

/// Selects the requests that start a trace. It draws the distance to the next one, so the others cost one decrement.
#[derive(Debug)]
pub struct Sampler {
    ratio: f64,
    skip: u64,
}

impl Default for Sampler {
    /// Uses the ratio of this process, or samples nothing if it has no exporter.
    fn default() -> Self {
        Self::with_ratio(INSTALLED.get().map_or(0.0, |installed| installed.ratio))
    }
}

impl Sampler {
    fn with_ratio(ratio: f64) -> Self {
        let mut sampler = Self { ratio, skip: 0 };
        sampler.draw();
        sampler
    }

    /// Returns whether the next request is sampled.
    #[inline]
    pub fn sample(&mut self) -> bool {
        match self.skip.checked_sub(1) {
            Some(skip) => self.skip = skip,
            None => {
                self.draw();
                return true;
            }
        }
        false
    }

    /// The geometric distribution makes each request independent, so no periodic load is missed.
    #[cold]
    fn draw(&mut self) {
        let uniform = || random().get() as f64 / u64::MAX as f64;
        self.skip = if self.ratio > 0.0 { (uniform().ln() / (-self.ratio).ln_1p()) as u64 } else { u64::MAX };
    }
}

fn random() -> NonZeroU64 {
    thread_local! {
        static STATE: Cell<u64> = Cell::new(getrandom::u64().unwrap_or_else(|_| crate::clock::unix_micros()));
    }
    if net::machine::simulator().is_some() {
        STATE.set(net::machine::random_number());
    }

    STATE.set(STATE.get().wrapping_add(0x9e37_79b9_7f4a_7c15));
    NonZeroU64::new(mix(STATE.get())).unwrap_or(NonZeroU64::MIN)
}
