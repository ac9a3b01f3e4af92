//! `bench fanout --baseline colyseus`: one room of WebSocket clients. The same client code drives both servers.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail, ensure};
use base::TypeId;
use bytes::{Buf, Bytes, BytesMut};
use futures_util::{SinkExt, StreamExt};
use prost::Message as _;
use serde_json::json;
use tokio::net::TcpStream;
use tokio::sync::Notify;
use tokio::task::JoinSet;
use tokio_tungstenite::WebSocketStream;
use tokio_tungstenite::tungstenite::Message;
use tokio_tungstenite::tungstenite::protocol::WebSocketConfig;
use wire::Push;
use wire::auth::{AUTH, Auth};
use wire::frame::{self, Decoded, PAYLOAD_BYTES_CEILING};
use wire::payload::{self, Head};

use super::cluster::{self, LINKD};
use super::colyseus;
use super::game::{self, Letter, Post, Town};
use crate::load::Measured;
use crate::process;
use crate::report::{self, Row, Target};

const BENCH: &str = "fanout";
const MEMBERS: u32 = 100;
/// Each workload with its messages in flight. With one, a server cannot combine writes.
pub const WORKLOADS: [(&str, u64); 2] = [("room-32", 32), ("room-1", 1)];
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(10);

type Socket = WebSocketStream<TcpStream>;

#[derive(Clone, Copy)]
enum Server {
    Linkstead,
    Colyseus,
}

#[derive(Default)]
struct Deliveries {
    count: AtomicU64,
    progress: Notify,
}

/// Measures both servers with `window` messages in flight.
pub async fn compare(workload: &str, window: u64, duration: Duration, as_json: bool) -> Result<()> {
    let theirs = {
        let (server, _dir) = colyseus::start()?;
        measure(Server::Colyseus, &server.addr, &[server.pid()], window, duration).await?
    };
    let (mut cluster, addr) = (cluster::start(game::WITH_SESSIONS, 1).await?, process::free_addr()?);
    let linkd =
        cluster.linkd("linkd-1", &process::free_addr()?, &format!("{LINKD} linkd.ws_listen={addr}")).await?;
    let pids = [linkd.pid()?, cluster.providers[0].pid()?];
    let ours = measure(Server::Linkstead, &addr, &pids, window, duration).await?;
    let limits = format!("{MEMBERS} WebSocket clients, 64 B of text, {window} in flight");
    for (subject, (measured, cpu_ns)) in [("colyseus", theirs), ("linkstead", ours)] {
        let row = Row { bench: BENCH, subject, workload, measured, pinned: false, limits: &limits };
        report::row_with(&row, &json!({ "cpu_ns_per_delivery": cpu_ns.round() }), as_json);
    }
    report::ratio(BENCH, workload, "colyseus", &ours.0, &theirs.0, as_json);
    let target = Target { figure: "cpu_ratio", least: false, measured: ours.1 / theirs.1, target: 0.25 };
    report::target(BENCH, workload, &target, as_json);
    Ok(())
}

/// Returns the figures, and the server's CPU time per delivery in nanoseconds.
async fn measure(
    server: Server,
    addr: &str,
    pids: &[u32],
    window: u64,
    duration: Duration,
) -> Result<(Measured, f64)> {
    let (deliveries, mut members, mut senders) =
        (Arc::new(Deliveries::default()), JoinSet::new(), Vec::new());
    for player in 0..MEMBERS {
        let (sender, mut receiver) = server.join(addr, player).await?.split();
        let (deliveries, mut input) = (deliveries.clone(), BytesMut::new());
        senders.push(sender);
        members.spawn(async move {
            while let Some(Ok(message)) = receiver.next().await {
                let Message::Binary(bytes) = message else { continue };
                deliveries.count.fetch_add(server.letters(&bytes, &mut input)?, Ordering::AcqRel);
                deliveries.progress.notify_one();
            }
            anyhow::Ok(())
        });
    }
    let mut send = async |duration: Duration| {
        deliveries.count.store(0, Ordering::Release);
        let (began, mut sent_at, mut latencies) = (Instant::now(), Vec::new(), Vec::new());
        loop {
            let delivered = deliveries.count.load(Ordering::Acquire);
            let complete = sent_at.iter().take((delivered / u64::from(MEMBERS)) as usize);
            latencies.extend(complete.skip(latencies.len()).map(Instant::elapsed));
            let (in_flight, is_over) =
                (sent_at.len() - latencies.len(), !sent_at.is_empty() && began.elapsed() >= duration);
            if is_over && in_flight == 0 {
                let ops_per_s = delivered as f64 / began.elapsed().as_secs_f64();
                return Ok((Measured { ops_per_s, ..report::percentiles(latencies) }, delivered));
            } else if !is_over && (in_flight as u64) < window {
                // The members take turns, as in a chat.
                let sender = &mut senders[sent_at.len() % MEMBERS as usize];
                sent_at.push(Instant::now());
                sender.send(Message::Binary(server.post(sent_at.len() as i64))).await?;
            } else if tokio::time::timeout(DELIVERY_TIMEOUT, deliveries.progress.notified()).await.is_err() {
                bail!("only {delivered} of {} messages arrived", sent_at.len() * MEMBERS as usize);
            }
        }
    };
    // Node.js compiles its hot code during the warm-up.
    send(duration / 2).await?;
    let before = process::cpu_time(pids)?;
    let (measured, delivered) = send(duration).await?;
    Ok((measured, process::cpu_time(pids)?.saturating_sub(before).as_nanos() as f64 / delivered as f64))
}

