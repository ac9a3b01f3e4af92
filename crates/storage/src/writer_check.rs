//! The writer check that every backend runs before applying a batch: fencing and commit order.

use base::Fence;

use super::Writer;
use super::{Applied, BackendError, Batch, Csn};
use crate::LOG_TARGET;

/// Checks a batch against its node's minimum fence `below` and last durable commit `durable`. Returns whether
/// the batch is new.
///
/// # Errors
///
/// [`Fenced`](BackendError::Fenced), [`Order`](BackendError::Order).
pub(super) fn check_writer(
    batch: &Batch,
    below: Fence,
    durable: Option<(Fence, Csn)>,
) -> Result<Applied, BackendError> {
    // A write by a later session of the node fences out the earlier ones.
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
            tracing::error!(target: LOG_TARGET, %fence, first = first.0, durable = durable.0, "rejected a batch that is out of order");
            return Err(BackendError::Order { first, last, durable });
        }
    }
    Ok(Applied::Now)
}

/// Like [`check_writer`], from a database's global and per-node rows. Returns `None` if the node has no row.
pub(super) fn check_writer_rows(batch: &Batch, writers: &[Writer]) -> Result<Option<Applied>, BackendError> {
    let below = writers.iter().map(|writer| writer.below).max().unwrap_or_default();
    let own = writers.iter().find(|writer| writer.node.as_ref() == Some(&batch.node));
    let judged = check_writer(batch, below, own.and_then(|own| own.durable))?;
    Ok(own.map(|_| judged))
}
