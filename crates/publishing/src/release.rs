//! Publishes a deployed folder once every provider has it. Any of those with a new one may commit the release.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use agent::protocol::truncated;
use game_data::CODE_TABLE;
use node::task::Boxed;
use tables::Tx;
use tables::jobs::JobState;
use tokio::time::Instant;
use wire::code;

use crate::declarations::Declarations;
use crate::error::{Error, Result, refused};
use crate::files::FilesConfig;
use crate::folder::{Folder, Plan, label};
use crate::follow::{LOG_TARGET, log_outdated};
use crate::records::{Deployed, Publication, Releases};
use crate::roster::Absences;
use crate::subject::Subject;

/// The note of a version that a release has made.
const DEPLOYED: &str = "a folder was deployed";
const POLL: Duration = Duration::from_secs(1);
/// A start waits this long for an index, which is enough for a small table.
const INDEX_WAIT: Duration = Duration::from_secs(2);
const INDEX_POLL: Duration = Duration::from_millis(20);
/// After this many temporary failures, a start goes on and leaves the release to the background.
const START_FAILURES_MAX: u32 = 3;
/// The longest delay of a start that cannot run without its release.
pub(crate) const START_WAIT_MAX: Duration = Duration::from_secs(300);
const WHY_BYTES_MAX: usize = 2_000;

/// One provider's attempts to release its folder.
#[derive(Default)]
struct Attempts {
    absent: Absences,
    plan: Option<Plan>,
    /// The bundle that awaits an approval.
    offered: String,
}

