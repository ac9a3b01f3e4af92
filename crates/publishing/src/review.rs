//! Gathers the facts for [`release::plan`]: the definitions of both versions, and the losses of players from the change of
//! their rows. It changes nothing.

use std::sync::Arc;
use std::time::{Duration, SystemTime};

use agent::protocol::truncated;
use game_data::{Bundle, Data};
use release::{CODE, Cause, Context, Definition, Harm, Meanings, Parts, Plan, Purpose, label};
use serde::Serialize;
use tables::Tx;

use crate::error::{Error, Result, invalid, refused};
use crate::in_background;
use crate::proposal::{Merged, Proposal};
use crate::publish::Planned;
use crate::records::{Catalog, StoredMeanings};
use crate::subject::{Loaded, Subject};

/// These limits keep a review within the size of a function's result.
const LISTED_MAX: usize = 100;
const TEXT_BYTES_MAX: usize = 500;
const ROLLBACK_CHECK_TIMEOUT: Duration = Duration::from_secs(5);

/// A plan, for an operator.
#[derive(Serialize)]
pub struct Review {
    /// The parts that change, each with its digest before that. A request passes it on, and so changes only those.
    base: Parts,
    steps: Vec<String>,
    warnings: Vec<String>,
    harms: Vec<Harm>,
    refusals: Vec<String>,
}

impl From<Plan> for Review {
    fn from(plan: Plan) -> Self {
        let short = |harm: Harm| Harm { text: truncated(&harm.text, TEXT_BYTES_MAX).to_owned(), ..harm };
        Self {
            base: plan.changes.into_iter().map(|change| (change.part, change.from)).collect(),
            steps: listed(&plan.steps),
            warnings: listed(&plan.notes),
            harms: plan.harms.into_iter().map(short).collect(),
            refusals: listed(&plan.refusals),
        }
    }
}

impl Subject {
    pub(crate) async fn plan(self: &Arc<Self>, proposal: &Proposal, merged: &Merged) -> Result<Plan> {
        let before = self.load_bundle(&merged.before.bundle).await?.ok();
        let after = match self.load_bundle(&merged.bundle).await? {
            Ok(after) => after,
            Err(refusal) => {
                let refusals = vec![format!("{} refuses it: {refusal}", self.node())];
                let changes = release::between(&merged.before.parts, &merged.parts);
                return Ok(Plan { changes, refusals, ..Plan::default() });
            }
        };

        let mut losses = proposal.harms.clone();
        let mut refusals = Vec::new();
        let mut notes = Vec::new();
        if let Some(data) = after.data().filter(|_| !merged.is_unchanged()) {
            for table in self.emptied_tables(&after, &merged.before.bundle).await? {
                match proposal.cause {
                    Cause::Rollback => {
                        losses.push(Harm::new("rows", format!("table {table} loses all its rows")))
                    }
                    _ => refusals.push(missing_file(&table)),
                }
            }
            losses.extend(self.lost_cells(proposal, merged).await?);

            if merged.parts.get(CODE) != merged.before.parts.get(CODE) && data.code_hash().is_none() {
                losses.push(Harm::new(
                    "code",
                    "this version has no code, so every request to a script will fail",
                ));
            }
            if let Some(before) = before.as_ref().and_then(|before| before.data()) {
                match self.compare_rows(before.clone(), data.clone(), proposal.at_ms).await {
                    Ok(texts) => losses.extend(texts.into_iter().map(|text| Harm::new("players", text))),
                    // A panic in the game's comparison must not prevent a rollback.
                    Err(error) => notes.push(format!("failed to compare the versions: {error}")),
                }
            }
        }

        if proposal.cause == Cause::Rollback && !merged.is_unchanged() {
            match self.problems_of_rollback(&after).await {
                Ok(harms) => losses.extend(harms),
                Err(why) => notes.push(format!("failed to check the players' records: {why}")),
            }
        }

        let definition = self.definition(Some(&after));
        let mut has_retired_matches = false;
        if let Some(data) = after.data().filter(|_| merged.parts.get(CODE) != merged.before.parts.get(CODE)) {
            let tables = self.provider.game.record_tables(data)?;
            refusals.extend(self.provider.db.raw_table_refusals(&tables).await?);
            has_retired_matches = self.provider.game.has_matches_besides(definition.match_ids()).await?;
        }

        let context = Context {
            parts_before: merged.before.parts.clone(),
            parts_after: merged.parts.clone(),
            meanings: self.transact(|tx| self.read_meanings(tx)).await?,
            schedules: merged.before.later.clone(),
            losses,
            has_retired_matches,
            purpose: if proposal.cause == Cause::Rollback { Purpose::Rollback } else { Purpose::Release },
        };
        let mut plan = release::plan(&self.definition(before.as_deref()), &definition, context);
        plan.refusals.extend(refusals);
        plan.notes.extend(notes);
        Ok(plan)
    }

