//! Queries on one MySQL connection.

use std::collections::{BTreeMap, HashMap};
use std::ops::Bound;
use std::time::Duration;

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;
use mysql_async::prelude::Queryable;
use mysql_async::{Conn, Params, Value};
use store::StoreId;

use super::super::IDLE_MAX;
use super::super::apply::{Outcome, parted};
use super::super::driver::{
    Answers, Fault, Session, Writer, confirmed, row_names, signed, stored, table_of, within,
};
use super::super::users::Users;
use super::conditional;
use super::rows::{check_fits, keys_per_load, list, padded, typed};
use crate::{BackendError, Batch, Change, ConditionalWrite, FailureKind, Order, Stored, TableId};

/// Server-side idle timeout outside a transaction, in seconds.
const QUIET_MAX_S: u32 = 28_800;

/// A row of the records of one table.
type Row = (Vec<u8>, i64, i64, i64, Vec<u8>);

/// A connection.
pub(in super::super) struct MysqlSession {
    pub id: StoreId,
    pub conn: Conn,
    /// The server's `max_allowed_packet`.
    pub packet_bytes_max: usize,
    pub timeout: Duration,
}

impl MysqlSession {
    /// Executes one or more statements in one round trip.
    pub(super) async fn execute_batch(&mut self, statements: &str) -> Result<(), Fault> {
        within(self.timeout, self.conn.query_drop(statements)).await
    }

    /// Executes a statement and returns the number of affected rows.
    pub(super) async fn run(
        &mut self,
        statement: &str,
        params: impl Into<Params> + Send,
    ) -> Result<u64, Fault> {
        within(self.timeout, self.conn.exec_drop(statement, params.into())).await?;
        Ok(self.conn.affected_rows())
    }

    /// Begins a transaction with a short idle timeout, since it may hold locks that others wait for.
    pub(super) async fn begin(&mut self) -> Result<(), Fault> {
        self.execute_batch(&format!("set session wait_timeout = {}; start transaction", IDLE_MAX.as_secs()))
            .await
    }

    pub(super) async fn commit(&mut self) -> Result<(), Fault> {
        self.execute_batch(&format!("commit; set session wait_timeout = {QUIET_MAX_S}")).await
    }

    /// Rolls back and passes `done` through.
    pub(super) async fn roll_back<T>(&mut self, done: Result<T, Fault>) -> Result<T, Fault> {
        if matches!(&done, Err(fault) if fault.broken) {
            return done;
        }
        let ended = self.execute_batch(&format!("rollback; set session wait_timeout = {QUIET_MAX_S}")).await;
        ended.map_err(|fault| Fault { broken: true, ..fault })?;
        done
    }

    /// Runs a statement in a transaction that locks the global fence row. This serializes raising the global
    /// fence with adding a node, which starts at that fence.
    async fn with_global_lock(
        &mut self,
        statement: &str,
        params: impl Into<Params> + Send,
    ) -> Result<(), Fault> {
        self.begin().await?;
        let done = async {
            let lock = "select 1 from linkstead_writer where node in ('', '*') for update";
            if typed::<i64>(within(self.timeout, self.conn.query(lock)).await?)?.is_empty() {
                // The row was renamed while this statement waited for it.
                return Err(Fault::new(
                    FailureKind::Other,
                    "the global row of linkstead_writer is missing",
                    true,
                ));
            }
            self.run(statement, params).await
        };
        match done.await {
            Ok(_) => self.commit().await,
            Err(fault) => self.roll_back(Err(fault)).await,
        }
    }

    /// Raises every node's fence, waiting for all open transactions.
    async fn raise_all(&mut self, epoch: i64, session: i64) -> Result<(), Fault> {
        let raise = "update linkstead_writer set below_epoch = ?, below_session = ?
            where (below_epoch, below_session) < (?, ?)";
        self.with_global_lock(raise, (epoch, session, epoch, session)).await
    }

