//! A provider without its storage drops the commits that no caller has seen. The records simulator covers the races.

use std::ops::Bound;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::{Epoch, NodeId};
use servers::paused;
use tables::global_cache_client::embedded::Embedded;
use tables::history::Row;
use tables::tx::{Committed, Options};
use tables::{Backend, Db, Durability, Error, Record, Table, Tx};

use crate::faulty::Faulty;
use crate::world::{self, Seen};

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "note", id = 1, key = u64, history = true, durability = "grouped")]
struct Note {
    #[prost(uint64, tag = "1")]
    value: u64,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "logged", id = 2, key = u64, durability = "sync", write_back = true)]
struct Logged {}

const KEYS: u64 = 3;

/// A storage with commit logs, as a database has.
#[derive(Debug)]
struct WithLogs(Arc<dyn Backend>);

impl tables::backend::Over for WithLogs {
    fn over(&self) -> &dyn Backend {
        &*self.0
    }

    fn supports_write_back(&self) -> bool {
        true
    }
}

struct Cluster {
    link: Arc<Faulty>,
    sick: Db,
    notes: Table<u64, Note>,
    healthy: Db,
    healthy_notes: Table<u64, Note>,
}

impl Cluster {
    /// The sick provider has cached all records, which are absent, and can write no more.
    async fn start() -> Self {
        let backend = Arc::new(WithLogs(world::backend()));
        let link = Faulty::new(backend.clone());
        let clock = node::Clock::start();
        let global_cache = Embedded::new(Epoch(1), Box::new(move || clock.now()));
        let sick = Db::beside(world::settings("game-1"), link.clone(), &global_cache, Epoch(1)).unwrap();
        let healthy = Db::beside(world::settings("game-2"), backend, &global_cache, Epoch(1)).unwrap();

        let notes: Table<u64, Note> = sick.table().unwrap();
        sick.run(|tx| notes.prefetch_mut(tx, &Vec::from_iter(0..KEYS))).await.unwrap();
        link.set_broken(true);
        Self { link, notes, healthy_notes: healthy.table().unwrap(), sick, healthy }
    }

    /// Commits without waiting for the storage.
    async fn commit(
        &self,
        durability: Durability,
        code: impl FnMut(&mut Tx) -> Result<(), Error>,
    ) -> Committed {
        let mut attempt = self.sick.attempt(Options { durability, ..Options::default() });
        let (committed, result) = attempt.run_to_commit(code).await.unwrap();
        result.unwrap();

        // Sleep: virtual time, in which the first batch is sealed.
        tokio::time::sleep(Duration::from_millis(50)).await;
        committed
    }

    async fn put(&self, durability: Durability, key: u64, value: u64) -> Committed {
        self.commit(durability, |tx| self.notes.put(tx, &key, Note { value })).await
    }

    async fn drop_unseen(&self) {
        self.sick.refuse_commits(true);
        let Some(request) = self.sick.drop_unseen() else { return };
        let result = self.healthy.assist(&NodeId::new("game-1").unwrap(), &request).await.unwrap();
        self.sick.accept_assistance(&request, result.unwrap());
    }

    /// Returns the records that the healthy provider cannot write.
    async fn locked(&self) -> Vec<u64> {
        let mut locked = Vec::new();
        for key in 0..KEYS {
            let acquired = self.healthy.run(|tx| self.healthy_notes.prefetch_mut(tx, &[key])).await;
            locked.extend(acquired.is_err().then_some(key));
        }
        locked
    }

    /// Ends the outage, and returns the values.
    async fn recover(&self) -> Vec<u64> {
        self.link.set_broken(false);
        self.sick.refuse_commits(false);
        let value =
            |tx: &mut Tx, key| self.healthy_notes.get(tx, &key).map(|it| it.unwrap_or_default().value);
        self.healthy.run(|tx| tx.each(0..KEYS, value)).await.unwrap()
    }
}

#[test]
fn dropped_commit_leaves_no_value_and_no_history() {
    paused(async {
        let cluster = Cluster::start().await;
        let dropped = cluster.put(Durability::Sync, 0, 1).await;
        cluster.put(Durability::Grouped, 1, 2).await;
        cluster.put(Durability::Sync, 1, 3).await;

        cluster.drop_unseen().await;
        assert_eq!(cluster.locked().await, [1]);
        assert_eq!(cluster.recover().await, [0, 2, 0]);
        assert_eq!(cluster.sick.durable(dropped).await, Err(Error::Unknown));
        assert_eq!(cluster.link.scan(Row::ID, Bound::Unbounded, 10).await.unwrap().len(), 1);
    });
}

