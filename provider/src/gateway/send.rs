//! Writes outgoing client frames directly into the connection's send buffer.

use base::{AppVersion, LinkSid, Role, TypeId};
use bytes::{BufMut, BytesMut};
use net::outbox::NotQueued;
use prost::Message;
use wire::Level;
use wire::frame;
use wire::link::{self, SEND_SIDS_MAX, UserState};
use wire::node::{self, Meta};
use wire::payload::{self, Head};

use super::connection::Conn;

/// A payload head is at most this long: family, result code, RPC session.
pub(crate) const HEAD_BYTES_MAX: usize = 1 + 9 + 9;

/// The encoding half of [`Message`] as a trait object, so that sending is compiled once for all messages.
pub(crate) trait Encode: Sync {
    fn encoded_len(&self) -> usize;
    fn write(&self, out: &mut BytesMut);
}

impl<M: Message> Encode for M {
    fn encoded_len(&self) -> usize {
        Message::encoded_len(self)
    }

    fn write(&self, out: &mut BytesMut) {
        // `BytesMut` grows as needed, so encoding cannot fail.
        self.encode_raw(out);
    }
}

/// The body that follows a payload head.
#[derive(Clone, Copy)]
pub(crate) enum Body<'a> {
    Message(&'a dyn Encode),
    /// The empty bean, which every client can decode.
    Refusal,
    /// An encoded message, or a refusal that names its code.
    Encoded(&'a [u8]),
}

impl Body<'_> {
    pub const EMPTY: Self = Self::Encoded(&[]);

    pub fn len(self) -> usize {
        match self {
            Body::Message(message) => message.encoded_len(),
            Body::Refusal => 1,
            Body::Encoded(body) => body.len(),
        }
    }

    pub fn write(self, out: &mut BytesMut) {
        match self {
            Body::Message(message) => message.write(out),
            Body::Refusal => out.put_u8(0),
            Body::Encoded(body) => out.put_slice(body),
        }
    }
}

/// Queues a frame for one session in a single write: node header, link sid, client frame.
pub(crate) fn to_one(
    conn: &Conn,
    sid: LinkSid,
    type_id: TypeId,
    head: Head,
    level: Level,
    body: Body<'_>,
) -> Result<(), NotQueued> {
    let capacity = node::HEADER_BYTES + 8 + frame::HEADER_BYTES + HEAD_BYTES_MAX + body.len();
    conn.link.outbox.push(capacity, |out| {
        out.reserve(capacity);
        let start = out.len();
        node::encode(out, &Meta::notice(link::SEND).at(level), &sid.0.to_le_bytes(), &[]);
        payload::encode_frame(out, type_id, head, |out| body.write(out));
        let size = (out.len() - start - 4) as u32;
        out[start..start + 4].copy_from_slice(&size.to_le_bytes());
    })?;

    conn.pushed();
    Ok(())
}

/// A whole client frame, encoded once for many sessions.
pub(crate) fn whole(type_id: TypeId, message: &dyn Encode) -> BytesMut {
    let mut out = BytesMut::with_capacity(frame::HEADER_BYTES + 1 + message.encoded_len());
    payload::encode_frame(&mut out, type_id, Head::PROTOCOL, |out| message.write(out));
    out
}

/// Queues a frame for many sessions of one connection. Returns the number it was queued for.
pub(crate) fn to_many(conn: &Conn, sids: &[LinkSid], level: Level, frame: &[u8]) -> usize {
    let chunks = sids.chunks(SEND_SIDS_MAX).filter(|chunk| to_chunk(conn, chunk, level, frame).is_ok());
    let queued = chunks.map(<[_]>::len).sum();

    conn.pushed();
    queued
}

/// Queues a frame for up to `SEND_SIDS_MAX` sessions. The caller then calls [`Conn::pushed`].
pub(crate) fn to_chunk(conn: &Conn, sids: &[LinkSid], level: Level, frame: &[u8]) -> Result<(), NotQueued> {
    let head: Vec<_> = sids.iter().flat_map(|sid| sid.0.to_le_bytes()).collect();
    conn.link.push(&Meta::notice(link::SEND).at(level), &head, frame).map(drop)
}

/// Queues a frame for every session of a linkd with this major version; 0 means all.
pub(crate) fn to_all(conn: &Conn, version: AppVersion, level: Level, frame: &[u8]) -> Result<(), NotQueued> {
    conn.link.push(&Meta::notice(link::BROADCAST).at(level), &version.0.to_le_bytes(), frame)?;
    conn.pushed();
    Ok(())
}

pub(crate) fn user_state(conn: &Conn, link_sid: LinkSid, role: Option<Role>) -> Result<(), NotQueued> {
    conn.link.push(&Meta::notice(link::USER_STATE), &UserState { link_sid, role }.encode(), &[])?;
    conn.pushed();
    Ok(())
}
