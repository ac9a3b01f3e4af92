//! Core: preserves unknown fields, so that data of a newer version survives a rewrite by an older one.
//!
//! Unknown fields are preserved in the record, in nested messages, in map values by key, and in list
//! elements. A list element keeps them if its known fields are unchanged, at any position, or else by
//! position if the list length is unchanged. Otherwise the merge fails. Removing a value also removes its unknown
//! fields.
//!
//! Unknown fields are written before known ones, because the last value of a oneof wins and that must be the
//! current choice.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;

use super::pieces::{Form, Malformed, Piece, pieces, put_counted, put_varint, take, varint};
use super::shape::{Field, Graph, Kind, Scalar, Value};
use crate::error::Error;

/// Maximum nesting depth, the same as in `prost`.
const DEPTH_MAX: usize = 100;

/// A write would lose unknown fields: an element with some is gone, and a new one may be its changed form.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Loss;

impl Loss {
    pub const REASON: &str = "the write would drop fields of list elements that this version lacks, as of a newer game version; \
        write it at a provider of that version, or add and remove elements in separate transactions";

    pub(crate) fn in_table(self, table: &'static str) -> Error {
        Error::Unfit { table, what: Self::REASON }
    }
}

/// The stored record, if it has fields that the shape does not.
pub fn unknown(shape: &Graph, stored: &Bytes) -> Option<Bytes> {
    (!is_known(shape, stored)).then(|| stored.clone())
}

/// Returns whether the shape has all fields of a record.
pub(crate) fn is_known(shape: &Graph, stored: &[u8]) -> bool {
    // Malformed bytes have already failed to decode.
    !has_unknown(shape, 0, stored, 0).unwrap_or(false)
}

/// Returns `encoded` with the unknown fields of `stored` added.
///
/// # Errors
///
/// Fails if some of them have no place in `encoded`.
pub fn merged(shape: &Graph, stored: &[u8], encoded: &[u8]) -> Result<Bytes, Loss> {
    let mut merger = Merger { shape, has_loss: false };
    let mut out = Vec::new();
    merger.merge(0, stored, encoded, 0, &mut out).map_err(|Malformed| Loss)?;
    if merger.has_loss { Err(Loss) } else { Ok(out.into()) }
}

/// Returns a record without its unknown fields, or `None` if it is malformed.
pub(crate) fn without_unknown(shape: &Graph, stored: &[u8]) -> Option<Vec<u8>> {
    strip(shape, 0, stored, 0).ok()
}

fn strip(shape: &Graph, message: usize, bytes: &[u8], depth: usize) -> Result<Vec<u8>, Malformed> {
    if depth > DEPTH_MAX {
        return Err(Malformed);
    }

    let mut out = Vec::with_capacity(bytes.len());
    for piece in pieces(bytes)? {
        let Some(field) = shape.field(message, piece.tag) else { continue };
        match (field.kind, field.kind.message()) {
            (Kind::Map(..), Some(inner)) => {
                let entry = Entry::read(piece)?;
                let mut body = entry.written.to_vec();
                put_counted(2, &strip(shape, inner, entry.value, depth + 1)?, &mut body);
                put_counted(piece.tag, &body, &mut out);
            }
            (_, Some(inner)) => {
                put_counted(piece.tag, &strip(shape, inner, piece.body, depth + 1)?, &mut out)
            }
            (_, None) => out.extend_from_slice(piece.whole),
        }
    }
    Ok(out)
}

fn has_unknown(shape: &Graph, message: usize, bytes: &[u8], depth: usize) -> Result<bool, Malformed> {
    if depth > DEPTH_MAX {
        return Err(Malformed);
    }
    for piece in pieces(bytes)? {
        let Some(field) = shape.field(message, piece.tag) else { return Ok(true) };
        let Some(inner) = field.kind.message() else { continue };
        let found = match field.kind {
            Kind::Map(..) => has_unknown(shape, inner, Entry::read(piece)?.value, depth + 1)?,
            _ => has_unknown(shape, inner, piece.body, depth + 1)?,
        };
        if found {
            return Ok(true);
        }
    }
    Ok(false)
}

/// A map entry: its canonical key, the key as encoded, and the value message.
struct Entry<'a> {
    key: Vec<u8>,
    written: &'a [u8],
    value: &'a [u8],
}

impl<'a> Entry<'a> {
    fn read(piece: Piece<'a>) -> Result<Self, Malformed> {
        let mut entry = Self { key: Vec::new(), written: &[], value: &[] };
        for piece in pieces(piece.body)? {
            match piece.tag {
                1 => {
                    entry.key.clear();
                    plain(piece, &mut entry.key);
                    entry.written = piece.whole;
                }
                2 => entry.value = piece.body,
                _ => {}
            }
        }
        Ok(entry)
    }
}

