//! The part that every provider plays: it loads the current version before it serves, and votes on proposals.
//! In `dev` it also publishes the files when they are saved.

use std::sync::Arc;
use std::time::Duration;

use agent::protocol::truncated;
use game_data::modification_marks;
use node::task::Boxed;
use tables::Tx;
use tokio::task::JoinSet;

use crate::declarations::{Content, Declarations};
use crate::deploy::START_WAIT_MAX;
use crate::error::{Error, Result, refused};
use crate::files::{Files, FilesConfig};
use crate::operations::Subjects;
use crate::preview::Checks;
use crate::provider::Conflicts;
use crate::records::{Vote, Votes};
use crate::subject::{Loaded, Subject};
use crate::votes::REFUSAL_BYTES_MAX;

/// The target by which operators' filters select these log lines.
pub(crate) const LOG_TARGET: &str = "linkstead::runtime::data::follow";
const RETRY: Duration = Duration::from_millis(200);
/// About every ten seconds.
const FAILURES_PER_WARNING: u32 = 50;
const FILE_POLL: Duration = Duration::from_millis(200);
/// A programmer waits for a saved function.
const CODE_POLL: Duration = Duration::from_millis(50);
/// The files that one poll may list. With more, the pause grows.
const FILES_PER_POLL: usize = 500;
const WARNINGS_LOGGED_MAX: usize = 20;

impl Subjects {
    /// Returns the background tasks. Fails if this build refuses a current version.
    pub fn start(&self) -> Boxed<'_, Result<JoinSet<()>>> {
        Box::pin(self.start_all())
    }

    async fn start_all(&self) -> Result<JoinSet<()>> {
        let mut tasks = JoinSet::new();
        let Some(first) = self.all().first() else { return Ok(tasks) };

        let votes =
            self.all().iter().map(|it| Vote { subject: it.name.clone(), ..Vote::default() }).collect();
        let votes = Votes { votes };
        let register = |tx: &mut Tx| Ok(first.votes.put(tx, &first.node(), votes.clone())?);
        first.persist("register for publications", || first.transact(register)).await?;

        for subject in self.all() {
            tasks.spawn(subject.clone().vote_on_proposals());
            subject.start(&mut tasks).await?;
            tasks.spawn(subject.clone().follow_head());
            tasks.spawn(subject.clone().follow_schedule());
        }
        Ok(tasks)
    }
}

impl Subject {
    async fn start(self: &Arc<Self>, tasks: &mut JoinSet<()>) -> Result<()> {
        let settings = &self.provider.settings;
        let reloads = Declarations::of(settings).reloads_on_save;
        if let Content::Tables(files) = &self.content
            && reloads
            && self.provider.is_first
        {
            tasks.spawn(self.clone().publish_on_save(files));
        }

        if self.has_code() {
            self.guard_indexes();
        }

        let publishes = Declarations::of(settings).publishes_at_start(settings);
        self.persist("publish the first version", || self.first_version(publishes)).await?;
        let loaded = match self.persist("load the current version", || self.serve_current()).await {
            Ok(loaded) => loaded,
            Err(refusal) => self.replace_refused(&refusal).await?,
        };
        if self.has_code() {
            self.persist("host the matches of earlier versions", || self.host_earlier_matches()).await?;
            tasks.spawn(self.clone().drop_abandoned_versions());
        }
        if self.releases_folder() {
            tasks.spawn(self.clone().follow_release());
        }

        // Files that were just read have had their warnings, with their places.
        for warning in loaded.warnings.iter().take(WARNINGS_LOGGED_MAX).filter(|_| !publishes) {
            tracing::warn!(target: LOG_TARGET, "check the published data: {warning}");
        }
        Ok(())
    }

    /// Releases the folder before the game's hooks read the data, if that needs no operator. Otherwise the start fails.
    async fn replace_refused(self: &Arc<Self>, refusal: &Error) -> Result<Arc<Loaded>> {
        let mut remedy = "publish one that fits, or set game.data.publish_at_start".to_owned();
        if self.releases_folder() {
            if let Some(why) = self.release_at_start(START_WAIT_MAX).await {
                remedy = format!("publish its tables first, since its folder is not released ({why})");
            }
            if let Ok(loaded) = self.persist("load the current version", || self.serve_current()).await {
                return Ok(loaded);
            }
        }
        Err(refused(format_args!(
            "this build refuses the current version of {}; {remedy}: {refusal}",
            self.name
        )))
    }

    async fn vote_on_proposals(self: Arc<Self>) {
        let step = || async {
            let (catalog, watch) = self.provider.db.watch(|tx| self.catalog(tx)).await?;
            let catalog = catalog?;
            if !catalog.proposal.is_empty() {
                self.vote(catalog.round, &catalog.proposal).await?;
            }
            if let Some(withdrawal) = catalog.withdrawal() {
                self.drop_withdrawn(&withdrawal.hash).await?;
            }
            Ok(watch.invalidated().await)
        };
        while self.persist("check a new version", step).await.is_ok() {}
    }

