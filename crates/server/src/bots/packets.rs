//! The packets of a bot in a relayed match. Each has its number, so the others can check their order and their gaps.

use std::collections::BTreeMap;
use std::time::Duration;

use linkstead::client::arena::{MatchClient, Packet, PacketEvent, ReceivedPacket};
use linkstead::client::bots::{Bot, Failure};
use linkstead::tokio::time::timeout;
use linkstead_kit::messages::RelayEntity;

const PACKETS_PER_FRAME: u32 = 3;
/// A packet's data is its sender's ID and its number.
const DATA_BYTES: usize = 16;

pub(super) struct Streams {
    /// Distinguishes this match client from the others that have had its seat.
    id: u64,
    sent: u64,
    /// The next number of each sender, by its ID.
    expected: BTreeMap<u64, u64>,
    /// For each seat, and under `None` for all, the count of `events` at its last gap.
    gaps: BTreeMap<Option<u32>, u64>,
    /// The count of `events` at each sender's last packet.
    heard: BTreeMap<u64, u64>,
    events: u64,
}

impl Streams {
    pub fn new(bot: &mut Bot) -> Self {
        let id = bot.random.number();
        Self {
            id,
            sent: 0,
            expected: BTreeMap::new(),
            gaps: BTreeMap::new(),
            heard: BTreeMap::new(),
            events: 0,
        }
    }

    pub fn send(&mut self, game: &MatchClient) {
        for _ in 0..PACKETS_PER_FRAME {
            let data = [self.id, self.sent].map(u64::to_le_bytes).concat();
            // The bot's next input reports the end of the match client. An older server has no packets.
            let _ = game.send_packet(Packet::new(1, data.clone()).unreliable().to_leader());
            self.sent += u64::from(game.send_packet(Packet::new(0, data)).is_ok());
        }
    }

    /// Checks the packets that have arrived.
    pub async fn check(&mut self, bot: &mut Bot, game: &MatchClient) -> Result<(), Failure> {
        while let Ok(Some(event)) = timeout(Duration::ZERO, game.next_packet()).await {
            self.events += 1;
            let mistake = match event {
                PacketEvent::Packet(packet) => self.mistake_in(game, &packet),
                PacketEvent::Gap { seat, .. } => self.gaps.insert(seat, self.events).and(None),
                _ => None,
            };
            if let Some(mistake) = mistake {
                bot.check(false, format!("in match {}, {mistake}", game.match_id()))?;
            }
        }
        Ok(())
    }

    fn mistake_in(&mut self, game: &MatchClient, packet: &ReceivedPacket) -> Option<String> {
        let seat = packet.seat;
        let state = game.state().and_then(|state| state.entity::<RelayEntity>(0)?.ok());
        if state.and_then(|it| it.roster).is_none_or(|roster| roster.players.len() <= seat as usize) {
            return Some(format!("a packet of seat {seat} came before the roster"));
        }

        // People may play beside the bots.
        let data = <[u8; DATA_BYTES]>::try_from(&packet.data[..]).ok().filter(|_| packet.is_reliable)?;
        let [sender, number] = [0, 1].map(|at| u64::from_le_bytes(data.as_chunks().0[at]));
        let expected = self.expected.insert(sender, number.saturating_add(1)).unwrap_or(0);
        let heard = self.heard.insert(sender, self.events).unwrap_or(0);

        let has_gap = [Some(seat), None].iter().any(|key| self.gaps.get(key).is_some_and(|at| *at > heard));
        let is_right = number == expected || number > expected && has_gap;
        (!is_right).then(|| format!("seat {seat} sent packet {number} where {expected} or a gap was due"))
    }
}
