//! The mesh's status as JSON, for every output. 64-bit numbers are decimal strings, since not every JSON
//! reader supports them.

use base::Span;
use serde_json::{Value, json};
use std::sync::atomic::Ordering;

use crate::handle::Mesh;
use crate::peers::ShownPeer;

impl Mesh {
    /// Everything at this instant, as `/status`, `linkstead status` and `linkstead topology` show it.
    pub fn json(&self) -> Value {
        let hub = &self.hub;
        let (version, names) = hub.services.names();
        let snapshot = hub.snapshot.load();
        let peers = hub.peers.lock();
        let (nodes, endpoints) = peers.show(hub.clock.now());
        let node = |peer: &ShownPeer| {
            let traffic = snapshot.nodes.get(&peer.node).map(|seen| &seen.traffic);
            let count = |of: fn(&crate::snapshot::Traffic) -> u64| {
                traffic.map_or(0, |traffic| of(traffic)).to_string()
            };
            json!({
                "node": peer.node.as_str(),
                "state": peer.state.as_str(),
                "epoch": peer.epoch.to_string(),
                "address": peer.address,
                "connections": peer.connections.to_string(),
                "reconnects": peer.connections.saturating_sub(1).to_string(),
                "messages_out": count(|traffic| traffic.sent.load(Ordering::Relaxed)),
                "messages_in": count(|traffic| traffic.received.load(Ordering::Relaxed)),
                "beats": peer.beats.to_string(),
                "echoes": peer.echoes.to_string(),
                "rtt_us": peer.rtt.map(|(last, _)| micros(last)),
                "rtt_smoothed_us": peer.rtt.map(|(_, smoothed)| micros(smoothed)),
                "echo_age_us": peer.echo_age.map(micros),
                "services": peer.names.as_ref().map(|names| names.iter().collect::<Vec<_>>()),
            })
        };
        let removed: Vec<&str> = peers.removed().map(|node| node.as_str()).collect();
        let unknown =
            endpoints.iter().filter(|endpoint| !endpoint.ourselves).map(|endpoint| endpoint.address.as_str());
        json!({
            "node": hub.env.node.as_str(),
            "epoch": hub.env.epoch.to_string(),
            "listen": hub.addr.to_string(),
            "nodes": nodes.iter().map(node).collect::<Vec<_>>(),
            "never_reached": unknown.collect::<Vec<_>>(),
            "removed": removed,
            "not_online": peers.not_online(),
            "callers": peers.callers(),
            "late_answers": hub.meters.late.get().to_string(),
            "services": names.iter().map(AsRef::as_ref).collect::<Vec<&str>>(),
            "services_version": version.to_string(),
        })
    }
}

fn micros(span: Span) -> String {
    span.0.to_string()
}
