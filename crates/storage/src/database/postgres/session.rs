//! Prepared queries on one PostgreSQL connection.

use std::cell::Cell;
use std::ops::{Bound, Range};
use std::rc::Rc;
use std::time::Duration;

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use store::StoreId;
use tokio_postgres::types::ToSql;
use tokio_postgres::{Client, Row, Statement};

use super::super::apply::Outcome;
use super::super::driver::{
    Answers, Fault, Session, Writer, confirmed, row_names, signed, stored, table_of, within,
};
use super::super::users::Users;
use super::apply::Prepared;
use super::{clusters, conditional};
use crate::error::FailureKind;
use crate::{BackendError, Batch, ConditionalWrite, Order, Stored, TableId};

const LOAD: &str = "select c.n, r.epoch, r.seq, r.version, r.value
    from unnest($1::bigint[], $2::bytea[]) with ordinality as c (tbl, key, n)
    join linkstead_record r on r.tbl = c.tbl and r.key = c.key";
/// Loads a single record, at half the server cost of `LOAD`.
const LOAD_ONE: &str = "select epoch, seq, version, value from linkstead_record where tbl = $1 and key = $2";
const SCAN: &str = "select key, epoch, seq, version, value from linkstead_record
    where tbl = $1 and key >= $2 and ($3 or key <> $2) order by key limit $4";
const SCAN_REVERSE: &str = "select key, epoch, seq, version, value from linkstead_record
    where tbl = $1 and key <= $2 and ($3 or key <> $2) order by key desc limit $4";
const COUNT: &str = "select count(*) from
    (select 1 from linkstead_record where tbl = $1 and key >= $2 and key < $3 limit $4) as counted";
const WRITERS: &str = "select node, below_epoch, below_session, epoch, session, csn from linkstead_writer
    where $1::text is null or node = $1 or node in ('', '*') order by node";
/// Lists the tables that have records, with one index lookup per table.
const TABLES: &str = "with recursive t as (
        (select tbl from linkstead_record order by tbl limit 1)
        union all select (select r.tbl from linkstead_record r where r.tbl > t.tbl order by r.tbl limit 1)
        from t where t.tbl is not null)
    select tbl from t where tbl is not null";
/// Waits for the node's open transaction, so its writes land before the fence is raised.
const RAISE: &str = "insert into linkstead_writer as w (node, below_epoch, below_session) values ($1, $2, $3)
    on conflict (node) do update set below_epoch = $2, below_session = $3
    where (w.below_epoch, w.below_session) < ($2, $3)";
/// Adds a new node at the global fence. Waits for a concurrent raise of that fence.
const ENSURE: &str = "insert into linkstead_writer (node, below_epoch, below_session)
    select $1, below_epoch, below_session from linkstead_writer where node in ('', '*') for share
    on conflict do nothing";
const PUT: &str = "insert into linkstead_record as r (tbl, key, epoch, seq, version, value)
    select * from unnest($1::bigint[], $2::bytea[], $3::bigint[], $4::bigint[], $5::bigint[], $6::bytea[])
    on conflict (tbl, key) do update
    set epoch = excluded.epoch, seq = excluded.seq, version = excluded.version, value = excluded.value
    where (r.epoch, r.seq) <= (excluded.epoch, excluded.seq)";
/// Changes existing records. `PUT` locks a row before it updates it, which costs a second log record.
const UPDATE: &str = "update linkstead_record r
    set epoch = c.epoch, seq = c.seq, version = c.version, value = c.value
    from unnest($1::bigint[], $2::bytea[], $3::bigint[], $4::bigint[], $5::bigint[], $6::bytea[])
        as c (tbl, key, epoch, seq, version, value)
    where r.tbl = c.tbl and r.key = c.key and (r.epoch, r.seq) <= (c.epoch, c.seq)";
const REMOVE: &str = "delete from linkstead_record r
    using unnest($1::bigint[], $2::bytea[], $3::bigint[], $4::bigint[]) as c (tbl, key, epoch, seq)
    where r.tbl = c.tbl and r.key = c.key and (r.epoch, r.seq) <= (c.epoch, c.seq)";
/// Finds a record that has a newer grant.
const NEWER: &str = "select c.tbl, c.epoch, c.seq, r.epoch, r.seq
    from unnest($1::bigint[], $2::bytea[], $3::bigint[], $4::bigint[]) as c (tbl, key, epoch, seq)
    join linkstead_record r on r.tbl = c.tbl and r.key = c.key
    where (r.epoch, r.seq) > (c.epoch, c.seq) limit 1";
