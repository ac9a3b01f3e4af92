//! An idealised Raft log for the global cache. Entries commit in order after a random delay. When the leader
//! crashes, only a prefix of its uncommitted entries survives.

use std::collections::{BTreeMap, VecDeque};

use base::{Mono, Span};
use global_cache::lock_manager::{Action, Save, Saves};
use global_cache::server::saved_state;
use servers::Rng;
use store::Change;

use super::cache_server::Sends;

/// A leader's state changes, and the messages held back until they commit.
#[derive(Debug)]
pub struct Turn {
    saves: Vec<Save>,
    pub sends: Sends,
}

/// The committed state and the uncommitted entries.
#[derive(Debug, Default)]
pub struct RaftLog {
    pub saves: Saves,
    facts: BTreeMap<Vec<u8>, Vec<u8>>,
    under_way: VecDeque<Turn>,
    /// When the last uncommitted entry commits.
    last: Mono,
}

impl RaftLog {
    pub fn new(saves: Saves) -> Self {
        Self { saves, ..Self::default() }
    }

    /// Returns the state committed by earlier leaders.
    pub fn left(&self) -> Vec<Save> {
        let read = |(key, value): (&Vec<u8>, &Vec<u8>)| saved_state::read(key, value);
        self.facts.iter().map(read).collect::<Result<_, _>>().unwrap_or_else(|error| panic!("{error}"))
    }

    /// Proposes an entry and returns its commit time.
    pub fn write(&mut self, now: Mono, sends: Sends, rng: &mut Rng) -> Mono {
        let actions = sends.core_step.iter().flat_map(|core_step| &core_step.actions);
        let saves = actions
            .filter_map(|action| if let Action::Save(save) = action { Some(save.clone()) } else { None });
        self.under_way.push_back(Turn { saves: saves.collect(), sends });
        self.last = self.last.max(now + Span::micros(rng.between(200, 8_000)));
        self.last
    }

    /// Commits the next entry, whose messages may then be sent.
    pub fn written(&mut self) -> Option<Turn> {
        let turn = self.under_way.pop_front()?;
        self.keep(&turn.saves);
        Some(turn)
    }

    /// Handles a leader crash: a random prefix of the uncommitted changes survives, and none of their
    /// messages is sent.
    pub fn dies(&mut self, rng: &mut Rng) {
        let saves: Vec<Save> = self.under_way.drain(..).flat_map(|turn| turn.saves).collect();
        self.keep(&saves[..rng.below(saves.len() as u64 + 1) as usize]);
    }

    fn keep(&mut self, saves: &[Save]) {
        for change in saved_state::batch(saves).changes() {
            match change {
                Change::Put { key, value } => drop(self.facts.insert(key.clone(), value.clone())),
                Change::Remove { key } => drop(self.facts.remove(key)),
            }
        }
    }
}
