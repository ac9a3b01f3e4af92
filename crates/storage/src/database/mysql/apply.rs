//! Applies a batch as one transaction: check the writer, write the records unless one has a newer grant,
//! commit.

use base::{Epoch, Fence};
use mysql_async::prelude::Queryable;
use mysql_async::{Error, Params};

use super::super::apply::Outcome;
use super::super::driver::{Fault, signed, within};
use super::errors::OUT_OF_RANGE;
use super::rows::{check_fits, chunks, grants, joined, list, payload, records, typed};
use super::session::MysqlSession;
use crate::error::FailureKind;
use crate::{BackendError, Batch, Change, Granted, TableId};

/// Advances the writer's CSN if it is not fenced and the batch directly follows the previous one.
const GUARD: &str = "update linkstead_writer set epoch = ?, session = ?, csn = ?
    where node = ? and (below_epoch, below_session) <= (?, ?)
    and ((epoch, session) < (?, ?) or (epoch, session) = (?, ?) and csn = ? - 1)";

impl MysqlSession {
    /// `puts`, `removes`: see [`parted`](super::super::apply::parted).
    pub(super) async fn committed(
        &mut self,
        batch: &Batch,
        puts: &[&Change],
        removes: &[&Change],
    ) -> Result<Outcome, Fault> {
        self.begin().await?;
        match self.written(batch, puts, removes).await {
            // The commit may succeed without a response. The retried batch is then detected as already
            // applied.
            Ok(Outcome::Committed) => self.commit().await.map(|()| Outcome::Committed),
            made => self.roll_back(made).await,
        }
    }

    async fn written(
        &mut self,
        batch: &Batch,
        puts: &[&Change],
        removes: &[&Change],
    ) -> Result<Outcome, Fault> {
        if !self.guard(batch).await? {
            return Ok(Outcome::Guarded);
        }
        let largest = puts.iter().chain(removes).map(|change| payload(change)).max();
        check_fits(largest.unwrap_or(0), self.packet_bytes_max)?;
        for rows in chunks(puts, self.packet_bytes_max) {
            if !self.put(rows).await? {
                // This transaction can see the newer grant.
                let newer = self.newer(rows).await?;
                return Ok(newer.map_or(Outcome::Guarded, Outcome::Superseded));
            }
        }
        for rows in chunks(removes, self.packet_bytes_max) {
            let remove = format!(
                "delete r from linkstead_record r join {} c on r.tbl = c.tbl and r.`key` = c.`key`
                 where (r.epoch, r.seq) <= (c.epoch, c.seq)",
                joined(rows.len())
            );
            self.run(&remove, Params::Positional(grants(rows)?)).await?;
            if let Some(error) = self.newer(rows).await? {
                return Ok(Outcome::Superseded(error));
            }
        }
        Ok(Outcome::Committed)
    }

    /// Returns false if the writer is fenced or the batch is out of sequence.
    async fn guard(&mut self, batch: &Batch) -> Result<bool, Fault> {
        let Batch { fence: Fence { epoch, session }, first, last, .. } = *batch;
        let (epoch, session) = (signed(epoch.0)?, signed(session)?);
        let (first, last, node) = (signed(first.0)?, signed(last.0)?, batch.node.as_str());
        let fence = (epoch, session);
        let params: Vec<mysql_async::Value> = vec![
            fence.0.into(),
            fence.1.into(),
            last.into(),
            node.into(),
            fence.0.into(),
            fence.1.into(),
            fence.0.into(),
            fence.1.into(),
            fence.0.into(),
            fence.1.into(),
            first.into(),
        ];
        let changed = self.run(GUARD, Params::Positional(params)).await?;
        Ok(changed > 0)
    }

    /// Returns false if a record has a newer grant.
    async fn put(&mut self, rows: &[&Change]) -> Result<bool, Fault> {
        // The first assignment compares against the row's old values.
        let put = format!(
            "insert into linkstead_record (tbl, `key`, epoch, seq, version, value) values {}
             on duplicate key update
             seq = if((epoch, seq) <= (values(epoch), values(seq)), values(seq), -1),
             epoch = values(epoch), version = values(version), value = values(value)",
            list("(?, ?, ?, ?, ?, ?)", rows.len())
        );
        let params = Params::Positional(records(rows)?);
        let written = tokio::time::timeout(self.timeout, self.conn.exec_drop(put, params)).await;
        match written {
            Ok(Err(Error::Server(reported))) if reported.code == OUT_OF_RANGE => Ok(false),
            Ok(written) => Ok(written.map(|()| true)?),
            Err(_) => Err(Fault::new(FailureKind::Slow, "write timed out", true)),
        }
    }

    /// Finds a record that has a newer grant.
    async fn newer(&mut self, rows: &[&Change]) -> Result<Option<BackendError>, Fault> {
        let newer = format!(
            "select c.tbl, c.epoch, c.seq, r.epoch, r.seq from linkstead_record r
             join {} c on r.tbl = c.tbl and r.`key` = c.`key` where (r.epoch, r.seq) > (c.epoch, c.seq) limit 1",
            joined(rows.len())
        );
        let asked = self.conn.exec(newer, Params::Positional(grants(rows)?));
        let found: Option<(u32, u64, u64, u64, u64)> = typed(within(self.timeout, asked).await?)?.pop();
        Ok(found.map(|(table, epoch, seq, epoch_there, seq_there)| {
            let granted = |epoch, seq| Granted { epoch: Epoch(epoch), seq };
            let (granted, stored) = (granted(epoch, seq), granted(epoch_there, seq_there));
            BackendError::Superseded { table: TableId(table), granted, stored }
        }))
    }
}
