//! The client frame: a 12-byte header, then the payload. It is byte-compatible with Zeze.
//!
//! | offset | size | field |
//! |---|---|---|
//! | 0 | 4 | module id, i32 LE |
//! | 4 | 4 | protocol id, i32 LE |
//! | 8 | 4 | payload bytes after the header, u32 LE |

use base::{ModuleId, ProtocolId, TypeId};
use bytes::{BufMut, BytesMut};

/// Size of the frame header.
pub const HEADER_BYTES: usize = 12;
/// The default payload limit of a linkd.
pub const PAYLOAD_BYTES_DEFAULT: u32 = 64 * 1024;
/// The payload limit no setting may exceed.
pub const PAYLOAD_BYTES_CEILING: u32 = 2 * 1024 * 1024;

/// The result of decoding the front of a buffer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Decoded<'a> {
    /// The frame is incomplete: call again with at least this many bytes in total.
    Incomplete { need: usize },
    /// One frame; it took `frame.whole.len()` bytes.
    Frame(Frame<'a>),
}

/// A frame borrowed from the buffer.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Frame<'a> {
    pub type_id: TypeId,
    /// Everything after the header.
    pub payload: &'a [u8],
    /// Header and payload.
    pub whole: &'a [u8],
}

/// An invalid header. The client is at fault, and the connection is closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadFrame {
    #[error(
        "a frame announces {announced} payload bytes, more than the {limit} allowed; send smaller frames"
    )]
    TooLarge { announced: u32, limit: u32 },
    #[error("a frame announces no payload; every frame has at least its family byte")]
    Empty,
}

/// Decodes the front of `buf`. The announced size is validated as soon as the header is complete, so nothing
/// is allocated for a rejected size.
pub fn decode(buf: &[u8], payload_bytes_max: u32) -> Result<Decoded<'_>, BadFrame> {
    let Some(header) = buf.first_chunk::<HEADER_BYTES>() else {
        return Ok(Decoded::Incomplete { need: HEADER_BYTES });
    };
    let [m0, m1, m2, m3, p0, p1, p2, p3, s0, s1, s2, s3] = *header;
    let size = u32::from_le_bytes([s0, s1, s2, s3]);
    if size > payload_bytes_max {
        return Err(BadFrame::TooLarge { announced: size, limit: payload_bytes_max });
    }
    if size == 0 {
        return Err(BadFrame::Empty);
    }
    let need = HEADER_BYTES + size as usize;
    let Some(whole) = buf.get(..need) else {
        return Ok(Decoded::Incomplete { need });
    };
    let module = ModuleId(i32::from_le_bytes([m0, m1, m2, m3]));
    let protocol = ProtocolId(i32::from_le_bytes([p0, p1, p2, p3]));
    Ok(Decoded::Frame(Frame {
        type_id: TypeId::new(module, protocol),
        payload: &whole[HEADER_BYTES..],
        whole,
    }))
}

/// Appends a frame whose payload `write` appends; the size is filled in afterwards.
pub fn encode(out: &mut BytesMut, type_id: TypeId, write: impl FnOnce(&mut BytesMut)) {
    let start = out.len();
    out.put_i32_le(type_id.module().0);
    out.put_i32_le(type_id.protocol().0);
    out.put_u32_le(0);
    write(out);
    let size = (out.len() - start - HEADER_BYTES) as u32;
    out[start + 8..start + 12].copy_from_slice(&size.to_le_bytes());
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn frame(module: i32, protocol: i32, payload: &[u8]) -> BytesMut {
        let mut out = BytesMut::new();
        encode(&mut out, TypeId::new(ModuleId(module), ProtocolId(protocol)), |out| out.put_slice(payload));
        out
    }

    /// Holds: BI-001, BI-002, BI-003.
    #[test]
    fn size_is_validated_before_the_payload_arrives() {
        for size in [u32::MAX, 1 << 31, (1 << 31) - 1, 65_537] {
            let mut header = [0u8; 12];
            header[8..].copy_from_slice(&size.to_le_bytes());
            assert_eq!(decode(&header, 65_536), Err(BadFrame::TooLarge { announced: size, limit: 65_536 }));
        }
        let exact = frame(1, 2, &vec![7; 65_536]);
        assert!(matches!(decode(&exact, 65_536), Ok(Decoded::Frame(f)) if f.payload.len() == 65_536));
    }

    /// Holds: BI-004.
    #[test]
    fn empty_frame_is_rejected() {
        assert_eq!(decode(&[0; 12], 65_536), Err(BadFrame::Empty));
    }

    proptest! {
        /// Split at every position: the same result as unsplit.
        ///
        /// Holds: BI-046.
        #[test]
        fn a_frame_is_incomplete_until_it_is_whole(module: i32, protocol: i32, payload in prop::collection::vec(any::<u8>(), 1..200)) {
            let bytes = frame(module, protocol, &payload);
            for length in 0..bytes.len() {
                let Ok(Decoded::Incomplete { need }) = decode(&bytes[..length], 65_536) else { panic!("{length}") };
                prop_assert!(need > length && need <= bytes.len());
            }
            let Ok(Decoded::Frame(f)) = decode(&bytes, 65_536) else { panic!() };
            prop_assert_eq!((f.type_id.module().0, f.type_id.protocol().0, f.payload), (module, protocol, &payload[..]));
        }

        #[test]
        fn arbitrary_bytes_do_not_panic(bytes: Vec<u8>) {
            let _ = decode(&bytes, 65_536);
        }
    }
}
