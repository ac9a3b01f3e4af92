//! The text of a timeout names what the transaction waited for.

use std::sync::Arc;

use base::{Fence, NodeId, Span};
use bytes::Bytes;
use parking_lot::Mutex;
use servers::paused;
use store::StoreError;
use tables::backend::{Answer, Backend, BackendError, Over, Stored, TableId};
use tables::global_cache_client::Evicted;
use tables::{ArbiterListener, Db, Error, FromArbiter, Mode, Options, Table};
use wire::code;

use crate::faulty::{Faulty, Scripted, grant, provider, say};
use crate::world::{Purse, backend, purse};

const SHORT: Span = Span::millis(50);

/// An error type that takes the text at once, as a game's does.
#[derive(Debug)]
struct Text(String);

impl From<Error> for Text {
    fn from(error: Error) -> Self {
        Self(error.to_string())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Fault {
    LoadsHang,
    FencesFail,
    /// The list of commit logs is in the schema.
    SchemaIsDamaged,
}

#[derive(Debug)]
struct Troubled {
    over: Arc<dyn Backend>,
    fault: Mutex<Option<Fault>>,
}

impl Troubled {
    fn unless<'a, T: Send + 'a>(&self, fault: Fault, call: impl FnOnce() -> Answer<'a, T>) -> Answer<'a, T> {
        let failure = BackendError::Storage(StoreError::Failed("planned".into()));
        match (*self.fault.lock() == Some(fault), fault) {
            (false, _) => call(),
            (true, Fault::LoadsHang) => Box::pin(std::future::pending()),
            (true, _) => Box::pin(std::future::ready(Err(failure))),
        }
    }
}

impl Over for Troubled {
    fn over(&self) -> &dyn Backend {
        &*self.over
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        self.unless(Fault::LoadsHang, || self.over.load(table, key))
    }

    fn raise_fence(&self, node: Option<NodeId>, below: Fence) -> Answer<'_, ()> {
        self.unless(Fault::FencesFail, || self.over.raise_fence(node, below))
    }
}

struct World {
    db: Db,
    purses: Table<u64, Purse>,
    global_cache: Arc<Scripted>,
    listener: Arc<dyn ArbiterListener>,
}

impl World {
    /// Starts a provider that holds purse 0, so that its start is complete.
    async fn new(backend: Arc<dyn Backend>) -> Self {
        let (db, global_cache, listener) = provider(&backend);
        let purses = db.table().unwrap();
        let world = Self { db, purses, global_cache, listener };

        let granting = async {
            let (request, _) = world.global_cache.asked(Mode::Modify).await;
            say(&world.listener, grant(request, Mode::Modify, 1, true));
        };
        let (written, ()) = tokio::join!(world.db.run(|tx| world.purses.put(tx, &0, purse(1))), granting);
        written.unwrap();
        world
    }

    async fn failed_write(&self, key: u64, timeout: Span) -> String {
        let write = self.db.run_with(Options { timeout, ..Options::default() }, |tx| {
            Ok::<_, Text>(self.purses.put(tx, &key, purse(2))?)
        });
        write.await.unwrap_err().0
    }

    /// Repeats a write until its error contains `text`, since the storage's calls run in the background.
    async fn times_out_with(&self, key: u64, text: &str) {
        let check = async || {
            let error = self.failed_write(key, SHORT).await;
            if error.contains(text) { Ok(()) } else { Err(error) }
        };
        servers::Poll::every_ms(1).until(text, check).await;
    }
}

#[test]
fn timeout_names_the_global_cache() {
    paused(async {
        let world = World::new(backend()).await;
        assert_eq!(
            world.failed_write(1, SHORT).await,
            "timed out after 50ms waiting for the global cache to grant a record of table purse; try again"
        );
    });
}

#[test]
fn timeout_names_another_providers_flush() {
    paused(async {
        let world = World::new(backend()).await;
        let denying = async {
            let (request, _) = world.global_cache.asked(Mode::Modify).await;
            let code = code::TIMEOUT.number;
            say(&world.listener, FromArbiter::Denied { request, code, retry_after: Span::ZERO });
        };
        let (error, ()) = tokio::join!(world.failed_write(1, Span::secs(1)), denying);
        assert!(error.contains("waiting for another provider to flush and release a record"), "{error}");
    });
}

#[test]
fn timeout_names_a_load_a_fence_or_a_commit_log() {
    paused(async {
        for (fault, cause) in [
            (Fault::LoadsHang, "the storage to load a record of table purse; try again"),
            (
                Fault::FencesFail,
                "raise a fence before loading a record of table purse (last storage error, 0 s",
            ),
            (
                Fault::SchemaIsDamaged,
                "recovery of a commit log before loading a record of table purse (last storage",
            ),
        ] {
            let backend = Arc::new(Troubled { over: backend(), fault: Mutex::default() });
            let world = World::new(backend.clone()).await;
            *backend.fault.lock() = Some(fault);
            if fault == Fault::SchemaIsDamaged {
                world.db.registered().await.unwrap();
                let damaged = Bytes::from([b"\xff", tables::backend::HAS_LOGS].concat());
                let (revision, _) = backend.over.schema().await.unwrap();
                assert!(backend.over.register(revision, damaged).await.unwrap());
            }

            world.failed_write(1, SHORT).await;
            let (request, _) = world.global_cache.asked(Mode::Modify).await;
            let evicted = vec![Evicted { node: NodeId::new("game-2").ok(), below: Fence::default().next() }];
            let (mode, seq) = (Mode::Modify, 2);
            say(
                &world.listener,
                FromArbiter::Granted { request, mode, seq, must_reload: true, version_min: 0, evicted },
            );

            world.times_out_with(1, cause).await;
        }
    });
}

/// A stop at this moment must count the commit as unsaved.
#[test]
fn timeout_names_the_own_flush_and_its_error() {
    paused(async {
        let faulty = Faulty::new(backend());
        let world = World::new(faulty.clone()).await;
        servers::Poll::every_ms(1).until("the first write", async || world.db.unsaved().pending == 0).await;
        faulty.set_broken(true);
        world.db.run(|tx| world.purses.put(tx, &0, purse(3))).await.unwrap();

        let record = base::hash::wide(&tables::cache::arbiter_key(TableId(1), &0u64.to_be_bytes()));
        say(&world.listener, FromArbiter::Reduce { record, seq: 1, to: Mode::Invalid, within: Span::ZERO });

        world.times_out_with(0, "this provider's flush of a record of table purse (last storage error").await;
        assert!(world.failed_write(0, SHORT).await.contains("planned"));
        assert_eq!(world.db.unsaved().pending, 1);
        faulty.set_broken(false);
    });
}

/// Games match and compare the variant, so the cause must not change it.
#[tokio::test]
async fn timeout_keeps_its_variant() {
    let world = World::new(backend()).await;
    let options = Options { timeout: SHORT, ..Options::default() };
    let error = world.db.run_with(options, |tx| world.purses.get(tx, &1)).await.unwrap_err();
    assert_eq!(error, Error::Timeout(SHORT));
}
