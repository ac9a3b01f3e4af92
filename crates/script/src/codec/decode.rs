//! Builds the object of an encoded message. prost's dynamic messages would lose the order of a map.

use prost::encoding::{DecodeContext, WireType, decode_key, decode_varint, skip_field};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use rquickjs::function::Constructor;
use rquickjs::object::Property;
use rquickjs::{BigInt, Ctx, Object, TypedArray, Value};

use crate::edition::Edition;
use crate::fault::{Fault, Result, misuse};
use crate::values::{array, js};

/// That of prost.
const DEPTH_MAX: usize = 100;

/// One occurrence of a field.
#[derive(Clone, Copy)]
struct Piece<'a> {
    number: u32,
    /// Its place among the pieces of its message.
    position: usize,
    wire_type: WireType,
    bits: u64,
    bytes: &'a [u8],
}

/// A malformed message is a [`Fault::Misuse`].
pub(super) fn message<'js>(
    ctx: &Ctx<'js>,
    descriptor: &MessageDescriptor,
    bytes: &[u8],
    depth: usize,
) -> Result<Value<'js>> {
    if depth > DEPTH_MAX {
        return Err(misuse(format_args!("it has more than {DEPTH_MAX} levels")));
    }

    let pieces = split(bytes)?;
    let object = Object::new(ctx.clone())?;
    for field in descriptor.fields() {
        let name = field.json_name();
        let own = current(&field, &pieces);
        let value = if !own.is_empty() || !field.supports_presence() {
            any(ctx, &field, own, depth).map_err(|fault| fault.within(name))?
        } else if Edition::running() > Edition::First && object.contains_key(name)? {
            // An absent `constructor` must not be that of `Object`.
            Value::new_undefined(ctx.clone())
        } else {
            continue;
        };
        object.prop(name, Property::from(value).writable().enumerable().configurable())?;
    }
    Ok(object.into_value())
}

/// Returns the pieces by their numbers, and those of one number in their order.
fn split(mut bytes: &[u8]) -> Result<Vec<Piece<'_>>> {
    let mut pieces = Vec::new();
    while !bytes.is_empty() {
        let (number, wire_type) = decode_key(&mut bytes).map_err(misuse)?;
        pieces.push(Piece { number, position: pieces.len(), ..read(number, wire_type, &mut bytes)? });
    }
    pieces.sort_by_key(|piece| piece.number);
    Ok(pieces)
}

fn read<'a>(number: u32, wire_type: WireType, rest: &mut &'a [u8]) -> Result<Piece<'a>> {
    let mut piece = Piece { number, position: 0, wire_type, bits: 0, bytes: &[] };
    let size = match wire_type {
        WireType::Varint => return Ok(Piece { bits: decode_varint(rest).map_err(misuse)?, ..piece }),
        WireType::ThirtyTwoBit => 4,
        WireType::SixtyFourBit => 8,
        WireType::LengthDelimited => decode_varint(rest).map_err(misuse)? as usize,
        WireType::StartGroup | WireType::EndGroup => {
            return skip_field(wire_type, number, rest, DecodeContext::default())
                .map(|()| piece)
                .map_err(misuse);
        }
    };

    piece.bytes = rest.split_off(..size).ok_or_else(|| misuse("it ends inside a field"))?;
    if wire_type != WireType::LengthDelimited {
        piece.bits = piece.bytes.iter().rev().fold(0, |bits, byte| bits << 8 | u64::from(*byte));
    }
    Ok(piece)
}

fn numbered<'p, 'a>(pieces: &'p [Piece<'a>], number: u32) -> &'p [Piece<'a>] {
    let rest = &pieces[pieces.partition_point(|piece| piece.number < number)..];
    &rest[..rest.partition_point(|piece| piece.number == number)]
}

/// Returns the pieces of a field, without those that another field of its oneof has replaced.
fn current<'p, 'a>(field: &FieldDescriptor, pieces: &'p [Piece<'a>]) -> &'p [Piece<'a>] {
    let own = numbered(pieces, field.number());
    let Some(oneof) = field.containing_oneof().filter(|_| !own.is_empty()) else { return own };

    let others = oneof.fields().filter(|other| other.number() != field.number());
    let last_other = others.filter_map(|other| Some(numbered(pieces, other.number()).last()?.position)).max();
    &own[own.partition_point(|piece| Some(piece.position) < last_other)..]
}

fn any<'js>(
    ctx: &Ctx<'js>,
    field: &FieldDescriptor,
    pieces: &[Piece<'_>],
    depth: usize,
) -> Result<Value<'js>> {
    let kind = field.kind();
    match &kind {
        Kind::Message(entry) if field.is_map() => map(ctx, entry, pieces, depth),
        _ if field.is_list() => {
            array(ctx, unpacked(&kind, pieces)?.iter().map(|piece| single(ctx, &kind, &[*piece], depth)))
        }
        _ => single(ctx, &kind, pieces, depth),
    }
}

