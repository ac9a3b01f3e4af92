//! Releases a provider's folder: the shell that carries out the actions of [`Deployment`].

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use agent::protocol::truncated;
use node::Clock;
use node::task::Boxed;
use release::labels;
use tables::Tx;
use tokio::time::Instant;
use wire::code;

use crate::declarations::Declarations;
use crate::deployment::{Action, Deployment, Event, PlannedStep, Progress};
use crate::error::{Error, Result, refused};
use crate::files::FilesConfig;
use crate::folder::{Folder, FolderProposal};
use crate::follow::LOG_TARGET;
use crate::publish::Planned;
use crate::records::{Deployed, Releases};
use crate::subject::Subject;

/// The note of a version that a release has made.
const DEPLOYED: &str = "a folder was deployed";
const POLL: Duration = Duration::from_secs(1);
/// A start waits this long for an index, which is enough for a small table.
const INDEX_WAIT: Duration = Duration::from_secs(2);
/// A folder that waits for an index repeats its vote after this long, so that the providers keep its version prepared.
const VOTE_INTERVAL: Duration = Duration::from_secs(30);
/// After this many temporary failures, a start goes on and leaves the release to the background.
const START_FAILURES_MAX: u32 = 3;
/// The longest delay of a start that cannot run without its release.
pub(crate) const START_WAIT_MAX: Duration = Duration::from_secs(300);
const WHY_BYTES_MAX: usize = 4_000;

/// The state that one provider keeps between its attempts.
struct Attempts {
    clock: Clock,
    /// `None` until the folder is read.
    deployment: Option<Deployment>,
    step: Option<FolderStep>,
    /// That on the planned step.
    last_vote: Option<Instant>,
    /// The refusal for duplicates. It stays, since each further build would refuse writes of the running code.
    duplicates: Option<String>,
    /// The bundle that awaits an operator.
    offered: String,
}

/// The planned release of the folder.
struct FolderStep {
    proposed: FolderProposal,
    planned: Planned,
    /// The hash of the folder that was released before.
    previous: String,
}

impl Attempts {
    fn new() -> Self {
        Self {
            clock: Clock::start(),
            deployment: None,
            step: None,
            last_vote: None,
            duplicates: None,
            offered: String::new(),
        }
    }
}

