//! The start of an attempt: the deadline, backpressure, queue locks and reservations. It ends no attempt.

use std::pin::pin;

use base::{Mono, Span};
use tokio::time::timeout;

use super::{Attempt, CONFLICTS, CONFLICTS_BEFORE_QUEUE};
use crate::cache::queue::Queued;
use crate::cache::timeouts::Awaited;
use crate::cell::address;
use crate::error::Error;

/// Number of conflicts after which a transaction reserves its records, since shorter ones win without queueing.
const CONFLICTS_BEFORE_RESERVATION: u32 = 8;

impl Attempt {
    /// Waits until the next attempt may begin. Keep the result until that attempt has ended.
    ///
    /// # Errors
    ///
    /// After the deadline, which the first call sets, only a first attempt may begin.
    pub async fn turn(&mut self) -> Result<Queued, Error> {
        let now = self.cache.now();
        let until = *self.until.get_or_insert(now + self.options.timeout);
        self.check_deadline(now, until)?;

        let queues = self.conflicts >= CONFLICTS_BEFORE_QUEUE && self.pins.cells().len() > 0;
        if !queues && self.cache.may_begin_now() {
            // Fast path: a timer would cost as much as the whole transaction.
            return Ok(Queued::default());
        }
        Box::pin(self.wait_for_turn(queues, now, until)).await
    }

    /// Awaits the code of an attempt. At the deadline it gives up the turn and the reservation, so that other
    /// transactions no longer wait for it. The attempt continues, and may still commit.
    #[doc(hidden)]
    pub async fn during_turn<T>(&mut self, turn: &mut Queued, code: impl Future<Output = T>) -> T {
        let mut code = pin!(code);
        let left = self.until.map_or(Span::ZERO, |until| until.since(self.cache.now()));
        if let Ok(output) = timeout(left.into(), &mut code).await {
            return output;
        }

        *turn = Queued::default();
        self.reservation = None;
        code.await
    }

    fn check_deadline(&mut self, now: Mono, until: Mono) -> Result<(), Error> {
        if self.runs == 0 || now < until {
            return Ok(());
        }

        self.reservation = None;
        self.pins.release();
        if self.conflicts > 0 {
            return Err(Error::Conflict { runs: self.runs });
        }
        Err(self.late(Awaited::Other("the transaction's own code and its records")))
    }

    async fn wait_for_turn(&mut self, queues: bool, now: Mono, until: Mono) -> Result<Queued, Error> {
        let cache = self.cache.cache().clone();
        let turn = async {
            cache.may_begin().await?;
            if !queues {
                return Ok(Queued::default());
            }
            // The records come first: behind the queue's locks, each handover would serve one transaction.
            tokio::select! {
                biased;
                () = cache.stopped() => return Err(Error::Stopping),
                acquired = self.pins.acquire(&cache, Vec::new(), true) => acquired?,
            }

            let queued = cache.queue.turn(self.pins.ids()).await;
            if self.should_reserve() {
                let records = self.pins.cells().map(address).collect();
                self.reservation = Some(Box::new(cache.reservations.reserve(records)));
            }
            Ok(queued)
        };
        let waited = timeout(until.since(now).into(), turn).await;

        let other_wait =
            if cache.pipeline.open.is_full() { Awaited::OwnFlush } else { Awaited::Other(CONFLICTS) };
        let queued = match waited.unwrap_or_else(|_| Err(self.late(other_wait))) {
            Ok(queued) => queued,
            // The attempt will miss the record and return here.
            Err(error) => self.retry(until, error).await.map(|()| Queued::default())?,
        };

        // A wait that is complete succeeds even after its timeout.
        self.check_deadline(cache.now(), until)?;
        Ok(queued)
    }

    /// Only every second attempt reserves, so that waiting writers can commit. Otherwise their deadlines would
    /// expire one by one, and each would make a reserved attempt conflict.
    fn should_reserve(&self) -> bool {
        self.conflicts >= CONFLICTS_BEFORE_RESERVATION && self.conflicts.is_multiple_of(2)
    }
}
