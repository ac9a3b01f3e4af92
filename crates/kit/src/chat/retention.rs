//! Removes expired lines. Each author of a log has one timer for as long as the log has a line of theirs. Once the first
//! lines expire, a shared log is swept daily by a timer of its own, and a direct one by those of its two authors. A timer
//! removes the first batch, which is usually all, and leaves a longer backlog to a job.

use std::sync::Arc;
use std::time::Duration;

use linkstead::collections::{OrderedMap, Queue};
use linkstead::jobs::{Progress, Step, Stepped};
use linkstead::prelude::*;
use linkstead::scheduling::{Fired, Timer};

use super::groups::Groups;
use super::records::{Authorship, Line, Log, LogKey, Swept};
use crate::common::{Common, account, millis, now_ms};
use crate::messages::ChatKind;

const BATCH_LINES: usize = 256;
/// The time between the sweeps of a log, and so the longest that an expired line stays stored.
const INTERVAL: Duration = Duration::from_secs(86_400);

#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Sweep {
    #[prost(string, tag = "1")]
    pub author: String,
    #[prost(message, required, tag = "2")]
    pub log: Log,
}

/// The timers that remove expired lines.
#[derive(Clone)]
pub(super) struct Sweeps {
    pub of_author: Timer<Sweep>,
    pub of_log: LogSweeps,
}

/// The daily timers of shared logs.
#[derive(Clone)]
pub(super) struct LogSweeps {
    timer: Timer<Log>,
    swept: Table<LogKey, Swept>,
    interval: Duration,
}

impl LogSweeps {
    /// Starts a log's timer, unless it has one. The timer ends when the log is empty.
    pub fn start(&self, tx: &mut DbTx, log: &Log) -> Result<()> {
        if !self.swept.contains(tx, &log.key())? {
            self.swept.put(tx, &log.key(), Swept {})?;
            self.timer.schedule(tx, self.interval, log.clone())?;
        }
        Ok(())
    }
}

struct Sweeper {
    retention: Duration,
    lines: Queue<LogKey, Line>,
    authors: OrderedMap<Account, LogKey, Authorship>,
    swept: Table<LogKey, Swept>,
    groups: Groups,
}

pub(super) fn open(setup: &Setup) -> Result<Sweeps> {
    let sweeper = Arc::new(Sweeper {
        retention: Common::open(setup)?.settings.chat.retention.0,
        lines: setup.queue()?,
        authors: setup.ordered_map()?,
        swept: setup.table()?,
        groups: Groups::open(setup)?,
    });
    let backlogs = setup.job("kit_chat_retention", {
        let sweeper = sweeper.clone();
        move |step| sweeper.clone().remove_backlog(step)
    })?;

    let remove_expired = {
        let sweeper = sweeper.clone();
        move |tx: &mut DbTx, log: &Log| -> Result<()> {
            if !sweeper.remove_batch(tx, log)? {
                backlogs.start(tx, &format!("{}/{}/{}", log.kind().as_str_name(), log.owner, log.id), log)?;
            }
            Ok(())
        }
    };
    let interval = INTERVAL.min(sweeper.retention);

    let daily = setup.timer("kit_chat_log_retention", {
        let sweeper = sweeper.clone();
        let remove_expired = remove_expired.clone();
        move |tx, fired: Fired<Log>| {
            remove_expired(tx, &fired.message)?;
            let key = fired.message.key();
            if sweeper.lines.is_empty(tx, &key)? {
                return Ok(sweeper.swept.remove(tx, &key).map(drop)?);
            }
            fired.timer.schedule(tx, interval, fired.message).map(drop)
        }
    })?;

    let of_log = LogSweeps { timer: daily, swept: sweeper.swept.clone(), interval };
    let daily = of_log.clone();
    let of_author = setup.timer("kit_chat_retention", move |tx, fired: Fired<Sweep>| {
        let log = &fired.message.log;
        remove_expired(tx, log)?;
        let Some(last_number) = sweeper.release_author(tx, &fired.message)? else { return Ok(()) };
        if log.kind() == ChatKind::Direct {
            return fired.timer.schedule(tx, interval, fired.message).map(drop);
        }

        daily.start(tx, log)?;
        let sent_ms = sweeper.lines.get(tx, &log.key(), last_number)?.map_or(0, |line| line.sent_ms);
        let left = Duration::from_millis((sent_ms + millis(sweeper.retention)).saturating_sub(now_ms(tx)));
        fired.timer.schedule(tx, left.max(interval), fired.message).map(drop)
    })?;
    Ok(Sweeps { of_author, of_log })
}

impl Sweeper {
    async fn remove_backlog(self: Arc<Self>, step: Step<Log>) -> Result<Stepped> {
        let commit = step.commit(|tx, log| {
            Ok(if self.remove_batch(tx, log)? { Progress::done() } else { Progress::more(BATCH_LINES) })
        });
        commit.await
    }

    /// Returns whether no expired line is left.
    fn remove_batch(&self, tx: &mut DbTx, log: &Log) -> Result<bool> {
        let key = log.key();
        for _ in 0..BATCH_LINES {
            let front = self.lines.front(tx, &key)?;
            if front.is_none_or(|(_, line)| now_ms(tx) < line.sent_ms + millis(self.retention)) {
                return Ok(true);
            }
            self.lines.pop_front(tx, &key)?;
        }
        Ok(false)
    }

    /// Removes the authorship if the log has no line of the author left. Otherwise it returns the number of the last.
    fn release_author(&self, tx: &mut DbTx, sweep: &Sweep) -> Result<Option<u64>> {
        let key = sweep.log.key();
        let author = account(&sweep.author)?;
        let last_number = self.authors.get(tx, &author, &key)?.map_or(0, |it| it.last_number);
        match self.lines.front(tx, &key)? {
            Some((number, _)) if number <= last_number => return Ok(Some(last_number)),
            // The id of a guild or party is never used again, so its numbering can go too.
            None if sweep.log.is_group() && self.groups.members(tx, &sweep.log)?.is_empty() => {
                self.lines.reset(tx, &key)?;
            }
            _ => {}
        }
        self.authors.remove(tx, &author, &key)?;
        Ok(None)
    }
}
