//! A Colyseus server and the part of its client protocol that joins a room.

use std::fs;
use std::process::{Command, Stdio};

use anyhow::{Context, Result, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper_util::rt::TokioIo;
use serde_json::Value;
use tempfile::TempDir;

use crate::process::{self, Part};

/// The first byte of a message.
pub const JOIN_ROOM: u8 = 10;
pub const ROOM_DATA: u8 = 13;
pub const ROOM_STATE: u8 = 14;
pub const ROOM_STATE_PATCH: u8 = 15;
/// The message `post` with the number 1, in MessagePack.
pub const POST: &[u8] = b"\x0d\xa4post\x01";

const FILES: [(&str, &str); 3] = [
    ("package.json", include_str!("../../colyseus/package.json")),
    ("package-lock.json", include_str!("../../colyseus/package-lock.json")),
    ("server.js", include_str!("../../colyseus/server.js")),
];

/// Installs the server in a temporary directory, and starts it.
pub fn start() -> Result<(Part, TempDir)> {
    let dir = tempfile::tempdir().context("failed to create a directory for Colyseus")?;
    for (name, text) in FILES {
        fs::write(dir.path().join(name), text).with_context(|| format!("failed to write {name}"))?;
    }
    let mut npm = Command::new("npm");
    npm.args(["ci", "--ignore-scripts", "--engine-strict", "--no-audit", "--no-fund"])
        .current_dir(&dir)
        .stdout(Stdio::null());
    let status = npm.status().context("failed to run npm; install Node.js 26 or later")?;
    ensure!(
        status.success(),
        "failed to install Colyseus: npm ended with {status}; it needs Node.js 26 or later"
    );
    let mut node = Command::new("node");
    node.args(["server.js", &process::free_port()?.to_string()])
        .env("NODE_ENV", "production")
        .current_dir(&dir);
    Ok((process::start(node)?, dir))
}

/// Reserves a seat in a room of this type, and returns the path at which to take it.
pub async fn reserve_seat(addr: &str, room: &str) -> Result<String> {
    let stream = TokioIo::new(net::Tcp::dial(addr).await?);
    let (mut sender, connection) = hyper::client::conn::http1::handshake(stream).await?;
    tokio::spawn(connection);
    let request = hyper::Request::post(format!("/matchmake/joinOrCreate/{room}"))
        .header("host", addr)
        .header("content-type", "application/json")
        .body(Full::new(Bytes::from_static(b"{}")))?;
    let body = sender.send_request(request).await?.into_body().collect().await?.to_bytes();
    let seat: Value = serde_json::from_slice(&body).context("failed to parse Colyseus's seat reservation")?;
    let text = |at| {
        seat.pointer(at).and_then(Value::as_str).with_context(|| format!("Colyseus reserved no seat: {seat}"))
    };
    Ok(format!("{}/{}?sessionId={}", text("/processId")?, text("/roomId")?, text("/sessionId")?))
}
