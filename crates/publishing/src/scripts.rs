//! The rules for a bundle with code: a designer's tables keep the current code, and new code must fit the declarations
//! of every provider.

use std::sync::Arc;

use game_data::{CODE_TABLE, Data};
use tables::jobs::{JobKind, JobState};

use crate::declarations::{Content, Declarations};
use crate::error::{Result, invalid, refused};
use crate::in_background;
use crate::subject::{Loaded, Subject};
use crate::warnings::Reader;

impl Subject {
    /// Stores the tables of a stored bundle with the current code, and returns the hash of the result.
    pub(crate) async fn keep_code(&self, hash: &str, by: &str) -> Result<String> {
        let tables = self.download(hash).await?;
        let current = self.download(self.read_catalog().await?.current()).await?;
        let base = current.hash().to_owned();
        let Some(bundle) = in_background(move || tables.with_code_of(&current).map_err(invalid)).await?
        else {
            return Ok(hash.to_owned());
        };

        self.upload(&bundle, by).await?;
        self.note_kept(bundle.hash(), &[CODE_TABLE.to_owned()], &base).await?;
        Ok(bundle.hash().to_owned())
    }

    /// Returns the bundle for a scheduled publication of tables. A folder may have been released since its upload, whose
    /// code it must not undo.
    pub(crate) async fn with_released_code(&self, hash: &str) -> Result<String> {
        let stored = self.read_catalog().await?.bundle(hash)?.clone();
        if !self.releases_folder() || !stored.kept.iter().any(|table| table == CODE_TABLE) {
            return Ok(stored.hash);
        }

        let hash = self.keep_code(hash, &stored.by).await?;
        self.note_kept(&hash, &stored.kept, &stored.kept_from).await.map(|()| hash)
    }

    /// Fails if new code declares something that this process lacks, or does not fit its tables. An earlier version
    /// only has to run, so that a changed queue does not prevent a rollback.
    pub(crate) async fn check_code(self: &Arc<Self>, proposed: &Loaded) -> Result<()> {
        let (Content::Tables(files), Some(data)) = (&self.content, proposed.data()) else { return Ok(()) };
        let is_earlier =
            self.read_catalog().await?.versions.iter().any(|it| it.hash == proposed.bundle.hash());
        if let Some(misfit) = proposed.misfit.as_ref().filter(|_| !is_earlier) {
            return Err(refused(format_args!(
                "its tables do not fit its code; publish both with `data publish --code`:\n{misfit}"
            )));
        }

        let mut lacking = if is_earlier { files.schema.needs(data) } else { files.schema.lacks(data) };
        let removed = self
            .indexes(data)?
            .into_iter()
            .filter(|(_, it)| matches!(it, JobState::Removing | JobState::Removed));
        lacking.extend(removed.map(|(name, _)| name));
        if lacking.is_empty() || self.current_code().await?.as_deref() == data.code_hash() {
            return Ok(());
        }

        let is_released = Declarations::of(&self.provider.settings).releases_folder;
        Err(refused(format_args!(
            "its code changes declarations ({}); restart the providers with this code, {}",
            lacking.join(", "),
            if is_released { "which releases it" } else { "and then publish it" }
        )))
    }

    /// Returns the declaration and the state of each index of a version's code that this process has.
    pub(crate) fn indexes(&self, data: &Data) -> Result<Vec<(String, JobState)>> {
        let declared = self.files()?.schema.declarations(data);
        let jobs = self.provider.db.jobs().into_iter().filter(|job| job.kind == JobKind::Index);
        let named = jobs.map(|job| (format!("index {}.{}", job.table, job.name), job.state));
        Ok(named.filter(|(name, _)| declared.contains_key(name)).collect())
    }

    /// Makes the gateways avoid this provider while it cannot serve the current version. Returns the cause.
    pub(crate) fn note_outdated(&self, current: &Result<Arc<Loaded>>) -> Option<String> {
        let schema = &self.files().ok()?.schema;
        let why = match current.as_ref().map(|it| it.data().map(|data| schema.needs(data))) {
            Ok(Some(needed)) if !needed.is_empty() => {
                Some(format!("the published code needs other declarations ({})", needed.join(", ")))
            }
            Ok(_) => None,
            Err(_) => Some("this build refuses the current version of the tables".to_owned()),
        };
        self.provider.game.set_outdated(why.clone());
        why
    }

    /// Returns the warnings that the approver of a change of the code sees.
    pub(crate) async fn code_warnings(
        self: &Arc<Self>,
        proposed: &Loaded,
        reader: Reader,
    ) -> Result<Vec<String>> {
        let Some(data) = proposed.data() else { return Ok(Vec::new()) };
        let change = match (self.current_code().await?, data.code_hash()) {
            (current, proposed) if current.as_deref() == proposed => return Ok(Vec::new()),
            (_, Some(_)) if reader == Reader::Log => return Ok(Vec::new()),
            (_, Some(hash)) => format!("this version changes the game's code, to {hash}"),
            (_, None) => "this version has no code, so every request to a script will fail".to_owned(),
        };

        let lacking = self.files()?.schema.lacks(data).join(", ");
        let staying =
            format!("these declarations change only when the providers restart with this code: {lacking}");
        Ok([change].into_iter().chain((!lacking.is_empty()).then_some(staying)).collect())
    }

    async fn current_code(self: &Arc<Self>) -> Result<Option<String>> {
        let current = self.load_if_accepted(self.read_catalog().await?.current()).await?;
        Ok(current.and_then(|it| Some(it.value.downcast_ref::<Data>()?.code_hash()?.to_owned())))
    }
}
