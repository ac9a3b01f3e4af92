//! The matchmaking queues that parties may enter, without their match types.

use std::collections::BTreeMap;

use linkstead::arena::{Arena, Match, Party};
use linkstead::prelude::*;

use crate::common::Common;
use crate::common::error::misconfigured;

pub(super) type Queues = BTreeMap<String, Box<dyn Matchmaker>>;
type Open = fn(&Setup) -> Result<Box<dyn Matchmaker>>;

/// A queue of [`Kit::party_queue`](crate::Kit::party_queue).
pub(super) struct Declared(String, Open);

/// The queue operations of an [`Arena`].
pub(super) trait Matchmaker: Send + Sync {
    fn enqueue(&self, tx: &mut DbTx, queue: &str, party: &Party) -> Result<()>;
    fn queued(&self, tx: &mut DbTx, account: &str) -> Result<Option<u64>>;
    fn dequeue(&self, tx: &mut DbTx, account: &str) -> Result<()>;
}

impl Declared {
    pub fn new<M: Match>(queue: &str) -> Self {
        Self(queue.to_owned(), |setup| Ok(Box::new(setup.arena::<M>()?)))
    }
}

pub(super) fn open(setup: &Setup) -> Result<Queues> {
    let mut queues = Queues::new();
    for Declared(name, open) in Common::open(setup)?.registry.declared() {
        if queues.insert(name.clone(), open(setup)?).is_some() {
            return Err(misconfigured("kit", format!("two party queues are named {name:?}; rename one")));
        }
    }
    Ok(queues)
}

impl<M: Match> Matchmaker for Arena<M> {
    fn enqueue(&self, tx: &mut DbTx, queue: &str, party: &Party) -> Result<()> {
        Ok(Arena::enqueue(self, tx, queue, party)?)
    }

    fn queued(&self, tx: &mut DbTx, account: &str) -> Result<Option<u64>> {
        Ok(Arena::queued(self, tx, account)?)
    }

    fn dequeue(&self, tx: &mut DbTx, account: &str) -> Result<()> {
        Ok(Arena::dequeue(self, tx, account).map(drop)?)
    }
}
