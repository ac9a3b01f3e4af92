//! The operations of the console and the command line. The provider declares a function for each.

use std::any::TypeId;
use std::sync::Arc;

use agent::protocol::{Caller, truncated};
use base64::prelude::{BASE64_STANDARD, Engine};
use game_data::Bundle;
use node::task::Boxed;
use release::{CODE, Cause, Change, Parts};
use serde_json::{Value, json};

use crate::declarations::{Content, Declarations};
use crate::error::{Result, invalid};
use crate::files::FilesConfig;
use crate::proposal::{Proposal, Selection};
use crate::provider::Provider;
use crate::publish::Outcome;
use crate::records::{Publication, StoredBundle};
use crate::requests::{BundleHash, BundlePart, Cancel, Compare, Publish, Rollback, Set};
use crate::retention::BUNDLES_MAX;
use crate::review::Review;
use crate::settings::parts_of;
use crate::subject::{Subject, Tables};
use crate::{TABLES, in_background, unix_millis};

const NAME_BYTES_MAX: usize = 64;
pub(crate) const NOTE_BYTES_MAX: usize = 256;
/// More than a plan has harms.
const ACCEPTED_MAX: usize = 200;
/// The versions and the bundles of all subjects in one list, which must fit into a function's result.
const LISTED_MAX: usize = 400;

/// All subjects of a provider.
#[derive(Clone)]
pub struct Subjects(Arc<[Arc<Subject>]>);

impl Subjects {
    /// Opens the records of the subjects that the provider's settings declare.
    ///
    /// # Errors
    ///
    /// Fails if the tables are declared twice, or the records are open already.
    pub fn open(provider: Provider) -> Result<Self> {
        let declared = Declarations::of(&provider.settings);
        if declared.contents.iter().filter(|it| matches!(it, Content::Tables(_))).count() > 1 {
            return Err(invalid("`.data(…)` is called twice; put all tables into one schema"));
        }

        let tables = Tables::open(&provider.db)?;
        let provider = Arc::new(provider);
        let subject = |content: &Content| Subject::new(content.clone(), provider.clone(), &tables);
        Ok(Self(declared.contents.iter().map(subject).collect()))
    }

    /// Returns the subject of the data tables.
    ///
    /// # Errors
    ///
    /// Fails if the game has only live settings.
    pub fn tables(&self) -> Result<&Arc<Subject>> {
        self.find(TABLES)
    }

    /// Returns the subject whose versions have this type.
    pub fn of_type(&self, value_type: TypeId) -> Option<&Arc<Subject>> {
        self.0.iter().find(|subject| subject.content.value_type() == value_type)
    }

    pub fn all(&self) -> &[Arc<Subject>] {
        &self.0
    }

    pub(crate) fn find(&self, name: &str) -> Result<&Arc<Subject>> {
        self.0.iter().find(|subject| subject.name == name).ok_or_else(|| {
            let names: Vec<_> = self.0.iter().map(|subject| &*subject.name).collect();
            invalid(format_args!("the game has no {name:?} to publish, only {}", names.join(", ")))
        })
    }

