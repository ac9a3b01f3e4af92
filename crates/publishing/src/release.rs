//! Publishes a deployed folder once every provider has it. Each provider stores the hash of its folder at its start,
//! and any of those with a new one may commit the release.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use agent::protocol::truncated;
use node::task::Boxed;
use serde_json::{Value, json};
use tables::Tx;
use tables::jobs::JobState;
use tokio::time::Instant;
use wire::code;

use crate::declarations::Declarations;
use crate::error::{Error, Result, refused};
use crate::files::FilesConfig;
use crate::folder::{Folder, Plan, label};
use crate::follow::LOG_TARGET;
use crate::records::{Deployed, Releases};
use crate::subject::Subject;

/// A provider that has stopped counts for this long, since it may return with an older folder.
const RESTART_MAX: Duration = Duration::from_secs(60);
const POLL: Duration = Duration::from_secs(1);
/// A start waits this long for an index, which is enough for a small table.
const INDEX_WAIT: Duration = Duration::from_secs(2);
const INDEX_POLL: Duration = Duration::from_millis(20);
/// A further provider replaces the one that has started longest ago.
const PROVIDERS_MAX: usize = 256;
const WHY_BYTES_MAX: usize = 2_000;
/// These limits keep a list within the size of a function's result.
const LISTED_MAX: usize = 20;

/// One provider's attempts to release its folder.
#[derive(Default)]
struct Attempts {
    /// Since when each provider with another folder has been missing.
    absent: BTreeMap<String, Instant>,
    plan: Option<Plan>,
    /// The bundle that awaits an approval.
    offered: String,
}

enum Progress {
    Released,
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
                let released = self.persist("release the folder", || self.release_now()).await;
                why = released.unwrap_or_else(|error| Some(error.to_string()));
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

