//! The example of packets in docs/guides/rust-client.md.

use client::arena::{MatchClient, MatchError, Packet, PacketEvent};

const CURSOR: u32 = 1;
const RESYNC: u32 = 2;

pub async fn share_cursor(game: &MatchClient, position: Vec<u8>) -> Result<(), MatchError> {
    game.send_packet(Packet::new(CURSOR, position).unreliable())?;
    while let Some(event) = game.next_packet().await {
        match event {
            PacketEvent::Packet(packet) if packet.channel == CURSOR => {
                println!("seat {} points at {:?}", packet.seat, packet.data);
            }
            PacketEvent::Gap { .. } => game.send_packet(Packet::new(RESYNC, "").to_leader())?,
            PacketEvent::Throttled { count } => println!("{count} packets exceeded a limit; send less"),
            _ => {}
        }
    }
    Ok(())
}
