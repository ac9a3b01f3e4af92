//! Quests, achievements and streaks: the rows of the table `quests`, over [counters](crate::counters). A reset is
//! computed on reading, and writes nothing.

mod invariant;
mod part;
mod requests;
mod rows;
mod support;
mod timetable;
mod warnings;

use std::sync::Arc;

use linkstead::collections::OrderedMap;
use linkstead::data::{Data, Live};
use linkstead::prelude::*;
use serde_json::Value;

pub use self::requests::QuestRequests;
pub use self::rows::QuestRow;
use self::rows::position;
use self::timetable::{Moment, Timetable};
use crate::common::error::ensure;
use crate::common::{Common, PlayerData, now_ms, paging, refresh_at};
use crate::counters::Counters;
use crate::counters::records::{Period, PlayerCounters};
use crate::hooks::Action;
use crate::messages::{ListQuests, Paid, Quest, QuestPage};
use crate::profiles::Profiles;
use crate::rewards::{Payout, Rewards};

const SCHEDULES_PER_TRANSACTION: usize = 100;

/// The errors of the module `Quests`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum QuestError {
    /// The quest does not exist, or is not open to this player now.
    NoSuchQuest = 1_126_501,
    /// The goal has not been reached in this period.
    NotFinished = 1_126_502,
    /// The reward has already been claimed in this period.
    AlreadyClaimed = 1_126_503,
    /// The player must first claim another quest, or own certain goods.
    Locked = 1_126_504,
}

/// A player's last claim of a quest.
#[derive(Clone, PartialEq, prost::Message, Record, serde::Serialize)]
#[record(table = "kit_quest_claim", id = 0xF100_00C8, key = (Account, String), durability = "sync")]
struct Claim {
    /// A time and no period, so that neither a changed schedule nor a slower clock repeats a claim.
    #[prost(uint64, tag = "1")]
    at_ms: u64,
}

/// Lists and claims quests. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::quests::Quests;
///
/// fn has_passed_tutorial(quests: &Quests, tx: &mut DbTx, player: &Account) -> Result<bool> {
///     Ok(quests.get(tx, player, "tutorial")?.is_some_and(|quest| quest.is_claimed))
/// }
/// ```
#[derive(Clone)]
pub struct Quests {
    common: Arc<Common>,
    profiles: Profiles,
    counters: Counters,
    rewards: Rewards,
    data: Live<Data>,
    claims: OrderedMap<Account, String, Claim>,
}

/// The inputs that all of one player's quests share in a transaction.
struct Snapshot<'a> {
    player: &'a Account,
    data: Arc<Data>,
    moment: Arc<Moment>,
    counters: Arc<PlayerCounters>,
}

