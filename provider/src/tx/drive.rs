//! Runs a transactional handler, with retries. Its effects are sent after the commit, and after it is durable
//! if that was requested. The reply is sent last.

use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::{Pin, pin};
use std::task::Poll;

use tables::Durability;
use tables::history::By;
use tables::tx::{Attempt, Committed, End, Options};
use wire::code;

use super::effects::Effects;
use super::once::{self, Once};
use super::{Inner, Slot, Tx};
use crate::api::cx::Cx;
use crate::gateway::commit_queue::{EncodedReply, Parking, ReplyOrder};
use crate::presence::service::Service;
use crate::shared::error::{Error, Result};
use crate::shared::metrics::HandlerIndex;
use crate::shared::overload::storage_limit::Wait;

/// How a handler is run.
pub(crate) struct RunOptions<'a, A> {
    pub protocol: &'static str,
    pub handler: HandlerIndex,
    /// The request's identity, if it is deduplicated.
    pub once: Option<Once>,
    /// The minimum durability before the reply.
    pub durability: Durability,
    /// Encodes the result that is stored for duplicate requests, or that waits in the commit queue.
    pub encode: fn(&A) -> Result<Vec<u8>>,
    /// Set for a client's request, whose effects follow the replies to its session's earlier requests.
    pub order: Option<&'a ReplyOrder>,
}

impl<A> RunOptions<'_, A> {
    /// Waits for the session's earlier replies. With `parking`, it waits in the commit queue even if there are none.
    async fn wait_in_order(&self, cx: &Cx, parking: Option<Parking>) {
        match (self.order.zip(cx.session()), parking) {
            (Some((order, _)), Some(parking)) => order.park(parking).await,
            (Some((order, session)), None) => order.wait(session).await,
            (None, _) => {}
        }
    }
}

/// The outcome of a transactional handler.
pub(crate) enum Ended<A> {
    /// The handler ran.
    Ran(Result<A>),
    /// The request is a duplicate; this is its stored reply.
    Before(Vec<u8>),
}

/// Runs `handler` until it commits or fails, each time on the original request.
pub(crate) async fn drive<A, F>(
    cx: &Cx,
    options: &RunOptions<'_, A>,
    mut handler: impl FnMut(Tx) -> Result<F>,
) -> Ended<A>
where
    F: Future<Output = Result<A>>,
{
    let common = cx.common();
    let metrics = &common.metrics;
    let Some(db) = common.db.get() else {
        return Ended::Ran(Err(Error::from(tables::Error::Stopping)));
    };
    let mut attempt = db.attempt(Options { durability: options.durability, ..Options::default() });
    loop {
        match run(cx, options, &mut attempt, &mut handler).await {
            Run::Again => {
                metrics.tx_retries.add(1);
                metrics.handler(options.handler).inspect(|handler| handler.retries.increment(1));
            }
            Run::Encoded(reply) => return Ended::Ran(Ok(reply)),
            Run::Over(ended) => {
                metrics.commits.add(u64::from(matches!(ended, Ended::Ran(Ok(_)))));
                return ended;
            }
        }
    }
}

/// The outcome of one attempt.
enum Run<A> {
    Again,
    /// It has committed, and the commit queue has the reply.
    Encoded(A),
    Over(Ended<A>),
}

