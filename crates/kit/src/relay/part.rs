//! Registers the queues, the module `Matchmaking` and the match type `Relay`.

use std::collections::BTreeMap;
use std::sync::Arc;

use linkstead::arena::Hooks;
use linkstead::prelude::*;

use super::{Matchmaking, MatchmakingRequests, Relay, RelayQueue};
use crate::common::error::misconfigured;
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Registry, Step};
use crate::common::services::{Services, handle};

/// The arguments of one call of [`Kit::relay`].
struct Declared {
    name: String,
    queue: RelayQueue,
}

impl Kit {
    /// Adds a queue of relayed matches, with its lobbies. Call it once for each queue. With the part `parties`, parties
    /// can enter it too.
    ///
    /// ```
    /// use linkstead_kit::Kit;
    /// use linkstead_kit::relay::RelayQueue;
    ///
    /// linkstead::provider("game").with(Kit::new().relay("race", RelayQueue::new(2..=4)));
    /// ```
    pub fn relay(self, name: &str, queue: RelayQueue) -> Self {
        self.declare(Declared { name: name.to_owned(), queue }).part::<Matchmaking>()
    }
}

handle!(Matchmaking, matchmaking of "relay");

impl Part for Matchmaking {
    const NAME: &str = "relay";
    const MODULES: fn(Kit) -> Kit = |kit| {
        #[cfg(feature = "parties")]
        let kit = kit.last_step(admit_parties);
        kit.module(MatchmakingRequests::open).step(|builder| builder.matches(hooks))
    };
    const SUPPORT: Step = NOTHING;
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] = &[
        (MatchmakingRequests::ENTER.name, Rate::Matchmaking),
        (MatchmakingRequests::OPEN_LOBBY.name, Rate::Matchmaking),
        (MatchmakingRequests::JOIN_LOBBY.name, Rate::Matchmaking),
        (MatchmakingRequests::SET_READY.name, Rate::Matchmaking),
        (MatchmakingRequests::REMOVE_FROM_LOBBY.name, Rate::Matchmaking),
    ];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((25, "matchmaking", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |_, _| {};
}

#[cfg(feature = "parties")]
fn admit_parties(kit: Kit) -> Kit {
    if !kit.has("parties") {
        return kit;
    }

    // A repeated name gets the error of `checked_queues`.
    let open = kit.registry.declared::<Declared>().filter(|it| !it.queue.lobbies_only);
    let names: std::collections::BTreeSet<_> = open.map(|it| it.name.clone()).collect();
    names.iter().fold(kit, |kit, name| kit.party_queue::<Relay>(name))
}

fn hooks(setup: &Setup) -> Result<Hooks<Relay>> {
    let queues = Matchmaking::open(setup)?.queues;
    Ok(queues.iter().fold(Hooks::new(), |hooks, (name, queue)| hooks.queue(queue.rules(name))))
}

/// Returns the game's queues by name, or the error that fails the start.
pub(super) fn checked_queues(registry: &Registry) -> Result<BTreeMap<String, RelayQueue>> {
    let mut queues = BTreeMap::new();
    for Declared { name, queue } in registry.declared() {
        let call = format!("Kit::relay({name:?})");
        if let Err(bad) = queue.check(name) {
            return Err(misconfigured(format!("{call}.{}", bad.key).trim_end_matches('.'), bad.why));
        }
        if queues.insert(name.clone(), queue.clone()).is_some() {
            return Err(misconfigured(&call, "two queues have this name; rename one"));
        }
    }
    Ok(queues)
}
