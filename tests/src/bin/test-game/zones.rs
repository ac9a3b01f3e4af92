//! A world for the tests of zones in real processes. Its hooks keep a tally for each player, and record every
//! call that contradicts it.

use std::collections::BTreeMap;

use linkstead::arena::{Context, Crossing, Hooks, Layout, Match, Rejection, Seat, View, Zone};
use linkstead::client::arena::ZoneClient;
use linkstead::client::bots::{Bot, Failure, Scenario};
use linkstead::transactions::{Record, Table};
use linkstead::{Result, Tx, module};
use prost::Message;

/// The next build has the same rules.
#[derive(Clone, PartialEq, Message)]
struct Meadow<const IS_NEXT: bool> {
    #[prost(btree_map = "uint32, message", tag = "1")]
    bags: BTreeMap<u32, Bag>,
}

/// The payload. The rules raise `items`, and `on_enter` sets the rest.
#[derive(Clone, PartialEq, Message)]
struct Bag {
    #[prost(string, tag = "1")]
    owner: String,
    #[prost(uint32, tag = "2")]
    items: u32,
    #[prost(uint32, tag = "3")]
    entries: u32,
}

impl<const IS_NEXT: bool> Match for Meadow<IS_NEXT> {
    const MODULE: i32 = 33;
    const NAME: &'static str = "Meadow";
    const BUILD: &'static str = if IS_NEXT { "2" } else { "1" };
    const CONTINUES: &'static [&'static str] = if IS_NEXT { &["1"] } else { &[] };

    type Setup = String;
    /// The next zone. An empty name gathers an item.
    type Input = String;
    /// The items in the bag.
    type Reply = u32;
    type Entity = Bag;
    type External = ();
    type Event = Bag;
    type Summary = ();

    fn init(_: &mut Context<Self>, _: String, _: &[Seat]) -> Result<Self, String> {
        Ok(Self::default())
    }

    fn apply(&mut self, cx: &mut Context<Self>, seat: u32, zone: String) -> Result<u32, Rejection> {
        let bag = self.bags.get_mut(&seat).expect("only an occupied seat has inputs");
        if zone.is_empty() {
            bag.items += 1;
            cx.emit(bag.clone());
        } else {
            cx.send_player(seat, &zone);
        }
        Ok(bag.items)
    }

    fn tick(&mut self, _: &mut Context<Self>) {}

    fn view(&self, view: &mut View<Bag>) {
        self.bags.iter().for_each(|(seat, bag)| view.add(*seat, bag));
    }

    fn snapshot(&self) -> Vec<u8> {
        self.encode_to_vec()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        Self::decode(snapshot).map_err(|error| error.to_string())
    }
}

impl<const IS_NEXT: bool> Zone for Meadow<IS_NEXT> {
    type Payload = Bag;

    fn layout(name: &str) -> Option<Layout> {
        match name {
            "town" => Some(Layout::new(16).entrance()),
            "field" => Some(Layout::new(2).copies(2).commit_every(5)),
            "hut" => Some(Layout::new(1)),
            _ => None,
        }
    }

    fn entered(&mut self, _: &mut Context<Self>, seat: u32, player: Crossing<Self>) -> Result<(), String> {
        self.bags.insert(seat, player.payload);
        Ok(())
    }

    fn left(&mut self, _: &mut Context<Self>, seat: u32) -> Bag {
        self.bags.remove(&seat).unwrap_or_default()
    }
}

#[derive(Clone, PartialEq, Message, Record, serde::Serialize)]
#[record(table = "tally", id = 78, key = String, durability = "grouped")]
struct Tally {
    #[prost(uint32, tag = "1")]
    entries: u32,
    #[prost(uint32, tag = "2")]
    exits: u32,
    #[prost(uint32, tag = "3")]
    paid: u32,
    /// The first contradiction.
    #[prost(string, tag = "4")]
    problem: String,
}

impl Tally {
    /// Requires the player to be in a zone, with the bag that the earlier hooks imply.
    fn check(&mut self, hook: &str, account: &str, bag: &Bag) {
        let expected = Bag { owner: account.to_owned(), items: self.paid, entries: self.entries };
        if self.problem.is_empty() && (*bag != expected || self.entries != self.exits + 1) {
            self.problem = format!("{hook} of {account} has {bag:?} at {self:?}");
        }
    }
}

fn hooks<const IS_NEXT: bool>(tallies: &Table<String, Tally>) -> Hooks<Meadow<IS_NEXT>> {
    let [entries, events, exits] = [(); 3].map(|()| tallies.clone());
    Hooks::<Meadow<IS_NEXT>>::new()
        .on_enter(move |tx, player: &mut Crossing<Meadow<IS_NEXT>>| -> Result<()> {
            let tally = entries.get_or_default(tx, &player.account)?;
            if tally.entries == 0 {
                player.payload.owner.clone_from(&player.account);
            }
            tally.entries += 1;
            player.payload.entries += 1;
            tally.check("on_enter", &player.account, &player.payload);
            Ok(())
        })
        .on_event(move |tx, delivery| -> Result<()> {
            let tally = events.get_or_default(tx, &delivery.event.owner)?;
            tally.paid += 1;
            tally.check("on_event", &delivery.event.owner, &delivery.event);
            Ok(())
        })
        .on_leave(move |tx, player: &mut Crossing<Meadow<IS_NEXT>>| -> Result<()> {
            let tally = exits.get_or_default(tx, &player.account)?;
            tally.check("on_leave", &player.account, &player.payload);
            tally.exits += 1;
            Ok(())
        })
}

struct Tallies(Table<String, Tally>);

#[module(id = 1)]
impl Tallies {
    /// Returns an account's tally as JSON.
    #[handler(id = 1)]
    async fn read(&self, tx: &mut Tx, account: String) -> Result<String> {
        Ok(serde_json::json!(self.0.get_or_default(tx, &account)?).to_string())
    }
}

/// A bot that sends no request of its own.
struct Visitor;

impl Scenario for Visitor {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        // A fault may interrupt either step, and the next round then logs in again.
        if let Ok(world) = ZoneClient::enter(&bot.client(), Meadow::<false>::MODULE, "town").await {
            let _ = world.leave().await;
        }
        bot.think().await;
        Ok(())
    }
}

pub async fn run<const IS_NEXT: bool>() -> Result<()> {
    linkstead::run(|| {
        linkstead::provider("meadows")
            .zones::<Meadow<IS_NEXT>>(|setup| Ok(hooks(&setup.table()?)))
            .module(|setup| Ok(Tallies(setup.table()?)))
            .bots(|| Visitor)
    })
    .await
}
