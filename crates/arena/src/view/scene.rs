//! The entities that each viewer gets from a frame, and their deltas. The selection depends on the viewer's previous
//! state, so it is not part of the replayable state.

use std::collections::BTreeMap;
use std::ops::Range;

use wire::arena::delta::{Assembler, ENTITIES_MAX};

use super::frame::{Point, Slot};
use super::grid::Grid;
use super::{BYTES_MAX, Frame, Viewer};

/// For this many areas, a scan of all entities for each is faster than building a grid.
const SCANNED_AREAS_MAX: usize = 8;

#[derive(Default)]
pub(crate) struct Scene {
    frame: Frame,
    /// The ascending indexes of each viewer's entities, by the viewer's number.
    selections: BTreeMap<u32, Vec<u32>>,
}

impl Scene {
    /// Selects the entities of `viewers`. Those of `previous` stay up to the wider radius.
    pub fn new(frame: Frame, viewers: impl IntoIterator<Item = Viewer>, previous: &Self) -> Self {
        let grid = (frame.areas.len() > SCANNED_AREAS_MAX).then(|| Grid::new(&frame));
        let slot = |index: u32| &frame.entities[index as usize];
        let indexes = 0..frame.entities.len() as u32;
        let unplaced: Vec<u32> = indexes.clone().filter(|it| slot(*it).position.is_none()).collect();
        let select = |viewer: Viewer| {
            let mut selected = unplaced.clone();
            selected.retain(|it| frame.is_in_audience(slot(*it), viewer));
            if let Some(area) = frame.areas.get(&viewer.number()) {
                let before = previous.selection(viewer);
                let was_visible = |id| before.binary_search_by_key(&id, |it| previous.slot(*it).id).is_ok();
                let stays = |(point, index): &(Point, u32)| {
                    point.is_within(area.centre, area.enter) || was_visible(slot(*index).id)
                };

                if let Some(grid) = &grid {
                    selected.extend(grid.around(*area).filter(stays).map(|(_, index)| index));
                } else {
                    let placed = indexes.clone().filter_map(|index| Some((slot(index).position?, index)));
                    let around = placed.filter(|(point, _)| point.is_within(area.centre, area.leave));
                    selected.extend(around.filter(stays).map(|(_, index)| index));
                }
                keep_nearest(&frame, area.centre, &mut selected);
                // After a scan it has two ascending runs, which this sort only merges.
                selected.sort();
            }
            selected.dedup_by_key(|it| slot(*it).id);
            selected
        };
        let mut selections = BTreeMap::new();
        for viewer in viewers {
            selections.entry(viewer.number()).or_insert_with(|| select(viewer));
        }
        Self { frame, selections }
    }

    /// Returns a viewer's entities by ascending id.
    pub fn visible(&self, viewer: Viewer) -> impl Iterator<Item = (u32, &[u8])> {
        self.selection(viewer).iter().map(|index| (self.slot(*index).id, self.bytes(*index)))
    }

    pub fn count(&self, viewer: Viewer) -> usize {
        self.selection(viewer).len()
    }

    fn selection(&self, viewer: Viewer) -> &[u32] {
        self.selections.get(&viewer.number()).map_or(&[], Vec::as_slice)
    }

    fn slot(&self, index: u32) -> &Slot {
        &self.frame.entities[index as usize]
    }

    fn bytes(&self, index: u32) -> &[u8] {
        self.frame.bytes_of(self.slot(index))
    }
}

/// Drops the farthest entities of a crowd that a client could not decode.
fn keep_nearest(frame: &Frame, centre: Point, selected: &mut Vec<u32>) {
    let slot = |index: &u32| &frame.entities[*index as usize];
    if selected.len() <= ENTITIES_MAX && selected.iter().map(|it| slot(it).size()).sum::<usize>() <= BYTES_MAX
    {
        return;
    }
    selected.sort_by_cached_key(|it| (slot(it).position.map(|point| point.squared_distance(centre)), *it));
    selected.truncate(ENTITIES_MAX);
    let mut bytes = 0;
    selected.retain(|it| {
        bytes += slot(it).size();
        bytes <= BYTES_MAX
    });
}

/// The changes between two scenes. Each is encoded once, for the first viewer that needs it.
pub(crate) struct Changes<'a> {
    old: &'a Scene,
    new: &'a Scene,
    /// Two per entity of `new`: its whole value, and its change.
    known: Vec<Option<Encoded>>,
    bytes: Vec<u8>,
}

#[derive(Clone)]
struct Encoded {
    /// The entity's index in the old scene. Viewers may have had different entities under one id.
    from: Option<u32>,
    range: Range<usize>,
}

