//! A bot's steps in matches and zones. The clients themselves are in [`arena`](crate::arena).

use base::ModuleId;

use super::{Bot, Failure};
use crate::arena::{MatchError, Refusal};
use crate::{Error, ErrorCode};

/// The module in a refusal's code. [`Error::is`] needs one, and a [`MatchError`] does not have the match's.
const REFUSAL_MODULE: i32 = *ModuleId::BUILT_IN.end();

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
        self.timed(name, call).await.map_err(|error| match request_error(&error) {
            Some(cause) => {
                // The conversion loses details, such as the reason why the player is in no zone.
                tracing::info!(target: "client", index = self.index, step = name, %error, "a bot's step failed");
                self.failed(name, cause)
            }
            None => Failure::Check(format!("{name}: {error}")),
        })
    }
}

/// Returns `None` for a wrong result.
fn request_error(error: &MatchError) -> Option<Error> {
    match error {
        MatchError::Client(error) => Some(error.clone()),
        MatchError::Unreachable { after, .. } => Some(Error::Timeout(*after)),
        MatchError::Refused(refusal) => Some(refused(*refusal)),
        MatchError::Ended { .. } => Some(refused(Refusal::Ended)),
        // No reply has this error, so it has no code.
        MatchError::NoZone(_) => Some(Error::Refused { code: 0, name: "NO_ZONE" }),
        _ => None,
    }
}

fn refused(refusal: Refusal) -> Error {
    let described = refusal.describe();
    Error::Refused { code: i64::from(REFUSAL_MODULE) << 32 | i64::from(described.code), name: described.name }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lost_inputs_are_a_wrong_result() {
        assert!(request_error(&MatchError::InputsLost).is_none());
    }

    #[test]
    fn refusal_can_be_matched() {
        let error = request_error(&MatchError::Refused(Refusal::NoMatch)).unwrap();
        assert!(error.is(Refusal::NoMatch) && !error.is(Refusal::Ended));
    }
}
