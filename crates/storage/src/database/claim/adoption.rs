//! Frees a database from its owner, which may be a `serve` that has not released its claim. That happens after a crash,
//! and in a copy that was made while it ran. The rules for other owners are in [`owner`].

use std::sync::Arc;

use tokio::time::sleep;

use super::record::Record;
use super::{Claim, ClaimError, Database, FORMAT_CLAIMED, POLL_INTERVAL, Request};
use crate::BackendError;
use crate::owner::{self, Adopter, OwnerError};

impl Database {
    /// Frees the database from its owner. It was opened for [`Purpose::Claim`](crate::Purpose::Claim). A claim that was
    /// not released must expire first.
    ///
    /// # Errors
    ///
    /// [`OwnerError::Running`] if the owner still uses it.
    pub async fn adopt(self: Arc<Self>, adopter: Adopter) -> Result<(), OwnerError> {
        let (version, record) = Record::read(&self).await?;
        let format = self.ask(|reply| Request::Format { reply }).await?;
        if record.holder.is_none() && format != FORMAT_CLAIMED {
            return owner::adopt(&*self, adopter).await;
        }

        let token = net::machine::random_number();
        let on_wait = |_: &str| {};
        let claim = tokio::select! {
            biased;
            holder = wait_for_renewal(&self, version, token) => {
                return Err(OwnerError::Running(format!("`serve`, {},", holder?)));
            }
            claim = Claim::try_take(&self, "`linkstead store adopt`", token, &on_wait) => claim.map_err(refusal)?,
        };

        // The claim keeps a standby out until the mark has changed.
        let adopted = owner::adopt(&*self, adopter).await;
        claim.release().await.map_err(refusal)?;
        adopted
    }
}

/// Returns the name of a holder that writes the claim after `version`, unless it has `own_token`.
async fn wait_for_renewal(database: &Database, version: u64, own_token: u64) -> Result<String, BackendError> {
    loop {
        sleep(POLL_INTERVAL).await;
        let (stored_version, record) = Record::read(database).await?;
        if stored_version != version
            && record.token != own_token
            && let Some(holder) = record.holder
        {
            return Ok(holder);
        }
    }
}

fn refusal(error: ClaimError) -> OwnerError {
    match error {
        ClaimError::Backend(error) => OwnerError::Backend(error),
        ClaimError::Owned(error) => error,
        ClaimError::InUse(_) | ClaimError::Lost(_) => OwnerError::Running("`serve`".to_owned()),
    }
}
