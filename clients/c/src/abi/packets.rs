//! The functions of a match's packets. Their events are in `event`.

use client::arena::{MatchError, Packet};

use super::client::{Handle, with_open};
use super::{Bytes, Status, guard};
use crate::session::Session;

/// A flag of linkstead_match_send_packet: the packet may be lost or overtaken.
pub const LINKSTEAD_PACKET_UNRELIABLE: u32 = 1;
/// A flag of linkstead_match_send_packet: the packet goes to the leader, even if that is the sender.
pub const LINKSTEAD_PACKET_TO_LEADER: u32 = 2;
/// A flag of linkstead_match_send_packet: the packet goes to `seats`, which may include the sender's.
pub const LINKSTEAD_PACKET_TO_SEATS: u32 = 4;

/// Queues a packet of at most 16 KiB for the match of the operation `joined`, which must have had its JOINED event.
/// Without `flags`, it is reliable and goes to all other players and to the spectators. `seats` may be null if
/// `seat_count` is 0, as it must be without LINKSTEAD_PACKET_TO_SEATS.
///
/// The packets of the next millisecond share its write, or those of up to 8 ms beyond 125 writes a second. During a
/// recovery it is dropped, and if it was reliable, its receivers get a gap.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_match_send_packet(
    client: Option<&Handle>,
    joined: u64,
    channel: u32,
    data: Bytes,
    flags: u32,
    seats: *const u32,
    seat_count: usize,
) -> Status {
    let send = |session: &mut Session| {
        let packet = with_flags(Packet::new(channel, data.copy()?), flags, copy_seats(seats, seat_count)?)?;
        session.game(joined)?.send_packet(packet).map_err(|error| match error {
            MatchError::PacketTooLarge(_) | MatchError::Client(client::Error::TooLarge { .. }) => {
                Status::TooLarge
            }
            MatchError::NoPackets => Status::NoPackets,
            MatchError::Spectator => Status::Spectator,
            MatchError::NoRecipients => Status::NoRecipients,
            // The client has left, or the operation's last event waits for a poll.
            _ => Status::UnknownId,
        })
    };
    guard(|| with_open(client, send))
}

/// Starts the PACKET, GAP and THROTTLED events of the operation `joined`, also before its JOINED event. A packet
/// follows the STATE that names its sender. Until this call and between polls, up to 1 MiB of packets wait; beyond
/// that, one gap replaces them.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_match_receive_packets(client: Option<&Handle>, joined: u64) -> Status {
    guard(|| with_open(client, |session| session.receive_packets(joined)))
}

fn copy_seats(seats: *const u32, count: usize) -> Result<Vec<u32>, Status> {
    match (seats.is_null(), count) {
        (_, 0) => Ok(Vec::new()),
        (true, _) => Err(Status::NullPointer),
        (false, count) if u16::try_from(count).is_err() => Err(Status::InvalidArgument),
        // SAFETY: The pointer is not null, and the caller guarantees `count` readable seats during the call.
        (false, count) => Ok(unsafe { std::slice::from_raw_parts(seats, count) }.to_vec()),
    }
}

fn with_flags(mut packet: Packet, flags: u32, seats: Vec<u32>) -> Result<Packet, Status> {
    if flags & !(LINKSTEAD_PACKET_UNRELIABLE | LINKSTEAD_PACKET_TO_LEADER | LINKSTEAD_PACKET_TO_SEATS) != 0 {
        return Err(Status::InvalidArgument);
    }

    if flags & LINKSTEAD_PACKET_UNRELIABLE != 0 {
        packet = packet.unreliable();
    }
    if flags & LINKSTEAD_PACKET_TO_LEADER != 0 {
        packet = packet.to_leader();
    }
    if flags & LINKSTEAD_PACKET_TO_SEATS != 0 {
        return Ok(packet.to(seats));
    }
    // A forgotten flag must not send a private packet to all.
    if seats.is_empty() { Ok(packet) } else { Err(Status::InvalidArgument) }
}
