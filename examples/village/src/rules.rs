//! The rules of all zones. They are deterministic and read no records; `world.rs` has the transactions.

use std::ops::RangeInclusive;
use std::time::Duration;

use linkstead::ErrorCode;
use linkstead::arena::{
    Context, Crossing, Layout, Match, Rejection, Seat, View, Viewer, Zone, match_defaults,
};
use linkstead::requests::GameCode;

use crate::map::{GROUND, Map, distance_squared, position};
use crate::messages::input::Action;
use crate::messages::{Area, Furniture, Garden, Harvest, Input, Reply, Sprite, Traveller, Villager};

const FURNITURE: &[&str] = &["bed", "table", "chair", "plant", "lamp"];
/// A player or a hen appears within the first number of tiles, and disappears beyond the second.
const SIGHT: RangeInclusive<u32> = 12..=14;
/// A player takes one step per tick, but this many may arrive together after a delay.
const BURST_STEPS_MAX: u32 = 10;
const LINE_CHARS_MAX: usize = 80;
const LINE_TICKS: u64 = 80;
const REGROW_TICKS: u64 = 200;
pub const RIPENING: Duration = Duration::from_secs(10);

// The entity ids above the seats.
const MAP_ID: u32 = 100;
const FIRST_HEN_ID: u32 = 101;
const FIRST_TILE_ID: u32 = 1_000;

#[derive(ErrorCode)]
pub enum Foul {
    /// The tile is blocked or out of reach.
    BadTile = 1,
    /// The player walks too fast.
    TooFast = 2,
    /// Only its owner furnishes a house.
    NotAtHome = 3,
    /// The action or the furniture is unknown, or the line is too long.
    BadInput = 4,
    /// Something grows there already.
    PlotTaken = 5,
    /// The player has no seed.
    NoSeed = 6,
}

pub fn house_of(account: &str) -> String {
    format!("house:{account}")
}

pub fn garden_of(account: &str) -> String {
    format!("garden:{account}")
}

impl Zone for Area {
    const GRACE: Duration = Duration::from_secs(15);

    type Payload = Traveller;

    fn layout(name: &str) -> Option<Layout> {
        let layout = match name {
            "square" => Layout::new(40).copies(50).entrance(),
            "field" => Layout::new(20).copies(100),
            _ if name.starts_with("house:") || name.starts_with("garden:") => Layout::new(8),
            _ => return None,
        };
        // Only steps, lines and furniture wait for this. A harvest, a seed or a crossing commits at once.
        Some(layout.commit_every(3))
    }

    /// The player appears beside the door to its previous zone, or else at the well or the exit.
    fn entered(&mut self, _: &mut Context<Self>, seat: u32, player: Crossing<Self>) -> Result<(), String> {
        let map = Map::of(&self.name);
        let door = map.find(Map::of(&player.from).door).chain(map.find("wS")).next().unwrap_or_default();
        let is_taken = |tile| self.villagers.values().any(|other| other.tile == tile);
        let ground =
            map.walks(door).into_iter().map(|walk| walk.tile).filter(|tile| ".:_".contains(map.at(*tile)));
        let nearest = ground.min_by_key(|tile| (is_taken(*tile), distance_squared(*tile, door)));
        let tile = nearest.ok_or("the map has no ground")?;

        let traveller = Some(Traveller { visits: player.payload.visits + 1, ..player.payload });
        self.villagers
            .insert(seat, Villager { account: player.account, traveller, tile, ..Villager::default() });
        Ok(())
    }

    fn left(&mut self, _: &mut Context<Self>, seat: u32) -> Traveller {
        self.villagers.remove(&seat).and_then(|villager| villager.traveller).unwrap_or_default()
    }

    /// Berries also grow while the field sleeps.
    fn woke(&mut self, _: &mut Context<Self>, slept: Duration) {
        for tick in self.ripe_at.values_mut() {
            *tick = tick.saturating_sub(slept.as_secs() * u64::from(Self::TICK_RATE));
        }
    }
}