    /// Stores this provider's folder, and makes one attempt. Returns why it is not released.
    pub(crate) async fn release_now(self: &Arc<Self>) -> Result<Option<String>> {
        let folder = self.folder().await.ok().flatten();
        let hash = folder.as_ref().map_or("", |it| it.bundle.hash());
        self.transact(|tx| self.join(tx, hash)).await?;

        Ok(match self.attempt(&mut Attempts::default(), INDEX_WAIT).await? {
            Progress::Released => None,
            Progress::Waits(why) | Progress::Refused(why) => Some(why),
        })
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
                () = tokio::time::sleep(POLL), if matches!(progress, Progress::Waits(_)) => {}
            }
            Ok(())
        };
        while self.persist("release the folder", step).await.is_ok() {}
    }

    fn join(&self, tx: &mut Tx, folder: &str) -> Result<()> {
        let node = self.node();
        let providers = &mut self.releases.get_or_default(tx, &self.name)?.providers;
        let before = providers.extract_if(.., |it| it.node == node).next();
        let is_new = before.is_none_or(|it| it.is_new || it.folder != folder);

        providers.push(Deployed { node, folder: folder.to_owned(), is_new, ..Deployed::default() });
        providers.drain(..providers.len().saturating_sub(PROVIDERS_MAX));
        Ok(())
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
            Progress::Waits(why) => why.clone(),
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
            (true, Progress::Waits(why)) => {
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
            return Ok(Progress::Waits("the service manager lists no providers".to_owned()));
        };
        if let Some(why) = self.lacking_providers(&folder, &releases, &running, &mut attempts.absent) {
            return Ok(Progress::Waits(why));
        }

        let live = self.read_catalog().await?.current().to_owned();
        let plan = match attempts.plan.take().filter(|it| it.live == live && it.earlier == releases.folder) {
            Some(plan) => plan,
            None => self.plan(&folder, &releases).await?,
        };
        let plan = attempts.plan.insert(plan);

        if !plan.merged.taken.is_empty() {
            let hash = plan.merged.bundle.hash();
            let within = |error: Error| match error.permanent_cause() {
                Some(why) => refused([&[why.to_owned()], &plan.conflicts()[..]].concat().join("\n")),
                None => error,
            };
            self.store_plan(plan).await.map_err(within)?;
            if let Some(why) = self.unready_index(plan, index_wait).await?.filter(|_| !declared.is_rehearsal)
            {
                return Ok(Progress::Waits(why));
            }
            if FilesConfig::of(&self.provider.settings).approve_releases && !declared.is_rehearsal {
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

    /// Leaves out those that have other records.
    async fn running_providers(&self) -> Result<Option<BTreeSet<String>>> {
        if self.provider.game.is_alone() {
            return Ok(Some([self.node()].into()));
        }

        let Some(listed) = self.providers().await else { return Ok(None) };
        let read = |tx: &mut Tx| {
            // All reads come first, so that the cache misses are fetched together.
            let records: Vec<_> = listed.iter().map(|node| self.votes.get(tx, node)).collect();
            let mut running = BTreeSet::new();
            for (node, record) in listed.iter().zip(records) {
                let has_tables =
                    record?.is_some_and(|it| it.votes.iter().any(|vote| vote.subject == self.name));
                running.extend(has_tables.then(|| node.clone()));
            }
            Ok(Some(running))
        };
        self.transact(read).await
    }

    /// Returns why the providers do not agree on this folder.
    fn lacking_providers(
        &self,
        folder: &Folder,
        releases: &Releases,
        running: &BTreeSet<String>,
        absent: &mut BTreeMap<String, Instant>,
    ) -> Option<String> {
        let (same, others): (Vec<_>, Vec<_>) =
            releases.providers.iter().partition(|it| it.folder == folder.bundle.hash());
        if !same.iter().any(|it| it.is_new) {
            return Some(
                "another folder was released since this one was deployed; restart the provider with that one"
                    .to_owned(),
            );
        }

        let lacking = running.iter().filter(|node| !same.iter().any(|it| it.node == **node));
        let lacking: Vec<_> = lacking.take(LISTED_MAX).cloned().collect();
        absent.retain(|node, _| !running.contains(node));
        if !lacking.is_empty() {
            return Some(format!("these providers have another folder: {}", lacking.join(", ")));
        }

        let stopped = others.iter().filter(|it| !it.is_gone && !self.provider.game.is_alone());
        let is_recent = |it: &&&Deployed| {
            absent.entry(it.node.clone()).or_insert_with(Instant::now).elapsed() < RESTART_MAX
        };
        let restarting: Vec<_> = stopped.filter(is_recent).map(|it| it.node.as_str()).collect();
        let names = restarting[..restarting.len().min(LISTED_MAX)].join(", ");
        (!names.is_empty()).then(|| {
            format!("these providers had another folder, and have {RESTART_MAX:?} to return: {names}")
        })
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
    async fn unready_index(self: &Arc<Self>, plan: &Plan, wait: Duration) -> Result<Option<String>> {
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
            if Instant::now() >= deadline {
                let cause = if state == JobState::Duplicates { "has duplicates" } else { "is being built" };
                return Ok(Some(format!("the {name} {cause}; see `linkstead record jobs`")));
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
        let wanted = self.own_publication(plan.merged.bundle.hash(), "a folder was deployed");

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
            releases.bundle.clone_from(&wanted.hash);
            releases.conflicts = plan.conflicts();
            releases.providers.iter_mut().for_each(|it| it.is_gone = !running.contains(&it.node));
            self.make_current(tx, &wanted)
        };
        let version = self.transact(commit).await?.number;

        let list = |names: &[String]| names.iter().map(|name| label(name)).collect::<Vec<_>>().join(", ");
        let released = list(&plan.merged.taken);
        tracing::info!(target: LOG_TARGET, version, released, kept = list(&plan.merged.kept), "the deployed folder is released");
        for conflict in plan.conflicts() {
            tracing::warn!(target: LOG_TARGET, "failed to release a table: {conflict}");
        }
        Ok(())
    }

    /// Makes a folder the one with which the next release is compared.
    pub(crate) fn note_published(&self, tx: &mut Tx, folder: Option<&Folder>) -> Result<()> {
        let Some(folder) = folder else { return Ok(()) };
        let releases = self.releases.get_or_default(tx, &self.name)?;

        folder.bundle.hash().clone_into(&mut releases.folder);
        releases.digests.clone_from(&folder.digests);
        releases.conflicts.clear();
        releases.providers.iter_mut().for_each(|it| it.is_new = false);
        Ok(())
    }

    pub(crate) fn read_releases(&self, tx: &mut Tx) -> Result<Arc<Releases>> {
        Ok(self.releases.get(tx, &self.name)?.unwrap_or_default())
    }

    /// Returns the running providers whose folders are not released, and the conflicts of the current version.
    pub(crate) async fn describe_releases(&self) -> Result<Value> {
        let (releases, catalog) =
            self.transact(|tx| Ok((self.read_releases(tx)?, self.catalog(tx)?))).await?;
        let mut waiting: Vec<_> = releases.providers.iter().filter(|it| !it.why.is_empty()).collect();
        if !waiting.is_empty() {
            let running = self.providers().await.unwrap_or_default();
            waiting.retain(|it| running.contains(&it.node) && it.folder != releases.folder);
            waiting.truncate(LISTED_MAX);
        }

        let conflicts = releases.conflicts.iter().filter(|_| releases.bundle == catalog.current());
        Ok(json!({ "waiting": waiting, "conflicts": Vec::from_iter(conflicts.take(LISTED_MAX)) }))
    }
}
