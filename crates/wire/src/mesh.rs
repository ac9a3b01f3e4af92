//! The mesh protocol. The dialling side of a connection sends heartbeats and calls; the accepting side
//! acknowledges, replies and reports its services.
//!
//! | kind | sender | content |
//! |---|---|---|
//! | [`BEAT`] | dialling side | [`Heartbeat`] |
//! | [`ECHO`] | accepting side | [`HeartbeatAck`] |
//! | [`TABLE`] | accepting side | [`Table`] and the complete list of service names |
//! | [`CALL`] | dialling side | a call: [`Target`], with the arguments as the body; the reply is the result |
//! | [`SEND`] | dialling side | the same, without a reply |

use crate::link::BadHead;
use crate::node::Kind;

pub const BEAT: Kind = Kind(60);
pub const ECHO: Kind = Kind(61);
pub const TABLE: Kind = Kind(62);
pub const CALL: Kind = Kind(63);
pub const SEND: Kind = Kind(64);

/// The frame kinds reserved for the mesh.
pub const KINDS: std::ops::RangeInclusive<u8> = 60..=69;
/// Maximum length of a service or method name. The minimum is one byte.
pub const NAME_BYTES_MAX: usize = 128;
/// Services that one node may offer.
pub const NAMES_MAX: usize = 10_000;

/// The encoding of a call's arguments and result.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Form {
    /// MessagePack, structs as maps with the names of their fields.
    MessagePack,
    /// JSON, as operators write it.
    Json,
}

/// Defines a head whose fields are encoded in order, little-endian.
macro_rules! head {
    ($(#[$doc:meta])* $name:ident, $kind:expr, { $($(#[$field_doc:meta])* $field:ident),* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub struct $name { $($(#[$field_doc])* pub $field: u64),* }

        impl $name {
            pub const BYTES: usize = 8 * [$(stringify!($field)),*].len();

            pub fn encode(self) -> [u8; Self::BYTES] {
                let mut head = [0; Self::BYTES];
                let fields = [$(self.$field),*];
                for (target, field) in head.chunks_exact_mut(8).zip(fields) {
                    target.copy_from_slice(&field.to_le_bytes());
                }
                head
            }

            pub fn decode(head: &[u8]) -> Result<Self, BadHead> {
                let bad = BadHead { kind: $kind.0, len: head.len() };
                let head: &[u8; Self::BYTES] = head.try_into().map_err(|_| bad)?;
                let mut fields = head.chunks_exact(8).map(|field| {
                    field.iter().rev().fold(0, |number, byte| number << 8 | u64::from(*byte))
                });
                Ok(Self { $($field: fields.next().unwrap_or_default()),* })
            }
        }
    };
}

head!(
    /// A heartbeat.
    Heartbeat, BEAT, {
        /// Counts the heartbeats of one connection from 1.
        seq,
        /// The sender's epoch.
        epoch,
        /// The version of the receiver's table that the sender has; 0: none.
        known
    }
);

head!(
    /// Acknowledges a heartbeat.
    HeartbeatAck, ECHO, {
        /// The heartbeat's sequence number.
        seq,
        /// The sender's epoch.
        epoch
    }
);

head!(
    /// The sender's complete list of services, which replaces any earlier one.
    Table, TABLE, {
        /// The sender's epoch.
        epoch,
        /// Counts the changes of the sender's list within its epoch, from 1.
        version
    }
);

/// A malformed list of names. The peer is at fault, and the connection is closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadNames {
    #[error("a list of services ends within a name")]
    Short,
    #[error("a list of services has more than {NAMES_MAX} names")]
    Many,
}

/// Appends a name to the body of a [`TABLE`]: its length in one byte, then its bytes.
pub fn push_name(out: &mut Vec<u8>, name: &str) {
    let bytes = &name.as_bytes()[..name.len().min(NAME_BYTES_MAX)];
    out.push(bytes.len() as u8);
    out.extend_from_slice(bytes);
}

/// Calls `each` for every name in the body of a [`TABLE`], in order. Returns the number of names skipped
/// because they are empty, too long or not UTF-8.
pub fn names<'a>(mut body: &'a [u8], mut each: impl FnMut(&'a str)) -> Result<usize, BadNames> {
    let (mut count, mut skipped) = (0, 0);
    while let Some((&len, rest)) = body.split_first() {
        count += 1;
        if count > NAMES_MAX {
            return Err(BadNames::Many);
        }
        let (name, rest) = rest.split_at_checked(usize::from(len)).ok_or(BadNames::Short)?;
        match std::str::from_utf8(name) {
            Ok(name) if (1..=NAME_BYTES_MAX).contains(&name.len()) => each(name),
            _ => skipped += 1,
        }
        body = rest;
    }
    Ok(skipped)
}

