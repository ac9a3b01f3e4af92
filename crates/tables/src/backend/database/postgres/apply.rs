//! A batch, as one transaction: its writer is looked at, its records are written where no later grant stands, and all of it
//! is committed or nothing.

use base::Fence;

use super::super::apply::{Made, parted};
use super::super::driver::{Fault, signed};
use super::session::{Params, Pg};
use crate::backend::{BackendError, Batch, Change, Granted, TableId};

/// Records of one statement, and their bytes beyond the first.
const STATEMENT_RECORDS: usize = 8_192;
const STATEMENT_BYTES: usize = 8 * 1024 * 1024;

/// Who writes, as the server counts.
struct Numbers {
    epoch: i64,
    session: i64,
    first: i64,
    last: i64,
}

/// A batch as the statements take it.
pub struct Cut<'a> {
    numbers: Numbers,
    puts: Vec<Columns<'a>>,
    removes: Vec<Columns<'a>>,
}

impl<'a> Cut<'a> {
    pub fn of(batch: &'a Batch) -> Result<Self, BackendError> {
        let Batch { fence: Fence { epoch, session }, first, last, .. } = *batch;
        let (epoch, session) = (signed(epoch.0)?, signed(session)?);
        let numbers = Numbers { epoch, session, first: signed(first.0)?, last: signed(last.0)? };
        let (puts, removes) = parted(batch);
        Ok(Self { numbers, puts: Columns::of(puts)?, removes: Columns::of(removes)? })
    }
}

/// Records in columns, as one statement takes them.
#[derive(Default)]
struct Columns<'a> {
    tables: Vec<i64>,
    keys: Vec<&'a [u8]>,
    epochs: Vec<i64>,
    seqs: Vec<i64>,
    versions: Vec<i64>,
    values: Vec<&'a [u8]>,
    bytes: usize,
}

impl<'a> Columns<'a> {
    fn add(&mut self, change: &'a Change) -> Result<(), BackendError> {
        self.tables.push(i64::from(change.table.0));
        self.keys.push(&change.key);
        self.epochs.push(signed(change.granted.epoch.0)?);
        self.seqs.push(signed(change.granted.seq)?);
        self.versions.push(signed(change.version)?);
        let value = change.value.as_deref().unwrap_or_default();
        self.values.push(value);
        self.bytes += value.len();
        Ok(())
    }

    fn is_full(&self) -> bool {
        self.keys.len() >= STATEMENT_RECORDS || self.bytes >= STATEMENT_BYTES
    }

    fn of(changes: Vec<&'a Change>) -> Result<Vec<Self>, BackendError> {
        let mut all: Vec<Self> = Vec::new();
        for change in changes {
            match all.last_mut() {
                Some(last) if !last.is_full() => last.add(change)?,
                _ => {
                    let mut next = Self::default();
                    next.add(change)?;
                    all.push(next);
                }
            }
        }
        Ok(all)
    }
}

impl Pg {
    pub(super) async fn committed(&mut self, batch: &Batch, cut: &Cut<'_>) -> Result<Made, Fault> {
        let made = self.written(batch, cut).await;
        let committed = matches!(made, Ok(Made::Committed));
        if !committed && !matches!(&made, Err(fault) if fault.broken) {
            self.say("rollback").await.map_err(|fault| Fault { broken: true, ..fault })?;
        }
        made
    }

    async fn written(&self, batch: &Batch, cut: &Cut<'_>) -> Result<Made, Fault> {
        let Cut { numbers: Numbers { epoch, session, first, last }, puts, removes } = cut;
        let node = batch.node.as_str();
        // Nobody waits for the answer before the next is sent.
        let params: &Params<'_> = &[&node, epoch, session, first, last];
        let (begun, guarded) = (self.say("begin"), self.run(&self.statements.guard, params));
        let first_put = async {
            match puts.first() {
                Some(first) => self.put(first).await,
                None => Ok(true),
            }
        };
        let (begun, guarded, put) = tokio::join!(begun, guarded, first_put);
        begun?;
        if guarded? == 0 {
            return Ok(Made::Guarded);
        }
        let mut free = put?;
        for columns in puts.iter().skip(1) {
            free &= self.put(columns).await?;
        }
        for columns in removes {
            let Columns { tables, keys, epochs, seqs, .. } = columns;
            self.run(&self.statements.remove, &[tables, keys, epochs, seqs]).await?;
        }
        let looked = if free { &[][..] } else { puts };
        for columns in removes.iter().chain(looked) {
            if let Some(error) = self.newer(columns).await? {
                return Ok(Made::Superseded(error));
            }
        }
        if !free {
            // Who has it now is not known yet; all of it is looked at again.
            return Ok(Made::Guarded);
        }
        // What is said now may be done though no answer comes: the batch is said again then, and found to be made.
        self.say("commit").await?;
        Ok(Made::Committed)
    }

    /// False: a later grant stands at one of them.
    async fn put(&self, columns: &Columns<'_>) -> Result<bool, Fault> {
        let Columns { tables, keys, epochs, seqs, versions, values, .. } = columns;
        let params: &Params<'_> = &[tables, keys, epochs, seqs, versions, values];
        Ok(self.run(&self.statements.put, params).await? == keys.len() as u64)
    }

    async fn newer(&self, columns: &Columns<'_>) -> Result<Option<BackendError>, Fault> {
        let Columns { tables, keys, epochs, seqs, .. } = columns;
        let rows = self.rows(&self.statements.newer, &[tables, keys, epochs, seqs]).await?;
        let Some(row) = rows.first() else { return Ok(None) };
        let number = |at| row.try_get(at).map(i64::cast_unsigned);
        let granted = |epoch, seq| Granted { epoch: base::Epoch(epoch), seq };
        let table = TableId(u32::try_from(number(0)?).unwrap_or(u32::MAX));
        let (granted, stored) = (granted(number(1)?, number(2)?), granted(number(3)?, number(4)?));
        Ok(Some(BackendError::Superseded { table, granted, stored }))
    }
}
