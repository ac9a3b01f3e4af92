//! Cluster-wide unique ids, allocated in blocks.

use std::ops::Range;
use std::time::Duration;

use base::Retry;
use wire::code;
use wire::directory as msg;

use super::Directory;
use super::pending::PendingRequests;

/// The reason an allocation failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum IdsError {
    /// There is no session with a service manager, or too many requests are pending.
    #[error("failed to allocate ids: the service manager is unavailable; try again shortly")]
    NotNow,
    /// A block may have been allocated and lost, which only leaves a gap.
    #[error("failed to allocate ids: the request timed out; try again")]
    Unknown,
    /// The request is invalid, or the service manager has no durable store.
    #[error("failed to allocate ids: {name}: {text}")]
    Refused { name: &'static str, text: String },
}

impl IdsError {
    pub fn retry(&self) -> Retry {
        match self {
            Self::NotNow => code::BUSY.retry,
            Self::Unknown => Retry::Now,
            Self::Refused { .. } => Retry::Never,
        }
    }
}

#[derive(Debug)]
pub(super) struct IdsRequest {
    name: String,
    count: u32,
}

pub(super) type Ids = PendingRequests<IdsRequest, Result<u64, IdsError>>;

impl Ids {
    pub fn next_message(&mut self) -> Option<msg::AllocateIds> {
        let (seq, wanted) = self.next()?;
        Some(msg::AllocateIds { seq, name: wanted.name.clone(), count: wanted.count })
    }

    pub fn take(&mut self, answer: msg::AllocatedIds) {
        let Some((_, sender)) = self.answered(answer.seq) else { return };
        let given = match answer.code {
            0 => Ok(answer.first),
            number => {
                let name = super::session::code_name(number);
                Err(IdsError::Refused { name, text: answer.text })
            }
        };
        // If the caller has timed out, the block is lost.
        let _ = sender.send(given);
    }
}

impl Directory {
    /// Allocates `count` (1 to 1,000,000) consecutive numbers that were never allocated under `name`. Numbers
    /// start at 1 and may have gaps. Use it for things that have no table. Waits at most `patience` for the
    /// reply.
    ///
    /// # Errors
    ///
    /// [`IdsError::Refused`] also if the service manager has no durable store (`service_manager.store`).
    pub async fn allocate_ids(
        &self,
        name: &str,
        count: u32,
        patience: Duration,
    ) -> Result<Range<u64>, IdsError> {
        let pending = self.shared.ids.lock().ask(IdsRequest { name: name.to_owned(), count });
        let answer = pending.map_err(|_| IdsError::NotNow)?;
        self.shared.changed.notify_one();
        let first = match tokio::time::timeout(patience, answer).await {
            Ok(Ok(first)) => first?,
            Ok(Err(_)) | Err(_) => return Err(IdsError::Unknown),
        };
        Ok(first..first + u64::from(count))
    }
}
