//! The etcd baseline and its load: gRPC puts to three etcd processes with fsync.

use std::process::Command;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use bytes::Bytes;
use tempfile::TempDir;
use tonic::client::Grpc;
use tonic::codegen::http::uri::PathAndQuery;
use tonic::transport::{Channel, Endpoint};
use tonic_prost::ProstCodec;

use super::super::load::Measured;
use super::super::process::{self, Part};
use super::super::tally;
use super::group;
use super::member::{KEY_BYTES, Plan, pair};

/// Connections that the load spreads over, as etcd's own bench does; one is slower at 1,024.
const CHANNELS: usize = 8;
const TIMEOUT: Duration = Duration::from_secs(10);
const WAIT_MAX: Duration = Duration::from_secs(20);

/// `etcdserverpb.PutRequest`, as far as it is used.
#[derive(Clone, PartialEq, prost::Message)]
struct PutRequest {
    #[prost(bytes = "bytes", tag = "1")]
    key: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    value: Bytes,
}

/// `etcdserverpb.PutResponse`, of which nothing is read.
#[derive(Clone, PartialEq, prost::Message)]
struct PutResponse {}

/// Three nodes of one cluster.
pub struct ThreeNodes {
    parts: Vec<Part>,
    _dir: TempDir,
}

impl ThreeNodes {
    pub async fn start(pinned: bool) -> Result<Self> {
        let dir = tempfile::tempdir().context("failed to create a directory for etcd")?;
        let mut addresses = Vec::new();
        for number in 1..=3 {
            addresses.push((format!("n{number}"), process::free_port()?, process::free_port()?));
        }
        let url = |port: u16| format!("http://127.0.0.1:{port}");
        let cluster: Vec<String> =
            addresses.iter().map(|(name, peer, _)| format!("{name}={}", url(*peer))).collect();
        let mut starting = Vec::new();
        for (name, peer, client) in &addresses {
            let mut command = Command::new(if pinned { "taskset" } else { "etcd" });
            if pinned {
                command.args(["-c", "0", "etcd"]);
            }
            let data = dir.path().join(name).display().to_string();
            let (peer, at) = (url(*peer), url(*client));
            command.args(["--name", name, "--data-dir", &data, "--log-level", "fatal"]);
            command.args(["--listen-peer-urls", &peer, "--initial-advertise-peer-urls", &peer]);
            command.args(["--listen-client-urls", &at, "--advertise-client-urls", &at]);
            command.args(["--initial-cluster", &cluster.join(","), "--initial-cluster-state", "new"]);
            command.stderr(std::process::Stdio::null());
            let addr = format!("127.0.0.1:{client}");
            // Start them together: none responds without a quorum.
            starting.push(async move { process::start_silent(command, &addr).await });
        }
        let [one, two, three] = starting.try_into().map_err(|_| anyhow::anyhow!("three nodes"))?;
        let (one, two, three) = tokio::try_join!(one, two, three)?;
        Ok(Self { parts: vec![one, two, three], _dir: dir })
    }

    /// Where they serve, with commas between.
    pub fn addrs(&self) -> String {
        group::addrs(&self.parts)
    }
}

async fn put(channel: &Channel, pair: &[u8]) -> Result<()> {
    let (key, value) = pair.split_at(KEY_BYTES.min(pair.len()));
    let request = PutRequest { key: Bytes::copy_from_slice(key), value: Bytes::copy_from_slice(value) };
    let mut stub = Grpc::new(channel.clone());
    stub.ready().await?;
    let path = PathAndQuery::from_static("/etcdserverpb.KV/Put");
    let codec = ProstCodec::<PutRequest, PutResponse>::default();
    tokio::time::timeout(TIMEOUT, stub.unary(tonic::Request::new(request), path, codec)).await??;
    Ok(())
}

/// Runs the plan on this process's runtime, against the leader.
pub async fn run(plan: &Plan) -> Result<Measured> {
    let fastest = leader(&plan.addr).await?;
    let endpoint = Endpoint::from_shared(format!("http://{fastest}"))?;
    let mut channels = Vec::new();
    for _ in 0..CHANNELS.min(plan.pace.window) {
        channels.push(endpoint.connect().await?);
    }
    tally::of_tasks(&plan.pace, plan.pace.window, move |turn| {
        let channel = channels[turn.task as usize % channels.len()].clone();
        async move {
            let done = put(&channel, &pair(&turn)).await;
            turn.tally.note(turn.began, done.is_ok());
        }
    })
    .await
}

/// Finds the leader as the node with the lowest latency, since followers forward to it.
async fn leader(addrs: &[String]) -> Result<&String> {
    let mut best: Option<(Duration, &String)> = None;
    for addr in addrs {
        let channel = Endpoint::from_shared(format!("http://{addr}"))?.connect().await?;
        let ready = async { while put(&channel, &[0; KEY_BYTES]).await.is_err() {} };
        if tokio::time::timeout(WAIT_MAX, ready).await.is_err() {
            bail!("timed out waiting for etcd at {addr} to accept a put");
        }
        let mut times = Vec::new();
        for _ in 0..20 {
            let began = std::time::Instant::now();
            put(&channel, &[0; KEY_BYTES]).await?;
            times.push(began.elapsed());
        }
        times.sort();
        let median = times[times.len() / 2];
        if best.is_none_or(|(fastest, _)| median < fastest) {
            best = Some((median, addr));
        }
    }
    best.map(|(_, addr)| addr).context("no node of etcd")
}
