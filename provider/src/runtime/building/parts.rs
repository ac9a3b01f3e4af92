//! The parts of one provider. Only the runtime holds all of them.

use std::sync::{Arc, OnceLock};

use node::config::BadSetting;
use node::lock::Mutex;
use tokio::sync::watch;

use crate::functions::entry::Entry;
use crate::gateway::state::Gateways;
use crate::jobs::runner::Jobs;
use crate::records::Records;
use crate::redirect::Redirects;
use crate::runtime::features::matches::Matches;
use crate::runtime::features::raw::RawTableReview;
use crate::runtime::serving::discovery::Listing;
use crate::runtime::serving::handle::Status;
use crate::runtime::serving::unsaved::UnsavedCommits;
use crate::runtime::startup::rehearsal::source::About;
use crate::shared::common::Common;
use crate::timers::Timers;

/// Handles to every part of a provider.
pub struct Parts {
    pub(crate) common: Arc<Common>,
    pub(crate) gateways: Arc<Gateways>,
    pub(crate) redirects: Arc<Redirects>,
    /// Set when a module first requests a table.
    pub(crate) records: OnceLock<Arc<Records>>,
    /// Unix time in microseconds.
    pub(crate) started_at: u64,
    pub(crate) timers: Timers,
    pub(crate) jobs: Jobs,
    pub(crate) matches: Matches,
    /// The kit's check of the tables of a binding.
    pub(crate) raw_table_review: OnceLock<Arc<dyn RawTableReview>>,
    /// Set if the game has data tables or live settings.
    #[cfg(feature = "data")]
    pub(crate) data: OnceLock<publishing::Subjects>,
    /// Set if the game has scripts. The dispatch table owns them.
    #[cfg(feature = "data")]
    pub(crate) versions: OnceLock<std::sync::Weak<crate::runtime::versions::Versions>>,
    /// The functions that a game with data has only at its ops port.
    pub(crate) data_functions: OnceLock<Vec<Entry<Status>>>,
    /// The connection to the control plane, while it runs.
    pub(crate) agent: watch::Sender<Option<(agent::Agent, agent::protocol::Scope)>>,
    pub(crate) listing: Listing,
    /// For a comparison with another build.
    pub(crate) about: About,
    /// The game's own HTTP routes.
    pub(crate) routes: Mutex<Option<axum::Router>>,
    /// Those that modules have added. Only a simulation has any.
    pub(crate) invariants: Mutex<Vec<super::invariants::Invariant>>,
    /// The setting that stopped the provider after it had started.
    pub(crate) fatal: OnceLock<BadSetting>,
    /// Set if the stop has not saved all commits.
    pub(crate) unsaved: OnceLock<UnsavedCommits>,
    /// Named services of the mesh.
    #[cfg(feature = "cluster")]
    pub(crate) offered: crate::runtime::features::offered::Offered,
}

impl Parts {
    pub(crate) fn new(common: Arc<Common>, movable: Vec<i32>, about: About) -> Arc<Self> {
        let gateways = Gateways::new(common.clone(), movable);
        Arc::new(Self {
            common,
            redirects: Redirects::new(gateways.clone()),
            gateways,
            records: OnceLock::new(),
            started_at: node::clock::unix_micros(),
            timers: Timers::default(),
            jobs: Jobs::default(),
            matches: Matches::default(),
            raw_table_review: OnceLock::new(),
            #[cfg(feature = "data")]
            data: OnceLock::new(),
            #[cfg(feature = "data")]
            versions: OnceLock::new(),
            data_functions: OnceLock::new(),
            agent: watch::Sender::new(None),
            listing: Listing::default(),
            about,
            routes: Mutex::new(None),
            invariants: Mutex::default(),
            fatal: OnceLock::new(),
            unsaved: OnceLock::new(),
            #[cfg(feature = "cluster")]
            offered: crate::runtime::features::offered::Offered::default(),
        })
    }
}
