//! Creates and shards the collections of a new database.

use std::time::Duration;

use mongodb::bson::{Document, doc, rawdoc};
use store::StoreId;

use super::super::driver::{FORMAT, Fault, IfEmpty, identity, within};
use super::commands::{Commands, Writes};
use super::documents::{RECORDS, STORAGE, WRITERS, binary};
use super::stalled;
use crate::{BackendError, FailureKind};

/// The sharded collections, and the field whose hash places a document.
const SHARD_KEYS: [(&str, &str); 2] = [(RECORDS, "_id"), (WRITERS, "node")];
/// Sharding involves every shard and the configuration servers.
const CREATE_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the storage id, which is written last.
pub(super) async fn open(commands: &Commands, if_empty: IfEmpty) -> Result<StoreId, Fault> {
    loop {
        if let Some(found) = commands.find_one(STORAGE, doc! { "_id": "storage" }).await? {
            return identity(found.get_binary("id")?.bytes, found.get_i32("format")?, FORMAT);
        }
        if_empty.check_creates()?;
        create_collections(commands).await?;
        let id = binary(&super::super::fresh_id()?.0.to_be_bytes());
        let mut writes = Writes::default();
        let schema = rawdoc! { "revision": 0_i64, "tables": binary(&[]) };
        writes.upsert(rawdoc! { "_id": "schema" }, rawdoc! { "$setOnInsert": schema });
        commands.write(STORAGE, &std::mem::take(&mut writes), None).await?;
        writes
            .upsert(rawdoc! { "_id": "storage" }, rawdoc! { "$setOnInsert": { "id": id, "format": FORMAT } });
        commands.write(STORAGE, &writes, None).await?;
    }
}

/// A transaction across shards cannot create a collection.
async fn create_collections(commands: &Commands) -> Result<(), Fault> {
    for (collection, field) in SHARD_KEYS {
        if !commands.is_sharded {
            let create = doc! { "create": collection, "writeConcern": { "w": "majority" } };
            within(CREATE_TIMEOUT, commands.database.run_command(create).into_future()).await?;
        } else if !is_sharded(commands, collection).await? {
            let name = format!("{}.{collection}", commands.database.name());
            let shard = doc! { "shardCollection": name, "key": { field: "hashed" } };
            let sharded = within(CREATE_TIMEOUT, commands.admin().run_command(shard).into_future()).await;
            sharded.map_err(|fault| if is_denied(&fault) { may_not_shard(commands) } else { fault })?;
        }
    }
    Ok(())
}

fn may_not_shard(commands: &Commands) -> Fault {
    let database = commands.database.name();
    let calls = SHARD_KEYS.map(|(collection, field)| {
        format!("sh.shardCollection(\"{database}.{collection}\", {{{field}: \"hashed\"}})")
    });
    let text =
        format!("the user may not shard collections; run this as an administrator: {}", calls.join("; "));
    Fault::new(FailureKind::Denied, text, true)
}

fn is_denied(fault: &Fault) -> bool {
    matches!(fault.error, BackendError::Database { trouble: FailureKind::Denied, .. })
}

/// Returns whether a command is forbidden or unknown, as opposed to an outage.
fn is_refused(fault: &Fault) -> bool {
    matches!(fault.error, BackendError::Database { trouble: FailureKind::Denied | FailureKind::Other, .. })
}

/// Counts the visible members of a replica set, without its arbiters.
async fn data_members(commands: &Commands) -> Result<usize, Fault> {
    let hello =
        within(commands.timeout, commands.database.run_command(doc! { "hello": 1 }).into_future()).await?;
    Ok(["hosts", "passives"].iter().map(|list| hello.get_array(list).map_or(0, Vec::len)).sum())
}

/// The configuration database would need a further privilege.
async fn is_sharded(commands: &Commands, collection: &str) -> Result<bool, Fault> {
    let statistics = commands.database.run_command(doc! { "collStats": collection });
    let statistics: Document = within(commands.timeout, statistics.into_future()).await?;
    Ok(statistics.get_bool("sharded").unwrap_or(false))
}

/// Returns the findings that `risks` warns about.
pub(super) async fn variables(commands: &Commands) -> Result<Vec<(String, String)>, Fault> {
    let sees_transactions = !stalled::list(commands).await.is_err_and(|fault| is_refused(&fault));
    let ends_sessions = !stalled::try_kill(commands).await.is_err_and(|fault| is_refused(&fault));
    let is_spread = !commands.is_sharded || is_sharded(commands, RECORDS).await?;
    let findings = [
        ("inprog", sees_transactions),
        ("killSessions", ends_sessions),
        ("sharded", is_spread),
        ("replicated", commands.is_sharded || data_members(commands).await? >= 3),
    ];
    Ok(findings.map(|(name, value)| (name.to_owned(), value.to_string())).into())
}
