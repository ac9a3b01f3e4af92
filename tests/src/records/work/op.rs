//! The operations of the workload, and their code. `work` runs and retries them.

use servers::Rng;
use tables::{Error, Level, Tx};

use crate::records::keys::{Keys, Once, Seen as Record, Tables};

/// The operation of a transaction.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Op {
    /// Moves coins between records. `early` prefetches them.
    Transfer {
        from: usize,
        to: usize,
        coins: i64,
        early: bool,
    },
    /// Increments a record.
    Bump {
        key: usize,
    },
    Remove {
        key: usize,
    },
    /// Reads all of these.
    Look {
        keys: Vec<usize>,
        level: Level,
    },
    /// Reads all of these for a subscription.
    View {
        keys: Vec<usize>,
    },
    /// Increments the in-memory counter.
    Scratch,
    /// A local or remote call, which changes a record exactly once.
    Called {
        once: Once,
        key: usize,
    },
}

/// The reads and writes of one attempt.
#[derive(Debug, Default)]
pub struct Notes {
    pub reads: Vec<(usize, Record)>,
    pub writes: Vec<(usize, Option<i64>)>,
    pub scratch: Option<i64>,
    /// The transaction that already executed the call.
    pub before: Option<u64>,
}

impl Op {
    /// Draws a random operation.
    pub fn draw(keys: &Keys, rng: &mut Rng) -> Self {
        let (money, count) = (keys.money(), keys.all.len());
        let one = |rng: &mut Rng| rng.below(count as u64) as usize;
        match rng.below(20) {
            0..8 => {
                let from = rng.below(money.len() as u64) as usize;
                let to = (from + 1 + rng.below(money.len() as u64 - 1) as usize) % money.len();
                let (coins, early) = (rng.between(1, 20) as i64, rng.one_in(2));
                Self::Transfer { from: money[from], to: money[to], coins, early }
            }
            8..13 => Self::change(keys, one(rng)),
            13 => {
                let key = one(rng);
                if keys.all[key].money { Self::change(keys, key) } else { Self::Remove { key } }
            }
            14..17 => Self::Look { keys: money, level: Level::Serializable },
            17 => Self::Look { keys: money, level: Level::Snapshot },
            18 => Self::Look { keys: vec![one(rng)], level: Level::Serializable },
            _ => Self::Scratch,
        }
    }

    /// Returns an operation that changes this record.
    pub fn change(keys: &Keys, key: usize) -> Self {
        if !keys.all[key].money {
            return Self::Bump { key };
        }
        let to = keys.money().into_iter().find(|other| *other != key).unwrap_or(key);
        Self::Transfer { from: key, to, coins: 1, early: false }
    }

    /// The transaction's code.
    pub(super) fn run(&self, tables: &Tables, tx: &mut Tx, id: u64, notes: &mut Notes) -> Result<(), Error> {
        match self {
            Self::Transfer { from, to, coins, early } => {
                if *early {
                    tables.prefetch_mut(tx, &[*from, *to])?;
                }
                for (key, change) in [(*from, -coins), (*to, *coins)] {
                    let before = tables.get(tx, key)?;
                    notes.reads.push((key, before));
                    let after = before.map_or(0, |(coins, _)| coins) + change;
                    tables.put(tx, key, after, id)?;
                    notes.writes.push((key, Some(after)));
                }
            }
            Self::Bump { key } => {
                let before = tables.get(tx, *key)?;
                notes.reads.push((*key, before));
                let after = before.map_or(0, |(coins, _)| coins) + 1;
                tables.put(tx, *key, after, id)?;
                notes.writes.push((*key, Some(after)));
            }
            Self::Remove { key } => {
                let before = tables.get(tx, *key)?;
                notes.reads.push((*key, before));
                if tables.remove(tx, *key)? {
                    notes.writes.push((*key, None));
                }
            }
            Self::Look { keys, .. } | Self::View { keys } => {
                for key in keys {
                    notes.reads.push((*key, tables.get(tx, *key)?));
                }
            }
            Self::Scratch => notes.scratch = Some(tables.scratch(tx)?),
            Self::Called { once, key } => {
                notes.before = tables.done(tx, *once)?;
                if notes.before.is_none() {
                    Self::Bump { key: *key }.run(tables, tx, id, notes)?;
                    tables.put_done(tx, *once, id)?;
                }
            }
        }
        Ok(())
    }

    pub(super) fn level(&self) -> Level {
        if let Self::Look { level, .. } = self { *level } else { Level::Serializable }
    }
}
