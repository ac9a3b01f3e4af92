//! Conditional writes inside a transaction: read the guards, update those that have the expected version, and write.
//!
//! The update decides, not the read: TiDB accepts `for update skip locked` and takes no lock.

use std::collections::BTreeMap;

use base::Epoch;
use mysql_async::prelude::Queryable;
use mysql_async::{Params, Value};

use super::super::apply::TRIES;
use super::super::driver::{Answers, Fault, within};
use super::rows::{check_fits, chunks, grants, joined, list, payload, records, typed};
use super::session::MysqlSession;
use crate::conditional::lock_order;
use crate::{Change, ConditionalWrite, FailureKind, Granted, RecordWrite};

const INSERT: &str = "into linkstead_record (tbl, `key`, epoch, seq, version, value) values";
const ROW: &str = "(?, ?, ?, ?, ?, ?)";

/// The version of each guard, by table and key.
type Versions = BTreeMap<(u32, Vec<u8>), u64>;

pub(super) async fn apply(
    session: &mut MysqlSession,
    writes: &[ConditionalWrite],
    claim: Option<Epoch>,
) -> Answers<bool> {
    for _ in 0..TRIES {
        session.begin().await?;
        match attempt(session, writes, claim).await {
            Ok(Some(applied)) => return session.commit().await.map(|()| applied),
            failed => session.roll_back(failed).await?,
        };
    }
    Err(Fault::new(FailureKind::Slow, format!("writes conflicted with other writers {TRIES} times"), false))
}

/// Returns `None` if a guard has changed since it was read. The transaction must then be rolled back.
async fn attempt(
    session: &mut MysqlSession,
    writes: &[ConditionalWrite],
    claim_epoch: Option<Epoch>,
) -> Result<Option<Vec<bool>>, Fault> {
    if let Some(epoch) = claim_epoch {
        let fence = "select below_epoch from linkstead_writer where node in ('', '*') for update";
        match typed::<u64>(within(session.timeout, session.conn.query(fence)).await?)?.pop() {
            // The row was renamed while the statement waited for it.
            None => return Ok(None),
            Some(below) if below > epoch.0 => return Ok(Some(vec![false; writes.len()])),
            Some(_) => {}
        }
    }

    let versions = lock(session, writes).await?;
    let mut expected = Vec::new();
    let (mut applied, mut changes) = (vec![false; writes.len()], Vec::new());
    for at in lock_order(writes) {
        let (write, guard) = (&writes[at], change(&writes[at].guard, writes[at].version));
        if write.expected == 0 {
            check_fits(payload(&guard), session.packet_bytes_max)?;
            let params = Params::Positional(records(&[&guard])?);
            applied[at] = session.run(&format!("insert ignore {INSERT} {ROW}"), params).await? > 0;
        } else if versions.get(&(guard.table.0, guard.key.to_vec())) == Some(&write.expected) {
            applied[at] = true;
            expected.push(Change { value: None, version: write.expected, ..guard.clone() });
            changes.push(guard);
        }
        if applied[at] {
            changes.extend(write.others.iter().map(|record| change(record, write.version)));
        }
    }
    if !claim(session, &expected).await? {
        return Ok(None);
    }
    check_fits(changes.iter().map(payload).max().unwrap_or(0), session.packet_bytes_max)?;
    let (puts, removes): (Vec<_>, Vec<_>) = changes.iter().partition(|change| change.value.is_some());
    for rows in chunks(&puts, session.packet_bytes_max) {
        let put = format!(
            "insert {INSERT} {} on duplicate key update version = values(version), value = values(value)",
            list(ROW, rows.len())
        );
        session.run(&put, Params::Positional(records(rows)?)).await?;
    }
    for rows in chunks(&removes, session.packet_bytes_max) {
        let remove = format!(
            "delete r from {} c straight_join linkstead_record r on r.tbl = c.tbl and r.`key` = c.`key`",
            joined(rows.len())
        );
        session.run(&remove, Params::Positional(grants(rows)?)).await?;
    }
    Ok(Some(applied))
}

/// Locks the existing guards and returns their versions. It skips those that another transaction has locked, so that
/// a frozen client delays no write to other guards.
async fn lock(session: &mut MysqlSession, writes: &[ConditionalWrite]) -> Result<Versions, Fault> {
    let existing = writes.iter().filter(|write| write.expected > 0);
    let guards: Vec<_> = existing.map(|write| Change { value: None, ..change(&write.guard, 0) }).collect();
    let mut versions = BTreeMap::new();
    for rows in chunks(&guards.iter().collect::<Vec<_>>(), session.packet_bytes_max) {
        let select = format!(
            "select tbl, `key`, version from linkstead_record force index (primary) where {} for update skip locked",
            vec!["tbl = ? and `key` = ?"; rows.len()].join(" or ")
        );
        let key = |row: &&Change| [Value::from(row.table.0), Value::Bytes(row.key.to_vec())];
        let found = session.conn.exec(select, Params::Positional(rows.iter().flat_map(key).collect()));
        let found: Vec<(u32, Vec<u8>, u64)> = typed(within(session.timeout, found).await?)?;
        versions.extend(found.into_iter().map(|(table, key, version)| ((table, key), version)));
    }
    Ok(versions)
}

/// Advances each guard that still has the given version, and returns whether all had it.
async fn claim(session: &mut MysqlSession, guards: &[Change]) -> Result<bool, Fault> {
    for rows in chunks(&guards.iter().collect::<Vec<_>>(), session.packet_bytes_max) {
        let update = format!(
            "update linkstead_record force index (primary) set version = version + 1 where {}",
            vec!["tbl = ? and `key` = ? and version = ?"; rows.len()].join(" or ")
        );
        let values = |row: &&Change| [row.table.0.into(), Value::Bytes(row.key.to_vec()), row.version.into()];
        let params = Params::Positional(rows.iter().flat_map(values).collect());
        if session.run(&update, params).await? != rows.len() as u64 {
            return Ok(false);
        }
    }
    Ok(true)
}

fn change(record: &RecordWrite, version: u64) -> Change {
    let RecordWrite { table, key, value } = record.clone();
    Change { table, key, granted: Granted::default(), version, value }
}