/// The service and method that a call addresses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Target<'a> {
    pub form: Form,
    pub service: &'a str,
    pub method: &'a str,
}

/// A malformed [`Target`]. The peer is at fault, and the connection is closed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum BadTarget {
    #[error("the head of a call does not match its declared length")]
    Length,
    #[error("the arguments use the unknown encoding {0}")]
    Form(u8),
    #[error("the name of a service or method has {0} bytes; it must have 1 to {NAME_BYTES_MAX}")]
    Name(usize),
    #[error("the name of a service or method is not UTF-8")]
    Utf8,
}

impl<'a> Target<'a> {
    /// Form, length of the service's name, that name, the method's name. Both names have 1 to [`NAME_BYTES_MAX`] bytes.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(2 + self.service.len() + self.method.len());
        out.push(match self.form {
            Form::MessagePack => 0,
            Form::Json => 1,
        });
        push_name(&mut out, self.service);
        out.extend_from_slice(self.method.as_bytes());
        out
    }

    pub fn decode(head: &'a [u8]) -> Result<Self, BadTarget> {
        let &[form, len, ref rest @ ..] = head else { return Err(BadTarget::Length) };
        let form = match form {
            0 => Form::MessagePack,
            1 => Form::Json,
            other => return Err(BadTarget::Form(other)),
        };
        let (service, method) = rest.split_at_checked(usize::from(len)).ok_or(BadTarget::Length)?;
        let name = |bytes: &'a [u8]| match bytes.len() {
            1..=NAME_BYTES_MAX => std::str::from_utf8(bytes).map_err(|_| BadTarget::Utf8),
            len => Err(BadTarget::Name(len)),
        };
        Ok(Self { form, service: name(service)?, method: name(method)? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The bytes of this version, frozen.
    #[test]
    fn golden_bytes() {
        let beat = Heartbeat { seq: 1, epoch: 0x0102, known: u64::MAX };
        let bytes = [1, 0, 0, 0, 0, 0, 0, 0, 2, 1, 0, 0, 0, 0, 0, 0, 255, 255, 255, 255, 255, 255, 255, 255];
        assert_eq!((beat.encode(), Heartbeat::decode(&bytes)), (bytes, Ok(beat)));
        let echo = HeartbeatAck { seq: 1, epoch: 2 };
        assert_eq!(HeartbeatAck::decode(&echo.encode()), Ok(echo));
        assert!(HeartbeatAck::decode(&bytes).is_err() && Table::decode(&bytes[..15]).is_err());
        let target = Target { form: Form::Json, service: "room", method: "kick" };
        assert_eq!(target.encode(), b"\x01\x04roomkick");
        assert_eq!(Target::decode(b"\x01\x04roomkick"), Ok(target));
    }

    #[test]
    fn malformed_call_heads_are_rejected() {
        let cases: [(&[u8], BadTarget); 6] = [
            (b"", BadTarget::Length),
            (b"\x02\x01ab", BadTarget::Form(2)),
            (b"\x00\x09ab", BadTarget::Length),
            (b"\x00\x00ab", BadTarget::Name(0)),
            (b"\x00\x02ab", BadTarget::Name(0)),
            (b"\x00\x01a\xff", BadTarget::Utf8),
        ];
        for (head, bad) in cases {
            assert_eq!(Target::decode(head), Err(bad), "{head:?}");
        }
        let long = [&[0, 129][..], &[b'a'; 130]].concat();
        assert_eq!(Target::decode(&long), Err(BadTarget::Name(129)));
    }

    /// Holds: BI-069.
    #[test]
    fn name_lists_are_bounded_and_skip_bad_names() {
        let read = |body: &[u8]| {
            let mut found = Vec::new();
            names(body, |name| found.push(name.to_owned())).map(|skipped| (found, skipped))
        };
        let mut body = Vec::new();
        ["room", "", "lobby"].iter().for_each(|name| push_name(&mut body, name));
        body.extend_from_slice(&[1, 0xff, 129]);
        body.extend_from_slice(&[b'x'; 129]);
        assert_eq!(read(&body), Ok((vec!["room".to_owned(), "lobby".to_owned()], 3)));
        assert_eq!(read(&[]), Ok((vec![], 0)));
        assert_eq!(read(&[3, b'a']), Err(BadNames::Short));
        assert_eq!(read(&[1, b'a'].repeat(NAMES_MAX)).map(|found| found.0.len()), Ok(NAMES_MAX));
        assert_eq!(read(&[1, b'a'].repeat(NAMES_MAX + 1)), Err(BadNames::Many));
    }
}
