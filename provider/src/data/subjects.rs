//! Opens a provider's data tables and live settings, and supplies the services that their publications need.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use base::Retry;
use game_data::Data;
use node::task::Boxed;
use publishing::{Conflicts, Game, Provider, Subjects};
use tables::raw::RawSchema;
use tables::{Backend, Tx};
use wire::code;

use super::error::for_publication;
use crate::runtime::building::parts::Parts;
use crate::runtime::building::publication_checks::PublicationChecks;
use crate::runtime::building::setup::Setup;
use crate::runtime::versions::Versions;
use crate::shared::error::{Error, Result};

/// Returns the provider's subjects, and opens them at the first call.
pub(super) fn open(setup: &Setup) -> Result<Subjects> {
    let parts = &setup.parts;
    if let Some(open) = parts.data.get() {
        return Ok(open.clone());
    }

    let db = setup.db()?;
    let records = parts.records.get();
    let records = records.ok_or_else(|| Error::framework(&code::EXCEPTION, "the records are not open"))?;
    let users = DataUsers {
        checks: PublicationChecks::open(setup)?,
        backend: records.backend(),
        is_alone: !records.is_shared(),
        parts: Arc::downgrade(parts),
    };

    let common = &parts.common;
    let subjects = Subjects::open(Provider {
        node: common.identity.node.to_string(),
        is_first: common.identity.server_id.0 == 1,
        accepted: common.config.accept.clone(),
        settings: common.game.settings.clone(),
        clock: common.game.clock.clone(),
        service_manager: common.service_manager.clone(),
        db,
        game: Box::new(users),
    })?;
    Ok(parts.data.get_or_init(|| subjects).clone())
}

struct DataUsers {
    checks: PublicationChecks,
    /// The storage, which has the heads of matches.
    backend: Weak<dyn Backend>,
    is_alone: bool,
    parts: Weak<Parts>,
}

impl DataUsers {
    /// Returns `None` in a game whose code has no binding.
    fn versions(&self) -> publishing::Result<Option<Arc<Versions>>> {
        let parts = self.parts.upgrade().ok_or_else(stopping)?;
        parts.versions.get().map(|versions| versions.upgrade().ok_or_else(stopping)).transpose()
    }

    /// Returns the other modules that have open matches, each with the hash that one of them uses.
    async fn matches_besides(&self, modules: &[i32]) -> publishing::Result<BTreeMap<i32, String>> {
        let backend = self.backend.upgrade().ok_or_else(stopping)?;
        let found = arena::host::data_of_other_types(&*backend, modules).await;
        let found = found.map_err(|error| for_publication(error.into()))?;
        Ok(found.into_iter().filter_map(|(module, hash)| Some((module, hash?))).collect())
    }
}

impl Game for DataUsers {
    fn problems(&self) -> Boxed<'_, publishing::Result<BTreeSet<String>>> {
        Box::pin(async { self.checks.problems().await.map_err(for_publication) })
    }

    fn is_alone(&self) -> bool {
        self.is_alone
    }

    fn set_outdated(&self, why: Option<String>) {
        if let Some(parts) = self.parts.upgrade() {
            crate::runtime::health::publish_outdated(&parts.gateways, why);
        }
    }

    fn bundles_of_matches(&self) -> Boxed<'_, publishing::Result<BTreeMap<String, u64>>> {
        Box::pin(async {
            let backend = self.backend.upgrade().ok_or_else(stopping)?;
            arena::host::data_in_use(&*backend).await.map_err(|error| for_publication(error.into()))
        })
    }

    fn prepare<'a>(&'a self, version: &'a Data, conflicts: Conflicts) -> Boxed<'a, publishing::Result<()>> {
        Box::pin(async move {
            let Some(versions) = self.versions()? else { return Ok(()) };
            versions.prepare(version, conflicts).await.map_err(refusal)
        })
    }

    fn offer(&self) -> Boxed<'_, publishing::Result<()>> {
        Box::pin(async {
            let Some(versions) = self.versions()? else { return Ok(()) };
            versions.offer().await.map_err(publishing::Error::Refused)
        })
    }

    fn activate(&self, version: &Arc<Data>) -> publishing::Result<()> {
        let Some(versions) = self.versions()? else { return Ok(()) };
        versions.activate(version).map_err(refusal)
    }

    fn unready_indexes(&self, tx: &mut Tx, version: &Data) -> publishing::Result<Vec<(String, String)>> {
        let Some(versions) = self.versions()? else { return Ok(Vec::new()) };
        versions.binding.unready_indexes(tx, version).map_err(for_publication)
    }

    fn record_tables(&self, version: &Data) -> publishing::Result<Vec<RawSchema>> {
        Ok(self.versions()?.map(|versions| versions.tables(version)).unwrap_or_default())
    }

    fn has_matches_besides(&self, mut modules: Vec<i32>) -> Boxed<'_, publishing::Result<bool>> {
        Box::pin(async move {
            let Some(versions) = self.versions()? else { return Ok(false) };
            modules.extend(versions.rust_module_ids());
            Ok(!self.matches_besides(&modules).await?.is_empty())
        })
    }

    fn unhosted_matches(&self) -> Boxed<'_, publishing::Result<BTreeMap<i32, String>>> {
        Box::pin(async {
            let Some(versions) = self.versions()? else { return Ok(BTreeMap::new()) };
            self.matches_besides(&versions.module_ids()).await
        })
    }

    fn host_matches<'a>(&'a self, version: &'a Data, module: i32) -> Boxed<'a, publishing::Result<()>> {
        Box::pin(async move {
            let Some(versions) = self.versions()? else { return Ok(()) };
            versions.host_matches(version, module).await.map_err(refusal)
        })
    }
}

fn stopping() -> publishing::Error {
    publishing::Error::framework(&code::SHUTTING_DOWN, "the provider is stopping")
}

/// Keeps an error that a retry may not repeat, and turns each other one into this provider's refusal.
fn refusal(error: Error) -> publishing::Error {
    match error {
        Error::Framework { code, text } if code.retry != Retry::Never && *code != code::EXCEPTION => {
            publishing::Error::Framework { code, text }
        }
        Error::Framework { text, .. } | Error::Game { text, .. } => publishing::Error::Refused(text),
        Error::Start(error) => publishing::Error::Refused(error.to_string()),
    }
}