#[test]
fn reader_keeps_a_commit_and_its_sources() {
    paused(async {
        for fails in [false, true] {
            let cluster = Cluster::start().await;
            let notes = &cluster.notes;
            cluster.put(Durability::Sync, 0, 1).await;
            let copy = |tx: &mut Tx| notes.get(tx, &0).and_then(|_| notes.put(tx, &1, Note { value: 2 }));
            cluster.commit(Durability::Sync, copy).await;

            let read = |tx: &mut Tx| notes.get(tx, &1).and(if fails { Err(Error::Stopping) } else { Ok(()) });
            assert_eq!(cluster.sick.run(read).await.is_err(), fails);
            cluster.drop_unseen().await;
            assert_eq!(cluster.locked().await, [0, 1]);
            assert_eq!(cluster.recover().await, [1, 2, 0]);
        }
    });
}

#[test]
fn background_commit_is_seen_through_effects_and_memory() {
    paused(async {
        let cluster = Cluster::start().await;
        let memory: Table<u64, Seen> = cluster.sick.table().unwrap();
        for key in 0..KEYS {
            let write = |tx: &mut Tx| {
                tx.set_background();
                match key {
                    1 => tx.add_effect(|| ()),
                    2 => memory.put(tx, &0, Seen::default())?,
                    _ => {}
                }
                cluster.notes.put(tx, &key, Note { value: 1 })
            };
            cluster.commit(Durability::Grouped, write).await;
        }

        cluster.drop_unseen().await;
        assert_eq!(cluster.locked().await, [1, 2]);
    });
}

#[test]
fn only_a_kept_commit_keeps_its_barrier() {
    paused(async {
        for (durability, locked) in [(Durability::Grouped, &[0, 1][..]), (Durability::Sync, &[])] {
            let cluster = Cluster::start().await;
            let notes = &cluster.notes;
            let write =
                |tx: &mut Tx| notes.get_as_barrier(tx, &0).and_then(|_| notes.put(tx, &1, Note::default()));
            cluster.commit(durability, write).await;

            cluster.drop_unseen().await;
            assert_eq!(cluster.locked().await, locked);
        }
    });
}

#[test]
fn refusing_provider_shows_no_unseen_commit() {
    paused(async {
        let cluster = Cluster::start().await;
        cluster.put(Durability::Sync, 0, 1).await;
        cluster.put(Durability::Grouped, 1, 1).await;
        cluster.sick.refuse_commits(true);

        let Cluster { sick, notes, .. } = &cluster;
        assert!(sick.run(|tx| notes.get(tx, &0)).await.is_err());
        assert!(sick.run(|tx| notes.get(tx, &1)).await.is_ok());
        assert!(sick.run(|tx| notes.put(tx, &2, Note::default())).await.is_err());
    });
}

#[test]
fn provider_completes_a_cancellation_without_assistance() {
    paused(async {
        let cluster = Cluster::start().await;
        cluster.put(Durability::Sync, 0, 1).await;
        cluster.put(Durability::Grouped, 1, 2).await;
        cluster.put(Durability::Sync, 2, 3).await;

        // The batch in flight reaches the storage before its cancellation.
        assert!(cluster.sick.drop_unseen().is_some());
        assert_eq!(cluster.recover().await, [1, 2, 0]);
    });
}

/// A request for a logged record makes the next batch wait for the write-back, which the other provider then does.
#[test]
fn cancellation_frees_a_batch_that_waits_for_the_log() {
    paused(async {
        let cluster = Cluster::start().await;
        let Cluster { sick, healthy, link, .. } = &cluster;
        let logged: Table<u64, Logged> = sick.table().unwrap();
        let wanted: Table<u64, Logged> = healthy.table().unwrap();
        let put = async |key| cluster.commit(Durability::Sync, |tx| logged.put(tx, &key, Logged {})).await;

        link.set_broken(false);
        for key in [1, 0] {
            sick.durable(put(key).await).await.unwrap();
        }
        assert_eq!(sick.unsaved().logged, 1);

        link.set_broken(true);
        link.unread.store(true, Ordering::SeqCst);
        let waits = async {
            // Sleep: virtual time, in which the request arrives.
            tokio::time::sleep(Duration::from_millis(5)).await;
            put(1).await;
            cluster.drop_unseen().await;
        };
        tokio::join!(healthy.run(|tx| wanted.prefetch_mut(tx, &[0])), waits).0.unwrap();

        link.unread.store(false, Ordering::SeqCst);
        cluster.recover().await;
        sick.durable(put(1).await).await.unwrap();
    });
}