/// Advances the writer's CSN if it is not fenced and the batch directly follows the previous one.
const GUARD: &str = "update linkstead_writer set epoch = $2, session = $3, csn = $5
    where node = $1 and (below_epoch, below_session) <= ($2, $3)
    and ((epoch, session) < ($2, $3) or (epoch, session) = ($2, $3) and csn = $4::bigint - 1)";
/// Follows `GUARD` in one statement. A record with a newer grant gets a null value, so that the column's
/// constraint aborts the whole statement.
const GUARDED_PUT: &str = "
    changed as (select * from unnest($6::bigint[], $7::bytea[], $8::bigint[], $9::bigint[], $10::bigint[], $11::bytea[])
        with ordinality as c (tbl, key, epoch, seq, version, value, n) where exists (select 1 from guard)),
    updated as (update linkstead_record r set epoch = c.epoch, seq = c.seq, version = c.version, value = c.value
        from changed c where c.version > 1 and r.tbl = c.tbl and r.key = c.key
        and (r.epoch, r.seq) <= (c.epoch, c.seq) returning c.n),
    inserted as (insert into linkstead_record as r (tbl, key, epoch, seq, version, value)
        select tbl, key, epoch, seq, version, value from changed where n not in (select n from updated)
        on conflict (tbl, key) do update set epoch = excluded.epoch, seq = excluded.seq, version = excluded.version,
        value = case when (r.epoch, r.seq) <= (excluded.epoch, excluded.seq) then excluded.value end returning 1)";
/// Follows `GUARDED_PUT`, and returns a row if the guard has passed. A record with a newer grant aborts the statement
/// with a division by zero. The count makes the puts lock their rows first, as in a larger batch.
const GUARDED_REMOVE: &str = "
    removed as (delete from linkstead_record r
        using unnest($12::bigint[], $13::bytea[], $14::bigint[], $15::bigint[]) as c (tbl, key, epoch, seq)
        where exists (select 1 from guard) and (select count(*) from inserted) >= 0
        and r.tbl = c.tbl and r.key = c.key returning (r.epoch, r.seq) <= (c.epoch, c.seq) as is_allowed)
    select 1 / (select coalesce(bool_and(is_allowed), true)::int from removed) from guard";
/// Writes a new row version even though no value changes, so its commit waits for the standby.
const CONFIRM: &str = "update linkstead_writer set csn = csn where node in ($1, $2)";

const VARIABLES: &str = "select 'version', version() union all select name, setting from pg_settings \
    where name in ('fsync', 'synchronous_standby_names', 'synchronous_commit')";
/// A URL may set another application name, so a connection also counts by its last statement.
const USERS: &str =
    "select distinct coalesce(host(client_addr), 'a local or hidden address') from pg_stat_activity
    where datname = current_database() and application_name <> 'linkstead-standalone'
    and (application_name = 'linkstead' or query like '%linkstead_writer%$%') limit 8";
const SCHEMA: &str = "select revision, tables from linkstead_schema";
const REGISTER: &str =
    "update linkstead_schema set revision = $1::bigint + 1, tables = $2 where revision = $1";

/// The prepared statements of a connection.
pub(super) struct Statements {
    load: Statement,
    load_one: Statement,
    scan: Statement,
    scan_reverse: Statement,
    count: Statement,
    writers: Statement,
    tables: Statement,
    schema: Statement,
    register: Statement,
    raise: Statement,
    ensure: Statement,
    pub put: Statement,
    pub update: Statement,
    pub remove: Statement,
    pub newer: Statement,
    pub guard: Statement,
    pub whole_batch: Statement,
    pub with_removals: Statement,
    pub conditional: Statement,
}

