//! Recognises two spellings of one schedule. A tally is stored under the hash of a spelling, as every release reads it,
//! and a record keeps that spelling after the table has changed.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime};

use linkstead::data::Data;
use linkstead::prelude::*;
use linkstead::scheduling::Calendar;
use parking_lot::Mutex;

use super::records::{Counter, Period, Step, Streak, Tally};
use super::{Counters, insert};
use crate::common::rows::hash;

/// The start of 2027 in Unix seconds. Fixed, so that all providers reach one result.
const FIRST_PROBE: Duration = Duration::from_secs(1_798_761_600);
/// Just below a day, so that the probes meet every date of a year and every hour.
const PROBE_INTERVAL: Duration = Duration::from_secs(86_400 - 3_660 - 7);
const PROBES: u32 = 400;

/// A cron expression and its zone, by [`key`](Self::key). The record never changes.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_schedules", id = 0xF100_00C1, key = u64, durability = "sync")]
pub(crate) struct Schedule {
    #[prost(string, tag = "1")]
    pub cron: String,
    #[prost(string, tag = "2")]
    pub zone: String,
}

/// The results of the comparisons under one data version, by the keys of both schedules.
#[derive(Default)]
struct Compared(Mutex<BTreeMap<[u64; 2], bool>>);

impl Schedule {
    /// Stored tallies have it, so it must never change.
    pub fn key(&self) -> u64 {
        hash(&[self.cron.to_lowercase().as_bytes(), self.zone.to_lowercase().as_bytes()])
    }

    pub fn calendar(&self) -> Option<Calendar> {
        Calendar::new(&self.cron, &self.zone).ok()
    }

    /// Compares the next two occurrences at each of the probes, since a zone has several names too.
    pub fn has_times_of(&self, other: &Self) -> bool {
        let Some((own, other)) = self.calendar().zip(other.calendar()) else { return false };
        let next_two =
            |calendar: &Calendar, time| calendar.after(time).map(|next| (next, calendar.after(next)));

        let mut probes = (0..PROBES).map(|at| SystemTime::UNIX_EPOCH + FIRST_PROBE + PROBE_INTERVAL * at);
        probes.all(|time| next_two(&own, time) == next_two(&other, time))
    }
}

impl Counters {
    /// Returns a counter's tally in one of its current `periods`, under whichever spelling it was stored.
    pub(crate) fn tally(
        &self,
        tx: &mut DbTx,
        data: &Data,
        counter: &Counter,
        period: &Period,
        periods: &[Period],
    ) -> Result<Tally> {
        let schedules = self.spellings(tx, data, counter, period)?;
        Ok(counter.tally(period, &schedules, periods, crate::common::now_ms(tx)))
    }

    /// Sets a counter's progress in a period with steps, under every spelling. The total stays.
    pub(crate) fn set_streak(
        &self,
        tx: &mut DbTx,
        player: &Account,
        name: &str,
        period: &Period,
        new: Streak,
    ) -> Result<()> {
        let Some(step) = &period.step else { return Ok(()) };
        self.store_schedule(tx, &step.schedule)?;

        let data = self.data.current(tx)?;
        let services = self.common.services()?;
        let record = self.table.get_or_default(tx, player)?;
        let at = record.position(name).or_else(|_| insert(&mut record.counters, &services, &data, name))?;
        let before = record.counters[at].clone();

        let schedules = self.spellings(tx, &data, &before, period)?;
        self.table.get_or_default(tx, player)?.counters[at].set_streak(period, step, &schedules, new);
        Ok(())
    }

    /// Returns the key of a period's step, and those of the counter's tallies that have the same times.
    fn spellings(&self, tx: &mut DbTx, data: &Data, counter: &Counter, period: &Period) -> Result<Vec<u64>> {
        let mut schedules = vec![period.key().1];
        if let Some(step) = &period.step {
            for other in counter.schedules() {
                if !schedules.contains(&other) && self.is_same_schedule(tx, data, step, other)? {
                    schedules.push(other);
                }
            }
        }
        Ok(schedules)
    }

    pub(crate) fn store_schedule(&self, tx: &mut DbTx, schedule: &Schedule) -> Result<()> {
        let key = schedule.key();
        if !self.schedules.contains(tx, &key)? {
            self.schedules.put(tx, &key, schedule.clone())?;
        }
        Ok(())
    }

    fn is_same_schedule(&self, tx: &mut DbTx, data: &Data, step: &Step, other: u64) -> Result<bool> {
        let compared = &data.derived(|_| Compared::default()).0;
        let pair = [step.key, other];
        if let Some(is_same) = compared.lock().get(&pair) {
            return Ok(*is_same);
        }

        let Some(stored) = self.schedules.get(tx, &other)? else { return Ok(false) };
        let is_same = step.schedule.has_times_of(&stored);
        compared.lock().insert(pair, is_same);
        Ok(is_same)
    }
}
