//! The parts of one provider. Only the runtime holds all of them.

use std::sync::{Arc, OnceLock};

use crate::gateway::auth::Judge;
use crate::gateway::state::Gateways;
use crate::records::Records;
use crate::redirect::Redirects;
use crate::shared::common::Common;

/// Handles to every part of a provider.
pub(crate) struct Parts {
    pub common: Arc<Common>,
    pub gateways: Arc<Gateways>,
    pub redirects: Arc<Redirects>,
    /// Set when a module first requests a table.
    pub records: OnceLock<Arc<Records>>,
    /// Named services of the mesh.
    #[cfg(feature = "cluster")]
    pub offered: super::cluster::Offered,
}

impl Parts {
    pub fn new(common: Arc<Common>, judge: Option<Judge>) -> Arc<Self> {
        let gateways = Gateways::new(common.clone(), judge);
        Arc::new(Self {
            common,
            redirects: Redirects::new(gateways.clone()),
            gateways,
            records: OnceLock::new(),
            #[cfg(feature = "cluster")]
            offered: super::cluster::Offered::default(),
        })
    }
}
