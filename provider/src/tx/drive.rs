//! Runs a handler that is a transaction until it is done: what it says leaves after the commit, and after it is durable if
//! that was asked for; the reply is last.

use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::Poll;

use parking_lot::Mutex;
use tables::Durability;
use tables::history::By;
use tables::tx::{Attempt, Committed, End, Options};

use super::effects::Effects;
use super::once::{self, Once};
use super::{Inner, Slot, Tx};
use crate::api::cx::Cx;
use crate::shared::error::{Error, Result};

/// How a handler is run.
pub(crate) struct Way<A> {
    pub protocol: &'static str,
    /// Set if it is done once: which request it is.
    pub once: Option<Once>,
    /// Its answer waits at least for this.
    pub durability: Durability,
    /// Its result, as it is kept for a request that comes again.
    pub encode: fn(&A) -> Result<Vec<u8>>,
}

/// The end of a handler that is a transaction.
pub(crate) enum Ended<A> {
    /// It has run, here and now.
    Ran(Result<A>),
    /// It had run before, and this was its reply, as bytes.
    Before(Vec<u8>),
}

/// Runs `handler` until it is done: each time on the request as it came.
pub(crate) async fn drive<A, F>(cx: &Cx, way: &Way<A>, mut handler: impl FnMut(Tx) -> Result<F>) -> Ended<A>
where
    F: Future<Output = Result<A>>,
{
    let common = cx.common();
    let meters = &common.meters;
    let Some(db) = common.db.get() else {
        return Ended::Ran(Err(Error::from(tables::Error::Stopping)));
    };
    let mut attempt = db.attempt(Options { durability: way.durability, ..Options::default() });
    loop {
        match run(cx, way, &mut attempt, &mut handler).await {
            Run::Again => meters.runs_again.add(1),
            Run::Over(ended) => {
                meters.commits.add(u64::from(matches!(ended, Ended::Ran(Ok(_)))));
                return ended;
            }
        }
    }
}

/// What a run came to.
enum Run<A> {
    Again,
    Over(Ended<A>),
}

async fn run<A, F>(
    cx: &Cx,
    way: &Way<A>,
    attempt: &mut Attempt,
    handler: &mut impl FnMut(Tx) -> Result<F>,
) -> Run<A>
where
    F: Future<Output = Result<A>>,
{
    let once = way.once.as_ref();
    let failed = |error: tables::Error| given_up(cx, error);
    let turn = match attempt.turn().await {
        Ok(turn) => turn,
        Err(error) => return failed(error),
    };
    let mut tx = attempt.begin();
    let before = match once.map(|once| once.look(&mut tx)) {
        Some(Ok(once::Seen::Before(reply))) => Some(Ok(reply)),
        Some(Err(error)) => Some(Err(error)),
        Some(Ok(once::Seen::New)) | None => None,
    };
    if let Some(before) = before {
        return end_before(cx, attempt, tx, before).await;
    }
    let slot = Slot::default();
    let mut ran = match handler(Tx::new(tx, cx.clone(), slot.clone())) {
        Ok(running) => caught(running).await,
        // It was read before, from the same bytes.
        Err(error) => Ok(Err(error)),
    };
    let Some(Inner { tx: Some(mut tx), effects }) = take(&slot) else {
        return Run::Over(Ended::Ran(Err(Error::from(tables::Error::Panicked("it has kept its Tx".into())))));
    };
    if let (Some(once), Ok(Ok(reply))) = (once, &ran)
        && let Err(error) = (way.encode)(reply).and_then(|reply| once.record(&mut tx, reply))
    {
        // What can't be kept is not done.
        ran = Ok(Err(error));
    }
    if effects.is_elsewhere() {
        tx.require(Durability::Sync);
    }
    tx.on_behalf_of(|| By { account: cx.account().as_str().to_owned(), handler: way.protocol.to_owned() });
    let ended = attempt.end(tx, matches!(ran, Ok(Ok(_)))).await;
    drop(turn);
    match (ended, ran) {
        (None, _) => Run::Again,
        (Some(End::Failed(error)), _) => failed(error),
        // What it had read was true: the panic is its own.
        (Some(End::Over(_)), Err(panic)) => resume_unwind(panic),
        (Some(End::Over(_)), Ok(Err(error))) => Run::Over(Ended::Ran(Err(error))),
        (Some(End::Over(committed)), Ok(Ok(reply))) => {
            let leaving = Leaving { cx, committed, effects: Some(effects) };
            match attempt.durable(committed).await {
                Ok(()) => {
                    leaving.leave();
                    Run::Over(Ended::Ran(Ok(reply)))
                }
                Err(error) => {
                    leaving.forget();
                    failed(error)
                }
            }
        }
    }
}

