//! The number of players in each bucket of scores, which bounds any rank without counting rows.

use std::collections::{BTreeMap, HashMap};
use std::ops::RangeInclusive;
use std::sync::Arc;

use linkstead::prelude::*;
use parking_lot::Mutex;
use tokio::sync::OnceCell;

use super::records::{Division, PAGE_BUCKETS, bucket, width_bits};
use super::{BRACKET_SIZE_MAX, Store};
use crate::common::millis;

/// Beyond this many divisions, the cache starts empty.
const CACHED_MAX: usize = 1_024;
const SCAN_RECORDS: usize = 1_000;

/// The buckets in order, each with the number of players in it and before it.
pub(super) struct Histogram(Vec<(i32, u64)>);

/// The histograms of one interval of `leaderboards.counts_cache`. Concurrent readers share one load.
#[derive(Default)]
pub(super) struct Cache(Mutex<Interval>);

#[derive(Default)]
struct Interval {
    number: u64,
    slots: Slots,
    /// Those of the interval just before.
    previous: Slots,
}

type Slots = HashMap<Division, Arc<Slot>>;

#[derive(Default)]
struct Slot {
    histogram: OnceCell<Arc<Histogram>>,
    /// Held by the reader that loads it.
    loading: tokio::sync::Mutex<()>,
}

impl Cache {
    pub async fn get(&self, store: &Store, division: &Division, now_ms: u64) -> Result<Arc<Histogram>> {
        let number = now_ms.checked_div(millis(store.common.settings.leaderboards.counts_cache.0));
        self.get_or_load(division, number, Histogram::load(store, division)).await
    }

    /// Only one reader waits for the load of a large board. The others take the previous interval's histogram.
    async fn get_or_load(
        &self,
        division: &Division,
        number: Option<u64>,
        load: impl Future<Output = Result<Arc<Histogram>>>,
    ) -> Result<Arc<Histogram>> {
        let (slot, previous) = number.map(|number| self.slot(division, number)).unwrap_or_default();
        let loading = slot.loading.try_lock();
        match slot.histogram.get().cloned().or(previous.filter(|_| loading.is_err())) {
            Some(histogram) => Ok(histogram),
            None => slot.histogram.get_or_try_init(|| load).await.cloned(),
        }
    }

    fn slot(&self, division: &Division, number: u64) -> (Arc<Slot>, Option<Arc<Histogram>>) {
        let mut interval = self.0.lock();
        // A slow request may still have the time of the previous interval.
        let is_current = (number..=number + 1).contains(&interval.number);
        if !is_current || interval.slots.len() >= CACHED_MAX {
            let previous = if interval.number + 1 == number {
                std::mem::take(&mut interval.slots)
            } else {
                Slots::new()
            };
            *interval = Interval { number, slots: Slots::new(), previous };
        }
        let previous = interval.previous.get(division).and_then(|slot| slot.histogram.get().cloned());
        (interval.slots.entry(division.clone()).or_default().clone(), previous)
    }
}

impl Histogram {
    async fn load(store: &Store, division: &Division) -> Result<Arc<Self>> {
        let prefix = (division.clone(),);
        let mut counts = BTreeMap::new();
        let (_, _, bracket) = division;
        if *bracket > 0 {
            for ((_, (sort_key, ..)), _) in
                store.rows.table().scan_prefix(&prefix, None, BRACKET_SIZE_MAX).await?
            {
                *counts.entry(bucket(sort_key)).or_default() += 1;
            }
            return Ok(Self::accumulate(counts));
        }
        let mut after = None;
        loop {
            let mut pages = store.counts.scan_prefix(&prefix, after.as_ref(), SCAN_RECORDS).await?;
            for ((_, page, _), record) in &pages {
                for (bucket, count) in (page * PAGE_BUCKETS..).zip(&record.buckets).filter(|it| *it.1 != 0) {
                    *counts.entry(bucket).or_default() += count;
                }
            }
            if pages.len() < SCAN_RECORDS {
                return Ok(Self::accumulate(counts));
            }
            after = pages.pop().map(|(key, _)| key);
        }
    }

    fn accumulate(counts: BTreeMap<i32, i64>) -> Arc<Self> {
        let sums = counts.into_iter().scan(0, |sum, (bucket, count)| {
            // A scan is no snapshot, so it can see a removal without the addition.
            *sum += count.max(0) as u64;
            Some((bucket, *sum))
        });
        Arc::new(Self(sums.collect()))
    }

    pub fn total(&self) -> u64 {
        self.players_before(i32::MAX)
    }

    /// Returns the ranks of the players in a sort key's bucket.
    pub fn ranks(&self, sort_key: i64) -> RangeInclusive<u64> {
        let first = self.players_before(bucket(sort_key)) + 1;
        first..=self.players_before(bucket(sort_key) + 1).max(first)
    }

    /// Returns the rank of a sort key if the players of its bucket are spread evenly.
    pub fn interpolate(&self, sort_key: i64) -> u64 {
        let (first, last) = self.ranks(sort_key).into_inner();
        let width = 1_i64 << width_bits(sort_key);
        let fraction = (sort_key.rem_euclid(width) as f64 + 0.5) / width as f64;
        first + ((last - first) as f64 * fraction).round() as u64
    }

    fn players_before(&self, bucket: i32) -> u64 {
        let end = self.0.partition_point(|(other, _)| *other < bucket);
        self.0[..end].last().map_or(0, |(_, sum)| *sum)
    }
}

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::super::records::{Counts, Entry, Scores};
    use super::*;

    #[tokio::test]
    async fn readers_take_the_previous_counts_during_a_load() {
        let cache = Cache::default();
        let division = ("b".into(), 1, 0);
        let total = async |number, players| {
            let load = async move {
                tokio::task::yield_now().await;
                Ok(Histogram::accumulate([(0, players)].into()))
            };
            cache.get_or_load(&division, Some(number), load).await.unwrap().total()
        };
        assert_eq!(tokio::join!(biased; total(5, 1), total(5, 0)), (1, 1));
        assert_eq!(tokio::join!(biased; total(6, 2), total(6, 0)), (2, 1));
        assert_eq!(total(6, 0).await, 2);
        assert_eq!(tokio::join!(biased; total(8, 3), total(8, 0)), (3, 3));
    }

    #[test]
    fn stored_buckets_keep_their_numbers() {
        let keys = [i64::MIN, -2_050, -1, 0, 2_047, 2_048, 2_049, 2_050, 4_095, 4_096, i64::MAX];
        assert_eq!(
            keys.map(bucket),
            [-55_296, -2_049, -1, 0, 2_047, 2_048, 2_048, 2_049, 3_071, 3_072, 55_295]
        );
    }

    #[test]
    fn records_of_format_1_decode() {
        let scores =
            Scores::decode(&b"\x0a\x0f\x0a\x01b\x10\x02\x18\x03\x20\x07\x28\x05\x30\x01\x38\x01"[..])
                .unwrap();
        assert!(scores.entries[0].is_removed);
        let entry = Entry { is_removed: false, ..scores.entries[0].clone() };
        assert_eq!(entry.row_key(&Account::new("a").unwrap()), (("b".into(), 2, 3), (-4, 5, "a".into())));
        assert_eq!(entry.row().encode_to_vec(), b"\x08\x07");
        assert_eq!(Counts::decode(&b"\x0a\x02\x01\x04"[..]).unwrap().buckets, [-1, 2]);
    }
}