/// Writes a scalar in canonical form. Default values write nothing.
fn plain(piece: Piece<'_>, out: &mut Vec<u8>) {
    match piece.form {
        Form::Varint(0) => {}
        Form::Varint(number) => put_varint(number, out),
        _ if piece.body.iter().all(|byte| *byte == 0) && piece.form == Form::Fixed => {}
        _ => out.extend_from_slice(piece.body),
    }
}

struct Merger<'a> {
    shape: &'a Graph,
    has_loss: bool,
}

/// The values of one field that holds messages, as they were stored.
#[derive(Default)]
struct Before<'a> {
    bodies: Vec<&'a [u8]>,
    /// Map values by key.
    entries: BTreeMap<Vec<u8>, &'a [u8]>,
    /// For each new list element, the stored element that it continues.
    from: VecDeque<Option<usize>>,
}

impl Merger<'_> {
    /// Merges one message at nesting level `depth`.
    fn merge(
        &mut self,
        message: usize,
        stored: &[u8],
        encoded: &[u8],
        depth: usize,
        out: &mut Vec<u8>,
    ) -> Result<(), Malformed> {
        if depth > DEPTH_MAX {
            return Err(Malformed);
        }
        let (stored, encoded) = (pieces(stored)?, pieces(encoded)?);
        let mut all: BTreeMap<u32, Before<'_>> = BTreeMap::new();
        for piece in &stored {
            let Some(field) = self.shape.field(message, piece.tag) else {
                out.extend_from_slice(piece.whole);
                continue;
            };
            if field.kind.message().is_none() {
                continue;
            }
            let before = all.entry(piece.tag).or_default();
            if let Kind::Map(..) = field.kind {
                let entry = Entry::read(*piece)?;
                before.entries.insert(entry.key, entry.value);
            } else {
                before.bodies.push(piece.body);
            }
        }
        for (tag, before) in &mut all {
            if let Some(Field { kind: Kind::Many(Value::Message(inner)), .. }) =
                self.shape.field(message, *tag)
            {
                let now: Vec<_> =
                    encoded.iter().filter(|piece| piece.tag == *tag).map(|piece| piece.body).collect();
                before.from = self.matched(*inner, &before.bodies, &now, depth)?;
            }
        }
        for piece in encoded {
            let field = self.shape.field(message, piece.tag);
            match (field.map(|field| field.kind), all.get_mut(&piece.tag)) {
                (Some(kind), Some(before)) => self.field(kind, before, piece, depth, out)?,
                _ => out.extend_from_slice(piece.whole),
            }
        }
        Ok(())
    }

    /// One value of a field that holds messages, and held some before.
    fn field(
        &mut self,
        kind: Kind,
        before: &mut Before<'_>,
        piece: Piece<'_>,
        depth: usize,
        out: &mut Vec<u8>,
    ) -> Result<(), Malformed> {
        let mut body = Vec::with_capacity(piece.body.len());
        match kind {
            Kind::Map(_, Value::Message(inner)) => {
                let entry = Entry::read(piece)?;
                let Some(stored) = before.entries.get(&entry.key) else {
                    out.extend_from_slice(piece.whole);
                    return Ok(());
                };
                let mut value = Vec::with_capacity(entry.value.len());
                self.merge(inner, stored, entry.value, depth + 1, &mut value)?;
                body.extend_from_slice(entry.written);
                put_counted(2, &value, &mut body);
            }
            Kind::One(Value::Message(inner)) => {
                // Repeated occurrences of a singular message field are merged into one.
                self.merge(inner, &before.bodies.concat(), piece.body, depth + 1, &mut body)?;
            }
            Kind::Many(Value::Message(inner)) => match before.from.pop_front().flatten() {
                Some(from) => self.merge(inner, before.bodies[from], piece.body, depth + 1, &mut body)?,
                None => body.extend_from_slice(piece.body),
            },
            _ => return Err(Malformed),
        }
        put_counted(piece.tag, &body, out);
        Ok(())
    }

    /// Matches each new list element to the stored element that it continues.
    fn matched(
        &mut self,
        inner: usize,
        stored: &[&[u8]],
        now: &[&[u8]],
        depth: usize,
    ) -> Result<VecDeque<Option<usize>>, Malformed> {
        let mut keeps = Vec::with_capacity(stored.len());
        for body in stored {
            keeps.push(has_unknown(self.shape, inner, body, depth + 1)?);
        }
        let mut from = vec![None; now.len()];
        if !keeps.contains(&true) {
            return Ok(from.into());
        }
        let known = |all: &[&[u8]]| -> Result<Vec<Vec<u8>>, Malformed> {
            all.iter().map(|body| known(self.shape, inner, body, depth + 1)).collect()
        };
        let (was, is) = (known(stored)?, known(now)?);
        let mut used = vec![false; was.len()];
        for at in 0..was.len().min(is.len()) {
            if was[at] == is[at] {
                (from[at], used[at]) = (Some(at), true);
            }
        }
        let mut free: BTreeMap<&[u8], VecDeque<usize>> = BTreeMap::new();
        for (at, one) in was.iter().enumerate().filter(|(at, _)| !used[*at]) {
            free.entry(one.as_slice()).or_default().push_back(at);
        }
        for (one, from) in is.iter().zip(&mut from).filter(|(_, from)| from.is_none()) {
            *from = free.get_mut(one.as_slice()).and_then(VecDeque::pop_front);
            from.iter().for_each(|at| used[*at] = true);
        }
        if was.len() == is.len() {
            for at in 0..was.len() {
                if from[at].is_none() && !used[at] {
                    (from[at], used[at]) = (Some(at), true);
                }
            }
        }
        // Without a new element, one that is gone was removed.
        let is_gone = keeps.iter().zip(&used).any(|(keeps, used)| *keeps && !*used);
        self.has_loss |= is_gone && from.contains(&None);
        Ok(from.into())
    }
}

