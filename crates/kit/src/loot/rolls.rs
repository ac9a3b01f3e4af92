//! Rolls tables, and states their odds. Both take their weights from one function. It reads no record.

use std::collections::BTreeMap;

use linkstead::data::Data;
use linkstead::prelude::*;
use serde::Serialize;

use super::rows::{EntryRow, LootRow, NoRepeats, PATHS_MAX};
use crate::common::rows::{hash, pick};
use crate::messages::{Goods, LootChance};

/// A player's earlier draws from one table.
#[derive(Clone, PartialEq, prost::Message, Record, Serialize)]
#[record(table = "kit_loot", id = 0xF100_00D0, key = (Account, String), durability = "sync")]
pub(super) struct History {
    /// The draws that began at this table. It selects the next one's numbers.
    #[prost(uint64, tag = "1")]
    pub draws: u64,
    /// Sorted once it is [`prepared`](Self::prepared).
    #[prost(message, repeated, tag = "2")]
    misses: Vec<Misses>,
    /// The entries that must not repeat yet, sorted.
    #[prost(string, repeated, tag = "3")]
    taken: Vec<String>,
}

/// The rolls since an entry with pity was last given.
#[derive(Clone, PartialEq, prost::Message, Shape, Serialize)]
struct Misses {
    #[prost(string, tag = "1")]
    entry: String,
    #[prost(uint32, tag = "2")]
    count: u32,
}

/// One player's tables.
pub(super) struct Roller<'a> {
    pub data: &'a Data,
    pub histories: BTreeMap<&'a str, History>,
}

impl<'a> Roller<'a> {
    /// Appends the goods of the next draw, which follow only from the player's secret and the histories.
    pub fn draw(&mut self, table: &'a LootRow, secret: &[u8], drops: &mut Vec<Goods>) {
        let history = self.histories.entry(&table.id).or_default();
        history.draws += 1;
        let draw = history.draws.to_be_bytes();

        let mut rolls = 0_u32;
        let mut next_number = || {
            rolls += 1;
            hash(&[secret, table.id.as_bytes(), &draw, &rolls.to_be_bytes()])
        };
        self.draw_from(table, &mut next_number, drops);

        for (id, history) in self.histories.iter_mut().filter(|(_, history)| !history.taken.is_empty()) {
            if self.data.get::<LootRow, _>(*id).is_some_and(|it| it.no_repeats == Some(NoRepeats::InDraw)) {
                history.taken.clear();
            }
        }
    }

    fn draw_from(
        &mut self,
        table: &'a LootRow,
        next_number: &mut dyn FnMut() -> u64,
        drops: &mut Vec<Goods>,
    ) {
        let entries = self.data.group::<EntryRow, _>(&table.id);
        let history = self.histories.entry(&table.id).or_default();
        let mut given: Vec<_> = entries.iter().filter(|entry| entry.is_guaranteed()).collect();
        given.extend((0..table.rolls).filter_map(|_| history.roll(table, entries, next_number())));

        for entry in given {
            drops.extend_from_slice(&entry.reward);
            if let Some(nested) = entry.nested(self.data) {
                self.draw_from(nested, next_number, drops);
            }
        }
    }

    pub fn chances(&self, table: &LootRow) -> Vec<LootChance> {
        self.chances_below(table, &LootChance { chance: 1.0, base_chance: 1.0, ..LootChance::default() })
    }

    fn chances_below(&self, table: &LootRow, parent: &LootChance) -> Vec<LootChance> {
        let entries = self.data.group::<EntryRow, _>(&table.id);
        let history = self.histories.get(table.id.as_str()).cloned().unwrap_or_default();
        let weights = history.weights(table, entries);
        let total: f64 = weights.iter().copied().map(f64::from).sum();
        let base_total: f64 = entries.iter().filter_map(|entry| entry.weight).map(f64::from).sum();

        let mut chances = Vec::new();
        for (entry, weight) in entries.iter().zip(weights).filter(|(entry, _)| entry.weight != Some(0)) {
            let own = LootChance {
                path: format!("{}/{}", parent.path, entry.id).trim_start_matches('/').to_owned(),
                goods: entry.reward.to_vec(),
                chance: parent.chance * entry.weight.map_or(1.0, |_| f64::from(weight) / total),
                base_chance: parent.base_chance
                    * entry.weight.map_or(1.0, |base| f64::from(base) / base_total),
                weight: entry.weight.unwrap_or(0),
                rolls: table.rolls,
                rolls_until_pity: history.rolls_until_pity(entry).unwrap_or(0),
            };
            let inner = entry.nested(self.data).map(|nested| self.chances_below(nested, &own));
            chances.push(own);
            chances.extend(inner.into_iter().flatten());
        }
        chances
    }
}

impl History {
    /// Prepares a stored history for rolls, whichever release and table it was stored under.
    pub fn prepared(mut self, table: &LootRow) -> Self {
        self.misses.sort_by(|one, other| one.entry.cmp(&other.entry));
        if table.no_repeats == Some(NoRepeats::InDraw) {
            self.taken.clear();
        }
        self
    }

