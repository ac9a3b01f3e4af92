//! Encodes the object of a script. A value that would not arrive as it is, is refused.

use std::collections::BTreeSet;

use prost::encoding::{WireType, encode_key, encode_varint};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use rquickjs::{Object, Value};

use crate::edition::Edition;
use crate::fault::{Result, misuse};
use crate::runtime::entry;
use crate::values::{boolean, bytes, elements, expected, integer, is_absent, number, object, refuse, text};

/// Ends an object that contains itself. prost decodes up to 100 levels, of which a map takes two.
const DEPTH_MAX: usize = 48;
/// One object may occur many times in a message, so the heap's limit does not bound this.
const BYTES_MAX: usize = 16 * 1024 * 1024;

/// The place of a value in its outermost message.
#[derive(Clone, Copy, Default)]
pub(super) struct Depth {
    pub levels: usize,
    /// That message is a record or a match's state, which must lose nothing.
    pub is_stored: bool,
}

pub(super) fn message(
    descriptor: &MessageDescriptor,
    value: &Value<'_>,
    depth: Depth,
    out: &mut Vec<u8>,
) -> Result<()> {
    if depth.levels > DEPTH_MAX {
        return Err(misuse(format_args!("it has more than {DEPTH_MAX} levels, or contains itself")));
    }
    let object = object(value)?;

    let mut chosen = Vec::new();
    let mut written = 0;
    for field in descriptor.fields() {
        let name = field.json_name();
        let value: Value<'_> = object.get(name)?;
        if is_absent(&value) || value.is_function() && is_ignored_function(name, &value)? {
            continue;
        }

        if let Some(oneof) = field.containing_oneof() {
            if chosen.contains(&oneof) {
                return Err(misuse(format_args!(
                    "two fields of the oneof {} are set; delete one",
                    oneof.name()
                )));
            }
            chosen.push(oneof);
        }
        any(&field, &value, depth, out).map_err(|fault| fault.within(name))?;
        written += 1;
    }

    // In earlier code, the keys of a proxy must not run its code.
    let is_unchecked =
        Edition::running() == Edition::First || object.is_proxy() && Edition::running() < Edition::Current;
    if is_unchecked || !object.is_proxy() && object.len() <= written {
        return Ok(());
    }
    object.keys::<String>().try_for_each(|name| check_property(descriptor, object, &name?, depth))
}

/// Refuses a property whose value would be lost by mistake.
fn check_property(
    descriptor: &MessageDescriptor,
    object: &Object<'_>,
    name: &str,
    depth: Depth,
) -> Result<()> {
    let is_unset = |name: &str| object.get::<_, Value<'_>>(name).map(|it| it.is_undefined());

    if let Some(field) = descriptor.get_field_by_json_name(name) {
        if depth.is_stored && !field.supports_presence() && is_unset(name)? {
            refuse(format_args!("{name} is undefined; give it a value"))?;
        }
        return Ok(());
    }

    let plain = |name: &str| name.replace('_', "").to_lowercase();
    let typos_max = usize::from(name.len() > 3);
    let is_near =
        |it: &FieldDescriptor| strsim::damerau_levenshtein(&plain(it.name()), &plain(name)) <= typos_max;
    // Code of 1859de7 may pass further properties in a message that is not stored.
    let is_lost = depth.is_stored || Edition::running() == Edition::Current && !is_unset(name)?;
    match descriptor.fields().find(is_near) {
        Some(near) if is_lost || is_unset(near.json_name())? => {
            refuse(format_args!("{name:.64} is no field; use {}", near.json_name()))
        }
        None if depth.is_stored => refuse(format_args!("{name:.64} is no field, and would not be stored")),
        None if is_lost => {
            refuse(format_args!("{name:.64} is no field; pass only the fields of the message"))
        }
        _ => Ok(()),
    }
}

/// Refuses the properties of a value for which no message is declared.
pub(super) fn check_empty(value: &Value<'_>) -> Result<()> {
    let Some(object) = value.as_object().filter(|_| Edition::running() == Edition::Current) else {
        return Ok(());
    };
    match object.keys::<String>().next().transpose()? {
        Some(name) => {
            Err(misuse(format_args!("{name:.64} would be lost, since no message is declared for this value")))
        }
        None => Ok(()),
    }
}

/// A field such as `constructor` may be inherited from `Object`. The first edition ignores every function.
fn is_ignored_function(name: &str, function: &Value<'_>) -> Result<bool> {
    let inherited: Value<'_> = Object::new(function.ctx().clone())?.get(name)?;
    Ok(inherited.is_function() || Edition::running() == Edition::First)
}

/// Gives NaN the same bits on every processor, except in the first edition.
fn float(value: &Value<'_>) -> Result<f64> {
    let number = number(value)?;
    Ok(if number.is_nan() && Edition::running() > Edition::First { f64::NAN } else { number })
}

fn short_float(value: &Value<'_>) -> Result<f32> {
    let number = float(value)?;
    let short = number as f32;
    if short.is_infinite() && number.is_finite() {
        refuse("the number is too large for a float; use a double")?;
    }
    Ok(short)
}

