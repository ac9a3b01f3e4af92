//! Secondary indexes and migrations. The record types are versions of one table.

mod build;
mod migrations;
mod model;
mod raw;
mod reads;

use std::sync::Arc;
use std::time::Duration;

use base::Epoch;
use node::Clock;
use serde_json::Value;
use servers::Poll;
use tables::global_cache_client::embedded::Embedded;
use tables::jobs::{JobState, JobStatus};
use tables::operator::{RecordFailure, RecordOperation, RecordRequest};
use tables::sim::INDEX_ENTRIES as ENTRIES;
use tables::{Backend, Db, Error, Record, Table};

use crate::world::{backend, quick_settings};

macro_rules! version {
    ($name:ident $(, $($argument:tt)*)?) => {
        #[derive(Clone, PartialEq, prost::Message, Record)]
        #[record(crate = "tables", table = "hero", id = 1, key = u64, durability = "grouped" $(, $($argument)*)?)]
        struct $name {
            #[prost(string, tag = "1")]
            name: String,
            #[prost(string, optional, tag = "2")]
            guild: Option<String>,
            #[prost(sint32, tag = "3")]
            level: i32,
        }
    };
}

version!(Plain);
version!(Hero, unique(by_name: str::to_lowercase(name) where is_named), index(by_guild: str::to_lowercase(guild), level));
version!(Later, removed_index = "by_name", removed_index = "by_guild");
version!(Changed, unique(by_name: name), index(by_guild: str::to_lowercase(guild), level));

fn is_named(hero: &Hero) -> bool {
    !hero.name.is_empty()
}

fn hero(name: &str, guild: Option<&str>, level: i32) -> Hero {
    Hero { name: name.to_owned(), guild: guild.map(str::to_owned), level }
}

/// A storage and a global cache, which providers join and leave.
struct Cluster {
    backend: Arc<dyn Backend>,
    global_cache: Arc<Embedded>,
}

impl Cluster {
    fn new() -> Self {
        let clock = Clock::start();
        Self { backend: backend(), global_cache: Embedded::new(Epoch(5), Box::new(move || clock.now())) }
    }

    fn start(&self, node: &str) -> Db {
        let quick = quick_settings(node, Duration::from_millis(40));
        Db::beside(quick, self.backend.clone(), &self.global_cache, Epoch(5)).unwrap()
    }

    fn join<V: Record<Key = u64>>(&self, node: &str) -> (Db, Table<u64, V>) {
        let db = self.start(node);
        let table = db.table().unwrap();
        (db, table)
    }

    /// Starts a provider without indexes, which writes the heroes `0..count`.
    async fn with_heroes(count: u64) -> (Self, Db, Table<u64, Plain>) {
        let cluster = Self::new();
        let (db, table) = cluster.join("old");
        let plain = |key| Plain { name: format!("Hero {key}"), guild: Some("red".into()), level: 1 };
        db.run(|tx| (0..count).try_for_each(|key| table.put(tx, &key, plain(key)))).await.unwrap();
        (cluster, db, table)
    }

    async fn stored_entries(&self) -> usize {
        self.backend.scan(ENTRIES, std::ops::Bound::Unbounded, 100_000).await.unwrap().len()
    }
}

async fn job(db: &Db, name: &str, is_wanted: impl Fn(&JobStatus) -> bool) -> JobStatus {
    let find = async || db.jobs().into_iter().find(|job| job.name == name && is_wanted(job));
    Poll::every_ms(5).try_until("the job changes", find).await.unwrap_or_else(|_| panic!("{:?}", db.jobs()))
}

async fn reaches(db: &Db, name: &str, state: JobState) -> JobStatus {
    job(db, name, |job| job.state == state).await
}

async fn find(db: &Db, heroes: &Table<u64, Hero>, name: &str) -> Result<Option<u64>, Error> {
    Ok(db.run(|tx| heroes.find(tx, Hero::BY_NAME, &name.to_owned())).await?.map(|(key, _)| key))
}

async fn operate(db: &Db, operation: RecordOperation, name: &str) -> Result<Vec<Value>, RecordFailure> {
    let mut request = RecordRequest::new(operation, "hero");
    request.key = Some(name.to_owned());
    let mut pages = Vec::new();
    loop {
        let page = db.operate(&request).await?;
        request.after = page["next"].as_str().map(str::to_owned);
        pages.push(page);
        if request.after.is_none() {
            return Ok(pages);
        }
    }
}

fn listed(pages: &[Value], kind: &str) -> Vec<Value> {
    pages.iter().flat_map(|page| page["listed"][kind].as_array().unwrap().clone()).collect()
}

async fn assert_consistent(db: &Db) {
    for index in ["by_name", "by_guild"] {
        let pages = operate(db, RecordOperation::CheckIndex, index).await.unwrap();
        assert_eq!(listed(&pages, "differences"), Vec::<Value>::new());
    }
}
