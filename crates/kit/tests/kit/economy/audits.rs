//! Incremental audits, their use of the cache, and the retention beside an audit that fails.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use linkstead::prelude::{Db, DbExt, DbTx};
use linkstead::testing::{Cluster, Result, eventually, simulated};
use linkstead_kit::Kit;
use linkstead_kit::economy::*;
use linkstead_kit::messages::{Goods, Paging};
use tokio::sync::watch;

use super::gems;
use crate::world::{DAY, GameError};

/// Fails while its flag is set, and so stops a replay but no retention.
struct Faulty(Arc<AtomicBool>);

impl Catalog for Faulty {
    fn asset(&self, _: &mut DbTx, name: &str) -> linkstead::Result<Option<AssetKind>> {
        if self.0.load(Ordering::SeqCst) {
            return Err(GameError::Forbidden.into());
        }
        Ok(Some(if name == "sword" { AssetKind::Unique } else { AssetKind::Countable }))
    }
}

struct Bank {
    cluster: Cluster,
    is_broken: Arc<AtomicBool>,
    opened: watch::Receiver<Option<(Db, Ledger, Auditor)>>,
}

impl Bank {
    /// Starts one provider, whose first scheduled audit and removal have ended.
    async fn start() -> Result<Self> {
        let is_broken = Arc::<AtomicBool>::default();
        let flag = is_broken.clone();
        let (sender, opened) = watch::channel(None);
        let game = move || {
            let flag = flag.clone();
            let sender = sender.clone();
            let kit = Kit::new().economy(move |_| Ok(Faulty(flag.clone()))).hooks(move |setup| {
                sender.send_replace(Some((setup.db()?, Ledger::open(setup)?, Auditor::open(setup)?)));
                Ok(())
            });
            linkstead::provider("bank").with(kit)
        };
        let cluster = Cluster::builder(game).set("game.kit.economy.retention", "40days").start().await?;
        cluster.advance(Duration::from_secs(60)).await?;

        let bank = Self { cluster, is_broken, opened };
        bank.handles().2.run().await?;
        Ok(bank)
    }

    fn handles(&self) -> (Db, Ledger, Auditor) {
        self.opened.borrow().clone().unwrap()
    }

    /// Posts one entry for each guild.
    async fn give(&self, guilds: impl IntoIterator<Item = u64>, goods: &[Goods]) -> Result {
        let (db, ledger, _) = self.handles();
        for guilds in Vec::from_iter(guilds).chunks(4) {
            let entry = |id: &u64| {
                Entry::new("test", "").transfer(&Holder::source("x"), &Holder::guild(*id), goods.to_vec())
            };
            db.transact(|tx| guilds.iter().try_for_each(|id| ledger.post(tx, &entry(id)).map(drop))).await?;
        }
        Ok(())
    }

    async fn last_report(&self) -> Result<AuditReport> {
        let (db, _, auditor) = self.handles();
        Ok(db.transact(|tx| auditor.last_report(tx)).await?.unwrap_or_default())
    }
}

fn summary(report: &AuditReport) -> (bool, u64, u64, u64) {
    assert_eq!(report.mismatches, []);
    (report.is_incremental, report.postings, report.checked_postings, report.items)
}

#[simulated]
async fn audit_checks_only_new_postings_until_a_full_one_is_due() -> Result {
    let bank = Bank::start().await?;
    let auditor = bank.handles().2;
    bank.give(1..=3, &vec![gems(1); 40]).await?;
    assert_eq!(summary(&auditor.verify_new().await?), (true, 240, 240, 0));
    assert_eq!(summary(&auditor.verify_new().await?), (true, 240, 0, 0));
    bank.give([2, 4], &[gems(5), Goods::new("sword", 1)]).await?;
    assert_eq!(summary(&auditor.verify_new().await?), (true, 248, 8, 2));

    for (days, expected) in [(2, (true, 248, 0, 0)), (29, (false, 248, 248, 2))] {
        let before_ms = bank.last_report().await?.started_ms;
        bank.cluster.advance(days * DAY).await?;
        eventually("the audit has ended", async || Ok(bank.last_report().await?.started_ms > before_ms))
            .await?;
        assert_eq!(summary(&bank.last_report().await?), expected);
    }
    Ok(())
}

/// There are more holders than one step of a replay reads, and one has more assets than a page of its balances.
#[simulated]
async fn audits_load_no_idle_holder_into_the_cache() -> Result {
    const HOLDERS: u64 = 270;
    let mut bank = Bank::start().await?;
    bank.give(1..=HOLDERS, &[gems(1)]).await?;
    bank.give(1..=100, &[Goods::new("sword", 1)]).await?;
    for first in [0, 50] {
        bank.give([1], &Vec::from_iter((first..first + 50).map(|it| Goods::new(&format!("ore {it}"), 1))))
            .await?;
    }
    bank.cluster.stop_provider(0).await?;
    bank.cluster.restart_provider(0).await?;

    let (db, _, auditor) = bank.handles();
    let before = db.status().loads;
    let postings = 2 * (HOLDERS + 200);
    assert_eq!(summary(&auditor.verify_new().await?), (true, postings, postings, 100));
    assert_eq!(summary(&auditor.verify_all().await?), (false, postings, postings, 100));
    let loads = db.status().loads - before;
    assert!(loads < 50, "{loads} records were loaded");
    Ok(())
}

#[tokio::test]
async fn failing_audit_delays_no_retention_and_survives_a_crash() -> Result {
    let mut bank = Bank::start().await?;
    bank.give([1], &vec![gems(1); 40]).await?;
    let before_ms = bank.last_report().await?.started_ms;
    bank.is_broken.store(true, Ordering::SeqCst);
    bank.cluster.advance(41 * DAY).await?;

    let (db, ledger, _) = bank.handles();
    let history = || db.transact(|tx| ledger.history(tx, &Holder::guild(1), &Paging::default()));
    eventually("the postings have expired", async || Ok(history().await?.changes.len() == 8)).await?;
    assert_eq!(bank.last_report().await?.started_ms, before_ms);

    bank.cluster.kill_provider(0).await?;
    bank.is_broken.store(false, Ordering::SeqCst);
    bank.cluster.restart_provider(0).await?;
    eventually("the audit has ended", async || Ok(bank.last_report().await?.started_ms > before_ms)).await?;
    assert_eq!(bank.last_report().await?.mismatches, []);
    Ok(())
}

/// The source pays more than 2^64 in all, and the retention then stores its balance in a checkpoint.
#[simulated]
async fn rich_holders_do_not_exhaust_a_source() -> Result {
    let bank = Bank::start().await?;
    let (db, ledger, auditor) = bank.handles();
    bank.give(1..=17, &[gems(i64::MAX as u64)]).await?;
    let spent =
        |id| Entry::new("test", "").transfer(&Holder::guild(id), &Holder::sink("x"), [gems(i64::MAX as u64)]);
    db.transact(|tx| tx.each(1..=3, |tx, id| ledger.post(tx, &spent(id)))).await?;
    assert_eq!(summary(&auditor.verify_new().await?), (true, 40, 40, 0));

    bank.cluster.advance(41 * DAY).await?;
    auditor.run().await?;
    assert_eq!(summary(&auditor.verify_all().await?), (false, 24, 24, 0));
    Ok(())
}
