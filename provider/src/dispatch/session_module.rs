//! The session module, which a game with cluster-wide sessions serves, and the fence in front of every request.

use std::sync::Arc;

use prost::Message;
use wire::session::{self, message};
use wire::{Level, code};

use super::module::{Entry, Start};
use super::table::type_id;
use crate::api::cx::Cx;
use crate::gateway::commit_queue::ReplyOrder;
use crate::gateway::reply::Answer;
use crate::gateway::send::Body;
use crate::presence::service::Service;
use crate::shared::descriptor::{Descriptor, Protocol};
use crate::shared::error::{Error, Result};
use crate::shared::metrics::HandlerIndex;

/// It is parallel, so that the game's requests do not wait for its durable write.
const SYNC: Protocol = Protocol {
    id: 1,
    name: "Session.sync",
    route_by: 0,
    level: Level::Normal,
    parallel: true,
    notify: false,
    request: "Sync",
    reply: "",
};
const LOGOUT: Protocol =
    Protocol { id: 2, name: "Session.logout", parallel: false, request: "Logout", ..SYNC };

pub(super) const DESCRIPTOR: Descriptor = Descriptor {
    id: session::MODULE.0,
    name: "LinksteadSession",
    choice: "hash_account",
    dynamic: false,
    package: "linkstead",
    protocols: &[SYNC, LOGOUT],
    pushes: &[],
    methods: &[],
};

/// Returns the module's handlers. The game's interceptors do not apply to them.
pub(super) fn entries(service: &Arc<Service>) -> [Entry; 2] {
    let shared = service.clone();
    let sync: Start = Box::new(move |cx, answer, body| {
        let (service, request) = (shared.clone(), message::Sync::decode(body)?);
        Ok(Box::pin(async move {
            let result = service.sync(cx.account(), &cx.link(), &request).await;
            reply(&cx, answer, &SYNC, result).await;
        }))
    });
    let shared = service.clone();
    let logout: Start = Box::new(move |cx, answer, _| {
        let service = shared.clone();
        Ok(Box::pin(async move {
            let result = service.logout(cx.account(), &cx.link()).await;
            let has_ended = result.is_ok();
            reply(&cx, answer, &LOGOUT, result).await;
            if has_ended {
                service.close(cx.link());
            }
        }))
    });
    [(&SYNC, sync), (&LOGOUT, logout)].map(|(protocol, start)| Entry {
        type_id: type_id(DESCRIPTOR.id, protocol.id),
        protocol,
        start,
        index: HandlerIndex::NONE,
        is_bean: false,
        inputs: None,
    })
}

/// Makes a handler and its interceptors run only for the current connection of a session.
pub(super) fn fenced(service: Arc<Service>, entry: Entry) -> Entry {
    let Entry { protocol, start, .. } = entry;
    let start: Start = Box::new(move |cx, answer, body| {
        let (service, handler) = (service.clone(), start(cx.clone(), answer, body)?);
        Ok(Box::pin(async move {
            match service.admit(cx.account(), &cx.link()).await {
                Ok(()) => handler.await,
                refused => reply(&cx, answer, protocol, refused).await,
            }
        }))
    });
    Entry { start, ..entry }
}

pub(super) async fn reply(cx: &Cx, answer: Answer, protocol: &'static Protocol, result: Result<()>) {
    // A client stops subscribing after EXCEPTION, but here it means that the storage has failed a check.
    let result = result.map_err(|error| match error {
        Error::Framework { code, text }
            if protocol.id == wire::view::SUBSCRIBE && *code == code::EXCEPTION =>
        {
            Error::framework(&code::UNAVAILABLE, text)
        }
        other => other,
    });

    if let Some(session) = cx.session() {
        ReplyOrder::new(answer, protocol.parallel, false).wait(session).await;
    }
    if let Some(later) = answer.finish(cx.session(), protocol, &[], result.as_ref().map(|()| Body::EMPTY)) {
        later.await;
    }
}