impl<'a> Changes<'a> {
    pub fn new(old: &'a Scene, new: &'a Scene) -> Self {
        Self { old, new, known: vec![None; 2 * new.frame.entities.len()], bytes: Vec::new() }
    }

    /// Appends a viewer's delta.
    pub fn encode(&mut self, viewer: Viewer, out: &mut Vec<u8>) {
        let Self { old, new, .. } = *self;
        let mut before = old.selection(viewer).iter().map(|it| (old.slot(*it).id, *it)).peekable();
        let mut delta = Assembler::default();
        for &index in new.selection(viewer) {
            let id = new.slot(index).id;
            while let Some((gone, _)) = before.next_if(|(other, _)| *other < id) {
                delta.remove(gone, out);
            }
            let from = before.next_if(|(other, _)| *other == id).map(|(_, from)| from);
            delta.change(id, self.change(from, index), out);
        }
        before.for_each(|(gone, _)| delta.remove(gone, out));
    }

    fn change(&mut self, from: Option<u32>, to: u32) -> &[u8] {
        let known = &mut self.known[2 * to as usize + usize::from(from.is_some())];
        known.take_if(|it| it.from != from);
        let encoded = known.get_or_insert_with(|| {
            let start = self.bytes.len();
            Assembler::encode_change(from.map(|it| self.old.bytes(it)), self.new.bytes(to), &mut self.bytes);
            Encoded { from, range: start..self.bytes.len() }
        });
        &self.bytes[encoded.range.clone()]
    }
}

#[cfg(test)]
mod tests {
    use client::bots::Random;
    use wire::arena::delta;

    use super::*;
    use crate::view::View;

    const PLAYER: Viewer = Viewer::Seat(0);

    #[test]
    fn entity_leaves_at_a_wider_radius_than_it_enters() {
        let mut scene = Scene::default();
        let seen = [11, 10, 15, -15, 16, 15, i32::MIN].map(|x| {
            let mut view = View::<u32>::new(2);
            view.add_at(1, &1, [x, 0]);
            view.watch(PLAYER, [0, 0], 10..=15);
            scene = Scene::new(view.finish().unwrap(), [PLAYER, Viewer::Seat(1)], &scene);
            assert_eq!(scene.visible(Viewer::Seat(1)).count(), 0);
            scene.visible(PLAYER).count()
        });
        assert_eq!(seen, [0, 1, 1, 1, 0, 0, 0]);
    }

    #[test]
    fn crowded_viewer_gets_the_nearest_entities() {
        let mut view = View::<u32>::new(1);
        (1..=5_000).for_each(|id| view.add_at(id, &id, [5_000 - id as i32, 0]));
        view.add(0, &0);
        view.watch(PLAYER, [0, 0], u32::MAX..=u32::MAX);
        let scene = Scene::new(view.finish().unwrap(), [PLAYER], &Scene::default());
        assert!(scene.visible(PLAYER).map(|(id, _)| id).eq([0].into_iter().chain(906..=5_000)));
    }

    #[test]
    fn scan_grid_and_shared_changes_equal_the_direct_encoding() {
        equal_the_direct_encoding([0, 1, 2, 3, 4].map(Viewer::Seat));
        equal_the_direct_encoding([0, 1, 2, 3, 4, 5, 6, 7, 8].map(Viewer::Seat));
    }

    fn equal_the_direct_encoding<const SEATS: usize>(viewers: [Viewer; SEATS]) {
        let mut old = Scene::default();
        for seed in 0..200 {
            let mut random = Random::new(seed, 0);
            let mut below = |bound| random.below(bound) as u32;
            let mut view = View::<String>::new(SEATS as u32);
            for _ in 0..40 {
                let entity = format!("entity {}", below(12));
                view.add_to(below(60), &entity, [Viewer::Seat(below(5))]);
                view.add_at(below(60), &entity, [below(100), below(100)].map(|it| it as i32 - 50));
            }
            for viewer in viewers {
                let radius = below(60);
                view.watch(viewer, [below(100), below(100)].map(|it| it as i32 - 50), radius..=radius);
            }
            let new = Scene::new(view.finish().unwrap(), viewers, &old);
            let mut changes = Changes::new(&old, &new);
            for viewer in viewers {
                let [mut shared, mut direct] = [Vec::new(), Vec::new()];
                changes.encode(viewer, &mut shared);
                delta::encode(old.frame.visible(viewer), new.frame.visible(viewer), &mut direct);
                assert_eq!(shared, direct, "seed {seed}");
            }
            old = new;
        }
    }
}
