//! A bot's steps in matches and zones. The clients themselves are in [`arena`](crate::arena).

use super::{Bot, Failure};
use crate::arena::{MatchError, Refusal};
use crate::{Error, ErrorCode};

impl Bot {
    /// Times a call of a match or zone client as the step `name`.
    ///
    /// # Errors
    ///
    /// An outage, a refusal or the match's end is a failed request, which only ends the round of a simulation. Any
    /// other error, such as lost inputs, is a failed check.
    pub async fn match_step<T>(
        &mut self,
        name: &'static str,
        call: impl Future<Output = Result<T, MatchError>>,
    ) -> Result<T, Failure> {
        self.timed(name, call).await.map_err(|error| failure(name, error))
    }
}

fn failure(step: &'static str, error: MatchError) -> Failure {
    let error = match error {
        MatchError::Client(error) => error,
        MatchError::Unreachable { after, .. } => Error::Timeout(after),
        MatchError::Refused(refusal) => refused(refusal),
        MatchError::Ended { .. } => refused(Refusal::Ended),
        // No reply has this error, so it has no code.
        MatchError::NoZone(_) => Error::Refused { code: 0, name: "NO_ZONE" },
        error => return Failure::Check(format!("{step}: {error}")),
    };
    Failure::Request { step, error }
}

fn refused(refusal: Refusal) -> Error {
    let described = refusal.describe();
    Error::Refused { code: described.code.into(), name: described.name }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_inputs_fail_a_check_and_refusals_do_not() {
        assert!(failure("pull", MatchError::InputsLost).is_assertion());

        let refusal = failure("join", MatchError::Refused(Refusal::NoMatch));
        assert!(!refusal.is_assertion());
        assert_eq!(refusal.to_string(), "join: refused: NO_MATCH (9001)");
    }
}
