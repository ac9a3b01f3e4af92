//! The game's checks of a new version of data tables or live settings against its records. A plug-in can add one
//! without the feature `data`, and it then never runs.

use std::pin::Pin;
use std::sync::{Arc, Weak};

use node::lock::Mutex;

use super::setup::Setup;
use crate::shared::error::Result;

type Problems = Pin<Box<dyn Future<Output = Result<Vec<String>>> + Send>>;
type Check = dyn Fn() -> Problems + Send + Sync;

/// The checks are weak, because one may hold the provider's handles.
#[derive(Clone, Default)]
pub(crate) struct PublicationChecks(Arc<Mutex<Vec<Weak<Check>>>>);

impl Setup {
    /// Checks each publication of data tables or live settings until the returned value is dropped, so keep it in a
    /// module. `check` returns a line for each problem that it finds, and must not write records.
    ///
    /// It runs on the publishing provider, and `Live::current` gives it the new version. A problem refuses the version,
    /// unless the check also finds it in the current one. For a rollback it is a harm, which an operator can
    /// accept. `publish_at_start` is not checked.
    ///
    /// ```
    /// use linkstead::prelude::*;
    ///
    /// struct Quests(Box<dyn Send + Sync>);
    ///
    /// #[module(id = 1)]
    /// impl Quests {}
    ///
    /// async fn deleted_quests_in_progress() -> Result<Vec<String>> {
    ///     Ok(Vec::new())
    /// }
    ///
    /// linkstead::provider("game").module(|setup| Ok(Quests(setup.check_publications(deleted_quests_in_progress)?)));
    /// ```
    ///
    /// # Errors
    ///
    /// Fails only as [`shared`](Self::shared) does.
    pub fn check_publications<F>(
        &self,
        check: impl Fn() -> F + Send + Sync + 'static,
    ) -> Result<Box<dyn Send + Sync>>
    where
        F: Future<Output = Result<Vec<String>>> + Send + 'static,
    {
        let check: Arc<Check> = Arc::new(move || Box::pin(check()));
        PublicationChecks::open(self)?.0.lock().push(Arc::downgrade(&check));
        Ok(Box::new(check))
    }
}

impl PublicationChecks {
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| Ok(Self::default()))
    }

    #[cfg(feature = "data")]
    pub async fn problems(&self) -> Result<std::collections::BTreeSet<String>> {
        let checks: Vec<_> = self.0.lock().iter().filter_map(Weak::upgrade).collect();
        let mut problems = std::collections::BTreeSet::new();
        for check in checks {
            problems.extend(check().await?);
        }
        Ok(problems)
    }
}