    /// Returns the plan of a request, with the warnings of the tables' rules.
    pub(crate) async fn review(self: &Arc<Self>, proposal: &Proposal, merged: &Merged) -> Result<Review> {
        let mut plan = self.plan(proposal, merged).await?;
        if let Ok(loaded) = self.load_bundle(&merged.bundle).await? {
            if let Some(hash) = loaded.data().and_then(Data::code_hash)
                && plan.changes.iter().any(|change| change.part == CODE)
            {
                plan.notes.insert(0, format!("this version changes the game's code, to {hash}"));
            }
            plan.notes.extend(loaded.warnings.iter().map(ToString::to_string));
        }
        Ok(plan.into())
    }

    /// Returns whether the open matches are no longer those that a plan has assumed.
    pub(crate) async fn have_matches_changed(self: &Arc<Self>, planned: &Planned) -> Result<bool> {
        let Some(assumed) = planned.plan.has_retired_matches else { return Ok(false) };
        let version = self.load(planned.merged.bundle.hash()).await?;
        let modules = self.definition(Some(&version)).match_ids();
        Ok(self.provider.game.has_matches_besides(modules).await? != assumed)
    }

    fn definition(&self, version: Option<&Loaded>) -> Definition {
        match (self.files(), version.and_then(Loaded::data)) {
            (Ok(files), Some(data)) => files.schema.definition(data),
            _ => Definition::default(),
        }
    }

    /// The inner error is this build's refusal. The bundle need not be stored.
    async fn load_bundle(self: &Arc<Self>, bundle: &Bundle) -> Result<Result<Arc<Loaded>>> {
        let loaded = match self.read_catalog().await?.bundle(bundle.hash()) {
            Ok(_) => self.load(bundle.hash()).await,
            Err(_) => {
                let subject = self.clone();
                let bundle = bundle.clone();
                in_background(move || subject.check(bundle).map(Arc::new)).await
            }
        };

        match loaded {
            Err(error) if !error.is_permanent() => Err(error),
            loaded => Ok(loaded),
        }
    }

    pub(crate) async fn load_if_accepted(self: &Arc<Self>, hash: &str) -> Result<Option<Arc<Loaded>>> {
        match self.load(hash).await {
            Err(error) if error.is_permanent() => Ok(None),
            result => result.map(Some),
        }
    }

    /// Returns the problems for which the game's checks would refuse a publication. An outage must not prevent a rollback.
    async fn problems_of_rollback(&self, version: &Loaded) -> Result<Vec<Harm>, String> {
        let found = tokio::time::timeout(ROLLBACK_CHECK_TIMEOUT, self.new_problems(version)).await;
        let problems =
            found.map_err(|_| "it took too long".to_owned())?.map_err(|error| error.to_string())?;
        Ok(problems.into_iter().map(|text| Harm::new("players", text)).collect())
    }

    /// Runs the game's comparisons.
    async fn compare_rows(&self, before: Data, after: Data, at_ms: u64) -> Result<Vec<String>> {
        let schema = self.files()?.schema.clone();
        let at = SystemTime::UNIX_EPOCH + Duration::from_millis(at_ms.max(self.now_ms()));
        in_background(move || Ok(schema.change_warnings(&before, &after, at))).await
    }

    /// Fails if the bundle lacks a table that has rows now. An empty file is deliberate, but a missing one may not be.
    pub(crate) async fn check_omitted(self: &Arc<Self>, hash: &str) -> Result<()> {
        let current = self.loaded_or_downloaded(self.read_catalog().await?.current()).await?;
        match self.emptied_tables(&*self.load(hash).await?, &current).await?.first() {
            None => Ok(()),
            Some(table) => {
                Err(refused(format_args!("nothing was published, because {}", missing_file(table))))
            }
        }
    }