    async fn load_of(&mut self, table: TableId, keys: &[&Bytes]) -> Answers<Row> {
        let count = padded(keys.len());
        let statement = format!(
            "select `key`, epoch, seq, version, value from linkstead_record where tbl = ? and `key` in ({})",
            list("?", count)
        );
        let last = keys.last().map(|key| Value::Bytes(key.to_vec())).unwrap_or(Value::NULL);
        let mut params: Vec<Value> = Vec::with_capacity(count + 1);
        params.push(table.0.into());
        params.extend(keys.iter().map(|key| Value::Bytes(key.to_vec())));
        params.resize(count + 1, last);
        typed(within(self.timeout, self.conn.exec(statement, Params::Positional(params))).await?)
    }
}

impl Session for MysqlSession {
    type Prepared<'a> = (Vec<&'a Change>, Vec<&'a Change>);

    fn id(&self) -> StoreId {
        self.id
    }

    async fn load(&mut self, keys: &[(TableId, Bytes)]) -> Answers<Option<Stored>> {
        let mut tables: BTreeMap<TableId, Vec<&Bytes>> = BTreeMap::new();
        for (table, key) in keys {
            tables.entry(*table).or_default().push(key);
        }
        let mut found = HashMap::new();
        for (table, keys) in tables {
            let longest = keys.iter().map(|key| key.len()).max().unwrap_or(0);
            for keys in keys.chunks(keys_per_load(longest, self.packet_bytes_max)) {
                for (key, epoch, seq, version, value) in self.load_of(table, keys).await? {
                    found.insert((table, Bytes::from(key)), stored(epoch, seq, version, value));
                }
            }
        }
        // A duplicate key gets a duplicate result.
        Ok(keys.iter().map(|key| found.get(key).cloned()).collect())
    }

