//! Little-endian encoding of key-value commands and snapshots. It is persisted, and adjacent releases must
//! read it.
//!
//! ```text
//! take      01, least epoch u64, place
//! save      02, epoch u64, changes
//! change    key length u16, value length u32 or FFFFFFFF for a removal, key, value
//! snapshot  01, epoch u64, place length u16, place, changes
//! ```

use std::io::{self, Read, Write};

use base::Epoch;
use bytes::Bytes;
use store::{Batch, Change};

const TAKE: u8 = 1;
const SAVE: u8 = 2;
/// The version of a snapshot.
const SNAPSHOT: u8 = 1;
/// The value length that marks a removal.
const REMOVED: u32 = u32::MAX;
const HEAD_BYTES: usize = 1 + 8;
const CHANGE_BYTES: usize = 2 + 4;

/// A decoded change. `None` removes the key.
pub(super) type Pair<'a> = (&'a [u8], Option<&'a [u8]>);

pub(super) enum Command<'a> {
    Take { least: Epoch, address: &'a str },
    Save { epoch: Epoch, changes: Vec<Pair<'a>> },
}

pub(super) fn take(least: Epoch, address: &str) -> Bytes {
    let mut out = Vec::with_capacity(HEAD_BYTES + address.len());
    out.push(TAKE);
    out.extend_from_slice(&least.0.to_le_bytes());
    out.extend_from_slice(address.as_bytes());
    out.into()
}

/// The batch as commands of at most `bytes_max`, unless a single change has more.
pub(super) fn save(epoch: Epoch, batch: &Batch, bytes_max: usize) -> Vec<Bytes> {
    let begin = |room: usize| {
        let mut out = Vec::with_capacity(room);
        out.push(SAVE);
        out.extend_from_slice(&epoch.0.to_le_bytes());
        out
    };
    let all = HEAD_BYTES + batch.bytes() + batch.len() * CHANGE_BYTES;
    let (mut commands, mut out) = (Vec::new(), begin(all.min(bytes_max)));
    for one in batch.changes() {
        let (key, value) = match one {
            Change::Put { key, value } => (key, Some(value.as_slice())),
            Change::Remove { key } => (key, None),
        };
        let bytes = CHANGE_BYTES + key.len() + value.map_or(0, <[u8]>::len);
        if out.len() > HEAD_BYTES && out.len() + bytes > bytes_max {
            commands.push(std::mem::replace(&mut out, begin(0)).into());
        }
        change(&mut out, key, value);
    }
    if out.len() > HEAD_BYTES {
        commands.push(out.into());
    }
    commands
}

/// Keys and values are within the bounds of a store.
pub(super) fn change(out: &mut Vec<u8>, key: &[u8], value: Option<&[u8]>) {
    out.extend_from_slice(&(key.len() as u16).to_le_bytes());
    out.extend_from_slice(&value.map_or(REMOVED, |value| value.len() as u32).to_le_bytes());
    out.extend_from_slice(key);
    out.extend_from_slice(value.unwrap_or_default());
}

/// Decodes a command. `None` if it is invalid in this version; then none of it is applied.
pub(super) fn read(command: &[u8]) -> Option<Command<'_>> {
    let (tag, rest) = command.split_first()?;
    let (number, mut rest) = rest.split_first_chunk()?;
    let epoch = Epoch(u64::from_le_bytes(*number));
    match *tag {
        TAKE => Some(Command::Take { least: epoch, address: std::str::from_utf8(rest).ok()? }),
        SAVE => {
            let mut changes = Vec::new();
            while !rest.is_empty() {
                let (key_len, after) = rest.split_first_chunk()?;
                let (value_len, after) = after.split_first_chunk()?;
                let (key, after) = after.split_at_checked(usize::from(u16::from_le_bytes(*key_len)))?;
                let (value, after) = match u32::from_le_bytes(*value_len) {
                    REMOVED => (None, after),
                    len => {
                        let (value, after) = after.split_at_checked(len as usize)?;
                        (Some(value), after)
                    }
                };
                changes.push((key, value));
                rest = after;
            }
            Some(Command::Save { epoch, changes })
        }
        _ => None,
    }
}

pub(super) fn write_head(out: &mut dyn Write, epoch: Epoch, address: &str) -> io::Result<()> {
    out.write_all(&[SNAPSHOT])?;
    out.write_all(&epoch.0.to_le_bytes())?;
    let address = &address.as_bytes()[..address.len().min(usize::from(u16::MAX))];
    out.write_all(&(address.len() as u16).to_le_bytes())?;
    out.write_all(address)
}

pub(super) fn read_head(from: &mut dyn Read) -> io::Result<(Epoch, String)> {
    let (mut head, mut len) = ([0; HEAD_BYTES], [0; 2]);
    from.read_exact(&mut head)?;
    from.read_exact(&mut len)?;
    let [version, epoch @ ..] = head;
    if version != SNAPSHOT {
        return Err(invalid(format!("unsupported state version {version}; this release reads {SNAPSHOT}")));
    }
    let mut address = vec![0; usize::from(u16::from_le_bytes(len))];
    from.read_exact(&mut address)?;
    let address =
        String::from_utf8(address).map_err(|_| invalid("the leader address is not UTF-8".to_owned()))?;
    Ok((Epoch(u64::from_le_bytes(epoch)), address))
}

fn invalid(what: String) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

/// One key-value pair of a snapshot.
#[derive(Debug, Default)]
pub(super) struct Piece {
    pub key: Vec<u8>,
    pub value: Vec<u8>,
}

impl Piece {
    /// Reads the next pair. Returns false at the end.
    pub fn read(&mut self, from: &mut dyn Read, key_max: usize, value_max: usize) -> io::Result<bool> {
        let mut head = [0; CHANGE_BYTES];
        if from.read(&mut head[..1])? == 0 {
            return Ok(false);
        }
        from.read_exact(&mut head[1..])?;
        let [k0, k1, value @ ..] = head;
        let (key, value) = (usize::from(u16::from_le_bytes([k0, k1])), u32::from_le_bytes(value) as usize);
        if key > key_max || value > value_max {
            return Err(invalid(format!("oversized entry: key of {key} bytes, value of {value} bytes")));
        }
        self.key.resize(key, 0);
        from.read_exact(&mut self.key)?;
        self.value.resize(value, 0);
        from.read_exact(&mut self.value)?;
        Ok(true)
    }
}