impl Statements {
    /// Prepares all statements in one pipeline.
    pub async fn prepare(client: &Client) -> Result<Self, tokio_postgres::Error> {
        let puts = format!("with guard as ({GUARD} returning 1), {GUARDED_PUT}");
        let whole_batch = format!("{puts} select 1 from guard");
        let with_removals = format!("{puts}, {GUARDED_REMOVE}");
        let batches =
            async { tokio::try_join!(client.prepare(&whole_batch), client.prepare(&with_removals)) };
        let reads = async {
            tokio::try_join!(
                client.prepare(LOAD),
                client.prepare(LOAD_ONE),
                client.prepare(SCAN),
                client.prepare(SCAN_REVERSE),
                client.prepare(COUNT),
                client.prepare(WRITERS),
                client.prepare(TABLES),
                client.prepare(SCHEMA),
                client.prepare(NEWER),
            )
        };
        let (reads, register, raise, ensure, put, update, remove, guard, batches, conditional) = tokio::try_join!(
            reads,
            client.prepare(REGISTER),
            client.prepare(RAISE),
            client.prepare(ENSURE),
            client.prepare(PUT),
            client.prepare(UPDATE),
            client.prepare(REMOVE),
            client.prepare(GUARD),
            batches,
            client.prepare(conditional::STATEMENT),
        )?;
        let (load, load_one, scan, scan_reverse, count, writers, tables, schema, newer) = reads;
        let (whole_batch, with_removals) = batches;
        Ok(Self {
            load,
            load_one,
            scan,
            scan_reverse,
            count,
            writers,
            tables,
            schema,
            register,
            raise,
            ensure,
            put,
            update,
            remove,
            newer,
            guard,
            whole_batch,
            with_removals,
            conditional,
        })
    }
}

/// A connection.
pub(in super::super) struct PostgresSession {
    pub id: StoreId,
    pub client: Client,
    pub(super) statements: Statements,
    /// Set when the server warns that it stopped waiting for its standby. It then reports the commit as
    /// successful.
    pub unreplicated: Rc<Cell<bool>>,
    pub timeout: Duration,
}

/// The parameters of one statement.
pub(super) type Params<'a> = [&'a (dyn ToSql + Sync)];

impl PostgresSession {
    pub(super) async fn rows(&self, statement: &Statement, params: &Params<'_>) -> Result<Vec<Row>, Fault> {
        within(self.timeout, self.client.query(statement, params)).await
    }

    /// Executes a statement and returns the number of affected rows.
    pub(super) async fn run(&self, statement: &Statement, params: &Params<'_>) -> Result<u64, Fault> {
        self.replicated(within(self.timeout, self.client.execute(statement, params)).await)
    }

    /// Executes several statements, by default as one implicit transaction.
    pub(super) async fn execute_batch(&self, statements: &str) -> Result<(), Fault> {
        self.replicated(within(self.timeout, self.client.batch_execute(statements)).await)
    }

    /// Fails a statement whose commit did not wait for the standby.
    pub(super) fn replicated<T>(&self, done: Result<T, Fault>) -> Result<T, Fault> {
        if self.unreplicated.take() && done.is_ok() {
            let text = "the wait for the synchronous standby was cancelled; check the standby";
            return Err(Fault::new(FailureKind::Slow, text, false));
        }
        done
    }

    /// Raises every node's fence, waiting for all open transactions. A node added concurrently starts at the
    /// new fence, because it reads the row that is locked first here.
    async fn raise_all(&self, epoch: i64, session: i64) -> Result<(), Fault> {
        let raise = format!(
            "select 1 from linkstead_writer where node in ('', '*') for update;
             update linkstead_writer set below_epoch = {epoch}, below_session = {session}
             where (below_epoch, below_session) < ({epoch}, {session})"
        );
        self.execute_batch(&raise).await
    }
}

fn record(row: &Row, at: usize) -> Result<Stored, Fault> {
    let value: &[u8] = row.try_get(at + 3)?;
    let (epoch, seq, version) = (row.try_get(at)?, row.try_get(at + 1)?, row.try_get(at + 2)?);
    Ok(stored(epoch, seq, version, Bytes::copy_from_slice(value)))
}