fn unpacked<'a>(kind: &Kind, pieces: &[Piece<'a>]) -> Result<Vec<Piece<'a>>> {
    let wire_type = kind.wire_type();
    let mut items = Vec::with_capacity(pieces.len());
    for piece in pieces {
        if piece.wire_type == wire_type || piece.wire_type != WireType::LengthDelimited {
            items.push(*piece);
            continue;
        }

        let mut rest = piece.bytes;
        while !rest.is_empty() {
            items.push(read(piece.number, wire_type, &mut rest)?);
        }
    }
    Ok(items)
}

fn map<'js>(
    ctx: &Ctx<'js>,
    entry: &MessageDescriptor,
    pieces: &[Piece<'_>],
    depth: usize,
) -> Result<Value<'js>> {
    let key_kind = entry.map_entry_key_field().kind();
    let value_kind = entry.map_entry_value_field().kind();

    check_type(WireType::LengthDelimited, pieces)?;
    let mut entries = pieces.iter().map(|piece| split(piece.bytes)).collect::<Result<Vec<_>>>()?;
    if Edition::running() < Edition::Current {
        entries.sort_by_key(|parts| {
            numbered(parts, 1).last().map_or((0, &[][..]), |key| order_of(&key_kind, key))
        });
    }

    let pair = |parts: &Vec<Piece<'_>>| {
        let key = single(ctx, &key_kind, numbered(parts, 1), depth);
        array(ctx, [key, single(ctx, &value_kind, numbered(parts, 2), depth + 1)])
    };
    let pairs = array(ctx, entries.iter().map(pair))?;
    Ok(ctx.globals().get::<_, Constructor<'js>>("Map")?.construct((pairs,))?)
}

/// Returns the place of a key in the maps of 1859de7, which are sorted.
fn order_of<'a>(kind: &Kind, key: &Piece<'a>) -> (i128, &'a [u8]) {
    if *kind == Kind::String { (0, key.bytes) } else { (integer(kind, key.bits), &[]) }
}

/// Returns the last of the pieces, or the default. The pieces of a message are merged.
fn single<'js>(ctx: &Ctx<'js>, kind: &Kind, pieces: &[Piece<'_>], depth: usize) -> Result<Value<'js>> {
    check_type(kind.wire_type(), pieces)?;
    let (bits, bytes) = pieces.last().map_or((0, &[][..]), |piece| (piece.bits, piece.bytes));

    match kind {
        Kind::Message(descriptor) if pieces.len() > 1 => {
            let merged: Vec<_> = pieces.iter().flat_map(|piece| piece.bytes).copied().collect();
            message(ctx, descriptor, &merged, depth + 1)
        }
        Kind::Message(descriptor) => message(ctx, descriptor, bytes, depth + 1),
        Kind::String => js(ctx, str::from_utf8(bytes).map_err(misuse)?),
        Kind::Bytes => js(ctx, TypedArray::<u8>::new_copy(ctx.clone(), bytes)?),
        Kind::Bool => js(ctx, bits != 0),
        Kind::Float => Ok(Value::new_float(ctx.clone(), f32::from_bits(bits as u32).into())),
        Kind::Double => Ok(Value::new_float(ctx.clone(), f64::from_bits(bits))),
        Kind::Uint64 | Kind::Fixed64 => js(ctx, BigInt::from_u64(ctx.clone(), bits)?),
        Kind::Int64 | Kind::Sint64 | Kind::Sfixed64 => {
            js(ctx, BigInt::from_i64(ctx.clone(), integer(kind, bits) as i64)?)
        }
        _ => js(ctx, integer(kind, bits) as f64),
    }
}

fn integer(kind: &Kind, bits: u64) -> i128 {
    let unzigzag = |bits: u64| i128::from((bits >> 1) as i64 ^ -((bits & 1) as i64));
    match kind {
        Kind::Bool => (bits != 0).into(),
        Kind::Uint32 | Kind::Fixed32 => (bits as u32).into(),
        Kind::Uint64 | Kind::Fixed64 => bits.into(),
        Kind::Int64 | Kind::Sfixed64 => (bits as i64).into(),
        Kind::Sint32 => unzigzag((bits as u32).into()),
        Kind::Sint64 => unzigzag(bits),
        _ => (bits as i32).into(),
    }
}

fn check_type(expected: WireType, pieces: &[Piece<'_>]) -> Result<(), Fault> {
    match pieces.iter().find(|piece| piece.wire_type != expected) {
        Some(piece) => {
            Err(misuse(format_args!("it has the wire type {:?}, and not {expected:?}", piece.wire_type)))
        }
        None => Ok(()),
    }
}
