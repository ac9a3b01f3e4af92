//! Applies batches and conditional writes, each call as one transaction.

use base::backoff::Exponential;
use base::{Epoch, Span};
use mongodb::ClientSession;
use mongodb::options::{ReadConcern, WriteConcern};
use tokio::time::Instant;

use super::super::apply::Outcome;
use super::super::driver::{Answers, Fault};
use super::commands::{Commands, Writes};
use super::documents::{RECORDS, WRITERS, collection_of, record_id, selector, write_record};
use super::errors::{Failure, Next};
use super::stalled::Stalled;
use super::writers;
use crate::{BackendError, Batch, Change, ConditionalWrite, Granted};

const BACKOFF: Exponential = Exponential::new(Span::millis(2), Span::millis(50));

/// The statements of a transaction, by collection.
#[derive(Default)]
pub(in crate::database) struct Statements {
    writers: Writes,
    records: Writes,
}

impl Statements {
    pub(super) fn of_batch(batch: &Batch) -> Result<Self, BackendError> {
        let mut statements = Self::default();
        writers::add_guard(&mut statements.writers, batch)?;
        batch.changes.iter().try_for_each(|change| statements.add(change))?;
        Ok(statements)
    }

    fn add(&mut self, change: &Change) -> Result<(), BackendError> {
        let writes =
            if collection_of(change.table) == WRITERS { &mut self.writers } else { &mut self.records };
        match &change.value {
            Some(value) => writes.upsert(selector(change), write_record(change, value)?),
            None => writes.delete(selector(change)),
        }
        Ok(())
    }
}

/// How the body of a transaction ends.
enum End<T> {
    Commit(T),
    Abort(T),
}

/// The writer's document is modified first, so a raise of its fence waits for this transaction.
pub(super) async fn batch(
    commands: &Commands,
    batch: &Batch,
    statements: &Statements,
) -> Result<Outcome, Fault> {
    // Log entries have one writer, and so no grant to check.
    let records = || batch.changes.iter().filter(|change| collection_of(change.table) == RECORDS);
    let ids: Vec<_> = records().map(|change| record_id(change.table, &change.key)).collect();
    run(commands, async |session| {
        if !commands.write(WRITERS, &statements.writers, Some(session)).await? {
            return Ok(End::Abort(Outcome::Guarded));
        }
        // A condition in each update would cost the server a query plan per record.
        let heads = commands.find_heads(&ids, session).await?;
        for (&Change { table, granted, .. }, id) in records().zip(&ids) {
            if let Some(stored) = heads.get(id).map(|head| head.granted).filter(|stored| *stored > granted) {
                return Ok(End::Abort(Outcome::Superseded(BackendError::Superseded {
                    table,
                    granted,
                    stored,
                })));
            }
        }
        commands.write(RECORDS, &statements.records, Some(session)).await?;
        Ok(End::Commit(Outcome::Committed))
    })
    .await
}

/// A write always changes its guard's version, so two writes with one guard conflict.
pub(super) async fn conditional(
    commands: &Commands,
    writes: &[ConditionalWrite],
    claim: Option<Epoch>,
) -> Answers<bool> {
    let ids: Vec<_> = writes.iter().map(|write| record_id(write.guard.table, &write.guard.key)).collect();
    let mut fence = Writes::default();
    if let Some(claim) = claim {
        writers::add_claim_guard(&mut fence, claim);
    }

    run(commands, async |session| {
        if !commands.write(WRITERS, &fence, Some(session)).await? {
            return Ok(End::Abort(vec![false; writes.len()]));
        }

        let heads = commands.find_heads(&ids, session).await?;
        let mut statements = Statements::default();
        let mut applied = Vec::new();
        for (write, id) in writes.iter().zip(&ids) {
            let is_expected = heads.get(id).map_or(0, |head| head.version) == write.expected;
            applied.push(is_expected);
            for record in write.records().filter(|_| is_expected).cloned() {
                let change = Change {
                    table: record.table,
                    key: record.key,
                    granted: Granted::default(),
                    version: write.version,
                    value: record.value,
                };
                statements.add(&change).map_err(Fault::from)?;
            }
        }
        commands.write(RECORDS, &statements.records, Some(session)).await?;
        Ok(End::Commit(applied))
    })
    .await
}

/// Runs a transaction, and repeats it after transient errors until the timeout.
async fn run<T>(
    commands: &Commands,
    body: impl AsyncFn(&mut ClientSession) -> Result<End<T>, Failure>,
) -> Result<T, Fault> {
    let deadline = Instant::now() + commands.timeout;
    // If it is dropped during a transaction, the driver aborts that.
    let mut session =
        commands.call(commands.database.client().start_session().causal_consistency(false)).await?;
    let mut stalled = Stalled::new();
    let mut backoff = BACKOFF;
    loop {
        let Failure { fault, next } = match attempt(commands, &mut session, &body).await {
            Ok(result) => return Ok(result),
            Err(failure) => failure,
        };
        if !matches!(next, Next::Restart | Next::RestartAfterConflict)
            || fault.broken
            || Instant::now() >= deadline
        {
            return Err(fault);
        }
        // It fails after a commit, which has ended the transaction already.
        let _ = commands.call(session.abort_transaction()).await;
        if next == Next::RestartAfterConflict {
            stalled.abort_if_due(commands).await;
        }
        tokio::time::sleep(backoff.next_delay().into()).await;
    }
}

async fn attempt<T>(
    commands: &Commands,
    session: &mut ClientSession,
    body: &impl AsyncFn(&mut ClientSession) -> Result<End<T>, Failure>,
) -> Result<T, Failure> {
    let mut durable = WriteConcern::majority();
    durable.journal = Some(true);
    // `snapshot` would read as of the router's clock, which may be behind another router's commits.
    let start = session.start_transaction().read_concern(ReadConcern::local());
    commands.call(start.write_concern(durable).max_commit_time(commands.timeout)).await?;
    match body(session).await? {
        End::Abort(result) => commands.call(session.abort_transaction()).await.map(|()| result),
        End::Commit(result) => commit(commands, session).await.map(|()| result),
    }
}

/// If the outcome stays unknown, the caller resends the write, and its guard then shows whether it was applied.
async fn commit(commands: &Commands, session: &mut ClientSession) -> Result<(), Failure> {
    let deadline = Instant::now() + commands.timeout;
    let mut backoff = BACKOFF;
    loop {
        match commands.call(session.commit_transaction()).await {
            Err(Failure { next: Next::CommitAgain, .. }) if Instant::now() < deadline => {}
            result => return result,
        }
        tokio::time::sleep(backoff.next_delay().into()).await;
    }
}
