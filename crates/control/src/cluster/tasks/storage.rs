//! The rows of tasks. A task, its new events and its entries in the lists change in one write.

use agent::protocol::Scope;
use control_store::{Error, Store, Write, ascending};
use serde::{Deserialize, Serialize};

use super::record::{Record, TaskEvent};
use crate::cluster::{CallError, ErrorKind};
use crate::now_ms;

pub(super) const TASKS: &str = "task/";
pub(super) const DEAD_LETTERS: &str = "dead/";
pub(super) const ACTIVE: &str = "active/";
const CHANGE_ATTEMPTS_MAX: u32 = 20;

/// The entry of a task in the active list and in the dead-letter list. Every change of the task rewrites it.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(super) struct Marker {
    pub scope: Scope,
    pub id: String,
    /// The automatic retries since an operator started it.
    pub retry: u32,
    pub waiting: bool,
    pub lease_ms: u64,
}

/// Returns a task's key in a list. Ids begin with their time, so the inverted digits sort the newest first.
pub(super) fn key(list: &str, scope: &Scope, id: &str) -> String {
    let invert =
        |digit: char| digit.to_digit(16).and_then(|value| char::from_digit(15 - value, 16)).unwrap_or('-');
    format!("{list}{scope}/{}", id.chars().take(64).map(invert).collect::<String>())
}

pub(super) fn events_prefix(id: &str) -> String {
    format!("event/{id}/")
}

pub(super) fn event_key(id: &str, seq: u64) -> String {
    format!("{}{}", events_prefix(id), ascending(seq))
}

/// Adds a task's events and list entries to the write of its record.
pub(super) fn with_lists(mut write: Write, record: &Record) -> Write {
    let Record { task, waiting, lease_ms, .. } = record;
    let (scope, id) = (task.scope.clone(), task.id.clone());
    let retry = (task.attempt + task.retries).saturating_sub(record.last_attempt);
    let marker = Marker { scope, id, retry, waiting: *waiting, lease_ms: *lease_ms };
    for (list, listed) in [(ACTIVE, !task.state.is_terminal()), (DEAD_LETTERS, task.dead_letter)] {
        let key = key(list, &task.scope, &task.id);
        write = if listed { write.and_put(&key, &marker) } else { write.and_delete(&key) };
    }
    record.appended.iter().fold(write, |write, event| write.and_put(&event_key(&task.id, event.seq), event))
}

pub(super) async fn load(store: &Store, scope: &Scope, id: &str) -> Result<(u64, Record), CallError> {
    let row = store.get::<Record>(&key(TASKS, scope, id)).await?;
    let missing = || CallError::new(ErrorKind::NotFound, format!("{scope} has no task {id:?}"));
    row.map(|row| (row.version, row.value)).ok_or_else(missing)
}

/// Changes a task by compare-and-set. `edit` gets the row's version, and returns whether to write. Returns the task
/// and whether it was written.
pub(super) async fn change(
    store: &Store,
    scope: &Scope,
    id: &str,
    mut edit: impl FnMut(&mut Record, u64) -> bool,
) -> Result<(Record, bool), CallError> {
    for attempt in 0..CHANGE_ATTEMPTS_MAX {
        let (version, stored) = load(store, scope, id).await?;
        let mut record = stored.clone();
        record.task.updated_ms = now_ms();
        if !edit(&mut record, version) {
            return Ok((stored, false));
        }
        if store.commit(with_lists(Write::put(&key(TASKS, scope, id), version, &record), &record)).await? {
            if record.task.dead_letter && !stored.task.dead_letter {
                metrics::counter!("linkstead_control_dead_letters_total").increment(1);
                let error = record.task.error.as_deref();
                tracing::warn!(task = id, %scope, error, "a task has failed in every attempt; retry or dismiss it");
            }
            return Ok((record, true));
        }
        tokio::time::sleep(std::time::Duration::from_millis(attempt.into())).await;
    }
    Err(CallError::new(
        ErrorKind::Busy,
        format!("failed to change task {id}: other writers kept changing it"),
    ))
}

/// Removes the tasks that ended before `before_ms`, except dead letters.
pub(in crate::cluster) async fn sweep(store: &Store, before_ms: u64) -> Result<(), Error> {
    let mut after = None;
    loop {
        let rows = store.scan::<Record>(TASKS, after.as_deref(), 100).await?;
        for row in &rows {
            let task = &row.value.task;
            if task.state.is_terminal() && !task.dead_letter && task.updated_ms < before_ms {
                let keys = (1..=task.events).map(|seq| event_key(&task.id, seq));
                store
                    .commit(
                        keys.fold(Write::delete(&row.key, row.version), |write, key| write.and_delete(&key)),
                    )
                    .await?;
            }
        }
        let Some(last) = rows.last() else { return Ok(()) };
        after = Some(last.key.clone());
    }
}

pub(super) async fn events(
    store: &Store,
    id: &str,
    after: u64,
    count: usize,
) -> Result<Vec<TaskEvent>, Error> {
    let rows = store.scan(&events_prefix(id), Some(&event_key(id, after)), count).await?;
    Ok(rows.into_iter().map(|row| row.value).collect())
}
