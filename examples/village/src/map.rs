//! The maps. Clients receive them as text, so the page has no copy.
//!
//! Players walk on grass `.`, flowers `,`, paths `:`, floors `_`, bushes `*` and plots `p`. The doors `S`, `F`, `H` and `G`
//! lead to the square, the field, the own house and the own garden. Everything else is in the way.

use std::collections::BTreeSet;

/// A tile's number is `STRIDE * row + column`.
const STRIDE: u32 = 64;
pub const DOORS: &str = "SFHG";
pub const GROUND: &str = ".,:_*p";

const SQUARE: &str = "\
ttttttttttttttttttttt
tt..,...t...t....,.tt
t..xxx...xxx...xxx..t
t..xcx.,.xHx.,.xcx..t
t,..:.....:.....:..,t
t...:::::::::::::...t
t.t...l:::::::l...,.t
G:::::::::w:::::::::F
t......:::::::......t
t.~~~.l:::::::l..t..t
t.~~~~...,.....,....t
t,.~~~.t....,.....,.t
tt....,......t.....tt
ttttttttttttttttttttt";

const FIELD: &str = "\
ttttttttttttttttttttttttttt
tt..,....t.....,....t....tt
t......,....*.....*....,..t
t.t..*...*.....t.......*..t
t,.....*....,....~~~......t
t..*......*.....~~~~~..t..t
S:::::::::::::...~~~~.....t
t...*...*....:,.......*..,t
t.,...*....*.:::::........t
t..t.....,.......,..*..t..t
t......*....t..*..........t
tt..,..............,.....tt
ttttttttttttttttttttttttttt";

const HOUSE: &str = "\
#=o===o=#
#_______#
#_______#
#_______#
#_______#
#_______#
####S####";

const GARDEN: &str = "\
ttttttttttt
t,.......,t
t..p.p.p..t
t.::::::::S
t..p.p.p..t
t,.......,t
ttttttttttt";

#[derive(Clone, Copy)]
pub struct Map {
    pub rows: &'static str,
    /// The symbol of the doors that lead here.
    pub door: &'static str,
}

impl Map {
    /// Returns the map of a zone, or of one of its copies.
    pub fn of(zone: &str) -> Self {
        match zone.split([':', '#']).next() {
            Some("field") => Self { rows: FIELD, door: "F" },
            Some("house") => Self { rows: HOUSE, door: "H" },
            Some("garden") => Self { rows: GARDEN, door: "G" },
            _ => Self { rows: SQUARE, door: "S" },
        }
    }

    /// Returns the symbol of a tile, or a wall for one outside the map.
    pub fn at(self, tile: u32) -> char {
        let row = self.rows.lines().nth((tile / STRIDE) as usize);
        row.and_then(|row| row.chars().nth((tile % STRIDE) as usize)).unwrap_or('#')
    }

    /// Returns the tiles that have one of the symbols.
    pub fn find(self, symbols: &str) -> impl Iterator<Item = u32> {
        let tiles = (0..).zip(self.rows.lines()).flat_map(|(row, text)| (row * STRIDE..).zip(text.chars()));
        tiles.filter(|(_, symbol)| symbols.contains(*symbol)).map(|(tile, _)| tile)
    }

    /// Returns the tiles that a player reaches in one step.
    pub fn steps(self, from: u32) -> Vec<u32> {
        let mut tiles = vec![from.wrapping_sub(1), from + 1, from.wrapping_sub(STRIDE), from + STRIDE];
        tiles.retain(|tile| GROUND.contains(self.at(*tile)) || DOORS.contains(self.at(*tile)));
        tiles
    }

    /// Returns the tiles that a player reaches without passing a door, the nearest first, each with the step back.
    pub fn walks(self, from: u32) -> Vec<Walk> {
        let mut walks = vec![Walk { tile: from, back: from }];
        let mut seen = BTreeSet::from([from]);
        let mut next = 0;
        while let Some(&Walk { tile: back, .. }) = walks.get(next) {
            next += 1;
            if back == from || !DOORS.contains(self.at(back)) {
                walks.extend(
                    self.steps(back)
                        .into_iter()
                        .filter(|tile| seen.insert(*tile))
                        .map(|tile| Walk { tile, back }),
                );
            }
        }
        walks
    }
}

/// The last step of a shortest walk.
#[derive(Clone, Copy)]
pub struct Walk {
    pub tile: u32,
    pub back: u32,
}

pub fn position(tile: u32) -> [i32; 2] {
    [(tile % STRIDE) as i32, (tile / STRIDE) as i32]
}

pub fn distance_squared(from: u32, to: u32) -> i32 {
    position(from).into_iter().zip(position(to)).map(|(from, to)| (from - to).pow(2)).sum()
}
