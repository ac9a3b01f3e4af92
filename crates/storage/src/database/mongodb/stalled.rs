//! Aborts the transactions of frozen and dead processes. MongoDB keeps an idle transaction and its documents for over
//! a minute, even after its connection has closed. An abort is always safe: a live process starts again.

use std::collections::BTreeMap;
use std::time::Duration;

use mongodb::bson::spec::BinarySubtype;
use mongodb::bson::{Binary, doc};
use tokio::time::Instant;

use super::super::driver::Fault;
use super::commands::{Commands, DOCUMENTS_MAX};
use crate::LOG_TARGET;

/// Shorter waits are ordinary contention.
const FIRST_SAMPLE_AFTER: Duration = Duration::from_millis(150);
/// A transaction is stalled if no shard has worked on it for this long.
const IDLE_MAX: Duration = Duration::from_millis(500);
/// A router sends the kill to every member and waits even for those that are frozen, but only primaries matter.
const KILL_WAIT: Duration = Duration::from_millis(500);

/// The idle transactions by session id, each with its number and the time that the shards have worked on it.
type Sample = BTreeMap<Vec<u8>, [i64; 2]>;

/// Marks the transactions on one database, so that no other is aborted.
pub(super) fn app_name(database: &str) -> String {
    format!("linkstead/{database}")
}

/// The observations of one blocked write.
pub(super) struct Stalled {
    due: Instant,
    previous: Sample,
}

impl Stalled {
    pub fn new() -> Self {
        Self { due: Instant::now() + FIRST_SAMPLE_AFTER, previous: Sample::new() }
    }

    pub async fn abort_if_due(&mut self, commands: &Commands) {
        if Instant::now() < self.due {
            return;
        }
        // Without a sample the write stays blocked, and reports its own error.
        let sample = list(commands).await.unwrap_or_default();
        let unchanged = sample.iter().filter(|(id, progress)| self.previous.get(*id) == Some(progress));
        let sessions: Vec<_> = unchanged.map(|(id, _)| id.clone()).collect();
        // An empty list would mean all sessions of the user.
        if !sessions.is_empty() {
            tracing::info!(target: LOG_TARGET, count = sessions.len(), "aborting the MongoDB transactions of a stalled process, which block a write");
            // After a failure, the next sample finds them again.
            if let Err(Fault { error, .. }) = kill(commands, sessions).await {
                tracing::warn!(target: LOG_TARGET, %error, "failed to abort stalled MongoDB transactions; their records may stay blocked for over a minute; retrying");
            }
        }
        self.previous = sample;
        self.due = Instant::now() + IDLE_MAX;
    }
}

/// Ends sessions by their ids. A late reply is no failure.
async fn kill(commands: &Commands, ids: Vec<Vec<u8>>) -> Result<(), Fault> {
    let session = |bytes| doc! { "id": Binary { subtype: BinarySubtype::Uuid, bytes } };
    let sessions: Vec<_> = ids.into_iter().map(session).collect();
    let admin = commands.admin();
    let killed = tokio::time::timeout(KILL_WAIT, admin.run_command(doc! { "killSessions": sessions })).await;
    killed.ok().transpose()?;
    Ok(())
}

/// Tests whether the server accepts the command, with an id that no session has.
pub(super) async fn try_kill(commands: &Commands) -> Result<(), Fault> {
    kill(commands, vec![vec![0; 16]]).await
}

/// Runs a write outside a transaction, which waits at the server for the transaction that has its document.
pub(super) async fn unblocking<T>(commands: &Commands, write: impl Future<Output = T>) -> T {
    let aborting = async {
        let mut stalled = Stalled::new();
        loop {
            tokio::time::sleep_until(stalled.due).await;
            stalled.abort_if_due(commands).await;
        }
    };
    tokio::select! {
        biased;
        result = write => result,
        never = aborting => never,
    }
}

/// A prepared transaction is left out: it cannot be aborted, and its coordinator ends it without the client.
pub(super) async fn list(commands: &Commands) -> Result<Sample, Fault> {
    let pipeline = [
        // On a shard, the user is the router.
        doc! { "$currentOp": { "allUsers": commands.is_sharded, "idleSessions": true } },
        doc! { "$match": { "transaction.parameters.autocommit": false } },
        doc! { "$group": {
            "_id": "$lsid.id",
            "apps": { "$addToSet": "$appName" },
            "active": { "$max": "$active" },
            "prepared": { "$max": "$transaction.timePreparedMicros" },
            "number": { "$max": { "$toLong": "$transaction.parameters.txnNumber" } },
            "worked": { "$sum": { "$toLong": { "$ifNull": ["$transaction.timeActiveMicros", 0] } } },
        } },
        doc! { "$match": { "apps": app_name(commands.database.name()), "active": false, "prepared": null } },
        doc! { "$limit": DOCUMENTS_MAX as i64 },
    ];
    let admin = commands.admin();
    let mut cursor = commands.call(admin.aggregate(pipeline).max_time(commands.timeout)).await?;
    let mut sample = Sample::new();
    while commands.call(cursor.advance()).await? {
        let found = cursor.current();
        sample.insert(
            found.get_binary("_id")?.bytes.to_vec(),
            [found.get_i64("number")?, found.get_i64("worked")?],
        );
    }
    Ok(sample)
}
