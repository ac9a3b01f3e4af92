//! The background work of sessions: it ends those whose connection is lost or whose protection period is over, and
//! finds those whose home is dead.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;
use std::time::Duration;

use base::Account;
use metrics::gauge;
use net::InOrder;
use tables::Table;
use tokio::sync::watch;
use tokio::time::{Instant, sleep};
use wire::code;

use super::machine::{Attachment, Home, Remaining};
use super::pacer::Change;
use super::records::AccountSessions;
use super::service::Service;
use super::watch::{Due, LinkState, Verdict};
use crate::gateway::delivery;
use crate::shared::error::{Error, Result};

/// Interval between checks for due watches.
const TICK: Duration = Duration::from_millis(100);
/// Interval between resends.
const RESEND_INTERVAL: Duration = Duration::from_secs(1);
/// Interval between scans while no provider leaves. They find a session that a provider attached after it was
/// removed from the list.
const SCAN_INTERVAL: Duration = Duration::from_secs(60);
/// The listings are read again this long after a departure, since a write of the departed provider may still arrive.
const LATE_WRITES: Duration = Duration::from_secs(5);
const SCAN_RETRY: Duration = Duration::from_secs(1);
const SCAN_PAGE: usize = 1_000;

/// The providers that can be homes; `None` while that is not known.
pub(crate) type Homes = Option<BTreeSet<Home>>;

impl Service {
    /// Starts the background work, which ends when the provider closes its connections. Another provider, or the
    /// next start, then finds the sessions that remain.
    pub fn monitor(self: &Arc<Self>, homes: watch::Receiver<Homes>) {
        self.spawn(node::watchdog::essential(
            "the monitor of sessions",
            self.clone().follow_watches(homes.clone()),
        ));
        self.spawn(node::watchdog::essential(
            "the monitor of the sessions' providers",
            self.clone().follow_homes(homes.clone()),
        ));
        self.spawn(node::watchdog::essential("the scan of all sessions", self.clone().scan_in_turns(homes)));
    }

    fn spawn(&self, work: impl Future<Output = ()> + Send + 'static) {
        let stop = self.gateways.goodbye.clone();
        self.gateways.common.pool().spawn(stop.run_until_cancelled_owned(work));
    }

    /// Spawns a transaction once fewer than the limit are running.
    async fn spawn_bounded(&self, work: impl Future<Output = ()> + Send + 'static) {
        let permit = self.background.clone().acquire_owned().await;
        self.spawn(async move {
            work.await;
            drop(permit);
        });
    }

    async fn follow_watches(self: Arc<Self>, homes: watch::Receiver<Homes>) {
        let watched = gauge!("linkstead_sessions_watched");
        let clock = self.gateways.common.clock;
        let mut resend_due = clock.now();
        loop {
            let has_watches = self.watches.lock().len() > 0;
            let idle_time = if has_watches { TICK } else { self.gateways.common.until_idle_tick() };
            self.watch_ticker.tick(TICK, idle_time).await;

            let due = {
                let mut watches = self.watches.lock();
                watched.set(watches.len() as f64);
                watches.take_due(self.now(), self.game_now())
            };
            // Separately, so that a frozen linkd does not delay the known cases.
            let (doubtful, known): (Vec<_>, Vec<_>) = due.into_iter().partition(Due::needs_check);
            for batch in [doubtful, known].into_iter().filter(|batch| !batch.is_empty()) {
                self.spawn(self.clone().review(batch, homes.clone()));
            }
            if clock.now() >= resend_due {
                resend_due = clock.now() + clock.until_multiple(RESEND_INTERVAL).into();
                for (key, sent) in self.take_failed() {
                    let service = self.clone();
                    self.spawn_bounded(async move { service.resend(key, sent).await }).await;
                }
            }
        }
    }

