//! The workload `map`: the cost of a get, a page and an insertion in a large map, against one with 1,000 entries.

use std::sync::Arc;

use anyhow::{Context, ensure};
use base::hash;
use client::Client;
use linkstead::collections::OrderedMap;
use linkstead::transactions::Record;
use linkstead::{Result, Setup, Tx, module};

use super::Options;
use super::deployment::Deployment;
use super::game::PROVIDER;
use crate::load::Measured;
use crate::report::{self, Target};
use crate::tally::{self, Pace, Turn};

const SMALL: u32 = 1_000;
const PAGE: u32 = 50;
const ROUNDS: usize = 3;
/// Entries per request, when a map is filled and when it is checked.
const FILL: u32 = 3_000;
const CHECK: u32 = 1_000;

/// A map's owner is its size. Entry `n` has the key `(n, 0)`, and a session inserts `(n, session)`.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "stack", id = 1, key = (u32, (u32, u32)), durability = "sync")]
struct Stack {
    #[prost(uint32, tag = "1")]
    item: u32,
    #[prost(uint64, tag = "2")]
    count: u64,
}

#[derive(Clone, Copy, PartialEq, prost::Message)]
pub struct Place {
    #[prost(uint32, tag = "1")]
    size: u32,
    #[prost(uint32, tag = "2")]
    entry: u32,
    /// The session for `insert` and `remove`, the entries for `page`, and the pass for `fill`.
    #[prost(uint32, tag = "3")]
    number: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Items {
    #[prost(uint32, repeated, tag = "1")]
    items: Vec<u32>,
}

pub struct Bags(OrderedMap<u32, (u32, u32), Stack>);

#[module(id = 931, choice = "hash_account")]
impl Bags {
    /// The second pass inserts every third entry. That leaves the pages partly full, as random keys do.
    #[handler]
    async fn fill(&self, tx: &mut Tx, place: Place) -> Result<()> {
        let entries = place.entry..place.size.min(place.entry + FILL);
        for item in entries.filter(|item| u32::from(item % 3 == 0) == place.number) {
            self.0.insert(tx, &place.size, &(item, 0), Stack { item, count: 1 })?;
        }
        Ok(())
    }

    #[handler]
    async fn get(&self, tx: &mut Tx, place: Place) -> Result<Items> {
        let stack = self.0.get(tx, &place.size, &(place.entry, 0))?;
        Ok(Items { items: stack.iter().map(|stack| stack.item).collect() })
    }

    #[handler]
    async fn page(&self, tx: &mut Tx, place: Place) -> Result<Items> {
        let page = self.0.range(tx, &place.size, (place.entry, 0).., place.number as usize)?;
        Ok(Items { items: page.into_iter().map(|(_, stack)| stack.item).collect() })
    }

    #[handler]
    async fn insert(&self, tx: &mut Tx, place: Place) -> Result<bool> {
        let stack = Stack { item: place.entry, count: 1 };
        Ok(self.0.insert(tx, &place.size, &(place.entry, place.number), stack)?.is_none())
    }

    #[handler]
    async fn remove(&self, tx: &mut Tx, place: Place) -> Result<bool> {
        Ok(self.0.remove(tx, &place.size, &(place.entry, place.number))?.is_some())
    }
}

impl Bags {
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.ordered_map().map(Self)
    }
}

#[derive(Clone, Copy)]
enum Operation {
    Get,
    Page,
    Insert,
}

pub async fn run(options: &Options) -> anyhow::Result<()> {
    let deployment = Deployment::start(PROVIDER, "").await?;
    let clients = Arc::new(deployment.clients(options.sessions.into()).await?);
    let sizes = [SMALL, options.count];
    for size in sizes {
        fill(&clients[0], size).await.context("failed to fill a map")?;
        // This also brings the pages into the second provider's cache.
        check(&clients[1], size).await?;
    }
    let operations =
        [("map-get", Operation::Get), ("map-page", Operation::Page), ("map-insert", Operation::Insert)];
    for (workload, operation) in operations {
        let mut rounds = [Vec::new(), Vec::new()];
        for round in 0..ROUNDS {
            for (size, rounds) in sizes.into_iter().zip(&mut rounds) {
                rounds.push(measure(&clients, operation, size, round, &options.pace(ROUNDS)).await?);
            }
        }
        let [small, large] = rounds.map(|rounds| report::median(&rounds));
        let limits = |size| format!("{size} entries, {} sessions on 2 providers", options.sessions);
        options.print_row(workload, "small-map", small, &limits(SMALL));
        options.print_row(workload, "linkstead", large, &limits(options.count));
        ensure!(small.errors + large.errors == 0, "requests of {workload} failed or had a wrong reply");
        let measured = (small.ops_per_s / large.ops_per_s).max(large.p50_us / small.p50_us);
        options.print_target(workload, &Target { figure: "cost_ratio", least: false, measured, target: 2.0 });
    }
    check(&clients[0], SMALL).await?;
    check(&clients[0], options.count).await
}

async fn fill(client: &Client, size: u32) -> anyhow::Result<()> {
    for number in 0..2 {
        for entry in (0..size).step_by(FILL as usize) {
            client.request(Bags::FILL, Place { size, entry, number }).await?;
        }
    }
    Ok(())
}

async fn check(client: &Client, size: u32) -> anyhow::Result<()> {
    for entry in (0..size).step_by(CHECK as usize) {
        let page = client.request(Bags::PAGE, Place { size, entry, number: CHECK }).await?;
        let expected = entry..size.min(entry + CHECK);
        ensure!(page.items.into_iter().eq(expected), "the map of {size} has wrong entries from {entry} on");
    }
    Ok(())
}

async fn measure(
    clients: &Arc<Vec<Client>>,
    operation: Operation,
    size: u32,
    round: usize,
    pace: &Pace,
) -> anyhow::Result<Measured> {
    let sessions = clients.len();
    let clients = clients.clone();
    let request = move |turn: Turn| {
        let clients = clients.clone();
        async move {
            let client = &clients[turn.task as usize];
            let random = hash::mix((round as u64) << 56 | u64::from(turn.task) << 40 | turn.number);
            let entry = (random % u64::from(size - PAGE)) as u32;
            let place = |number| Place { size, entry, number };
            let has = |reply: Items, count| reply.items.into_iter().eq(entry..entry + count);
            let is_right = match operation {
                Operation::Get => client.request(Bags::GET, place(0)).await.map(|reply| has(reply, 1)),
                Operation::Page => {
                    client.request(Bags::PAGE, place(PAGE)).await.map(|reply| has(reply, PAGE))
                }
                Operation::Insert => client.request(Bags::INSERT, place(turn.task + 1)).await,
            };
            turn.tally.note(turn.began, matches!(is_right, Ok(true)));
            // The removal keeps the map's size. Only its failure is counted.
            if matches!(operation, Operation::Insert)
                && !matches!(client.request(Bags::REMOVE, place(turn.task + 1)).await, Ok(true))
            {
                turn.tally.note(turn.began, false);
            }
        }
    };
    tally::of_tasks(pace, sessions, request).await
}
