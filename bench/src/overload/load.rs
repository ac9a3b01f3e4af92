//! The clients of `bench overload`. The open loop sends on a fixed schedule and never retries.

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use bytes::{Buf, BytesMut};
use linkstead::requests::Level;
use prost::Message;
use tokio::io::{AsyncRead, AsyncReadExt, AsyncWrite, AsyncWriteExt};
use tokio::sync::mpsc;
use tokio::task::{JoinSet, LocalSet};
use tokio::time::Instant;
use wire::frame::{self, Decoded, PAYLOAD_BYTES_CEILING};
use wire::payload::{self, Family, Head};

use super::game::{Bottleneck, Item};
use crate::load::{Measured, connect};
use crate::report;

/// The sessions that carry the load, and further ones that send only `critical_plus` requests.
pub const SESSIONS: usize = 200;
const IDLE_SESSIONS: usize = 10;
const CRITICAL_PER_SECOND: f64 = 50.0;
/// The time at half the capacity after the overload.
pub const RECOVERY: Duration = Duration::from_secs(4);
/// The wait for the last replies.
const REPLY_TIMEOUT: Duration = Duration::from_secs(10);
/// The closed loop has enough sessions to saturate either bottleneck, and too few to be limited.
const CAPACITY_SESSIONS: usize = 24;
const CAPACITY_TIME: Duration = Duration::from_secs(1);
const CAPACITY_ROUNDS: usize = 3;

/// One run of the open loop.
pub struct Plan {
    pub bottleneck: Bottleneck,
    /// Requests per second.
    pub capacity: f64,
    /// The multiple of the capacity to send.
    pub load: u32,
    pub overload: Duration,
}

/// One request. Times count from the start of the run.
#[derive(Debug, Clone, Copy)]
pub struct Request {
    pub due: Duration,
    pub session: usize,
    pub level: Level,
    /// The time and result code of its reply.
    pub reply: Option<(Duration, i64)>,
}

/// Returns the best of a few rounds, because a disturbed measurement would raise every ratio.
pub async fn capacity(addr: &str, bottleneck: Bottleneck) -> Result<Measured> {
    let mut best = closed_loop(addr, bottleneck, 0).await?;
    for round in 1..CAPACITY_ROUNDS {
        let measured = closed_loop(addr, bottleneck, round).await?;
        best = if measured.ops_per_s > best.ops_per_s { measured } else { best };
    }
    Ok(best)
}

/// Measures the throughput with one request in flight per session. Each round has its own sessions and keys.
async fn closed_loop(addr: &str, bottleneck: Bottleneck, round: usize) -> Result<Measured> {
    let mut sessions = JoinSet::new();
    let start = Instant::now() + Duration::from_millis(300);
    for session in 0..CAPACITY_SESSIONS {
        let mut stream = connect(addr, None, Some(round * CAPACITY_SESSIONS + session)).await?;
        sessions.spawn(async move {
            let (mut buffer, mut times, mut id) = (BytesMut::new(), Vec::new(), (round << 24) + session);
            loop {
                let sent = Instant::now();
                send(&mut stream, bottleneck, Level::Normal, id).await?;
                let Head { code, .. } = reply(&mut stream, &mut buffer).await?;
                ensure!(code == 0, "failed to measure the capacity: a request got result {code}");
                match Instant::now() {
                    now if now >= start + CAPACITY_TIME => return Ok(times),
                    now => times.extend((now >= start).then(|| now - sent)),
                }
                id += CAPACITY_SESSIONS;
            }
        });
    }
    let times = sessions.join_all().await.into_iter().collect::<Result<Vec<_>>>()?.concat();
    ensure!(!times.is_empty(), "failed to measure the capacity: no reply arrived in {CAPACITY_TIME:?}");
    Ok(Measured { ops_per_s: times.len() as f64 / CAPACITY_TIME.as_secs_f64(), ..report::percentiles(times) })
}