    /// Lists the versions, stored bundles and scheduled publications.
    pub fn list(&self) -> Boxed<'_, Result<Value>> {
        Box::pin(async move {
            let count = LISTED_MAX / self.0.len().max(1);
            let mut subjects = Vec::new();
            for subject in self.all() {
                let catalog = subject.read_catalog().await?;
                let settings = match &subject.content {
                    Content::Settings(section) => section
                        .describe(&subject.download(catalog.current()).await?, &subject.provider.settings)?,
                    Content::Tables(_) => Value::Null,
                };
                subjects.push(json!({
                "subject": subject.name,
                "current": catalog.current(),
                "versions": Vec::from_iter(catalog.versions.iter().rev().take(count)),
                "scheduled": catalog.scheduled,
                "bundles": Vec::from_iter(catalog.bundles.iter().rev().filter(|it| it.is_complete).take(count)),
                "settings": settings,
                "release": subject.describe_releases().await?,
            }));
            }

            Ok(json!({ "subjects": subjects }))
        })
    }

    /// Returns one page of the differences between two bundles. Without `from`, they are those that a publication would
    /// make, and the first page has its review.
    pub fn compare(&self, request: Compare) -> Boxed<'_, Result<Value>> {
        let Compare { subject, from, to, at, parts, rollback, skip } = request;
        Box::pin(async move {
            let subject = self.find(&subject)?;
            if let Some(from) = from {
                return differences(subject.download(&from).await?, subject.download(&to).await?, skip).await;
            }

            let cause = if rollback { Cause::Rollback } else { Cause::Publication };
            let proposal = subject.propose(&to, selection(parts, None), cause, time_of(subject, at)?).await?;
            let merged = subject.merge(&proposal).await?;
            let mut page = differences(merged.before.bundle.clone(), merged.bundle.clone(), skip).await?;
            if let (Value::Object(page), 0) = (&mut page, skip)
                && let Value::Object(review) = json!(subject.review(&proposal, &merged).await?)
            {
                page.extend(review);
            }
            Ok(page)
        })
    }

    /// Publishes parts of a stored bundle, if every provider and the game's checks accept them.
    pub fn publish<'a>(&'a self, request: Publish, caller: &'a Caller) -> Boxed<'a, Result<Outcome>> {
        Box::pin(async move {
            let subject = self.find(&request.subject)?;
            let entry = entry_of(caller, &request.accept);
            subject.publish(&propose_publication(subject, request).await?, &entry).await
        })
    }

    /// Returns the plan of a publication.
    pub fn review_publication(&self, request: Publish) -> Boxed<'_, Result<Review>> {
        Box::pin(async move {
            let subject = self.find(&request.subject)?;
            let proposal = propose_publication(subject, request).await?;
            subject.review(&proposal, &subject.merge(&proposal).await?).await
        })
    }

    /// Publishes parts of an earlier version again. The game's checks can only find harms in it.
    pub fn roll_back<'a>(&'a self, request: Rollback, caller: &'a Caller) -> Boxed<'a, Result<Outcome>> {
        Box::pin(async move {
            let subject = self.find(&request.subject)?;
            let mut entry = entry_of(caller, &request.accept);
            let (number, proposal) = propose_rollback(subject, request).await?;
            if entry.note.is_empty() {
                entry.note = format!("rollback to version {number}");
            }
            subject.publish(&proposal, &entry).await
        })
    }

    /// Returns the plan of a rollback.
    pub fn review_rollback(&self, request: Rollback) -> Boxed<'_, Result<Review>> {
        Box::pin(async move {
            let subject = self.find(&request.subject)?;
            let (_, proposal) = propose_rollback(subject, request).await?;
            subject.review(&proposal, &subject.merge(&proposal).await?).await
        })
    }

    /// Changes overrides of a section of live settings.
    pub fn set<'a>(&'a self, request: Set, caller: &'a Caller) -> Boxed<'a, Result<Outcome>> {
        let Set { subject, values, at, keys, seen, accept } = request;
        Box::pin(async move {
            let subject = self.find(&subject)?;
            let Content::Settings(section) = &subject.content else {
                return Err(invalid("tables are published from files"));
            };

            let bundle = section.pack(&values)?;
            // Before the upload, so that typing mistakes do not displace stored versions.
            section.load(&bundle, &subject.provider.settings)?;
            subject.upload(&bundle, &name_of(caller)).await?;

            let base = seen.map(|seen| {
                let changes = release::between(&parts_of(&seen), &parts_of(&values));
                changes.into_iter().map(|change| (change.part, change.from)).collect()
            });
            let at_ms = time_of(subject, at)?;
            let proposal =
                subject.propose(bundle.hash(), selection(keys, base), Cause::Publication, at_ms).await?;
            subject.publish(&proposal, &entry_of(caller, &accept)).await
        })
    }

    /// Cancels a scheduled publication.
    pub fn cancel(&self, request: Cancel) -> Boxed<'_, Result<()>> {
        Box::pin(async move { self.find(&request.subject)?.cancel(request.number).await })
    }

    /// Stores one part of a bundle of the tables, which may have code. Returns whether the bundle is complete.
    pub fn upload_part<'a>(&'a self, request: BundlePart, caller: &'a Caller) -> Boxed<'a, Result<bool>> {
        let BundlePart { hash, bytes, position, base64 } = request;
        Box::pin(async move {
            let entry = StoredBundle { hash, bytes, by: name_of(caller), ..StoredBundle::default() };
            let part = BASE64_STANDARD.decode(base64).map_err(invalid)?;
            let tables = self.tables()?;
            let is_complete = tables.upload_part(&entry, position, part.into(), BUNDLES_MAX).await?;
            if is_complete {
                tables.note_kept(&entry.hash, &[], tables.read_catalog().await?.current()).await?;
            }
            Ok(is_complete)
        })
    }

    /// Stores a bundle with the tables of this one and the current code, and returns its hash.
    pub fn keep_code<'a>(&'a self, request: BundleHash, caller: &'a Caller) -> Boxed<'a, Result<String>> {
        Box::pin(async move { self.tables()?.keep_code(&request.hash, &name_of(caller)).await })
    }
}