    fn prepare(batch: &Batch) -> Result<Self::Prepared<'_>, BackendError> {
        Ok(parted(batch))
    }

    async fn transaction(
        &mut self,
        batch: &Batch,
        (puts, removes): &Self::Prepared<'_>,
    ) -> Result<Outcome, Fault> {
        self.committed(batch, puts, removes).await
    }

    async fn conditional(&mut self, writes: &[ConditionalWrite], claim: Option<Epoch>) -> Answers<bool> {
        conditional::apply(self, writes, claim).await
    }

    async fn ensure(&mut self, node: &NodeId) -> Result<(), Fault> {
        let insert = "insert ignore into linkstead_writer (node, below_epoch, below_session)
            select ?, below_epoch, below_session from linkstead_writer where node in ('', '*')";
        self.with_global_lock(insert, (node.as_str(),)).await
    }

    async fn raise(&mut self, node: Option<&NodeId>, below: Fence) -> Result<(), Fault> {
        let (epoch, session) = (signed(below.epoch.0)?, signed(below.session)?);
        let Some(node) = node else { return self.raise_all(epoch, session).await };
        self.ensure(node).await?;
        // Waits for the node's open transaction, so its writes land before the fence is raised.
        let raise = "update linkstead_writer set below_epoch = ?, below_session = ?
            where node = ? and (below_epoch, below_session) < (?, ?)";
        self.run(raise, (epoch, session, node.as_str(), epoch, session)).await?;
        Ok(())
    }

    /// An update that changes no value is not written to the binary log, so this changes one and restores it.
    async fn confirm(&mut self, node: Option<&NodeId>) -> Result<(), Fault> {
        let flip = "update linkstead_writer set csn = -1 - csn where node in (?, ?)";
        let [name, alias] = row_names(node);
        self.begin().await?;
        let flipped = async {
            self.run(flip, (name, alias)).await?;
            confirmed(self.run(flip, (name, alias)).await?)
        };
        match flipped.await {
            Ok(()) => self.commit().await,
            Err(fault) => self.roll_back(Err(fault)).await,
        }
    }

    async fn writers(&mut self, only: Option<&NodeId>) -> Answers<Writer> {
        let statement = "select node, below_epoch, below_session, epoch, session, csn from linkstead_writer
            where ? is null or node = ? or node in ('', '*') order by node";
        let only = only.map(NodeId::as_str);
        let asked = self.conn.exec(statement, (only, only));
        let rows: Vec<(Vec<u8>, i64, i64, i64, i64, i64)> = typed(within(self.timeout, asked).await?)?;
        let of = |(node, a, b, c, d, e): (Vec<u8>, i64, i64, i64, i64, i64)| {
            let text = |_| BackendError::Damaged { what: "a node name is not valid UTF-8".to_owned() };
            let node = String::from_utf8(node).map_err(text)?;
            Ok(Writer::of_row(&node, [a, b, c, d, e])?)
        };
        rows.into_iter().map(of).collect()
    }

    async fn scan(
        &mut self,
        table: TableId,
        from: Bound<&[u8]>,
        order: Order,
        count: usize,
    ) -> Answers<(Bytes, Stored)> {
        let (key, is_included) = order.start(from);
        let (beyond, direction) = if order == Order::Ascending { (">", "asc") } else { ("<", "desc") };
        let or_equal = if is_included { "=" } else { "" };
        let statement = format!(
            "select `key`, epoch, seq, version, value from linkstead_record
             where tbl = ? and `key` {beyond}{or_equal} ? order by `key` {direction} limit ?"
        );
        let count = u64::try_from(count).unwrap_or(u64::MAX);
        let asked = self.conn.exec(statement, (table.0, key, count));
        let rows: Vec<Row> = typed(within(self.timeout, asked).await?)?;
        let of = |(key, epoch, seq, version, value): Row| (key.into(), stored(epoch, seq, version, value));
        Ok(rows.into_iter().map(of).collect())
    }

    async fn schema(&mut self) -> Result<(u64, Bytes), Fault> {
        let asked = self.conn.query("select revision, tables from linkstead_schema");
        let found: Option<(u64, Vec<u8>)> = typed(within(self.timeout, asked).await?)?.pop();
        let none = || BackendError::Damaged { what: "linkstead_schema is empty".to_owned() };
        let (revision, tables) = found.ok_or_else(none)?;
        Ok((revision, tables.into()))
    }

    async fn register(&mut self, before: u64, schema: &Bytes) -> Result<bool, Fault> {
        let register = "update linkstead_schema set revision = ? + 1, tables = ? where revision = ?";
        let before = signed(before)?;
        check_fits(schema.len(), self.packet_bytes_max)?;
        Ok(self.run(register, (before, schema.as_ref(), before)).await? > 0)
    }

    async fn register_with(
        &mut self,
        before: u64,
        schema: &Bytes,
        statements: &[String],
    ) -> Result<bool, Fault> {
        self.begin().await?;
        let transaction = async {
            let registered = self.register(before, schema).await?;
            for statement in statements.iter().filter(|_| registered) {
                self.execute_batch(statement).await?;
            }
            Ok(registered)
        };
        match transaction.await {
            Ok(true) => self.commit().await.map(|()| true),
            failed => self.roll_back(failed).await,
        }
    }

    async fn format(&mut self) -> Result<i32, Fault> {
        let rows = within(self.timeout, self.conn.query("select format from linkstead_storage")).await?;
        Ok(typed(rows)?.pop().unwrap_or_default())
    }

    /// The process list shows no name of a program, but every user can see a named lock.
    async fn mark_as_standalone(&mut self) -> Result<(), Fault> {
        self.execute_batch("do get_lock(concat('linkstead-standalone-', connection_id()), 0)").await
    }

    async fn users(&mut self) -> Result<Users, Fault> {
        let list = "select concat(user, '@', host) from information_schema.processlist
            where db = database() and is_used_lock(concat('linkstead-standalone-', id)) is null limit 8";
        let connections = typed(within(self.timeout, self.conn.query(list)).await?)?;
        Ok(Users { connections, ..Users::default() })
    }

    async fn variables(&mut self) -> Answers<(String, String)> {
        let show = "show variables where variable_name in ('version', 'innodb_flush_log_at_trx_commit', \
            'rpl_semi_sync_master_enabled', 'rpl_semi_sync_source_enabled')";
        typed(within(self.timeout, self.conn.query(show)).await?)
    }

    async fn tables(&mut self) -> Answers<TableId> {
        // One index lookup per table.
        let asked = self.conn.query("select distinct tbl from linkstead_record order by tbl");
        let numbers: Vec<i64> = typed(within(self.timeout, asked).await?)?;
        Ok(numbers.into_iter().filter_map(table_of).collect())
    }
}
