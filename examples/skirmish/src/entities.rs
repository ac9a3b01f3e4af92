//! The entities that clients receive, and their ids. An entity changes only when something happens to it, so a tick
//! without inputs costs almost no bytes.

use linkstead::arena::{View, Viewer};

use crate::map::{self, Point};
use crate::messages::entity::Kind;
use crate::messages::{Crate, Entity, Map, Name, Score};
use crate::rules::{Fighter, Skirmish};

pub const MAP: u32 = 1;
/// Each player sees its own bullets under this id.
pub const AMMUNITION: u32 = 2;
/// Add the crate's number.
pub const CRATE: u32 = 10;
/// Add the seat to this id and the following ones.
pub const NAME: u32 = 20;
pub const MOTION: u32 = 30;
pub const SCORE: u32 = 40;
pub const SHOT: u32 = 50;
/// An empty entity, while the player is not connected.
pub const AWAY: u32 = 60;
/// An empty entity, once the player has left for good.
pub const LEFT: u32 = 70;

pub(crate) fn add_all(game: &Skirmish, view: &mut View<Entity>) {
    let entity = |kind| Entity { kind: Some(kind) };
    view.add(MAP, &entity(Kind::Map(constants(game))));
    for (number, Point(x, y)) in game.crates() {
        view.add(CRATE + number as u32, &entity(Kind::AmmunitionCrate(Crate { x, y })));
    }
    for (seat, fighter) in (0..).zip(&game.fighters).filter(|(_, fighter)| !fighter.name.is_empty()) {
        let Fighter { computer, motion, health, ammunition, last_shot, kills, deaths, coins, .. } = *fighter;
        // The interest filter: no other client receives this entity.
        view.add_for(AMMUNITION, &entity(Kind::Ammunition(ammunition)), |viewer| {
            viewer == Viewer::Seat(seat)
        });
        view.add(NAME + seat, &entity(Kind::Name(Name { text: fighter.name.clone(), computer })));
        view.add(SCORE + seat, &entity(Kind::Score(Score { health, kills, deaths, coins })));
        if let Some(motion) = motion {
            view.add(MOTION + seat, &entity(Kind::Motion(motion)));
        }
        if let Some(shot) = last_shot {
            view.add(SHOT + seat, &entity(Kind::Shot(shot)));
        }
        if fighter.left {
            view.add(LEFT + seat, &Entity::default());
        } else if game.away_seats & (1 << seat) != 0 {
            view.add(AWAY + seat, &Entity::default());
        }
    }
}

fn constants(game: &Skirmish) -> Map {
    Map {
        width: map::WIDTH as u32,
        height: map::HEIGHT as u32,
        walls: map::WALLS.to_vec(),
        radius: map::RADIUS as u32,
        speed: map::SPEED as u32,
        diagonal_speed: map::DIAGONAL_SPEED as u32,
        end_tick: game.end_tick,
        kills_max: game.kills_max,
    }
}
