//! Serves `linkstead match`. The calls arrive like those of an operable service, but need no mesh.

use arena::Refusal;
use arena::host::Host;
use node::admin::{Call, CallFailure};
use serde::Deserialize;
use serde_json::Value;
use wire::code;

use super::Matches;

/// The service name of these calls.
pub(crate) const SERVICE: &str = "_matches";
/// The most matches of one type that `list` returns.
const LISTED_MAX: usize = 10_000;

/// The arguments of all methods.
#[derive(Default, Deserialize)]
#[serde(default)]
struct Arguments {
    id: u64,
    /// The successor of `handover`; empty for any.
    to: String,
    limit: Option<usize>,
    /// `status` restarts the tick statistics.
    reset: bool,
}

impl Matches {
    /// Returns `matches` for `/status`.
    pub fn status(&self, reset: bool) -> Value {
        self.hosts().iter().map(|host| host.status(reset)).collect()
    }

    pub async fn operate(&self, call: &Call) -> Result<String, CallFailure> {
        let failure = |code, text| CallFailure { code, text };
        let arguments = serde_json::from_str::<Option<Arguments>>(&call.json);
        let arguments = arguments.map_err(|error| failure(code::DECODE_ERROR.number, error.to_string()))?;
        let performing = Box::pin(self.perform(&call.method, arguments.unwrap_or_default()));
        match tokio::time::timeout(call.timeout, performing).await {
            Ok(Ok(Some(value))) => Ok(value.to_string()),
            Ok(Ok(None)) => Err(failure(
                code::METHOD_NOT_FOUND.number,
                format!("matches have no method {:?}", call.method),
            )),
            Ok(Err(error)) => Err(failure(
                error.refusal().map_or(code::UNAVAILABLE.number, |it| it as i32),
                error.to_string(),
            )),
            Err(_) => Err(failure(code::TIMEOUT.number, format!("timed out after {:?}", call.timeout))),
        }
    }

    async fn perform(
        &self,
        method: &str,
        Arguments { id, to, limit, reset }: Arguments,
    ) -> Result<Option<Value>, arena::Error> {
        Ok(Some(match method {
            "status" => self.status(reset),
            "list" => {
                let mut types = Vec::new();
                for host in self.hosts() {
                    types.push(host.list(limit.unwrap_or(LISTED_MAX).min(LISTED_MAX)).await?);
                }
                types.into()
            }
            "show" => self.host_of(id).await?.show(id).await?,
            "handover" => self.host_of(id).await?.hand_over(id, &to).await?,
            "replay" => self.host_of(id).await?.replay(id).await?,
            _ => return Ok(None),
        }))
    }

    /// Returns the host of a match's type. Ids are unique across the types of a storage.
    pub async fn host_of(&self, id: u64) -> Result<&Host, arena::Error> {
        for host in self.hosts() {
            if host.has(id).await? {
                return Ok(host);
            }
        }
        Err(Refusal::NoMatch.into())
    }
}
