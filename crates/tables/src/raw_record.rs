//! Records whose layout is known only at run time: their bytes, their keys, and the description of their table. The
//! module `raw` reads and writes them.

use std::any::Any;
use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::{Buf, BufMut, Bytes};
use prost::encoding::{DecodeContext, WireType, decode_varint, encode_key, encode_varint};
use prost::{DecodeError, Message};
use storage::TableId;

use crate::index_spec::{IndexSpec, Normalize, normalize};
use crate::intern;
use crate::key::Key;
use crate::key_codec::KeyCodec;
use crate::privacy::Rules;
use crate::record::{Durability, Record};
use crate::schema::pieces::{Form, Piece, pieces};
use crate::schema::{Fields, Graph, Scalar, Shape};

/// The most indexes of a [`RawSchema`].
pub const RAW_INDEXES_MAX: usize = 8;

/// A message that stays encoded.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct RawMessage {
    pub bytes: Vec<u8>,
}

impl RawMessage {
    pub fn new(bytes: impl Into<Vec<u8>>) -> Self {
        Self { bytes: bytes.into() }
    }
}

impl Message for RawMessage {
    fn encode_raw(&self, out: &mut impl BufMut) {
        out.put_slice(&self.bytes);
    }

    fn merge_field(
        &mut self,
        tag: u32,
        wire_type: WireType,
        input: &mut impl Buf,
        context: DecodeContext,
    ) -> Result<(), DecodeError> {
        let out = &mut self.bytes;
        match wire_type {
            WireType::Varint => {
                encode_key(tag, wire_type, out);
                encode_varint(decode_varint(input)?, out);
            }
            WireType::LengthDelimited => {
                let mut body = Vec::new();
                prost::encoding::bytes::merge(wire_type, &mut body, input, context)?;
                prost::encoding::bytes::encode(tag, &body, out);
            }
            WireType::ThirtyTwoBit => {
                let mut number = 0;
                prost::encoding::fixed32::merge(wire_type, &mut number, input, context)?;
                prost::encoding::fixed32::encode(tag, &number, out);
            }
            WireType::SixtyFourBit => {
                let mut number = 0;
                prost::encoding::fixed64::merge(wire_type, &mut number, input, context)?;
                prost::encoding::fixed64::encode(tag, &number, out);
            }
            WireType::StartGroup | WireType::EndGroup => {
                prost::encoding::skip_field(wire_type, tag, input, context)?
            }
        }
        Ok(())
    }

    fn encoded_len(&self) -> usize {
        self.bytes.len()
    }

    fn clear(&mut self) {
        self.bytes.clear();
    }
}

/// An encoded key, or the first parts of one.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct RawKey(pub Bytes);

impl Key for RawKey {
    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.0);
    }

    fn decode(bytes: &mut &[u8]) -> Option<Self> {
        Some(Self(Bytes::copy_from_slice(std::mem::take(bytes))))
    }

    /// The table's schema has the real one.
    fn shape() -> String {
        String::new()
    }
}

impl std::fmt::Debug for RawKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        // Most keys are text, whose end mark is left out.
        String::from_utf8_lossy(self.0.strip_suffix(&[0, 1]).unwrap_or(&self.0)).fmt(f)
    }
}

/// A record with all its stored fields, so that each version of the table can use the same cached value.
#[derive(Debug, Default)]
pub(crate) struct RawRecord {
    pub message: RawMessage,
    /// The number of a version that is known to have all its fields, or 0. It saves that version a parse.
    known_to: AtomicU64,
}

impl RawRecord {
    pub fn new(bytes: impl Into<Vec<u8>>) -> Self {
        Self { message: RawMessage::new(bytes), known_to: AtomicU64::new(0) }
    }

    pub fn is_known_to(&self, version: u64) -> bool {
        self.known_to.load(Ordering::Relaxed) == version
    }

    pub fn set_known_to(&self, version: u64) {
        self.known_to.store(version, Ordering::Relaxed);
    }
}