fn any(field: &FieldDescriptor, value: &Value<'_>, depth: Depth, out: &mut Vec<u8>) -> Result<()> {
    if field.is_map() {
        return map(field, value, depth, out);
    }
    if !field.is_list() {
        return single(field, value, field.supports_presence(), depth, out);
    }
    if !field.is_packed() {
        return elements(value)?.try_for_each(|item| single(field, &item?, true, depth, out));
    }

    let kind = field.kind();
    let mut packed = Vec::new();
    for item in elements(value)? {
        body(&kind, &item?, depth, &mut packed)?;
    }
    if packed.is_empty() { Ok(()) } else { delimited(field.number(), &packed, out) }
}

fn map(field: &FieldDescriptor, value: &Value<'_>, depth: Depth, out: &mut Vec<u8>) -> Result<()> {
    let Kind::Message(of_entry) = field.kind() else { return Ok(()) };
    let class: Value<'_> = value.ctx().globals().get("Map")?;
    if !value.as_object().is_some_and(|object| object.is_instance_of(class)) {
        return Err(expected("a Map", value));
    }

    let fields = [of_entry.map_entry_key_field(), of_entry.map_entry_value_field()];
    let mut entries = Vec::new();
    let mut size = 0;
    for pair in elements(&entry(value.ctx(), "entriesOf", (value.clone(),))?)? {
        let mut parts = [Vec::new(), Vec::new()];
        for ((part, field), value) in parts.iter_mut().zip(&fields).zip(elements(&pair?)?) {
            single(field, &value?, false, depth, part)?;
            size += part.len();
        }
        check_size(size)?;
        entries.push(parts);
    }

    if entries.iter().map(|[key, _]| key).collect::<BTreeSet<_>>().len() < entries.len() {
        return Err(misuse("a key is there as a number and as a bigint; use only bigint"));
    }
    if Edition::running() < Edition::Current {
        entries.sort();
    }
    entries.iter().try_for_each(|parts| delimited(field.number(), &parts.concat(), out))
}

/// Writes one value with its tag, unless it is the default and need not be kept.
fn single(
    field: &FieldDescriptor,
    value: &Value<'_>,
    keeps_default: bool,
    depth: Depth,
    out: &mut Vec<u8>,
) -> Result<()> {
    let kind = field.kind();
    let mut bytes = Vec::new();
    body(&kind, value, depth, &mut bytes)?;

    let wire_type = kind.wire_type();
    let is_delimited = wire_type == WireType::LengthDelimited;
    let is_default = if is_delimited { bytes.is_empty() } else { bytes.iter().all(|byte| *byte == 0) };
    if is_default && !keeps_default {
        return Ok(());
    }
    if is_delimited {
        return delimited(field.number(), &bytes, out);
    }

    encode_key(field.number(), wire_type, out);
    out.extend(bytes);
    Ok(())
}

fn body(kind: &Kind, value: &Value<'_>, depth: Depth, out: &mut Vec<u8>) -> Result<()> {
    let zigzag = |number: i64| ((number << 1) ^ (number >> 63)) as u64;
    match kind {
        Kind::Double => out.extend(float(value)?.to_le_bytes()),
        Kind::Float => out.extend(short_float(value)?.to_le_bytes()),
        Kind::Int32 | Kind::Enum(_) => encode_varint(integer::<i32>(value)? as u64, out),
        Kind::Int64 => encode_varint(integer::<i64>(value)? as u64, out),
        Kind::Uint32 => encode_varint(integer::<u32>(value)?.into(), out),
        Kind::Uint64 => encode_varint(integer(value)?, out),
        Kind::Sint32 => encode_varint(zigzag(integer::<i32>(value)?.into()), out),
        Kind::Sint64 => encode_varint(zigzag(integer(value)?), out),
        Kind::Fixed32 => out.extend(integer::<u32>(value)?.to_le_bytes()),
        Kind::Fixed64 => out.extend(integer::<u64>(value)?.to_le_bytes()),
        Kind::Sfixed32 => out.extend(integer::<i32>(value)?.to_le_bytes()),
        Kind::Sfixed64 => out.extend(integer::<i64>(value)?.to_le_bytes()),
        Kind::Bool => out.push(boolean(value)?.into()),
        Kind::String => out.extend(text(value)?.into_bytes()),
        Kind::Bytes => out.extend(bytes(value)?),
        Kind::Message(descriptor) => {
            message(descriptor, value, Depth { levels: depth.levels + 1, ..depth }, out)?
        }
    }
    Ok(())
}

fn delimited(tag: u32, bytes: &[u8], out: &mut Vec<u8>) -> Result<()> {
    check_size(out.len() + bytes.len())?;
    encode_key(tag, WireType::LengthDelimited, out);
    encode_varint(bytes.len() as u64, out);
    out.extend_from_slice(bytes);
    Ok(())
}

fn check_size(bytes: usize) -> Result<()> {
    if bytes > BYTES_MAX { Err(misuse("the message exceeds 16 MiB")) } else { Ok(()) }
}
