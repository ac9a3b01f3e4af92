//! A starving transaction reserves its records, and other writers yield to it for a limited time. Its deadline ends both.

use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use base::Span;
use futures_util::FutureExt;
use futures_util::future::try_join_all;
use servers::paused;
use tables::tx::{Attempt, End, Queued};
use tables::{Db, Error, Options, Table, Tx};
use tokio::time::Instant;

use crate::world::{Purse, alone, backend, purse};

const CONTENDED: u64 = 1;

#[derive(Clone)]
struct Bank {
    db: Db,
    purses: Table<u64, Purse>,
}

impl Bank {
    async fn open() -> Self {
        let db = alone(&backend(), 1);
        let purses = db.table::<u64, Purse>().unwrap();
        db.run(|tx| purses.put(tx, &CONTENDED, purse(0))).await.unwrap();
        Self { db, purses }
    }

    fn add(&self, tx: &mut Tx, key: u64) -> Result<(), Error> {
        self.purses.get_or_default(tx, &key).map(|purse| purse.coins += 1)
    }

    async fn write(&self, key: u64) -> Result<(), Error> {
        self.db.run(|tx| self.add(tx, key)).await
    }

    /// Loses eight attempts, and returns during the ninth.
    async fn reserve(&self) -> (Attempt, Tx) {
        let (attempt, tx, _turn) = self.lose(8).await;
        (attempt, tx)
    }

    /// Loses this many attempts, and returns during the next.
    async fn lose(&self, count: u32) -> (Attempt, Tx, Queued) {
        let mut attempt = self.db.attempt(Options::default());
        let mut conflicts = 0;
        loop {
            let turn = attempt.turn().await.unwrap();
            let mut tx = attempt.begin();
            self.add(&mut tx, CONTENDED).unwrap();
            if conflicts == count {
                return (attempt, tx, turn);
            }

            self.write(CONTENDED).await.unwrap();
            assert!(attempt.end(tx, true).await.is_none());
            conflicts += 1;
        }
    }
}

#[test]
fn short_writers_do_not_starve_a_long_one() {
    paused(async {
        let bank = Bank::open().await;
        let mut started = 0;
        let mut waiting = Vec::new();
        let long = bank.db.run(|tx| {
            bank.purses.get_or_default(tx, &CONTENDED)?.coins += 1_000;

            // A new transaction starts during each attempt, as it could on another thread.
            let mut short = Box::pin(bank.write(CONTENDED));
            started += 1;
            if short.as_mut().now_or_never().is_none() {
                waiting.push(short);
            }
            Ok::<_, Error>(())
        });
        long.await.unwrap();
        assert!(started <= 10 && waiting.len() == 1, "{} of {started} waited", waiting.len());

        try_join_all(waiting).await.unwrap();
        let stored = bank.db.run(|tx| bank.purses.get(tx, &CONTENDED)).await.unwrap();
        assert_eq!(stored.as_deref(), Some(&purse(1_000 + started)));
    });
}

#[test]
fn a_writer_yields_for_a_limited_time() {
    paused(async {
        let bank = Bank::open().await;
        let (mut attempt, tx) = bank.reserve().await;

        for (timeout_ms, yields_ms) in [(5_000, 100), (40, 20)] {
            let began = Instant::now();
            let options = Options { timeout: Span::millis(timeout_ms), ..Options::default() };
            bank.db.run_with(options, |tx| bank.add(tx, CONTENDED)).await.unwrap();

            // The timer rounds up to a millisecond.
            let waited = began.elapsed().as_millis();
            assert!((yields_ms..=yields_ms + 1).contains(&waited), "{waited} ms");
        }
        assert!(attempt.end(tx, true).await.is_none(), "the holder overwrote them");
    });
}

#[test]
fn readers_and_writers_of_other_records_do_not_yield() {
    paused(async {
        let bank = Bank::open().await;
        bank.write(2).await.unwrap();
        let _holder = bank.reserve().await;

        let other = bank.db.run(|tx| {
            bank.purses.get(tx, &CONTENDED)?;
            bank.add(tx, 2)
        });
        assert_eq!(other.now_or_never(), Some(Ok(())));
    });
}

#[test]
fn cancellation_releases_a_reservation() {
    paused(async {
        let bank = Bank::open().await;
        let holder = bank.reserve().await;
        let mut writer = pin!(bank.write(CONTENDED));
        assert!(writer.as_mut().now_or_never().is_none());

        drop(holder);
        assert_eq!(writer.now_or_never(), Some(Ok(())));
    });
}

