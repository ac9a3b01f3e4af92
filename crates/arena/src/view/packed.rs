//! The form in which [remote rules](crate::game::remote) pass a view. `docs/design/rooms.md` describes it.

use bytes::{Buf, BufMut, TryGetError};

use super::frame::{Frame, Point, Slot};
use super::{View, Viewer};

const TO_ALL: u8 = 0;
const AT: u8 = 1;
const TO_VIEWERS: u8 = 2;
const WATCH: u8 = 3;
const SPECTATORS: u32 = u32::MAX;

impl Frame {
    /// Returns the frame of a packed view, or the limit that it exceeds.
    pub fn unpack(packed: &[u8], seats: u32) -> Result<Self, String> {
        let mut view = View::<()>::new(seats);
        // The entities stay between their headers, so that one copy takes them all.
        view.frame.bytes = packed.to_vec();

        let mut rest = packed;
        while !rest.is_empty() {
            read_record(&mut rest, &mut view).map_err(|error| format!("the view is cut off: {error}"))?;
        }
        view.finish()
    }

    /// Returns the packed form of a stored frame.
    pub fn pack(&self) -> Vec<u8> {
        let mut packed = Vec::new();
        for slot in &self.entities {
            packed.put_u32_le(slot.id);
            packed.put_u16_le(slot.size() as u16);
            self.write_visibility(slot, &mut packed);
            packed.put_slice(self.bytes_of(slot));
        }

        for (number, area) in &self.areas {
            packed.put_u32_le(number.checked_sub(1).unwrap_or(SPECTATORS));
            packed.put_u16_le(0);
            packed.put_u8(WATCH);
            write_point(area.centre, &mut packed);
            packed.put_u32_le(area.enter);
        }
        packed
    }

    fn write_visibility(&self, slot: &Slot, packed: &mut Vec<u8>) {
        if let Some(point) = slot.position {
            packed.put_u8(AT);
            return write_point(point, packed);
        }
        if slot.audience.is_none() {
            return packed.put_u8(TO_ALL);
        }

        let seats = (0..self.seats).chain([SPECTATORS]);
        let seats: Vec<_> = seats.filter(|seat| self.is_in_audience(slot, viewer(*seat))).collect();
        packed.put_slice(&[TO_VIEWERS, seats.len() as u8]);
        seats.into_iter().for_each(|seat| packed.put_u32_le(seat));
    }
}

fn read_record(rest: &mut &[u8], view: &mut View<()>) -> Result<(), TryGetError> {
    let mut slot = Slot { id: rest.try_get_u32_le()?, ..Slot::default() };
    let length = usize::from(rest.try_get_u16_le()?);

    let mut is_seen = true;
    match rest.try_get_u8()? {
        TO_ALL => {}
        AT => slot.position = Some(read_point(rest)?.into()),
        TO_VIEWERS => {
            let seats = (0..rest.try_get_u8()?).map(|_| rest.try_get_u32_le().map(viewer));
            slot.audience = view.add_audience(seats.collect::<Result<Vec<_>, _>>()?);
            is_seen = slot.audience.is_some();
        }
        _ => {
            let centre = read_point(rest)?;
            let radius = rest.try_get_u32_le()?;
            // An entity disappears a little further out, so that one at the edge does not flicker.
            view.watch(viewer(slot.id), centre, radius..=radius.saturating_add(radius / 8));
            is_seen = false;
        }
    }

    let start = view.frame.bytes.len() - rest.len();
    *rest = rest.get(length..).ok_or(TryGetError { requested: length, available: rest.len() })?;
    if is_seen {
        view.frame.entities.push(Slot { start: start as u32, end: (start + length) as u32, ..slot });
    }
    Ok(())
}

fn read_point(rest: &mut &[u8]) -> Result<[i32; 2], TryGetError> {
    Ok([rest.try_get_i32_le()?, rest.try_get_i32_le()?])
}

fn write_point(point: Point, packed: &mut Vec<u8>) {
    packed.put_i32_le(point.x);
    packed.put_i32_le(point.y);
}

fn viewer(seat: u32) -> Viewer {
    if seat == SPECTATORS { Viewer::Spectator } else { Viewer::Seat(seat) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn packed_view_shows_each_viewer_the_same() {
        let mut view = View::<u32>::new(2);
        view.add(7, &1);
        view.add_to(3, &2, [Viewer::Seat(1), Viewer::Spectator]);
        view.add_at(5, &3, [-9, 0]);
        view.add_at(6, &4, [10, 0]);
        view.watch(Viewer::Seat(0), [0, 0], 8..=9);
        let packed = view.finish().unwrap().pack();

        let frame = Frame::unpack(&packed, 2).unwrap();
        let seen = |viewer| frame.visible(viewer).map(|(id, bytes)| (id, bytes[1])).collect::<Vec<_>>();
        assert_eq!(seen(Viewer::Seat(0)), [(5, 3), (7, 1)]);
        assert_eq!(seen(Viewer::Seat(1)), [(3, 2), (7, 1)]);
        assert_eq!(seen(Viewer::Spectator), [(3, 2), (7, 1)]);
        assert!(Frame::unpack(&packed[..packed.len() - 1], 2).is_err());
    }
}
