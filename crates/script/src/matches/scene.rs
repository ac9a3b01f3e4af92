//! The result of a script's `view`, which is stored with the match.

use linkstead::arena::{View, Viewer};
use linkstead::raw::RawMessage;
use prost::Message;
use rquickjs::Value;

use crate::fault::{Result, misuse};
use crate::values::number;

/// Stands for the spectators among seats.
pub(super) const SPECTATORS: u32 = u32::MAX;

#[derive(Clone, PartialEq, Message)]
pub(super) struct Entity {
    #[prost(uint32, tag = "1")]
    pub id: u32,
    #[prost(bytes = "vec", tag = "2")]
    pub bytes: Vec<u8>,
    #[prost(bool, tag = "3")]
    pub is_private: bool,
    /// The viewers of a private entity.
    #[prost(uint32, repeated, tag = "4")]
    pub seats: Vec<u32>,
    #[prost(message, optional, tag = "5")]
    pub position: Option<Point>,
}

/// The circle in which a viewer sees the entities that have a position.
#[derive(Clone, Copy, PartialEq, Message)]
pub(super) struct Watch {
    #[prost(uint32, tag = "1")]
    pub seat: u32,
    #[prost(message, required, tag = "2")]
    pub centre: Point,
    #[prost(uint32, tag = "3")]
    pub radius: u32,
}

#[derive(Clone, Copy, PartialEq, Message)]
pub(super) struct Point {
    #[prost(sint32, tag = "1")]
    x: i32,
    #[prost(sint32, tag = "2")]
    y: i32,
}

impl Point {
    pub fn read(x: &Value<'_>, y: &Value<'_>) -> Result<Self> {
        Ok(Self { x: coordinate(x)?, y: coordinate(y)? })
    }
}

/// Reads a number, and rounds it.
pub(super) fn coordinate(value: &Value<'_>) -> Result<i32> {
    let number = number(value)?;
    if number.abs() <= 1e9 {
        return Ok(number.round() as i32);
    }
    Err(misuse(format_args!("{number} is no coordinate between -1e9 and 1e9")))
}

fn viewer(seat: u32) -> Viewer {
    if seat == SPECTATORS { Viewer::Spectator } else { Viewer::Seat(seat) }
}

pub(super) fn show(entities: &[Entity], watches: &[Watch], view: &mut View<RawMessage>) {
    for Entity { id, bytes, is_private, seats, position } in entities {
        let entity = RawMessage::new(&bytes[..]);
        match position {
            Some(Point { x, y }) => view.add_at(*id, &entity, [*x, *y]),
            None if *is_private => view.add_to(*id, &entity, seats.iter().copied().map(viewer)),
            None => view.add(*id, &entity),
        }
    }

    // An entity disappears a little further out, so that one at the edge does not flicker.
    for Watch { seat, centre, radius } in watches {
        view.watch(viewer(*seat), [centre.x, centre.y], *radius..=radius + radius / 8);
    }
}
