//! What is asked of the server on one connection, in statements that it has prepared.

use std::ops::Bound;
use std::time::Duration;

use base::{Fence, NodeId};
use bytes::Bytes;
use store::StoreId;
use tokio_postgres::types::ToSql;
use tokio_postgres::{Client, Row, Statement};

use super::super::apply::Made;
use super::super::driver::{Answers, Fault, Session, Writer, signed, stored, table_of, within};
use super::apply::Cut;
use crate::backend::{BackendError, Batch, Stored, TableId};

const LOAD: &str = "select c.n, r.epoch, r.seq, r.version, r.value
    from unnest($1::bigint[], $2::bytea[]) with ordinality as c (tbl, key, n)
    join linkstead_record r on r.tbl = c.tbl and r.key = c.key";
/// A single record, which costs the server half of that.
const LOAD_ONE: &str = "select epoch, seq, version, value from linkstead_record where tbl = $1 and key = $2";
const SCAN: &str = "select key, epoch, seq, version, value from linkstead_record
    where tbl = $1 and key >= $2 and ($3 or key <> $2) order by key limit $4";
const WRITERS: &str = "select node, below_epoch, below_session, epoch, session, csn from linkstead_writer
    where $1::text is null or node = $1 or node = '' order by node";
/// The tables that hold records, by one look at the index for each.
const TABLES: &str = "with recursive t as (
        (select tbl from linkstead_record order by tbl limit 1)
        union all select (select r.tbl from linkstead_record r where r.tbl > t.tbl order by r.tbl limit 1)
        from t where t.tbl is not null)
    select tbl from t where tbl is not null";
/// Whoever has a transaction of this node open is waited for: what he writes is there before the fence is.
const RAISE: &str = "insert into linkstead_writer as w (node, below_epoch, below_session) values ($1, $2, $3)
    on conflict (node) do update set below_epoch = $2, below_session = $3
    where (w.below_epoch, w.below_session) < ($2, $3)";
/// A node that was never seen begins where everybody stands. Who raises everybody's fence meanwhile is waited for.
const ENSURE: &str = "insert into linkstead_writer (node, below_epoch, below_session)
    select $1, below_epoch, below_session from linkstead_writer where node = '' for share
    on conflict do nothing";
const PUT: &str = "insert into linkstead_record as r (tbl, key, epoch, seq, version, value)
    select * from unnest($1::bigint[], $2::bytea[], $3::bigint[], $4::bigint[], $5::bigint[], $6::bytea[])
    on conflict (tbl, key) do update
    set epoch = excluded.epoch, seq = excluded.seq, version = excluded.version, value = excluded.value
    where (r.epoch, r.seq) <= (excluded.epoch, excluded.seq)";
const REMOVE: &str = "delete from linkstead_record r
    using unnest($1::bigint[], $2::bytea[], $3::bigint[], $4::bigint[]) as c (tbl, key, epoch, seq)
    where r.tbl = c.tbl and r.key = c.key and (r.epoch, r.seq) <= (c.epoch, c.seq)";
/// A record that somebody was granted since.
const NEWER: &str = "select c.tbl, c.epoch, c.seq, r.epoch, r.seq
    from unnest($1::bigint[], $2::bytea[], $3::bigint[], $4::bigint[]) as c (tbl, key, epoch, seq)
    join linkstead_record r on r.tbl = c.tbl and r.key = c.key
    where (r.epoch, r.seq) > (c.epoch, c.seq) limit 1";
/// The batch's writer goes on, if it is not fenced and the batch begins where the last one ended.
const GUARD: &str = "update linkstead_writer set epoch = $2, session = $3, csn = $5
    where node = $1 and (below_epoch, below_session) <= ($2, $3)
    and ((epoch, session) < ($2, $3) or (epoch, session) = ($2, $3) and csn = $4::bigint - 1)";

