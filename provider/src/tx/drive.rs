//! Runs a transactional handler, with retries. Its effects are sent after the commit, and after it is durable
//! if that was requested. The reply is sent last.
//!
//! Handlers arrive as trait objects and encode their own replies, so that no game compiles this again.

use std::future::{Future, poll_fn};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::task::Poll;

use futures_util::TryFutureExt;
use node::lock::Mutex;
use node::task::Boxed;
use tables::Durability;
use tables::history::By;
use tables::tx::{Attempt, Committed, End, Options, Queued};
use wire::code;

use super::effects::Effects;
use super::once::{self, Once};
use super::{Inner, Slot, Tx};
use crate::api::cx::Cx;
use crate::gateway::commit_queue::{EncodedReply, Parking, ReplyOrder};
use crate::presence::service::Service;
use crate::shared::error::{Cause, Error, Result};
use crate::shared::metrics::HandlerIndex;
use crate::shared::overload::storage_limit::Wait;

/// One attempt of a handler. By default it yields the encoded reply.
pub(crate) type Running<T = Vec<u8>> = Boxed<'static, Result<T>>;

/// Starts an attempt on the original request. Fails if that cannot be decoded.
pub(crate) type Handler<'a, T = Vec<u8>> = dyn FnMut(Tx) -> Result<Running<T>> + Send + 'a;

/// How a handler is run.
pub(crate) struct RunOptions<'a> {
    pub protocol: &'static str,
    pub handler: HandlerIndex,
    /// The request's identity, if it is deduplicated.
    pub once: Option<Once<'a>>,
    /// The minimum durability before the reply.
    pub durability: Durability,
    /// Set for a client's request, whose effects follow the replies to its session's earlier requests.
    pub order: Option<&'a ReplyOrder>,
}

impl RunOptions<'_> {
    /// Returns the options of a transaction that no client has requested.
    pub fn new(protocol: &'static str, durability: Durability) -> Self {
        Self { protocol, handler: HandlerIndex::NONE, once: None, durability, order: None }
    }

    /// Waits for the session's earlier replies. With `parking`, it waits in the commit queue even if there are none.
    async fn wait_in_order(&self, cx: &Cx, parking: Option<Parking>) {
        match (self.order.zip(cx.session()), parking) {
            (Some((order, _)), Some(parking)) => order.park(parking).await,
            (Some((order, session)), None) => order.wait(session).await,
            (None, _) => {}
        }
    }
}

/// Runs `handler` until it commits or fails. Returns its reply, or the stored one of a duplicate request. The result
/// is empty if the commit queue has taken the reply, which [`ReplyOrder::is_encoded`] shows.
pub(crate) async fn drive(cx: &Cx, options: &RunOptions<'_>, handler: &mut Handler<'_>) -> Result<Vec<u8>> {
    let metrics = &cx.common().metrics;
    let Some(db) = cx.common().db.get() else { return Err(tables::Error::Stopping.into()) };

    let mut attempt = db.attempt(Options { durability: options.durability, ..Options::default() });
    let give_ups = give_ups(cx);
    loop {
        match run(cx, options, &mut attempt, handler, give_ups).await {
            Run::Again => {
                metrics.tx_retries.add(1);
                metrics.handler(options.handler).inspect(|handler| handler.retries.increment(1));
            }
            Run::Acknowledged(reply) => {
                metrics.commits.add(1);
                return Ok(reply);
            }
            Run::Parked => return Ok(Vec::new()),
            Run::Duplicate(reply) => return Ok(reply),
            Run::Failed(error) => return Err(error),
        }
    }
}

/// Like [`drive`], for a result that is neither sent nor stored.
pub(crate) async fn drive_to_value<T: Send + 'static>(
    cx: &Cx,
    options: &RunOptions<'_>,
    handler: &mut Handler<'_, T>,
) -> Result<T> {
    let latest: Arc<Mutex<Option<T>>> = Arc::default();
    let mut keeping = |tx| -> Result<Running> {
        let latest = latest.clone();
        Ok(Box::pin(handler(tx)?.map_ok(move |value| {
            *latest.lock() = Some(value);
            Vec::new()
        })))
    };
    drive(cx, options, &mut keeping).await?;

    let value = latest.lock().take();
    value.ok_or_else(|| Error::framework(&code::EXCEPTION, "a duplicate request has no value"))
}

/// The outcome of one attempt.
enum Run {
    Again,
    /// It has committed, and its effects are sent.
    Acknowledged(Vec<u8>),
    /// It has committed, and the commit queue has the reply.
    Parked,
    /// The handler did not run; this is the stored reply.
    Duplicate(Vec<u8>),
    Failed(Error),
}

