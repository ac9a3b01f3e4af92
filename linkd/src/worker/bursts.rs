//! Send buffers beyond `linkd.out_queue_max`. A large reply or a burst of pushes fills the buffer of the
//! fastest client, so a buffer may grow while its client reads, within a budget that all clients share.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use base::LinkSid;
use net::Outbox;

/// The clients of one worker whose send buffers exceed the base limit.
pub struct Bursts {
    base_bytes: usize,
    client_bytes_max: usize,
    total_bytes_max: usize,
    /// A client stays until its connection is gone, because a closing connection still holds its buffer.
    clients: BTreeMap<LinkSid, Burst>,
    /// The sum of the clients' `excess`.
    total: usize,
}

struct Burst {
    outbox: Outbox,
    /// The bytes beyond the base limit when they were last counted. The client may have read some since.
    excess: usize,
    /// [`Outbox::written`] at the last push, and the bytes admitted since it last changed.
    written: u64,
    without_progress: usize,
}

impl Bursts {
    /// The two limits count the bytes beyond `base_bytes`.
    pub fn new(base_bytes: usize, client_bytes_max: usize, total_bytes_max: usize) -> Self {
        let client_bytes_max = client_bytes_max.min(total_bytes_max);
        Self { base_bytes, client_bytes_max, total_bytes_max, clients: BTreeMap::new(), total: 0 }
    }

    /// Returns whether a frame of `len` bytes may join a buffer that it would take beyond the base limit.
    /// Other clients that lose their buffers to it are added to `evicted`.
    pub fn admit(&mut self, sid: LinkSid, outbox: &Outbox, len: usize, evicted: &mut Vec<LinkSid>) -> bool {
        // The socket has not been offered the frames of this batch yet.
        outbox.flush();
        let (queued, written) = (outbox.queued(), outbox.written());
        let excess = (queued + len).saturating_sub(self.base_bytes);
        if queued == 0 || excess == 0 {
            return true;
        }
        let new = || Burst { outbox: outbox.clone(), excess: 0, written, without_progress: 0 };
        let burst = self.clients.entry(sid).or_insert_with(new);
        if burst.written != written {
            (burst.written, burst.without_progress) = (written, 0);
        }
        if excess > self.client_bytes_max || burst.without_progress > self.client_bytes_max / 4 {
            return false;
        }
        burst.without_progress += len;
        self.total = self.total - burst.excess + excess;
        burst.excess = excess;
        if self.total > self.total_bytes_max {
            self.reclaim(sid, len, evicted);
        }
        self.clients.contains_key(&sid)
    }

    /// Counts the buffers again, with `len` more bytes for `pushing`, and drops those of the clients that
    /// have been stalled longest. It frees an eighth of the budget, so that it does not run for every frame.
    fn reclaim(&mut self, pushing: LinkSid, len: usize, evicted: &mut Vec<LinkSid>) {
        self.clients.retain(|&sid, burst| {
            let queued = burst.outbox.queued() + if sid == pushing { len } else { 0 };
            burst.excess = queued.saturating_sub(self.base_bytes);
            burst.excess > 0
        });
        self.total = self.clients.values().map(|burst| burst.excess).sum();
        let mut order: Vec<_> = self.clients.keys().copied().collect();
        order.sort_by_cached_key(|sid| Reverse(self.clients[sid].outbox.stalled_for()));
        for sid in order {
            if self.total <= self.total_bytes_max - self.total_bytes_max / 8 {
                break;
            }
            self.clients[&sid].outbox.abandon();
            self.remove(sid);
            evicted.extend((sid != pushing).then_some(sid));
        }
    }

    /// Returns a client's share to the budget.
    pub fn remove(&mut self, sid: LinkSid) {
        self.total -= self.clients.remove(&sid).map_or(0, |burst| burst.excess);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::time::Duration;
    use tokio::io::{AsyncReadExt, DuplexStream};

    /// A client whose socket holds 10 bytes.
    struct Peer {
        sid: LinkSid,
        outbox: Outbox,
        socket: DuplexStream,
    }

    impl Peer {
        fn new(sid: u64) -> Self {
            let (ours, socket) = tokio::io::duplex(10);
            let outbox = Outbox::new(ours, usize::MAX, 0);
            tokio::spawn(net::outbox::drive(outbox.clone()));
            Self { sid: LinkSid(sid), outbox, socket }
        }

        fn push(&self, bursts: &mut Bursts, evicted: &mut Vec<LinkSid>) -> bool {
            bursts.admit(self.sid, &self.outbox, 100, evicted)
                && self.outbox.push(100, |out| out.extend_from_slice(&[0; 100])).is_ok()
        }

        async fn read(&mut self, bytes: usize) {
            self.outbox.wake();
            self.socket.read_exact(&mut vec![0; bytes]).await.unwrap();
        }
    }

    #[tokio::test(start_paused = true)]
    async fn buffer_grows_further_while_its_client_reads() {
        let (mut bursts, mut evicted) = (Bursts::new(100, 4_000, 100_000), Vec::new());
        let (stalled, mut reading) = (Peer::new(1), Peer::new(2));
        while stalled.push(&mut bursts, &mut evicted) {}
        assert!((1_000..=1_200).contains(&stalled.outbox.queued()), "{}", stalled.outbox.queued());
        while reading.push(&mut bursts, &mut evicted) {
            reading.read(20).await;
        }
        assert!((4_000..=4_100).contains(&reading.outbox.queued()), "{}", reading.outbox.queued());
        assert!(evicted.is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn full_budget_evicts_the_client_stalled_longest() {
        let (mut bursts, mut evicted) = (Bursts::new(100, 4_000, 1_000), Vec::new());
        let (mut reading, stalled) = (Peer::new(1), Peer::new(2));
        for _ in 0..4 {
            assert!(reading.push(&mut bursts, &mut evicted) && stalled.push(&mut bursts, &mut evicted));
        }
        tokio::time::advance(Duration::from_secs(1)).await;
        while evicted.is_empty() {
            reading.read(20).await;
            assert!(reading.push(&mut bursts, &mut evicted));
        }
        assert_eq!(evicted, [stalled.sid]);
        assert!(stalled.outbox.is_closing());
        bursts.remove(reading.sid);
        assert_eq!(bursts.total, 0);
    }
}