    async fn review(self: Arc<Self>, batch: Vec<Due>, homes: watch::Receiver<Homes>) {
        let links: Vec<_> =
            batch.iter().filter(|due| due.needs_check()).map(|due| due.of.link.clone()).collect();
        let checked = delivery::check(&self.gateways, &links).await;
        let (gone, unknown) = (BTreeSet::from_iter(checked.gone), BTreeSet::from_iter(checked.unknown));
        for due in batch {
            // The sessions of a lost linkd are due together, and must not hold up a worker.
            tokio::task::coop::consume_budget().await;
            if self.is_superseded(&due) {
                continue;
            }
            let Attachment { account, link, home } = &due.of;
            let state = if *home == self.home && self.account_on(link).as_ref() == Some(account) {
                LinkState::OpenHere
            } else if gone.contains(link) {
                LinkState::Gone
            } else if unknown.contains(link) || !due.needs_check() {
                LinkState::Unknown
            } else if *home != self.home && homes.borrow().as_ref().is_some_and(|live| live.contains(home)) {
                LinkState::OpenElsewhere
            } else {
                LinkState::Exists
            };
            let loss = match due.verdict(self.now(), state, self.grace_ms) {
                Verdict::Settle(loss) => loss,
                Verdict::Skip(remaining) => {
                    self.watches.lock().finish(self.now(), &due, Some(remaining));
                    continue;
                }
            };
            let service = self.clone();
            let settle = async move {
                if due.needs_check() && loss.is_some() {
                    service.pace(Change::Loss).await;
                }
                if service.is_superseded(&due) {
                    return;
                }
                let settled = service.background_transition(|machine| {
                    machine.store.is_orphaned = loss.is_some() && due.of.home != service.home;
                    let remaining = machine.settle(&due.of, loss)?;
                    if remaining == Remaining::Nothing && due.of.home != service.home {
                        service.remove_stale_listing(machine.store.tx, &due.of)?;
                    }
                    Ok(remaining)
                });
                let settled = settled.await;
                if let Err(error) = &settled {
                    tracing::debug!(account = %due.of.account, %error, "failed to update a disconnected session; retrying");
                }
                service.watches.lock().finish(service.now(), &due, settled.ok());
            };
            self.spawn_bounded(settle).await;
        }
    }

    /// Returns whether a doubt was resolved while its check waited. A known end, such as a kick, is always applied.
    fn is_superseded(&self, due: &Due) -> bool {
        due.needs_check() && !self.watches.lock().is_current(due)
    }

    /// The first provider of the list takes over the duties of those that leave. If two do so for a while, the
    /// transactions make the second one harmless.
    async fn follow_homes(self: Arc<Self>, mut homes: watch::Receiver<Homes>) {
        let mut before = BTreeSet::new();
        let mut late_until = Instant::now();
        // Where a failed scan of all sessions continues. An earlier release may have left some without a listing.
        let mut full_scan = Some(Bound::Unbounded);
        loop {
            let listed = homes.borrow_and_update().clone();
            let mut wait = SCAN_INTERVAL;
            if let Some(live) = listed {
                let has_lost = !before.is_subset(&live);
                if has_lost && !self.db.turns().are_taken() {
                    full_scan = Some(Bound::Unbounded);
                }

                if has_lost {
                    late_until = Instant::now() + LATE_WRITES;
                }
                let is_early = Instant::now() < late_until;
                if is_early {
                    wait = LATE_WRITES;
                }

                if live.first() != Some(&self.home) {
                    full_scan = None;
                } else if let Err(error) = self.take_over(&homes, &mut full_scan, is_early).await {
                    tracing::debug!(%error, "failed to scan for sessions without a provider; retrying");
                    wait = SCAN_RETRY;
                }
                if let Err(error) = self.renew_marker().await {
                    tracing::debug!(%error, "failed to mark this provider's unlisted sessions; retrying");
                    wait = SCAN_RETRY;
                }
                before = live;
            }

            tokio::select! {
                biased;
                Ok(()) = homes.changed().in_order() => {}
                () = sleep(wait) => {}
            }
        }
    }

    async fn take_over(
        self: &Arc<Self>,
        homes: &watch::Receiver<Homes>,
        full_scan: &mut Option<Bound<Account>>,
        expects_late_writes: bool,
    ) -> Result<()> {
        // Read each time, or a provider that starts meanwhile would lose its sessions.
        let is_live =
            |home: &Home| homes.borrow().as_ref().map(|live| live.contains(home)).ok_or_else(unknown_homes);
        let marked = self.take_over_duties(&is_live).await?;

        // A scan that continues may have passed the sessions of a later departure, so its markers stay.
        let is_whole = matches!(full_scan, None | Some(Bound::Unbounded));
        if full_scan.is_some() || !marked.is_empty() {
            self.scan_all(full_scan.get_or_insert(Bound::Unbounded), homes).await?;
        }
        *full_scan = None;

        if is_whole && !expects_late_writes && !marked.is_empty() {
            self.remove_markers(&marked).await?;
        }
        Ok(())
    }

    /// The providers take turns to scan all sessions, which finds those without a listing or a watch.
    async fn scan_in_turns(self: Arc<Self>, homes: watch::Receiver<Homes>) {
        let interval = SCAN_INTERVAL.as_micros() as u64;
        // A failed scan continues in the next turn. A long one might otherwise never end.
        let mut from = Bound::Unbounded;
        loop {
            let now = node::clock::unix_micros();
            sleep(Duration::from_micros(interval - now % interval)).await;

            let round = now / interval;
            let is_own_turn = homes.borrow().as_ref().is_some_and(|live| {
                live.iter().nth((round % live.len().max(1) as u64) as usize) == Some(&self.home)
            });
            if is_own_turn && let Err(error) = self.scan_all(&mut from, &homes).await {
                tracing::debug!(%error, "failed to scan all sessions; continuing in the next turn");
            }
        }
    }

