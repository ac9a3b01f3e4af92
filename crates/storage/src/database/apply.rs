//! Applies a batch as one database transaction, retrying on conflict.
//!
//! A result that is only found in the database may not be durable: a server that restarts shows the commits
//! that were still waiting for its synchronous standby. Each such result is [confirmed](Session::confirm)
//! with a write before it is returned.

use base::{Epoch, Fence, NodeId};
use bytes::Bytes;

use super::driver::{Fault, Session, switch_format};
use crate::error::FailureKind;
use crate::writer_check::check_writer_rows;
use crate::{Applied, BackendError, Batch, Change, ConditionalWrite, HAS_LOGS};

/// Maximum attempts per batch.
pub(super) const TRIES: usize = 4;

/// The outcome of a database transaction.
pub(super) enum Outcome {
    Committed,
    /// The writer check failed: it is fenced or the batch is out of sequence.
    Guarded,
    /// A record has a newer grant.
    Superseded(BackendError),
}

/// Splits the changes into puts and removals, each sorted by key so that concurrent writers cannot deadlock.
pub(super) fn parted(batch: &Batch) -> (Vec<&Change>, Vec<&Change>) {
    let mut sorted: Vec<&Change> = batch.changes.iter().collect();
    sorted.sort_unstable_by(|a, b| (a.table, &a.key).cmp(&(b.table, &b.key)));
    sorted.into_iter().partition(|change| change.value.is_some())
}

pub(super) async fn apply<S: Session>(session: &mut S, batch: &Batch) -> Result<Applied, Fault> {
    let prepared = S::prepare(batch)?;
    for _ in 0..TRIES {
        match session.transaction(batch, &prepared).await? {
            Outcome::Committed => return Ok(Applied::Now),
            Outcome::Superseded(error) => return Err(error.into()),
            Outcome::Guarded => {}
        }
        let writers = session.writers(Some(&batch.node)).await?;
        match check_writer_rows(batch, &writers)? {
            Some(Applied::Before) => {
                session.confirm(Some(&batch.node)).await?;
                return Ok(Applied::Before);
            }
            // Lost a race, or a record has a new holder that was not visible before.
            Some(Applied::Now) => {}
            None => session.ensure(&batch.node).await?,
        }
    }
    Err(Fault::new(FailureKind::Slow, format!("batch conflicted with other writers {TRIES} times"), false))
}

/// Applies conditional writes. A resent write fails against its own first attempt, which the caller then finds.
pub(super) async fn conditional<S: Session>(
    session: &mut S,
    writes: &[ConditionalWrite],
    claim: Option<Epoch>,
    is_resent: bool,
) -> Result<Vec<bool>, Fault> {
    let applied = session.conditional(writes, claim).await?;
    if is_resent && applied.contains(&false) {
        session.confirm(None).await?;
    }
    Ok(applied)
}

/// Raises a fence. If it is already raised, the statement writes nothing. The confirmation also covers the
/// evicted node's last batch, which other nodes are about to read.
pub(super) async fn raise<S: Session>(
    session: &mut S,
    node: Option<&NodeId>,
    below: Fence,
) -> Result<(), Fault> {
    session.raise(node, below).await?;
    session.confirm(node).await
}

/// Reads the schema. A provider that finds its tables in it does not register them again.
pub(super) async fn schema<S: Session>(session: &mut S, confirmed: bool) -> Result<(u64, Bytes), Fault> {
    let (revision, schema) = session.schema().await?;
    if confirmed && revision > 0 {
        session.confirm(None).await?;
    }
    Ok((revision, schema))
}

/// Registers a schema. A retry after a lost response finds its own revision and writes nothing.
pub(super) async fn register<S: Session>(
    session: &mut S,
    before: u64,
    schema: &Bytes,
) -> Result<bool, Fault> {
    let has_logs = schema.ends_with(HAS_LOGS);
    let registered = if session.schema().await?.1.ends_with(HAS_LOGS) == has_logs {
        session.register(before, schema).await?
    } else {
        session.register_with(before, schema, &switch_format(has_logs)).await?
    };
    if !registered {
        session.confirm(None).await?;
    }
    Ok(registered)
}
