//! Encodes the core's saved state as keys and values.

use base::{Epoch, Fence, NodeId};
use prost::Message;
use store::Batch;

use crate::lock_manager::{Evicted, Key, Mode, Save, Seq, SessionInfo, SlotState, Storage};

/// Key prefixes, in restore order. A newer release may add more.
mod key {
    pub const NUMBERS: u8 = 1;
    pub const OPENED: u8 = 2;
    pub const SESSION: u8 = 3;
    pub const EVICTED: u8 = 4;
    pub const HOLDS: u8 = 5;
    pub const SLOT: u8 = 6;
}

/// The first byte of a slot's value.
mod slot_state {
    pub const ELSEWHERE: u8 = 0;
    pub const HERE: u8 = 1;
    pub const LEAVING: u8 = 2;
}

#[derive(Clone, PartialEq, prost::Message)]
struct SavedSession {
    #[prost(string, tag = "1")]
    node: String,
    #[prost(uint64, tag = "2")]
    epoch: u64,
    #[prost(uint64, tag = "3")]
    fence_epoch: u64,
    #[prost(uint64, tag = "4")]
    fence_session: u64,
    #[prost(message, repeated, tag = "5")]
    storages: Vec<SavedStorage>,
    #[prost(uint32, tag = "6")]
    silent: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
struct SavedStorage {
    #[prost(string, tag = "1")]
    backend: String,
    #[prost(bytes = "vec", tag = "2")]
    id: Vec<u8>,
}

/// A saved entry that this release cannot read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("failed to read the global cache state at key {key}: {what}; start the release that wrote it")]
pub struct Unreadable {
    key: String,
    what: &'static str,
}

/// Encodes saves as changes to the replicated state.
pub fn batch(saves: &[Save]) -> Batch {
    let mut batch = Batch::default();
    for save in saves {
        write(&mut batch, save);
    }
    batch
}

fn write(batch: &mut Batch, save: &Save) {
    match save {
        Save::Numbers { seq, session } => batch.put([key::NUMBERS], pair(*seq, *session)),
        Save::Opened { grants } => batch.put([key::OPENED], [u8::from(*grants)]),
        Save::Session(known) => {
            let storage = |storage: &Storage| SavedStorage {
                backend: storage.backend.clone(),
                id: storage.id.to_be_bytes().to_vec(),
            };
            let saved = SavedSession {
                node: known.node.as_str().to_owned(),
                epoch: known.epoch.0,
                fence_epoch: known.fence.epoch.0,
                fence_session: known.fence.session,
                storages: known.storages.iter().map(storage).collect(),
                silent: known.silent.into(),
            };
            batch.put(numbered(key::SESSION, known.number), saved.encode_to_vec())
        }
        Save::Over { session } => batch.remove(numbered(key::SESSION, *session)),
        Save::Evicted(Evicted { node, below }) => {
            let name = node.as_ref().map_or("", NodeId::as_str);
            let key = [&[key::EVICTED], name.as_bytes()].concat();
            batch.put(key, pair(below.epoch.0, below.session))
        }
        Save::Holds { key, session, mode, seq, flushed } => {
            let key = [&[key::HOLDS][..], &key.0.to_be_bytes(), &session.to_be_bytes()].concat();
            match mode {
                Mode::Invalid => batch.remove(key),
                mode => batch.put(key, [&[mode.byte()][..], &pair(seq.0, *flushed)].concat()),
            }
        }
        Save::Slot { slot, moves, place: state } => {
            let (tag, to) = match state {
                SlotState::Elsewhere => (slot_state::ELSEWHERE, ""),
                SlotState::Here => (slot_state::HERE, ""),
                SlotState::Leaving(to) => (slot_state::LEAVING, to.as_str()),
            };
            batch.put([key::SLOT, *slot], [&[tag][..], &moves.to_le_bytes(), to.as_bytes()].concat())
        }
    };
}

fn numbered(tag: u8, number: u64) -> Vec<u8> {
    [&[tag][..], &number.to_be_bytes()].concat()
}

fn pair(one: u64, other: u64) -> Vec<u8> {
    [one.to_le_bytes(), other.to_le_bytes()].concat()
}

/// Decodes a saved entry.
///
/// # Errors
///
/// The entry is corrupt or from a newer release.
pub fn read(key: &[u8], value: &[u8]) -> Result<Save, Unreadable> {
    let invalid = |what| Unreadable { key: key.escape_ascii().to_string(), what };
    let (&tag, name) = key.split_first().ok_or_else(|| invalid("empty key"))?;
    let numbers = |value: &[u8]| {
        let (one, other) = value.split_first_chunk()?;
        Some((u64::from_le_bytes(*one), u64::from_le_bytes(other.try_into().ok()?)))
    };
    let two = || numbers(value).ok_or_else(|| invalid("expected two numbers"));
    let number = |bytes: &[u8]| {
        bytes.try_into().map(u64::from_be_bytes).map_err(|_| invalid("invalid session number"))
    };
    let node = |name: &str| NodeId::new(name).map_err(|_| invalid("invalid node name"));
    Ok(match tag {
        key::NUMBERS => {
            let (seq, session) = two()?;
            Save::Numbers { seq, session }
        }
        key::OPENED => Save::Opened { grants: value.first() == Some(&1) },
        key::SESSION => {
            let saved = SavedSession::decode(value).map_err(|_| invalid("invalid session"))?;
            let storage = |storage: SavedStorage| {
                let id = storage
                    .id
                    .try_into()
                    .map(u128::from_be_bytes)
                    .map_err(|_| invalid("invalid storage ID"))?;
                Ok(Storage { backend: storage.backend, id })
            };
            Save::Session(SessionInfo {
                number: number(name)?,
                node: node(&saved.node)?,
                epoch: Epoch(saved.epoch),
                fence: Fence::new(Epoch(saved.fence_epoch), saved.fence_session),
                storages: saved.storages.into_iter().map(storage).collect::<Result<_, _>>()?,
                silent: u8::try_from(saved.silent).unwrap_or(u8::MAX),
            })
        }
        key::EVICTED => {
            let name = std::str::from_utf8(name).map_err(|_| invalid("invalid node name"))?;
            let node = if name.is_empty() { None } else { Some(node(name)?) };
            let (epoch, session) = two()?;
            Save::Evicted(Evicted { node, below: Fence::new(Epoch(epoch), session) })
        }
        key::HOLDS => {
            let (record, session) = name.split_first_chunk().ok_or_else(|| invalid("invalid record key"))?;
            let (&mode, numbered) = value.split_first().ok_or_else(|| invalid("empty value"))?;
            let (seq, flushed) = numbers(numbered).ok_or_else(|| invalid("invalid grant"))?;
            let mode = Mode::of_byte(mode).filter(|mode| *mode != Mode::Invalid);
            Save::Holds {
                key: Key(u128::from_be_bytes(*record)),
                session: number(session)?,
                mode: mode.ok_or_else(|| invalid("invalid mode"))?,
                seq: Seq(seq),
                flushed,
            }
        }
        key::SLOT => read_slot(name, value).map_err(invalid)?,
        _ => return Err(invalid("unknown key prefix")),
    })
}

fn read_slot(name: &[u8], value: &[u8]) -> Result<Save, &'static str> {
    let &[slot] = name else { return Err("invalid slot") };
    let (&tag, rest) = value.split_first().ok_or("empty value")?;
    let (moves, to) = rest.split_first_chunk().ok_or("missing move count")?;
    let state = match tag {
        slot_state::ELSEWHERE => SlotState::Elsewhere,
        slot_state::HERE => SlotState::Here,
        slot_state::LEAVING => {
            SlotState::Leaving(std::str::from_utf8(to).map_err(|_| "invalid shard name")?.to_owned())
        }
        _ => return Err("unknown slot state"),
    };
    Ok(Save::Slot { slot, moves: u32::from_le_bytes(*moves), place: state })
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use store::Change;

