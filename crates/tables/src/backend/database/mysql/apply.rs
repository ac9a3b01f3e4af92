//! A batch, as one transaction: its writer is looked at, its records are written where no later grant stands, and all of it
//! is committed or nothing.

use base::{Epoch, Fence};
use mysql_async::prelude::Queryable;
use mysql_async::{Error, Params};

use super::super::apply::Made;
use super::super::driver::{Fault, signed, within};
use super::rows::{cut, grants, joined, list, records};
use super::session::My;
use super::trouble::OUT_OF_RANGE;
use crate::backend::error::Trouble;
use crate::backend::{BackendError, Batch, Change, Granted, TableId};

/// The batch's writer goes on, if it is not fenced and the batch begins where the last one ended.
const GUARD: &str = "update linkstead_writer set epoch = ?, session = ?, csn = ?
    where node = ? and (below_epoch, below_session) <= (?, ?)
    and ((epoch, session) < (?, ?) or (epoch, session) = (?, ?) and csn = ? - 1)";

impl My {
    /// `puts`, `removes`: see [`parted`](super::super::apply::parted).
    pub(super) async fn committed(
        &mut self,
        batch: &Batch,
        puts: &[&Change],
        removes: &[&Change],
    ) -> Result<Made, Fault> {
        self.begin().await?;
        match self.written(batch, puts, removes).await {
            // What is said now may be done though no answer comes: the batch is said again then, and found to be made.
            Ok(Made::Committed) => self.commit().await.map(|()| Made::Committed),
            made => self.roll_back(made).await,
        }
    }

    async fn written(&mut self, batch: &Batch, puts: &[&Change], removes: &[&Change]) -> Result<Made, Fault> {
        if !self.guard(batch).await? {
            return Ok(Made::Guarded);
        }
        for rows in cut(puts) {
            if !self.put(rows).await? {
                // Who has it now is seen by this transaction too.
                let newer = self.newer(rows).await?;
                return Ok(newer.map_or(Made::Guarded, Made::Superseded));
            }
        }
        for rows in cut(removes) {
            let remove = format!(
                "delete r from linkstead_record r join {} c on r.tbl = c.tbl and r.`key` = c.`key`
                 where (r.epoch, r.seq) <= (c.epoch, c.seq)",
                joined(rows.len())
            );
            self.run(&remove, Params::Positional(grants(rows)?)).await?;
            if let Some(error) = self.newer(rows).await? {
                return Ok(Made::Superseded(error));
            }
        }
        Ok(Made::Committed)
    }

    /// False: the writer may not, or not like this.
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

    /// False: a later grant stands at one of them.
    async fn put(&mut self, rows: &[&Change]) -> Result<bool, Fault> {
        // The first of these is judged by what stood there before.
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
            Ok(Err(Error::Server(said))) if said.code == OUT_OF_RANGE => Ok(false),
            Ok(written) => Ok(written.map(|()| true)?),
            Err(_) => Err(Fault::trouble(Trouble::Slow, "no answer to what was written", true)),
        }
    }

    /// A record that somebody was granted since.
    async fn newer(&mut self, rows: &[&Change]) -> Result<Option<BackendError>, Fault> {
        let newer = format!(
            "select c.tbl, c.epoch, c.seq, r.epoch, r.seq from linkstead_record r
             join {} c on r.tbl = c.tbl and r.`key` = c.`key` where (r.epoch, r.seq) > (c.epoch, c.seq) limit 1",
            joined(rows.len())
        );
        let asked = self.conn.exec_first(newer, Params::Positional(grants(rows)?));
        let found: Option<(u32, u64, u64, u64, u64)> = within(self.timeout, asked).await?;
        Ok(found.map(|(table, epoch, seq, epoch_there, seq_there)| {
            let granted = |epoch, seq| Granted { epoch: Epoch(epoch), seq };
            let (granted, stored) = (granted(epoch, seq), granted(epoch_there, seq_there));
            BackendError::Superseded { table: TableId(table), granted, stored }
        }))
    }
}
