//! Registers a provider's tables: reads the schema, merges them in, and writes it back with a
//! compare-and-swap. A crash leaves either the old or the new schema.

use std::panic::AssertUnwindSafe;
use std::sync::Arc;

use base::backoff::Exponential;
use futures_util::FutureExt;
use storage::{Backend, BackendError, StoreError, UNFINISHED};

use super::declarations::{self, Declared};
use super::groups::{self, GroupMismatch, Grouping};
use super::registration::Registration;
use super::shape::TableShape;
use super::{check, logs, stored};
use crate::error::Error;

/// A pending registration and the handle that receives its result.
#[derive(Debug)]
pub(crate) struct Waiting {
    pub subject: Subject,
    pub registration: Arc<Registration>,
}

/// The subject of a registration.
#[derive(Debug)]
pub(crate) enum Subject {
    /// If one of them is refused, none is registered.
    Tables(Vec<(TableShape, Declared)>),
    Groups(Grouping),
}

/// A summary of the registered schema.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Registered {
    /// Number of schema changes so far.
    pub revision: u64,
    pub tables: usize,
}

/// The result of one registration attempt.
enum Outcome {
    All(Registered),
    /// Lost the compare-and-swap.
    Overtaken,
    Refused(Vec<check::Refused>, Vec<GroupMismatch>),
    Unreadable(String),
}

/// Registers these together, retrying until each is accepted or rejected. `backoff` applies
/// after storage errors. `on_registered` receives the schema summary before any waiter resumes.
pub(crate) async fn register(
    backend: &dyn Backend,
    mut waiting: Vec<Waiting>,
    mut backoff: Exponential,
    on_registered: impl Fn(Registered),
    on_error: impl Fn(&BackendError),
) {
    let mut warned = false;
    while !waiting.is_empty() {
        let (mut shapes, mut groupings) = (Vec::new(), Vec::new());
        for one in &waiting {
            match &one.subject {
                Subject::Tables(tables) => shapes.extend(tables.iter().cloned()),
                Subject::Groups(grouping) => groupings.push(grouping.clone()),
            }
        }
        // A backend panic counts as a storage error.
        let looked = AssertUnwindSafe(try_register(backend, &shapes, &groupings)).catch_unwind().await;
        let panicked = |_| Err(BackendError::Storage(StoreError::Failed("the backend panicked".to_owned())));
        match looked.unwrap_or_else(panicked) {
            Ok(Outcome::All(registered)) => {
                on_registered(registered);
                return waiting.into_iter().for_each(|one| one.registration.complete(Ok(())));
            }
            Ok(Outcome::Overtaken) => {}
            Ok(Outcome::Refused(refused, mismatches)) => waiting = without(waiting, &refused, &mismatches),
            Ok(Outcome::Unreadable(why)) => {
                tracing::error!(%why, "failed to read the stored schema; its tables are unusable");
                let error = Error::Schema(format!("failed to read the stored schema: {why}"));
                return waiting.into_iter().for_each(|one| one.registration.complete(Err(error.clone())));
            }
            Err(error) => {
                on_error(&error);
                if !std::mem::replace(&mut warned, true) {
                    tracing::warn!(%error, "failed to register tables in the storage; retrying, and their records are \
                         unavailable until then");
                }
                tokio::time::sleep(backoff.next_delay().into()).await;
            }
        }
    }
}

async fn try_register(
    backend: &dyn Backend,
    mine: &[(TableShape, Declared)],
    groupings: &[Grouping],
) -> Result<Outcome, BackendError> {
    let (revision, bytes) = backend.schema().await?;
    if *bytes == *UNFINISHED {
        return Ok(Outcome::Unreadable(
            "an import is unfinished; import again, into an empty database".to_owned(),
        ));
    }
    let registered = match stored::read(&bytes) {
        Ok(registered) => registered,
        Err(why) => return Ok(Outcome::Unreadable(why)),
    };
    let (mut merged, mut refused) = (registered.clone(), Vec::new());
    let shapes: Vec<_> = mine.iter().map(|(shape, declared)| (shape, declared.language)).collect();
    match check::merge_declared(&registered, &shapes) {
        Err(all) => refused = all,
        Ok(Some(with_mine)) => merged = with_mine,
        Ok(None) => {}
    }
    refused.extend(declarations::merge(&registered, &mut merged, mine));
    let mismatches = groups::merge(&mut merged, groupings).err().unwrap_or_default();
    if !refused.is_empty() || !mismatches.is_empty() {
        return Ok(Outcome::Refused(refused, mismatches));
    }
    let tables = merged.tables.len();
    if merged == registered {
        return Ok(Outcome::All(Registered { revision, tables }));
    }
    Ok(match backend.register(revision, logs::rewrite(&bytes, &merged)?).await? {
        true => Outcome::All(Registered { revision: revision + 1, tables }),
        false => Outcome::Overtaken,
    })
}

/// Fails each rejected registration with all its errors, and returns the rest.
fn without(waiting: Vec<Waiting>, refused: &[check::Refused], mismatches: &[GroupMismatch]) -> Vec<Waiting> {
    let mut rest = Vec::new();
    for one in waiting {
        let words: Vec<_> = match &one.subject {
            Subject::Tables(tables) => {
                let is_own =
                    |refused: &&check::Refused| tables.iter().any(|(shape, _)| shape.id == refused.id);
                refused.iter().filter(is_own).map(ToString::to_string).collect()
            }
            Subject::Groups(grouping) => mismatches
                .iter()
                .filter(|mismatch| mismatch.name == grouping.name)
                .map(|m| m.why.clone())
                .collect(),
        };
        if words.is_empty() {
            rest.push(one);
            continue;
        }
        for words in &words {
            tracing::error!("{words}");
        }
        one.registration.complete(Err(Error::Schema(words.join("\n"))));
    }
    rest
}
