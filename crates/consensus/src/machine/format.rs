//! The snapshot file format. Each chunk is verified as it is read, so corrupt or truncated data is never
//! used.
//!
//! Layout, little endian: `LSRAFT01`, then for each chunk its length u32, checksum u128 and bytes. The first
//! chunk is `wire::raft::SnapshotMeta`, the rest belong to the state machine, and an empty chunk marks the
//! end. The checksum covers the chunk's number and bytes.

use std::io::{self, Read, Write};

use base::hash;
use prost::Message;
use wire::raft::SnapshotMeta;

const MAGIC: &[u8; 8] = b"LSRAFT01";
const HEAD_BYTES: usize = 4 + 16;
const PIECE_BYTES: usize = 64 * 1024;
/// The metadata is little more than a member list.
const META_BYTES_MAX: usize = 1 << 20;
const NUMBER_BYTES: usize = 8;

/// Writes chunks. The snapshot is valid only after [`end`](Self::end).
pub struct Writer<W: Write> {
    out: W,
    number: u64,
    /// The chunk number, then its bytes.
    piece: Vec<u8>,
}

impl<W: Write> Writer<W> {
    pub fn begin(mut out: W, meta: &SnapshotMeta) -> io::Result<Self> {
        out.write_all(MAGIC)?;
        let mut writer = Self { out, number: 0, piece: Vec::with_capacity(NUMBER_BYTES + PIECE_BYTES) };
        writer.piece.extend_from_slice(&[0; NUMBER_BYTES]);
        let meta = meta.encode_to_vec();
        if meta.len() > META_BYTES_MAX {
            return Err(io::Error::other("the list of members is too long for a snapshot"));
        }
        writer.piece.extend_from_slice(&meta);
        writer.close_piece()?;
        Ok(writer)
    }

    fn close_piece(&mut self) -> io::Result<()> {
        let len = (self.piece.len() - NUMBER_BYTES) as u32;
        self.out.write_all(&len.to_le_bytes())?;
        self.out.write_all(&hash::wide(&self.piece).to_le_bytes())?;
        self.out.write_all(&self.piece[NUMBER_BYTES..])?;
        self.number += 1;
        self.piece.clear();
        self.piece.extend_from_slice(&self.number.to_le_bytes());
        Ok(())
    }

    pub fn end(mut self) -> io::Result<W> {
        if self.piece.len() > NUMBER_BYTES {
            self.close_piece()?;
        }
        self.close_piece()?;
        self.out.flush()?;
        Ok(self.out)
    }
}

impl<W: Write> Write for Writer<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let room = NUMBER_BYTES + PIECE_BYTES - self.piece.len();
        let taken = bytes.len().min(room);
        self.piece.extend_from_slice(&bytes[..taken]);
        if taken == room {
            self.close_piece()?;
        }
        Ok(taken)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Corruption in a snapshot, and its offset.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("at byte {offset}: {what}")]
pub struct Damage {
    pub offset: u64,
    pub what: String,
}

/// Reads a [`Writer`]'s output. As a [`Read`], it yields the state machine's bytes.
pub(crate) struct Reader<R: Read> {
    from: R,
    number: u64,
    /// Offset of the current chunk.
    offset: u64,
    piece: Vec<u8>,
    used: usize,
    ended: bool,
    damage: Option<Damage>,
}

impl<R: Read> Reader<R> {
    pub fn begin(from: R) -> Result<(Self, SnapshotMeta), Damage> {
        let piece = Vec::with_capacity(NUMBER_BYTES + PIECE_BYTES);
        let mut reader = Self { from, number: 0, offset: 0, piece, used: 0, ended: false, damage: None };
        let mut magic = [0; MAGIC.len()];
        reader.fill(&mut magic)?;
        if &magic != MAGIC {
            return Err(reader.damage("not a snapshot in this release's format"));
        }
        reader.offset = MAGIC.len() as u64;
        reader.next(META_BYTES_MAX)?;
        let meta = SnapshotMeta::decode(&reader.piece[NUMBER_BYTES..]);
        let meta = meta.map_err(|error| reader.damage(&error.to_string()))?;
        reader.used = reader.piece.len();
        Ok((reader, meta))
    }

    /// Verifies the rest of the snapshot.
    pub fn check(&mut self) -> Result<(), Damage> {
        while !self.ended {
            self.next(PIECE_BYTES)?;
        }
        Ok(())
    }

    fn damage(&self, what: &str) -> Damage {
        Damage { offset: self.offset, what: what.to_owned() }
    }

    fn fill(&mut self, buffer: &mut [u8]) -> Result<(), Damage> {
        self.from.read_exact(buffer).map_err(|error| match error.kind() {
            io::ErrorKind::UnexpectedEof => self.damage("unexpected end of file"),
            _ => self.damage(&error.to_string()),
        })
    }

