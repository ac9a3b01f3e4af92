//! The lines of a script's `console`.

use std::sync::LazyLock;

use linkstead::Error;
use linkstead::crates::net::admission::LogLimiter;

use crate::program::cause_of;

/// Further lines of one call are dropped.
const LINES_MAX: usize = 100;
const LINE_CHARS_MAX: usize = 4_000;

/// Logs why the rules of a match have failed on an input. A client can cause a decoding error at will.
pub(crate) fn rejected_input(game: &str, error: &Error) {
    let is_malformed =
        matches!(error, Error::Framework { code, .. } if **code == linkstead::code::DECODE_ERROR);
    failed_input(game, (!is_malformed).then(|| cause_of(error.clone())).as_deref());
}

/// Counts such an input, and logs its cause if it has one.
pub(crate) fn failed_input(game: &str, cause: Option<&str>) {
    metrics::counter!("linkstead_script_failed_inputs_total").increment(1);
    if let Some(error) = cause {
        tracing::error!(game, error, "failed to apply an input; rejecting it with INPUT_INVALID");
    }
}

/// Logs that code of 1859de7 has named an asset or a board that the game lacks. A client may choose that name.
pub(crate) fn unknown_name(function: &str, error: &Error) {
    static LIMITER: LazyLock<LogLimiter> = LazyLock::new(LogLimiter::default);
    if let Some(suppressed) = LIMITER.turn() {
        let error = cause_of(error.clone());
        tracing::warn!(
            function,
            error,
            suppressed,
            "a script has passed an unknown name to the kit; check its spelling"
        );
    }
}

/// Logs that a call has cost its VM.
pub(crate) fn assigned_variable(function: &str, variable: &str) {
    static LIMITER: LazyLock<LogLimiter> = LazyLock::new(LogLimiter::default);
    if let Some(suppressed) = LIMITER.turn() {
        tracing::warn!(
            function,
            variable,
            suppressed,
            "a script has assigned a variable of a file's top level; its value is lost, and each such call is slow; keep \
             state in records"
        );
    }
}

/// The lines of one call, each with its level.
#[derive(Clone, Default)]
pub(crate) struct Lines(Vec<(String, String)>);

impl Lines {
    pub fn add(&mut self, level: String, text: &str) {
        if self.0.len() < LINES_MAX {
            self.0.push((level, format!("{text:.LINE_CHARS_MAX$}")));
        } else {
            metrics::counter!("linkstead_script_log_lines_dropped_total").increment(1);
        }
    }

    /// The provider's own warning is limited to a few per minute, which is too few during development.
    pub fn add_mistake(&mut self, text: &str) {
        self.0.push(("info".to_owned(), format!("failed: {text}")));
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn write(&mut self, function: &str) {
        self.0.drain(..).for_each(|(level, text)| write_line(function, &level, &text));
    }
}

/// A player's line break must not begin a line of the log, so the text is a field.
pub(crate) fn write_line(function: &str, level: &str, text: &str) {
    match level {
        "debug" => tracing::debug!(function, text),
        "warn" => tracing::warn!(function, text),
        "error" => tracing::error!(function, text),
        _ => tracing::info!(function, text),
    }
}