    async fn vote(self: &Arc<Self>, round: u64, hash: &str) -> Result<()> {
        let checked = async {
            let version = self.load(hash).await?;
            let conflicts =
                if self.files().is_ok() { self.check_code(&version).await? } else { Conflicts::Skip };
            self.prepare(&version, conflicts, round).await
        };
        let refusal = match checked.await {
            Ok(()) => None,
            Err(error) => Some(
                error
                    .permanent_cause()
                    .map(|why| truncated(why, REFUSAL_BYTES_MAX).to_owned())
                    .ok_or(error)?,
            ),
        };

        let store = |tx: &mut Tx| {
            let votes = &mut self.votes.get_or_default(tx, &self.node())?.votes;
            votes.retain(|vote| vote.subject != self.name);
            votes.push(Vote { subject: self.name.clone(), round, refusal: refusal.clone() });
            Ok(())
        };
        self.transact(store).await
    }

    /// Keeps the head cached and its version active, so that no request waits for them.
    async fn follow_head(self: Arc<Self>) {
        let step = || async {
            let (head, watch) = self.provider.db.watch(|tx| self.heads.get(tx, &self.name)).await?;
            let hash = head?.unwrap_or_default().hash.clone();
            let before = std::mem::replace(&mut *self.followed.lock(), hash.clone());
            let is_change = before != hash && !before.is_empty();

            let loaded = self.serve_current().await;
            if self.files().is_ok() && loaded.as_ref().err().is_none_or(Error::is_permanent) {
                let why = loaded
                    .is_err()
                    .then(|| "this build refuses the current version of the tables".to_owned());
                self.provider.game.set_outdated(why);
            }

            match loaded {
                Ok(_) if !is_change => {}
                Ok(_) => {
                    tracing::info!(target: LOG_TARGET, subject = self.name, hash, "a new version is in use")
                }
                Err(error) if !error.is_permanent() => return Err(error),
                Err(error) => tracing::error!(
                    target: LOG_TARGET,
                    subject = self.name,
                    "failed to load the current version: {error}; requests that read it fail until it is rolled back"
                ),
            }
            Ok(watch.invalidated().await)
        };
        while self.persist("load the current version", step).await.is_ok() {}
    }

    /// Lists the files at once, so that a save during the start is not missed.
    fn publish_on_save(self: Arc<Self>, files: &Files) -> impl Future<Output = ()> + use<> {
        let path = files.path(&FilesConfig::of(&self.provider.settings));
        let schema = files.schema.clone();
        let pause = if schema.code_sources().is_empty() { FILE_POLL } else { CODE_POLL };
        // Each build may find other sources.
        let marks = move || {
            schema
                .code_sources()
                .iter()
                .chain([&path])
                .flat_map(|it| modification_marks(it))
                .collect::<Vec<_>>()
        };
        let mut published = marks();
        let mut seen = published.clone();

        async move {
            loop {
                tokio::time::sleep(pause.max(CODE_POLL * (seen.len() / FILES_PER_POLL) as u32)).await;
                // An editor saves in several steps, so the files must rest for one interval.
                if std::mem::replace(&mut seen, marks()) != seen || seen == published {
                    continue;
                }

                published.clone_from(&seen);
                if let Err(error) = self.persist("publish the saved files", || self.publish_saved()).await {
                    tracing::error!(
                        target: LOG_TARGET,
                        "failed to reload the data, so the last version stays: {error}"
                    );
                }
            }
        }
    }

    async fn publish_saved(self: &Arc<Self>) -> Result<()> {
        let (own, folder) = self.upload_own("a file was saved", |code| code.read()).await?;
        // A new process can give an ID to another match type. If it fails too, the watcher shows the cause.
        if let Some(request_restart) = Declarations::of(&self.provider.settings).request_restart
            && let Err(Error::Refused(_)) =
                self.prepare(&self.load(&own.hash).await?, Conflicts::Refuse, 0).await
        {
            request_restart();
            return Ok(());
        }
        self.publish_own(own, folder, Checks::Run).await.map(drop)
    }

    /// Repeats an operation until it succeeds or fails for good.
    pub(crate) async fn persist<T, F: Future<Output = Result<T>>>(
        &self,
        what: &str,
        operation: impl Fn() -> F,
    ) -> Result<T> {
        let mut failures = 0_u32;
        loop {
            match Box::pin(operation()).await {
                Err(error) if !error.is_permanent() => {
                    failures = failures.wrapping_add(1);
                    if failures % FAILURES_PER_WARNING == 3 {
                        tracing::warn!(
                            target: LOG_TARGET,
                            subject = self.name,
                            "failed to {what}: {error}; retrying"
                        );
                    }
                    tokio::time::sleep(RETRY).await;
                }
                result => return result,
            }
        }
    }
}
