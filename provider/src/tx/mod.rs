//! Transactional handlers: their changes and their effects happen together or not at all.
//!
//! | module | purpose |
//! |---|---|
//! | `effects` | messages and tasks that follow the commit |
//! | `calls` | redirect calls that follow the commit |
//! | `presence` | operations on cluster-wide sessions |
//! | `drive` | runs a handler, with retries |
//! | `once` | request deduplication |

mod calls;
pub(crate) mod drive;
mod effects;
pub(crate) mod once;
mod presence;

use std::future::Future;
use std::ops::{Deref, DerefMut};
use std::sync::Arc;

use base::{Account, AppVersion, Role, ServerId};
use node::lock::Mutex;
use wire::Push;

use crate::api::cx::Cx;
use crate::gateway::broadcast::Audience;
use crate::gateway::link_ref::LinkRef;
use crate::gateway::size_limits;
use crate::presence::service::Service;
use crate::shared::error::Error;
use effects::{Effect, Effects};

/// One attempt of a transactional handler. The handler may be retried, so it must cause effects only through
/// this type: they happen once, after the commit, in order, and before the reply. It dereferences to
/// [`DbTx`](tables::Tx), which has the other operations of a transaction, such as `now`. See
/// [`Table`](crate::transactions::Table) for reading and writing.
///
/// ```
/// use linkstead::prelude::*;
///
/// #[derive(Clone, PartialEq, prost::Message, Record)]
/// #[record(table = "score", id = 101, key = String)]
/// pub struct Score { #[prost(uint64, tag = "1")] pub best: u64 }
/// #[derive(Clone, PartialEq, prost::Message)]
/// pub struct Submit { #[prost(uint64, tag = "1")] pub score: u64 }
/// #[derive(Clone, PartialEq, prost::Message)]
/// pub struct NewBest { #[prost(uint64, tag = "1")] pub best: u64 }
///
/// pub struct Rank { scores: Table<String, Score> }
///
/// #[module(id = 7, choice = "hash_account", pushes(NewBest))]
/// impl Rank {
///     #[handler]
///     async fn submit(&self, tx: &mut Tx, request: Submit) -> Result<()> {
///         let account = tx.account().as_str().to_owned();
///         let score = self.scores.get_or_default(tx, &account)?;
///         if request.score > score.best {
///             score.best = request.score;
///             tx.push(&NewBest { best: request.score });
///         }
///         Ok(())
///     }
/// }
/// # fn main() { linkstead::provider("rank").module(|setup| Ok(Rank { scores: setup.table()? })); }
/// ```
pub struct Tx {
    inner: Inner,
    cx: Cx,
    slot: Slot,
}

/// An attempt's transaction and effects.
pub(crate) struct Inner {
    /// `None` only during `drop`. Boxed, because a request moves it a dozen times.
    tx: Option<Box<tables::Tx>>,
    effects: Effects,
    /// Why a role or a push was refused. It becomes the handler's result.
    refusal: Option<Error>,
}

/// Receives the attempt when its handler ends, however it ends.
pub(crate) type Slot = Arc<Mutex<Option<Inner>>>;

impl Tx {
    pub(crate) fn new(tx: Box<tables::Tx>, cx: Cx, slot: Slot) -> Self {
        Self { inner: Inner { tx: Some(tx), effects: Effects::default(), refusal: None }, cx, slot }
    }

    /// Returns the account logged in on this session, which never changes.
    pub fn account(&self) -> &Account {
        self.cx.account()
    }

    /// Returns the current role, including a pending [`set_role`](Self::set_role).
    pub fn role(&self) -> Option<Role> {
        self.inner.effects.role().unwrap_or_else(|| self.cx.role())
    }

    /// Returns this session's address, for sending to it later.
    pub fn link(&self) -> LinkRef {
        self.cx.link()
    }

    /// The client's address as its linkd sees it, `host:port`.
    pub fn client_addr(&self) -> &str {
        self.cx.client_addr()
    }

    /// The client's version; 0.0.0.0 if it sent none.
    pub fn app_version(&self) -> AppVersion {
        self.cx.app_version()
    }

    /// Returns this provider's server id.
    pub fn server_id(&self) -> ServerId {
        self.cx.server_id()
    }

