//! Binds sessions to this provider for a dynamic module, and unbinds them.

use std::sync::Arc;
use std::time::Duration;

use wire::code::{self, Code};
use wire::link::{self, BIND_SIDS_MAX, message};
use wire::node::Kind;

use super::link_ref::LinkRef;
use super::state::Gateways;
use crate::shared::descriptor::Descriptor;
use crate::shared::error::{Error, Result};

const TIMEOUT: Duration = Duration::from_secs(5);

type Refused = Vec<(LinkRef, i32)>;

pub(crate) async fn bind(
    gateways: &Arc<Gateways>,
    module: &Descriptor,
    links: &[LinkRef],
) -> Result<Refused> {
    let modules = vec![gateways.common.describe(module)];
    let call = |link_sids| message::Bind { modules: modules.clone(), link_sids };
    each(gateways, module, links, link::BIND, call).await
}

pub(crate) async fn unbind(
    gateways: &Arc<Gateways>,
    module: &Descriptor,
    links: &[LinkRef],
) -> Result<Refused> {
    let call = |link_sids| message::UnBind { modules: vec![module.id], link_sids };
    each(gateways, module, links, link::UNBIND, call).await
}

/// Makes one call per connection and per `BIND_SIDS_MAX` sessions.
async fn each<M: prost::Message>(
    gateways: &Arc<Gateways>,
    module: &Descriptor,
    links: &[LinkRef],
    kind: Kind,
    call: impl Fn(Vec<u64>) -> M,
) -> Result<Refused> {
    if !module.dynamic {
        let text = format!("module {} is static; the first request binds it", module.name);
        return Err(Error::framework(&code::NOT_OWNER, text));
    }
    let (groups, lost) = gateways.conns.group(links);
    let mut refused: Refused = lost.into_iter().map(|link| (link, code::UNAVAILABLE.number)).collect();
    for (conn, sids) in groups.into_values() {
        let peer = &conn.link.peer;
        for chunk in sids.chunks(BIND_SIDS_MAX) {
            let message = call(chunk.iter().map(|sid| sid.0).collect());
            let result: message::BindResult = conn.link.call(kind, &message, TIMEOUT).await?;
            for (sid, code) in result.refused.iter().zip(&result.codes) {
                let (linkd, epoch) = (peer.node.clone(), peer.epoch);
                refused.push((LinkRef { linkd, epoch, sid: base::LinkSid(*sid) }, *code));
            }
        }
    }
    Ok(refused)
}

/// The outcome for a single session.
pub(crate) fn only(refused: &Refused) -> Result<()> {
    match refused.first() {
        None => Ok(()),
        Some((link, number)) => {
            let code = Code::find(*number).unwrap_or(&code::EXCEPTION);
            Err(Error::framework(code, format!("session {link}")))
        }
    }
}
