//! Conditional writes as one statement. It needs one round trip, and a frozen client can hold no lock.

use base::Epoch;

use super::super::driver::{Answers, signed};
use super::session::{Params, PostgresSession};
use crate::conditional::lock_order;
use crate::{ConditionalWrite, RecordWrite};

/// `n` is the position of a write in the call. A null value removes its record. `is true` makes the planner hash
/// the winners; the session has disabled hash joins. `$12` is the epoch of the writer's claim, or 0.
pub(super) const STATEMENT: &str = "with
    fence as (select 1 from linkstead_writer where $12::bigint > 0 and node in ('', '*') and below_epoch <= $12 for share),
    guard as (select * from unnest($1::bigint[], $2::bigint[], $3::bytea[], $4::bytea[], $5::bigint[], $6::bigint[])
        as g (n, tbl, key, value, version, expected) where $12 = 0 or exists (select 1 from fence)),
    updated as (update linkstead_record r set version = g.version, value = g.value from guard g
        where g.value is not null and g.expected > 0 and r.tbl = g.tbl and r.key = g.key and r.version = g.expected
        returning g.n),
    deleted as (delete from linkstead_record r using guard g
        where g.value is null and r.tbl = g.tbl and r.key = g.key and r.version = g.expected returning g.n),
    inserted as (insert into linkstead_record select tbl, key, 0, 0, version, value from guard where expected = 0
        on conflict do nothing returning tbl, key),
    won as (select n from updated union all select n from deleted
        union all select n from guard where expected = 0 and (tbl, key) = any (array(select (tbl, key) from inserted))),
    other as (select * from unnest($7::bigint[], $8::bigint[], $9::bytea[], $10::bytea[], $11::bigint[])
        as o (n, tbl, key, value, version) where (n in (select n from won)) is true),
    put as (insert into linkstead_record select tbl, key, 0, 0, version, value from other where value is not null
        on conflict (tbl, key) do update set version = excluded.version, value = excluded.value),
    removed as (delete from linkstead_record r using other o where o.value is null and r.tbl = o.tbl and r.key = o.key)
    select n from won";

/// Records as column arrays.
#[derive(Default)]
struct Columns<'a> {
    positions: Vec<i64>,
    tables: Vec<i64>,
    keys: Vec<&'a [u8]>,
    values: Vec<Option<&'a [u8]>>,
    versions: Vec<i64>,
}

impl<'a> Columns<'a> {
    fn add(&mut self, position: i64, record: &'a RecordWrite, version: i64) {
        self.positions.push(position);
        self.tables.push(i64::from(record.table.0));
        self.keys.push(&record.key);
        self.values.push(record.value.as_deref());
        self.versions.push(version);
    }

    fn params(&self) -> [&(dyn tokio_postgres::types::ToSql + Sync); 5] {
        [&self.positions, &self.tables, &self.keys, &self.values, &self.versions]
    }
}

pub(super) async fn apply(
    session: &PostgresSession,
    writes: &[ConditionalWrite],
    claim: Option<Epoch>,
) -> Answers<bool> {
    let (mut guards, mut others, mut expected) = (Columns::default(), Columns::default(), Vec::new());
    for at in lock_order(writes) {
        let (write, position) = (&writes[at], signed(at as u64)?);
        let version = signed(write.version)?;
        guards.add(position, &write.guard, version);
        expected.push(signed(write.expected)?);
        write.others.iter().for_each(|record| others.add(position, record, version));
    }
    let expected: &Params<'_> = &[&expected];
    let claim = signed(claim.unwrap_or_default().0)?;
    let claim: &Params<'_> = &[&claim];
    let params = [&guards.params()[..], expected, &others.params()[..], claim].concat();
    let mut applied = vec![false; writes.len()];
    for row in session.replicated(session.rows(&session.statements.conditional, &params).await)? {
        let position: i64 = row.try_get(0)?;
        if let Some(applied) = usize::try_from(position).ok().and_then(|at| applied.get_mut(at)) {
            *applied = true;
        }
    }
    Ok(applied)
}
