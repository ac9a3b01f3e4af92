//! Records whose layout is known only at run time: their bytes, their keys, and the description of their table. The
//! module `raw` reads and writes them.

use std::any::Any;
use std::collections::BTreeMap;

use bytes::{Buf, BufMut, Bytes};
use prost::encoding::{DecodeContext, WireType, decode_varint, encode_key, encode_varint};
use prost::{DecodeError, Message};
use storage::TableId;

use crate::index_spec::{IndexSpec, Normalize, normalize};
use crate::key::Key;
use crate::privacy::Rules;
use crate::record::{Durability, Record};
use crate::schema::pieces::{Form, Piece, pieces};
use crate::schema::{Fields, Graph, Scalar, Shape, keep};

/// The most indexes of a [`RawSchema`].
pub const RAW_INDEXES_MAX: usize = ENCODERS.len();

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
        f.write_str(&describe_raw(&self.0))
    }
}

/// Most keys and indexed values are text, whose end mark is left out.
fn describe_raw(key: &[u8]) -> String {
    format!("{:?}", String::from_utf8_lossy(key.strip_suffix(&[0, 1]).unwrap_or(key)))
}

#[derive(Debug, Clone, Default)]
pub(crate) struct RawRecord {
    pub message: RawMessage,
    /// Gives the indexes their fields. Only the rows of a scan have none.
    pub schema: Option<&'static RawSchema>,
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
#[derive(Debug)]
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
    /// As [`Record::REMOVED_INDEXES`].
    pub removed_indexes: Vec<&'static str>,
    /// The singular fields that can be unset, by message and tag. Each maps to its tag, or to the first of its oneof.
    /// Without this list, operators see every absent field as unset. It is not stored.
    pub optional: Option<BTreeMap<(usize, u32), u32>>,
    pub(crate) indexes: Vec<IndexSpec>,
    /// By the position of the index.
    fields: Vec<Vec<RawField>>,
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

type Encode = fn(&dyn Any, &mut Vec<u8>) -> Option<()>;

/// An index has a plain function, so there is one for each position.
const ENCODERS: [Encode; 8] =
    [encode::<0>, encode::<1>, encode::<2>, encode::<3>, encode::<4>, encode::<5>, encode::<6>, encode::<7>];

fn encode<const INDEX: usize>(record: &dyn Any, out: &mut Vec<u8>) -> Option<()> {
    let record: &RawRecord = record.downcast_ref()?;
    let pieces = pieces(&record.message.bytes).ok()?;
    record.schema?.fields[INDEX].iter().try_for_each(|field| field.encode(&pieces, out))
}

impl RawSchema {
    /// Describes a table without indexes, with the default durability.
    pub fn new(name: &'static str, id: TableId, key: String, graph: Graph) -> Self {
        Self {
            name,
            id,
            key,
            graph,
            durability: Durability::default(),
            history: false,
            rules: Rules::default(),
            removed_indexes: Vec::new(),
            optional: None,
            indexes: Vec::new(),
            fields: Vec::new(),
        }
    }

    /// Adds an index at the next position. Its description is never freed.
    ///
    /// # Errors
    ///
    /// Fails with the reason if the table has too many indexes, or a field cannot be part of one.
    pub fn add_index(
        &mut self,
        name: &'static str,
        is_unique: bool,
        fields: Vec<RawField>,
    ) -> Result<(), String> {
        let encode = *ENCODERS
            .get(self.indexes.len())
            .ok_or(format!("a table has at most {RAW_INDEXES_MAX} indexes"))?;
        let normalizer = |field: &RawField| {
            field
                .normalizer()
                .ok_or(format!("{} is a fraction, or in lower case without being a text", field.name))
        };
        let normalizers = fields.iter().map(normalizer).collect::<Result<Vec<_>, _>>()?;

        let named = |it: &RawField| {
            if it.is_lowercase { format!("to_lowercase({})", it.name) } else { it.name.clone() }
        };
        let kind = if is_unique { "unique" } else { "index" };
        let declaration =
            format!("{name}={kind}({})", fields.iter().map(named).collect::<Vec<_>>().join(", "));

        self.indexes.push(IndexSpec {
            name,
            is_unique,
            declaration: declaration.leak(),
            encode,
            fields: normalizers.leak(),
            describe: describe_raw,
        });
        self.fields.push(fields);
        Ok(())
    }

    /// The cache keeps the unknown fields beside the value, and adds them to each write.
    pub(crate) fn decode(&'static self, stored: &[u8]) -> Result<RawRecord, DecodeError> {
        let message = match keep::without_unknown(&self.graph, stored) {
            Some(known) => RawMessage::new(known),
            None => RawMessage::decode(stored)?,
        };
        Ok(RawRecord { message, schema: Some(self) })
    }
}
