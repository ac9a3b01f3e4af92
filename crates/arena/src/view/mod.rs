//! The entities of one tick, each with the viewers that may see it.

mod frame;
mod grid;
mod packed;
mod scene;

use std::marker::PhantomData;
use std::ops::RangeInclusive;

use prost::Message;
use wire::arena::delta::{ENTITIES_MAX, ENTITY_BYTES_MAX};

pub(crate) use frame::Frame;
use frame::{Area, Point, Slot};
pub(crate) use scene::{Changes, Scene};

/// The most bytes of the entities that one viewer sees.
const BYTES_MAX: usize = 256 * 1024;
/// Limits on the entities with a position.
const PLACED_MAX: usize = 65_536;
const PLACED_BYTES_MAX: usize = 4 * 1024 * 1024;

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
    /// Returns its bit in an audience.
    fn number(self) -> u32 {
        match self {
            Self::Seat(seat) => seat.saturating_add(1),
            Self::Spectator => 0,
        }
    }
}

/// Collects the entities of one tick: at most 4,096, of 4 KiB each and 256 KiB in total, and more
/// [with a position](Self::add_at). Clients receive only the bytes that changed, so use stable ids. If several
/// entities with one id are visible to a viewer, it sees the first.
pub struct View<E> {
    frame: Frame,
    entity: PhantomData<fn(&E)>,
}

impl<E: Message> View<E> {
    pub(crate) fn new(seats: u32) -> Self {
        Self { frame: Frame { seats, ..Frame::default() }, entity: PhantomData }
    }

    /// Adds an entity that every viewer sees.
    pub fn add(&mut self, id: u32, entity: &E) {
        self.push(Slot { id, ..Slot::default() }, entity);
    }

    /// Adds an entity for the viewers that the interest filter accepts. Other clients never receive it.
    pub fn add_for(&mut self, id: u32, entity: &E, mut is_interested: impl FnMut(Viewer) -> bool) {
        let viewers = (0..self.frame.seats).map(Viewer::Seat).chain([Viewer::Spectator]);
        self.add_to(id, entity, viewers.filter(|viewer| is_interested(*viewer)));
    }

    /// Adds an entity for these viewers only. Unlike [`add_for`](Self::add_for), it does not visit the others.
    pub fn add_to(&mut self, id: u32, entity: &E, viewers: impl IntoIterator<Item = Viewer>) {
        if let Some(audience) = self.add_audience(viewers) {
            self.push(Slot { id, audience: Some(audience), ..Slot::default() }, entity);
        }
    }

    /// Returns the first word of its bit set, or `None` if it has no viewer.
    fn add_audience(&mut self, viewers: impl IntoIterator<Item = Viewer>) -> Option<u32> {
        let Frame { audiences, seats, .. } = &mut self.frame;
        let start = audiences.len();
        audiences.resize(start + *seats as usize / 64 + 1, 0);
        for bit in viewers.into_iter().map(Viewer::number).filter(|bit| bit <= seats) {
            audiences[start + bit as usize / 64] |= 1 << (bit % 64);
        }

        if audiences[start..].iter().all(|word| *word == 0) {
            audiences.truncate(start);
            return None;
        }
        Some(start as u32)
    }

    /// Adds an entity for the viewers that [`watch`](Self::watch) its position. A tick may have 65,536 such
    /// entities, of 4 MiB in total. A viewer whose entities would exceed the limits of a view gets the nearest.
    pub fn add_at(&mut self, id: u32, entity: &E, position: [i32; 2]) {
        self.push(Slot { id, position: Some(Point::from(position)), ..Slot::default() }, entity);
    }

    /// Sets the circle in which a viewer sees the entities of [`add_at`](Self::add_at). An entity appears within
    /// the start of `radius` and disappears beyond its end, so that one at the edge does not flicker.
    pub fn watch(&mut self, viewer: Viewer, centre: [i32; 2], radius: RangeInclusive<u32>) {
        let (enter, leave) = radius.into_inner();
        self.frame
            .areas
            .insert(viewer.number(), Area { centre: centre.into(), enter, leave: leave.max(enter) });
    }

    fn push(&mut self, slot: Slot, entity: &E) {
        let Frame { entities, bytes, .. } = &mut self.frame;
        let start = bytes.len();
        entity.encode_raw(bytes);
        let [start, end] = [start, bytes.len()].map(|at| u32::try_from(at).unwrap_or(u32::MAX));
        entities.push(Slot { start, end, ..slot });
    }

    /// Returns the frame, or the limit that it exceeds.
    pub(crate) fn finish(mut self) -> Result<Frame, String> {
        let entities = &mut self.frame.entities;
        for (is_placed, count_max, size_max) in
            [(false, ENTITIES_MAX, BYTES_MAX), (true, PLACED_MAX, PLACED_BYTES_MAX)]
        {
            let sizes = entities.iter().filter(|slot| slot.position.is_some() == is_placed).map(Slot::size);
            let count = sizes.clone().count();
            let size: usize = sizes.sum();
            if count > count_max || size > size_max {
                return Err(format!(
                    "the view has {count} entities of {size} bytes; the limits are {count_max} and {size_max}"
                ));
            }
        }
        if let Some(slot) = entities.iter().find(|slot| slot.size() > ENTITY_BYTES_MAX) {
            return Err(format!("entity {} of the view exceeds {ENTITY_BYTES_MAX} bytes", slot.id));
        }
        entities.sort_by_key(|slot| slot.id);
        Ok(self.frame)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn viewers_see_only_their_entities_in_id_order() {
        let mut view = View::<u32>::new(500);
        view.add_for(9, &1, |viewer| viewer == Viewer::Seat(499));
        view.add_to(5, &5, [Viewer::Seat(500), Viewer::Seat(u32::MAX)]);
        view.add(9, &2);
        view.add_for(3, &3, |viewer| viewer == Viewer::Spectator);
        let frame = view.finish().unwrap();
        let seen = |viewer| frame.visible(viewer).map(|(id, bytes)| (id, bytes[1])).collect::<Vec<_>>();
        assert_eq!(seen(Viewer::Seat(499)), [(9, 1)]);
        (0..499).chain(500..600).for_each(|seat| assert_eq!(seen(Viewer::Seat(seat)), [(9, 2)]));
        assert_eq!(seen(Viewer::Spectator), [(3, 3), (9, 2)]);
    }

    #[test]
    fn oversized_entity_is_named() {
        let mut view = View::<String>::new(1);
        view.add(7, &"x".repeat(ENTITY_BYTES_MAX));
        assert_eq!(view.finish().unwrap_err(), "entity 7 of the view exceeds 4096 bytes");
    }
}
