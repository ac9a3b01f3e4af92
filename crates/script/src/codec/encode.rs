//! Encodes the object of a script. TypeScript lets a message have further properties, so most of those are ignored.

use std::collections::BTreeMap;

use prost::encoding::{WireType, encode_key, encode_varint};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use rquickjs::{Function, Object, Value};

use crate::fault::{Result, misuse};
use crate::values::{
    boolean, bytes, elements, expected, integer, is_absent, kind_of, number, object, refuse, text,
};
use crate::vm::checked_entry;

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

    // The keys of a proxy would run its code.
    if object.is_proxy() || object.len() <= written {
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
    if kind_of(object)?.is_none() {
        return Ok(());
    }
    let is_unset = |name: &str| object.get::<_, Value<'_>>(name).map(|it| it.is_undefined());

    if let Some(field) = descriptor.get_field_by_json_name(name) {
        if depth.is_stored && !field.supports_presence() && is_unset(name)? {
            refuse(object, format_args!("{name} is undefined; give it a value"))?;
        }
        return Ok(());
    }

    let plain = |name: &str| name.replace('_', "").to_lowercase();
    let typos_max = usize::from(name.len() > 3);
    let is_near =
        |it: &FieldDescriptor| strsim::damerau_levenshtein(&plain(it.name()), &plain(name)) <= typos_max;
    match descriptor.fields().find(is_near) {
        Some(near) if depth.is_stored || is_unset(near.json_name())? => {
            refuse(object, format_args!("{name:.64} is no field; use {}", near.json_name()))
        }
        None if depth.is_stored => {
            refuse(object, format_args!("{name:.64} is no field, and would not be stored"))
        }
        _ => Ok(()),
    }
}

/// A field such as `constructor` may be inherited from `Object`. The first edition ignores every function.
fn is_ignored_function(name: &str, function: &Value<'_>) -> Result<bool> {
    let inherited: Value<'_> = Object::new(function.ctx().clone())?.get(name)?;
    Ok(inherited.is_function() || kind_of(function)?.is_none())
}

/// Gives NaN the same bits on every processor, except in the first edition.
fn float(value: &Value<'_>) -> Result<f64> {
    let number = number(value)?;
    Ok(if number.is_nan() && kind_of(value)?.is_some() { f64::NAN } else { number })
}

fn short_float(value: &Value<'_>) -> Result<f32> {
    let number = float(value)?;
    let short = number as f32;
    if short.is_infinite() && number.is_finite() {
        refuse(value, "the number is too large for a float; use a double")?;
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
    let Kind::Message(entry) = field.kind() else { return Ok(()) };
    let globals = value.ctx().globals();
    let class: Value<'_> = globals.get("Map")?;
    if !value.as_object().is_some_and(|object| object.is_instance_of(class)) {
        return Err(expected("a Map", value));
    }

    if value.as_object().is_some_and(|map| !map.is_proxy() && !map.is_empty()) {
        checked_entry::<()>(value.ctx(), "checkMap", (value.clone(),))?;
    }

    let from: Function<'_> = globals.get::<_, Object<'_>>("Array")?.get("from")?;
    let mut sorted = BTreeMap::new();
    for pair in elements(&from.call((value.clone(),))?)? {
        let mut parts = [Vec::new(), Vec::new()];
        let fields = [entry.map_entry_key_field(), entry.map_entry_value_field()];
        for ((part, field), value) in parts.iter_mut().zip(fields).zip(elements(&pair?)?) {
            single(&field, &value?, false, depth, part)?;
        }

        let [key, value] = parts;
        if sorted.insert(key, value).is_some() {
            return Err(misuse("a key is there as a number and as a bigint; use only bigint"));
        }
    }
    sorted.into_iter().try_for_each(|(key, value)| delimited(field.number(), &[key, value].concat(), out))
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
    if out.len() + bytes.len() > BYTES_MAX {
        return Err(misuse("the message exceeds 16 MiB"));
    }

    encode_key(tag, WireType::LengthDelimited, out);
    encode_varint(bytes.len() as u64, out);
    out.extend_from_slice(bytes);
    Ok(())
}