impl Quests {
    /// Returns the handle. Fails without [`Kit::quests`](crate::Kit::quests).
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            common: Common::open_for(setup, "quests")?,
            profiles: Profiles::open(setup)?,
            counters: Counters::open(setup)?,
            rewards: Rewards::open(setup)?,
            data: setup.data()?,
            claims: setup.ordered_map()?,
        })
    }

    /// Returns a page of the quests that are open to a player. A view that calls it follows resets.
    pub fn list(&self, tx: &mut DbTx, player: &Account, request: &ListQuests) -> Result<QuestPage> {
        let page = request.page.clone().unwrap_or_default();
        let count = self.common.page_size(page.count)?;
        let snapshot = self.snapshot(tx, player)?;
        let rows = snapshot.data.rows::<QuestRow>();

        let first = rows.partition_point(|row| row.id <= page.after);
        let is_listed = |at: &usize| request.group.is_empty() || rows[*at].group() == request.group;
        let mut rest = (first..rows.len()).filter(is_listed).peekable();
        let mut quests = Vec::new();
        while quests.len() <= count && rest.peek().is_some() {
            let batch = rest.by_ref().take(count + 1 - quests.len());
            quests.extend(tx.each(batch, |tx, at| self.quest(tx, &snapshot, at))?.into_iter().flatten());
        }

        let found = quests.len();
        quests.truncate(count);
        paging::fit(&mut quests);
        let last = quests.last().filter(|_| quests.len() < found);
        Ok(QuestPage { next: last.map(|last| last.id.clone()).unwrap_or_default(), quests })
    }

    /// Returns a quest if it is open to the player now.
    pub fn get(&self, tx: &mut DbTx, player: &Account, id: &str) -> Result<Option<Quest>> {
        let snapshot = self.snapshot(tx, player)?;
        let Some(at) = position(snapshot.data.rows(), id) else { return Ok(None) };
        self.quest(tx, &snapshot, at)
    }

    /// Pays a finished quest's reward from the source `quests`, once per period. After an error, the quest is unclaimed.
    pub fn claim(&self, tx: &mut DbTx, player: &Account, id: &str) -> Result<Paid> {
        let quest = self.get(tx, player, id)?.ok_or(QuestError::NoSuchQuest)?;
        ensure(!quest.is_claimed, QuestError::AlreadyClaimed)?;
        ensure(!quest.is_locked, QuestError::Locked)?;
        ensure(quest.progress == quest.goal, QuestError::NotFinished)?;

        tx.nested(|tx| {
            self.claims.insert(tx, player, &quest.id, Claim { at_ms: now_ms(tx) })?;
            let payout = Payout { origin: "quests", reference: id, price: &[], goods: &quest.reward };
            let paid = self.rewards.pay_out(tx, player, payout)?;
            self.common.action(tx, player, Action::ClaimQuest { quest: id, group: &quest.group })?;
            Ok(paid)
        })
    }

    fn snapshot<'a>(&self, tx: &mut DbTx, player: &'a Account) -> Result<Snapshot<'a>> {
        let data = self.data.current(tx)?;
        let moment = Timetable::of(&data).at(now_ms(tx));
        refresh_at(tx, moment.valid.end);

        // No `?` in between, so that the cache misses are fetched together.
        let counters = self.counters.all(tx, player);
        let claims = self.claims.len(tx, player);
        self.profiles.require(tx, player)?;
        claims?;
        Ok(Snapshot { player, data, moment, counters: counters? })
    }

    fn quest(&self, tx: &mut DbTx, snapshot: &Snapshot<'_>, at: usize) -> Result<Option<Quest>> {
        let row = &snapshot.data.rows::<QuestRow>()[at];
        let Some(period) = &snapshot.moment.periods[at] else { return Ok(None) };
        if !self.common.is_in_audience(tx, snapshot.player, row.audience.as_deref().unwrap_or_default())? {
            return Ok(None);
        }

        let is_claimed = self.is_claimed(tx, snapshot, at)?;
        Ok(Some(Quest {
            id: row.id.clone(),
            group: row.group().to_owned(),
            text: row.text.clone().unwrap_or_default(),
            progress: if is_claimed { row.goal } else { self.progress(tx, snapshot, row, period)? },
            goal: row.goal,
            reward: row.reward.to_vec(),
            is_claimed,
            is_locked: !is_claimed && self.is_locked(tx, snapshot, row)?,
            ends_ms: period.window.end_or_zero(),
        }))
    }

    /// A quest that has ended counts as claimed if the player has claimed it in any period.
    fn is_claimed(&self, tx: &mut DbTx, snapshot: &Snapshot<'_>, at: usize) -> Result<bool> {
        let row = &snapshot.data.rows::<QuestRow>()[at];
        let window = snapshot.moment.periods[at].as_ref().map_or(row.window(), |period| period.window);
        Ok(self.claims.get(tx, snapshot.player, &row.id)?.is_some_and(|claim| claim.at_ms >= window.start))
    }

    fn is_locked(&self, tx: &mut DbTx, snapshot: &Snapshot<'_>, row: &QuestRow) -> Result<bool> {
        for at in row.requires.iter().filter_map(|id| position(snapshot.data.rows(), id)) {
            if !self.is_claimed(tx, snapshot, at)? {
                return Ok(true);
            }
        }

        for goods in row.owns.iter() {
            if self.rewards.ledger.balance_of(tx, snapshot.player, &goods.asset)? < goods.amount {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn progress(
        &self,
        tx: &mut DbTx,
        snapshot: &Snapshot<'_>,
        row: &QuestRow,
        period: &Period,
    ) -> Result<u64> {
        let Ok(at) = snapshot.counters.position(&row.counter) else { return Ok(0) };
        let periods = snapshot.moment.periods_of(&row.counter);
        let tally =
            self.counters.tally(tx, &snapshot.data, &snapshot.counters.counters[at], period, periods)?;

        Ok(match period.step.as_ref().filter(|_| row.streak == Some(true)) {
            // A streak that has reached the goal stays finished when it breaks.
            Some(_) if tally.streak_best >= row.goal => row.goal,
            Some(step) => tally.streak_at(step),
            None => tally.value.min(row.goal),
        })
    }

    /// Earlier releases stored tallies without their schedules, which a later spelling is compared with.
    async fn store_schedules(&self) -> Result<()> {
        let db = &self.common.db;
        let data = db.transact(|tx| self.data.current(tx)).await?;
        for schedules in Timetable::of(&data).steps().chunks(SCHEDULES_PER_TRANSACTION) {
            db.transact(|tx| tx.each(schedules, |tx, it| self.counters.store_schedule(tx, it))).await?;
        }
        Ok(())
    }
}

impl PlayerData for Quests {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        paging::export_map(tx, &self.claims, account)
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        self.claims.clear(tx, account)?;
        Ok(true)
    }
}