impl Server {
    async fn join(self, addr: &str, player: u32) -> Result<Socket> {
        let path = match self {
            Self::Linkstead => String::new(),
            Self::Colyseus => colyseus::reserve_seat(addr, "world").await?,
        };
        // The library clears its whole read buffer before each read.
        let (stream, config) =
            (net::Tcp::dial(addr).await?, WebSocketConfig::default().read_buffer_size(4_096));
        let connecting =
            tokio_tungstenite::client_async_with_config(format!("ws://{addr}/{path}"), stream, Some(config));
        let (mut socket, _) = connecting.await?;
        match self {
            Self::Linkstead => {
                let account = game::account(player);
                let auth = Auth { account: account.as_bytes(), ..Auth::default() };
                call(&mut socket, AUTH, |out| auth.encode(out)).await.context("failed to log in")?;
                call(&mut socket, Town::JOIN.type_id, |_| {}).await.context("failed to join the channel")?;
            }
            Self::Colyseus => {
                let joined = socket.next().await.context("Colyseus closed a connection")??.into_data();
                ensure!(
                    joined.first() == Some(&colyseus::JOIN_ROOM),
                    "Colyseus refused a client: {joined:?}"
                );
                socket.send(Message::binary(vec![colyseus::JOIN_ROOM])).await?;
            }
        }
        Ok(socket)
    }

    fn post(self, request: i64) -> Bytes {
        match self {
            Self::Linkstead => {
                let (mut out, post) = (BytesMut::new(), Post { first: 0, count: MEMBERS, number: 1 });
                payload::encode_frame(&mut out, Town::PUBLISH.type_id, Head::request(request), |out| {
                    post.encode_raw(out)
                });
                out.freeze()
            }
            Self::Colyseus => Bytes::from_static(colyseus::POST),
        }
    }

    /// Counts the letters in a WebSocket message. `input` holds an incomplete frame.
    fn letters(self, message: &[u8], input: &mut BytesMut) -> Result<u64> {
        if matches!(self, Self::Colyseus) {
            return Ok(u64::from(message.first() == Some(&colyseus::ROOM_DATA)));
        }
        input.extend_from_slice(message);
        let mut letters = 0;
        while let Decoded::Frame(frame) = frame::decode(input, PAYLOAD_BYTES_CEILING)? {
            letters += u64::from(frame.type_id == Letter::TYPE_ID);
            input.advance(frame.whole.len());
        }
        Ok(letters)
    }
}

/// Sends a request to a linkd, and waits for its successful reply.
async fn call(socket: &mut Socket, protocol: TypeId, body: impl FnOnce(&mut BytesMut)) -> Result<()> {
    let mut bytes = BytesMut::new();
    payload::encode_frame(&mut bytes, protocol, Head::request(1), body);
    socket.send(Message::Binary(bytes.split().freeze())).await?;
    loop {
        bytes.extend_from_slice(&socket.next().await.context("the linkd closed a connection")??.into_data());
        while let Decoded::Frame(frame) = frame::decode(&bytes, PAYLOAD_BYTES_CEILING)? {
            if frame.type_id == protocol {
                let code = payload::decode(frame.payload)?.0.code;
                ensure!(code == 0, "the reply has the result {code}");
                return Ok(());
            }
            bytes.advance(frame.whole.len());
        }
    }
}