    /// Logs a role in on this session, or out with `None`, before all other effects of this transaction.
    ///
    /// With cluster-wide sessions, the role hooks run here, and another session that has the role ends. If the
    /// `role_login` hook fails, the transaction fails with its error.
    pub fn set_role(&mut self, role: Option<Role>) {
        if let Some((service, session)) = Service::find(self.cx.gateways()).zip(self.cx.session().cloned())
            && let Err(error) = service.set_role(self, &session.account, &session.link(), role)
        {
            self.inner.refusal.get_or_insert(error);
            return;
        }
        self.inner.effects.set_role(role);
    }

    /// Pushes to this session after the commit. A push that is too large fails the transaction with `LIMIT`. Any other
    /// failure is counted, as with [`Cx::push`].
    pub fn push<P: Push>(&mut self, push: &P) {
        self.add_push(vec![self.cx.link()], push);
    }

    /// Sends to another session.
    pub fn push_to<P: Push>(&mut self, link: &LinkRef, push: &P) {
        self.add_push(vec![link.clone()], push);
    }

    /// Sends to many sessions.
    pub fn push_all<P: Push>(&mut self, links: &[LinkRef], push: &P) {
        self.add_push(links.to_vec(), push);
    }

    /// Sends to every client of this audience.
    pub fn broadcast<P: Push>(&mut self, audience: Audience, push: &P) {
        let size = size_limits::check_broadcast(self.cx.gateways(), push.encoded_len());
        self.add_sized(size, Effect::broadcast(audience, push));
    }

    /// Ends a session, of this handler or another. See [`Links::kick`](crate::players::Links::kick).
    pub fn kick(&mut self, link: &LinkRef, code: i32, text: &str) {
        self.add(Effect::Kick { link: link.clone(), code, text: text.to_owned() });
    }

    /// Spawns a detached task after the commit, with the context of a non-transactional handler.
    pub fn after<F>(&mut self, task: impl FnOnce(Cx) -> F + Send + 'static)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        self.add(Effect::Task(Box::new(move |cx| Box::pin(task(cx)))));
    }

    fn add_push<P: Push>(&mut self, links: Vec<LinkRef>, push: &P) {
        self.add_sized(size_limits::check_push(push.encoded_len()), Effect::push(links, push));
    }

    fn add_sized(&mut self, size: Result<(), size_limits::TooLarge>, effect: Effect) {
        match size {
            Ok(()) => self.add(effect),
            Err(error) => _ = self.inner.refusal.get_or_insert_with(|| error.into()),
        }
    }

    fn add(&mut self, effect: Effect) {
        let shared_before = self.effect_count();
        self.inner.effects.add(shared_before, effect);
    }

    /// Queues a call of another module's method.
    pub(crate) fn queue(&self, call: crate::redirect::Queued) {
        self.inner.effects.call(call);
    }

    /// Runs `part` in a savepoint: its changes and effects are kept if it succeeds and undone if it fails.
    pub fn nested<T, E>(&mut self, part: impl FnOnce(&mut Self) -> Result<T, E>) -> Result<T, E> {
        let (savepoint, said) = (self.savepoint(), self.inner.effects.mark());
        let refusal = self.inner.refusal.clone();
        let result = part(self);
        if result.is_ok() {
            self.keep(savepoint);
        } else {
            self.rollback(savepoint);
            self.inner.effects.back(said);
            self.inner.refusal = refusal;
        }
        result
    }
}

impl Deref for Tx {
    type Target = tables::Tx;

    #[expect(clippy::expect_used, reason = "it is taken out in `drop` only")]
    fn deref(&self) -> &tables::Tx {
        self.inner.tx.as_ref().expect("an attempt has a transaction until it is dropped")
    }
}

impl DerefMut for Tx {
    #[expect(clippy::expect_used, reason = "it is taken out in `drop` only")]
    fn deref_mut(&mut self) -> &mut tables::Tx {
        self.inner.tx.as_mut().expect("an attempt has a transaction until it is dropped")
    }
}

impl Drop for Tx {
    /// Also runs after a panic, so that the reads can be validated to see whether a conflict caused it.
    fn drop(&mut self) {
        let (mut tx, mut effects) = (self.inner.tx.take(), std::mem::take(&mut self.inner.effects));
        if let Some(tx) = &mut tx {
            effects.adopt(tx);
        }
        *self.slot.lock() = Some(Inner { tx, effects, refusal: self.inner.refusal.take() });
    }
}
