//! The test game: counters that are updated on their owner, and methods that log their progress.

use std::sync::Arc;
use std::time::Duration;

use linkstead::identifiers::ServerId;
use linkstead::transactions::{Record, Table};
use linkstead::{Cx, Error, Result, Tx, module};
use parking_lot::Mutex;

/// An event log shared by all providers.
#[derive(Clone, Default)]
pub struct Log(Arc<Mutex<Vec<String>>>);

impl Log {
    pub fn note(&self, line: String) {
        self.0.lock().push(line);
    }

    pub fn take(&self) -> Vec<String> {
        std::mem::take(&mut *self.0.lock())
    }

    pub fn contains(&self, line: &str) -> bool {
        self.0.lock().iter().any(|one| one == line)
    }
}

/// A counter, and the provider that last updated it.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "count", id = 501, key = u32, durability = "grouped")]
pub struct Count {
    #[prost(uint64, tag = "1")]
    pub count: u64,
    #[prost(uint32, tag = "2")]
    pub by: u32,
}

pub struct Shop {
    pub calls: ShopCalls,
    pub log: Log,
    pub counts: Table<u32, Count>,
    pub server: ServerId,
}

/// A client's request.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Buy {
    #[prost(uint32, tag = "1")]
    pub hash: u32,
}

#[module(id = 41)]
impl Shop {
    #[handler]
    async fn buy(&self, tx: &mut Tx, request: Buy) -> Result<()> {
        self.calls.count(tx, request.hash, 1)?;
        Ok(())
    }

    /// Adds to a counter. Returns its new value and this provider's ID.
    #[redirect_hash(groups = 8)]
    async fn count(&self, tx: &mut Tx, hash: u32, more: u64) -> Result<(u64, u32)> {
        let count = self.counts.get_or_default(tx, &hash)?;
        count.count += more;
        count.by = self.server.0;
        Ok((count.count, count.by))
    }

    /// Increments a counter, and calls `count` for another hash after the commit.
    #[redirect_hash(groups = 8)]
    async fn count_both(&self, tx: &mut Tx, hash: u32, other: u32, fail: bool) -> Result<()> {
        self.counts.get_or_default(tx, &hash)?.count += 1;
        self.calls.count(tx, other, 1)?;
        if fail {
            return Err(Error::code(9, "it was to fail"));
        }
        Ok(())
    }

    /// As [`count_both`](Self::count_both), with a result of so many bytes.
    #[redirect_hash(groups = 8)]
    async fn count_large(&self, tx: &mut Tx, hash: u32, other: u32, bytes: u32) -> Result<Vec<u8>> {
        self.counts.get_or_default(tx, &hash)?.count += 1;
        self.calls.count(tx, other, 1)?;
        Ok(vec![0; bytes as usize])
    }

    /// Sleeps, and logs its start and end.
    #[redirect_hash(groups = 8, timeout_ms = 5000)]
    async fn linger(&self, cx: &Cx, hash: u32, name: String, millis: u64) -> Result<u32> {
        self.log.note(format!("{name} begins"));
        let dropped = Dropped { log: self.log.clone(), name: Some(name) };
        // Sleep: simulates a slow method.
        tokio::time::sleep(Duration::from_millis(millis)).await;
        dropped.end();
        let _ = (cx, hash);
        Ok(self.server.0)
    }

    /// Like [`linger`](Self::linger), but blocks until cancelled.
    #[redirect_hash(groups = 8, timeout_ms = 60000)]
    async fn stay(&self, _cx: &Cx, _hash: u32, name: String) -> Result<()> {
        self.log.note(format!("{name} begins"));
        let _dropped = Dropped { log: self.log.clone(), name: Some(name) };
        std::future::pending().await
    }

    /// Returns its partition number. It is called on all of many partitions.
    #[redirect_all(timeout_ms = 60000)]
    async fn group(&self, _cx: &Cx, group: u32) -> Result<u32> {
        Ok(group)
    }

    /// Returns the sum of a partition's counters.
    #[redirect_all(groups = 8)]
    async fn sum(&self, tx: &mut Tx, group: u32, broken: Option<u32>) -> Result<u64> {
        if broken == Some(group) {
            return Err(Error::code(5, "this group is broken"));
        }
        let mut sum = 0;
        for hash in (group..64).step_by(8) {
            sum += self.counts.get(tx, &hash)?.map_or(0, |count| count.count);
        }
        Ok(sum)
    }

    #[redirect_to_server]
    async fn name(&self, cx: &Cx, server: ServerId) -> Result<String> {
        assert_eq!(server, self.server);
        Ok(format!("{} for {}", self.server, cx.account()))
    }

    #[redirect_to_server(or_other)]
    async fn name_or_other(&self, _cx: &Cx, _server: ServerId) -> Result<u32> {
        Ok(self.server.0)
    }

    #[redirect_to_server]
    async fn refuse(&self, _cx: &Cx, _server: ServerId, code: i32) -> Result<()> {
        Err(Error::code(code, "as it was asked to"))
    }

    #[redirect_to_server]
    async fn panic(&self, _cx: &Cx, _server: ServerId) -> Result<()> {
        panic!("as it was asked to");
    }

    /// Recurses `left` times, adding `step` to the hash.
    #[redirect_hash(groups = 8)]
    async fn deeper(&self, cx: &Cx, hash: u32, step: u32, left: u32) -> Result<u32> {
        if left == 0 {
            return Ok(0);
        }
        Ok(self.calls.deeper(cx, hash.wrapping_add(step), step, left - 1).await? + 1)
    }

    /// Returns how many milliseconds a nested call ran before it timed out.
    #[redirect_hash(groups = 8, timeout_ms = 2000)]
    async fn nested(&self, cx: &Cx, hash: u32) -> Result<u64> {
        let begun = tokio::time::Instant::now();
        let failed = self.calls.linger(cx, hash + 1, "nested".into(), 60_000).await;
        assert!(failed.is_err(), "a minute has passed");
        Ok(u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX))
    }

    /// Spawns a nested call and returns at once.
    #[redirect_hash(groups = 8, timeout_ms = 1000)]
    async fn nested_beside(&self, cx: &Cx, hash: u32) -> Result<()> {
        let (calls, cx, log) = (self.calls.clone(), cx.clone(), self.log.clone());
        tokio::spawn(async move {
            let begun = tokio::time::Instant::now();
            let ended = calls.linger(&cx, hash + 1, "beside".into(), 60_000).await;
            let in_time = ended.is_err() && begun.elapsed() < Duration::from_millis(2_500);
            log.note(format!("beside {hash} ended {}", if in_time { "in time" } else { "too late" }));
        });
        Ok(())
    }
}

/// Logs whether a call finished or was dropped.
struct Dropped {
    log: Log,
    name: Option<String>,
}

impl Dropped {
    fn end(mut self) {
        if let Some(name) = self.name.take() {
            self.log.note(format!("{name} ends"));
        }
    }
}

impl Drop for Dropped {
    fn drop(&mut self) {
        if let Some(name) = self.name.take() {
            self.log.note(format!("{name} is dropped"));
        }
    }
}