impl Clone for RawRecord {
    fn clone(&self) -> Self {
        Self::new(self.message.bytes.clone())
    }
}

impl PartialEq for RawRecord {
    fn eq(&self, other: &Self) -> bool {
        self.message == other.message
    }
}

impl Message for RawRecord {
    fn encode_raw(&self, out: &mut impl BufMut) {
        self.message.encode_raw(out);
    }

    fn merge_field(
        &mut self,
        tag: u32,
        wire_type: WireType,
        input: &mut impl Buf,
        context: DecodeContext,
    ) -> Result<(), DecodeError> {
        self.message.merge_field(tag, wire_type, input, context)
    }

    fn encoded_len(&self) -> usize {
        self.message.encoded_len()
    }

    fn clear(&mut self) {
        self.message.clear();
    }
}

impl Shape for RawRecord {
    fn fields(_: &mut Fields) {}
}

/// The constants are unused, since each table has a [`RawSchema`].
impl Record for RawRecord {
    type Key = RawKey;

    const TABLE: &'static str = "";
    const ID: TableId = TableId(0);
    const DURABILITY: Durability = Durability::Memory;
    const IS_RAW: bool = true;
}

/// The description of a table that `#[derive(Record)]` would write. A Rust record with the same values opens the
/// same data.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct RawSchema {
    pub name: &'static str,
    pub id: TableId,
    /// The key's encoding, as [`Key::shape`] names it.
    pub key: String,
    pub graph: Graph,
    pub durability: Durability,
    /// As [`Record::HISTORY`].
    pub history: bool,
    pub rules: Rules,
    /// The singular fields that can be unset, by message and tag. Each maps to its tag, or to the first of its oneof.
    /// Without this list, operators see every absent field as unset. It is not stored.
    pub optional: Option<BTreeMap<(usize, u32), u32>>,
    /// Two indexes are equal if they have the same address.
    pub(crate) indexes: Vec<&'static IndexSpec>,
}

/// One field of an index.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct RawField {
    pub name: String,
    pub tag: u32,
    pub scalar: Scalar,
    /// A record without this field has no entry.
    pub is_optional: bool,
    /// A text is compared in lower case.
    pub is_lowercase: bool,
}

impl RawField {
    pub fn new(name: &str, tag: u32, scalar: Scalar) -> Self {
        Self { name: name.to_owned(), tag, scalar, is_optional: false, is_lowercase: false }
    }

