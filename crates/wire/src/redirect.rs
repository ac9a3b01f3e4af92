//! The Redirect protocol: one provider calls a method of another provider's module.
//!
//! | kind | head | body |
//! |---|---|---|
//! | [`CALL`] | [`Head`] | the arguments, by name, in MessagePack |
//!
//! The response is a plain REPLY: the result in MessagePack, or a rejection that carries the game's own code
//! in addition to the registry's.
//!
//! | offset | size | field |
//! |---|---|---|
//! | 0 | 8 | module and method, as in a type id |
//! | 8 | 8 | the caller's request number |
//! | 16 | 4 | hash, partition or server id |
//! | 20 | 2 | the method's version at the caller |
//! | 22 | 2 | the oldest version that the caller supports |
//! | 24 | 8 | the caller's transaction number within one partition of the module; 0: the result is not stored |
//! | 32 | 1 | flags: [`FOR`] |
//! | 33 | 1 | nesting depth: the number of enclosing calls |
//! | 34 | 1 | number of hashes that the enclosing calls hold |
//! | 35 | 8 each | the held hashes: module i32, hash u32 |
//! | | | with [`FOR`]: account and linkd, each a length u8 and bytes; epoch, sid, role u64; role present u8 |

use base::{Account, Epoch, LinkSid, ModuleId, NodeId, ProtocolId, Role, TypeId};
use bytes::BufMut;

use crate::node::Kind;

/// A call of a module's method.
pub const CALL: Kind = Kind(70);
/// Maximum nesting depth of calls, across nodes.
pub const DEPTH_MAX: u8 = 8;
/// Flag: the call is made on behalf of a client session, which is encoded at the end of the head.
pub const FOR: u8 = 1;

const FIXED_BYTES: usize = 35;

/// A module's hash that an enclosing call holds exclusively.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Held {
    pub module: i32,
    pub hash: u32,
}

/// The session at the beginning of a chain of calls.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClientSession {
    pub account: Account,
    pub linkd: NodeId,
    pub epoch: Epoch,
    pub sid: LinkSid,
    pub role: Option<Role>,
}

/// The head of an outgoing call: method, routing key and call chain.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Head<'a> {
    pub method: TypeId,
    pub request: u64,
    pub place: u32,
    pub version: u16,
    pub version_min: u16,
    pub once: u64,
    pub depth: u8,
    pub chain: Chain,
    pub on_behalf: Option<&'a ClientSession>,
}

/// Writes the request number into an already encoded head.
pub fn stamp(head: &mut [u8], request: u64) {
    if let Some(target) = head.get_mut(8..16) {
        target.copy_from_slice(&request.to_le_bytes());
    }
}

/// The hashes that the enclosing calls hold, in a fixed-size array.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Chain {
    len: u8,
    held: [Held; DEPTH_MAX as usize],
}

impl Chain {
    pub fn contains(&self, held: Held) -> bool {
        self.as_slice().contains(&held)
    }

    /// Appends a hash. A full chain is left unchanged, but the depth limit rules that case out.
    pub fn with(mut self, held: Held) -> Self {
        if let Some(target) = self.held.get_mut(usize::from(self.len)) {
            *target = held;
            self.len += 1;
        }
        self
    }

    pub fn as_slice(&self) -> &[Held] {
        &self.held[..usize::from(self.len)]
    }
}

/// A malformed head. The peer is at fault, and the connection is closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the head of a call is malformed")]
pub struct BadHead;

impl Head<'_> {
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.put_i64_le(self.method.0);
        out.put_u64_le(self.request);
        out.put_u32_le(self.place);
        out.put_u16_le(self.version);
        out.put_u16_le(self.version_min);
        out.put_u64_le(self.once);
        out.put_u8(if self.on_behalf.is_some() { FOR } else { 0 });
        out.put_u8(self.depth);
        out.put_u8(self.chain.len);
        for held in self.chain.as_slice() {
            out.put_i32_le(held.module);
            out.put_u32_le(held.hash);
        }
        let Some(session) = self.on_behalf else { return };
        for text in [session.account.as_str(), session.linkd.as_str()] {
            out.put_u8(text.len() as u8);
            out.put_slice(text.as_bytes());
        }
        for number in [session.epoch.0, session.sid.0, session.role.map_or(0, |role| role.0)] {
            out.put_u64_le(number);
        }
        out.put_u8(session.role.is_some().into());
    }
}

/// A decoded head.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct DecodedHead {
    pub method: TypeId,
    pub request: u64,
    pub place: u32,
    pub version: u16,
    pub version_min: u16,
    pub once: u64,
    pub depth: u8,
    pub chain: Chain,
    pub on_behalf: Option<ClientSession>,
}