/// Runs one attempt. Every request in flight holds this future, so the large `Tx` stays in its box.
async fn run(
    cx: &Cx,
    options: &RunOptions<'_>,
    attempt: &mut Attempt,
    handler: &mut Handler<'_>,
    give_ups: u32,
) -> Run {
    let turn = cx.common().storage_wait(Wait::Records, pin!(attempt.turn())).await;
    let mut turn = match turn {
        Ok(turn) => turn,
        Err(error) => return given_up(cx, attempt, error),
    };

    let slot = Slot::default();
    let mut ran = match begin(cx, options, attempt, &slot, handler) {
        // Boxed, so that the timer does not enlarge the future of every request.
        Begun::Running(running) if turn.has_locks() => {
            Box::pin(attempt.during_turn(&mut turn, caught(running))).await
        }
        Begun::Running(running) => caught(running).await,
        // Unexpected: the same bytes were decoded before.
        Begun::Undecodable(error) => Ok(Err(error)),
        Begun::Before(prior) => return end_before(cx, attempt, turn, prior).await,
    };

    let Some((tx, mut effects)) = prepare_commit(cx, options, &slot, &mut ran, give_ups) else {
        return Run::Failed(tables::Error::Panicked("the handler retained its Tx".into()).into());
    };
    let succeeded = matches!(ran, Ok(Ok(_)));
    let ended = cx.common().storage_wait(Wait::Records, pin!(attempt.end_eagerly(*tx, succeeded))).await;
    drop(turn);

    match (ended, ran) {
        (None, _) => Run::Again,
        (Some(End::Failed(error)), _) => given_up(cx, attempt, error),
        // The handler's reads were consistent, so the panic is a real bug.
        (Some(End::Over(_)), Err(panic)) => {
            options.wait_in_order(cx, None).await;
            resume_unwind(panic)
        }
        (Some(End::Over(read)), Ok(Err(error))) if read.waits => {
            match acknowledge(cx, options, attempt, read, Effects::default()).await {
                Ok(()) => Run::Failed(error),
                Err(unknown) => given_up(cx, attempt, unknown),
            }
        }
        (Some(End::Over(_)), Ok(Err(error))) => Run::Failed(error),
        (Some(End::Over(committed)), Ok(Ok(mut reply))) => {
            if let Some(order) = options.order
                && park_encoded(cx, order, committed, &mut effects, &mut reply)
            {
                return Run::Parked;
            }

            match acknowledge(cx, options, attempt, committed, effects).await {
                Ok(()) => Run::Acknowledged(reply),
                Err(error) => given_up(cx, attempt, error),
            }
        }
    }
}

/// A transaction that has only read, with the stored reply or the reason why the handler must not run.
type Prior = Box<(tables::Tx, Result<Vec<u8>>)>;

/// The start of an attempt.
enum Begun {
    Running(Running),
    Undecodable(Error),
    Before(Prior),
}

fn begin(
    cx: &Cx,
    options: &RunOptions<'_>,
    attempt: &mut Attempt,
    slot: &Slot,
    handler: &mut Handler<'_>,
) -> Begun {
    let mut tx = Box::new(attempt.begin());
    if let Some(before) = prior_result(cx, options.once.as_ref(), &mut tx).transpose() {
        return Begun::Before(Box::new((*tx, before)));
    }

    match handler(Tx::new(tx, cx.clone(), slot.clone())) {
        Ok(running) => Begun::Running(running),
        Err(error) => Begun::Undecodable(error),
    }
}

/// Takes the transaction back from the handler and completes it. `None` if the handler has retained it.
fn prepare_commit(
    cx: &Cx,
    options: &RunOptions<'_>,
    slot: &Slot,
    ran: &mut Result<Result<Vec<u8>>, Panic>,
    give_ups_before: u32,
) -> Option<(Box<tables::Tx>, Effects)> {
    let Inner { tx, effects, refusal } = slot.lock().take()?;
    let mut tx = tx?;

    if let (Some(error), Ok(Ok(_))) = (refusal, &*ran) {
        *ran = Ok(Err(error));
    }
    if options.order.is_some()
        && matches!(ran, Ok(Ok(_)))
        && (cx.session().is_some_and(|it| it.conn.is_closed()) || give_ups(cx) != give_ups_before)
    {
        // The linkd has failed this request, and the session's next one may already have run elsewhere.
        *ran = Ok(Err(Cause::Abandoned.error("the linkd no longer waits for this request")));
    }
    if let (Some(_), Ok(Ok(reply))) = (options.order, &*ran)
        && reply.len() > EncodedReply::BYTES_MAX
    {
        tracing::warn!(
            protocol = options.protocol,
            bytes = reply.len(),
            "failed to send a reply: it exceeds the frame size limit; undoing its transaction"
        );
        *ran = Ok(Err(Error::framework(&code::REPLY_TOO_LARGE, "")));
    }
    if let (Some(once), Ok(Ok(reply))) = (&options.once, &*ran)
        && let Err(error) = once.record(&mut tx, reply.clone())
    {
        // A result that cannot be stored is not committed.
        *ran = Ok(Err(error));
    }

    if effects.is_elsewhere() {
        tx.require(Durability::Sync);
    }
    let game = &cx.common().game;
    if game.is_development && game.codes.has_binding {
        tx.name_writer(options.protocol);
    }
    tx.on_behalf_of(|| actor(cx, options.protocol));
    Some((tx, effects))
}

