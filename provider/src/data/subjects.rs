//! Opens a provider's data tables and live settings, and supplies the services that their publications need.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};

use node::task::Boxed;
use publishing::{Game, Provider, Subjects};
use tables::Backend;
use wire::code;

use super::error::for_publication;
use crate::gateway::state::Gateways;
use crate::runtime::building::publication_checks::PublicationChecks;
use crate::runtime::building::setup::Setup;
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
        gateways: Arc::downgrade(&parts.gateways),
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
    gateways: Weak<Gateways>,
}

impl Game for DataUsers {
    fn problems(&self) -> Boxed<'_, publishing::Result<BTreeSet<String>>> {
        Box::pin(async { self.checks.problems().await.map_err(for_publication) })
    }

    fn is_alone(&self) -> bool {
        self.is_alone
    }

    fn set_outdated(&self, why: Option<String>) {
        if let Some(gateways) = self.gateways.upgrade() {
            crate::runtime::health::publish_outdated(&gateways, why);
        }
    }

    fn bundles_of_matches(&self) -> Boxed<'_, publishing::Result<BTreeMap<String, u64>>> {
        Box::pin(async {
            let stopping = || publishing::Error::framework(&code::SHUTTING_DOWN, "the provider is stopping");
            let backend = self.backend.upgrade().ok_or_else(stopping)?;
            arena::host::data_in_use(&*backend).await.map_err(|error| for_publication(error.into()))
        })
    }
}
