//! The game that wrote the fixtures of commit d35d10e. Never change its tables, IDs or rules.

pub mod extensions;
pub mod first;
pub mod market;
pub mod nim;
pub mod office;

use linkstead::arena::{Hooks, Queue, Turn};
use linkstead::data::Schema;
use linkstead::prelude::*;
use linkstead::requests::Plugin;
use linkstead_kit::Kit;
use linkstead_kit::leaderboards::{Board, Scoring};
use linkstead_kit::mail::{Draft, Mail};
use linkstead_kit::messages::SeasonReward;
use linkstead_kit::seasons::Season;

use extensions::{Badge, Event, Rules, Till, Ware, Wares};

pub fn provider() -> Builder {
    let season = Season::starting("0 0 * * *", "UTC").ending("0 1 * * *").fee("coins", 10).brackets(2);
    let kit = Kit::new().accounts().passwords().verifier("badge", |_| Ok(Badge));
    let kit = kit.friends().guilds().parties().chat().mail().disable("Guilds.disband");
    let kit = kit
        .economy(|setup| setup.data().map(Wares))
        .purchases("till", |_| Ok(Till))
        .leaderboards([Board::new("laps").lowest_first()])
        .seasons(
            Board::new("cup").scoring(Scoring::Sum),
            season.reward(SeasonReward::new(1, "Rank {rank}").attach("coins", 500)),
        )
        .hooks(Rules::open);
    linkstead::provider("fair")
        .data(concat!(env!("CARGO_MANIFEST_DIR"), "/design"), Schema::new().table::<Ware>())
        .live_settings::<Event>("game.event")
        .module(market::Market::open)
        .with(kit)
        .with(Games)
}

struct Games;

impl Plugin for Games {
    const NAME: &str = "Games";
    const DESCRIPTORS: &[u8] = &[];

    fn add_to(self, builder: Builder) -> Builder {
        builder.module(office::Office::open).matches::<nim::Nim>(|setup| {
            let mail = Mail::open(setup)?;
            let hooks = Hooks::new().queue(Queue::new("nim", 2..=2, &()));
            Ok(hooks.on_turn(move |tx, Turn { account, .. }| {
                mail.send(tx, &[office::account(account)?], &Draft::new("Your turn")).map(drop)
            }))
        })
    }
}