const SCHEMA: &str = "select revision, tables from linkstead_schema";
const REGISTER: &str =
    "update linkstead_schema set revision = $1::bigint + 1, tables = $2 where revision = $1";

/// What the server has prepared on a connection.
pub(super) struct Statements {
    load: Statement,
    load_one: Statement,
    scan: Statement,
    writers: Statement,
    tables: Statement,
    schema: Statement,
    register: Statement,
    raise: Statement,
    ensure: Statement,
    pub put: Statement,
    pub remove: Statement,
    pub newer: Statement,
    pub guard: Statement,
}

impl Statements {
    /// All in one go.
    pub async fn prepare(client: &Client) -> Result<Self, tokio_postgres::Error> {
        let (
            load,
            load_one,
            scan,
            writers,
            tables,
            schema,
            register,
            raise,
            ensure,
            put,
            remove,
            newer,
            guard,
        ) = tokio::try_join!(
            client.prepare(LOAD),
            client.prepare(LOAD_ONE),
            client.prepare(SCAN),
            client.prepare(WRITERS),
            client.prepare(TABLES),
            client.prepare(SCHEMA),
            client.prepare(REGISTER),
            client.prepare(RAISE),
            client.prepare(ENSURE),
            client.prepare(PUT),
            client.prepare(REMOVE),
            client.prepare(NEWER),
            client.prepare(GUARD),
        )?;
        Ok(Self {
            load,
            load_one,
            scan,
            writers,
            tables,
            schema,
            register,
            raise,
            ensure,
            put,
            remove,
            newer,
            guard,
        })
    }
}

/// A connection.
pub(in super::super) struct Pg {
    pub id: StoreId,
    pub client: Client,
    pub(super) statements: Statements,
    pub timeout: Duration,
}

/// The values of one statement.
pub(super) type Params<'a> = [&'a (dyn ToSql + Sync)];

impl Pg {
    pub(super) async fn rows(&self, statement: &Statement, params: &Params<'_>) -> Result<Vec<Row>, Fault> {
        within(self.timeout, self.client.query(statement, params)).await
    }

    /// How many rows it has changed.
    pub(super) async fn run(&self, statement: &Statement, params: &Params<'_>) -> Result<u64, Fault> {
        within(self.timeout, self.client.execute(statement, params)).await
    }

    /// Several statements, as one transaction if they do not say otherwise.
    pub(super) async fn say(&self, statements: &str) -> Result<(), Fault> {
        within(self.timeout, self.client.batch_execute(statements)).await
    }

    /// All that anybody has open is waited for. Whoever is new meanwhile begins where everybody stands by then: he looks at
    /// the row that is locked here first.
    async fn raise_all(&self, epoch: i64, session: i64) -> Result<(), Fault> {
        let raise = format!(
            "select 1 from linkstead_writer where node = '' for update;
             update linkstead_writer set below_epoch = {epoch}, below_session = {session}
             where (below_epoch, below_session) < ({epoch}, {session})"
        );
        self.say(&raise).await
    }
}

fn record(row: &Row, at: usize) -> Result<Stored, Fault> {
    let value: &[u8] = row.try_get(at + 3)?;
    let (epoch, seq, version) = (row.try_get(at)?, row.try_get(at + 1)?, row.try_get(at + 2)?);
    Ok(stored(epoch, seq, version, Bytes::copy_from_slice(value)))
}

impl Session for Pg {
    type Cut<'a> = Cut<'a>;

    fn id(&self) -> StoreId {
        self.id
    }

