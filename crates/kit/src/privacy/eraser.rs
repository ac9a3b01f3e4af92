//! Carries out erasures. One job per account removes its records, and one for all accounts then reads the history.

use std::sync::Arc;
use std::time::Duration;

use linkstead::collections::{OrderedMap, Queue, RANGE_ENTRIES_MAX};
use linkstead::jobs::{Job, Progress, Step, Stepped};
use linkstead::players::PersonalData;
use linkstead::prelude::*;

use super::game_tables::GameTables;
use super::{Erasure, LOG};
use crate::common::{Common, account, now_ms};
use crate::profiles::Profiles;

/// The key of the only job that reads the history.
const HISTORY_JOB: &str = "pending";

/// The pause while a cleared collection frees its pages.
const FREEING_PAUSE: Duration = Duration::from_millis(100);

/// The state of an account's job.
#[derive(Clone, PartialEq, prost::Message)]
pub(super) struct Erased {
    /// The parts that have no data of the account left.
    #[prost(string, repeated, tag = "1")]
    parts: Vec<String>,
    /// Whether the game's hook has finished. It may read the game's tables, so they are erased afterwards.
    #[prost(bool, tag = "2")]
    has_run_hook: bool,
}

/// Marks an account whose records are gone, and which waits for the pass over the history.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "kit_erasure_pending", id = 0xF100_000F, key = (u8, Account), durability = "sync")]
struct Pending {}

pub(super) struct Eraser {
    pub common: Arc<Common>,
    pub profiles: Profiles,
    pub log: Queue<u8, Erasure>,
    pub tables: Arc<GameTables>,
    framework: PersonalData,
    pending: OrderedMap<u8, Account, Pending>,
}

impl Eraser {
    pub fn open(setup: &Setup) -> Result<Self> {
        Ok(Self {
            common: Common::open(setup)?,
            profiles: Profiles::open(setup)?,
            log: setup.queue()?,
            tables: GameTables::open(setup)?,
            framework: setup.personal_data()?,
            pending: setup.ordered_map()?,
        })
    }

    /// Declares both kinds of jobs, and returns the one whose key is an account.
    pub fn open_jobs(self: Arc<Self>, setup: &Setup) -> Result<Job<Erased>> {
        let history = setup.job("kit_erasure_history", {
            let eraser = self.clone();
            move |step| eraser.clone().erase_history(step)
        })?;
        setup.job("kit_erasure", move |step| self.clone().erase_records(step, history.clone()))
    }

    async fn erase_records(self: Arc<Self>, step: Step<Erased>, history: Job<()>) -> Result<Stepped> {
        let account = account(step.key())?;
        let leftovers =
            if step.state().has_run_hook { self.tables.leftovers(&account).await? } else { Vec::new() };

        let mut is_freeing = false;
        let commit = step.commit(|tx, erased| {
            if !self.is_being_erased(tx, &account)? {
                return Ok(Progress::done());
            }
            let services = self.common.services()?;
            let mut parts = services.player_data.iter();
            if let Some((_, name, part)) = parts.find(|(_, name, _)| erased.parts.iter().all(|it| it != name))
            {
                if part.erase(tx, &account)? {
                    erased.parts.push((*name).to_owned());
                }
                return Ok(Progress::more(1));
            }
            if !erased.has_run_hook {
                erased.has_run_hook = services.hooks.erase(tx, &account)?;
                return Ok(Progress::more(1));
            }
            if !leftovers.is_empty() {
                let count = self.tables.remove(tx, &leftovers)?;
                is_freeing = count == 0;
                return Ok(Progress::more(count));
            }

            // After the records, since their removal adds to the history.
            self.pending.insert(tx, &LOG, &account, Pending {})?;
            history.start(tx, HISTORY_JOB, &())?;
            Ok(Progress::done())
        });
        let stepped = commit.await?;

        if is_freeing {
            tokio::time::sleep(FREEING_PAUSE).await;
        }
        Ok(stepped)
    }

    /// Finishes the pending erasures with one pass. Those that arrive meanwhile share the next.
    async fn erase_history(self: Arc<Self>, step: Step<()>) -> Result<Stepped> {
        let read = self.common.db.transact(|tx| {
            let page = self.pending.page(tx, &LOG, None, RANGE_ENTRIES_MAX)?;
            let pending: Vec<_> = page.into_iter().map(|(account, _)| account).collect();
            let running = self.being_erased(tx, &pending)?;
            Ok((pending, running))
        });
        let (pending, running) = read.await?;
        self.framework.erase_all(&running).await?;

        let commit = step.commit(|tx, ()| {
            for account in self.being_erased(tx, &running)? {
                self.profiles.table.remove(tx, &account)?;
                self.log.push(tx, &LOG, Erasure { account: account.to_string(), erased_ms: now_ms(tx) })?;
            }
            pending.iter().try_for_each(|account| self.pending.remove(tx, &LOG, account).map(drop))?;
            Ok(if self.pending.is_empty(tx, &LOG)? {
                Progress::done()
            } else {
                Progress::more(pending.len())
            })
        });
        commit.await
    }

    fn being_erased(&self, tx: &mut DbTx, accounts: &[Account]) -> Result<Vec<Account>> {
        self.profiles.table.prefetch_mut(tx, accounts)?;
        let mut running = Vec::new();
        for account in accounts {
            if self.is_being_erased(tx, account)? {
                running.push(account.clone());
            }
        }
        Ok(running)
    }

    /// Returns false if another run has finished the erasure, after which the account ID may belong to a new profile.
    fn is_being_erased(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        Ok(self.profiles.table.get(tx, account)?.is_some_and(|record| record.is_being_erased))
    }
}
