//! The game's own records: indexes, a migration, a deferred table, collections and views.

use linkstead::collections::{OrderedMap, Queue};
use linkstead::prelude::*;
use linkstead::transactions::{IndexPage, JobState};

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "stall", id = 1, key = u64, durability = "sync", write_back = true)]
#[record(unique(by_name: str::to_lowercase(name)), index(by_rent: rent))]
pub struct Stall {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(uint64, tag = "2")]
    pub rent: u64,
    #[prost(uint64, tag = "3")]
    pub takings: u64,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "stock", id = 2, key = (u64, String), durability = "sync")]
pub struct Stock {
    #[prost(uint64, tag = "1")]
    pub count: u64,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
pub struct Line {
    #[prost(string, tag = "1")]
    pub text: String,
}

impl_record!(Line, table = "guest_book", id = 3, key = (u64, u64), durability = "sync");

pub struct Market {
    db: Db,
    stalls: Table<u64, Stall>,
    stock: OrderedMap<u64, String, Stock>,
    book: Queue<u64, Line>,
}

impl Market {
    pub fn open(setup: &Setup) -> Result<Self> {
        let stalls = setup.table::<u64, Stall>()?;
        // A second run would show in the rents.
        setup.migration(&stalls, 1, |_tx, _key, stall| {
            stall.rent *= 100;
            Ok(())
        })?;
        Ok(Self { db: setup.db()?, stalls, stock: setup.ordered_map()?, book: setup.queue()? })
    }
}

#[module(id = 1, choice = "hash_account")]
impl Market {
    /// Returns the number of the stalls' jobs that are done.
    #[handler]
    async fn jobs_done(&self, _cx: &Cx, _request: ()) -> Result<u64> {
        let jobs = self.db.jobs();
        Ok(jobs.iter().filter(|job| job.table == "stall" && job.state == JobState::Done).count() as u64)
    }

    #[handler]
    async fn add(&self, tx: &mut Tx, stall: Stall) -> Result<()> {
        self.stalls.put(tx, &4, stall)?;
        Ok(())
    }

    #[handler]
    async fn set_takings(&self, tx: &mut Tx, takings: u64) -> Result<()> {
        self.stalls.get_or_default(tx, &1)?.takings = takings;
        Ok(())
    }

    #[view]
    fn stall(&self, tx: &mut DbTx, name: String) -> Result<Stall> {
        let found = self.stalls.find(tx, Stall::BY_NAME, &name)?;
        Ok(found.map(|(_, stall)| Stall::clone(&stall)).unwrap_or_default())
    }

    #[handler]
    async fn dearest(&self, _cx: &Cx, _request: ()) -> Result<String> {
        let IndexPage { records, .. } = self.stalls.query(Stall::BY_RENT).reverse().after("").page(9).await?;
        Ok(records.iter().map(|(_, stall)| format!("{} {};", stall.name, stall.rent)).collect())
    }

    /// Adds more entries than one page holds to each collection.
    #[handler]
    async fn deliver(&self, tx: &mut Tx, text: String) -> Result<()> {
        for number in 0..100 {
            self.stock
                .update_or_default(tx, &1, &format!("货{number:02}"), |stock| stock.count += number)?;
            self.book.push_capped(tx, &1, Line { text: text.clone() }, 150)?;
        }
        Ok(())
    }

    #[view]
    fn inventory(&self, tx: &mut DbTx, _player: &Subscriber, _arguments: ()) -> Result<String> {
        let stock = self.stock.page(tx, &1, None, 200)?.entries;
        let sum: u64 = stock.iter().map(|(_, stock)| stock.count).sum();
        let lines = self.book.page(tx, &1, None, 200)?.entries;
        let oldest =
            lines.first().map(|(number, line)| format!("{number} {}", line.text)).unwrap_or_default();
        Ok(format!("{sum} of {} wares; {} lines from {oldest}", stock.len(), lines.len()))
    }
}
