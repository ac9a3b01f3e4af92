//! Keeps each gateway informed of the scripts' modules, which change while the provider runs.

#![cfg_attr(not(feature = "data"), allow(dead_code, reason = "only a release of scripts uses it"))]

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use net::InOrder;
use net::calls::CallError;
use net::dial::Backoff;
use wire::link::{self, message};

use super::connection::Conn;
use super::state::Gateways;

const CALL_TIMEOUT: Duration = Duration::from_secs(5);
/// A renamed module is refused until the other providers have withdrawn its former name.
const RETRY_FIRST: Duration = Duration::from_millis(20);
const RETRY_MAX: Duration = Duration::from_secs(8);
/// A vote waits this long for a gateway. A slower one learns of the modules later.
const ACCEPTANCE_WAIT: Duration = Duration::from_secs(2);
/// How often that wait looks for a closed connection.
const CLOSE_POLL: Duration = Duration::from_millis(50);

/// The modules that the gateways should know.
#[derive(Clone, Default)]
pub(crate) struct Modules {
    pub generation: u64,
    pub list: Vec<message::Module>,
}

/// A gateway's response to one generation of them.
#[derive(Clone, Default)]
pub(crate) struct Response {
    generation: u64,
    refusal: Option<String>,
}

/// A module that a gateway may know.
struct Sent {
    module: message::Module,
    is_accepted: bool,
}

impl Gateways {
    pub fn announce_released(&self, list: Vec<message::Module>) {
        self.released.send_if_modified(|modules| {
            if modules.list == list {
                return false;
            }
            *modules = Modules { generation: modules.generation + 1, list };
            true
        });
    }

    /// Waits until the gateways route the announced modules here. Fails with the cause if one refuses them.
    pub async fn until_released_are_routed(&self) -> Result<(), String> {
        let generation = self.released.borrow().generation;
        let all_respond = async {
            for conn in self.conns.all().iter().filter(|conn| conn.is_introduced()) {
                let mut responses = conn.released.subscribe();
                while responses.borrow_and_update().generation < generation && !conn.is_closed() {
                    let _ = tokio::time::timeout(CLOSE_POLL, responses.changed().in_order()).await;
                }
                if let Some(refusal) = &responses.borrow().refusal {
                    return Err(format!("the gateway {} refuses a module: {refusal}", conn.link.peer.node));
                }
            }
            Ok(())
        };
        tokio::time::timeout(ACCEPTANCE_WAIT, all_respond).await.unwrap_or(Ok(()))
    }
}

/// Sends each change until the connection ends. The gateway has accepted the `introduced` modules.
pub(crate) async fn follow(conn: &Arc<Conn>, introduced: Vec<message::Module>) {
    let accepted = |module: message::Module| (module.id, Sent { module, is_accepted: true });
    let mut sent: BTreeMap<_, _> = introduced.into_iter().map(accepted).collect();
    let mut changes = conn.gateways.released.subscribe();
    let mut backoff = Backoff::new(RETRY_FIRST, RETRY_MAX, conn.link.generation.0);
    let linkd = &conn.link.peer.node;

    loop {
        let Modules { generation, list } = changes.borrow_and_update().clone();
        let is_settled = match update(conn, &mut sent, &list).await {
            Ok(()) => {
                conn.released.send_replace(Response { generation, refusal: None });
                true
            }
            Err(CallError::Refused(refusal)) => {
                let before =
                    conn.released.send_replace(Response { generation, refusal: Some(refusal.text.clone()) });
                if before.refusal.as_ref() != Some(&refusal.text) {
                    tracing::warn!(%linkd, "the linkd rejected a module of the scripts: {}; retrying", refusal.text);
                }
                false
            }
            Err(CallError::Busy) => false,
            Err(CallError::Broken) => return,
            Err(error) => {
                tracing::error!(%linkd, %error, "no response to the modules of the scripts; reconnecting");
                return conn.link.outbox.close();
            }
        };

        // The sender lives as long as this connection.
        if is_settled {
            backoff.reset();
            let _ = changes.changed().in_order().await;
        } else {
            let _ = tokio::time::timeout(backoff.wait(), changes.changed().in_order()).await;
        }
    }
}

async fn update(
    conn: &Conn,
    sent: &mut BTreeMap<i32, Sent>,
    wanted: &[message::Module],
) -> Result<(), CallError> {
    // A gateway takes a module with another name or routing for that of another project.
    let stays = |old: &message::Module| {
        wanted
            .iter()
            .any(|new| new.contract == old.contract && new.dynamic == old.dynamic && new.choice == old.choice)
    };
    let gone: Vec<_> = sent.values().filter(|old| !stays(&old.module)).map(|old| old.module.id).collect();
    if !gone.is_empty() {
        let unbind = message::UnBind { modules: gone.clone(), link_sids: Vec::new() };
        conn.link.call::<()>(link::UNBIND, &unbind, CALL_TIMEOUT).await?;
        sent.retain(|id, _| !gone.contains(id));
    }

    // One call each, so that a refused module does not keep the others from their players.
    let mut result = Ok(());
    for module in wanted {
        if sent.get(&module.id).is_some_and(|old| old.is_accepted && old.module == *module) {
            continue;
        }

        let modules = vec![module.clone()];
        let response = if module.dynamic {
            conn.link.call::<()>(link::SUBSCRIBE, &message::Subscribe { modules }, CALL_TIMEOUT).await
        } else {
            conn.link
                .call::<()>(link::BIND, &message::Bind { modules, link_sids: Vec::new() }, CALL_TIMEOUT)
                .await
        };
        sent.insert(module.id, Sent { module: module.clone(), is_accepted: response.is_ok() });
        match response {
            Err(CallError::Refused(_)) => result = response,
            other => other?,
        }
    }
    result
}
