//! Converts between encoded records and JSON, from the compiled field layout.
//!
//! The mapping follows protobuf's: 64-bit integers are strings and bytes are Base64. Fields have their Rust
//! names, and enumerations are numbers.

mod format;
mod parse;

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;

pub(super) use self::parse::Parsed;
use crate::schema::pieces::{put_counted, put_varint};
use crate::schema::{Field, Graph, Kind, Scalar, Value};

/// Maximum nesting depth, the same as in `prost`.
const DEPTH_MAX: usize = 100;

/// Converts the values of one table.
pub(super) struct ValueCodec {
    shape: Graph,
    /// The singular fields that can be unset, by message and tag. The fields of a oneof map to one tag.
    optional: BTreeMap<(usize, u32), u32>,
}

/// Decodes bytes as the record type and encodes the result.
type Reencode<'a> = &'a dyn Fn(&[u8]) -> Option<Bytes>;

impl ValueCodec {
    /// The layout does not record `optional` and `oneof`, so both are derived from the decoder: it preserves an
    /// explicit default only for an optional field, and only the last field of a oneof.
    pub fn new(shape: Graph, reencode: Reencode<'_>) -> Self {
        let mut optional = BTreeMap::new();
        for (message, path) in paths(&shape) {
            let probe = |fields: &[&Field]| reencode(&nested(&path, fields));
            let (empty, mut firsts) = (probe(&[]), Vec::new());
            for field in shape.messages[message].iter().filter(|field| matches!(field.kind, Kind::One(_))) {
                let alone = probe(&[field]);
                if alone == empty {
                    continue;
                }
                let replaced = firsts.iter().copied().find(|first| probe(&[*first, field]) == alone);
                optional.insert((message, field.tag), replaced.unwrap_or(field).tag);
                if replaced.is_none() {
                    firsts.push(field);
                }
            }
        }
        Self { shape, optional }
    }

    pub fn with_optional(shape: Graph, optional: BTreeMap<(usize, u32), u32>) -> Self {
        Self { shape, optional }
    }
}

/// Returns, for each message, the fields that lead to it from the record.
fn paths(shape: &Graph) -> BTreeMap<usize, Vec<&Field>> {
    let (mut paths, mut queue) = (BTreeMap::from([(0, Vec::new())]), VecDeque::from([0]));
    while let Some(outer) = queue.pop_front() {
        for field in &shape.messages[outer] {
            if let Some(inner) = field.kind.message().filter(|inner| !paths.contains_key(inner)) {
                paths.insert(inner, [&paths[&outer][..], &[field]].concat());
                queue.push_back(inner);
            }
        }
    }
    paths
}

/// Encodes a record whose message at `path` has these singular fields, each with an explicit default.
fn nested(path: &[&Field], fields: &[&Field]) -> Vec<u8> {
    let counted = |tag, body: &[u8]| {
        let mut out = Vec::new();
        put_counted(tag, body, &mut out);
        out
    };
    let mut bytes = Vec::new();
    for field in fields {
        let wire = match field.kind {
            Kind::One(Value::Scalar(scalar)) => WireType::of(scalar),
            _ => WireType::Counted,
        };
        wire.put_key(field.tag, &mut bytes);
        bytes.extend_from_slice(wire.zero());
    }
    path.iter().rev().fold(bytes, |inner, field| match field.kind {
        Kind::Map(..) => counted(field.tag, &counted(2, &inner)),
        _ => counted(field.tag, &inner),
    })
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum WireType {
    Varint = 0,
    Fixed64 = 1,
    Counted = 2,
    Fixed32 = 5,
}

impl WireType {
    fn of(scalar: Scalar) -> Self {
        match scalar {
            Scalar::Fixed64 | Scalar::Sfixed64 | Scalar::Double => Self::Fixed64,
            Scalar::Fixed32 | Scalar::Sfixed32 | Scalar::Float => Self::Fixed32,
            Scalar::String | Scalar::Bytes => Self::Counted,
            _ => Self::Varint,
        }
    }

    fn put_key(self, tag: u32, out: &mut Vec<u8>) {
        put_varint(u64::from(tag) << 3 | self as u64, out);
    }

    /// Returns the encoding of the default value, after its key.
    fn zero(self) -> &'static [u8] {
        match self {
            Self::Varint | Self::Counted => &[0],
            Self::Fixed64 => &[0; 8],
            Self::Fixed32 => &[0; 4],
        }
    }
}

fn name(field: &Field) -> &str {
    field.names.first().map_or("", String::as_str)
}