#[test]
fn a_miss_releases_a_reservation_before_the_load() {
    paused(async {
        let bank = Bank::open().await;
        let (mut attempt, mut tx) = bank.reserve().await;
        let mut writer = pin!(bank.write(CONTENDED));
        assert!(writer.as_mut().now_or_never().is_none());

        bank.add(&mut tx, 2).unwrap_err();
        let _loading = attempt.end_eagerly(tx, false);
        assert_eq!(writer.now_or_never(), Some(Ok(())));
    });
}

#[test]
fn a_holder_that_awaits_a_writer_ends_at_its_timeout() {
    paused(async {
        let bank = Bank::open().await;
        let mut attempt = bank.db.attempt(Options { timeout: Span::secs(1), ..Options::default() });
        let began = Instant::now();

        let mut ended = None;
        while ended.is_none() {
            let Ok(_turn) = attempt.turn().await else { break };
            let mut tx = attempt.begin();
            bank.add(&mut tx, CONTENDED).unwrap();
            bank.write(CONTENDED).await.unwrap();
            ended = attempt.end(tx, true).await;
        }
        assert!(!matches!(ended, Some(End::Over(_))), "the holder overwrote the writer");

        // Its last reservation begins before the timeout.
        let took = began.elapsed().as_millis();
        assert!((1_000..=1_101).contains(&took), "{took} ms");
    });
}

/// The stall leaves a backlog of writers, whose limits end one after another.
#[test]
fn a_holder_commits_after_a_stall() {
    paused(async {
        let bank = Bank::open().await;
        let start_writers = async |count| {
            for _ in 0..count {
                let bank = bank.clone();
                tokio::spawn(async move { bank.write(CONTENDED).await });
                // Sleep: a writer arrives every millisecond of virtual time.
                tokio::time::sleep(Duration::from_millis(1)).await;
            }
        };

        let (mut attempt, tx) = bank.reserve().await;
        start_writers(150).await;
        let mut ended = attempt.end(tx, true).await;
        assert!(ended.is_none());

        while ended.is_none() {
            let _turn = attempt.turn().await.unwrap();
            let mut tx = attempt.begin();
            bank.add(&mut tx, CONTENDED).unwrap();
            start_writers(5).await;
            ended = attempt.end(tx, true).await;
        }
        assert!(matches!(ended, Some(End::Over(_))), "{ended:?}");
    });
}

/// The first conflicts wait for nothing, so no wait would notice the deadline.
#[test]
fn no_attempt_begins_after_the_deadline() {
    paused(async {
        let bank = Bank::open().await;
        let (mut attempt, mut tx, turn) = bank.lose(0).await;
        let aborts = Arc::new(AtomicU32::new(0));
        let counted = aborts.clone();
        tx.on_abort(move || _ = counted.fetch_add(1, Ordering::Relaxed));

        // Sleep: virtual time, in which the attempt awaits a slow service.
        tokio::time::sleep(Duration::from_secs(5)).await;
        bank.write(CONTENDED).await.unwrap();
        assert!(attempt.end(tx, true).await.is_none());
        drop(turn);

        assert_eq!(attempt.turn().await.unwrap_err(), Error::Conflict { runs: 1 });
        drop(attempt);
        assert_eq!(aborts.load(Ordering::Relaxed), 1);
    });
}

#[test]
fn a_slow_first_attempt_commits() {
    paused(async {
        let bank = Bank::open().await;
        let (mut attempt, tx, _turn) = bank.lose(0).await;

        // Sleep: virtual time, in which the attempt awaits a slow service.
        tokio::time::sleep(Duration::from_secs(60)).await;
        assert!(matches!(attempt.end(tx, true).await, Some(End::Over(_))));
    });
}

#[test]
fn the_deadline_frees_the_queue_and_the_reservation() {
    paused(async {
        let bank = Bank::open().await;
        let (mut attempt, _tx, mut turn) = bank.lose(8).await;

        let others = async {
            // Sleep: virtual time, until just after the holder's deadline.
            tokio::time::sleep(Duration::from_millis(5_010)).await;
            let began = Instant::now();
            let (.., queued) = bank.lose(3).await;
            (queued.has_locks(), began.elapsed())
        };
        assert_eq!(attempt.during_turn(&mut turn, others).await, (true, Duration::ZERO));
    });
}
