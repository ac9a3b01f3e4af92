//! Logs the lines and the errors of a room's rules, with their places in the TypeScript files.

use std::collections::BTreeMap;
use std::sync::LazyLock;

use bytes::Bytes;
use linkstead::arena::Refusal;
use linkstead::crates::net::admission::LogLimiter;
use linkstead::raw::RemoteError;

use super::protocol::{Failure, InputResult, Refused, Reply};
use crate::log;
use crate::program::Program;

pub(super) struct Reports<'a> {
    /// The match type.
    pub name: &'a str,
    pub program: &'a Program,
}

impl Reports<'_> {
    pub fn describe(&self, Failure { rule, text, stack }: &Failure) -> String {
        let place = self.program.source.map.describe(stack);
        match rule.is_empty() {
            true => format!("{}: {text}{place}", self.name),
            false => format!("{}.{rule}: {text}{place}", self.name),
        }
    }

    /// Logs a reply's lines and mistakes. It fails if the room cannot go on, as after a mistake in a test.
    pub fn write(&self, reply: &Reply, is_test: bool) -> Result<(), RemoteError> {
        static HANDLED: LazyLock<LogLimiter> = LazyLock::new(LogLimiter::default);
        static MISTAKES: LazyLock<LogLimiter> = LazyLock::new(LogLimiter::default);
        let turn =
            |limiter: &LogLimiter| if self.program.is_development() { Some(0) } else { limiter.turn() };

        for line in &reply.lines {
            log::write_line(&format!("{}.{}", self.name, line.rule), &line.level, &line.text);
        }
        for error in &reply.handled {
            if let Some(suppressed) = turn(&HANDLED) {
                let error = self.describe(error);
                tracing::warn!(error, suppressed, "a rule of a room has failed; `onError` has handled it");
            }
        }
        if let Some(failure) = reply.failure.as_ref().or(reply.mistakes.first().filter(|_| is_test)) {
            return Err(RemoteError::Rules(self.describe(failure)));
        }

        for mistake in &reply.mistakes {
            metrics::counter!("linkstead_script_room_mistakes_total").increment(1);
            if let Some(suppressed) = turn(&MISTAKES) {
                let mistake = self.describe(mistake);
                tracing::error!(mistake, suppressed, "the rules of a room have a mistake; the room goes on");
            }
        }
        Ok(())
    }

    /// Returns the reply or the code of an input. In development, it adds the cause of a failure to `explanations`.
    pub fn answer(
        &self,
        seat: u32,
        result: InputResult,
        explanations: &mut BTreeMap<u32, String>,
    ) -> Result<Bytes, i32> {
        let refused = result.refusal();
        match refused {
            Refused::No if result.code == 0 => return Ok(result.reply),
            Refused::No => return Err(result.code),
            Refused::Ended => return Err(Refusal::Ended as i32),
            Refused::Malformed | Refused::Failed => {}
        }

        let Failure { text, stack, .. } = result.error.unwrap_or_default();
        let cause = format!("{text}{}", self.program.source.map.describe(&stack));
        // A client can send a malformed input at will.
        log::failed_input(self.name, (refused == Refused::Failed).then_some(&cause));
        if self.program.is_development() {
            explanations.insert(seat, cause[..cause.floor_char_boundary(1_024)].to_owned());
        }
        Err(Refusal::InputInvalid as i32)
    }
}