/// Reads a head.
pub fn decode(head: &[u8]) -> Result<DecodedHead, BadHead> {
    let fixed: &[u8; FIXED_BYTES] = head.first_chunk().ok_or(BadHead)?;
    let number = |at: usize| {
        let mut bytes = [0; 8];
        bytes.copy_from_slice(&fixed[at..at + 8]);
        u64::from_le_bytes(bytes)
    };
    let [flags, depth, held] = [fixed[32], fixed[33], fixed[34]];
    if flags & !FOR != 0 || held > DEPTH_MAX || held > depth {
        return Err(BadHead);
    }
    let mut rest = &head[FIXED_BYTES..];
    let mut chain = Chain::default();
    for _ in 0..held {
        let (entry, after) = rest.split_first_chunk::<8>().ok_or(BadHead)?;
        let [a, b, c, d, e, f, g, h] = *entry;
        chain = chain
            .with(Held { module: i32::from_le_bytes([a, b, c, d]), hash: u32::from_le_bytes([e, f, g, h]) });
        rest = after;
    }
    let on_behalf = if flags & FOR == 0 { None } else { Some(read_for(&mut rest)?) };
    if !rest.is_empty() {
        return Err(BadHead);
    }
    Ok(DecodedHead {
        method: TypeId(number(0) as i64),
        request: number(8),
        place: number(16) as u32,
        version: (number(16) >> 32) as u16,
        version_min: (number(16) >> 48) as u16,
        once: number(24),
        depth,
        chain,
        on_behalf,
    })
}

fn read_for(rest: &mut &[u8]) -> Result<ClientSession, BadHead> {
    let account = Account::new(text(rest)?).map_err(|_| BadHead)?;
    let linkd = NodeId::new(text(rest)?).map_err(|_| BadHead)?;
    let (epoch, sid, role) = (Epoch(number(rest)?), LinkSid(number(rest)?), number(rest)?);
    let (&present, after) = rest.split_first().ok_or(BadHead)?;
    *rest = after;
    let role = match present {
        0 => None,
        1 => Some(Role(role)),
        _ => return Err(BadHead),
    };
    Ok(ClientSession { account, linkd, epoch, sid, role })
}

fn text<'a>(rest: &mut &'a [u8]) -> Result<&'a str, BadHead> {
    let (&len, after) = rest.split_first().ok_or(BadHead)?;
    let (bytes, after) = after.split_at_checked(len.into()).ok_or(BadHead)?;
    *rest = after;
    std::str::from_utf8(bytes).map_err(|_| BadHead)
}

fn number(rest: &mut &[u8]) -> Result<u64, BadHead> {
    let (bytes, after) = rest.split_first_chunk::<8>().ok_or(BadHead)?;
    *rest = after;
    Ok(u64::from_le_bytes(*bytes))
}

/// Returns the id of a method from its module's number and its own.
pub const fn method(module: i32, method: i32) -> TypeId {
    TypeId::new(ModuleId(module), ProtocolId(method))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn session() -> ClientSession {
        ClientSession {
            account: Account::new("ada").unwrap(),
            linkd: NodeId::new("linkd-1").unwrap(),
            epoch: Epoch(7),
            sid: LinkSid(9),
            role: Some(Role(3)),
        }
    }

    fn head(on_behalf: Option<&ClientSession>) -> Head<'_> {
        let chain = Chain::default().with(Held { module: 7, hash: 5 });
        Head {
            method: method(7, -2),
            request: 11,
            place: 5,
            version: 2,
            version_min: 1,
            once: 3,
            depth: 1,
            chain,
            on_behalf,
        }
    }

    /// The bytes of this version, frozen.
    ///
    /// Holds: Z-42.
    #[test]
    fn the_head_is_frozen() {
        let mut out = Vec::new();
        head(None).encode(&mut out);
        let expected = [
            254, 255, 255, 255, 7, 0, 0, 0, 11, 0, 0, 0, 0, 0, 0, 0, 5, 0, 0, 0, 2, 0, 1, 0, 3, 0, 0, 0, 0,
            0, 0, 0, 0, 1, 1, 7, 0, 0, 0, 5, 0, 0, 0,
        ];
        assert_eq!(out, expected);
    }

    #[test]
    fn head_round_trips_and_truncation_is_rejected() {
        let session = session();
        for on_behalf in [None, Some(&session)] {
            let (mut out, head) = (Vec::new(), head(on_behalf));
            head.encode(&mut out);
            let read = decode(&out).unwrap();
            assert_eq!((read.method, read.request, read.place), (head.method, head.request, head.place));
            assert_eq!((read.version, read.version_min, read.once, read.depth), (2, 1, 3, 1));
            assert_eq!((read.chain, read.on_behalf.as_ref()), (head.chain, on_behalf));
            for length in 0..out.len() {
                assert_eq!(decode(&out[..length]), Err(BadHead), "{length} bytes");
            }
            out.push(0);
            assert_eq!(decode(&out), Err(BadHead));
        }
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_do_not_panic(bytes: Vec<u8>) {
            let _ = decode(&bytes);
        }
    }
}
