//! The map and its geometry. It uses only integers, so that every machine replays a match alike.

use crate::messages::{Aim, Direction, Motion, Wall};

pub const WIDTH: i32 = 960;
pub const HEIGHT: i32 = 640;
/// The radius of a fighter.
pub const RADIUS: i32 = 14;
/// Units per tick along one axis, and along each axis of a diagonal.
pub const SPEED: i32 = 8;
pub const DIAGONAL_SPEED: i32 = 6;
/// How far a bullet flies.
pub const RANGE: i32 = 480;
/// The distance between the tested points of a bullet's path. It is less than any wall or fighter is wide.
const BULLET_STEP: i32 = 8;
/// The largest part of an aim.
const AIM_MAX: u32 = 10_000;

pub const WALLS: [Wall; 8] = [
    Wall { x: 160, y: 120, width: 160, height: 32 },
    Wall { x: 640, y: 120, width: 160, height: 32 },
    Wall { x: 160, y: 488, width: 160, height: 32 },
    Wall { x: 640, y: 488, width: 160, height: 32 },
    Wall { x: 300, y: 250, width: 32, height: 140 },
    Wall { x: 628, y: 250, width: 32, height: 140 },
    Wall { x: 464, y: 170, width: 32, height: 70 },
    Wall { x: 464, y: 400, width: 32, height: 70 },
];
/// Each seat starts at its own point, and respawns at a random one.
pub const SPAWNS: [Point; 10] = [
    Point(80, 60),
    Point(480, 60),
    Point(880, 580),
    Point(480, 580),
    Point(880, 60),
    Point(80, 580),
    Point(80, 320),
    Point(880, 320),
    Point(400, 320),
    Point(560, 320),
];
pub const CRATES: [Point; 5] =
    [Point(80, 190), Point(880, 190), Point(480, 320), Point(80, 450), Point(880, 450)];

/// A position: x and y.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Point(pub i32, pub i32);

impl Point {
    pub fn distance_squared(self, other: Self) -> i32 {
        (self.0 - other.0).pow(2) + (self.1 - other.1).pow(2)
    }

    pub fn is_within(self, distance: i32, other: Self) -> bool {
        self.distance_squared(other) <= distance * distance
    }

    /// Returns whether a square of this half width around the point touches no wall and no edge.
    pub fn is_free(self, margin: i32) -> bool {
        let Self(x, y) = self;
        let touches = |wall: &Wall| {
            (wall.x - margin..wall.x + wall.width + margin).contains(&x)
                && (wall.y - margin..wall.y + wall.height + margin).contains(&y)
        };
        (margin..WIDTH - margin).contains(&x)
            && (margin..HEIGHT - margin).contains(&y)
            && !WALLS.iter().any(touches)
    }

    fn after(self, direction: Direction, ticks: i32) -> Self {
        let (dx, dy) = direction.parts();
        let speed = if dx != 0 && dy != 0 { DIAGONAL_SPEED } else { SPEED };
        Self(self.0 + dx * speed * ticks, self.1 + dy * speed * ticks)
    }
}

impl Direction {
    /// Returns the direction with the signs of these parts.
    pub fn of(dx: i32, dy: i32) -> Self {
        Self::try_from(5 + dx.signum() + 3 * dy.signum()).unwrap_or(Self::Still)
    }

    fn parts(self) -> (i32, i32) {
        match self {
            Self::Unspecified => (0, 0),
            _ => ((self as i32 - 1) % 3 - 1, (self as i32 - 1) / 3 - 1),
        }
    }
}

impl Motion {
    /// Starts a walk that ends at the next wall. A blocked diagonal slides along the wall.
    pub fn start(from: Point, wanted: Direction, tick: u32) -> Self {
        let (dx, dy) = wanted.parts();
        let is_open = |it: &Direction| *it != Direction::Still && from.after(*it, 1).is_free(RADIUS);
        let open =
            [(dx, dy), (dx, 0), (0, dy)].into_iter().map(|(dx, dy)| Direction::of(dx, dy)).find(is_open);
        let ticks = open.map_or(0, |it| (1..).take_while(|n| from.after(it, *n).is_free(RADIUS)).count());
        let direction = open.unwrap_or(Direction::Still).into();
        Self { x: from.0, y: from.1, direction, since: tick, until: tick + ticks as u32 }
    }

    /// Returns the position at a tick.
    pub fn at(&self, tick: u32) -> Point {
        let ticks = tick.min(self.until).saturating_sub(self.since);
        Point(self.x, self.y).after(self.direction(), ticks as i32)
    }
}

/// Returns the points of a bullet's path up to the first wall, or `None` for an invalid aim.
pub fn bullet_path(from: Point, Aim { dx, dy }: Aim) -> Option<impl Iterator<Item = Point>> {
    if !(1..=AIM_MAX).contains(&dx.unsigned_abs().max(dy.unsigned_abs())) {
        return None;
    }
    // The scale keeps the rounding of a short aim's length from extending the range.
    let (dx, dy) = (i64::from(dx) * 1_000, i64::from(dy) * 1_000);
    let length = (dx * dx + dy * dy).isqrt();
    let point = move |step| {
        let along = |part: i64| (part * i64::from(step * BULLET_STEP) / length) as i32;
        Point(from.0 + along(dx), from.1 + along(dy))
    };
    Some((1..=RANGE / BULLET_STEP).map(point).take_while(|point| point.is_free(0)))
}