impl Subject {
    /// Releases the folder if nothing has to be waited for, or logs that it is not what runs. Call it when the start can no
    /// longer be refused, and before the first request. Returns why the folder is not released.
    pub fn finish_start(self: &Arc<Self>) -> Boxed<'_, Option<String>> {
        Box::pin(async move {
            let settings = &self.provider.settings;
            if Declarations::of(settings).publishes_at_start(settings) {
                return None;
            }

            let mut why = None;
            if self.releases_folder() {
                why = self.release_at_start(Duration::ZERO).await;
                self.has_started.notify_one();
            }
            if why.is_none()
                && let Err(error) = self.report_folder().await
            {
                tracing::warn!(target: LOG_TARGET, "failed to compare this provider's folder with what runs: {error}");
            }
            why
        })
    }

    /// Stores this provider's folder, and waits for `patience` at most while its release is delayed. Returns why it is
    /// not released.
    pub(crate) async fn release_at_start(self: &Arc<Self>, patience: Duration) -> Option<String> {
        if let Err(error) = self.persist("store this provider's folder", || self.join()).await {
            return Some(error.to_string());
        }

        let deadline = Instant::now() + patience;
        let mut attempts = Attempts::new();
        let mut failures = 0;
        loop {
            match self.attempt(&mut attempts, INDEX_WAIT).await {
                Ok(Progress::Released) => return None,
                Ok(Progress::Delayed(_)) if Instant::now() < deadline => {}
                Ok(Progress::Delayed(why) | Progress::Waits(why) | Progress::Refused(why)) => {
                    return Some(why);
                }
                Err(error) if failures == START_FAILURES_MAX => return Some(error.to_string()),
                Err(_) => failures += 1,
            }
            tokio::time::sleep(POLL).await;
        }
    }

    /// Repeats the attempt whenever its outcome may have changed.
    pub(crate) async fn follow_release(self: Arc<Self>) {
        self.has_started.notified().await;
        let attempts = tokio::sync::Mutex::new(Attempts::new());

        let step = || async {
            let read = |tx: &mut Tx| self.heads.get(tx, &self.name).and(self.releases.get(tx, &self.name));
            let (read, watch) = self.provider.db.watch(read).await?;
            read?;

            let progress = self.attempt(&mut *attempts.lock().await, Duration::ZERO).await?;
            tokio::select! {
                biased;
                _ = watch.invalidated() => {}
                () = tokio::time::sleep(POLL), if matches!(progress, Progress::Delayed(_) | Progress::Waits(_)) => {}
            }
            Ok(())
        };
        while self.persist("release the folder", step).await.is_ok() {}
    }

    /// Also stores and logs the outcome, if that has changed.
    async fn attempt(self: &Arc<Self>, attempts: &mut Attempts, index_wait: Duration) -> Result<Progress> {
        attempts.offered.clear();
        let progress = match Box::pin(self.release(attempts, index_wait)).await {
            Err(error) if error.is_permanent() => Progress::Refused(error.to_string()),
            progress => progress?,
        };

        let why = match &progress {
            Progress::Released => String::new(),
            Progress::Delayed(why) | Progress::Waits(why) => truncated(why, WHY_BYTES_MAX).to_owned(),
            Progress::Refused(why) => format!("it is refused: {}", truncated(why, WHY_BYTES_MAX)),
        };
        let node = self.node();
        let store = |tx: &mut Tx| {
            let is_changed =
                |it: &Deployed| it.node == node && (it.why != why || it.bundle != attempts.offered);
            let Some(at) = self.read_releases(tx)?.providers.iter().position(is_changed) else {
                return Ok(false);
            };
            let own = &mut self.releases.get_or_default(tx, &self.name)?.providers[at];
            own.why.clone_from(&why);
            own.bundle.clone_from(&attempts.offered);
            Ok(true)
        };

        match (self.transact(store).await?, &progress) {
            (true, Progress::Delayed(why) | Progress::Waits(why)) => {
                tracing::warn!(target: LOG_TARGET, "this provider's folder is not released yet: {why}");
            }
            (true, Progress::Refused(why)) => {
                tracing::error!(target: LOG_TARGET, "failed to release this provider's folder, so the published version runs on: {why}");
            }
            _ => {}
        }
        Ok(progress)
    }

    async fn release(self: &Arc<Self>, attempts: &mut Attempts, index_wait: Duration) -> Result<Progress> {
        let Some(folder) = self.folder().await? else { return Ok(Progress::Released) };
        let declared = Declarations::of(&self.provider.settings);
        let config = FilesConfig::of(&self.provider.settings);
        let command = self.files()?.publish_command();
        let Attempts { clock, deployment, step: kept_step, last_vote, duplicates, offered } = attempts;
        let deployment = deployment
            .get_or_insert_with(|| Deployment::new(self.node(), folder.bundle.hash().to_owned(), command));

        let (releases, catalog) =
            self.transact(|tx| Ok((self.read_releases(tx)?, self.catalog(tx)?))).await?;
        let running = self.running_providers().await?;
        let is_alone = self.provider.game.is_alone();
        let mut actions = Vec::new();
        let observed = Event::Observed {
            releases: &releases,
            running: running.as_ref(),
            is_alone,
            live: catalog.current(),
        };
        deployment.step(clock.now(), observed, &mut actions);
        if let Some(Action::Finish(progress)) = actions.pop() {
            *kept_step = None;
            return Ok(progress);
        }

        let known = kept_step.take();
        let voted = known.as_ref().map(|step| step.planned.merged.bundle.hash().to_owned());
        let step = &*kept_step.insert(self.plan_folder(&folder, &releases, known).await?);
        let hash = step.planned.merged.bundle.hash();
        last_vote.take_if(|_| voted.as_deref() != Some(hash));

        let planned = PlannedStep {
            plan: &step.planned.plan,
            accepted: &self.provider.accepted,
            needs_approval: config.approve_releases && !declared.is_rehearsal,
            bundle: hash,
        };
        deployment.step(clock.now(), Event::Planned { releases: &releases, step: &planned }, &mut actions);

        loop {
            match actions.remove(0) {
                Action::Plan => unreachable!("only an observation asks for a plan"),
                Action::Offer => {
                    self.offer(step).await?;
                    hash.clone_into(offered);
                }
                Action::Vote if let Some(why) = duplicates.as_deref() => return Ok(step.refusal(why)),
                Action::Vote => match self.vote_on_folder(step, last_vote, index_wait).await {
                    Ok(None) => deployment.step(clock.now(), Event::Agreed, &mut actions),
                    Ok(Some(wait)) => return Ok(wait),
                    Err(error) if error.is_permanent() => {
                        let catalog = self.read_catalog().await?;
                        let is_own = catalog.withdrawal().is_some_and(|withdrawal| withdrawal.hash == hash);
                        *duplicates = catalog.duplicates().filter(|_| is_own).map(str::to_owned);
                        return Ok(step.refusal(&error.to_string()));
                    }
                    Err(error) => return Err(error),
                },
                Action::Commit => {
                    self.commit_release(
                        &folder,
                        step,
                        &releases,
                        running.as_ref().unwrap_or(&BTreeSet::new()),
                    )
                    .await?;
                }
                Action::Finish(Progress::Refused(why)) => return Ok(step.refusal(&why)),
                Action::Finish(progress) => return Ok(progress),
            }
        }
    }

    /// Returns the `known` step if it still holds, since a waiting provider asks every second.
    async fn plan_folder(
        self: &Arc<Self>,
        folder: &Folder,
        releases: &Releases,
        known: Option<FolderStep>,
    ) -> Result<FolderStep> {
        if let Some(step) = known.filter(|step| step.previous == releases.folder) {
            let is_stored = self.read_catalog().await?.bundle(step.planned.merged.bundle.hash()).is_ok();
            if is_stored
                && !self.transact(|tx| self.is_overtaken(tx, &step.planned)).await?
                && !self.have_matches_changed(&step.planned).await?
            {
                return Ok(step);
            }
        }

        let proposed = self.propose_folder(folder, releases).await?;
        let planned = match self.prepare_publication(&proposed.proposal, &self.node()).await {
            // Its changes are against the version that was current a moment ago.
            Err(Error::Refused(why)) => return Err(Error::framework(&code::BUSY, why)),
            planned => planned?,
        };
        Ok(FolderStep { proposed, planned, previous: releases.folder.clone() })
    }

    /// Makes the planned bundle an upload for the parts that the folder changes.
    async fn offer(&self, step: &FolderStep) -> Result<()> {
        let Planned { merged, plan } = &step.planned;
        let hash = merged.bundle.hash();
        if self.read_catalog().await?.bundle(hash)?.kept_from == merged.before.bundle.hash() {
            return Ok(());
        }

        let is_changed = |part: &&String| plan.changes.iter().any(|change| change.part == **part);
        let kept: Vec<_> = merged.parts.keys().filter(|part| !is_changed(part)).cloned().collect();
        self.note_kept(hash, &kept, merged.before.bundle.hash()).await
    }

    /// Returns why the release must wait, although the providers accept it.
    async fn vote_on_folder(
        self: &Arc<Self>,
        step: &FolderStep,
        last_vote: &mut Option<Instant>,
        index_wait: Duration,
    ) -> Result<Option<Progress>> {
        let merged = &step.planned.merged;
        let hash = merged.bundle.hash();
        if let Some(misfit) = &self.load(hash).await?.misfit {
            return Err(refused(format_args!(
                "the live tables do not fit the code; replace both with `data publish --code`:\n{misfit}"
            )));
        }

        // Another provider may have refused it since the vote.
        if last_vote.is_some() {
            self.check_not_refused(hash).await?;
        }
        // Each vote would interrupt an operator's publication, so a waiting folder asks only for its indexes meanwhile.
        if last_vote.is_some_and(|vote| vote.elapsed() < VOTE_INTERVAL)
            && let Some(wait) = self.wait_for_indexes(hash, Duration::ZERO).await?
        {
            return Ok(Some(wait));
        }
        self.agree(hash).await?;
        *last_vote = Some(Instant::now());
        if let Some(wait) = self.wait_for_indexes(hash, index_wait).await? {
            return Ok(Some(wait));
        }

        // The game's checks compare with the current version.
        if self.load_if_accepted(merged.before.bundle.hash()).await?.is_some() {
            self.preview(hash).await?;
        }
        Ok(None)
    }

    async fn wait_for_indexes(self: &Arc<Self>, hash: &str, wait: Duration) -> Result<Option<Progress>> {
        if Declarations::of(&self.provider.settings).is_rehearsal {
            return Ok(None);
        }

        match self.await_indexes(hash, wait).await {
            Err(error) if !error.is_permanent() => Ok(Some(Progress::Delayed(error.to_string()))),
            awaited => awaited.map(|()| None),
        }
    }

    async fn commit_release(
        &self,
        folder: &Folder,
        step: &FolderStep,
        observed: &Releases,
        running: &BTreeSet<String>,
    ) -> Result<()> {
        let FolderStep { proposed, planned, .. } = step;
        let commit = |tx: &mut Tx| {
            if self.is_overtaken(tx, planned)? || self.read_releases(tx)?.differs_from(observed) {
                return Err(Error::framework(
                    &code::BUSY,
                    "another provider has started or released meanwhile",
                ));
            }

            if !Declarations::of(&self.provider.settings).is_rehearsal {
                self.check_indexes(tx, planned.merged.bundle.hash())?;
            }

            let outcome = self.commit(tx, &proposed.proposal, planned, &self.own_publication(DEPLOYED))?;
            let releases = self.releases.get_or_default(tx, &self.name)?;
            releases.replace_folder(folder.bundle.hash(), &folder.parts, outcome.number);
            releases.note_running(running);
            releases.bundle = outcome.hash;
            releases.conflicts.clone_from(&proposed.conflicts);
            releases.accepted.clone_from(&self.provider.accepted);
            Ok(outcome.number)
        };
        let version = self.transact(commit).await?;

        if !planned.plan.changes.is_empty() {
            folder.log_warnings();
            let released = labels(planned.plan.changes.iter().map(|change| &change.part));
            tracing::info!(target: LOG_TARGET, version, released, kept = labels(&proposed.kept), "the deployed folder is released");
        }
        for conflict in &proposed.conflicts {
            tracing::warn!(target: LOG_TARGET, "failed to release a table: {conflict}");
        }
        Ok(())
    }
}

impl FolderStep {
    /// A table that stays may be the cause.
    fn refusal(&self, why: &str) -> Progress {
        Progress::Refused([&[why.to_owned()], &self.proposed.conflicts[..]].concat().join("\n"))
    }
}