/// Runs one attempt. Every request in flight holds this future, so only plain functions handle the large `Tx`.
async fn run<A, F>(
    cx: &Cx,
    options: &RunOptions<'_, A>,
    attempt: &mut Attempt,
    handler: &mut impl FnMut(Tx) -> Result<F>,
) -> Run<A>
where
    F: Future<Output = Result<A>>,
{
    let turn = cx.common().storage_wait(Wait::Records, pin!(attempt.turn())).await;
    let turn = match turn {
        Ok(turn) => turn,
        Err(error) => return given_up(cx, attempt, error),
    };
    let slot = Slot::default();
    let mut ran = match begin(cx, options, attempt, &slot, handler) {
        Begun::Running(running) => caught(running).await,
        // Unexpected: the same bytes were decoded before.
        Begun::Undecodable(error) => Ok(Err(error)),
        Begun::Before(prior) => return end_before(cx, attempt, prior).await,
    };
    let Some((tx, mut effects)) = prepare_commit(cx, options, &slot, &mut ran) else {
        let error = tables::Error::Panicked("the handler retained its Tx".into());
        return Run::Over(Ended::Ran(Err(error.into())));
    };
    let succeeded = matches!(ran, Ok(Ok(_)));
    let ended = cx.common().storage_wait(Wait::Records, pin!(attempt.end_eagerly(tx, succeeded))).await;
    drop(turn);
    match (ended, ran) {
        (None, _) => Run::Again,
        (Some(End::Failed(error)), _) => given_up(cx, attempt, error),
        // The handler's reads were consistent, so the panic is a real bug.
        (Some(End::Over(_)), Err(panic)) => {
            options.wait_in_order(cx, None).await;
            resume_unwind(panic)
        }
        (Some(End::Over(_)), Ok(Err(error))) => Run::Over(Ended::Ran(Err(error))),
        (Some(End::Over(committed)), Ok(Ok(reply))) => {
            if let Some(order) = options.order
                && park_encoded(cx, order, committed, &mut effects, &|| (options.encode)(&reply))
            {
                return Run::Encoded(reply);
            }
            match acknowledge(cx, options, attempt, committed, effects).await {
                Ok(()) => Run::Over(Ended::Ran(Ok(reply))),
                Err(error) => given_up(cx, attempt, error),
            }
        }
    }
}

/// A transaction that has only read, with the stored reply or the reason why the handler must not run.
type Prior = Box<(tables::Tx, Result<Vec<u8>>)>;

/// The start of an attempt.
enum Begun<F> {
    Running(Pin<Box<F>>),
    Undecodable(Error),
    Before(Prior),
}

fn begin<A, F>(
    cx: &Cx,
    options: &RunOptions<'_, A>,
    attempt: &mut Attempt,
    slot: &Slot,
    handler: &mut impl FnMut(Tx) -> Result<F>,
) -> Begun<F> {
    let mut tx = attempt.begin();
    if let Some(before) = prior_result(cx, options.once.as_ref(), &mut tx).transpose() {
        return Begun::Before(Box::new((tx, before)));
    }
    match handler(Tx::new(tx, cx.clone(), slot.clone())) {
        Ok(running) => Begun::Running(Box::pin(running)),
        Err(error) => Begun::Undecodable(error),
    }
}

/// Takes the transaction back from the handler and completes it. `None` if the handler has retained it.
fn prepare_commit<A>(
    cx: &Cx,
    options: &RunOptions<'_, A>,
    slot: &Slot,
    ran: &mut Result<Result<A>, Panic>,
) -> Option<(tables::Tx, Effects)> {
    let Inner { tx, effects, refusal } = slot.lock().take()?;
    let mut tx = tx?;
    if let (Some(error), Ok(Ok(_))) = (refusal, &*ran) {
        *ran = Ok(Err(error));
    }
    if options.order.is_some()
        && matches!(ran, Ok(Ok(_)))
        && cx.session().is_some_and(|it| it.conn.is_closed())
    {
        // The linkd has failed this request, and the session's next one may already have run elsewhere.
        *ran = Ok(Err(Error::framework(&code::PROVIDER_BROKEN, "the connection to the linkd has closed")));
    }
    if let (Some(once), Ok(Ok(reply))) = (&options.once, &*ran)
        && let Err(error) = (options.encode)(reply).and_then(|reply| once.record(&mut tx, reply))
    {
        // A result that cannot be stored is not committed.
        *ran = Ok(Err(error));
    }
    if effects.is_elsewhere() {
        tx.require(Durability::Sync);
    }
    tx.on_behalf_of(|| actor(cx, options.protocol));
    Some((tx, effects))
}

/// Leaves the reply and the effects to the commit queue, unless the request's future must wait itself.
fn park_encoded(
    cx: &Cx,
    order: &ReplyOrder,
    committed: Committed,
    effects: &mut Effects,
    encode: &dyn Fn() -> Result<Vec<u8>>,
) -> bool {
    let has_effects = !effects.is_empty();
    if !committed.waits || has_effects && effects.changes_provider() || !order.may_encode() {
        return false;
    }
    let Some(body) = encode().ok().filter(|body| body.len() <= EncodedReply::BYTES_MAX) else { return false };
    let pushes = has_effects.then(|| {
        let effects = std::mem::take(effects);
        let cx = cx.clone();
        Box::new(move || effects.dispatch(&cx)) as Box<dyn FnOnce() + Send>
    });
    order.park_encoded(EncodedReply { committed, body, pushes });
    true
}