#[match_defaults]
impl Match for Area {
    const MODULE: i32 = 2;
    const NAME: &'static str = "Village";
    const BUILD: &'static str = crate::BUILD;
    const CONTINUES: &'static [&'static str] = crate::CONTINUES;
    const TICK_RATE: u32 = 10;
    const REJECTIONS: &'static [GameCode] = Foul::CODES;

    type Setup = String;
    type Input = Input;
    type Reply = Reply;
    type Entity = Sprite;
    type Event = Harvest;

    fn init(_: &mut Context<Self>, name: String, _: &[Seat]) -> Result<Self, String> {
        let hens = Map::of(&name).find(",").step_by(4).collect();
        Ok(Self { name, hens, ..Self::default() })
    }

    fn apply(&mut self, cx: &mut Context<Self>, seat: u32, input: Input) -> Result<Reply, Rejection> {
        let map = Map::of(&self.name);
        let villager = self.villagers.get_mut(&seat).ok_or(Foul::BadInput)?;
        let traveller = villager.traveller.get_or_insert_default();
        let mut has_gathered = false;

        match input.action.ok_or(Foul::BadInput)? {
            Action::Step(tile) => {
                require(map.steps(villager.tile).contains(&tile), Foul::BadTile)?;
                require(villager.recent_steps < BURST_STEPS_MAX, Foul::TooFast)?;
                villager.recent_steps += 1;
                villager.tile = tile;

                match map.at(tile) {
                    'S' => cx.send_player(seat, "square"),
                    'F' => cx.send_player(seat, "field"),
                    'H' => cx.send_player(seat, &house_of(&villager.account)),
                    'G' => cx.send_player(seat, &garden_of(&villager.account)),
                    'p' if self.crops.get(&tile) == Some(&true) => {
                        self.crops.remove(&tile);
                        cx.emit(Harvest { account: villager.account.clone(), is_pumpkin: true });
                    }
                    '*' if !self.ripe_at.contains_key(&tile) => {
                        self.ripe_at.insert(tile, cx.tick() + REGROW_TICKS);
                        traveller.berries += 1;
                        has_gathered = true;
                        cx.emit(Harvest { account: villager.account.clone(), is_pumpkin: false });
                    }
                    _ => {}
                }
            }
            // The seed is paid by now. A rejection refunds it.
            Action::Sow(tile) => {
                require(map.at(tile) == 'p' && distance_squared(tile, villager.tile) <= 2, Foul::BadTile)?;
                require(!self.crops.contains_key(&tile), Foul::PlotTaken)?;
                self.crops.insert(tile, false);
                cx.set_deadline_at(tile, cx.now() + RIPENING);
            }
            Action::Chat(line) => {
                require(line.chars().count() <= LINE_CHARS_MAX, Foul::BadInput)?;
                villager.line = line;
                villager.line_ends_at = cx.tick() + LINE_TICKS;
            }
            Action::Place(Furniture { tile, kind }) => {
                require(self.name == house_of(&villager.account), Foul::NotAtHome)?;
                require(map.at(tile) == '_', Foul::BadTile)?;
                require(kind.is_empty() || FURNITURE.contains(&kind.as_str()), Foul::BadInput)?;
                self.furniture.insert(tile, kind);
                self.furniture.retain(|_, kind| !kind.is_empty());
            }
        }
        Ok(Reply { tile: villager.tile, berries: traveller.berries, has_gathered })
    }

    /// A sleeping garden wakes for this, so its summary stays current.
    fn deadline_passed(&mut self, _: &mut Context<Self>, tile: u32) {
        self.crops.insert(tile, true);
    }

    fn tick(&mut self, cx: &mut Context<Self>) {
        if self.name.starts_with("garden:") {
            let ripe = self.crops.values().filter(|is_ripe| **is_ripe).count() as u32;
            cx.set_summary(&Garden { growing: self.crops.len() as u32 - ripe, ripe });
        }
        self.ripe_at.retain(|_, tick| *tick > cx.tick());

        for villager in self.villagers.values_mut() {
            villager.recent_steps = villager.recent_steps.saturating_sub(1);
            if villager.line_ends_at <= cx.tick() {
                villager.line.clear();
            }
        }

        let map = Map::of(&self.name);
        for hen in &mut self.hens {
            if cx.random_below(15) == 0 {
                let step = map.steps(*hen).get(cx.random_below(4) as usize).copied();
                *hen = step.filter(|tile| GROUND.contains(map.at(*tile))).unwrap_or(*hen);
            }
        }
    }

    /// A chat line is part of its villager, so the interest grid also keeps the chat local.
    fn view(&self, view: &mut View<Sprite>) {
        let map = Map::of(&self.name);
        let sprite = |kind: &str, tile| Sprite { kind: kind.into(), tile, ..Sprite::default() };
        view.add(MAP_ID, &Sprite { text: map.rows.into(), ..sprite("map", 0) });

        for (&seat, Villager { traveller, tile, line, .. }) in &self.villagers {
            let name = traveller.clone().unwrap_or_default().name;
            view.add_at(
                seat,
                &Sprite { name, text: line.clone(), ..sprite("villager", *tile) },
                position(*tile),
            );
            view.watch(Viewer::Seat(seat), position(*tile), SIGHT);
        }
        for (id, &tile) in (FIRST_HEN_ID..).zip(&self.hens) {
            view.add_at(id, &sprite("hen", tile), position(tile));
        }
        for tile in map.find("*").filter(|tile| !self.ripe_at.contains_key(tile)) {
            view.add(FIRST_TILE_ID + tile, &sprite("berries", tile));
        }
        for (&tile, &is_ripe) in &self.crops {
            view.add(FIRST_TILE_ID + tile, &sprite(if is_ripe { "pumpkin" } else { "sprout" }, tile));
        }
        for (&tile, kind) in &self.furniture {
            view.add(FIRST_TILE_ID + tile, &sprite(kind, tile));
        }
    }
}

fn require(holds: bool, foul: Foul) -> Result<(), Foul> {
    if holds { Ok(()) } else { Err(foul) }
}
