//! Encodes the core's saved state as keys and values.

use std::ops::ControlFlow;

use base::{NodeId, Span};
use prost::Message;
use store::Batch;

use crate::registry::Save;

/// The format version.
pub const FORMAT: u64 = 1;

/// Key prefixes.
pub mod key {
    pub const FORMAT: u8 = b'v';
    pub const OWNER: u8 = b'n';
    pub const EPOCH: u8 = b'e';
    pub const EPOCH_MAX: u8 = b'm';
    pub const CLAIM: u8 = b'c';
    pub const IDS: u8 = b'i';
    pub const OFFLINE: u8 = b'o';
}

#[derive(Clone, PartialEq, prost::Message)]
struct SavedClaim {
    #[prost(bytes = "vec", tag = "1")]
    value: Vec<u8>,
    #[prost(uint64, tag = "2")]
    ttl_ms: u64,
    /// Empty if it is not tied to a node.
    #[prost(string, tag = "3")]
    node: String,
}

#[derive(Clone, PartialEq, prost::Message)]
struct SavedOffline {
    #[prost(string, repeated, tag = "1")]
    ids: Vec<String>,
}

/// Encodes saves as changes to the store.
pub fn batch(saves: Vec<Save>) -> Batch {
    let mut batch = Batch::default();
    saves.into_iter().for_each(|save| change(&mut batch, save));
    batch
}

/// Like [`batch`], and also writes the format version.
pub fn first(saves: Vec<Save>) -> Batch {
    let mut batch = batch(saves);
    batch.put([key::FORMAT], FORMAT.to_le_bytes());
    batch
}

/// Decodes the saved state record by record.
#[derive(Debug, Default)]
pub struct Reading {
    saved: Vec<Save>,
    bad: Option<Unreadable>,
}

impl Reading {
    /// Breaks at the first record that this release can't read.
    pub fn take(&mut self, key: &[u8], value: &[u8]) -> ControlFlow<()> {
        match read(key, value) {
            Ok(save) => {
                self.saved.extend(save);
                ControlFlow::Continue(())
            }
            Err(error) => {
                self.bad = Some(error);
                ControlFlow::Break(())
            }
        }
    }

    pub fn end(self) -> Result<Vec<Save>, Unreadable> {
        self.bad.map_or(Ok(self.saved), Err)
    }
}

/// Saved state that this release cannot read.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Unreadable {
    #[error(
        "the state has format {0}, but this release reads format {FORMAT}; start the newer release that \
         wrote it"
    )]
    Newer(u64),
    #[error("{key} is not a valid service manager record: {what}")]
    Odd { key: String, what: String },
}

fn record(tag: u8, name: &str) -> Vec<u8> {
    [&[tag], name.as_bytes()].concat()
}

fn change(batch: &mut Batch, save: Save) {
    match save {
        Save::Epoch { node, epoch } => batch.put(record(key::EPOCH, node.as_str()), epoch.to_le_bytes()),
        Save::ForgetEpoch { node } => batch.remove(record(key::EPOCH, node.as_str())),
        Save::EpochMax { epoch } => batch.put([key::EPOCH_MAX], epoch.to_le_bytes()),
        Save::Claim { key, value, ttl, node } => {
            let node = node.map_or_else(String::new, |node| node.as_str().to_owned());
            let claim = SavedClaim { value: value.into(), ttl_ms: ttl.as_millis(), node };
            batch.put(record(key::CLAIM, &key), claim.encode_to_vec())
        }
        Save::Unclaim { key } => batch.remove(record(key::CLAIM, &key)),
        Save::Ids { name, next } => batch.put(record(key::IDS, &name), next.to_le_bytes()),
        Save::Offline { node, ids } if ids.is_empty() => batch.remove(record(key::OFFLINE, node.as_str())),
        Save::Offline { node, ids } => {
            batch.put(record(key::OFFLINE, node.as_str()), SavedOffline { ids }.encode_to_vec())
        }
    };
}

fn read(key: &[u8], value: &[u8]) -> Result<Option<Save>, Unreadable> {
    let odd = |what: &str| Unreadable::Odd { key: key.escape_ascii().to_string(), what: what.to_owned() };
    let (&tag, name) = key.split_first().ok_or_else(|| odd("empty key"))?;
    let name = || std::str::from_utf8(name).map_err(|_| odd("the key is not UTF-8"));
    let node = |name: &str| NodeId::new(name).map_err(|error| odd(&error.to_string()));
    let number = || value.try_into().map(u64::from_le_bytes).map_err(|_| odd("invalid number"));
    Ok(Some(match tag {
        key::FORMAT => match number()? {
            FORMAT => return Ok(None),
            newer => return Err(Unreadable::Newer(newer)),
        },
        // Checked when the store is opened.
        key::OWNER => return Ok(None),
        key::EPOCH => Save::Epoch { node: node(name()?)?, epoch: number()? },
        key::EPOCH_MAX => Save::EpochMax { epoch: number()? },
        key::CLAIM => {
            let claim = SavedClaim::decode(value).map_err(|error| odd(&error.to_string()))?;
            let owner = if claim.node.is_empty() { None } else { Some(node(&claim.node)?) };
            let (key, value, ttl) = (name()?.to_owned(), claim.value.into(), Span::millis(claim.ttl_ms));
            Save::Claim { key, value, ttl, node: owner }
        }
        key::OFFLINE => {
            let saved = SavedOffline::decode(value).map_err(|error| odd(&error.to_string()))?;
            Save::Offline { node: node(name()?)?, ids: saved.ids }
        }
        key::IDS => Save::Ids { name: name()?.to_owned(), next: number()? },
        other => return Err(odd(&format!("unknown key prefix {other}"))),
    }))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn save() -> impl Strategy<Value = Save> {
        let node = || "[a-z]{1,8}".prop_map(|name| NodeId::new(&name).unwrap());
        prop_oneof![
            (node(), any::<u64>()).prop_map(|(node, epoch)| Save::Epoch { node, epoch }),
            any::<u64>().prop_map(|epoch| Save::EpochMax { epoch }),
            (
                "\\PC{1,20}",
                prop::collection::vec(any::<u8>(), 0..20),
                0..u64::from(u32::MAX),
                prop::option::of(node())
            )
                .prop_map(|(key, value, ttl, node)| Save::Claim {
                    key,
                    value: value.into(),
                    ttl: Span::millis(ttl),
                    node
                }),
            ("\\PC{1,20}", any::<u64>()).prop_map(|(name, next)| Save::Ids { name, next }),
            (node(), prop::collection::vec("\\PC{1,9}", 1..4))
                .prop_map(|(node, ids)| Save::Offline { node, ids }),
        ]
    }

    fn written(save: &Save) -> (Vec<u8>, Vec<u8>) {
        let mut batch = Batch::default();
        change(&mut batch, save.clone());
        match &batch.changes()[0] {
            store::Change::Put { key, value } => (key.clone(), value.clone()),
            other => panic!("{other:?}"),
        }
    }

    proptest! {
        #[test]
        fn saves_round_trip(save in save()) {
            let (key, value) = written(&save);
            prop_assert_eq!(read(&key, &value).unwrap(), Some(save));
        }

        #[test]
        fn arbitrary_records_do_not_panic(key in prop::collection::vec(any::<u8>(), 0..20), value in prop::collection::vec(any::<u8>(), 0..20)) {
            let _ = read(&key, &value);
        }
    }
}
