//! What a majority of arbiters has written down, as an ideal log has it: in order, at some time, and of a leader that dies only
//! the beginning of what was under way.

use std::collections::{BTreeMap, VecDeque};

use base::{Mono, Span};
use global_cache::arbiter::{Action, Save, Saves};
use global_cache::server::facts;
use store::Change;

use crate::sim::Rng;

use super::court::Sends;

/// What a leader has decided and nobody has heard of yet.
#[derive(Debug)]
pub struct Turn {
    saves: Vec<Save>,
    pub sends: Sends,
}

/// See the module.
#[derive(Debug, Default)]
pub struct Archive {
    pub saves: Saves,
    facts: BTreeMap<Vec<u8>, Vec<u8>>,
    under_way: VecDeque<Turn>,
    /// When the last of these is written down.
    last: Mono,
}

impl Archive {
    pub fn new(saves: Saves) -> Self {
        Self { saves, ..Self::default() }
    }

    /// All that earlier leaders have left.
    pub fn left(&self) -> Vec<Save> {
        let read = |(key, value): (&Vec<u8>, &Vec<u8>)| facts::read(key, value);
        self.facts.iter().map(read).collect::<Result<_, _>>().unwrap_or_else(|error| panic!("{error}"))
    }

    /// Begins to write a turn down; says when that is done.
    pub fn write(&mut self, now: Mono, sends: Sends, rng: &mut Rng) -> Mono {
        let actions = sends.judged.iter().flat_map(|judged| &judged.actions);
        let saves = actions
            .filter_map(|action| if let Action::Save(save) = action { Some(save.clone()) } else { None });
        self.under_way.push_back(Turn { saves: saves.collect(), sends });
        self.last = self.last.max(now + Span::micros(rng.between(200, 8_000)));
        self.last
    }

    /// The next turn is written down, and may be said.
    pub fn written(&mut self) -> Option<Turn> {
        let turn = self.under_way.pop_front()?;
        self.keep(&turn.saves);
        Some(turn)
    }

    /// The leader is dead. Some of what it had begun is there all the same, and nobody hears of any.
    pub fn dies(&mut self, rng: &mut Rng) {
        let saves: Vec<Save> = self.under_way.drain(..).flat_map(|turn| turn.saves).collect();
        self.keep(&saves[..rng.below(saves.len() as u64 + 1) as usize]);
    }

    fn keep(&mut self, saves: &[Save]) {
        for change in facts::batch(saves).changes() {
            match change {
                Change::Put { key, value } => drop(self.facts.insert(key.clone(), value.clone())),
                Change::Remove { key } => drop(self.facts.remove(key)),
            }
        }
    }
}