    fn next(&mut self, bytes_max: usize) -> Result<(), Damage> {
        let mut head = [0; HEAD_BYTES];
        self.fill(&mut head)?;
        let [l0, l1, l2, l3, sum @ ..] = head;
        let len = u32::from_le_bytes([l0, l1, l2, l3]) as usize;
        if len > bytes_max {
            return Err(self.damage("chunk too long"));
        }
        let mut piece = std::mem::take(&mut self.piece);
        piece.clear();
        piece.extend_from_slice(&self.number.to_le_bytes());
        piece.resize(NUMBER_BYTES + len, 0);
        self.fill(&mut piece[NUMBER_BYTES..])?;
        let right = hash::wide(&piece) == u128::from_le_bytes(sum);
        self.piece = piece;
        if !right {
            return Err(self.damage("chunk checksum mismatch"));
        }
        if len == 0 {
            self.close()?;
        }
        (self.number, self.used) = (self.number + 1, NUMBER_BYTES);
        self.offset += (HEAD_BYTES + len) as u64;
        Ok(())
    }

    fn close(&mut self) -> Result<(), Damage> {
        self.ended = true;
        match self.from.read(&mut [0]) {
            Ok(0) => Ok(()),
            Ok(_) => Err(self.damage("trailing data after the end marker")),
            Err(error) => Err(self.damage(&error.to_string())),
        }
    }

    /// The corruption found, if any. [`Read`] can only report it as text.
    pub fn found(&self) -> Option<&Damage> {
        self.damage.as_ref()
    }
}

impl<R: Read> Read for Reader<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        if buffer.is_empty() {
            return Ok(0);
        }
        while self.used == self.piece.len() && !self.ended {
            self.next(PIECE_BYTES).map_err(|damage| {
                self.damage = Some(damage.clone());
                io::Error::new(io::ErrorKind::InvalidData, damage)
            })?;
        }
        let rest = &self.piece[self.used.min(self.piece.len())..];
        let taken = rest.len().min(buffer.len());
        buffer[..taken].copy_from_slice(&rest[..taken]);
        self.used += taken;
        Ok(taken)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn meta() -> SnapshotMeta {
        SnapshotMeta { id: "s".into(), log_ms: 7, ..SnapshotMeta::default() }
    }

    fn written(content: &[u8]) -> Vec<u8> {
        let mut writer = Writer::begin(Vec::new(), &meta()).unwrap();
        writer.write_all(content).unwrap();
        writer.end().unwrap()
    }

    fn read(bytes: &[u8]) -> Result<Vec<u8>, Damage> {
        let (mut reader, found) = Reader::begin(bytes)?;
        assert_eq!(found, meta());
        let mut content = Vec::new();
        match reader.read_to_end(&mut content) {
            Ok(_) => reader.check().map(|()| content),
            Err(_) => Err(reader.found().unwrap().clone()),
        }
    }

    #[test]
    fn snapshot_round_trips() {
        for len in [0, 1, PIECE_BYTES - 1, PIECE_BYTES, PIECE_BYTES + 1, 3 * PIECE_BYTES] {
            let content: Vec<u8> = (0..len).map(|n| (n / 3) as u8).collect();
            assert_eq!(read(&written(&content)), Ok(content), "{len}");
        }
    }

    /// Holds: BI-099.
    #[test]
    fn truncated_flipped_or_extended_file_is_rejected() {
        let whole = written(b"the state");
        for length in 0..whole.len() {
            let damage = read(&whole[..length]).unwrap_err();
            assert_eq!(damage.what, "unexpected end of file");
        }
        for bit in 0..whole.len() * 8 {
            let mut flipped = whole.clone();
            flipped[bit / 8] ^= 1 << (bit % 8);
            let damage = read(&flipped).unwrap_err();
            assert!(damage.offset <= bit as u64 / 8, "bit {bit}: {damage}");
        }
        assert!(read(&[&whole[..], b"x"].concat()).is_err());
    }

    /// The checksum includes the chunk number.
    #[test]
    fn reordered_or_missing_chunks_are_detected() {
        let content: Vec<u8> = (0..3 * PIECE_BYTES).map(|n| (n / PIECE_BYTES) as u8).collect();
        let whole = written(&content);
        let piece = HEAD_BYTES + PIECE_BYTES;
        let first = whole.len() - HEAD_BYTES - 3 * piece;
        let (start, rest) = whole.split_at(first);
        let exchanged = [start, &rest[piece..2 * piece], &rest[..piece], &rest[2 * piece..]].concat();
        let left_out = [start, &rest[..piece], &rest[2 * piece..]].concat();
        assert_eq!(read(&exchanged).unwrap_err().offset, first as u64);
        assert_eq!(read(&left_out).unwrap_err().offset, (first + piece) as u64);
    }
}
