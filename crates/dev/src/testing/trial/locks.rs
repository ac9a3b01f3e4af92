//! Checks the exact set of records that a provider without its storage keeps from the others.
//!
//! The game's own commits differ from run to run. So the check also makes commits of a known shape, on a table of its own.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt, stream};
use node::task::boxed_local;
use tables::tx::Options;
use tables::{Db, Durability, Key, Mode, Record, Table, TableId, Tx};

use crate::LOG_TARGET;
use crate::testing::{Cluster, Failure, Result};
use engine::launch::Parts;

/// The records that are acquired at once.
const RECORDS_AT_ONCE: usize = 256;
/// Longer than any run.
const REMOVAL_DELAY: Duration = Duration::from_secs(24 * 3_600);

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "_simulated_commits", id = 0xF000_00FF, key = u32, durability = "grouped")]
struct Sample {
    /// The number of the last commit that has written it, from 1.
    #[prost(uint32, tag = "1")]
    writer: u32,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    Sync,
    Grouped,
    Background,
}

struct Commit {
    kind: Kind,
    reads: &'static [u32],
    writes: &'static [u32],
}

/// Only the last three have a seen commit, which keeps the one before it.
const COMMITS: [Commit; 5] = [
    Commit { kind: Kind::Sync, reads: &[], writes: &[0] },
    Commit { kind: Kind::Background, reads: &[0], writes: &[1] },
    Commit { kind: Kind::Sync, reads: &[], writes: &[2] },
    Commit { kind: Kind::Grouped, reads: &[2], writes: &[3] },
    Commit { kind: Kind::Sync, reads: &[], writes: &[3, 4] },
];
/// The writer of each record once the kept commits are stored.
const KEPT_WRITERS: [u32; 5] = [0, 0, 3, 4, 0];

/// The commits of one run.
#[derive(Clone, Copy)]
pub(super) struct Samples {
    /// The provider that loses its storage.
    pub sick: usize,
    pub healthy: usize,
    /// Without a seen commit, a provider frees its records in another way.
    pub has_seen: bool,
}

impl Samples {
    /// Caches the records at the provider that will be sick, and has it advance the clock of delayed removals.
    pub async fn prepare(self, cluster: &Cluster) -> Result {
        for index in 0..cluster.providers.len() {
            cluster
                .on_provider(index, async |parts: Arc<Parts>| Ok(open(&parts)?.0.registered().await?))
                .await?;
        }

        let write = async |parts: Arc<Parts>| {
            let (db, table) = open(&parts)?;
            let write = |tx: &mut Tx| {
                tx.require(Durability::Sync);
                tx.each(0..=KEPT_WRITERS.len() as u32, |tx, key| table.put(tx, &key, Sample::default()))?;
                table.remove_later(tx, &(KEPT_WRITERS.len() as u32), REMOVAL_DELAY).map(drop)
            };
            Ok(boxed_local(db.run(write)).await?)
        };
        cluster.on_provider(self.sick, write).await
    }

    /// Makes the commits. The fault has just begun.
    pub async fn commit(self, cluster: &Cluster) -> Result {
        let commit = async move |parts: Arc<Parts>| {
            let (db, table) = open(&parts)?;
            let count = if self.has_seen { COMMITS.len() } else { 2 };
            for (commit, writer) in COMMITS[..count].iter().zip(1..) {
                let mut attempt = db.attempt(Options::default());
                boxed_local(attempt.run_to_commit(|tx| commit.run(tx, &table, writer))).await?.1?;
            }
            Ok(())
        };
        cluster.on_provider(self.sick, commit).await
    }

    /// Returns the records that the sick provider has, and whether it locks each.
    pub fn locks(self, cluster: &Cluster) -> Result<Locks> {
        let (db, _) = open(cluster.provider(self.sick)?.parts())?;
        let (locked, free): (Vec<_>, Vec<_>) = db.locks().into_iter().partition(|(_, is_locked)| *is_locked);
        let records = |all: Vec<(_, bool)>| all.into_iter().map(|(record, _)| record).collect();
        Ok(Locks { locked: records(locked), free: records(free) })
    }

