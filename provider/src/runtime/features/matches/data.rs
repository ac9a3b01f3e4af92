//! Gives a match the version of the data tables that it started with, on any host.

use std::sync::{Arc, Weak};

use arena::host::{DataError, MatchData};
use publishing::Subject;

use crate::runtime::building::parts::Parts;

pub(super) type MatchDataResult = Result<Option<MatchData>, DataError>;

/// Returns the version with this hash, or else the current one. A type that `is_raw` has its rules in the version's code.
pub(super) async fn for_match(parts: &Weak<Parts>, hash: Option<&str>, is_raw: bool) -> MatchDataResult {
    let Some(subject) = tables(parts)? else { return Ok(None) };

    let loading = match hash {
        Some(hash) if is_raw => subject.version_for_code(hash),
        _ => subject.version(hash),
    };
    match loading.await {
        Ok(it) => Ok(Some(MatchData {
            hash: it.bundle.hash().to_owned(),
            bundle: it.bundle.bytes().clone(),
            loaded: it.value.clone(),
        })),
        Err(error) if error.is_permanent() => Err(DataError::Permanent(error.to_string())),
        Err(error) => Err(DataError::Temporary(error.to_string())),
    }
}

pub(super) async fn keep_for_match(parts: &Weak<Parts>, data: &MatchData) -> Result<(), DataError> {
    let Some(subject) = tables(parts)? else { return Ok(()) };
    subject.keep(&data.hash, &data.bundle).await.map_err(|error| DataError::Temporary(error.to_string()))
}

/// Returns `None` if the game has no data tables.
fn tables(parts: &Weak<Parts>) -> Result<Option<Arc<Subject>>, DataError> {
    let parts = parts.upgrade().ok_or_else(|| DataError::Temporary("the provider has stopped".to_owned()))?;
    Ok(parts.data.get().and_then(|subjects| subjects.tables().ok()).cloned())
}
