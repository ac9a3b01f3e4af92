//! What a transaction says: kept until it is committed, and then sent in order.

use std::future::Future;
use std::pin::Pin;

use base::{Role, TypeId};
use bytes::BytesMut;
use parking_lot::Mutex;
use wire::{Level, Push};

use crate::api::cx::Cx;
use crate::gateway::broadcast::{self, Audience};
use crate::gateway::link_ref::LinkRef;
use crate::gateway::{kick_sender, send};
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

/// What one run has said so far.
#[derive(Default)]
pub(super) struct Effects {
    /// The last word on who plays; `Some(None)`: nobody.
    role: Option<Option<Role>>,
    list: Vec<Effect>,
    /// Calls of other modules' methods.
    calls: Mutex<Vec<redirect::Queued>>,
}

/// What a run had said at some moment.
pub(super) type Mark = (Option<Option<Role>>, usize, usize);

impl Effect {
    pub fn push<P: Push>(links: Vec<LinkRef>, push: &P) -> Self {
        Self::Push { links, level: P::LEVEL, frame: frame(P::TYPE_ID, push) }
    }

    pub fn broadcast<P: Push>(audience: Audience, push: &P) -> Self {
        Self::Broadcast { audience, level: P::LEVEL, frame: frame(P::TYPE_ID, push) }
    }
}

fn frame<P: Push>(type_id: TypeId, push: &P) -> BytesMut {
    send::whole(type_id, push)
}

impl Effects {
    pub fn add(&mut self, effect: Effect) {
        self.list.push(effect);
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

    /// Whether something leaves for another node, before which everything must be durable.
    pub fn is_elsewhere(&self) -> bool {
        self.calls.lock().iter().any(redirect::Queued::is_elsewhere)
    }

    /// Whether nothing was said.
    pub fn is_empty(&self) -> bool {
        self.role.is_none() && self.list.is_empty() && self.calls.lock().is_empty()
    }

    /// Sends everything: who plays first, then calls of other providers, then the rest, each in the order in which it was
    /// said.
    pub fn leave(self, cx: &Cx) {
        let gateways = cx.gateways();
        if let Some(role) = self.role
            && let Err(error) = cx.set_role(role)
        {
            gateways.common.meters.dropped(Drop::RoleNotSet);
            tracing::debug!(%error, "a role could not be set after a commit");
        }
        for call in self.calls.into_inner() {
            call.leave(cx);
        }
        for effect in self.list {
            match effect {
                Effect::Push { links, level, frame } => drop(cx.links().send_all(&links, level, &frame)),
                Effect::Broadcast { audience, level, frame } => {
                    broadcast::cast(gateways, audience, level, &frame);
                }
                Effect::Kick { link, code, text } => {
                    let there = gateways.clone();
                    gateways.common.spawn(async move {
                        if let Err(error) = kick_sender::kick(&there, &link, code, &text).await {
                            tracing::debug!(%link, %error, "a kick after a commit is not confirmed");
                        }
                    });
                }
                Effect::Task(task) => drop(gateways.common.spawn(task(cx.clone()))),
            }
        }
    }
}
