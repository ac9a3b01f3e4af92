//! The packets that players send each other through a match's host, as the game sees them. The session queues them.

use bytes::Bytes;
use wire::arena::packets::Outgoing;

use super::handle::wait;
use super::session::Session;
use super::{MatchClient, MatchError};

/// A packet to send. By default it is reliable, and goes to all other players and to the spectators.
///
/// ```
/// use linkstead_client::arena::Packet;
/// let position = Packet::new(1, vec![12, 34]).unreliable();
/// let whisper = Packet::new(2, "behind you").to([3]);
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use]
pub struct Packet {
    outgoing: Outgoing,
    /// An empty list of seats must not become a packet to all.
    has_seats: bool,
}

impl Packet {
    /// Creates a packet of at most 16 KiB. The game chooses the meaning of `channel`.
    pub fn new(channel: u32, data: impl Into<Bytes>) -> Self {
        let mut outgoing = Outgoing::default();
        outgoing.channel = channel;
        outgoing.data = data.into();
        Self { outgoing, has_seats: false }
    }

    /// Sends it to these seats instead of to all. They may include the sender's.
    pub fn to(mut self, seats: impl IntoIterator<Item = u32>) -> Self {
        self.outgoing.to.extend(seats);
        self.has_seats = true;
        self
    }

    /// Sends it to the leader instead of to all, even if that is the sender.
    pub fn to_leader(mut self) -> Self {
        self.outgoing.to_leader = true;
        self
    }

    /// Allows it to be lost or overtaken, without a [gap](PacketEvent::Gap).
    pub fn unreliable(mut self) -> Self {
        self.outgoing.is_unreliable = true;
        self
    }
}

/// A result of [`MatchClient::next_packet`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum PacketEvent {
    /// A packet has arrived.
    Packet(ReceivedPacket),
    /// Reliable packets may be missing at this point, so the game should resynchronise.
    Gap {
        /// Their sender, or `None` if the packets of any sender may be missing.
        seat: Option<u32>,
    },
    /// Packets of this client exceeded a limit, and were dropped.
    Throttled {
        /// Their number since the previous such event.
        count: u64,
    },
}

/// A packet from a player.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct ReceivedPacket {
    /// The sender's seat.
    pub seat: u32,
    /// The channel that the sender chose.
    pub channel: u32,
    /// The game's bytes.
    pub data: Bytes,
    /// The sender addressed it to seats or to the leader.
    pub is_private: bool,
    /// It is in order with the sender's other reliable packets.
    pub is_reliable: bool,
}

impl MatchClient {
    /// Queues a packet. The packets of one frame leave in one write: when the calling task next waits, or after 1 ms
    /// if the caller is not a spawned Tokio task. Beyond 125 writes a second, they wait up to 8 ms and share a write
    /// with later ones. They always leave before a later input or leave.
    ///
    /// A packet is never resent. It is dropped while the client [is recovering](Self::is_recovering) or its send
    /// buffer is full; if it was reliable, the receivers then get a [gap](PacketEvent::Gap).
    ///
    /// # Errors
    ///
    /// [`MatchError::PacketTooLarge`], [`MatchError::NoRecipients`], [`MatchError::NoPackets`],
    /// [`MatchError::Spectator`], [`MatchError::Ended`], or the error that ended this match client.
    pub fn send_packet(&self, packet: Packet) -> Result<(), MatchError> {
        let Packet { outgoing, has_seats } = packet;
        if has_seats && outgoing.to.is_empty() && !outgoing.to_leader {
            return Err(MatchError::NoRecipients);
        }

        self.shared.session.lock().send_packet(outgoing)
    }

    /// Waits for the next packet, gap or report of throttling. A packet is returned only once [`state`](Self::state)
    /// names its sender. Returns `None` after the end, once the packets before it have been returned. Cancel-safe.
    ///
    /// Each event goes to one of the clones. Beyond 1 MiB of unread packets, one gap replaces them all.
    ///
    /// ```no_run
    /// # use linkstead_client::arena::{MatchClient, PacketEvent};
    /// # async fn example(game: MatchClient) {
    /// while let Some(event) = game.next_packet().await {
    ///     if let PacketEvent::Packet(packet) = event {
    ///         println!("{} bytes from seat {}", packet.data.len(), packet.seat);
    ///     }
    /// }
    /// # }
    /// ```
    pub async fn next_packet(&self) -> Option<PacketEvent> {
        let next = |session: &mut Session| {
            let (_, tick) = session.baselines.position();
            let event = session.inbox.take(tick);
            (event.is_some() || session.end.is_some()).then_some(event)
        };
        wait(&self.shared, &self.shared.signals.packet, next).await
    }

    /// Takes the next event that a state of this tick allows. The C library's states reach the game later.
    #[doc(hidden)]
    pub fn take_packet(&self, tick: u64) -> Option<PacketEvent> {
        self.shared.session.lock().inbox.take(tick)
    }
}
