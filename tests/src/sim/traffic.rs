//! Counts the messages that each node receives, by kind. Messages to clients are not counted.

use std::collections::BTreeMap;

use wire::directory::{from_directory::Kind as From, to_directory::Kind as To};

use super::plan::Who;
use super::talk::{Ask, Packet, Syn};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Kind {
    /// Players' frames, and the messages between nodes that they cause.
    Players,
    LoadReports,
    /// Pings and pongs on idle connections between providers and linkds.
    Pings,
    /// Heartbeats between the service manager and a node.
    Heartbeats,
    /// Claims, ID allocations and their responses.
    Claims,
    /// Hellos, registrations, subscriptions and their responses.
    Handshakes,
    /// Snapshots and deltas of service lists.
    Lists,
    /// The encoded size of those lists.
    ListBytes,
}

impl Kind {
    pub fn name(self) -> &'static str {
        match self {
            Kind::Players => "players' traffic",
            Kind::LoadReports => "load reports",
            Kind::Pings => "pings and pongs",
            Kind::Heartbeats => "heartbeats",
            Kind::Claims => "claims and IDs",
            Kind::Handshakes => "handshake messages",
            Kind::Lists => "service lists",
            Kind::ListBytes => "bytes of service lists",
        }
    }

    fn of(packet: &Packet) -> Self {
        match packet {
            Packet::Load(_) => Kind::LoadReports,
            Packet::Ping | Packet::Pong => Kind::Pings,
            Packet::To(To::Heartbeat(_)) | Packet::From(From::Heartbeat(_)) => Kind::Heartbeats,
            Packet::To(To::Claim(_) | To::AllocateIds(_))
            | Packet::From(From::Claimed(_) | From::AllocatedIds(_)) => Kind::Claims,
            Packet::From(From::Snapshot(_) | From::Delta(_)) => Kind::Lists,
            Packet::Call { ask: Ask::Bind(bind), .. } if bind.link_sids.is_empty() => Kind::Handshakes,
            // The first three calls of a connection are Announce, Bind and Subscribe.
            Packet::Reply { call: ..=3, .. }
            | Packet::Call { ask: Ask::Announce(_) | Ask::Subscribe(_), .. }
            | Packet::Syn(Syn::Member | Syn::Provider { .. })
            | Packet::Hello { .. }
            | Packet::Goodbye
            | Packet::To(_)
            | Packet::From(_) => Kind::Handshakes,
            _ => Kind::Players,
        }
    }
}

#[derive(Debug, Default)]
pub struct Traffic {
    pub received: BTreeMap<(Who, Kind), usize>,
}

impl Traffic {
    pub fn count(&mut self, receiver: Who, packet: &Packet) {
        if matches!(receiver, Who::Client(_)) {
            return;
        }
        let kind = Kind::of(packet);
        *self.received.entry((receiver, kind)).or_default() += 1;
        if let (Kind::Lists, Packet::From(list)) = (kind, packet) {
            *self.received.entry((receiver, Kind::ListBytes)).or_default() += list.encoded_len();
        }
    }
}
