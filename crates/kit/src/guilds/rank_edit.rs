//! Finds each of a guild's ranks in an edited list. It reads no records.

use crate::common::text::fold;
use crate::messages::GuildRank;

/// Two versions of a guild's ranks. Clients of release 0.1.2 send no ids, so names and places count too.
pub(super) struct RankEdit<'a> {
    old: &'a [GuildRank],
    new: &'a [GuildRank],
    /// The new index of each old rank, or `None` if it is removed.
    places: Vec<Option<usize>>,
}

impl<'a> RankEdit<'a> {
    pub fn new(old: &'a [GuildRank], new: &'a [GuildRank]) -> Self {
        let mut edit = Self { old, new, places: vec![None; old.len()] };
        // A rank that is added as a copy of another has the same id.
        edit.pair(|old, new| old.id == new.id && fold(&old.name) == fold(&new.name));
        edit.pair(|old, new| old.id == new.id);
        edit.pair(|old, new| fold(&old.name) == fold(&new.name));
        edit.pair_in_place();
        edit
    }

    /// Returns the id of the rank at a new index, or `None` if it is added.
    pub fn kept_id(&self, new_index: usize) -> Option<u32> {
        self.places.iter().position(|place| *place == Some(new_index)).map(|index| self.old[index].id)
    }

    /// Returns the new index for the members of an old rank. Those of a removed rank get the lowest, or `None` if that
    /// is a promotion, or if their rank may be an added one under another name.
    pub fn destination(&self, old_index: usize) -> Option<usize> {
        if let Some(place) = self.places.get(old_index).copied().flatten() {
            return Some(place);
        }
        let is_promotion = self.places.iter().skip(old_index).any(|place| *place == Some(0));
        let has_added = (0..self.new.len()).any(|index| self.kept_id(index).is_none());
        let may_be_renamed = old_index > 0 && has_added;
        (!is_promotion && !may_be_renamed).then_some(0)
    }

    /// Pairs the remaining ranks that match exactly one rank of the other list.
    fn pair(&mut self, is_same: fn(&GuildRank, &GuildRank) -> bool) {
        let mut pairs = Vec::new();
        for (from, old) in self.old.iter().enumerate().filter(|(from, _)| self.places[*from].is_none()) {
            let unpaired = self.new.iter().enumerate().filter(|(to, _)| self.kept_id(*to).is_none());
            pairs.extend(unpaired.filter(|(_, new)| is_same(old, new)).map(|(to, _)| (from, to)));
        }
        for (from, to) in &pairs {
            if pairs.iter().filter(|other| other.0 == *from || other.1 == *to).count() == 1 {
                self.places[*from] = Some(*to);
            }
        }
    }

    /// Takes the remaining ranks as renamed, if the list has the same length and no rank has moved.
    fn pair_in_place(&mut self) {
        let has_moved = self.places.iter().enumerate().any(|(from, to)| to.is_some_and(|to| to != from));
        if has_moved || self.old.len() != self.new.len() {
            return;
        }
        // A sender of ids may mean another rank, whose permissions the members must not inherit.
        let has_ids = self.new.iter().any(|rank| rank.id != 0);
        for (index, (old, new)) in self.old.iter().zip(self.new).enumerate() {
            if !has_ids || !permits_more(new, old) {
                self.places[index] = Some(index);
            }
        }
    }
}

fn permits_more(rank: &GuildRank, other: &GuildRank) -> bool {
    let permissions =
        |it: &GuildRank| [it.can_invite, it.can_kick, it.can_promote, it.can_edit, it.can_moderate];
    permissions(rank).into_iter().zip(permissions(other)).any(|(has, other_has)| has && !other_has)
}
