//! Each node's document, with its fence and its last commit. Fences are raised without transactions, so a process
//! that freezes meanwhile blocks no other.
//!
//! A new node inserts its document and then reads the global fence. A global raise writes that fence and then lists
//! the documents. At least one of them therefore sees the other. A document is `ready` once it has the fence.

use base::{Epoch, Fence, NodeId};
use mongodb::bson::{RawDocument, RawDocumentBuf, doc, rawdoc};

use super::super::driver::{Answers, Fault, Writer, signed};
use super::commands::{Commands, Writes};
use super::documents::{WRITERS, read_fence, write_fence};
use super::errors::Next;
use super::stalled::unblocking;
use crate::{BackendError, Batch, Csn};

/// The name under which the fence of all nodes is stored.
const GLOBAL: &str = "";

fn id(node: &str) -> String {
    format!("writer:{node}")
}

fn selector(node: &str) -> RawDocumentBuf {
    rawdoc! { "_id": id(node), "node": node }
}

/// Adds the update that matches only if the writer is not fenced and the batch directly follows its last one.
pub(super) fn add_guard(writes: &mut Writes, batch: &Batch) -> Result<(), BackendError> {
    let node = batch.node.as_str();
    let fence = &*write_fence(batch.fence);
    let filter = rawdoc! {
        "_id": id(node),
        "node": node,
        "ready": true,
        "below": { "$lte": fence },
        "$or": [{ "fence": { "$lt": fence } }, { "fence": fence, "csn": signed(batch.first.0)? - 1 }],
    };
    writes.update(filter, rawdoc! { "$set": { "fence": fence, "csn": signed(batch.last.0)? } });
    Ok(())
}

/// Adds the update that matches only if the global fence admits a claim. Only a change makes a raise wait.
pub(super) fn add_claim_guard(writes: &mut Writes, claim: Epoch) {
    let beyond = write_fence(Fence::new(claim.next(), 0));
    let filter = rawdoc! { "_id": id(GLOBAL), "node": GLOBAL, "below": { "$lt": beyond } };
    writes.update(filter, rawdoc! { "$inc": { "guarded": 1_i64 } });
}

/// Returns how often the writers have been read, on all shards.
pub(super) async fn count_reads(commands: &Commands) -> Result<i64, Fault> {
    let collection = commands.database.collection::<RawDocumentBuf>(WRITERS);
    let mut shards =
        commands.call(collection.aggregate([doc! { "$collStats": { "latencyStats": {} } }])).await?;

    let mut reads = 0;
    while commands.call(shards.advance()).await? {
        reads += shards.current().get_document("latencyStats")?.get_document("reads")?.get_i64("ops")?;
    }
    Ok(reads)
}

/// Raises a node's fence to `below` and to the global fence.
pub(super) async fn raise_one(commands: &Commands, node: &NodeId, below: Fence) -> Result<(), Fault> {
    raise(commands, &[node.as_str()], below, false).await?;
    let writers = list(commands, Some(node)).await?;
    if writers.iter().any(|writer| writer.node.is_some()) {
        return Ok(());
    }
    raise(commands, &[node.as_str()], writers.first().map_or(below, |global| global.below), true).await
}

pub(super) async fn raise_all(commands: &Commands, below: Fence) -> Result<(), Fault> {
    raise(commands, &[GLOBAL], below, true).await?;
    let lower = doc! { "_id": { "$gt": id(GLOBAL) }, "below": { "$lt": write_fence(below) } };
    let lower = commands.find(WRITERS, lower, usize::MAX).await?;
    let nodes: Result<Vec<_>, _> = lower.iter().map(|document| document.get_str("node")).collect();
    raise(commands, &nodes?, below, false).await
}

/// Creates the documents if necessary. Returns once their open transactions have committed or aborted.
async fn raise(commands: &Commands, nodes: &[&str], below: Fence, is_ready: bool) -> Result<(), Fault> {
    let update = rawdoc! {
        "$max": { "below": write_fence(below), "ready": is_ready },
        "$setOnInsert": { "fence": write_fence(Fence::default()), "csn": 0_i64 },
    };
    let mut writes = Writes::default();
    nodes.iter().for_each(|node| writes.upsert(selector(node), update.clone()));
    let write = async || unblocking(commands, commands.write(WRITERS, &writes, None)).await;
    match write().await {
        // Another process has inserted the document at the same time.
        Err(failure) if failure.next == Next::RestartAfterConflict => write().await?,
        result => result?,
    };
    Ok(())
}

/// Lists the global fence and the nodes that are ready.
pub(super) async fn list(commands: &Commands, only: Option<&NodeId>) -> Answers<Writer> {
    let mut filter = match only.map(NodeId::as_str) {
        Some(node) => doc! { "_id": { "$in": [id(GLOBAL), id(node)] }, "node": { "$in": [GLOBAL, node] } },
        None => doc! { "_id": { "$gte": id(GLOBAL) } },
    };
    filter.insert("ready", true);
    commands.find(WRITERS, filter, usize::MAX).await?.iter().map(|document| read(document)).collect()
}

fn read(document: &RawDocument) -> Result<Writer, Fault> {
    let csn = Csn(document.get_i64("csn")?.cast_unsigned());
    let fence = read_fence(document.get_str("fence")?)?;
    Ok(Writer {
        below: read_fence(document.get_str("below")?)?,
        durable: (csn.0 > 0).then_some((fence, csn)),
        ..Writer::of_row(document.get_str("node")?, [0; 5])?
    })
}
