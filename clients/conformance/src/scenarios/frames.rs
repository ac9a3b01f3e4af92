//! Fragmented, large and malformed frames from the server.

use anyhow::Result;
use bytes::Bytes;
use linkstead::identifiers::{ModuleId, ProtocolId, TypeId};
use linkstead::requests::Push;
use prost::Message;
use wire::payload::Head;

use super::requests::pending;
use crate::Sdk;
use crate::messages::Note;
use crate::proxy::Frame;
use crate::setup::{Login, Setup};

const PAYLOAD_BYTES_MAX: u32 = 2 * 1024 * 1024;

fn push(note: &Note) -> Bytes {
    Frame::new(Note::TYPE_ID, Head::PROTOCOL, note.encode_to_vec()).encode()
}

/// Returns the header of a push that announces `length` bytes, followed by `payload`.
fn raw(length: u32, payload: &[u8]) -> Vec<u8> {
    [&push(&Note::default())[..8], &length.to_le_bytes(), payload].concat()
}

/// The client closes the connection with a typed error, and fails its pending request.
async fn rejected(sdk: &Sdk, bytes: Vec<u8>) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::PLAIN).await?;
    let (id, _) = pending(&mut setup).await?;
    setup.proxy.inject(bytes);
    setup.driver.expect_event("closed", "protocol -").await?;
    setup.driver.expect_error(&id, "lost - 0").await?;
    setup.proxy.wait_for("the end of the connection", |it| (it.open_connections == 0).then_some(())).await?;
    setup.finish().await
}

pub async fn fragmented(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::start(sdk, "").await?;
    setup.proxy.state().is_fragmenting = true;
    setup.connect(Login::RESUMABLE)?;
    setup.driver.event("connected").await?;
    let note = Note::new("🎲 世界", u64::MAX);
    setup.driver.call("mail", &note, &note).await?;
    setup.driver.expect_push(&note).await?;
    setup.finish().await
}

/// Many frames arrive in one write, among them a push that the client does not know.
pub async fn coalesced(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::PLAIN).await?;
    let notes: Vec<_> = (0..200).map(|number| Note::new("many", number)).collect();
    let mut frames: Vec<_> = notes.iter().map(push).collect();
    frames
        .insert(100, Frame::new(TypeId::new(ModuleId(77), ProtocolId(-1)), Head::PROTOCOL, [0xff]).encode());
    setup.proxy.inject(frames.concat());
    for note in &notes {
        setup.driver.expect_push(note).await?;
    }
    setup.finish().await
}

/// A frame of exactly the limit is valid.
pub async fn largest(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::PLAIN).await?;
    // The family byte, the field's tag and its length take 5 bytes.
    let note = Note::new(&"x".repeat(PAYLOAD_BYTES_MAX as usize - 5), 0);
    setup.proxy.inject(push(&note));
    setup.driver.expect_push(&note).await?;
    setup.round_trip().await?;
    setup.finish().await
}

/// The header alone must be enough to reject the frame.
pub async fn oversized(sdk: &Sdk) -> Result<()> {
    rejected(sdk, raw(PAYLOAD_BYTES_MAX + 1, &[])).await?;
    rejected(sdk, raw(u32::MAX, &[])).await
}

pub async fn empty(sdk: &Sdk) -> Result<()> {
    rejected(sdk, raw(0, &[])).await
}

pub async fn unknown_family(sdk: &Sdk) -> Result<()> {
    rejected(sdk, raw(2, &[0x1f, 0])).await
}

/// The request id of a response announces nine bytes and has one.
pub async fn truncated_head(sdk: &Sdk) -> Result<()> {
    rejected(sdk, raw(2, &[0, 0x7f])).await
}

pub async fn disconnect_in_frame(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::PLAIN).await?;
    let (id, reply) = pending(&mut setup).await?;
    setup.proxy.inject(reply.encode().slice(..15));
    setup.proxy.disconnect();
    setup.driver.expect_event("closed", "lost -").await?;
    setup.driver.expect_error(&id, "lost - 0").await?;
    setup.finish().await
}

/// A body that is not the expected message affects only its own request or push.
pub async fn undecodable_bodies(sdk: &Sdk) -> Result<()> {
    let mut setup = Setup::logged_in(sdk, Login::PLAIN).await?;
    let (id, reply) = pending(&mut setup).await?;
    let truncated = [0x0a, 0x05, b'a'];
    setup.proxy.inject(Frame::new(Note::TYPE_ID, Head::PROTOCOL, truncated).encode());
    setup.proxy.inject(Frame::new(reply.type_id, reply.head, truncated).encode());
    setup.driver.expect_error(&id, "decode - 0").await?;
    setup.round_trip().await?;
    setup.finish().await
}
