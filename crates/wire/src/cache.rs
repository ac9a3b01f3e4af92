//! The protocol between providers and the global cache. Frequent messages have fixed-size heads; the rest are
//! protobuf.
//!
//! | kind | sender | content |
//! |---|---|---|
//! | [`LOGIN`] | provider | a call: `message::Login`, with the reply `message::Welcome` |
//! | [`RENEW`] | provider | a call: `message::Renewal`, with the reply `message::LogSupport` |
//! | [`BYE`] | provider | a call without content |
//! | [`ACQUIRE`] | provider | body: a sequence of [`Acquire`], each with its own reply |
//! | [`GRANT`] | global cache | [`Grant`]; optional body: `message::Evictions` and `message::GrantOptions` |
//! | [`DENY`] | global cache | [`Deny`] |
//! | [`REDUCE`] | global cache | [`Reduce`] |
//! | [`REDUCED`] | provider | [`Reduced`]; optional body: `message::PassedValue`; a release to Invalid may be unsolicited |
//! | [`REFUSED`] | provider | [`Refused`] |
//! | [`REASSERT`] | provider | body: a sequence of [`Held`] |
//! | [`REASSERTED`] | global cache | body: a sequence of [`Held`], with the new grant number or 0 |
//! | [`JOIN`] | provider | a call to an additional shard: `message::Join`, with the reply of a login |
//! | [`LIVING`] | global cache | an empty call to the first shard, with the reply `message::Living` |
//! | [`ADOPT`] | global cache | a call to another shard: `message::Adopt` |
//! | [`CHECK_STORAGE`] | provider | a call: `message::CheckStorage`, with the reply `message::StorageVerdict` |
//! | [`STORAGE_REPORT`] | provider | a call: `message::StorageReport`, with the reply `message::GraceState` |
//! | [`FIND_MARKS`] | global cache | a call: `message::FindMarks`, with the reply `message::StorageVerdict` |

use base::RequestId;

use crate::link::BadHead;
use crate::node::Kind;

pub const LOGIN: Kind = Kind(40);
pub const RENEW: Kind = Kind(41);
pub const BYE: Kind = Kind(42);
pub const ACQUIRE: Kind = Kind(43);
pub const GRANT: Kind = Kind(44);
pub const DENY: Kind = Kind(45);
pub const REDUCE: Kind = Kind(46);
pub const REDUCED: Kind = Kind(47);
pub const REFUSED: Kind = Kind(48);
pub const REASSERT: Kind = Kind(49);
pub const REASSERTED: Kind = Kind(50);
pub const JOIN: Kind = Kind(51);
pub const LIVING: Kind = Kind(52);
pub const ADOPT: Kind = Kind(53);
pub const CHECK_STORAGE: Kind = Kind(54);
pub const STORAGE_REPORT: Kind = Kind(55);
pub const FIND_MARKS: Kind = Kind(56);
/// Reports that the process of the incarnation in the connection's hello has exited. It has no body, and no reply other
/// than a goodbye.
pub const EXITED: Kind = Kind(57);

/// Maximum length of a record's key. The minimum is one byte.
pub const KEY_BYTES_MAX: usize = 1_024;
/// Maximum number of storages in a login. [`BACKEND_BYTES_MAX`] limits the length of each name.
pub const STORAGES_MAX: usize = 64;
pub const BACKEND_BYTES_MAX: usize = 64;
/// Maximum number of records that one frame acquires or reasserts.
pub const RECORDS_MAX: usize = 4_096;
/// Maximum size of an encoded `message::PassedValue`. The next holder loads a larger record from the storage.
pub const PASSED_BYTES_MAX: usize = 32 * 1024;

/// The access mode of a record, as one byte. Other values are invalid.
pub mod mode {
    pub const INVALID: u8 = 0;
    pub const SHARE: u8 = 1;
    pub const MODIFY: u8 = 2;
}

/// Returns a record's id in this protocol: a 128-bit hash of its table and key.
pub fn record(key: &[u8]) -> u128 {
    base::hash::wide(key)
}

/// A malformed body. The peer is at fault, and the connection is closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadBody {
    #[error("a body of kind {0} ends within an entry")]
    Short(u8),
    #[error("a body of kind {kind} has more than {max} entries")]
    Many { kind: u8, max: usize },
    #[error("a record's key has {0} bytes; it must have 1 to {KEY_BYTES_MAX}")]
    Key(usize),
}

/// A request to acquire one record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Acquire<'a> {
    pub request: RequestId,
    pub want: u8,
    /// The number of the grant under which the provider has the record cached, or 0.
    pub have: u64,
    pub key: &'a [u8],
}

/// Size of an acquire request without its key.
const ACQUIRE_BYTES: usize = 19;

