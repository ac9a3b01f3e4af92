//! The trace of a run: node logs and player events, in order and with virtual timestamps. If two runs of a seed
//! differ, something is nondeterministic.

use std::fmt::{self, Write};
use std::sync::Arc;

use parking_lot::Mutex;
use tracing::field::{Field, Visit};
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};

/// The crates whose events are traced.
const OURS: &[&str] =
    &["base", "client", "linkd", "linkstead", "net", "node", "service_manager", env!("CARGO_CRATE_NAME")];
/// The crate whose spans name the machine that is running.
const MACHINES: &str = "turmoil";

/// The lines of a run. A clone is the same trace.
#[derive(Debug, Clone, Default)]
pub struct Trace(Arc<Inner>);

#[derive(Debug, Default)]
struct Inner {
    lines: Mutex<Vec<String>>,
    /// Names of the hosts that run, by span, and which of them is inside.
    hosts: Mutex<Vec<String>>,
    inside: Mutex<Vec<u64>>,
}

impl Trace {
    pub fn lines(&self) -> Vec<String> {
        std::mem::take(&mut self.0.lines.lock())
    }

    fn push(&self, line: &str) {
        let inside = self.0.inside.lock().last().copied();
        let hosts = self.0.hosts.lock();
        let host = inside.and_then(|id| hosts.get(usize::try_from(id).ok()? - 1));
        let host = host.map_or("-", String::as_str);
        let now = net::machine::simulator().map_or(0, |simulator| simulator.elapsed().as_millis());
        self.0.lines.lock().push(format!("{now:>7} {host:<17} {line}"));
    }
}

impl Subscriber for Trace {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        let crate_name = metadata.target().split(':').next().unwrap_or_default();
        match metadata.is_span() {
            true => crate_name == MACHINES,
            false => OURS.contains(&crate_name) && *metadata.level() <= Level::DEBUG,
        }
    }

    fn new_span(&self, span: &Attributes<'_>) -> Id {
        let mut name = Line::default();
        span.record(&mut name);
        let mut hosts = self.0.hosts.lock();
        let name = name.text.trim().trim_start_matches("name=").trim_matches('"').to_owned();
        let at = hosts.iter().position(|host| *host == name).unwrap_or(hosts.len());
        if at == hosts.len() {
            hosts.push(name);
        }
        Id::from_u64(at as u64 + 1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn event(&self, event: &Event<'_>) {
        let mut line = Line::default();
        event.record(&mut line);
        self.push(&format!("{}: {}", event.metadata().target(), line.text));
    }

    fn enter(&self, span: &Id) {
        self.0.inside.lock().push(span.into_u64());
    }

    fn exit(&self, _: &Id) {
        self.0.inside.lock().pop();
    }
}

/// An event's fields in one line.
#[derive(Default)]
struct Line {
    text: String,
}

impl Visit for Line {
    fn record_debug(&mut self, field: &Field, value: &dyn fmt::Debug) {
        // A `String` takes everything.
        let _ = match field.name() {
            "message" => write!(self.text, "{value:?} "),
            name => write!(self.text, "{name}={value:?} "),
        };
    }
}