async fn propose_publication(subject: &Subject, request: Publish) -> Result<Proposal> {
    let Publish { hash, at, parts, base, .. } = request;
    subject.propose(&hash, selection(parts, base), Cause::Publication, time_of(subject, at)?).await
}

/// Also returns the number of the version.
async fn propose_rollback(subject: &Subject, request: Rollback) -> Result<(u64, Proposal)> {
    let Rollback { version, parts, keep_code, base, .. } = request;
    let catalog = subject.read_catalog().await?;
    let found = match version {
        Some(number) => catalog.versions.iter().find(|entry| entry.number == number),
        None if keep_code || parts.is_some() => {
            let is_selected = |change: &Change| {
                is_named(parts.as_deref(), &change.part) && !(keep_code && change.part == CODE)
            };
            let history = subject.history(&catalog).await?;
            let last = history.iter().rfind(|version| version.changes.iter().any(is_selected));
            last.and_then(|last| catalog.versions.iter().rfind(|entry| entry.number < last.number))
        }
        None => catalog.versions.iter().nth_back(1),
    };
    let found = found.ok_or_else(|| invalid("there is no such earlier version; `data list` shows them"))?;
    if catalog.bundle(&found.hash).is_err() {
        return Err(invalid(format_args!(
            "the bundle of version {} is no longer stored; publish its files",
            found.number
        )));
    }

    let mut proposal = subject.propose(&found.hash, selection(parts, base), Cause::Rollback, 0).await?;
    proposal.changes.retain(|change| !keep_code || change.part != CODE);
    Ok((found.number, proposal))
}

fn selection(parts: Option<Vec<String>>, base: Option<Parts>) -> Selection {
    match (parts, base) {
        (parts, Some(mut base)) => {
            base.retain(|part, _| is_named(parts.as_deref(), part));
            Selection::Seen(base)
        }
        (Some(parts), None) => Selection::Named(parts),
        (None, None) => Selection::Default,
    }
}

/// Without names, a request is for all parts. Operators call the scripts `code`.
fn is_named(names: Option<&[String]>, part: &str) -> bool {
    names.is_none_or(|names| names.iter().any(|name| name == part || name == "code" && part == CODE))
}

async fn differences(before: Bundle, after: Bundle, skip: usize) -> Result<Value> {
    in_background(move || {
        let before = before.document().map_err(invalid)?;
        Ok(json!(game_data::diff::between(&before, &after.document().map_err(invalid)?, skip)))
    })
    .await
}

fn entry_of(caller: &Caller, accepted: &[String]) -> Publication {
    let accepted = accepted.iter().take(ACCEPTED_MAX).map(|name| truncated(name, NAME_BYTES_MAX).to_owned());
    Publication {
        by: name_of(caller),
        approved_by: caller.approved_by.clone().unwrap_or_default(),
        note: truncated(&caller.reason, NOTE_BYTES_MAX).to_owned(),
        accepted: accepted.collect(),
        ..Publication::default()
    }
}

pub(crate) fn name_of(caller: &Caller) -> String {
    truncated(&caller.name, NAME_BYTES_MAX).to_owned()
}

/// Returns 0 for now.
fn time_of(subject: &Subject, text: Option<String>) -> Result<u64> {
    let Some(text) = &text else { return Ok(0) };
    let options = FilesConfig::of(&subject.provider.settings).options().map_err(invalid)?;
    let at_ms = unix_millis(options.parse_time(text).map_err(invalid)?);
    if at_ms <= subject.now_ms() {
        return Err(invalid(format_args!("{text:?} has passed; omit the time to publish now")));
    }
    Ok(at_ms)
}
