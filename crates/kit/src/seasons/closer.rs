//! Closes a season and pays its rewards exactly once.
//!
//! A season has one durable timer, which starts a task and sets itself again until the work is done. The task walks
//! the rows in rank order. Each step commits its prizes with the new cursor, and only if the cursor has not moved, so
//! tasks may die or overlap. A prize is a timer of its own, so that a full inbox delays only its owner.

use std::sync::Arc;
use std::time::{Duration, Instant};

use linkstead::prelude::*;
use linkstead::scheduling::{Fired, Timer};

use super::records::{Cursor, Due, Payout, Prize, SeasonKey, SeasonRecord, Seats, Writer};
use crate::common::{account, millis, now_ms};
use crate::leaderboards::Store;
use crate::leaderboards::records::RowKey;
use crate::mail::{Mail, MailError};

/// How long one task works, and so the time until the timer starts the next.
const TASK_TIME: Duration = Duration::from_secs(5);
const STEP_ROWS: usize = 32;
const FULL_INBOX_DELAY: Duration = Duration::from_secs(3_600);

pub(super) struct Closer {
    pub store: Store,
    pub seasons: Table<SeasonKey, SeasonRecord>,
    pub writers: Table<(SeasonKey, u32), Writer>,
    pub seats: Table<SeasonKey, Seats>,
    prizes: Timer<Prize>,
}

impl Closer {
    pub fn open(setup: &Setup) -> Result<Self> {
        let store = Store::open(setup)?;
        let mail = Mail::open(setup)?;
        Ok(Self {
            store: store.clone(),
            seasons: setup.table()?,
            writers: setup.table()?,
            seats: setup.table()?,
            prizes: setup.timer("kit_season_prize", move |tx, fired| deliver(tx, &store, &mail, fired))?,
        })
    }

    /// Returns the number of brackets, which is also the number of the last.
    pub fn brackets(&self, tx: &mut DbTx, key: &SeasonKey, record: &SeasonRecord) -> Result<u32> {
        Ok(self.seats.get(tx, key)?.map_or(0, |seats| seats.taken.div_ceil(record.bracket_size.max(1))))
    }

    pub fn handle_timer(self: &Arc<Self>, tx: &mut Tx, fired: Fired<Due>) -> Result<()> {
        let key = (fired.message.board.clone(), fired.message.season);
        let Some(record) = self.seasons.get_mut(tx, &key)? else { return Ok(()) };
        let finished_ms = record.payout.get_or_insert_default().finished_ms;
        let writers = writer_keys(&key, record);
        // Reading them makes every accepted score visible to the scans.
        self.writers.prefetch(tx, &writers)?;
        writers.iter().try_for_each(|writer| self.writers.get(tx, writer).map(drop))?;

        let is_paid = finished_ms > 0;
        let expires_ms = finished_ms + millis(self.store.common.settings.leaderboards.season_retention.0);
        let kept = Duration::from_millis(expires_ms.saturating_sub(now_ms(tx)));
        if is_paid && !kept.is_zero() {
            return fired.timer.schedule(tx, kept, fired.message).map(drop);
        }
        fired.timer.schedule(tx, TASK_TIME, fired.message)?;
        let closer = self.clone();
        tx.after(async move |_| {
            let deadline = Instant::now() + TASK_TIME;
            let result = if is_paid { closer.remove(&key, deadline).await } else { closer.pay(&key, deadline).await };
            if let Err(error) = result {
                tracing::warn!(board = key.0, season = key.1, is_paid, %error, "failed to close a season; retrying");
            }
        });
        Ok(())
    }

    async fn pay(&self, key: &SeasonKey, deadline: Instant) -> Result<()> {
        let db = &self.store.common.db;
        let mut progress =
            db.run(|tx| self.seasons.get(tx, key)).await?.and_then(|record| record.payout.clone());
        while let Some(payout) = progress.filter(|it| it.finished_ms == 0 && Instant::now() < deadline) {
            let division = (key.0.clone(), key.1, payout.bracket);
            let after =
                payout.after.clone().map(|it| (division.clone(), (it.sort_key, it.achieved_ms, it.account)));
            let rows = self.store.rows.scan_prefix(&(division,), after.as_ref(), STEP_ROWS).await?;
            let rows: Vec<_> = rows.into_iter().map(|(row, _)| row).collect();
            progress = db.transact(|tx| self.step(tx, key, payout.clone(), &rows)).await?;
        }
        Ok(())
    }

    /// Issues the prizes of the rows that follow `payout`. Returns `None` if another task has done so.
    fn step(
        &self,
        tx: &mut DbTx,
        key: &SeasonKey,
        mut payout: Payout,
        rows: &[RowKey],
    ) -> Result<Option<Payout>> {
        let record = self.seasons.get(tx, key)?.filter(|record| record.payout.as_ref() == Some(&payout));
        let Some(record) = record else { return Ok(None) };
        let reward_after = |rank| record.rewards.iter().find(|reward| rank < reward.last_rank);
        self.store.rows.prefetch(tx, rows)?;
        let mut prizes = Vec::new();
        for row @ (_, position) in rows {
            let Some(reward) = reward_after(payout.rank) else { break };
            let (sort_key, achieved_ms, account) = position.clone();
            // An operator or an erasure may have removed it since the scan.
            if self.store.rows.contains(tx, row)? {
                payout.rank += 1;
                payout.prizes += 1;
                prizes.push(Prize { account: account.clone(), rank: payout.rank, reward: reward.clone() });
            }
            payout.after = Some(Cursor { sort_key, achieved_ms, account });
        }
        if rows.len() < STEP_ROWS || reward_after(payout.rank).is_none() {
            payout = Payout { bracket: payout.bracket + 1, rank: 0, after: None, ..payout };
        }
        if payout.bracket > self.brackets(tx, key, &record)? {
            payout.finished_ms = now_ms(tx);
        }
        self.seasons.get_or_default(tx, key)?.payout = Some(payout.clone());
        let mut scheduled = Ok(());
        // It continues after a cache miss, so that all misses are fetched together.
        for prize in prizes {
            scheduled = scheduled.and(self.prizes.schedule(tx, Duration::ZERO, prize).map(drop));
        }
        scheduled.map(|()| Some(payout))
    }
}

pub(super) fn writer_keys(key: &SeasonKey, record: &SeasonRecord) -> Vec<(SeasonKey, u32)> {
    record.servers.iter().map(|server| (key.clone(), *server)).collect()
}

/// Sends a prize's letter, unless the winner has been erased.
fn deliver(tx: &mut DbTx, store: &Store, mail: &Mail, fired: Fired<Prize>) -> Result<()> {
    let winner = account(&fired.message.account)?;
    if store.profiles.get(tx, &winner)?.is_none() {
        return Ok(());
    }
    let draft = fired.message.reward.draft(fired.message.rank);
    match tx.nested(|tx| mail.send_unchecked(tx, &[winner], &draft)) {
        Err(error) if error.is(MailError::InboxFull) => {
            fired.timer.schedule(tx, FULL_INBOX_DELAY, fired.message).map(drop)
        }
        sent => sent.map(drop),
    }
}
