//! An account or key maps to the same provider on every linkd that has the same set of eligible providers.
//!
//! Holds: Z-12, Z-18.

use std::collections::{BTreeMap, BTreeSet};

use base::{ModuleId, NodeId};
use linkd::router::Action;

use super::super::frames::{Route, Said};
use super::super::input::Input;
use super::{Invariant, Observed, Seen, Verdict, hold};

/// The module, the account or key, and the eligible providers.
type Question = (ModuleId, String, BTreeSet<NodeId>);

#[derive(Debug, Default)]
pub struct Affinity {
    answers: BTreeMap<Question, NodeId>,
}

impl Invariant for Affinity {
    fn name(&self) -> &'static str {
        "affinity"
    }

    fn see(&mut self, observed: &Observed, seen: &Seen<'_>) -> Verdict {
        let Seen::Router { at, input: Input::Frame { said: Said::Asked(asked), .. }, actions } = seen else {
            return Ok(());
        };
        for action in *actions {
            let Action::Dispatch { to, sid, .. } = action else { continue };
            let (Some(router), Some(session)) = (observed.router(*at), observed.session(*at, *sid)) else {
                continue;
            };
            let module = asked.way.module();
            let by = match asked.way {
                Route::Key => asked.key.clone(),
                // The shop is routed by load, and a bound module is not routed by hash.
                Route::Hall | Route::Room if !session.binds.contains_key(&module) => session.account.clone(),
                _ => None,
            };
            let (Some(by), Some(chosen)) = (by, router.providers.get(&to.conn)) else { continue };
            let eligible = router.providers.values().filter(|p| p.is_eligible(module, session.version));
            let eligible = eligible.map(|provider| provider.node.clone()).collect();
            let text = format!("{module} {by} among {eligible:?}");
            let before = self.answers.entry((module, by, eligible)).or_insert_with(|| chosen.node.clone());
            hold(*before == chosen.node, || format!("{text} was {before}'s and goes to {}", chosen.node))?;
        }
        Ok(())
    }
}