pub(crate) enum Progress {
    Released,
    /// The wait ends by itself.
    Delayed(String),
    /// It needs an operator.
    Waits(String),
    Refused(String),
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
            if let Some(why) = self.outdated(&self.load_current().await) {
                log_outdated(&why);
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
        let mut attempts = Attempts::default();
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
        let attempts = tokio::sync::Mutex::new(Attempts::default());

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
        let progress = match self.release(attempts, index_wait).await {
            Err(error) if error.is_permanent() => Progress::Refused(error.to_string()),
            progress => progress?,
        };

        let why = match &progress {
            Progress::Released => String::new(),
            Progress::Delayed(why) | Progress::Waits(why) => why.clone(),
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
        let releases = self.transact(|tx| self.read_releases(tx)).await?;
        if releases.folder == folder.bundle.hash() {
            *attempts = Attempts::default();
            return Ok(Progress::Released);
        }

        let declared = Declarations::of(&self.provider.settings);
        if let Some(why) = &declared.folder_refusal {
            return Err(refused(why));
        }
        let Some(running) = self.running_providers().await? else {
            return Ok(Progress::Delayed("the service manager lists no providers".to_owned()));
        };
        if let Some(wait) = self.await_providers(&folder, &releases, &running, &mut attempts.absent) {
            return Ok(wait);
        }

        let live = self.read_catalog().await?.current().to_owned();
        let plan = match attempts.plan.take().filter(|it| it.live == live && it.earlier == releases.folder) {
            Some(plan) => plan,
            None => self.plan(&folder, &releases).await?,
        };
        let plan = attempts.plan.insert(plan);

        let is_overtaken = |it: &Deployed| it.node == self.node() && it.replaces_code != plan.live_code;
        if plan.merged.taken.iter().any(|it| it == CODE_TABLE) && releases.providers.iter().any(is_overtaken)
        {
            return Err(refused(
                "a publication or a rollback has changed the code since this folder was deployed; release it with \
                 `data publish --code`",
            ));
        }

        if !plan.merged.taken.is_empty() {
            let hash = plan.merged.bundle.hash();
            let within = |error: Error| match error.permanent_cause() {
                Some(why) => refused([&[why.to_owned()], &plan.conflicts()[..]].concat().join("\n")),
                None => error,
            };
            self.store_plan(plan).await.map_err(within)?;
            if !declared.is_rehearsal
                && let Some(wait) = self.await_indexes(plan, index_wait).await?
            {
                return Ok(wait);
            }
            if FilesConfig::of(&self.provider.settings).approve_releases && !declared.is_rehearsal {
                self.note_kept(hash, &plan.unchanged(&folder), &plan.live).await?;
                hash.clone_into(&mut attempts.offered);
                return Ok(Progress::Waits(format!(
                    "it needs an approval; publish the bundle {hash:.12} in the console"
                )));
            }
            self.check_plan(plan).await.map_err(within)?;
            folder.log_warnings();
        }

        self.commit_release(&folder, plan, &releases, &running).await?;
        Ok(Progress::Released)
    }

    /// Stores the planned bundle, and fails if this build refuses it.
    pub(crate) async fn store_plan(self: &Arc<Self>, plan: &Plan) -> Result<()> {
        let bundle = &plan.merged.bundle;
        if self.read_catalog().await?.bundle(bundle.hash()).is_err() {
            self.upload(bundle, &self.node()).await?;
        }

        match &self.load(bundle.hash()).await?.misfit {
            Some(misfit) => Err(refused(format_args!(
                "the live tables do not fit the code; replace both with `data publish --code`:\n{misfit}"
            ))),
            None => self.check_omitted(bundle.hash()).await,
        }
    }

    /// Returns why a new index of the planned code cannot be read yet.
    async fn await_indexes(self: &Arc<Self>, plan: &Plan, wait: Duration) -> Result<Option<Progress>> {
        let schema = &self.files()?.schema;
        let live = self.load_if_accepted(&plan.live).await?;
        let known = live.and_then(|it| Some(schema.declarations(it.data()?))).unwrap_or_default();
        let planned = self.load(plan.merged.bundle.hash()).await?;
        let Some(data) = planned.data() else { return Ok(None) };

        let deadline = Instant::now() + wait;
        loop {
            // The votes refuse an index that was removed.
            let is_unready = |(name, state): &(String, JobState)| {
                !known.contains_key(name) && !matches!(state, JobState::Done | JobState::Removed)
            };
            let Some((name, state)) = self.indexes(data)?.into_iter().find(is_unready) else {
                return Ok(None);
            };
            if state == JobState::Duplicates {
                return Ok(Some(Progress::Waits(format!(
                    "the {name} has duplicates; see `linkstead record jobs`"
                ))));
            }
            if Instant::now() >= deadline {
                return Ok(Some(Progress::Delayed(format!(
                    "the {name} is being built; see `linkstead record jobs`"
                ))));
            }
            tokio::time::sleep(INDEX_POLL).await;
        }
    }

    async fn check_plan(self: &Arc<Self>, plan: &Plan) -> Result<()> {
        let hash = plan.merged.bundle.hash();
        self.agree(hash).await?;
        // The game's checks compare with the current version.
        if self.load_if_accepted(&plan.live).await?.is_some() {
            self.preview(hash).await?;
        }
        self.log_change_warnings(hash).await
    }

    async fn commit_release(
        &self,
        folder: &Folder,
        plan: &Plan,
        checked: &Releases,
        running: &BTreeSet<String>,
    ) -> Result<()> {
        let folders = |it: &Releases| {
            Vec::from_iter(it.providers.iter().map(|it| (it.node.clone(), it.folder.clone())))
        };
        let wanted =
            Publication { is_release: true, ..self.own_publication(plan.merged.bundle.hash(), DEPLOYED) };

        let commit = |tx: &mut Tx| {
            self.require_current(tx, Some(&plan.live))?;
            let stored = self.read_releases(tx)?;
            if stored.folder != checked.folder || folders(&stored) != folders(checked) {
                return Err(Error::framework(
                    &code::BUSY,
                    "another provider has started or released meanwhile",
                ));
            }

            self.note_published(tx, Some(folder))?;
            let releases = self.releases.get_or_default(tx, &self.name)?;
            releases.had_several = stored.deployments(folder) > 1;
            releases.bundle.clone_from(&wanted.hash);
            releases.conflicts = plan.conflicts();
            for provider in &mut releases.providers {
                provider.is_gone = !running.contains(&provider.node) && provider.folder != releases.folder;
            }
            self.make_current(tx, &wanted)
        };
        let version = self.transact(commit).await?.number;

        let list = |names: &[String]| names.iter().map(|name| label(name)).collect::<Vec<_>>().join(", ");
        let released = list(&plan.merged.taken);
        if !released.is_empty() {
            tracing::info!(target: LOG_TARGET, version, released, kept = list(&plan.merged.kept), "the deployed folder is released");
        }
        for conflict in plan.conflicts() {
            tracing::warn!(target: LOG_TARGET, "failed to release a table: {conflict}");
        }
        Ok(())
    }
}