/// It was done before, or can't be judged. Reading was all, and whether it is true is for the end to say.
async fn end_before<A>(cx: &Cx, attempt: &mut Attempt, tx: tables::Tx, before: Result<Vec<u8>>) -> Run<A> {
    match (attempt.end(tx, before.is_ok()).await, before) {
        (None, _) => Run::Again,
        (Some(End::Failed(error)), _) => given_up(cx, error),
        (Some(End::Over(committed)), Ok(reply)) => match attempt.durable(committed).await {
            Ok(()) => Run::Over(Ended::Before(reply)),
            Err(error) => given_up(cx, error),
        },
        (Some(End::Over(_)), Err(error)) => Run::Over(Ended::Ran(Err(error))),
    }
}

/// What a commit says, until it may leave. It leaves also when nobody waits for the answer any more: the commit stands.
struct Leaving<'a> {
    cx: &'a Cx,
    committed: Committed,
    effects: Option<Effects>,
}

impl Leaving<'_> {
    fn leave(mut self) {
        if let Some(effects) = self.effects.take() {
            effects.leave(self.cx);
        }
    }

    fn forget(mut self) {
        self.effects = None;
    }
}

impl Drop for Leaving<'_> {
    fn drop(&mut self) {
        let Some(effects) = self.effects.take().filter(|effects| !effects.is_empty()) else { return };
        let (cx, committed) = (self.cx.clone(), self.committed);
        let common = cx.common().clone();
        let Some(db) = common.db.get().cloned() else { return };
        common.spawn(async move {
            match db.durable(committed).await {
                Ok(()) => effects.leave(&cx),
                Err(error) => {
                    tracing::warn!(%error, "a commit was lost, and what it would have said with it")
                }
            }
        });
    }
}

/// It can't be committed, and who watches the metrics sees for which reasons that is.
fn given_up<A>(cx: &Cx, error: tables::Error) -> Run<A> {
    let meters = &cx.common().meters;
    match error {
        tables::Error::Conflict { .. } => meters.conflicts.add(1),
        tables::Error::Timeout(_) => meters.timeouts.add(1),
        _ => {}
    }
    Run::Over(Ended::Ran(Err(error.into())))
}

fn take(slot: &Arc<Mutex<Option<Inner>>>) -> Option<Inner> {
    slot.lock().take()
}

type Panic = Box<dyn std::any::Any + Send>;

/// A panic as a value. Everything of the run is dropped by then.
async fn caught<F: Future>(future: F) -> Result<F::Output, Panic> {
    let mut future = Some(Box::pin(future));
    std::future::poll_fn(move |cx| {
        let Some(running) = future.as_mut() else { return Poll::Pending };
        let running: Pin<&mut F> = running.as_mut();
        let polled = catch_unwind(AssertUnwindSafe(|| running.poll(cx)));
        match polled {
            Ok(Poll::Pending) => Poll::Pending,
            Ok(Poll::Ready(output)) => {
                future = None;
                Poll::Ready(Ok(output))
            }
            Err(panic) => {
                future = None;
                Poll::Ready(Err(panic))
            }
        }
    })
    .await
}
