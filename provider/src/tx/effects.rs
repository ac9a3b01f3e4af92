//! The effects of a transaction: buffered until it commits, then sent in order.

use std::future::Future;
use std::pin::Pin;

use base::Role;
use bytes::BytesMut;
use node::lock::Mutex;
use wire::{Level, Push};

use crate::api::cx::Cx;
use crate::api::links::Links;
use crate::gateway::broadcast::{self, Audience};
use crate::gateway::link_ref::LinkRef;
use crate::gateway::{kick_sender, send, size_limits};
use crate::redirect;
use crate::shared::metrics::Drop;

type Task = Box<dyn FnOnce(Cx) -> Pin<Box<dyn Future<Output = ()> + Send>> + Send>;

/// One thing to be done after the commit.
pub(super) enum Effect {
    Push { links: Vec<LinkRef>, level: Level, frame: BytesMut },
    Broadcast { audience: Audience, level: Level, frame: BytesMut },
    Kick { link: LinkRef, code: i32, text: String },
    Task(Task),
}

/// The effects of one attempt.
#[derive(Default)]
pub(super) struct Effects {
    /// The last role set; `Some(None)` is a logout.
    role: Option<Option<Role>>,
    /// Each with the number of `shared` effects that precede it.
    list: Vec<(usize, Effect)>,
    /// The effects that were added through [`tables::Tx`], taken from it when the attempt ends.
    shared: Vec<Box<dyn FnOnce() + Send>>,
    /// Calls of other modules' methods.
    calls: Mutex<Vec<redirect::Queued>>,
}

/// A savepoint in the effects.
pub(super) type Mark = (Option<Option<Role>>, usize, usize);

impl Effect {
    pub fn push<P: Push>(links: Vec<LinkRef>, push: &P) -> Self {
        Self::Push { links, level: P::LEVEL, frame: send::whole(P::TYPE_ID, push) }
    }

    pub fn broadcast<P: Push>(audience: Audience, push: &P) -> Self {
        Self::Broadcast { audience, level: P::LEVEL, frame: send::whole(P::TYPE_ID, push) }
    }
}

impl Effects {
    pub fn add(&mut self, shared_before: usize, effect: Effect) {
        self.list.push((shared_before, effect));
    }

    /// Takes over the effects of `tx`, to send all of them in one order.
    pub fn adopt(&mut self, tx: &mut tables::Tx) {
        self.shared = tx.take_effects();
    }

    pub fn set_role(&mut self, role: Option<Role>) {
        self.role = Some(role);
    }

    pub fn role(&self) -> Option<Option<Role>> {
        self.role
    }

    pub fn mark(&self) -> Mark {
        (self.role, self.list.len(), self.calls.lock().len())
    }

    pub fn back(&mut self, (role, len, calls): Mark) {
        self.role = role;
        self.list.truncate(len);
        self.calls.get_mut().truncate(calls);
    }

    /// A call that is made after the commit.
    pub fn call(&self, call: redirect::Queued) {
        self.calls.lock().push(call);
    }

    /// Returns whether a call goes to another node, which requires a durable commit first.
    pub fn is_elsewhere(&self) -> bool {
        self.calls.lock().iter().any(redirect::Queued::is_elsewhere)
    }

    /// Returns whether the session's next request could tell that these effects are still to come.
    pub fn changes_provider(&self) -> bool {
        let starts_task =
            |(_, effect): &(usize, Effect)| matches!(effect, Effect::Task(_) | Effect::Kick { .. });
        self.role.is_some()
            || !self.shared.is_empty()
            || !self.calls.lock().is_empty()
            || self.list.iter().any(starts_task)
    }

    pub fn is_empty(&self) -> bool {
        self.role.is_none() && self.list.is_empty() && self.shared.is_empty() && self.calls.lock().is_empty()
    }

