//! Match types in Rust that a game no longer starts. A provider hosts one only if the storage has open matches of it.

use arena::{Hooks, Match};
use tables::Backend;
use tokio_util::sync::CancellationToken;

use crate::records;
use crate::runtime::startup::start::Builder;
use crate::shared::start_error::StartError;

pub(crate) struct RetiredType {
    module: i32,
    add: fn(Builder) -> Builder,
}

impl Builder {
    /// Adds a match type without hooks and queues, if it has open matches at the start and the game does not add it.
    #[doc(hidden)]
    pub fn retired_matches<M: Match>(mut self) -> Self {
        let add = |builder: Self| builder.matches(|_| Ok(Hooks::<M>::new()));
        self.program.retired_types.push(RetiredType { module: M::MODULE, add });
        self
    }

    /// Waits for the storage, as the registration of the tables does.
    pub(crate) async fn add_retired_types(
        mut self,
        storage: &dyn Backend,
        cancel: &CancellationToken,
    ) -> Result<Self, StartError> {
        let known: Vec<_> = self.modules.iter().map(|module| module.id).collect();
        let mut has_warned = false;
        let open = loop {
            let reading = cancel.run_until_cancelled(arena::host::data_of_other_types(storage, &known));
            match reading.await.ok_or(StartError::Stopped)? {
                Ok(open) => break open,
                Err(error) if !has_warned => {
                    tracing::warn!(%error, "failed to look for open matches; retrying")
                }
                Err(_) => {}
            }
            has_warned = true;
            tokio::time::sleep(records::RETRY_DELAY).await;
        };

        for retired in std::mem::take(&mut self.program.retired_types) {
            if open.contains_key(&retired.module) {
                self = (retired.add)(self);
            }
        }
        Ok(self)
    }
}
