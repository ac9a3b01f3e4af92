//! Recovers remote rules that are being aborted, so that their result can have the last committed state.

use std::collections::BTreeSet;
use std::time::Duration;

use bytes::Bytes;

use crate::abort::AbortCause;
use crate::shared::Shared;
use crate::simulation::Call;
use crate::state::{MatchState, first_call};
use crate::storage::journal::Journal;
use crate::storage::records::Spec;
use crate::storage::{Part, ReadError};

/// The players wait for the result meanwhile.
const TIMEOUT: Duration = Duration::from_secs(10);
/// The result is one record.
const BYTES_MAX: usize = 512 * 1024;

/// Returns `None` for a match without a log or a hook for its result, and after a failure.
pub(super) async fn export(shared: &Shared, journal: &Journal) -> Option<Bytes> {
    if !journal.head.logged || shared.hooks().is_ok_and(|hooks| hooks.result.is_none()) {
        return None;
    }

    let match_id = journal.id;
    let cause = match tokio::time::timeout(TIMEOUT, shared.read(match_id, || recover(shared, journal))).await
    {
        Ok(Ok(state)) => return Some(state),
        Ok(Err(abort)) => abort.details,
        Err(_) => format!("it timed out after {TIMEOUT:?}"),
    };
    tracing::warn!(
        match_id,
        cause,
        "failed to recover the last state of an aborted room; its result has none"
    );
    None
}

/// Returns the IDs of the external events that a match without a state has committed: the latest ones, and those in the
/// snapshot of remote rules, unless that is damaged.
pub(super) async fn externals(shared: &Shared, journal: &Journal, spec: &Spec) -> Vec<u64> {
    let mut ids = BTreeSet::from_iter(journal.head.latest_externals.iter().copied());
    if let Some(snapshot) = journal.head.snapshot.filter(|_| shared.game.remote.is_some()) {
        let bytes = shared.read(journal.id, || shared.store.snapshot(journal.id, snapshot)).await;
        if let Ok((ledger, _)) = bytes.and_then(|bytes| first_call(spec, Some(&bytes), None)) {
            ids.extend(ledger.externals.iter().map(|external| external.id));
        }
    }
    ids.into_iter().collect()
}

async fn recover(shared: &Shared, journal: &Journal) -> Result<Bytes, ReadError> {
    let Journal { id, head, .. } = journal;
    let spec = shared.store.part(*id, Part::Spec).await?;
    let instance = shared.launch_for(head).await?;
    let mut recovered =
        MatchState::recover(&shared.game, instance, (&shared.store, *id), (&spec, head), head.snapshot)
            .await?;

    let state = recovered.state.inspect(Call { export: true, ..Call::default() }).await?.state;
    if state.len() > BYTES_MAX {
        return Err(AbortCause::Limit.because(format!("it exceeds {BYTES_MAX} bytes")).into());
    }
    Ok(state.into())
}