impl<'a> Acquire<'a> {
    /// Appends it to the body of an ACQUIRE. The key has 1 to [`KEY_BYTES_MAX`] bytes.
    pub fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.request.0.to_le_bytes());
        out.push(self.want);
        out.extend_from_slice(&self.have.to_le_bytes());
        out.extend_from_slice(&(self.key.len().min(KEY_BYTES_MAX) as u16).to_le_bytes());
        out.extend_from_slice(&self.key[..self.key.len().min(KEY_BYTES_MAX)]);
    }

    /// Parses one request from the front of a body.
    fn take(body: &'a [u8]) -> Result<(Self, &'a [u8]), BadBody> {
        let short = BadBody::Short(ACQUIRE.0);
        let (head, rest) = body.split_first_chunk::<ACQUIRE_BYTES>().ok_or(short)?;
        let &[r0, r1, r2, r3, r4, r5, r6, r7, want, h0, h1, h2, h3, h4, h5, h6, h7, l0, l1] = head;
        let len = usize::from(u16::from_le_bytes([l0, l1]));
        if !(1..=KEY_BYTES_MAX).contains(&len) {
            return Err(BadBody::Key(len));
        }
        let (key, rest) = rest.split_at_checked(len).ok_or(short)?;
        let request = RequestId(u64::from_le_bytes([r0, r1, r2, r3, r4, r5, r6, r7]));
        let have = u64::from_le_bytes([h0, h1, h2, h3, h4, h5, h6, h7]);
        Ok((Self { request, want, have, key }, rest))
    }
}

/// Calls `each` for every request in the body of an ACQUIRE, in order, up to the first malformed one.
pub fn acquires<'a>(mut body: &'a [u8], mut each: impl FnMut(Acquire<'a>)) -> Result<(), BadBody> {
    let mut count = 0;
    while !body.is_empty() {
        count += 1;
        if count > RECORDS_MAX {
            return Err(BadBody::Many { kind: ACQUIRE.0, max: RECORDS_MAX });
        }
        let (acquire, rest) = Acquire::take(body)?;
        each(acquire);
        body = rest;
    }
    Ok(())
}