    async fn load(&mut self, keys: &[(TableId, Bytes)]) -> Answers<Option<Stored>> {
        if let [(table, key)] = keys {
            let rows = self.rows(&self.statements.load_one, &[&i64::from(table.0), &key.as_ref()]).await?;
            return Ok(vec![rows.first().map(|row| record(row, 0)).transpose()?]);
        }
        let tables: Vec<i64> = keys.iter().map(|(table, _)| i64::from(table.0)).collect();
        let bytes: Vec<&[u8]> = keys.iter().map(|(_, key)| key.as_ref()).collect();
        let mut found = vec![None; keys.len()];
        for row in self.rows(&self.statements.load, &[&tables, &bytes]).await? {
            let place: i64 = row.try_get(0)?;
            let place = usize::try_from(place - 1).ok().and_then(|place| found.get_mut(place));
            let nobody = || BackendError::Damaged { what: "a record that nobody asked for".to_owned() };
            *place.ok_or_else(nobody)? = Some(record(&row, 1)?);
        }
        Ok(found)
    }

    fn cut(batch: &Batch) -> Result<Cut<'_>, BackendError> {
        Cut::of(batch)
    }

    async fn transaction(&mut self, batch: &Batch, cut: &Self::Cut<'_>) -> Result<Made, Fault> {
        self.committed(batch, cut).await
    }

    async fn ensure(&mut self, node: &NodeId) -> Result<(), Fault> {
        self.run(&self.statements.ensure, &[&node.as_str()]).await.map(drop)
    }

    async fn raise(&mut self, node: Option<&NodeId>, below: Fence) -> Result<(), Fault> {
        let (epoch, session) = (signed(below.epoch.0)?, signed(below.session)?);
        let Some(node) = node else { return self.raise_all(epoch, session).await };
        // A node that is new begins where everybody stands, which may be higher.
        self.ensure(node).await?;
        self.run(&self.statements.raise, &[&node.as_str(), &epoch, &session]).await.map(drop)
    }

    async fn writers(&mut self, only: Option<&NodeId>) -> Answers<Writer> {
        let only = only.map(NodeId::as_str);
        let rows = self.rows(&self.statements.writers, &[&only]).await?;
        let of = |row: &Row| {
            let mut numbers = [0; 5];
            for (at, number) in numbers.iter_mut().enumerate() {
                *number = row.try_get(at + 1)?;
            }
            Ok(Writer::of_row(row.try_get(0)?, numbers)?)
        };
        rows.iter().map(of).collect()
    }

    async fn scan(&mut self, table: TableId, from: Bound<&[u8]>, count: usize) -> Answers<(Bytes, Stored)> {
        let (key, too): (&[u8], bool) = match from {
            Bound::Included(key) => (key, true),
            Bound::Excluded(key) => (key, false),
            Bound::Unbounded => (&[], true),
        };
        let (table, count) = (i64::from(table.0), i64::try_from(count).unwrap_or(i64::MAX));
        let rows = self.rows(&self.statements.scan, &[&table, &key, &too, &count]).await?;
        let of = |row: &Row| {
            let key: &[u8] = row.try_get(0)?;
            Ok((Bytes::copy_from_slice(key), record(row, 1)?))
        };
        rows.iter().map(of).collect()
    }

    async fn schema(&mut self) -> Result<(u64, Bytes), Fault> {
        let rows = self.rows(&self.statements.schema, &[]).await?;
        let none = || BackendError::Damaged { what: "linkstead_schema is empty".to_owned() };
        let row = rows.first().ok_or_else(none)?;
        let (revision, tables): (i64, &[u8]) = (row.try_get(0)?, row.try_get(1)?);
        Ok((revision.cast_unsigned(), Bytes::copy_from_slice(tables)))
    }

    async fn register(&mut self, before: u64, schema: &Bytes) -> Result<bool, Fault> {
        let (before, schema) = (signed(before)?, schema.as_ref());
        Ok(self.run(&self.statements.register, &[&before, &schema]).await? > 0)
    }

    async fn tables(&mut self) -> Answers<TableId> {
        let rows = self.rows(&self.statements.tables, &[]).await?;
        let numbers: Result<Vec<i64>, _> = rows.iter().map(|row| row.try_get(0)).collect();
        Ok(numbers?.into_iter().filter_map(table_of).collect())
    }
}
