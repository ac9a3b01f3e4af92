//! The methods of [`Db`] for a provider without its storage, and for the healthy ones that assist it. The provider
//! exchanges their requests and results.

use base::NodeId;
use storage::Backend;

use super::Db;
use crate::cache::unseen;
use crate::error::Error;
use crate::flush::cancellation::Cancellation;
use crate::flush::open::Refusal;

#[doc(hidden)]
impl Db {
    /// Returns whether the storage rejects writes or does not respond.
    pub fn lacks_storage(&self) -> bool {
        self.shared.work.failing().is_some()
    }

    /// While this is set, a transaction fails at once if it writes a stored record, or would show an unseen commit.
    pub fn refuse_commits(&self, refuses: bool) {
        self.shared.cache.pipeline.open.set_refusal(Refusal::WithoutStorage, refuses);
    }

    /// Returns a request that any provider with this storage can [perform](Self::assist). Its success shows that the
    /// outage is not general.
    pub fn probe_request(&self, unique: u64) -> String {
        format!("{}probe{unique}", self.request_prefix())
    }

    /// Drops the unwritten commits that no caller has seen. If it returns a request, that happens only after another
    /// provider has [performed](Self::assist) it, or after the storage is back.
    pub fn drop_unseen(&self) -> Option<String> {
        let cancellation = self.shared.cache.drop_unseen()?;
        Some(format!("{}{cancellation}", self.request_prefix()))
    }

    /// Performs a request of the provider `node`. Returns `None` if it is unknown or for another storage.
    ///
    /// # Errors
    ///
    /// Fails if the storage does. The call can be repeated.
    pub async fn assist(&self, node: &NodeId, request: &str) -> Result<Option<bool>, Error> {
        let backend = self.shared.table_jobs.backend.upgrade().ok_or(Error::Stopping)?;
        let Some(request) = request.strip_prefix(&self.request_prefix()) else { return Ok(None) };
        if request.starts_with("probe") {
            backend.schema().await?;
            return Ok(Some(true));
        }

        let Some(cancellation) = Cancellation::parse(request) else { return Ok(None) };
        Ok(Some(unseen::cancel(&*backend, node, cancellation).await?))
    }

    /// Accepts another provider's result of a request.
    pub fn accept_assistance(&self, request: &str, result: bool) {
        if let Some(cancellation) = request.strip_prefix(&self.request_prefix()).and_then(Cancellation::parse)
        {
            self.shared.cache.cancelled(cancellation, result);
        }
    }

    fn request_prefix(&self) -> String {
        let id = self.shared.table_jobs.backend.upgrade().and_then(|backend| Backend::id(&*backend));
        format!("{:x}/", id.map_or(0, |id| id.0))
    }
}