/// Returns the requests of a run in the order of their times.
fn schedule(plan: &Plan) -> Vec<Request> {
    let times = |from: Duration, length: Duration, rate: f64| {
        (0..(length.as_secs_f64() * rate) as u64)
            .map(move |n| (n, from + Duration::from_secs_f64(n as f64 / rate)))
    };
    let overload = times(Duration::ZERO, plan.overload, plan.capacity * f64::from(plan.load));
    let ordinary = overload.chain(times(plan.overload, RECOVERY, plan.capacity / 2.0)).map(|(n, due)| {
        let draw = base::hash::mix(n + 1);
        let level = if n % 2 == 0 { Level::Normal } else { Level::Sheddable };
        Request { due, session: draw as usize % SESSIONS, level, reply: None }
    });
    let critical = times(Duration::ZERO, plan.overload, CRITICAL_PER_SECOND).map(|(n, due)| {
        let turn = n as usize / 2;
        let session = if n % 2 == 0 { turn % SESSIONS } else { SESSIONS + turn % IDLE_SESSIONS };
        Request { due, session, level: Level::CriticalPlus, reply: None }
    });
    let mut all: Vec<_> = ordinary.chain(critical).collect();
    all.sort_by_key(|request| request.due);
    all
}

/// Sends the plan's requests and records their replies.
pub async fn open_loop(addr: &str, plan: &Plan) -> Result<Vec<Request>> {
    let mut requests = schedule(plan);
    let (replied, mut replies) = mpsc::channel(requests.len().max(1));
    let (local, mut writers) = (LocalSet::new(), Vec::new());
    for session in 0..SESSIONS + IDLE_SESSIONS {
        let (mut read, write) = tokio::io::split(connect(addr, None, Some(session)).await?);
        writers.push(write);
        let replied = replied.clone();
        local.spawn_local(async move {
            let mut buffer = BytesMut::new();
            // The requests of a broken connection stay without a reply, and count as errors.
            while let Ok(head) = reply(&mut read, &mut buffer).await {
                let _ = replied.try_send((head, Instant::now()));
            }
        });
    }
    let start = Instant::now();
    let sending = async {
        for (id, request) in requests.iter().enumerate() {
            if start + request.due > Instant::now() {
                tokio::time::sleep_until(start + request.due).await;
            }
            send(&mut writers[request.session], plan.bottleneck, request.level, id).await?;
        }
        for _ in 0..requests.len() {
            let Ok(Some((head, at))) = tokio::time::timeout(REPLY_TIMEOUT, replies.recv()).await else {
                break;
            };
            if let Some(request) = requests.get_mut(head.session as usize - 1) {
                request.reply = Some((at - start, head.code));
            }
        }
        Ok(requests)
    };
    local.run_until(sending).await
}

async fn send(
    write: &mut (impl AsyncWrite + Unpin),
    bottleneck: Bottleneck,
    level: Level,
    id: usize,
) -> Result<()> {
    let (mut out, item) = (BytesMut::new(), Item { key: id as u64 });
    let head = Head::request(id as i64 + 1);
    payload::encode_frame(&mut out, bottleneck.request(level), head, |out| item.encode_raw(out));
    Ok(write.write_all(&out).await?)
}

/// Returns the head of the next reply, and skips other frames.
async fn reply(read: &mut (impl AsyncRead + Unpin), buffer: &mut BytesMut) -> Result<Head> {
    loop {
        while let Decoded::Frame(frame) = frame::decode(buffer, PAYLOAD_BYTES_CEILING)? {
            let ((head, _), used) = (payload::decode(frame.payload)?, frame.whole.len());
            buffer.advance(used);
            if head.family == Family::Response {
                return Ok(head);
            }
        }
        buffer.reserve(4_096);
        if read.read_buf(buffer).await? == 0 {
            bail!("failed to read a reply: linkd closed the connection");
        }
    }
}
