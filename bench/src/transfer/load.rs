//! Sessions that each keep a number of transfers outstanding. They write frames directly, so that the clients take
//! little of the machine.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Instant;

use anyhow::{Result, ensure};
use base::{TypeId, hash};
use bytes::{Buf, BytesMut};
use net::Secured;
use prost::Message;
use servers::Rng;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::task::JoinSet;
use wire::frame::{self, Decoded, PAYLOAD_BYTES_CEILING};
use wire::payload::{self, Family, Head};

use super::game::Transfer;
use crate::load::{Measured, connect};
use crate::tally::{Pace, Tally};

pub const ZIPF_EXPONENT: f64 = 1.5;

/// Chooses accounts uniformly, or by Zipf's law.
pub struct Choice {
    accounts: u32,
    /// The cumulative weights of the accounts. Empty if they are equal.
    weights: Vec<f64>,
}

impl Choice {
    pub fn new(accounts: u32, hot: bool) -> Self {
        let weights = (1..=accounts).filter(|_| hot).scan(0.0, |sum, rank| {
            *sum += f64::from(rank).powf(-ZIPF_EXPONENT);
            Some(*sum)
        });
        Self { accounts, weights: weights.collect() }
    }

    pub fn pick(&self, random: u64) -> u32 {
        let Some(total) = self.weights.last() else { return (random % u64::from(self.accounts)) as u32 };
        let point = (random >> 11) as f64 / (1_u64 << 53) as f64 * total;
        self.weights.partition_point(|sum| *sum < point) as u32
    }
}

pub struct Outcome {
    pub measured: Measured,
    /// All acknowledged transfers, including those of the warm-up.
    pub acknowledged: u64,
    /// The errors by name.
    pub failures: BTreeMap<String, u64>,
}

struct Session {
    stream: Secured<TcpStream>,
    protocol: TypeId,
    choice: Arc<Choice>,
    rng: Rng,
    tally: Tally,
    acknowledged: u64,
    failures: Vec<i64>,
}

/// Runs the load, and returns when every request has a reply.
pub async fn run(
    addr: &str,
    sessions: usize,
    protocol: TypeId,
    choice: Choice,
    pace: &Pace,
) -> Result<Outcome> {
    let (choice, mut streams, mut running) = (Arc::new(choice), Vec::new(), JoinSet::new());
    for number in 0..sessions {
        streams.push(connect(addr, None, Some(number)).await?);
    }
    let mut total = Tally::new(pace)?;
    for (stream, number) in streams.into_iter().zip(0..) {
        let choice = choice.clone();
        let tally = Tally::new(pace)?;
        let rng = Rng::from_state(hash::mix(number));
        let session = Session { stream, protocol, choice, rng, tally, acknowledged: 0, failures: Vec::new() };
        running.spawn(session.run(pace.window));
    }
    let (mut acknowledged, mut failures) = (0, BTreeMap::new());
    for session in running.join_all().await {
        let session = session?;
        total.add(&session.tally)?;
        acknowledged += session.acknowledged;
        for result in session.failures {
            let code = wire::Code::find(result as i32)
                .map_or_else(|| result.to_string(), |code| code.name.to_owned());
            *failures.entry(code).or_default() += 1;
        }
    }
    Ok(Outcome { measured: total.measured(), acknowledged, failures })
}

impl Session {
    async fn run(mut self, window: usize) -> Result<Self> {
        let (mut out, mut input) = (BytesMut::new(), BytesMut::with_capacity(4 * 1024));
        let (mut sent_at, mut requests, mut now) = (HashMap::new(), 1.., Instant::now());
        loop {
            let free = if self.tally.is_over(now) { 0 } else { window - sent_at.len() };
            for request in requests.by_ref().take(free) {
                let transfer = Transfer { from: self.account(), to: self.account(), request };
                let head = Head::request(request as i64);
                payload::encode_frame(&mut out, self.protocol, head, |out| transfer.encode_raw(out));
                sent_at.insert(request as i64, now);
            }
            if sent_at.is_empty() {
                return Ok(self);
            }
            self.stream.write_all_buf(&mut out).await?;
            input.reserve(2 * 1024);
            ensure!(self.stream.read_buf(&mut input).await? > 0, "the linkd has closed a connection");
            now = Instant::now();
            while let Decoded::Frame(frame) = frame::decode(&input, PAYLOAD_BYTES_CEILING)? {
                let ((head, _), used) = (payload::decode(frame.payload)?, frame.whole.len());
                if let Some(sent) =
                    (head.family == Family::Response).then(|| sent_at.remove(&head.session)).flatten()
                {
                    self.count(head.code, sent, now);
                }
                input.advance(used);
            }
        }
    }

    fn account(&mut self) -> u32 {
        self.choice.pick(self.rng.draw())
    }

    fn count(&mut self, result: i64, sent: Instant, now: Instant) {
        if result == 0 {
            self.acknowledged += 1;
            self.tally.note(sent, now);
        } else {
            self.tally.errors += 1;
            self.failures.push(result);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The first account's share is 1 / zeta(1.5).
    #[test]
    fn hot_choice_follows_zipf() {
        let share = |hot| {
            let choice = Choice::new(100_000, hot);
            (0..20_000).filter(|n| choice.pick(hash::mix(*n)) == 0).count() as f64 / 20_000.0
        };
        assert!((share(true) - 0.383).abs() < 0.015 && share(false) < 0.001);
    }
}
