//! A private copy of a running game's storage. It reads through an ops port, and keeps all writes in memory.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine};
use bytes::Bytes;
use node::admin::{Client, FunctionCall};
use node::lock::Mutex;
use prost::Message;
use serde_json::{Value, json};
use tables::backend::{
    Answer, Applied, BackendError, Batch, FailureKind, Granted, Over, StoreId, Stored, TableId,
};
use tables::schema::stored;
use tables::{Backend, Local, Record};
use tokio::sync::watch;

use super::source::{About, Load, Row, Rows, Scan};

const TIMEOUT: Duration = Duration::from_secs(30);

pub(crate) struct StorageCopy {
    client: Client,
    local: Local,
    written: Mutex<BTreeSet<(TableId, Bytes)>>,
    /// The first failure of a read. The records would retry it without end.
    pub failure: watch::Sender<Option<String>>,
}

impl std::fmt::Debug for StorageCopy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("StorageCopy")
    }
}

impl StorageCopy {
    /// Also returns the description of the running build.
    pub async fn open(client: Client) -> Result<(Self, About), String> {
        let local = Local::memory(StoreId(1)).map_err(|error| error.to_string())?.with_exclusive(true);
        let copy = Self { client, local, written: Mutex::default(), failure: watch::Sender::default() };
        let about: About = copy.call("rehearsal.about", json!({})).await.map_err(|why| {
            format!("failed to read the running game, which may have a release of Linkstead without this check: {why}")
        })?;

        // Without its list of commit logs, which belong to the running providers.
        let schema = stored::write(&stored::read(&about.schema)?);
        copy.local.register(0, schema).await.map_err(|error| error.to_string())?;
        Ok((copy, about))
    }

    async fn call<M: Message + Default>(&self, function: &str, arguments: Value) -> Result<M, String> {
        let call = FunctionCall::builtin(function, &arguments, TIMEOUT);
        let reply = self.client.clone().call_for_value(call).await.map_err(|error| error.to_string())?;
        let base64 = reply.map_err(|failure| failure.text)?;

        let bytes = BASE64_STANDARD
            .decode(base64.as_str().ok_or("its reply is not a text")?)
            .map_err(|error| error.to_string())?;
        M::decode(&bytes[..]).map_err(|error| error.to_string())
    }

    async fn rows(&self, function: &str, arguments: Value) -> Result<Vec<(Bytes, Stored)>, BackendError> {
        let Rows { rows } = self.call(function, arguments).await.map_err(|text| {
            self.failure.send_replace(Some(text.clone()));
            BackendError::Database { trouble: FailureKind::Away, text }
        })?;

        // The grants of the running cluster would be newer than those of this copy.
        let stored =
            |Row { key, version, value }| (key, Stored { granted: Granted::default(), version, value });
        Ok(rows.into_iter().map(stored).collect())
    }

    async fn pages(
        &self,
        function: &str,
        table: TableId,
        from: Bound<&[u8]>,
        count: usize,
    ) -> Result<Vec<(Bytes, Stored)>, BackendError> {
        let is_excluded = matches!(from, Bound::Excluded(_));
        let mut scan = Scan { table: table.0, key: None, is_excluded, count: 0 };
        if let Bound::Included(key) | Bound::Excluded(key) = from {
            scan.key = Some(key.to_vec());
        }

        // The running game delivers its outboxes itself.
        let mut all = Vec::new();
        while all.len() < count && table != tables::outbox::Entry::ID {
            scan.count = u32::try_from(count - all.len()).unwrap_or(u32::MAX);
            let page = self.rows(function, json!(scan)).await?;
            let Some((last, _)) = page.last() else { break };
            scan.key = Some(last.to_vec());
            scan.is_excluded = true;
            all.extend(page);
        }
        Ok(all)
    }
}

/// A scan does not see the writes.
impl Over for StorageCopy {
    fn over(&self) -> &dyn Backend {
        &self.local
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        if self.written.lock().contains(&(table, Bytes::copy_from_slice(key))) {
            return self.local.load(table, key);
        }

        let load = json!(Load { table: table.0, key: key.to_vec() });
        Box::pin(async move { Ok(self.rows("rehearsal.load", load).await?.pop().map(|(_, stored)| stored)) })
    }

    fn apply(&self, batch: Batch) -> Answer<'_, Applied> {
        self.written.lock().extend(batch.changes.iter().map(|change| (change.table, change.key.clone())));
        self.local.apply(batch)
    }

    fn apply_in_background(&self, batch: Batch) -> Answer<'_, Applied> {
        Over::apply(self, batch)
    }

    fn scan<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        let is_log = table == tables::backend::COMMIT_LOG_TABLE;
        if is_log {
            self.local.scan(table, from, count)
        } else {
            Box::pin(self.pages("rehearsal.scan", table, from, count))
        }
    }

    fn scan_reverse<'a>(
        &'a self,
        table: TableId,
        from: Bound<&'a [u8]>,
        count: usize,
    ) -> Answer<'a, Vec<(Bytes, Stored)>> {
        Box::pin(self.pages("rehearsal.scan_reverse", table, from, count))
    }
}
