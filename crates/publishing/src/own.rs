//! The versions that a provider publishes by itself: the first one, and in development each start's and each save's.

use std::sync::Arc;

use game_data::{Bundle, ReadCode};
use release::Cause;
use tables::Tx;

use crate::declarations::Content;
use crate::error::Result;
use crate::files::FilesConfig;
use crate::folder::Folder;
use crate::follow::LOG_TARGET;
use crate::indexes::INDEX_WAIT;
use crate::preview::Checks;
use crate::proposal::{Merged, Proposal};
use crate::provider::Conflicts;
use crate::publish::{Planned, overtaken};
use crate::records::Publication;
use crate::settings::Overrides;
use crate::subject::Subject;

const WARNINGS_LOGGED_MAX: usize = 20;

impl Subject {
    /// Returns the current hash. A cluster without one gets this provider's files.
    pub(crate) async fn first_version(self: &Arc<Self>, publishes: bool) -> Result<String> {
        match self.transact(|tx| Ok(self.heads.get(tx, &self.name)?)).await? {
            Some(head) if publishes && self.is_replaced_at_start(&head.hash).await => {
                let (own, folder) = self.upload_own("at the start", |code| code.read()).await?;
                if let Content::Tables(files) = &self.content
                    && !files.is_bundle(&FilesConfig::of(&self.provider.settings))
                {
                    self.check_omitted(&own.hash).await?;
                }
                self.publish_own(own, folder, Checks::Skip).await
            }
            Some(head) => Ok(head.hash.clone()),
            None => {
                let (first, folder) =
                    self.upload_own("the first version", |code| code.read_started()).await?;
                let _ = self.folder.set(Ok(folder.clone()));
                self.prepare(&self.load(&first.hash).await?, Conflicts::Refuse, 0).await?;

                let commit = |tx: &mut Tx| match self.heads.get(tx, &self.name)? {
                    Some(head) => Ok(head.hash.clone()),
                    None => {
                        let outcome = self.make_current(tx, &first)?;
                        self.note_published(tx, folder.as_deref(), outcome.number)?;
                        Ok(outcome.hash)
                    }
                };
                self.transact(commit).await
            }
        }
    }

    /// The overrides of settings stay as long as this build accepts them.
    async fn is_replaced_at_start(self: &Arc<Self>, hash: &str) -> bool {
        matches!(self.content, Content::Tables(_))
            || self.load(hash).await.is_err_and(|error| error.is_permanent())
    }

    /// Returns the publication of this provider's files or default settings, and the folder if it has files.
    pub(crate) async fn upload_own(
        &self,
        note: &str,
        code: ReadCode,
    ) -> Result<(Publication, Option<Arc<Folder>>)> {
        let (bundle, folder): (Bundle, _) = match &self.content {
            Content::Tables(_) => {
                let folder = self.read_folder(code).await?;
                folder.log_warnings();
                (folder.bundle.clone(), Some(Arc::new(folder)))
            }
            Content::Settings(section) => (section.pack(&Overrides::new())?, None),
        };

        self.upload(&bundle, &self.node()).await?;
        Ok((Publication { hash: bundle.hash().to_owned(), ..self.own_publication(note) }, folder))
    }

    pub(crate) fn own_publication(&self, note: &str) -> Publication {
        Publication { by: self.node(), note: note.to_owned(), ..Publication::default() }
    }

    /// Replaces the whole version, and returns its hash. A developer needs no consent, and so only the log has the plan's
    /// findings.
    pub(crate) async fn publish_own(
        self: &Arc<Self>,
        own: Publication,
        folder: Option<Arc<Folder>>,
        checks: Checks,
    ) -> Result<String> {
        let live = self.forecast(0).await?;
        let source = self.loaded_or_downloaded(&own.hash).await?;
        let parts = self.parts_of(&source).await?;
        let changes = release::between(&live.parts, &parts);
        let proposal = Proposal::new(source.clone(), changes, Cause::Publication);

        // The bundle stays whole, because equal rows may have other empty columns, which this build may need.
        let merged = Merged { before: live, bundle: source, parts };
        let plan = self.plan(&proposal, &merged).await?;
        let planned = Planned { merged, plan };

        if own.hash != planned.merged.before.catalog.current() {
            self.agree(&own.hash).await?;
            if checks == Checks::Run {
                self.check_omitted(&own.hash).await?;
                self.await_indexes(&own.hash, INDEX_WAIT).await?;
                self.preview(&own.hash).await?;
            }
        }

        let commit = |tx: &mut Tx| {
            if self.is_overtaken(tx, &planned)? {
                return Err(overtaken());
            }
            if checks == Checks::Run {
                self.check_indexes(tx, &own.hash)?;
            }
            let outcome = self.commit(tx, &proposal, &planned, &own)?;
            self.note_published(tx, folder.as_deref(), outcome.number)?;
            Ok(outcome.hash)
        };
        let hash = self.transact(commit).await?;

        for why in planned.plan.refusals.iter().take(WARNINGS_LOGGED_MAX) {
            tracing::warn!(target: LOG_TARGET, "a release of this change would be refused: {why}");
        }
        for harm in planned.plan.harms.iter().take(WARNINGS_LOGGED_MAX) {
            tracing::warn!(target: LOG_TARGET, "a release of this change would need consent: {}", harm.text);
        }
        Ok(hash)
    }

    fn note_published(&self, tx: &mut Tx, folder: Option<&Folder>, version: u64) -> Result<()> {
        let Some(folder) = folder else { return Ok(()) };
        let releases = self.releases.get_or_default(tx, &self.name)?;
        releases.replace_folder(folder.bundle.hash(), &folder.parts, version);
        releases.accepted.clone_from(&self.provider.accepted);
        Ok(())
    }
}
