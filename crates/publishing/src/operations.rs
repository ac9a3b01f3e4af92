//! The operations of the console and the command line. The provider declares a function for each.

use std::any::TypeId;
use std::sync::Arc;

use agent::protocol::{Caller, truncated};
use base64::prelude::{BASE64_STANDARD, Engine};
use node::task::Boxed;
use schemars::JsonSchema;
use serde::Deserialize;
use serde_json::{Value, json};
use tables::Tx;

use crate::declarations::{Content, Declarations};
use crate::error::{Result, invalid};
use crate::files::FilesConfig;
use crate::preview::Checks;
use crate::provider::Provider;
use crate::publish::Outcome;
use crate::records::{Publication, StoredBundle};
use crate::retention::BUNDLES_MAX;
use crate::settings::Overrides;
use crate::subject::{Subject, Tables};
use crate::warnings::{Reader, listed};
use crate::{TABLES, in_background, unix_millis};

const NAME_BYTES_MAX: usize = 64;
pub(crate) const NOTE_BYTES_MAX: usize = 256;
/// The versions and the bundles of all subjects in one list, which must fit into a function's result.
const LISTED_MAX: usize = 400;

/// All subjects of a provider.
#[derive(Clone)]
pub struct Subjects(Arc<[Arc<Subject>]>);

#[derive(Deserialize, JsonSchema)]
pub struct Compare {
    #[serde(default = "tables")]
    subject: String,
    /// The hash of the earlier bundle; by default the current one.
    from: Option<String>,
    to: String,
    /// The `next` of the previous page.
    #[serde(default)]
    skip: usize,
}

#[derive(Deserialize, JsonSchema)]
pub struct Publish {
    /// "tables", or a section of live settings.
    #[serde(default = "tables")]
    subject: String,
    hash: String,
    /// A time such as 2030-01-31T18:00+08:00; by default now.
    at: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub struct Rollback {
    #[serde(default = "tables")]
    subject: String,
    /// By default the version before the current one.
    version: Option<u64>,
}

#[derive(Deserialize, JsonSchema)]
pub struct Set {
    /// A section of live settings, such as "game.event".
    subject: String,
    /// All overrides. Other keys return to their configured values.
    values: Overrides,
    /// A time such as 2030-01-31T18:00+08:00; by default now.
    at: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub struct Cancel {
    #[serde(default = "tables")]
    subject: String,
    number: u64,
}

#[derive(Deserialize, JsonSchema)]
pub struct BundleHash {
    /// The hash of a stored bundle of the tables.
    hash: String,
}

#[derive(Deserialize, JsonSchema)]
pub struct BundlePart {
    /// The hash of the whole bundle.
    hash: String,
    /// The size of the whole bundle.
    bytes: u32,
    /// The number of this part, from 0.
    position: u32,
    base64: String,
}

fn tables() -> String {
    TABLES.to_owned()
}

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

    /// Returns one page of the differences between two bundles. The first page against the current one has the
    /// warnings about a publication.
    pub fn compare(&self, request: Compare) -> Boxed<'_, Result<Value>> {
        let Compare { subject, from, to, skip } = request;
        Box::pin(async move {
            let subject = self.find(&subject)?;
            let catalog = subject.read_catalog().await?;
            let before = subject.download(from.as_deref().unwrap_or(catalog.current())).await?;
            let after = subject.download(&to).await?;

            let compare = move || {
                let before = before.document().map_err(invalid)?;
                Ok(json!(game_data::diff::between(&before, &after.document().map_err(invalid)?, skip)))
            };
            let mut diff = in_background(compare).await?;

            let is_publication = from.is_none() && skip == 0;
            diff["warnings"] = json!(if is_publication {
                subject.warnings(&to, Reader::Operator).await?
            } else {
                Vec::new()
            });
            Ok(diff)
        })
    }

    /// Publishes a stored bundle, if every provider and the game's checks accept it.
    pub fn publish<'a>(&'a self, request: Publish, caller: &'a Caller) -> Boxed<'a, Result<Outcome>> {
        Box::pin(self.publish_with(request, caller, Checks::Run))
    }

    async fn publish_with(&self, request: Publish, caller: &Caller, checks: Checks) -> Result<Outcome> {
        let Publish { subject, hash, at } = request;
        let subject = self.find(&subject)?;

        let wanted = Publication {
            hash,
            at_ms: at.map_or(Ok(0), |at| future_time(subject, &at))?,
            by: name_of(caller),
            approved_by: caller.approved_by.clone().unwrap_or_default(),
            note: truncated(&caller.reason, NOTE_BYTES_MAX).to_owned(),
            is_rollback: checks == Checks::Skip,
            ..Publication::default()
        };
        Box::pin(subject.publish(wanted, checks)).await
    }

