//! Chooses the inputs of computer opponents and bots. It is a pure function, so a match can call it.

use crate::map::{Point, RADIUS, RANGE};
use crate::messages::input::Action;
use crate::messages::{Aim, Direction, Input};

/// The largest error of an aim along each axis, in units at the target.
const SPREAD: i32 = 40;

/// A fighter's knowledge of the match.
pub(crate) struct Situation {
    pub position: Point,
    pub ammunition: u32,
    pub enemies: Vec<Point>,
    pub crates: Vec<Point>,
}

impl Situation {
    /// Attacks the nearest enemy, or fetches bullets. Random steps lead around walls.
    pub fn choose(&self, random: u64) -> Input {
        let [choice, first, second, ..] = random.to_le_bytes().map(i32::from);
        let Point(x, y) = self.position;
        let goals = if self.ammunition > 0 { &self.enemies } else { &self.crates };
        let goal = goals.iter().min_by_key(|goal| self.position.distance_squared(**goal));
        match (goal, choice % 10) {
            (Some(enemy), 0..4) if self.ammunition > 0 && self.position.is_within(RANGE, *enemy) => {
                let error = |random| random % (2 * SPREAD + 1) - SPREAD;
                Input::shoot(enemy.0 - x + error(first), enemy.1 - y + error(second))
            }
            (Some(goal), 0..7) => Input::walk(Direction::of((goal.0 - x) / RADIUS, (goal.1 - y) / RADIUS)),
            _ => Input::walk(Direction::of(first % 3 - 1, second % 3 - 1)),
        }
    }
}

impl Input {
    pub fn walk(direction: Direction) -> Self {
        Self { action: Some(Action::Walk(direction.into())) }
    }

    pub fn shoot(dx: i32, dy: i32) -> Self {
        Self { action: Some(Action::Shoot(Aim { dx, dy })) }
    }
}
