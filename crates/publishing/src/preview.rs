//! Runs the game's checks of a version that is not yet current.

use std::any::{Any, TypeId};
use std::collections::BTreeSet;
use std::sync::Arc;

use crate::error::{Result, refused};
use crate::in_background;
use crate::subject::{Loaded, Subject};
use crate::votes::Withdrawn;

/// The problems that a refusal lists.
const LISTED_MAX: usize = 10;

tokio::task_local! {
    /// The `Data` or the settings that a check sees in place of the current ones.
    static PREVIEW: Arc<dyn Any + Send + Sync>;
}

/// Whether a publication needs the consent of the game's checks.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Checks {
    Run,
    /// Records must not prevent a start.
    Skip,
}

/// Returns the version that this task is checking, if it has this type.
pub fn previewed<T: Send + Sync + 'static>() -> Option<Arc<T>> {
    previewed_of(TypeId::of::<T>())?.downcast().ok()
}

pub(crate) fn previewed_of(value_type: TypeId) -> Option<Arc<dyn Any + Send + Sync>> {
    PREVIEW.try_with(Arc::clone).ok().filter(|value| (**value).type_id() == value_type)
}

impl Subject {
    /// Runs `work` as if this provider's folder were released. Returns `None` unless folders are released.
    ///
    /// # Errors
    ///
    /// Fails if the folder has errors.
    pub async fn preview_folder<T>(self: &Arc<Self>, work: impl Future<Output = T>) -> Result<Option<T>> {
        if !self.releases_folder() {
            return Ok(None);
        }
        let Some(folder) = self.folder().await? else { return Ok(None) };

        let merge = async || {
            let releases = self.transact(|tx| self.read_releases(tx)).await?;
            self.merge(&self.propose_folder(&folder, &releases).await?.proposal).await
        };
        let bundle = self.persist("compare the folder", merge).await?.bundle;
        let subject = self.clone();
        let loaded = in_background(move || subject.check(bundle)).await?;
        Ok(Some(PREVIEW.scope(loaded.value, work).await))
    }

    /// Refuses and withdraws a version in which the game's checks find a new problem.
    pub(crate) async fn preview(self: &Arc<Self>, hash: &str) -> Result<()> {
        let problems = self.new_problems(&*self.load(hash).await?).await?;
        if problems.is_empty() {
            return Ok(());
        }

        let mut listed: Vec<_> = problems.iter().take(LISTED_MAX).cloned().collect();
        if problems.len() > LISTED_MAX {
            listed.push(format!("and {} more", problems.len() - LISTED_MAX));
        }
        let why = format!("nothing was published, because the game refuses it: {}", listed.join("; "));
        self.withdraw(hash, Withdrawn::Checks(&why)).await?;
        Err(refused(why))
    }

    /// Returns the problems that the game's checks find in a version, and not in the current one.
    pub(crate) async fn new_problems(&self, version: &Loaded) -> Result<BTreeSet<String>> {
        let problems = PREVIEW.scope(version.value.clone(), self.provider.game.problems()).await?;
        if problems.is_empty() {
            return Ok(problems);
        }
        Ok(&problems - &self.provider.game.problems().await?)
    }
}