    /// Publishes an earlier version again, without the game's checks.
    pub fn roll_back<'a>(&'a self, request: Rollback, caller: &'a Caller) -> Boxed<'a, Result<Outcome>> {
        let Rollback { subject, version } = request;
        Box::pin(async move {
            let found = earlier_version(self.find(&subject)?, version).await?;

            let mut caller = caller.clone();
            if caller.reason.is_empty() {
                caller.reason = format!("rollback to version {}", found.number);
            }
            self.publish_with(Publish { subject, hash: found.hash, at: None }, &caller, Checks::Skip).await
        })
    }

    /// Replaces the overrides of a section of live settings.
    pub fn set<'a>(&'a self, request: Set, caller: &'a Caller) -> Boxed<'a, Result<Outcome>> {
        let Set { subject: name, values, at } = request;
        Box::pin(async move {
            let subject = self.find(&name)?;
            let Content::Settings(section) = &subject.content else {
                return Err(invalid("tables are published from files"));
            };

            let bundle = section.pack(&values)?;
            // Before the upload, so that typing mistakes do not displace stored versions.
            section.load(&bundle, &subject.provider.settings)?;

            subject.upload(&bundle, &name_of(caller)).await?;
            self.publish(Publish { subject: name, hash: bundle.hash().to_owned(), at }, caller).await
        })
    }

    /// Cancels a scheduled publication.
    pub fn cancel(&self, request: Cancel) -> Boxed<'_, Result<()>> {
        let Cancel { subject, number } = request;
        Box::pin(async move {
            let subject = self.find(&subject)?;
            let cancel = |tx: &mut Tx| {
                let scheduled = &mut subject.catalogs.get_or_default(tx, &subject.name)?.scheduled;
                let removed = scheduled.extract_if(.., |it| it.number == number).next();
                removed
                    .map(drop)
                    .ok_or_else(|| invalid(format_args!("no scheduled publication has the number {number}")))
            };

            subject.transact(cancel).await
        })
    }

    /// Stores one part of a bundle of the tables, which may have code. Returns whether the bundle is complete.
    pub fn upload_part<'a>(&'a self, request: BundlePart, caller: &'a Caller) -> Boxed<'a, Result<bool>> {
        let BundlePart { hash, bytes, position, base64 } = request;
        Box::pin(async move {
            let entry = StoredBundle { hash, bytes, by: name_of(caller), ..StoredBundle::default() };
            let part = BASE64_STANDARD.decode(base64).map_err(invalid)?;
            self.tables()?.upload_part(&entry, position, part.into(), BUNDLES_MAX).await
        })
    }

    /// Stores a bundle with the tables of this one and the current code, and returns its hash.
    pub fn keep_code<'a>(&'a self, request: BundleHash, caller: &'a Caller) -> Boxed<'a, Result<String>> {
        Box::pin(async move { self.tables()?.keep_code(&request.hash, &name_of(caller)).await })
    }

    /// Returns the names of the tables in which a bundle differs from the current one.
    pub fn changed_tables(&self, request: BundleHash) -> Boxed<'_, Result<Vec<String>>> {
        Box::pin(async move { self.tables()?.changed_tables(&request.hash).await })
    }

    /// Returns the losses that a publication would cause.
    pub fn publish_warnings(&self, request: Publish) -> Boxed<'_, Result<Vec<String>>> {
        let Publish { subject, hash, at } = request;
        Box::pin(async move {
            let subject = self.find(&subject)?;
            let at_ms = at.map_or(Ok(0), |at| future_time(subject, &at))?;
            Ok(listed(&subject.change_warnings(&hash, at_ms, Reader::Operator).await?))
        })
    }

    /// Returns the losses that a rollback would cause.
    pub fn rollback_warnings(&self, request: Rollback) -> Boxed<'_, Result<Vec<String>>> {
        let Rollback { subject, version } = request;
        Box::pin(async move {
            let subject = self.find(&subject)?;
            let hash = earlier_version(subject, version).await?.hash;
            subject.warnings(&hash, Reader::RollingBack).await
        })
    }
}

async fn earlier_version(subject: &Subject, number: Option<u64>) -> Result<Publication> {
    let catalog = subject.read_catalog().await?;
    let found = match number {
        Some(number) => catalog.versions.iter().find(|it| it.number == number),
        None => catalog.versions.iter().nth_back(1),
    };
    found.cloned().ok_or_else(|| invalid("there is no such earlier version; `data list` shows them"))
}

pub(crate) fn name_of(caller: &Caller) -> String {
    truncated(&caller.name, NAME_BYTES_MAX).to_owned()
}

fn future_time(subject: &Subject, text: &str) -> Result<u64> {
    let options = FilesConfig::of(&subject.provider.settings).options().map_err(invalid)?;
    let at_ms = unix_millis(options.parse_time(text).map_err(invalid)?);
    if at_ms <= subject.now_ms() {
        return Err(invalid(format_args!("{text:?} has passed; omit the time to publish now")));
    }
    Ok(at_ms)
}
