//! Records that are edited behind the ledger's back. Only this crate can write them.

use std::time::Duration;

use linkstead::testing::{self, Cluster, simulated};
use tokio::sync::watch;

use super::*;
use crate::Kit;
use crate::economy::records::{Balance, Owned};
use crate::economy::{Entry, FixedCatalog, Holder};
use crate::messages::Goods;

fn book(guild: u64) -> BookKey {
    (Holder::guild(guild).0, 0)
}

/// Guild `n` gets item `n` and 20 coins, and is then damaged in its own way.
fn damage(ledger: &Ledger, tx: &mut DbTx) -> Result<()> {
    ledger.balances.insert(tx, &book(1), &"coins".to_owned(), Balance { amount: 999 })?;
    alter_posting(ledger, tx, (book(2), 0), 3)?;
    ledger.segments.remove(tx, &(book(3), 0))?;
    ledger.inventories.insert(tx, &book(4).0, &1, Owned {})?;
    ledger.inventories.remove(tx, &book(5).0, &5)?;
    Ok(ledger.books.remove(tx, &book(6)).map(drop)?)
}

/// Returns a ledger after a full audit, in which each of 7 guilds has a segment and a tail.
async fn start() -> testing::Result<(Cluster, Auditor)> {
    let (sender, opened) = watch::channel(None);
    let game = move || {
        let sender = sender.clone();
        let kit = Kit::new().economy(|_| Ok(FixedCatalog::default().countable("coins").unique("sword")));
        let kit = kit.hooks(move |setup| Auditor::open(setup).map(|it| drop(sender.send_replace(Some(it)))));
        linkstead::provider("game").with(kit)
    };
    let cluster = Cluster::start(game).await?;
    // The first scheduled audit would otherwise come at any moment.
    cluster.advance(Duration::from_secs(60)).await?;

    let auditor = opened.borrow().clone().unwrap();
    for guild in 1..=7 {
        give(&auditor, guild).await?;
    }
    assert_eq!(auditor.run().await?.mismatches, []);
    Ok((cluster, auditor))
}

async fn give(auditor: &Auditor, guild: u64) -> Result<()> {
    let goods = [Goods::new("sword", 1)].into_iter().chain(vec![Goods::new("coins", 1); 20]);
    let entry = Entry::new("test", "").transfer(&Holder::source("test"), &Holder::guild(guild), goods);
    edit(auditor, |ledger, tx| ledger.post(tx, &entry).map(drop)).await
}

async fn edit(auditor: &Auditor, change: impl Fn(&Ledger, &mut DbTx) -> Result<()>) -> Result<()> {
    let ledger = &auditor.checker.ledger;
    ledger.common.db.transact(|tx| change(ledger, tx)).await
}

fn alter_posting(ledger: &Ledger, tx: &mut DbTx, key: (BookKey, u64), posting: usize) -> Result<()> {
    let mut segment = std::sync::Arc::unwrap_or_clone(ledger.segments.get(tx, &key)?.unwrap());
    segment.postings[posting].amount += 1;
    Ok(ledger.segments.put(tx, &key, segment)?)
}

fn holders(report: &AuditReport) -> Vec<&str> {
    report.mismatches.iter().map(|it| it.holder.as_str()).filter(|it| !it.is_empty()).collect()
}

/// Guild 1 has new postings in its second segment, and the new item 8. Guild 2 has neither.
#[simulated]
async fn incremental_audit_names_a_damaged_holder() -> testing::Result {
    type Damage = fn(&Ledger, &mut DbTx) -> Result<()>;
    let cases: [(Damage, &str); 5] = [
        (|ledger, tx| alter_posting(ledger, tx, (book(1), 1), 10), "guild:1"),
        (|ledger, tx| Ok(ledger.segments.remove(tx, &(book(1), 1))?), "guild:1"),
        (|ledger, tx| Ok(ledger.inventories.remove(tx, &book(1).0, &8).map(drop)?), "guild:1"),
        (|ledger, tx| Ok(ledger.balances.remove(tx, &book(2), &"coins".to_owned()).map(drop)?), "guild:2"),
        (|ledger, tx| Ok(ledger.books.remove(tx, &book(2)).map(drop)?), "guild:2"),
    ];
    for (damage, holder) in cases {
        let (_cluster, auditor) = start().await?;
        give(&auditor, 1).await?;
        edit(&auditor, damage).await?;
        // The second audit has no new postings, and must not forget the fault.
        for _ in 0..2 {
            let report = auditor.verify_new().await?;
            assert!(!report.is_incremental && holders(&report).first() == Some(&holder), "{report:?}");
        }
    }
    Ok(())
}