/// Defines a head whose fields are encoded in order, little-endian.
macro_rules! head {
    ($(#[$doc:meta])* $name:ident, $kind:expr, $bytes:literal { $($(#[$field_doc:meta])* $field:ident: $type:ty),* $(,)? }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub struct $name { $($(#[$field_doc])* pub $field: $type),* }

        impl $name {
            pub const BYTES: usize = $bytes;

            pub fn encode(self) -> [u8; $bytes] {
                let mut head = [0; $bytes];
                let mut at = 0;
                $(
                    let bytes = self.$field.to_le_bytes();
                    head[at..at + bytes.len()].copy_from_slice(&bytes);
                    at += bytes.len();
                )*
                debug_assert_eq!(at, $bytes);
                head
            }

            pub fn decode(head: &[u8]) -> Result<Self, BadHead> {
                let bad = BadHead { kind: $kind.0, len: head.len() };
                let mut rest = head;
                $(
                    let (bytes, after) = rest.split_first_chunk().ok_or(bad)?;
                    let $field = <$type>::from_le_bytes(*bytes);
                    rest = after;
                )*
                if rest.is_empty() { Ok(Self { $($field),* }) } else { Err(bad) }
            }
        }
    };
}

head! {
    /// Grants the request with this number.
    Grant, GRANT, 26 {
        request: u64,
        mode: u8,
        /// 1 if the provider's cached copy may be stale.
        must_reload: u8,
        seq: u64,
        /// The minimum version that a load must return.
        version_min: u64,
    }
}

head! {
    /// Denies the request with this number, with a code from the registry.
    Deny, DENY, 16 {
        request: u64,
        code: i32,
        retry_after_ms: u32,
    }
}

head! {
    /// Requests that the provider downgrade this grant to the mode `to` within the time limit.
    Reduce, REDUCE, 29 {
        record: u128,
        seq: u64,
        to: u8,
        within_ms: u32,
    }
}

head! {
    /// Reports that the provider has downgraded this grant to the mode `to`.
    Reduced, REDUCED, 33 {
        record: u128,
        seq: u64,
        to: u8,
        /// The version that is in the storage.
        flushed: u64,
    }
}

head! {
    /// Reports that the provider cannot reduce yet. The request is repeated after this delay.
    Refused, REFUSED, 28 {
        record: u128,
        seq: u64,
        until_ms: u32,
    }
}

head! {
    /// A record that a provider still holds after a restart of the global cache.
    Held, REASSERT, 25 {
        record: u128,
        mode: u8,
        /// In a reply: the new grant number, or 0 if the record is no longer held.
        seq: u64,
    }
}

/// Calls `each` for every entry in the body of a REASSERT or REASSERTED.
pub fn held(body: &[u8], mut each: impl FnMut(Held)) -> Result<(), BadBody> {
    let (entries, rest) = body.as_chunks::<{ Held::BYTES }>();
    if !rest.is_empty() {
        return Err(BadBody::Short(REASSERT.0));
    }
    if entries.len() > RECORDS_MAX {
        return Err(BadBody::Many { kind: REASSERT.0, max: RECORDS_MAX });
    }
    for entry in entries {
        // Decoding cannot fail at this length.
        each(Held::decode(entry).map_err(|_| BadBody::Short(REASSERT.0))?);
    }
    Ok(())
}

/// Messages of `proto/cache.proto`.
pub mod message {
    #![allow(clippy::pedantic, missing_docs)]
    include!(concat!(env!("OUT_DIR"), "/linkstead.cache.rs"));
}

impl message::SchemaSurvey {
    /// Merges the surveys of several providers. Each missing declaration is listed once.
    pub fn merged<'a>(surveys: impl IntoIterator<Item = &'a Self>) -> Self {
        let mut all = Self { revision: u64::MAX, ..Self::default() };
        for one in surveys {
            all.wanted_revision = all.wanted_revision.max(one.wanted_revision);
            all.revision = all.revision.min(one.revision);
            all.missing.extend_from_slice(&one.missing);
        }
        all.missing.sort_by(|a, b| (a.table, &a.declaration).cmp(&(b.table, &b.declaration)));
        all.missing.dedup_by(|a, b| (a.table, &a.declaration) == (b.table, &b.declaration));
        all
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    #[test]
    fn heads_are_frozen() {
        let grant = Grant { request: 1, mode: mode::MODIFY, must_reload: 1, seq: 3, version_min: 4 };
        let bytes = [1, 0, 0, 0, 0, 0, 0, 0, 2, 1, 3, 0, 0, 0, 0, 0, 0, 0, 4, 0, 0, 0, 0, 0, 0, 0];
        assert_eq!(grant.encode(), bytes);
        let deny = Deny { request: 1, code: -2, retry_after_ms: 3 };
        assert_eq!(deny.encode(), [1, 0, 0, 0, 0, 0, 0, 0, 254, 255, 255, 255, 3, 0, 0, 0]);
        let mut out = Vec::new();
        Acquire { request: RequestId(1), want: mode::SHARE, have: 2, key: b"k" }.encode(&mut out);
        assert_eq!(out, [1, 0, 0, 0, 0, 0, 0, 0, 1, 2, 0, 0, 0, 0, 0, 0, 0, 1, 0, b'k']);
    }

    /// Holds: BI-085.
    #[test]
    fn a_key_has_one_to_1024_bytes() {
        let body = |len: u16| {
            let mut body = vec![0; 17];
            body.extend(len.to_le_bytes());
            body.extend(vec![7; len.into()]);
            acquires(&body, |_| {})
        };
        assert_eq!(body(0), Err(BadBody::Key(0)));
        assert_eq!(body(1_025), Err(BadBody::Key(1_025)));
        assert_eq!((body(1), body(1_024)), (Ok(()), Ok(())));
        let one = {
            let mut out = Vec::new();
            Acquire { request: RequestId(1), want: 1, have: 0, key: b"k" }.encode(&mut out);
            out
        };
        let many = one.repeat(RECORDS_MAX + 1);
        assert_eq!(acquires(&many, |_| {}), Err(BadBody::Many { kind: 43, max: RECORDS_MAX }));
        assert_eq!(
            held(&vec![0; 25 * (RECORDS_MAX + 1)], |_| {}),
            Err(BadBody::Many { kind: 49, max: RECORDS_MAX })
        );
    }

    proptest! {
        #[test]
        fn messages_round_trip(request: u64, want: u8, have: u64, key in prop::collection::vec(any::<u8>(), 1..40), record: u128, seq: u64, count in 1..5usize) {
            let acquire = Acquire { request: RequestId(request), want, have, key: &key };
            let mut out = Vec::new();
            (0..count).for_each(|_| acquire.encode(&mut out));
            let mut read = Vec::new();
            acquires(&out, |acquire| read.push(acquire)).unwrap();
            prop_assert_eq!(read, vec![acquire; count]);
            let reduced = Reduced { record, seq, to: want, flushed: have };
            prop_assert_eq!(Reduced::decode(&reduced.encode()), Ok(reduced));
            let reduce = Reduce { record, seq, to: want, within_ms: 5 };
            prop_assert_eq!(Reduce::decode(&reduce.encode()), Ok(reduce));
            let refused = Refused { record, seq, until_ms: 6 };
            prop_assert_eq!(Refused::decode(&refused.encode()), Ok(refused));
            let grant = Grant { request, mode: want, must_reload: 0, seq, version_min: have };
            prop_assert_eq!(Grant::decode(&grant.encode()), Ok(grant));
        }

        #[test]
        fn arbitrary_bytes_do_not_panic(bytes: Vec<u8>) {
            let _ = (Grant::decode(&bytes), Deny::decode(&bytes), Reduce::decode(&bytes), Reduced::decode(&bytes));
            let _ = (Refused::decode(&bytes), acquires(&bytes, |_| {}), held(&bytes, |_| {}));
        }
    }
}