    /// Returns each entry's weight in the next roll.
    fn weights(&self, table: &LootRow, entries: &[EntryRow]) -> Vec<u32> {
        let skips_taken = table.no_repeats.is_some() && !self.is_empty(entries);
        let weight = |entry: &EntryRow| entry.weight.filter(|_| !(skips_taken && self.has_taken(entry)));
        let mut weights: Vec<_> = entries.iter().map(|entry| weight(entry).unwrap_or(0)).collect();

        let due = (0..entries.len())
            .filter(|at| weights[*at] > 0 && self.rolls_until_pity(&entries[*at]) == Some(1));
        if let Some(at) = due.max_by_key(|at| self.misses(&entries[*at])) {
            weights.fill(0);
            weights[at] = 1;
        }
        weights
    }

    fn roll<'e>(&mut self, table: &LootRow, entries: &'e [EntryRow], number: u64) -> Option<&'e EntryRow> {
        let given = &entries[pick(self.weights(table, entries).iter().copied(), number)?];

        if table.no_repeats.is_some() {
            if self.is_empty(entries) {
                self.taken.clear();
            }
            self.taken.insert(self.taken.partition_point(|id| *id < given.id), given.id.clone());
        }

        for entry in entries.iter().filter(|entry| entry.has_pity()) {
            let count = if entry.id == given.id { 0 } else { self.misses(entry).saturating_add(1) };
            self.set_misses(entry, count);
        }

        // Deleted entries stay while there is room, since a rollback may restore them.
        if (self.misses.len() + self.taken.len()) as u64 > 2 * PATHS_MAX {
            let exists = |id: &String| entries.binary_search_by(|entry| entry.id.cmp(id)).is_ok();
            self.misses.retain(|it| exists(&it.entry));
            self.taken.retain(exists);
        }
        Some(given)
    }

    /// Returns whether every entry that can be rolled is taken.
    fn is_empty(&self, entries: &[EntryRow]) -> bool {
        entries.iter().filter(|entry| entry.weight > Some(0)).all(|entry| self.has_taken(entry))
    }

    fn has_taken(&self, entry: &EntryRow) -> bool {
        self.taken.binary_search(&entry.id).is_ok()
    }

    pub fn misses(&self, entry: &EntryRow) -> u32 {
        self.find_misses(entry).map_or(0, |at| self.misses[at].count)
    }

    pub fn set_misses(&mut self, entry: &EntryRow, count: u32) {
        match self.find_misses(entry) {
            Ok(at) => self.misses[at].count = count,
            Err(at) => self.misses.insert(at, Misses { entry: entry.id.clone(), count }),
        }
    }

    fn find_misses(&self, entry: &EntryRow) -> Result<usize, usize> {
        self.misses.binary_search_by(|it| it.entry.cmp(&entry.id))
    }

    fn rolls_until_pity(&self, entry: &EntryRow) -> Option<u32> {
        Some(entry.pity?.saturating_sub(self.misses(entry)).max(1))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The stated odds before each draw, added up, predict each drop's count to within four standard deviations.
    #[test]
    fn million_draws_match_the_stated_odds() {
        let dir = tempfile::tempdir().unwrap();
        let tables = "id,rolls,no_repeats,price,audience,from,until\npack,1,,,,,\nbox,1,until empty,,,,";
        let entries = "table,id,weight,guaranteed,reward,nested,pity\n\
            pack,common,900,,common:1,,\npack,rare,94,,,box,\npack,crown,6,,crown:1,,30\npack,dust,,yes,dust:1,,\n\
            box,moon,5,,moon:1,,\nbox,star,2,,star:1,,\nbox,sun,1,,sun:1,,";
        std::fs::write(dir.path().join("loot.csv"), tables).unwrap();
        std::fs::write(dir.path().join("loot_entries.csv"), entries).unwrap();
        let data = crate::loot::schema().build(&dir, &Default::default()).unwrap().data;
        let table = data.get::<LootRow, _>("pack").unwrap();

        let mut roller =
            Roller { data: &data, histories: ["pack", "box"].map(|id| (id, History::default())).into() };
        let mut states = BTreeMap::new();
        let mut drops = Vec::new();
        for _ in 0..1_000_000 {
            let misses = roller.histories["pack"].misses.first().map_or(0, |it| it.count);
            let state = (misses, roller.histories["box"].taken.concat());
            let (odds, draws, counts) =
                states.entry(state).or_insert_with(|| (roller.chances(table), 0.0, [0.0; 7]));
            roller.draw(table, b"seed 1", &mut drops);
            *draws += 1.0;
            for goods in drops.drain(..) {
                counts[odds.iter().position(|it| it.goods.contains(&goods)).unwrap()] += 1.0;
            }
        }

        // By the state of the box, whose entries are equally frequent in the long run.
        let mut sums = BTreeMap::<_, (f64, f64)>::new();
        for ((_, taken), (odds, draws, counts)) in &states {
            for (stated, count) in odds.iter().zip(counts).filter(|(it, _)| !it.goods.is_empty()) {
                let (excess, variance) = sums.entry((taken, &stated.path)).or_default();
                *excess += count - draws * stated.chance;
                *variance += draws * stated.chance * (1.0 - stated.chance);
            }
        }
        assert_eq!(sums.len(), 8 * 6);
        for (key, (excess, variance)) in sums {
            assert!(
                excess.abs() <= 4.0 * variance.sqrt(),
                "{key:?} is off by {excess}; the variance is {variance}"
            );
        }
        assert_eq!(states.keys().map(|(misses, _)| *misses).max(), Some(29));
    }
}
