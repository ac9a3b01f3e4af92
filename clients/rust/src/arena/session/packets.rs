//! Sends a session's packets in batches, and answers the host's statuses. The inbox orders received packets.

use std::time::Duration;

use prost::Message;
use tokio::time::Instant;
use wire::arena::packets::{
    self, BATCH_BYTES_MAX, BATCH_PACKETS_MAX, Batch, Delivery, Outgoing, PACKET_BYTES_MAX,
};

use super::Session;
use crate::arena::MatchError;
use crate::link::checked_len;

/// How long a batch waits for further packets of a caller that runs in parallel with the session's task. Without the
/// wait, each packet of a frame could leave alone, and exceed the gateway's rate of frames.
const FRAME_DELAY: Duration = Duration::from_millis(1);
/// The mean time between batches. A gateway rejects more than 200 frames a second, which a fast game would exceed.
const PACE_INTERVAL: Duration = Duration::from_millis(8);
/// The unused time that later batches may use up, so that uneven frames are not delayed.
const PACE_BURST: Duration = Duration::from_millis(64);
/// A gateway takes 256 KiB a second, and counts the frames that it rejects, so a small excess would lose all packets.
const UPLOAD_BYTES_PER_SECOND_MIN: u64 = 224 * 1024;
const UPLOAD_BURST: Duration = Duration::from_secs(3);
/// The bytes that a packet costs beyond its data.
const OVERHEAD_BYTES: usize = 32;
/// The most bytes of a batch's payload beside its packets.
const BATCH_HEAD_BYTES_MAX: u32 = 64;

/// The next batch. A full one is sent at once, so the connection's send buffer is the only longer queue.
#[derive(Debug, Default)]
pub(super) struct Outbox {
    /// The seat's rate from the latest join; 0 in a match without packets.
    pub bytes_per_second: u64,
    /// When the queued packets leave.
    pub due: Option<Instant>,
    /// No batch is due before this time.
    paced_until: Option<Instant>,
    batch: Batch,
    /// The encoded size of the queued packets.
    bytes: usize,
    /// The time up to which the packets have used the rate of the upload.
    spent_until: Option<Instant>,
    /// The reliable packets after the queued ones that have exceeded that rate.
    skipped: u64,
}

impl Outbox {
    fn schedule(&mut self, now: Instant) {
        let frame_end = if tokio::task::try_id().is_some() { now } else { now + FRAME_DELAY };
        self.due = Some(self.paced_until.map_or(frame_end, |until| until.max(frame_end)));
    }

    /// Returns false if a packet exceeds the upload's rate. After a skipped one, the batch takes no more.
    fn spend(&mut self, now: Instant, bytes: usize) -> bool {
        let from = self.spent_until.map_or(now, |until| until.max(now));
        if from >= now + UPLOAD_BURST || self.skipped > 0 {
            return false;
        }

        let rate = UPLOAD_BYTES_PER_SECOND_MIN.max(self.bytes_per_second / 4);
        self.spent_until =
            Some(from + Duration::from_nanos((bytes + OVERHEAD_BYTES) as u64 * 1_000_000_000 / rate));
        true
    }

    /// Counts a batch. One that could not wait for its turn delays the next by at most one interval.
    fn pace(&mut self, now: Instant) {
        let earliest = now.checked_sub(PACE_BURST).unwrap_or(now);
        let turn = self.paced_until.map_or(earliest, |until| until.clamp(earliest, now));
        self.paced_until = Some(turn + PACE_INTERVAL);
    }
}

impl Session {
    pub fn send_packet(&mut self, packet: Outgoing) -> Result<(), MatchError> {
        self.check_playing()?;
        if self.outbox.bytes_per_second == 0 {
            return Err(MatchError::NoPackets);
        }
        if packet.data.len() > PACKET_BYTES_MAX {
            return Err(MatchError::PacketTooLarge(packet.data.len()));
        }
        let payload_bytes_max = self.client.options().payload_bytes_max.saturating_sub(BATCH_HEAD_BYTES_MAX);
        checked_len(&packet, payload_bytes_max)?;

        if self.outbox.spend(Instant::now(), packet.data.len()) {
            self.queue_packet(packet, payload_bytes_max);
        } else {
            self.outbox.skipped += u64::from(!packet.is_unreliable);
            self.inbox.add_throttled(1);
            self.signals.packet.notify_waiters();
        }

        if self.is_recovering() {
            self.send_batch();
        } else if self.outbox.due.is_none() {
            self.outbox.schedule(Instant::now());
            self.signals.timer.notify_one();
        }
        Ok(())
    }

    fn queue_packet(&mut self, packet: Outgoing, payload_bytes_max: u32) {
        let bytes = prost::encoding::message::encoded_len(5, &packet);
        let bytes_max = BATCH_BYTES_MAX.min(payload_bytes_max as usize);
        if self.outbox.batch.packets.len() == BATCH_PACKETS_MAX || self.outbox.bytes + bytes > bytes_max {
            self.flush_packets();
        }

        self.outbox.batch.packets.push(packet);
        self.outbox.bytes += bytes;
    }

    /// Sends the queued packets, if there are any, without waiting for their turn.
    pub fn flush_packets(&mut self) {
        if !self.outbox.batch.packets.is_empty() {
            self.send_batch();
        }
    }

    /// Sends the batch, even an empty one. If that is impossible, its packets are dropped and its echo stays.
    pub(super) fn send_batch(&mut self) {
        let is_ready = !self.is_recovering();
        if let (true, Some(link), Some(joined)) = (is_ready, &self.link, &self.joined) {
            let batch = &mut self.outbox.batch;
            batch.match_id = self.join.match_id;
            batch.session = joined.session;
            let type_id = packets::batch(self.protocols.join.type_id.module().0).type_id;
            if link.notify(type_id, batch, self.client.options().payload_bytes_max).is_ok() {
                batch.echo = 0;
                self.outbox.pace(Instant::now());
            }
        }

        // Dropped packets count too, so that the host notices their loss.
        let batch = &mut self.outbox.batch;
        batch.sequence += batch.packets.drain(..).filter(|packet| !packet.is_unreliable).count() as u64;
        batch.sequence += std::mem::take(&mut self.outbox.skipped);
        self.outbox.bytes = 0;
        self.outbox.due = None;
    }

    pub(super) fn delivery(&mut self, protocol: i32, body: &[u8]) -> Result<(), prost::DecodeError> {
        let delivery = Delivery::decode(body)?;
        if delivery.match_id != self.join.match_id || delivery.epoch < self.inbox.epoch {
            return Ok(());
        }

        if protocol == packets::UNRELIABLE {
            let (_, tick) = self.baselines.position();
            self.inbox.add_unreliable(delivery, tick);
        } else {
            if delivery.time != 0 {
                self.outbox.batch.echo = delivery.time;
                self.send_batch();
            }
            self.inbox.add_reliable(delivery);
        }
        self.signals.packet.notify_waiters();
        Ok(())
    }
}