impl Session for PostgresSession {
    type Prepared<'a> = Prepared<'a>;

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
            let position: i64 = row.try_get(0)?;
            let position = usize::try_from(position - 1).ok().and_then(|position| found.get_mut(position));
            let nobody = || BackendError::Damaged {
                what: "the server returned a record that was not requested".to_owned(),
            };
            *position.ok_or_else(nobody)? = Some(record(&row, 1)?);
        }
        Ok(found)
    }

    fn prepare(batch: &Batch) -> Result<Prepared<'_>, BackendError> {
        Prepared::of(batch)
    }

    async fn transaction(&mut self, batch: &Batch, prepared: &Self::Prepared<'_>) -> Result<Outcome, Fault> {
        self.committed(batch, prepared).await
    }

    async fn conditional(&mut self, writes: &[ConditionalWrite], claim: Option<Epoch>) -> Answers<bool> {
        conditional::apply(self, writes, claim).await
    }

    async fn ensure(&mut self, node: &NodeId) -> Result<(), Fault> {
        self.run(&self.statements.ensure, &[&node.as_str()]).await.map(drop)
    }

    async fn raise(&mut self, node: Option<&NodeId>, below: Fence) -> Result<(), Fault> {
        let (epoch, session) = (signed(below.epoch.0)?, signed(below.session)?);
        let Some(node) = node else { return self.raise_all(epoch, session).await };
        // A new node starts at the global fence, which may be higher.
        self.ensure(node).await?;
        self.run(&self.statements.raise, &[&node.as_str(), &epoch, &session]).await.map(drop)
    }

    async fn confirm(&mut self, node: Option<&NodeId>) -> Result<(), Fault> {
        let [name, alias] = row_names(node);
        let written = within(self.timeout, self.client.execute(CONFIRM, &[&name, &alias])).await;
        confirmed(self.replicated(written)?)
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

    async fn scan(
        &mut self,
        table: TableId,
        from: Bound<&[u8]>,
        order: Order,
        count: usize,
    ) -> Answers<(Bytes, Stored)> {
        let (key, is_included) = order.start(from);
        let statement = match order {
            Order::Ascending => &self.statements.scan,
            Order::Descending => &self.statements.scan_reverse,
        };
        let table = i64::from(table.0);
        let count = i64::try_from(count).unwrap_or(i64::MAX);
        let rows = self.rows(statement, &[&table, &key, &is_included, &count]).await?;
        let of = |row: &Row| {
            let key: &[u8] = row.try_get(0)?;
            Ok((Bytes::copy_from_slice(key), record(row, 1)?))
        };
        rows.iter().map(of).collect()
    }

    async fn count(
        &mut self,
        table: TableId,
        keys: &Range<Bytes>,
        count_max: usize,
    ) -> Result<Option<usize>, Fault> {
        let count_max = i64::try_from(count_max).unwrap_or(i64::MAX);
        let params: &Params<'_> = &[&i64::from(table.0), &&keys.start[..], &&keys.end[..], &count_max];
        let row = within(self.timeout, self.client.query_one(&self.statements.count, params)).await?;
        Ok(usize::try_from(row.try_get::<_, i64>(0)?).ok())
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

    async fn register_with(
        &mut self,
        before: u64,
        schema: &Bytes,
        statements: &[String],
    ) -> Result<bool, Fault> {
        let transaction = async {
            self.execute_batch("begin").await?;
            let registered = self.register(before, schema).await?;
            if registered {
                self.execute_batch(&statements.join("; ")).await?;
            }
            self.execute_batch("commit").await.map(|()| registered)
        };
        // Closing the connection rolls back.
        transaction.await.map_err(|fault| Fault { broken: true, ..fault })
    }

    async fn format(&mut self) -> Result<i32, Fault> {
        let row =
            within(self.timeout, self.client.query_one("select format from linkstead_storage", &[])).await?;
        Ok(row.try_get(0)?)
    }

    async fn mark_as_standalone(&mut self) -> Result<(), Fault> {
        self.execute_batch("set application_name = 'linkstead-standalone'").await
    }

    async fn users(&mut self) -> Result<Users, Fault> {
        let rows = within(self.timeout, self.client.query(USERS, &[])).await?;
        let connections = rows.iter().map(|row| row.try_get(0)).collect::<Result<_, _>>()?;
        Ok(Users { connections, ..Users::default() })
    }

    async fn mark_cluster(&mut self, cluster_hash: u32) -> Result<(), Fault> {
        clusters::mark(self, cluster_hash).await
    }

    async fn other_clusters(&mut self, cluster_hash: u32) -> Answers<String> {
        clusters::others(self, cluster_hash).await
    }

    async fn variables(&mut self) -> Answers<(String, String)> {
        let rows = within(self.timeout, self.client.query(VARIABLES, &[])).await?;
        rows.iter().map(|row| Ok((row.try_get(0)?, row.try_get(1)?))).collect()
    }

    async fn tables(&mut self) -> Answers<TableId> {
        let rows = self.rows(&self.statements.tables, &[]).await?;
        let numbers: Result<Vec<i64>, _> = rows.iter().map(|row| row.try_get(0)).collect();
        Ok(numbers?.into_iter().filter_map(table_of).collect())
    }
}
