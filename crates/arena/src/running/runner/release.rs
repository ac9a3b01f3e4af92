//! The owner's part of a handover, between two ticks. Choosing the successor is the host's job.

use super::{Driver, Runner, Stop};
use crate::error::Error;
use crate::shared::inbox::Handover;

impl Runner {
    /// Freezes the match, and releases it once the successor has restored it. Returns `Ok` if that fails and
    /// the match continues.
    pub async fn release(&mut self, driver: &mut dyn Driver, handover: Handover) -> Result<(), Stop> {
        match self.freeze(driver).await? {
            Ok(()) => {}
            // The successor replays the log instead.
            Err(_) if self.is_logged() => {
                let hash = self.state.hash().await?;
                self.append(driver, hash);
                self.commit(driver).await?;
            }
            Err(why) => {
                let _ =
                    handover.reply.send(Err(Error::Unavailable(format!("failed to take a snapshot: {why}"))));
                return Ok(());
            }
        }
        if !handover.successor.is_empty()
            && let Err(error) =
                self.shared.request_trial(&handover.successor, self.journal.id, &self.journal.head).await
        {
            // The operator may have stopped waiting.
            drop(handover.reply.send(Err(error)));
            return Ok(());
        }
        let head = &mut self.journal.head;
        (head.released, head.frozen, head.successor) = (true, true, handover.successor.clone());
        self.commit(driver).await?;
        self.reply();
        Err(Stop::Released(handover))
    }

    /// Writes and verifies a snapshot of the current tick, which the next commit publishes. Returns why that has failed.
    pub async fn freeze(&mut self, driver: &mut dyn Driver) -> Result<Result<(), String>, Stop> {
        self.finish_commit(driver).await?;
        let id = self.journal.id;
        let hash = self.state.hash().await?;
        if self.is_logged() && self.state.take_snapshot_duty() {
            self.append_with_snapshot(driver, hash).await?;
            self.commit(driver).await?;
            self.reply();
            return Ok(Ok(()));
        }

        // A second snapshot of this tick would have the same key, and may have other bytes.
        let tick = self.state.ledger.tick;
        if self.shared.game.remote.is_some() && self.journal.head.snapshot.is_some_and(|it| it.tick == tick) {
            return Ok(Ok(()));
        }

        let verified = match self.state.snapshot().await? {
            Ok(bytes) => {
                self.append(driver, hash);
                let snapshot = self.snapshots.replace(&mut self.journal, &bytes);
                self.commit(driver).await?;
                self.reply();
                let store = &self.shared.store;
                let read = || store.snapshot(id, snapshot);
                // Without this snapshot, an unloaded or released match could not move to another build.
                self.shared.read(id, read).await.map(|_| snapshot).map_err(|it| it.details)
            }
            Err(why) => Err(why),
        };
        let published = verified.map(|snapshot| self.snapshots.publish(&mut self.journal, snapshot));
        Ok(published.inspect_err(|why| self.snapshots.failed(id, why)))
    }
}
