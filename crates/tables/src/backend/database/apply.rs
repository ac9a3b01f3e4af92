//! A batch at a server: one transaction, begun again while others are in the way.

use super::driver::{Fault, Session};
use crate::backend::error::Trouble;
use crate::backend::judge::judge_writers;
use crate::backend::{Applied, BackendError, Batch, Change};

/// How often a batch is begun again when others were in the way.
const TRIES: usize = 4;

/// What came of a transaction.
pub(super) enum Made {
    Committed,
    /// Its writer may not, or not like this.
    Guarded,
    /// Somebody was granted a record since.
    Superseded(BackendError),
}

/// What is put there, and what is removed; each in the order of their keys, so that two who write the same records never wait
/// for each other in a circle.
pub(super) fn parted(batch: &Batch) -> (Vec<&Change>, Vec<&Change>) {
    let mut sorted: Vec<&Change> = batch.changes.iter().collect();
    sorted.sort_unstable_by(|a, b| (a.table, &a.key).cmp(&(b.table, &b.key)));
    sorted.into_iter().partition(|change| change.value.is_some())
}

pub(super) async fn apply<S: Session>(session: &mut S, batch: &Batch) -> Result<Applied, Fault> {
    let cut = S::cut(batch)?;
    for _ in 0..TRIES {
        match session.transaction(batch, &cut).await? {
            Made::Committed => return Ok(Applied::Now),
            Made::Superseded(error) => return Err(error.into()),
            Made::Guarded => {}
        }
        let writers = session.writers(Some(&batch.node)).await?;
        match judge_writers(batch, &writers)? {
            Some(Applied::Before) => return Ok(Applied::Before),
            // Others were quicker, or somebody has a record now who was not seen before.
            Some(Applied::Now) => {}
            None => session.ensure(&batch.node).await?,
        }
    }
    Err(Fault::trouble(Trouble::Slow, format!("others were in the way {TRIES} times"), false))
}
