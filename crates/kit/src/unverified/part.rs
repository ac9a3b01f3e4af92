//! Registers the reports of clients.

use std::sync::Arc;

use super::{Allowed, SCORE, UnverifiedRequests};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Services, handle};

impl Kit {
    /// Enables the module `Unverified`, which refuses every request without an allowance. Each allowance enables it
    /// too. Keep this call after removing the last one, so that exports and erasures still cover its records.
    pub fn unverified(self) -> Self {
        self.part::<UnverifiedRequests>()
    }

    /// Returns the warnings that `data check` cannot give, since they concern no table: the boards whose seasons reward
    /// the scores of clients. A provider's start logs them.
    pub fn warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        #[cfg(feature = "seasons-core")]
        for Allowed { kind, name, allowance, .. } in self.registry.declared() {
            if *kind == SCORE && !allowance.accept_rewards && self.has_season_rewards(name) {
                warnings.push(format!(
                    "a client that lies about its score wins the season rewards of the board {name:?}; remove them, or \
                     set accept_rewards in the allowance"
                ));
            }
        }
        warnings
    }

    pub(super) fn allow(self, allowed: Allowed) -> Self {
        self.declare(allowed).unverified()
    }

    /// A last step, since the warnings depend on the seasons and parts that the game chooses later.
    fn with_unverified_module(self) -> Self {
        let warnings = self.warnings();
        let kit = self.module(move |setup| {
            warnings.iter().for_each(|warning| tracing::warn!("{warning}"));
            UnverifiedRequests::open(setup)
        });
        #[cfg(feature = "counters")]
        let kit = kit.with_unverifiable_counters();
        kit
    }
}

handle!(UnverifiedRequests);

impl Part for UnverifiedRequests {
    const NAME: &str = "unverified";
    const MODULES: fn(Kit) -> Kit = |kit| kit.last_step(Kit::with_unverified_module);
    const SUPPORT: Step = NOTHING;
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] = &[];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((135, "unverified", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |_, _| {};
}
