//! The stored form of the claim: one line of text, `EPOCH FENCED TOKEN HOLDER`. A free claim has no holder.

use base::Epoch;

use crate::{Backend, BackendError, ConditionalWrite, Database, RecordWrite, TableId};

pub const TABLE: TableId = TableId(0xF000_00D0);
const KEY: &[u8] = b"claim";
const PROBE_KEY: &[u8] = b"probe";

#[derive(Debug, Clone, Default)]
pub(super) struct Record {
    pub epoch: Epoch,
    /// The storage's newest epoch before this one, if that was a holder's. A holder may end before it raises the fence.
    pub fenced: Epoch,
    /// Random, because two standbys may choose the same epoch.
    pub token: u64,
    pub holder: Option<String>,
}

impl Record {
    /// Returns the record and its version, which is 0 if the database has never been claimed.
    pub async fn read(database: &Database) -> Result<(u64, Self), BackendError> {
        let Some(stored) = database.load(TABLE, KEY).await? else { return Ok((0, Self::default())) };
        let text = String::from_utf8_lossy(&stored.value);
        let damaged = || BackendError::Damaged { what: format!("the claim {text:?}") };

        let mut words = text.splitn(4, ' ');
        let mut number = || words.next().and_then(|word| word.parse().ok()).ok_or_else(damaged);
        let epoch = Epoch(number()?);
        let fenced = Epoch(number()?);
        let token = number()?;
        Ok((stored.version, Self { epoch, fenced, token, holder: words.next().map(str::to_owned) }))
    }

    /// Returns whether the record had the version `expected`, and now has the next one.
    pub async fn write(&self, database: &Database, expected: u64) -> Result<bool, BackendError> {
        let holder = self.holder.as_ref().map_or_else(String::new, |name| format!(" {name}"));
        let text = format!("{} {} {}{holder}", self.epoch.0, self.fenced.0, self.token);

        let write =
            ConditionalWrite::new(RecordWrite::put(TABLE, KEY, text), expected, expected + 1, Vec::new());
        Ok(database.apply_conditional(vec![write]).await? == [true])
    }
}

/// Writes a row beside the claim. A database may serve reads while it blocks the holder's renewals.
pub(super) async fn probe_writes(database: &Database) -> Result<(), BackendError> {
    let version = database.load(TABLE, PROBE_KEY).await?.map_or(0, |stored| stored.version);
    let write =
        ConditionalWrite::new(RecordWrite::put(TABLE, PROBE_KEY, ""), version, version + 1, Vec::new());
    database.apply_conditional(vec![write]).await.map(drop)
}