/// Waits until a commit may be acknowledged, and sends its effects.
async fn acknowledge<A>(
    cx: &Cx,
    options: &RunOptions<'_, A>,
    attempt: &Attempt,
    committed: Committed,
    effects: Effects,
) -> Result<(), tables::Error> {
    let parking = if effects.changes_provider() { Parking::Blocking } else { Parking::Pipelined };
    let pending = PendingEffects { cx, committed, effects: Some(effects) };
    let in_order = options.wait_in_order(cx, committed.waits.then_some(parking));
    let written =
        cx.common().storage_wait(Wait::Commit, pin!(attempt.durable_after(committed, in_order))).await;
    match written {
        Ok(()) => pending.dispatch(),
        Err(_) => pending.forget(),
    }
    written
}

/// Returns the actor of a transaction, for the history.
fn actor(cx: &Cx, protocol: &str) -> By {
    match cx.called().and_then(|called| called.from.operator.clone()) {
        Some(handler) => By { account: String::new(), handler },
        None => By { account: cx.account().as_str().to_owned(), handler: protocol.to_owned() },
    }
}

/// Checks the session's fence, and returns the stored reply if the request is a duplicate.
fn prior_result(cx: &Cx, once: Option<&Once>, tx: &mut tables::Tx) -> Result<Option<Vec<u8>>> {
    if let Some((service, session)) = Service::find(cx.gateways()).zip(cx.session()) {
        service.fence(tx, &session.account, &session.link())?;
    }
    Ok(match once.map(|once| once.lookup(tx)).transpose()? {
        Some(once::PriorRun::Before(reply)) => Some(reply),
        Some(once::PriorRun::New) | None => None,
    })
}

/// Ends a duplicate, fenced or unverifiable request. It only read, and ending the attempt validates that read.
async fn end_before<A>(cx: &Cx, attempt: &mut Attempt, prior: Prior) -> Run<A> {
    let (tx, before) = *prior;
    let ended = cx.common().storage_wait(Wait::Records, pin!(attempt.end_eagerly(tx, before.is_ok()))).await;
    match (ended, before) {
        (None, _) => Run::Again,
        (Some(End::Failed(error)), _) => given_up(cx, attempt, error),
        (Some(End::Over(committed)), Ok(reply)) => match attempt.durable(committed).await {
            Ok(()) => Run::Over(Ended::Before(reply)),
            Err(error) => given_up(cx, attempt, error),
        },
        (Some(End::Over(_)), Err(error)) => Run::Over(Ended::Ran(Err(error))),
    }
}

/// The effects of a commit that awaits durability. They are sent even if the request is cancelled, because
/// the commit remains.
struct PendingEffects<'a> {
    cx: &'a Cx,
    committed: Committed,
    effects: Option<Effects>,
}

impl PendingEffects<'_> {
    fn dispatch(mut self) {
        if let Some(effects) = self.effects.take() {
            effects.dispatch(self.cx);
        }
    }

    fn forget(mut self) {
        self.effects = None;
    }
}

impl Drop for PendingEffects<'_> {
    fn drop(&mut self) {
        let Some(effects) = self.effects.take().filter(|effects| !effects.is_empty()) else { return };
        let (cx, committed) = (self.cx.clone(), self.committed);
        let common = cx.common().clone();
        let Some(db) = common.db.get().cloned() else { return };
        common.spawn_unboxed(async move {
            match db.durable(committed).await {
                Ok(()) => effects.dispatch(&cx),
                Err(error) => {
                    tracing::warn!(%error, "a commit was lost before it became durable; dropping its effects")
                }
            }
        });
    }
}

/// Fails the transaction and counts the cause.
fn given_up<A>(cx: &Cx, attempt: &mut Attempt, error: tables::Error) -> Run<A> {
    let metrics = &cx.common().metrics;
    match error {
        tables::Error::Conflict { .. } => metrics.conflicts.add(1),
        tables::Error::Timeout(_) => metrics.timeouts.add(1),
        _ => {}
    }
    Run::Over(Ended::Ran(Err(attempt.explain(error))))
}

type Panic = Box<dyn std::any::Any + Send>;

/// Catches a panic. The attempt's future is dropped before this returns.
fn caught<F: Future>(future: Pin<Box<F>>) -> impl Future<Output = Result<F::Output, Panic>> {
    let mut future = Some(future);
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
}