    /// Checks that the locked samples are those of the kept commits, and that a healthy provider gets every other record.
    pub async fn check_locks(self, cluster: &Cluster, locks: &Locks) -> Result {
        let (db, _) = open(cluster.provider(self.healthy)?.parts())?;
        let samples = locks.locked.iter().filter(|(table, _)| *table == Sample::ID);
        let samples: Vec<_> = samples.filter_map(|(_, key)| u32::decode(&mut &key[..])).collect();
        let needed: Vec<_> =
            (0..).zip(self.writers()).filter(|(_, writer)| *writer > 0).map(|(key, _)| key).collect();
        if samples != needed {
            return Err(Failure(format!(
                "it locks {samples:?} of {}, and seen commits need {needed:?}",
                Sample::TABLE
            )));
        }
        if locks.locked.iter().any(|(table, _)| *table == tables::delayed::Counter::ID) {
            return Err(Failure::new("it locks the clock of delayed removals"));
        }

        let names: Vec<_> = locks.locked.iter().map(|(table, key)| db.describe_record(*table, key)).collect();
        tracing::info!(target: LOG_TARGET, "the sick provider keeps these records locked: {}", names.join(", "));

        let known = locks.locked.iter().chain(&locks.free).filter(|(table, _)| db.can_probe(*table));
        let probes = stream::iter(known).map(async |record: &(TableId, Bytes)| {
            (record, cluster.probe(self.healthy, record.0, record.1.clone(), Mode::Modify).await)
        });
        let mut probes = probes.buffered(RECORDS_AT_ONCE);
        while let Some((record, acquired)) = probes.next().await {
            let name = || db.describe_record(record.0, &record.1);
            match (acquired, locks.locked.contains(record)) {
                (Ok(_), true) => {
                    return Err(Failure(format!("it has released {} with an unwritten commit", name())));
                }
                (Err(cause), false) => return Err(Failure(format!("{} is not free: {cause}", name()))),
                _ => {}
            }
        }
        Ok(())
    }

    /// Checks that exactly the kept commits are stored. The fault has ended.
    pub async fn check_values(self, cluster: &Cluster) -> Result {
        let read = async |parts: Arc<Parts>| {
            let (db, table) = open(&parts)?;
            let keys = 0..KEPT_WRITERS.len() as u32;
            let writer =
                |tx: &mut Tx, key| table.get(tx, &key).map(|sample| sample.unwrap_or_default().writer);
            Ok(boxed_local(db.run(|tx| tx.each(keys.clone(), writer))).await?)
        };

        let writers = cluster.on_provider(self.healthy, read).await?;
        match writers == self.writers() {
            true => Ok(()),
            false => Err(Failure(format!(
                "{} has the commits {writers:?}, not {:?}",
                Sample::TABLE,
                self.writers()
            ))),
        }
    }

    fn writers(self) -> [u32; 5] {
        if self.has_seen { KEPT_WRITERS } else { [0; 5] }
    }
}

/// The cached records of a provider without its storage.
pub(super) struct Locks {
    locked: BTreeSet<(TableId, Bytes)>,
    free: BTreeSet<(TableId, Bytes)>,
}

impl Locks {
    /// Returns the number of the game's locked records.
    pub fn of_game(&self) -> usize {
        self.locked.iter().filter(|(table, _)| *table != Sample::ID).count()
    }
}

impl Commit {
    fn run(&self, tx: &mut Tx, table: &Table<u32, Sample>, writer: u32) -> Result<(), tables::Error> {
        match self.kind {
            Kind::Sync => tx.require(Durability::Sync),
            Kind::Background => tx.set_background(),
            Kind::Grouped => {}
        }
        self.reads.iter().try_for_each(|key| table.get(tx, key).map(drop))?;
        self.writes.iter().try_for_each(|key| table.put(tx, key, Sample { writer }))
    }
}

fn open(parts: &Parts) -> Result<(Db, Table<u32, Sample>)> {
    let db = parts.db().ok_or_else(|| Failure::new("it has no records"))?;
    Ok((db.clone(), parts.table(db)?))
}
