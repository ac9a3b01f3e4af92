//! An example on the kit: players collect cards, finish quests, make friends, found guilds and claim mail. The game
//! itself has only coins, cards and duels.

mod bots;
pub mod collection;
pub mod design;
pub mod duels;
mod hooks;
mod notifications;
mod ranking;
mod store;
mod web;

use linkstead::arena::Match;
use linkstead_kit::Kit;

use crate::messages::{DuelSetup, DuelSummary};

/// The messages of `proto/cards.proto`.
pub mod messages {
    include!(concat!(env!("OUT_DIR"), "/cards.rs"));
}

/// Builds a provider. Several providers need a shared database and a global cache.
pub fn provider() -> linkstead::Builder {
    provider_with::<duels::Duel>()
}

/// Builds a provider with these rules for duels, so that a test can run two builds.
pub fn provider_with<M: Match<Setup = DuelSetup, Summary = DuelSummary>>() -> linkstead::Builder {
    provider_on::<M>(Kit::all().push(|_| Ok(notifications::Printer)))
}

/// Builds a provider on this kit. The comparison with Nakama passes one with fewer parts.
pub fn provider_on<M: Match<Setup = DuelSetup, Summary = DuelSummary>>(kit: Kit) -> linkstead::Builder {
    let kit = kit.economy(design::TableCatalog::open).trades().purchases("test", |_| Ok(store::TestStore));
    let kit = kit.counter_names(&[duels::WINS]).asset_names(|data, name| design::asset(data, name).is_some());
    linkstead::provider("cards")
        // The defaults do not switch a storage of release 0.1.2.
        .dependent_records()
        .descriptors(include_bytes!(concat!(env!("OUT_DIR"), "/cards.bin")))
        .settings::<web::Settings>("game.web")
        .data(design::PATH, design::schema())
        .live_settings::<design::Event>("game.event")
        .check_settings(design::Event::check)
        .module(collection::Cards::open)
        .with(ranking::add_to(kit).hooks(hooks::CardHooks::open))
        .matches(duels::hooks::<M>)
        .module(duels::Duels::open)
        .bots(bots::Collector::default)
        .http(web::routes)
}
