//! The entities of one tick, each with the viewers that may see it.

use std::marker::PhantomData;

use prost::Message;
use wire::arena::delta::{ENTITIES_MAX, ENTITY_BYTES_MAX};

/// The most bytes of all entities of one tick.
const BYTES_MAX: usize = 256 * 1024;
/// The bit of spectators in an audience. Seats have the bits below.
const SPECTATOR_BIT: u32 = 127;

/// A receiver of states.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Viewer {
    /// The player in this seat.
    Seat(u32),
    /// Any spectator.
    Spectator,
}

impl Viewer {
    fn bit(self) -> u32 {
        match self {
            Self::Seat(seat) => seat.min(SPECTATOR_BIT - 1),
            Self::Spectator => SPECTATOR_BIT,
        }
    }
}

/// Collects the entities of one tick: at most 4,096, of 4 KiB each and 256 KiB in total. Clients receive only the
/// bytes that changed, so use stable ids.
pub struct View<E> {
    seats: u32,
    frame: Frame,
    entity: PhantomData<fn(&E)>,
}

impl<E: Message> View<E> {
    pub(crate) fn new(seats: u32) -> Self {
        Self { seats, frame: Frame::default(), entity: PhantomData }
    }

    /// Adds an entity that every viewer sees.
    pub fn add(&mut self, id: u32, entity: &E) {
        self.push(id, entity, u128::MAX);
    }

    /// Adds an entity for the viewers that the interest filter accepts. Other clients never receive it. If a viewer
    /// is accepted for several entities with one id, it sees the first.
    pub fn add_for(&mut self, id: u32, entity: &E, mut is_interested: impl FnMut(Viewer) -> bool) {
        let viewers = (0..self.seats).map(Viewer::Seat).chain([Viewer::Spectator]);
        let audience = viewers.filter(|viewer| is_interested(*viewer)).fold(0, |all, it| all | 1 << it.bit());
        if audience != 0 {
            self.push(id, entity, audience);
        }
    }

    fn push(&mut self, id: u32, entity: &E, audience: u128) {
        let Frame { entities, bytes } = &mut self.frame;
        let start = bytes.len();
        entity.encode_raw(bytes);
        let [start, end] = [start, bytes.len()].map(|at| u32::try_from(at).unwrap_or(u32::MAX));
        entities.push(Slot { id, start, end, low: audience as u64, high: (audience >> 64) as u64 });
    }

    /// Returns the frame, or the limit that it exceeds.
    pub(crate) fn finish(mut self) -> Result<Frame, String> {
        let Frame { entities, bytes } = &mut self.frame;
        if entities.len() > ENTITIES_MAX || bytes.len() > BYTES_MAX {
            let (count, size) = (entities.len(), bytes.len());
            return Err(format!(
                "the view has {count} entities of {size} bytes; the limits are {ENTITIES_MAX} and {BYTES_MAX}"
            ));
        }
        if let Some(slot) = entities.iter().find(|slot| (slot.end - slot.start) as usize > ENTITY_BYTES_MAX) {
            return Err(format!("entity {} of the view exceeds {ENTITY_BYTES_MAX} bytes", slot.id));
        }
        entities.sort_by_key(|slot| slot.id);
        Ok(self.frame)
    }
}

/// The encoded entities of one tick, sorted by id.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Frame {
    #[prost(message, repeated, tag = "1")]
    entities: Vec<Slot>,
    #[prost(bytes = "vec", tag = "2")]
    bytes: Vec<u8>,
}

/// An entity's range in the frame's bytes, and the two halves of its audience.
#[derive(Clone, Copy, PartialEq, Message)]
struct Slot {
    #[prost(uint32, tag = "1")]
    id: u32,
    #[prost(uint32, tag = "2")]
    start: u32,
    #[prost(uint32, tag = "3")]
    end: u32,
    #[prost(fixed64, tag = "4")]
    low: u64,
    #[prost(fixed64, tag = "5")]
    high: u64,
}

impl Frame {
    /// Returns the entities that a viewer sees, by ascending id.
    pub fn visible(&self, viewer: Viewer) -> impl Iterator<Item = (u32, &[u8])> {
        let (bit, mut last) = (viewer.bit(), None);
        self.entities.iter().filter_map(move |slot| {
            let half = if bit < 64 { slot.low } else { slot.high };
            if half >> (bit % 64) & 1 == 0 || last.replace(slot.id) == Some(slot.id) {
                return None;
            }
            Some((slot.id, self.bytes.get(slot.start as usize..slot.end as usize)?))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn viewers_see_only_their_entities_in_id_order() {
        let mut view = View::<u32>::new(100);
        view.add_for(9, &1, |viewer| viewer == Viewer::Seat(99));
        view.add(9, &2);
        view.add_for(3, &3, |viewer| viewer == Viewer::Spectator);
        let frame = view.finish().unwrap();
        let seen = |viewer| frame.visible(viewer).map(|(id, bytes)| (id, bytes[1])).collect::<Vec<_>>();
        assert_eq!(seen(Viewer::Seat(99)), [(9, 1)]);
        assert_eq!(seen(Viewer::Seat(35)), [(9, 2)]);
        assert_eq!(seen(Viewer::Spectator), [(3, 3), (9, 2)]);
    }

    #[test]
    fn oversized_entity_is_named() {
        let mut view = View::<String>::new(1);
        view.add(7, &"x".repeat(ENTITY_BYTES_MAX));
        assert_eq!(view.finish().unwrap_err(), "entity 7 of the view exceeds 4096 bytes");
    }
}