/// The canonical form of a message's known fields. It is equal for messages that this shape decodes as equal.
fn known(shape: &Graph, message: usize, bytes: &[u8], depth: usize) -> Result<Vec<u8>, Malformed> {
    if depth > DEPTH_MAX {
        return Err(Malformed);
    }
    let mut all: BTreeMap<u32, Vec<Piece<'_>>> = BTreeMap::new();
    for piece in pieces(bytes)? {
        all.entry(piece.tag).or_default().push(piece);
    }
    let mut out = Vec::new();
    for (tag, pieces) in all {
        let Some(field) = shape.field(message, tag) else { continue };
        let value = match field.kind {
            Kind::One(Value::Scalar(_)) => {
                let mut value = Vec::new();
                if let Some(last) = pieces.last() {
                    plain(*last, &mut value);
                }
                value
            }
            Kind::One(Value::Message(inner)) => {
                let bodies: Vec<_> = pieces.iter().map(|piece| piece.body).collect();
                // The marker distinguishes an empty message from an absent one.
                [&[1], known(shape, inner, &bodies.concat(), depth + 1)?.as_slice()].concat()
            }
            Kind::Many(Value::Scalar(scalar)) => list(scalar, &pieces)?,
            Kind::Many(Value::Message(inner)) => {
                let mut value = Vec::new();
                for piece in pieces {
                    put_counted(1, &known(shape, inner, piece.body, depth + 1)?, &mut value);
                }
                value
            }
            Kind::Map(_, of) => map(shape, of, &pieces, depth)?,
        };
        if !value.is_empty() {
            put_counted(tag, &value, &mut out);
        }
    }
    Ok(out)
}

/// The canonical form of a scalar list, packed or not.
fn list(scalar: Scalar, pieces: &[Piece<'_>]) -> Result<Vec<u8>, Malformed> {
    let width = match scalar {
        Scalar::String | Scalar::Bytes => None,
        Scalar::Fixed32 | Scalar::Sfixed32 | Scalar::Float => Some(4),
        Scalar::Fixed64 | Scalar::Sfixed64 | Scalar::Double => Some(8),
        _ => Some(0),
    };
    let mut out = Vec::new();
    for piece in pieces {
        let mut rest = piece.body;
        match width {
            None => put_counted(1, piece.body, &mut out),
            Some(0) => {
                while !rest.is_empty() {
                    put_varint(varint(&mut rest)?, &mut out);
                }
            }
            Some(width) => {
                while !rest.is_empty() {
                    out.extend_from_slice(take(&mut rest, width)?);
                }
            }
        }
    }
    Ok(out)
}

/// Entries in the order of their keys, the last of each.
fn map(shape: &Graph, of: Value, pieces: &[Piece<'_>], depth: usize) -> Result<Vec<u8>, Malformed> {
    let mut entries = BTreeMap::new();
    for piece in pieces {
        let (key, value) = match of {
            Value::Message(inner) => {
                let entry = Entry::read(*piece)?;
                (entry.key, known(shape, inner, entry.value, depth + 1)?)
            }
            Value::Scalar(_) => scalar_entry(*piece)?,
        };
        entries.insert(key, value);
    }
    let mut out = Vec::new();
    for (key, value) in entries {
        put_counted(1, &key, &mut out);
        put_counted(2, &value, &mut out);
    }
    Ok(out)
}

fn scalar_entry(piece: Piece<'_>) -> Result<(Vec<u8>, Vec<u8>), Malformed> {
    let (mut key, mut value) = (Vec::new(), Vec::new());
    for piece in pieces(piece.body)? {
        let into = if piece.tag == 1 { &mut key } else { &mut value };
        into.clear();
        plain(piece, into);
    }
    Ok((key, value))
}

#[cfg(test)]
mod tests;
