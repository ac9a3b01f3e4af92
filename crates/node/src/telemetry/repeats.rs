//! The rate limit of warnings and errors. It applies to each call site separately, and reports how many
//! lines it suppressed.

use std::collections::HashMap;
use std::fmt::{self, Write};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tracing::callsite::Identifier;
use tracing::field::Field;
use tracing::{Event, Level, Subscriber};
use tracing_subscriber::layer::{Context, Layer};

/// Lines that one call site may log at once.
const BURST: u32 = 10;
/// Each interval reports the suppressed lines, or gives a quiet call site one line of its burst back.
pub(super) const INTERVAL: Duration = Duration::from_secs(10);
/// The target of the reports, which are exempt from the limit.
pub(super) const TARGET: &str = module_path!();

/// Lines suppressed since the process started.
pub(super) static SUPPRESSED: AtomicU64 = AtomicU64::new(0);

/// The call sites that have logged recently. The program's code bounds their number.
#[derive(Debug, Clone, Default)]
pub(super) struct RepeatLimit(Arc<Mutex<HashMap<Identifier, Site>>>);

#[derive(Debug, Default)]
struct Site {
    /// The used part of the burst.
    logged: u32,
    suppressed: u64,
    /// The level and text of the last suppressed line.
    last: Option<(Level, String)>,
}

impl RepeatLimit {
    /// Ends an interval, and logs one line for each call site that was limited in it.
    pub fn report(&self) {
        let mut reports = Vec::new();
        self.0.lock().retain(|_, site| {
            match site.last.take() {
                Some(last) => reports.push((std::mem::take(&mut site.suppressed), last)),
                None => site.logged = site.logged.saturating_sub(1),
            }
            site.logged > 0
        });
        for (suppressed, (level, last)) in reports {
            if level == Level::ERROR {
                tracing::error!(suppressed, "suppressed repeated errors; the last was {last}");
            } else {
                tracing::warn!(suppressed, "suppressed repeated warnings; the last was {last}");
            }
        }
    }
}

impl<S: Subscriber> Layer<S> for RepeatLimit {
    fn event_enabled(&self, event: &Event<'_>, _: Context<'_, S>) -> bool {
        let metadata = event.metadata();
        if *metadata.level() > Level::WARN || metadata.target() == TARGET {
            return true;
        }
        // The limit follows the real clock, and a replay must show every line.
        if net::machine::simulator().is_some() {
            return true;
        }

        {
            let mut sites = self.0.lock();
            let site = sites.entry(metadata.callsite()).or_default();
            if site.logged < BURST {
                site.logged += 1;
                return true;
            }
        }
        // Formatted without the lock, because a field's formatter may log.
        let mut text = format!("{}:", metadata.target());
        event.record(&mut |field: &Field, value: &dyn fmt::Debug| {
            let _ = match field.name() {
                "message" => write!(text, " {value:?}"),
                name => write!(text, " {name}={value:?}"),
            };
        });
        let mut sites = self.0.lock();
        let site = sites.entry(metadata.callsite()).or_default();
        site.suppressed += 1;
        site.last = Some((*metadata.level(), text));
        SUPPRESSED.fetch_add(1, Ordering::Relaxed);
        false
    }
}

/// Logs a warning that the limit does not apply to, for a call site that reports a finite list.
pub(crate) fn warn_unlimited(text: &dyn fmt::Display) {
    tracing::warn!("{text}");
}

#[cfg(test)]
mod tests {
    use tracing_subscriber::layer::SubscriberExt;

    use super::*;

    #[derive(Clone, Default)]
    struct Lines(Arc<Mutex<Vec<u8>>>);

    impl std::io::Write for Lines {
        fn write(&mut self, bytes: &[u8]) -> std::io::Result<usize> {
            self.0.lock().write(bytes)
        }

        fn flush(&mut self) -> std::io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn repeats_are_limited_per_call_site_and_reported() {
        let (limit, lines) = (RepeatLimit::default(), Lines::default());
        let writer = lines.clone();
        let format = tracing_subscriber::fmt().with_ansi(false).with_writer(move || writer.clone());
        let _default = tracing::subscriber::set_default(format.finish().with(limit.clone()));
        let take = || String::from_utf8(std::mem::take(&mut *lines.0.lock())).unwrap();
        let fail = |attempt: u32| tracing::error!(target: "disk", attempt, "failed to write");
        for attempt in 0..100 {
            fail(attempt);
            tracing::info!(target: "disk", "retrying");
        }
        tracing::warn!(target: "disk", "almost full");
        let text = take();
        let counts = ["failed to write", "retrying", "almost full"].map(|line| text.matches(line).count());
        assert_eq!(counts, [10, 100, 1]);
        limit.report();
        let text = take();
        assert!(text.contains("ERROR") && text.lines().count() == 1, "{text}");
        assert!(text.contains("disk: failed to write attempt=99 suppressed=90"), "{text}");
        // A quiet interval reports nothing and allows one more line.
        limit.report();
        (0..5).for_each(fail);
        assert_eq!(take().lines().count(), 1);
    }
}