    /// Returns the [`Key::shape`] of its encoding.
    fn shape(&self) -> &'static str {
        match self.scalar {
            Scalar::String => "text",
            Scalar::Int32 | Scalar::Sint32 | Scalar::Sfixed32 => "i32",
            Scalar::Int64 | Scalar::Sint64 | Scalar::Sfixed64 => "i64",
            Scalar::Uint32 | Scalar::Fixed32 => "u32",
            Scalar::Uint64 | Scalar::Fixed64 => "u64",
            Scalar::Bool => "bool",
            Scalar::Bytes | Scalar::Float | Scalar::Double => "bytes",
        }
    }

    fn normalizer(&self) -> Option<Normalize> {
        fn same<T: Key>(value: &mut &[u8], out: &mut Vec<u8>) -> Option<()> {
            normalize::<T>(value, out, |it| it)
        }

        Some(match self.scalar {
            Scalar::String if self.is_lowercase => {
                |value, out| normalize(value, out, |it: String| it.to_lowercase())
            }
            _ if self.is_lowercase => return None,
            Scalar::String | Scalar::Bytes => same::<Vec<u8>>,
            Scalar::Int32 | Scalar::Sint32 | Scalar::Sfixed32 | Scalar::Uint32 | Scalar::Fixed32 => {
                same::<u32>
            }
            Scalar::Int64 | Scalar::Sint64 | Scalar::Sfixed64 | Scalar::Uint64 | Scalar::Fixed64 => {
                same::<u64>
            }
            Scalar::Bool => same::<bool>,
            Scalar::Float | Scalar::Double => return None,
        })
    }

    /// Appends the key encoding of the Rust type that prost gives this field.
    fn encode(&self, record: &[Piece<'_>], out: &mut Vec<u8>) -> Option<()> {
        let piece = record.iter().rfind(|piece| piece.tag == self.tag);
        if piece.is_none() && self.is_optional {
            return None;
        }

        let body = piece.map_or(&[][..], |piece| piece.body);
        let number = match piece.map(|piece| piece.form) {
            Some(Form::Varint(number)) => number,
            Some(Form::Fixed) => body.iter().rfold(0, |number, byte| number << 8 | u64::from(*byte)),
            _ => 0,
        };
        let signed = (number >> 1) as i64 ^ -((number & 1) as i64);
        match self.scalar {
            Scalar::String | Scalar::Bytes => Key::encode(&body.to_vec(), out),
            Scalar::Int32 | Scalar::Sfixed32 => Key::encode(&(number as i32), out),
            Scalar::Int64 | Scalar::Sfixed64 => Key::encode(&(number as i64), out),
            Scalar::Sint32 => Key::encode(&(signed as i32), out),
            Scalar::Sint64 => Key::encode(&signed, out),
            Scalar::Uint32 | Scalar::Fixed32 => Key::encode(&(number as u32), out),
            Scalar::Uint64 | Scalar::Fixed64 => Key::encode(&number, out),
            Scalar::Bool => Key::encode(&(number != 0), out),
            Scalar::Float | Scalar::Double => return None,
        }
        Some(())
    }
}

fn encode_fields(fields: &[RawField], record: &dyn Any, out: &mut Vec<u8>) -> Option<()> {
    let record: &RawRecord = record.downcast_ref()?;
    let pieces = pieces(&record.message.bytes).ok()?;
    fields.iter().try_for_each(|field| field.encode(&pieces, out))
}

impl RawSchema {
    /// Describes a table without indexes, with the default durability.
    pub fn new(name: &str, id: TableId, key: String, graph: Graph) -> Self {
        Self {
            name: intern::text(name),
            id,
            key,
            graph,
            durability: Durability::default(),
            history: false,
            rules: Rules::default(),
            optional: None,
            indexes: Vec::new(),
        }
    }

    /// Adds an index at the next position.
    ///
    /// # Errors
    ///
    /// Fails with the reason if the table has too many indexes, or a field cannot be part of one.
    pub fn add_index(&mut self, name: &str, is_unique: bool, fields: Vec<RawField>) -> Result<(), String> {
        if self.indexes.len() == RAW_INDEXES_MAX {
            return Err(format!("a table has at most {RAW_INDEXES_MAX} indexes"));
        }

        let mut normalizers = Vec::new();
        let mut names = Vec::new();
        for field in &fields {
            let name = &field.name;
            let unfit = || format!("{name} is a fraction, or in lower case without being a text");
            normalizers.push(field.normalizer().ok_or_else(unfit)?);
            names.push(if field.is_lowercase { format!("to_lowercase({name})") } else { name.clone() });
        }

        let codec = KeyCodec::new(&Vec::from_iter(fields.iter().map(RawField::shape)).join(","));
        let kind = if is_unique { "unique" } else { "index" };
        let declaration = intern::text(&format!("{name}={kind}({})", names.join(", ")));
        let name = intern::text(name);
        self.indexes.push(intern::keyed(format!("{declaration} {fields:?}"), || IndexSpec {
            name,
            is_unique,
            declaration,
            encode: Box::leak(Box::new(move |record: &dyn Any, out: &mut Vec<u8>| {
                encode_fields(&fields, record, out)
            })),
            fields: normalizers.leak(),
            describe: Box::leak(Box::new(move |value: &[u8]| codec.describe(value))),
        }));
        Ok(())
    }
}