fn give_ups(cx: &Cx) -> u32 {
    cx.session().map_or(0, |session| session.give_ups.load(Ordering::SeqCst))
}

/// Leaves the reply and the effects to the commit queue, unless the request's future must wait itself.
fn park_encoded(
    cx: &Cx,
    order: &ReplyOrder,
    committed: Committed,
    effects: &mut Effects,
    reply: &mut Vec<u8>,
) -> bool {
    let has_effects = !effects.is_empty();
    if !committed.waits || reply.len() > EncodedReply::BYTES_MAX {
        return false;
    }
    if has_effects && effects.changes_provider() {
        return false;
    }
    if !order.may_encode() {
        return false;
    }

    let pushes = has_effects.then(|| {
        let effects = std::mem::take(effects);
        let cx = cx.clone();
        Box::new(move || effects.dispatch(&cx)) as Box<dyn FnOnce() + Send>
    });
    order.park_encoded(EncodedReply { committed, body: std::mem::take(reply), pushes });
    true
}

/// Waits until a commit may be acknowledged, and sends its effects.
async fn acknowledge(
    cx: &Cx,
    options: &RunOptions<'_>,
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
fn prior_result(cx: &Cx, once: Option<&Once<'_>>, tx: &mut tables::Tx) -> Result<Option<Vec<u8>>> {
    if let Some((service, session)) = Service::find(cx.gateways()).zip(cx.session()) {
        service.fence(tx, &session.account, &session.link())?;
    }

    Ok(match once.map(|once| once.lookup(tx)).transpose()? {
        Some(once::PriorRun::Before(reply)) => Some(reply),
        Some(once::PriorRun::New) | None => None,
    })
}

/// Ends a duplicate, fenced or unverifiable request. It only read, and ending the attempt validates that read.
async fn end_before(cx: &Cx, attempt: &mut Attempt, turn: Queued, prior: Prior) -> Run {
    let (tx, before) = *prior;
    let ended = cx.common().storage_wait(Wait::Records, pin!(attempt.end_eagerly(tx, before.is_ok()))).await;
    drop(turn);

    match (ended, before) {
        (None, _) => Run::Again,
        (Some(End::Failed(error)), _) => given_up(cx, attempt, error),
        (Some(End::Over(read)), before) => match attempt.durable(read).await {
            Ok(()) => before.map_or_else(Run::Failed, Run::Duplicate),
            Err(error) => given_up(cx, attempt, error),
        },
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
        let cx = self.cx.clone();
        let committed = self.committed;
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
fn given_up(cx: &Cx, attempt: &mut Attempt, error: tables::Error) -> Run {
    let metrics = &cx.common().metrics;
    match error {
        tables::Error::Conflict { .. } => metrics.conflicts.add(1),
        tables::Error::Timeout(_) => metrics.timeouts.add(1),
        _ => {}
    }

    Run::Failed(match attempt.explain(error) {
        // Nothing was committed, whereas a caller takes TIMEOUT for an unknown outcome.
        Error::Framework { code, text } if *code == code::TIMEOUT => Error::framework(&code::BUSY, text),
        error => error,
    })
}

type Panic = Box<dyn std::any::Any + Send>;

/// Catches a panic. The attempt's future is dropped before this returns.
fn caught(future: Running) -> impl Future<Output = Result<Result<Vec<u8>>, Panic>> {
    let mut future = Some(future);
    poll_fn(move |cx| {
        let Some(running) = future.as_mut() else { return Poll::Pending };
        let ran = match catch_unwind(AssertUnwindSafe(|| running.as_mut().poll(cx))) {
            Ok(Poll::Pending) => return Poll::Pending,
            Ok(Poll::Ready(output)) => Ok(output),
            Err(panic) => Err(panic),
        };

        future = None;
        Poll::Ready(ran)
    })
}
