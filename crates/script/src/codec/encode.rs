//! Encodes the object of a script. Properties that are no fields are ignored, as TypeScript ignores them.

use std::collections::BTreeMap;

use prost::encoding::{WireType, encode_key, encode_varint};
use prost_reflect::{FieldDescriptor, Kind, MessageDescriptor};
use rquickjs::{Function, Object, Value};

use crate::fault::{Result, misuse};
use crate::values::{boolean, bytes, elements, expected, integer, is_absent, kind_of, number, object, text};
use crate::vm::checked_entry;

/// Ends an object that contains itself. prost decodes up to 100 levels, of which a map takes two.
const DEPTH_MAX: usize = 48;
/// One object may occur many times in a message, so the heap's limit does not bound this.
const BYTES_MAX: usize = 16 * 1024 * 1024;

pub(super) fn message(
    descriptor: &MessageDescriptor,
    value: &Value<'_>,
    depth: usize,
    out: &mut Vec<u8>,
) -> Result<()> {
    if depth > DEPTH_MAX {
        return Err(misuse(format_args!("it has more than {DEPTH_MAX} levels, or contains itself")));
    }
    let object = object(value)?;

    let mut chosen = Vec::new();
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
    }
    Ok(())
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

fn any(field: &FieldDescriptor, value: &Value<'_>, depth: usize, out: &mut Vec<u8>) -> Result<()> {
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

fn map(field: &FieldDescriptor, value: &Value<'_>, depth: usize, out: &mut Vec<u8>) -> Result<()> {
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
    depth: usize,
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

fn body(kind: &Kind, value: &Value<'_>, depth: usize, out: &mut Vec<u8>) -> Result<()> {
    let zigzag = |number: i64| ((number << 1) ^ (number >> 63)) as u64;
    match kind {
        Kind::Double => out.extend(float(value)?.to_le_bytes()),
        Kind::Float => out.extend((float(value)? as f32).to_le_bytes()),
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
        Kind::Message(descriptor) => message(descriptor, value, depth + 1, out)?,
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
