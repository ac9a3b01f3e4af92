//! The state that redirect calls share.

use std::sync::Arc;

use super::executor::Executor;

use crate::gateway::state::Gateways;
use crate::shared::common::Common;

/// The handle for making and serving redirect calls.
pub(crate) struct Redirects {
    pub common: Arc<Common>,
    /// For the contexts of called methods, which can push to sessions.
    pub gateways: Arc<Gateways>,
    pub executor: Executor,
}

impl Redirects {
    pub fn new(gateways: Arc<Gateways>) -> Arc<Self> {
        Arc::new(Self { common: gateways.common.clone(), gateways, executor: Executor::default() })
    }
}
