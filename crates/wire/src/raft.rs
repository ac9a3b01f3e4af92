//! The protocol between the members of a Raft group. Every message is a call from the dialling side.
//!
//! | kind | request | reply |
//! |---|---|---|
//! | [`VOTE`] | body: [`VoteRequest`] | [`VoteAnswer`] |
//! | [`APPEND`] | body: [`Append`] | [`AppendAnswer`] |
//! | [`INSTALL`] | head: [`Install`]; body: bytes of a snapshot | [`InstallAnswer`] |
//! | [`ELECT`] | body: [`Elect`] | [`ElectAnswer`] |
//! | [`POLL`] | body: [`Poll`] | [`PollAnswer`] |
//!
//! [`Entry`] and [`SnapshotMeta`] are also stored in logs and snapshots.

#![allow(clippy::pedantic, missing_docs)]

use crate::node::Kind;

include!(concat!(env!("OUT_DIR"), "/linkstead.raft.rs"));

pub const VOTE: Kind = Kind(80);
pub const APPEND: Kind = Kind(81);
pub const INSTALL: Kind = Kind(82);
pub const ELECT: Kind = Kind(83);
pub const POLL: Kind = Kind(84);

/// The frame kinds reserved for Raft.
pub const KINDS: std::ops::RangeInclusive<u8> = 80..=89;
/// No real Raft group reaches this term. A larger one is rejected, so that incrementing it cannot overflow.
pub const TERM_MAX: u64 = 1 << 62;

#[cfg(test)]
mod tests {
    use prost::Message;

    use super::*;

    fn append() -> Append {
        let id = |index| Some(LogId { term: 2, member: 7, index });
        let commands = Commands { elapsed_ms: 5, commands: vec!["a".into(), "bc".into()] };
        let voters = vec![Voters { ids: vec![7, 8] }];
        let members = vec![Member { id: 7, node: "a".into(), address: "h:1".into() }];
        let membership = Membership { configs: voters, members };
        Append {
            sender: Some(Sender { group: "g".into(), member: 7, membership: id(1) }),
            vote: Some(Vote { term: 2, member: 7, committed: true }),
            previous: id(3),
            committed: id(2),
            to_learner: false,
            entries: vec![
                Entry { id: id(4), payload: None },
                Entry { id: id(5), payload: Some(entry::Payload::Commands(commands)) },
                Entry { id: id(6), payload: Some(entry::Payload::Membership(membership)) },
            ],
        }
    }

    /// These bytes are frozen: they are stored in logs, and adjacent releases read them.
    #[test]
    fn golden_bytes() {
        let bytes = [
            10, 13, 10, 1, 103, 16, 7, 26, 6, 8, 2, 16, 7, 24, 1, 18, 6, 8, 2, 16, 7, 24, 1, 26, 6, 8, 2, 16,
            7, 24, 3, 34, 6, 8, 2, 16, 7, 24, 2, 42, 8, 10, 6, 8, 2, 16, 7, 24, 4, 42, 19, 10, 6, 8, 2, 16,
            7, 24, 5, 18, 9, 8, 5, 18, 1, 97, 18, 2, 98, 99, 42, 28, 10, 6, 8, 2, 16, 7, 24, 6, 26, 18, 10,
            4, 10, 2, 7, 8, 18, 10, 8, 7, 18, 1, 97, 26, 3, 104, 58, 49,
        ];
        assert_eq!(append().encode_to_vec(), bytes);
        assert_eq!(Append::decode(&bytes[..]), Ok(append()));
    }

    /// A field that only a later release knows is passed over.
    #[test]
    fn unknown_fields_are_skipped() {
        let mut bytes = append().encode_to_vec();
        bytes.extend_from_slice(&[0xfa, 1, 3, 1, 2, 3]);
        assert_eq!(Append::decode(&bytes[..]), Ok(append()));
    }
}
