//! The session's messages other than services and claims: loads, offline ids and load subscriptions.

use std::collections::BTreeSet;

use base::NodeId;
use wire::directory::{self as msg, to_directory::Kind as To};

use super::super::view::View;
use super::{End, Session};

impl Session {
    /// Keeps only the loads of nodes that still offer a service under an observed name.
    pub(super) fn forget_loads(&self, view: &View) {
        let loads = self.shared.loads.lock();
        let offer: BTreeSet<NodeId> = loads
            .observed()
            .iter()
            .flat_map(|name| view.services(name).keys().map(|(_, node)| node.clone()).collect::<Vec<_>>())
            .collect();
        loads.retain(|node| offer.contains(node));
    }

    pub(super) async fn send_subscribe(&mut self, name: String) -> Result<(), End> {
        let loads = self.shared.loads.lock().observes(&name);
        if loads {
            self.observed.insert(name.clone());
        }
        self.send(To::Subscribe(msg::Subscribe { name, loads })).await
    }

    /// Sends the pending load report, offline ids, takeover replies and load subscriptions.
    pub(super) async fn send_reports(&mut self) -> Result<(), End> {
        let load = self.shared.loads.lock().own(&mut self.loads_sent);
        if let Some(load) = load {
            self.send(To::Load(load)).await?;
        }
        let names = self.shared.takeovers.lock().names(&mut self.offline_ids_sent);
        if let Some(names) = names {
            self.send(To::OfflineIds(names)).await?;
        }
        while let Some(answer) = self.next_answer() {
            self.send(To::OfflineTaken(answer)).await?;
        }
        let observed = self.shared.loads.lock().observed();
        for name in observed {
            if !self.observed.contains(&name) {
                self.send_subscribe(name).await?;
            }
        }
        Ok(())
    }

    pub(super) fn next_ids(&self) -> Option<msg::AllocateIds> {
        self.shared.ids.lock().next_message()
    }

    pub(super) fn next_claim(&self) -> Option<msg::Claim> {
        self.shared.claims.lock().next()
    }

    fn next_answer(&self) -> Option<msg::OfflineTaken> {
        self.shared.takeovers.lock().next_answer()
    }
}

/// Logs whether the service manager can dial one of this node's addresses.
pub(super) fn log_reachability(msg::Unreachable { name, address, text }: &msg::Unreachable) {
    if text.is_empty() {
        tracing::info!(service = %name, %address, "the service manager can dial this address now");
        return;
    }
    metrics::counter!("linkstead_node_directory_refusals_total", "what" => "unreachable").increment(1);
    tracing::warn!(service = %name, %address, "the service manager failed to dial this node's service: {text}; set node.host or the listen \
         address to one that other nodes can reach");
}
