//! The load of cold reads: by transactions, and by a plain client of the same driver.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use prost::Message;
use tables::backend::{Batch, Change, Csn, Granted};
use tables::{Key, Record};
use tokio::task::JoinSet;
use tokio_postgres::{Client, NoTls, Statement};

use super::load::Measured;
use super::records::{self, Purse, Storage};
use super::tally::{Pace, Tally};

/// Number of stored records.
pub const RECORDS: u64 = 400_000;
const BATCH: u64 = 10_000;
/// Connections of the plain client; the same as the records backend's pool.
const CONNECTIONS: usize = 4;

/// One run of the load.
#[derive(Debug, Clone, clap::Args)]
pub struct Plan {
    #[arg(value_enum)]
    pub reader: Reader,
    #[arg(long)]
    pub url: String,
    #[command(flatten)]
    pub pace: Pace,
}

/// The kind of reader.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Reader {
    /// Creates the records instead of reading.
    Fill,
    /// Transactions.
    Ours,
    /// A plain client that queries one row at a time.
    Plain,
}

impl Reader {
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Fill => "fill",
            Self::Ours => "ours",
            Self::Plain => "plain",
        }
    }
}

/// Runs the plan.
pub async fn run(plan: &Plan) -> Result<Measured> {
    match plan.reader {
        Reader::Fill => fill(plan).await,
        Reader::Ours => ours(plan).await,
        Reader::Plain => plain(plan).await,
    }
}

fn key(number: u64) -> Vec<u8> {
    let mut bytes = Vec::new();
    Key::encode(&number, &mut bytes);
    bytes
}

async fn fill(plan: &Plan) -> Result<Measured> {
    let (backend, _folder) = Storage::Postgres.open(Some(&plan.url)).await?;
    for begin in (0..RECORDS).step_by(BATCH as usize) {
        let change = |number: u64| Change {
            table: Purse::ID,
            key: key(number).into(),
            granted: Granted { epoch: Epoch(1), seq: 1 },
            version: 1,
            value: Some(Bytes::from(Purse { coins: 100, changes: number }.encode_to_vec())),
        };
        let changes = (begin..begin + BATCH).map(change).collect();
        let csn = Csn(begin / BATCH + 1);
        let (node, fence) = (NodeId::new("fill-1")?, Fence::new(Epoch(1), 1));
        backend.apply(Batch { node, fence, first: csn, last: csn, changes }).await?;
    }
    Ok(Tally::new(&plan.pace)?.measured())
}

/// Returns the next key of a permutation of all records.
fn next(counter: &AtomicU64) -> u64 {
    // An odd multiplier permutes the numbers below a power of two. Those beyond the records are skipped.
    let space = RECORDS.next_power_of_two();
    loop {
        let number = counter.fetch_add(1, Ordering::Relaxed);
        let key = number.wrapping_mul(0x9e37_79b9_7f4a_7c15) % space;
        if key < RECORDS {
            return key;
        }
    }
}

async fn ours(plan: &Plan) -> Result<Measured> {
    let (backend, _folder) = Storage::Postgres.open(Some(&plan.url)).await?;
    let (db, purses) = records::alone(backend)?;
    let counter = Arc::new(AtomicU64::new(0));
    let mut tasks = JoinSet::new();
    for _ in 0..plan.pace.window {
        let (db, purses, counter, mut tally) =
            (db.clone(), purses.clone(), counter.clone(), Tally::new(&plan.pace)?);
        tasks.spawn(async move {
            while !tally.is_over(Instant::now()) {
                let (key, began) = (next(&counter), Instant::now());
                let purse = db.run(|tx| purses.get(tx, &key)).await?.context("a record is missing")?;
                ensure!(purse.changes == key, "read the wrong record");
                tally.note(began, Instant::now());
            }
            anyhow::Ok(tally)
        });
    }
    let measured = all(plan, tasks, &counter).await?;
    db.stop().await;
    Ok(measured)
}

async fn plain(plan: &Plan) -> Result<Measured> {
    let mut clients: Vec<(Arc<Client>, Statement)> = Vec::new();
    for _ in 0..CONNECTIONS {
        let (client, connection) = tokio_postgres::connect(&plan.url, NoTls).await?;
        // It ends with the client.
        tokio::spawn(connection);
        let text = "select epoch, seq, version, value from linkstead_record where tbl = $1 and key = $2";
        let statement = client.prepare(text).await?;
        clients.push((Arc::new(client), statement));
    }
    let counter = Arc::new(AtomicU64::new(0));
    let mut tasks = JoinSet::new();
    for at in 0..plan.pace.window {
        let (client, statement) = clients[at % CONNECTIONS].clone();
        let (counter, mut tally) = (counter.clone(), Tally::new(&plan.pace)?);
        tasks.spawn(async move {
            while !tally.is_over(Instant::now()) {
                let (number, began) = (next(&counter), Instant::now());
                let row = client.query_one(&statement, &[&i64::from(Purse::ID.0), &key(number)]).await?;
                let purse = Purse::decode(row.try_get::<_, &[u8]>(3)?)?;
                ensure!(purse.changes == number, "read the wrong record");
                tally.note(began, Instant::now());
            }
            anyhow::Ok(tally)
        });
    }
    all(plan, tasks, &counter).await
}

async fn all(plan: &Plan, tasks: JoinSet<Result<Tally>>, counter: &AtomicU64) -> Result<Measured> {
    let mut all = Tally::new(&plan.pace)?;
    for ended in tasks.join_all().await {
        all.add(&ended?)?;
    }
    let asked = counter.load(Ordering::Relaxed);
    ensure!(asked <= RECORDS.next_power_of_two(), "the load read every record: measure for a shorter time");
    Ok(all.measured())
}