    /// It takes a bundle for `before`, since this build may refuse that version.
    async fn emptied_tables(&self, after: &Loaded, before: &Bundle) -> Result<Vec<String>> {
        if after.omitted.is_empty() {
            return Ok(Vec::new());
        }

        let schema = self.files()?.schema.clone();
        let omitted = after.omitted.clone();
        let before = before.clone();
        in_background(move || schema.emptied_tables(&omitted, &before).map_err(invalid)).await
    }

    /// Finds the values of omitted columns, and the rows that a rollback has removed and that the files still have.
    async fn lost_cells(&self, proposal: &Proposal, merged: &Merged) -> Result<Vec<Harm>> {
        if proposal.cause == Cause::Rollback {
            return Ok(Vec::new());
        }
        let rollback = self.latest_rollback(&merged.before.catalog, proposal.cause).await?;
        let schema = self.files()?.schema.clone();
        let before = merged.before.bundle.clone();
        let after = merged.bundle.clone();

        // An operator has accepted the return of these before.
        let versions = merged.before.catalog.versions.iter().rev().take_while(|version| !version.is_rollback);
        let published = versions.flat_map(|version| &version.changes);
        let returned = published.filter(|change| merged.parts.get(&change.part) == Some(&change.to));
        let returned: Vec<_> = returned.map(|change| change.part.clone()).collect();

        in_background(move || {
            let mut harms = Vec::new();
            for (table, column) in schema.emptied_columns(&before, &after).map_err(invalid)? {
                let text = format!("a file of table {table} lacks the column {column}, so its rows lose their values there");
                harms.push(Harm::new("column", text));
            }

            let Some(Rollback { number, undone, restored }) = rollback else { return Ok(harms) };
            for part in schema.returning_tables(&undone, &restored, &before, &after).map_err(invalid)? {
                if returned.contains(&part) {
                    continue;
                }
                let part = label(&part);
                let text = format!(
                    "{part} gets changes of version {number} again, which a rollback has removed; unless you want them, \
                     undo them in the files"
                );
                harms.push(Harm::new("rollback", text));
            }
            Ok(harms)
        })
        .await
    }

    /// Returns `None` without a rollback, or if its bundles are freed or damaged, which must not prevent a release.
    async fn latest_rollback(&self, catalog: &Catalog, cause: Cause) -> Result<Option<Rollback>> {
        let versions = &catalog.versions;
        let Some([undone, restored]) = versions.array_windows().rfind(|[_, later]| later.is_rollback) else {
            return Ok(None);
        };

        // A rollback to a later publication undoes another rollback.
        if catalog.origin(restored) > catalog.origin(undone) {
            return Ok(None);
        }
        // After another folder, the return of those files is deliberate.
        let releases = self.transact(|tx| self.read_releases(tx)).await?;
        if cause == Cause::Folder && restored.number <= releases.version_in(catalog) {
            return Ok(None);
        }

        let read = async {
            Ok::<_, Error>(Rollback {
                number: undone.number,
                undone: self.loaded_or_downloaded(&undone.hash).await?,
                restored: self.loaded_or_downloaded(&restored.hash).await?,
            })
        };
        match read.await {
            Err(error) if error.is_permanent() => Ok(None),
            read => read.map(Some),
        }
    }

    fn read_meanings(&self, tx: &mut Tx) -> Result<Meanings> {
        Meanings::from_json(&self.meanings.get(tx, &self.name)?.unwrap_or_default().json).map_err(refused)
    }

    pub(crate) fn store_meanings(&self, tx: &mut Tx, meanings: &Meanings) -> Result<()> {
        if self.read_meanings(tx)? == *meanings {
            return Ok(());
        }
        Ok(self.meanings.put(tx, &self.name, StoredMeanings { json: meanings.to_json() })?)
    }
}

struct Rollback {
    /// The number of the version that it has replaced.
    number: u64,
    undone: Bundle,
    restored: Bundle,
}

fn missing_file(table: &str) -> String {
    format!(
        "table {table} has no file, but its current version has rows; add the file, or one with only the header to remove \
         the rows"
    )
}

fn listed(texts: &[impl ToString]) -> Vec<String> {
    let short = |text: &_| truncated(&ToString::to_string(text), TEXT_BYTES_MAX).to_owned();
    let mut listed: Vec<_> = texts.iter().take(LISTED_MAX).map(short).collect();
    if texts.len() > LISTED_MAX {
        listed.push(format!("and {} more", texts.len() - LISTED_MAX));
    }
    listed
}