/// Release 0.1.2 adds postings without updating the date of their book.
#[simulated]
async fn incremental_audit_reads_undated_books() -> testing::Result {
    let (_cluster, auditor) = start().await?;
    give(&auditor, 1).await?;
    let undate = |ledger: &Ledger, tx: &mut DbTx| {
        for (guild, dated_number) in [(1, 21), (2, 0)] {
            let book = ledger.books.get_or_default(tx, &book(guild))?;
            book.dated_number = dated_number;
            book.dated_period = 0;
        }
        Ok(())
    };
    edit(&auditor, undate).await?;
    let report = auditor.verify_new().await?;
    assert_eq!((report.is_incremental, report.postings, report.checked_postings), (true, 8 * 42, 42));
    Ok(())
}

#[simulated]
async fn retention_keeps_a_damaged_posting_for_the_next_audit() -> testing::Result {
    let (_cluster, auditor) = start().await?;
    edit(&auditor, |ledger, tx| alter_posting(ledger, tx, (book(1), 0), 10)).await?;
    assert!(auditor.verify_new().await?.is_incremental);

    let ledger = &auditor.checker.ledger;
    let all = Retention::before(u64::MAX);
    assert!(ledger.common.db.transact(|tx| auditor.removals.start(tx, JOB_KEY, &all)).await?);
    auditor.removals.wait(JOB_KEY).await?;
    let kept: Vec<_> = ledger.segments.table().scan(.., 100).await?.into_iter().map(|(key, _)| key).collect();
    assert_eq!(kept, [(book(1), 0)]);
    assert_eq!(holders(&auditor.verify_new().await?), ["guild:1"]);
    Ok(())
}

/// The job's record is written only after the retention has removed postings of the next period.
#[simulated]
async fn audit_that_retention_overtakes_starts_again() -> testing::Result {
    let (_cluster, auditor) = start().await?;
    let db = &auditor.checker.ledger.common.db;
    let audit = db.transact(|tx| auditor.checker.begin(tx, Scope::Incremental)).await?;
    give(&auditor, 1).await?;
    db.transact(|tx| auditor.removals.start(tx, JOB_KEY, &Retention::before(u64::MAX))).await?;
    auditor.removals.wait(JOB_KEY).await?;

    assert!(db.transact(|tx| auditor.audits.start(tx, JOB_KEY, &audit)).await?);
    auditor.audits.wait(JOB_KEY).await?;
    let report = db.transact(|tx| auditor.last_report(tx)).await?.unwrap();
    // The tails of guild 1, of the other guilds and of the source.
    assert_eq!((report.mismatch_count, report.postings), (0, 10 + 6 * 5 + 8));
    Ok(())
}

#[simulated]
async fn audit_names_each_damaged_holder() -> testing::Result {
    let (_cluster, auditor) = start().await?;
    edit(&auditor, damage).await?;
    let report = auditor.run().await?;
    let mut found: Vec<_> =
        report.mismatches.iter().map(|it| format!("{}: {}", it.holder, it.problem)).collect();
    found.sort();
    let expected = [
        ": coins sums to -34 instead of 0",
        ": sword sums to -2 instead of 0",
        "guild:1: the balance is 999 coins, but the postings sum to 20",
        "guild:2: posting 4 states 3 coins, but the postings sum to 4",
        "guild:3: posting 17 follows posting 0",
        "guild:4: the inventory lists item 1, which this holder does not own",
        "guild:5: item 5 is missing from the inventory",
        "guild:5: the inventory has 0 of sword, which is not its balance",
        "guild:6: the balance is 20 coins, but the postings sum to 0",
    ];
    assert_eq!(found, expected);
    Ok(())
}
