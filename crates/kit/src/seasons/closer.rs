//! Closes a season and pays its rewards exactly once.
//!
//! A season has one durable timer, which starts the job of the payout and later that of the removal. The payout walks
//! the rows in rank order, and commits each step's prizes with its cursor in the season. A prize is a timer of its own,
//! so that a full inbox delays only its owner.

use std::sync::Arc;
use std::time::Duration;

use linkstead::jobs::{Progress, Step, Stepped};
use linkstead::players::PersonalData;
use linkstead::prelude::*;
use linkstead::scheduling::{Fired, Timer};

use super::SeasonEnd;
use super::records::{Cursor, Due, Payout, Prize, SeasonKey, SeasonRecord, Seats, Writer};
use crate::common::{account, millis, now_ms};
use crate::leaderboards::Store;
use crate::leaderboards::records::RowKey;
use crate::mail::{Mail, MailError};

/// Also the number of winners that `SeasonEnd` documents.
const STEP_ROWS: usize = 32;
/// The time until the next delivery of a prize that meets a full inbox or a temporary ban.
const PRIZE_DELAY: Duration = Duration::from_secs(3_600);

pub(super) struct Closer {
    pub store: Store,
    pub seasons: Table<SeasonKey, SeasonRecord>,
    pub writers: Table<(SeasonKey, u32), Writer>,
    pub seats: Table<SeasonKey, Seats>,
    framework: PersonalData,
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
            framework: setup.personal_data()?,
            prizes: setup.timer("kit_season_prize", move |tx, fired| deliver(tx, &store, &mail, fired))?,
        })
    }

    /// Declares the jobs, and the timer that starts them.
    pub fn open_timer(self: Arc<Self>, setup: &Setup) -> Result<Timer<Due>> {
        let payouts = setup.job("kit_season_payout", {
            let closer = self.clone();
            move |step| closer.clone().pay(step)
        })?;
        let removals = setup.job("kit_season_removal", {
            let closer = self.clone();
            move |step| closer.clone().remove(step)
        })?;

        setup.timer("kit_season", move |tx, fired: Fired<Due>| {
            let due = fired.message;
            let Some(finished_ms) = self.close(tx, &due.key())? else { return Ok(()) };
            let job_key = format!("{}/{}", due.board, due.season);
            let retention = self.store.common.settings.leaderboards.season_retention.0;
            if finished_ms == 0 {
                payouts.start(tx, &job_key, &due)?;
                // The season cannot expire any earlier.
                return fired.timer.schedule(tx, retention, due).map(drop);
            }

            match (finished_ms + millis(retention)).saturating_sub(now_ms(tx)) {
                0 => removals.start(tx, &job_key, &due).map(drop),
                kept_ms => fired.timer.schedule(tx, Duration::from_millis(kept_ms), due).map(drop),
            }
        })
    }

    /// Returns the number of brackets, which is also the number of the last.
    pub fn brackets(&self, tx: &mut DbTx, key: &SeasonKey, record: &SeasonRecord) -> Result<u32> {
        Ok(self.seats.get(tx, key)?.map_or(0, |seats| seats.taken.div_ceil(record.bracket_size.max(1))))
    }

    /// Refuses further scores. Returns the payout's `finished_ms`, or `None` if the season is gone.
    fn close(&self, tx: &mut DbTx, key: &SeasonKey) -> Result<Option<u64>> {
        let Some(record) = self.seasons.get_mut(tx, key)? else { return Ok(None) };
        let finished_ms = record.payout.get_or_insert_default().finished_ms;
        let writers = writer_keys(key, record);

        // Reading them makes every accepted score visible to the scans.
        self.writers.prefetch(tx, &writers)?;
        writers.iter().try_for_each(|writer| self.writers.get(tx, writer).map(drop))?;
        Ok(Some(finished_ms))
    }

    async fn pay(self: Arc<Self>, step: Step<Due>) -> Result<Stepped> {
        let key = step.state().key();
        let record = self.store.common.db.run(|tx| self.seasons.get(tx, &key)).await?;
        let Some(payout) = record.and_then(|record| record.payout.clone()).filter(|it| it.finished_ms == 0)
        else {
            return step.commit(|_, _| Ok(Progress::done())).await;
        };

        let division = (key.0.clone(), key.1, payout.bracket);
        let after =
            payout.after.clone().map(|it| (division.clone(), (it.sort_key, it.achieved_ms, it.account)));
        let rows = self.store.rows.table().scan_prefix(&(division,), after.as_ref(), STEP_ROWS).await?;
        let rows: Vec<_> = rows.into_iter().map(|(row, _)| row).collect();
        step.commit(|tx, _| self.issue(tx, &key, payout.clone(), &rows).map(|()| Progress::more(rows.len())))
            .await
    }

    /// Issues the prizes of the rows that follow `payout`.
    fn issue(&self, tx: &mut DbTx, key: &SeasonKey, mut payout: Payout, rows: &[RowKey]) -> Result<()> {
        // A provider of release 0.1.2 moves the cursor without a job.
        let record = self.seasons.get(tx, key)?.filter(|record| record.payout.as_ref() == Some(&payout));
        let Some(record) = record else { return Ok(()) };
        let players: Vec<_> = rows.iter().map(|(_, (_, _, id))| account(id)).collect::<Result<_>>()?;
        self.framework
            .prefetch_bans(tx, &players)
            .and(self.store.rows.prefetch(tx, rows).map_err(Error::from))?;

        // A season with brackets has no entry in the bracket 0.
        if payout.after.is_none() && (payout.bracket > 0 || record.bracket_size == 0) {
            self.run_hook(tx, key, payout.bracket, rows)?;
        }

        let reward_after = |rank| record.rewards.iter().find(|reward| rank < reward.last_rank);
        let mut prizes = Vec::new();
        for (row @ (_, position), player) in rows.iter().zip(&players) {
            let Some(reward) = reward_after(payout.rank) else { break };
            let (sort_key, achieved_ms, account) = position.clone();
            if self.can_win(tx, row, player)? {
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
        self.seasons.get_or_default(tx, key)?.payout = Some(payout);

        let mut scheduled = Ok(());
        // It continues after a cache miss, so that all misses are fetched together.
        for prize in prizes {
            scheduled = scheduled.and(self.prizes.schedule(tx, Duration::ZERO, prize).map(drop));
        }
        scheduled
    }

    /// `rows` are the first of a bracket.
    fn run_hook(&self, tx: &mut DbTx, key: &SeasonKey, bracket: u32, rows: &[RowKey]) -> Result<()> {
        let mut winners = Vec::new();
        for row @ (_, (_, _, id)) in rows {
            let player = account(id)?;
            if self.can_win(tx, row, &player)? {
                winners.push(player);
            }
        }

        let (board, season) = key.clone();
        self.store.common.hooks()?.season_ended(tx, &SeasonEnd { board, season, bracket, winners })
    }

    /// An operator or an erasure may have removed the row since the scan.
    fn can_win(&self, tx: &mut DbTx, row: &RowKey, player: &Account) -> Result<bool> {
        Ok(self.store.rows.get(tx, row)?.is_some() && self.store.profiles.ban(tx, player)?.is_none())
    }
}

pub(super) fn writer_keys(key: &SeasonKey, record: &SeasonRecord) -> Vec<(SeasonKey, u32)> {
    record.servers.iter().map(|server| (key.clone(), *server)).collect()
}

/// Sends a prize's letter, unless the winner has been erased or banned since the payout.
fn deliver(tx: &mut DbTx, store: &Store, mail: &Mail, fired: Fired<Prize>) -> Result<()> {
    let winner = account(&fired.message.account)?;
    if store.profiles.get(tx, &winner)?.is_none() {
        count_drop(tx, "erased");
        return Ok(());
    }
    if let Some(ban) = store.profiles.ban(tx, &winner)? {
        // An operator may lift a temporary ban early, so its end is not awaited.
        match ban.until_ms {
            Some(_) => fired.timer.schedule(tx, PRIZE_DELAY, fired.message).map(drop)?,
            None => count_drop(tx, "banned"),
        }
        return Ok(());
    }

    let draft = fired.message.reward.draft(fired.message.rank);
    match tx.nested(|tx| mail.send_unchecked(tx, &[winner], &draft)) {
        Err(error) if error.is(MailError::InboxFull) => {
            fired.timer.schedule(tx, PRIZE_DELAY, fired.message).map(drop)
        }
        sent => sent.map(drop),
    }
}

fn count_drop(tx: &mut DbTx, cause: &'static str) {
    tx.on_commit(move || {
        metrics::counter!("linkstead_season_prizes_dropped_total", "cause" => cause).increment(1)
    });
}