    /// Sends the role, then redirect calls, then the other effects, each in the order queued.
    pub fn dispatch(mut self, cx: &Cx) {
        let gateways = cx.gateways();
        if let Some(role) = self.role
            && let Err(error) = cx.send_role(role)
        {
            gateways.common.metrics.dropped(Drop::RoleNotSet);
            tracing::debug!(%error, "failed to set a role after a commit");
        }

        for call in std::mem::take(self.calls.get_mut()) {
            call.dispatch(cx);
        }

        let mut shared = self.shared.into_iter().enumerate().peekable();
        for (shared_before, effect) in self.list {
            while let Some((_, earlier)) = shared.next_if(|(at, _)| *at < shared_before) {
                earlier();
            }

            match effect {
                Effect::Push { links, level, frame } => drop(cx.links().send_all(&links, level, &frame)),
                Effect::Broadcast { audience, level, frame } => {
                    broadcast::cast(gateways, audience, level, &frame);
                }
                Effect::Kick { link, code, text } => {
                    let there = gateways.clone();
                    gateways.common.spawn(async move {
                        if let Err(error) = kick_sender::kick(&there, &link, code, &text).await {
                            tracing::debug!(%link, %error, "a kick after a commit was not confirmed");
                        }
                    });
                }
                Effect::Task(task) => drop(gateways.common.spawn(task(cx.clone()))),
            }
        }

        shared.for_each(|(_, effect)| effect());
    }
}

/// Pushes from any transaction: that of a handler, of [`Db::run`](crate::transactions::Db::run) or of an outbox.
impl Links {
    /// Pushes to one session when `tx` commits: once however often the transaction is retried, and only after the
    /// commit is durable if the transaction requires that. Nothing is sent if the transaction fails or its
    /// savepoint is rolled back. A push that is too large fails the transaction with `LIMIT`. Any other failure is
    /// counted, as with [`push_all`](Self::push_all).
    ///
    /// A handler's `&mut Tx` converts to `&mut DbTx`, so one function serves both:
    ///
    /// ```
    /// use linkstead::prelude::*;
    /// use linkstead::requests::Push;
    /// # #[derive(Clone, PartialEq, prost::Message, linkstead::transactions::Record)]
    /// # #[record(table = "purse", id = 1, key = String)]
    /// # pub struct Purse { #[prost(uint64, tag = "1")] pub coins: u64 }
    ///
    /// struct Bank { purses: Table<String, Purse>, links: Links }
    ///
    /// impl Bank {
    ///     fn pay(&self, tx: &mut DbTx, to: &String, link: &LinkRef, notice: &impl Push) -> Result<()> {
    ///         self.purses.get_or_default(tx, to)?.coins += 10;
    ///         self.links.push_at_commit(tx, link, notice);
    ///         Ok(())
    ///     }
    /// }
    /// ```
    pub fn push_at_commit<P: Push>(&self, tx: &mut tables::Tx, link: &LinkRef, push: &P) {
        self.push_all_at_commit(tx, std::slice::from_ref(link), push);
    }

    /// Like [`push_at_commit`](Self::push_at_commit), for many sessions.
    pub fn push_all_at_commit<P: Push>(&self, tx: &mut tables::Tx, links: &[LinkRef], push: &P) {
        if let Err(error) = size_limits::check_push(push.encoded_len()) {
            return error.refuse(tx);
        }

        let sender = self.clone();
        let links = links.to_vec();
        let level = P::LEVEL;
        let frame = send::whole(P::TYPE_ID, push);
        tx.add_effect(move || {
            sender.send_all(&links, level, &frame);
        });
    }

    /// Like [`push_at_commit`](Self::push_at_commit), for every client of an audience.
    pub fn broadcast_at_commit<P: Push>(&self, tx: &mut tables::Tx, audience: Audience, push: &P) {
        if let Err(error) = size_limits::check_broadcast(&self.0, push.encoded_len()) {
            return error.refuse(tx);
        }

        let gateways = self.0.clone();
        let level = P::LEVEL;
        let frame = send::whole(P::TYPE_ID, push);
        tx.add_effect(move || {
            broadcast::cast(&gateways, audience, level, &frame);
        });
    }
}
