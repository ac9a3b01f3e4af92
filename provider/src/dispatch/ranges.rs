//! The reserved protocol that issues ranges of request ids. It is not announced: linkds route an unknown protocol
//! by its module, so they and `protocols.lock` need not know it.

use std::sync::Arc;

use base::{ModuleId, TypeId};
use client::once::{IssuedRange, RANGE_PROTOCOL};
use wire::{Level, code};

use super::module::{Entry, Start};
use crate::api::cx::Cx;
use crate::gateway::send::Body;
use crate::shared::descriptor::Protocol;
use crate::shared::error::{Error, Result};
use crate::shared::metrics::HandlerIndex;
use crate::tx::once;

static PROTOCOL: Protocol = Protocol {
    id: RANGE_PROTOCOL.0,
    name: "linkstead.request_range",
    route_by: 0,
    level: Level::Normal,
    parallel: true,
    notify: false,
    request: "",
    reply: "",
};

/// Returns the protocol of a module whose `once` handlers have these ids.
pub(super) fn entry(module: i32, module_name: &'static str, protocols: Vec<i32>) -> Entry {
    let protocols: Arc<[i32]> = protocols.into();
    let start: Start = Box::new(move |cx, answer, _| {
        let protocols = protocols.to_vec();
        Ok(Box::pin(async move {
            let range = |first| IssuedRange { first, count: once::RANGE_IDS, protocols };
            let result = issue(&cx, module, module_name).await.map(range);

            let body = result.as_ref().map(|range| Body::Message(range));
            if let Some(later) = answer.finish(cx.session(), &PROTOCOL, &[], body) {
                later.await;
            }
        }))
    });
    let type_id = TypeId::new(ModuleId(module), RANGE_PROTOCOL);
    Entry { type_id, protocol: &PROTOCOL, start, index: HandlerIndex::NONE, is_bean: false, inputs: None }
}

async fn issue(cx: &Cx, module: i32, module_name: &str) -> Result<u64> {
    let db =
        cx.common().db.get().ok_or_else(|| Error::framework(&code::UNAVAILABLE, "no records are open"))?;
    db.run(|tx| once::issue_range(cx, tx, module, module_name)).await
}
