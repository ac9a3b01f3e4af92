//! The farm's handlers, with six of its bugs.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use linkstead::prelude::*;
use linkstead::scheduling::Timer;
use linkstead::transactions::Records;
use node::lock::Mutex;
use tables::Durability;

use super::has_bug;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "purse", id = 1, key = String, durability = "grouped")]
struct Purse {
    #[prost(uint64, tag = "1")]
    rewards: u64,
    /// With the next field, two counts of the same requests.
    #[prost(uint64, tag = "2")]
    visits: u64,
    #[prost(uint64, tag = "3")]
    stamps: u64,
    #[prost(uint64, tag = "4")]
    last_order: u64,
    #[prost(uint64, tag = "5")]
    goods: u64,
    #[prost(uint64, tag = "6")]
    gifts: u64,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "diary", id = 2, key = String, durability = "grouped")]
struct Diary {
    /// The highest level whose reward is paid.
    #[prost(uint64, tag = "1")]
    claimed: u64,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "porch", id = 3, key = String, durability = "grouped")]
struct Porch {
    #[prost(uint64, tag = "1")]
    gifts: u64,
}

pub struct Shop {
    db: Db,
    purses: Table<String, Purse>,
    diaries: Table<String, Diary>,
    porches: Table<String, Porch>,
    deliveries: Timer<String>,
    visits: Arc<Mutex<BTreeMap<String, u64>>>,
}

impl Shop {
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.invariant("each reward is paid once", |records| {
            audit(records, |purse, diary, _| purse.rewards == diary.claimed)
        });
        setup.invariant("each visit is counted", |records| audit(records, |it, _, _| it.visits == it.stamps));
        setup.invariant("each order is filled once", |records| {
            audit(records, |it, _, _| it.goods == it.last_order)
        });
        setup.invariant("each gift arrives once", |records| {
            audit(records, |purse, _, porch| purse.gifts == porch.gifts)
        });

        let porches: Table<String, Porch> = setup.table()?;
        let delivered = porches.clone();
        let deliveries = setup.timer("delivery", move |tx, it| deliver(&delivered, tx, &it.message))?;
        let visits = Arc::default();
        Ok(Self {
            db: setup.db()?,
            purses: setup.table()?,
            diaries: setup.table()?,
            porches,
            deliveries,
            visits,
        })
    }
}

#[module(id = 1, choice = "hash_account")]
impl Shop {
    #[handler]
    async fn claim(&self, cx: &Cx, level: u64) -> Result<()> {
        let account = cx.account().to_string();
        let mark = |tx: &mut DbTx| {
            let diary = self.diaries.get_or_default(tx, &account)?;
            diary.claimed = diary.claimed.max(level);
            Ok(())
        };
        let pay = |tx: &mut DbTx| {
            let claimed = self.diaries.get(tx, &account)?.unwrap_or_default().claimed;
            self.purses.get_or_default(tx, &account)?.rewards += level.saturating_sub(claimed);
            if has_bug("split_grant") { Ok(()) } else { mark(tx) }
        };

        self.db.transact(pay).await?;
        if has_bug("split_grant") { self.db.transact(mark).await } else { Ok(()) }
    }

    #[handler]
    async fn visit(&self, tx: &mut Tx, _request: ()) -> Result<()> {
        let account = tx.account().to_string();
        let cached = self.visits.lock().get(&account).copied().filter(|_| has_bug("count_in_memory"));
        let purse = self.purses.get_or_default(tx, &account)?;
        purse.visits = cached.unwrap_or(purse.visits) + 1;
        purse.stamps += 1;

        let count = purse.visits;
        let visits = self.visits.clone();
        tx.on_commit(move || _ = visits.lock().insert(account, count));
        Ok(())
    }

    /// Returns the last order before this request.
    #[handler]
    async fn buy(&self, tx: &mut Tx, order: u64) -> Result<u64> {
        if !has_bug("reply_before_durable") {
            tx.require(Durability::Sync);
        }

        let account = tx.account().to_string();
        let purse = self.purses.get_or_default(tx, &account)?;
        purse.goods += u64::from(order > purse.last_order || has_bug("resend_runs_twice"));
        let last = purse.last_order;
        purse.last_order = last.max(order);
        Ok(last)
    }

    #[handler]
    async fn gift(&self, tx: &mut Tx, _request: ()) -> Result<()> {
        let account = tx.account().to_string();
        self.purses.get_or_default(tx, &account)?.gifts += 1;

        let db = self.db.clone();
        let porches = self.porches.clone();
        let receiver = account.clone();
        let task = async move { drop(db.transact(|tx| deliver(&porches, tx, &receiver)).await) };
        if has_bug("effect_in_a_task") {
            tx.after(|_| task);
        } else if has_bug("effect_in_each_attempt") {
            tokio::spawn(task);
        } else {
            tx.schedule(&self.deliveries, Duration::ZERO, account)?;
        }
        Ok(())
    }
}

fn deliver(porches: &Table<String, Porch>, tx: &mut DbTx, account: &String) -> Result<()> {
    porches.get_or_default(tx, account)?.gifts += 1;
    Ok(())
}

async fn audit(records: Records, holds: fn(&Purse, &Diary, &Porch) -> bool) -> Result<()> {
    for (account, purse) in records.all::<Purse>().await? {
        let diary = records.get::<Diary>(&account).await?.unwrap_or_default();
        let porch = records.get::<Porch>(&account).await?.unwrap_or_default();
        records.check(
            holds(&purse, &diary, &porch),
            format!("{account} has {purse:?}, {diary:?} and {porch:?}"),
        )?;
    }
    Ok(())
}