    use super::*;

    fn save() -> impl Strategy<Value = Save> {
        let node = || "[a-z]{1,8}".prop_map(|name| NodeId::new(&name).unwrap());
        let fence =
            || (any::<u64>(), any::<u64>()).prop_map(|(epoch, session)| Fence::new(Epoch(epoch), session));
        let storage = ("[a-z]{0,5}", any::<u128>()).prop_map(|(backend, id)| Storage { backend, id });
        let known =
            (any::<u64>(), node(), any::<u64>(), fence(), prop::collection::vec(storage, 0..3), 0..8_u8);
        let modes = prop_oneof![Just(Mode::Share), Just(Mode::Modify)];
        prop_oneof![
            (any::<u64>(), any::<u64>()).prop_map(|(seq, session)| Save::Numbers { seq, session }),
            any::<bool>().prop_map(|grants| Save::Opened { grants }),
            known.prop_map(|(number, node, epoch, fence, storages, silent)| {
                Save::Session(SessionInfo { number, node, epoch: Epoch(epoch), fence, storages, silent })
            }),
            (prop::option::of(node()), fence())
                .prop_map(|(node, below)| Save::Evicted(Evicted { node, below })),
            (any::<u8>(), any::<u32>(), prop::option::of("[a-z]{0,9}"), any::<bool>()).prop_map(
                |(slot, moves, to, here)| {
                    let state = match to {
                        Some(to) => SlotState::Leaving(to),
                        None if here => SlotState::Here,
                        None => SlotState::Elsewhere,
                    };
                    Save::Slot { slot, moves, place: state }
                }
            ),
            (any::<u128>(), any::<u64>(), modes, any::<u64>(), any::<u64>()).prop_map(
                |(key, session, mode, seq, flushed)| {
                    Save::Holds { key: Key(key), session, mode, seq: Seq(seq), flushed }
                }
            ),
        ]
    }

    proptest! {
        #[test]
        fn saves_round_trip(save in save()) {
            let batch = batch(std::slice::from_ref(&save));
            let [Change::Put { key, value }] = batch.changes() else { panic!("{batch:?}") };
            prop_assert_eq!(read(key, value).unwrap(), save);
        }

        #[test]
        fn arbitrary_entries_do_not_panic(key in prop::collection::vec(0..7_u8, 0..30), value in prop::collection::vec(any::<u8>(), 0..30)) {
            let _ = read(&key, &value);
        }
    }

    #[test]
    fn ended_sessions_and_grants_are_removed() {
        let holds = |mode| Save::Holds { key: Key(7), session: 3, mode, seq: Seq(1), flushed: 0 };
        let batch = batch(&[holds(Mode::Share), holds(Mode::Invalid), Save::Over { session: 3 }]);
        let [Change::Put { key, .. }, Change::Remove { key: removed }, Change::Remove { .. }] =
            batch.changes()
        else {
            panic!("{batch:?}")
        };
        assert_eq!(key, removed);
    }
}