    async fn scan_all(&self, from: &mut Bound<Account>, homes: &watch::Receiver<Homes>) -> Result<()> {
        let adopt = |orphan: Attachment| {
            // Its home may have committed a reliable push without sending it.
            if homes.borrow().as_ref().is_some_and(|live| !live.contains(&orphan.home)) {
                self.resend_soon(orphan.account.clone(), orphan.link.clone());
            }
            self.watches.lock().adopt(self.now(), orphan);
            self.watch_ticker.wake();
        };
        find_orphans(&self.accounts, from, homes, || self.game_now(), adopt).await
    }
}

/// Passes to `adopt` every session whose home is not listed, or whose protection period is over.
async fn find_orphans(
    accounts: &Table<Account, AccountSessions>,
    from: &mut Bound<Account>,
    homes: &watch::Receiver<Homes>,
    game_now: impl Fn() -> u64,
    mut adopt: impl FnMut(Attachment),
) -> Result<()> {
    loop {
        let page = accounts.scan((from.clone(), Bound::Unbounded), SCAN_PAGE).await?;
        let Some((last, _)) = page.last() else {
            *from = Bound::Unbounded;
            return Ok(());
        };
        // Read for each page, or a provider that starts during a long scan would lose its sessions.
        let live = homes.borrow().clone().ok_or_else(unknown_homes)?;
        *from = Bound::Excluded(last.clone());
        let game_now = game_now();
        for (account, record) in &page {
            for session in &record.sessions {
                if let Some(home) = session.home()
                    && (session.is_expired(game_now) || !live.contains(&home))
                    && let Some(link) = session.link()
                {
                    adopt(Attachment { account: account.clone(), link, home });
                }
            }
        }
    }
}

fn unknown_homes() -> Error {
    Error::framework(&code::UNAVAILABLE, "the list of providers is unknown")
}

#[cfg(test)]
mod tests {
    use base::{Epoch, NodeId};
    use prost::Message;
    use tables::backend::{Local, StoreId};
    use tables::{Db, Settings};

    use super::super::records::Session;
    use super::*;

    /// Returns a resumable session without a role or a channel.
    fn record(home: &str) -> AccountSessions {
        let now_ms = 1_800_000_000_000;
        let session = Session {
            id: 10_000_000,
            linkd: "linkd-10".into(),
            linkd_epoch: now_ms * 1_000,
            sid: 1 << 56,
            home: home.into(),
            home_epoch: now_ms * 1_000,
            digest: vec![0; 32],
            secret_expires: now_ms,
            since: now_ms,
            ..Session::default()
        };
        AccountSessions { sessions: vec![session] }
    }

    /// `docs/design/growth.md` gives this size.
    #[test]
    fn session_record_is_small() {
        assert_eq!(record("game-100").encoded_len(), 103);
    }

    /// The first page has a dead provider's sessions. The second has one of a provider that is listed meanwhile.
    #[tokio::test]
    async fn interrupted_scan_continues_with_the_current_list() {
        let backend = Arc::new(Local::memory(StoreId(1)).unwrap());
        let db = Db::embedded(Settings::new(NodeId::new("game-1").unwrap()), backend, Epoch(1)).unwrap();
        let accounts: Table<Account, AccountSessions> = db.table().unwrap();
        for n in 0..=SCAN_PAGE {
            let account = Account::new(&format!("player-{n:05}")).unwrap();
            let home = if n < SCAN_PAGE { "dead" } else { "new" };
            db.run(|tx| accounts.put(tx, &account, record(home))).await.unwrap();
        }
        let (list, homes) = watch::channel(Some(BTreeSet::new()));
        let mut adopted = 0;
        let mut adopt = |orphan: Attachment| {
            assert_eq!(orphan.home.node.as_str(), "dead");
            adopted += 1;
            list.send_replace(None);
        };
        let mut from = Bound::Unbounded;
        find_orphans(&accounts, &mut from, &homes, || 0, &mut adopt).await.unwrap_err();
        list.send_replace(Some(BTreeSet::from_iter(record("new").sessions[0].home())));
        find_orphans(&accounts, &mut from, &homes, || 0, adopt).await.unwrap();
        assert_eq!(from, Bound::Unbounded);
        assert_eq!(adopted, SCAN_PAGE);
    }
}
