//! Whether a batch may be made, as far as its writer goes: what every backend asks before it writes.

use base::Fence;

use super::Writer;
use super::{Applied, BackendError, Batch, Csn};

/// `below`: under which fence nobody of the batch's node writes any more. `durable`: how far its commits are durable, and
/// under which fence.
///
/// Gives whether the batch is new. Errors: [`Fenced`](BackendError::Fenced), [`Order`](BackendError::Order).
pub(super) fn judge(
    batch: &Batch,
    below: Fence,
    durable: Option<(Fence, Csn)>,
) -> Result<Applied, BackendError> {
    // A later session of the node has written: the one before is over.
    let begun = durable.map(|(fence, _)| fence).unwrap_or_default();
    let below = below.max(begun);
    if !below.admits(batch.fence) {
        return Err(BackendError::Fenced { node: batch.node.clone(), fence: batch.fence, below });
    }
    if let Some((fence, durable)) = durable.filter(|(fence, _)| *fence == batch.fence) {
        if batch.last <= durable {
            return Ok(Applied::Before);
        }
        if batch.first != Csn(durable.0 + 1) {
            let Batch { first, last, .. } = *batch;
            tracing::error!(%fence, first = first.0, durable = durable.0, "a batch out of order");
            return Err(BackendError::Order { first, last, durable });
        }
    }
    Ok(Applied::Now)
}

/// As [`judge`], by what a database knows of everybody and of the batch's node; `None`: it does not know the node.
pub(super) fn judge_writers(batch: &Batch, writers: &[Writer]) -> Result<Option<Applied>, BackendError> {
    let below = writers.iter().map(|writer| writer.below).max().unwrap_or_default();
    let own = writers.iter().find(|writer| writer.node.as_ref() == Some(&batch.node));
    let judged = judge(batch, below, own.and_then(|own| own.durable))?;
    Ok(own.map(|_| judged))
}
