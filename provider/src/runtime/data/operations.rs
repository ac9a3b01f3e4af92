//! The operations that the console and the command line share.

use std::sync::Arc;

use agent::protocol::{Caller, truncated};
use base64::prelude::{BASE64_STANDARD, Engine};
use node::admin::{Call, CallFailure};
use schemars::JsonSchema;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tables::Tx;
use wire::code;

use super::declare::Declarations;
use super::files::FilesConfig;
use super::preview::Checks;
use super::publish::Outcome;
use super::records::{Publication, StoredBundle};
use super::retention::BUNDLES_MAX;
use super::settings::Overrides;
use super::subject::{Content, Subject};
use super::{TABLES, describe, in_background, invalid};
use crate::api::db::DbExt;
use crate::runtime::setup::Setup;
use crate::shared::error::Result;
use crate::shared::unix_time::unix_millis;

const NAME_BYTES_MAX: usize = 64;
const NOTE_BYTES_MAX: usize = 256;
/// The versions and the bundles of all subjects in one list, which must fit into a function's result.
const LISTED_MAX: usize = 400;

/// All subjects of a provider.
#[derive(Clone)]
pub(crate) struct Subjects(Arc<[Arc<Subject>]>);

#[derive(Deserialize, JsonSchema)]
pub(super) struct Compare {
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
pub(super) struct Publish {
    /// "tables", or a section of live settings.
    #[serde(default = "tables")]
    subject: String,
    hash: String,
    /// A time such as 2030-01-31T18:00+08:00; by default now.
    at: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Rollback {
    #[serde(default = "tables")]
    subject: String,
    /// By default the version before the current one.
    version: Option<u64>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Set {
    /// A section of live settings, such as "game.event".
    subject: String,
    /// All overrides. Other keys return to their configured values.
    values: Overrides,
    /// A time such as 2030-01-31T18:00+08:00; by default now.
    at: Option<String>,
}

#[derive(Deserialize, JsonSchema)]
pub(super) struct Cancel {
    #[serde(default = "tables")]
    subject: String,
    number: u64,
}

#[derive(Deserialize)]
struct Upload {
    hash: String,
    bytes: u32,
    position: u32,
    base64: String,
}

fn tables() -> String {
    TABLES.to_owned()
}

impl Subjects {
    pub(super) fn open(setup: &Setup) -> Result<Self> {
        if let Some(open) = setup.parts.data.get() {
            return Ok(open.clone());
        }
        let declared = Declarations::of(&setup.parts.common.game.settings);
        if declared.contents.iter().filter(|it| matches!(it, Content::Tables(_))).count() > 1 {
            return Err(invalid("`.data(…)` is called twice; put all tables into one schema"));
        }
        let all =
            declared.contents.iter().map(|it| Subject::open(setup, it.clone())).collect::<Result<_>>()?;
        Ok(setup.parts.data.get_or_init(|| Self(all)).clone())
    }

    pub(super) fn all(&self) -> &[Arc<Subject>] {
        &self.0
    }

    pub(super) fn find(&self, name: &str) -> Result<&Arc<Subject>> {
        self.0.iter().find(|subject| subject.name == name).ok_or_else(|| {
            let names: Vec<_> = self.0.iter().map(|subject| &*subject.name).collect();
            invalid(format_args!("the game has no {name:?} to publish, only {}", names.join(", ")))
        })
    }

    pub(super) async fn list(&self) -> Result<Value> {
        let count = LISTED_MAX / self.0.len().max(1);
        let mut subjects = Vec::new();
        for subject in self.all() {
            let catalog = subject.read_catalog().await?;
            let settings = match &subject.content {
                Content::Settings(section) => section
                    .describe(&subject.download(catalog.current()).await?, &subject.common.game.settings)?,
                Content::Tables(_) => Value::Null,
            };
            subjects.push(json!({
                "subject": subject.name,
                "current": catalog.current(),
                "versions": Vec::from_iter(catalog.versions.iter().rev().take(count)),
                "scheduled": catalog.scheduled,
                "bundles": Vec::from_iter(catalog.bundles.iter().rev().filter(|it| it.is_complete).take(count)),
                "settings": settings,
            }));
        }
        Ok(json!({ "subjects": subjects }))
    }

    pub(super) async fn compare(&self, Compare { subject, from, to, skip }: Compare) -> Result<Value> {
        let subject = self.find(&subject)?;
        let catalog = subject.read_catalog().await?;
        let before = subject.download(from.as_deref().unwrap_or(catalog.current())).await?;
        let after = subject.download(&to).await?;
        in_background(move || {
            let before = before.document().map_err(invalid)?;
            Ok(json!(game_data::diff::between(&before, &after.document().map_err(invalid)?, skip)))
        })
        .await
    }

    pub(super) async fn publish(&self, request: Publish, caller: &Caller) -> Result<Outcome> {
        self.publish_with(request, caller, Checks::Run).await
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
            ..Publication::default()
        };
        Box::pin(subject.publish(wanted, checks)).await
    }

    pub(super) async fn roll_back(
        &self,
        Rollback { subject, version }: Rollback,
        caller: &Caller,
    ) -> Result<Outcome> {
        let catalog = self.find(&subject)?.read_catalog().await?;
        let found = match version {
            Some(number) => catalog.versions.iter().find(|it| it.number == number),
            None => catalog.versions.iter().nth_back(1),
        };
        let found =
            found.ok_or_else(|| invalid("there is no such earlier version; `data list` shows them"))?;
        let mut caller = caller.clone();
        if caller.reason.is_empty() {
            caller.reason = format!("rollback to version {}", found.number);
        }
        self.publish_with(Publish { subject, hash: found.hash.clone(), at: None }, &caller, Checks::Skip)
            .await
    }

    pub(super) async fn set(
        &self,
        Set { subject: name, values, at }: Set,
        caller: &Caller,
    ) -> Result<Outcome> {
        let subject = self.find(&name)?;
        let Content::Settings(section) = &subject.content else {
            return Err(invalid("tables are published from files"));
        };
        let bundle = section.pack(&values)?;
        // Before the upload, so that typing mistakes do not displace stored versions.
        section.load(&bundle, &subject.common.game.settings)?;
        subject.upload(&bundle, &name_of(caller)).await?;
        self.publish(Publish { subject: name, hash: bundle.hash().to_owned(), at }, caller).await
    }

    pub(super) async fn cancel(&self, Cancel { subject, number }: Cancel) -> Result<()> {
        let subject = self.find(&subject)?;
        let cancel = |tx: &mut Tx| {
            let scheduled = &mut subject.catalogs.get_or_default(tx, &subject.name)?.scheduled;
            let removed = scheduled.extract_if(.., |it| it.number == number).next();
            removed
                .map(drop)
                .ok_or_else(|| invalid(format_args!("no scheduled publication has the number {number}")))
        };
        subject.db.transact(cancel).await
    }

    /// Serves a call of the command line. It needs neither a mesh nor a control plane.
    pub async fn operate(&self, call: Call) -> Result<String, CallFailure> {
        let result = Box::pin(self.perform(&call)).await;
        result
            .map(|it| it.to_string())
            .map_err(|error| CallFailure { code: code::EXCEPTION.number, text: describe(error) })
    }

    async fn perform(&self, call: &Call) -> Result<Value> {
        let caller: Caller = arguments(call)?;
        Ok(match &*call.method {
            "list" => self.list().await?,
            "publish" => json!(self.publish(arguments(call)?, &caller).await?),
            "rollback" => json!(self.roll_back(arguments(call)?, &caller).await?),
            "set" => json!(self.set(arguments(call)?, &caller).await?),
            "cancel" => json!(self.cancel(arguments(call)?).await?),
            "upload" => {
                let Upload { hash, bytes, position, base64 } = arguments(call)?;
                let entry = StoredBundle { hash, bytes, by: name_of(&caller), ..StoredBundle::default() };
                let part = BASE64_STANDARD.decode(base64).map_err(invalid)?;
                json!(self.find(TABLES)?.upload_part(&entry, position, part.into(), BUNDLES_MAX).await?)
            }
            other => return Err(invalid(format_args!("there is no method {other:?}"))),
        })
    }
}

fn arguments<T: DeserializeOwned>(call: &Call) -> Result<T> {
    serde_json::from_str(&call.json).map_err(invalid)
}

pub(super) fn name_of(caller: &Caller) -> String {
    truncated(&caller.name, NAME_BYTES_MAX).to_owned()
}

fn future_time(subject: &Subject, text: &str) -> Result<u64> {
    let options = FilesConfig::of(&subject.common.game.settings).options().map_err(invalid)?;
    let at_ms = unix_millis(options.parse_time(text).map_err(invalid)?);
    if at_ms > subject.now_ms() {
        Ok(at_ms)
    } else {
        Err(invalid(format_args!("{text:?} has passed; omit the time to publish now")))
    }
}
