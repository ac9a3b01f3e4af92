//! Encodes JSON as a record. Numbers are parsed from their digits, so that none is rounded.

use std::collections::BTreeMap;

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::value::RawValue;

use super::{DEPTH_MAX, ValueCodec, WireType, name};
use crate::key_codec::{excerpt, string};
use crate::schema::pieces::{put_counted, put_varint};
use crate::schema::{Field, Kind, Scalar, Value};

/// An encoded record, and the tags of the top-level fields that its JSON named.
pub(in crate::operator) struct Parsed {
    pub bytes: Vec<u8>,
    pub tags: Vec<u32>,
}

/// The position of a value in the input.
#[derive(Default)]
struct Path {
    text: String,
    /// Enclosing messages.
    depth: usize,
}

impl Path {
    fn field(&self, name: &str) -> Self {
        let text = if self.text.is_empty() { name.to_owned() } else { format!("{}.{name}", self.text) };
        Self { text, depth: self.depth + 1 }
    }

    fn element(&self, at: impl std::fmt::Debug) -> Self {
        Self { text: format!("{}[{at:?}]", self.text), depth: self.depth }
    }

    fn error(&self, why: &str) -> String {
        if self.text.is_empty() { why.to_owned() } else { format!("field `{}`: {why}", self.text) }
    }

    fn mismatch(&self, expected: &str, found: &str) -> String {
        self.error(&format!("expected {expected}, found {}", excerpt(found)))
    }
}

impl ValueCodec {
    /// Encodes an object. An omitted field is unset, as is an optional one that is null. An error names the field that does not fit.
    pub fn parse(&self, text: &str) -> Result<Parsed, String> {
        let text = text.strip_prefix('\u{feff}').unwrap_or(text);
        let json: &RawValue =
            serde_json::from_str(text).map_err(|error| format!("it is not JSON: {error}"))?;
        self.parse_message(0, json.get(), &Path::default())
    }

    fn parse_message(&self, message: usize, json: &str, path: &Path) -> Result<Parsed, String> {
        if path.depth >= DEPTH_MAX {
            return Err(format!("messages are nested more than {DEPTH_MAX} deep"));
        }
        let (mut bytes, mut tags, mut chosen) = (Vec::new(), Vec::new(), BTreeMap::new());
        for (given, json) in object(json, path)? {
            let path = path.field(&given);
            let field = self.field_named(message, &given, &path)?;
            if tags.contains(&field.tag) {
                return Err(path.error("it is also given under another of its names"));
            }
            tags.push(field.tag);
            let oneof = self.optional.get(&(message, field.tag));
            // Elsewhere null is a mismatch: tools print it for a misspelt field, and it would zero the value.
            if json.get() == "null" && (oneof.is_some() || matches!(field.kind, Kind::One(Value::Message(_))))
            {
                continue;
            }
            if let Some(other) = oneof.and_then(|oneof| chosen.insert(*oneof, name(field))) {
                return Err(path.error(&format!("it is in a oneof with `{other}`; set only one of them")));
            }
            self.parse_field(field, json.get(), &path, &mut bytes)?;
        }
        Ok(Parsed { bytes, tags })
    }

    fn field_named(&self, message: usize, given: &str, path: &Path) -> Result<&Field, String> {
        let fields = &self.shape.messages[message];
        let former = || fields.iter().find(|field| field.names.iter().any(|name| name == given));
        fields.iter().find(|field| name(field) == given).or_else(former).ok_or_else(|| {
            let known: Vec<_> = fields.iter().map(name).collect();
            path.error(&format!("no such field; known fields: {}", known.join(", ")))
        })
    }

    fn parse_field(&self, field: &Field, json: &str, path: &Path, out: &mut Vec<u8>) -> Result<(), String> {
        match field.kind {
            Kind::One(value) => self.parse_value(field.tag, value, json, path, out)?,
            Kind::Many(value) => {
                let list: Vec<&RawValue> =
                    serde_json::from_str(json).map_err(|_| path.mismatch("an array", json))?;
                for (at, json) in list.iter().enumerate() {
                    self.parse_value(field.tag, value, json.get(), &path.element(at), out)?;
                }
            }
            Kind::Map(key_type, value) => {
                for (key, json) in object(json, path)? {
                    let (mut entry, path) = (Vec::new(), path.element(&key));
                    put_scalar(1, key_type, &key, &mut entry).ok_or_else(|| {
                        path.mismatch(&format!("a key that is {}", expected(key_type)), &key)
                    })?;
                    self.parse_value(2, value, json.get(), &path, &mut entry)?;
                    put_counted(field.tag, &entry, out);
                }
            }
        }
        Ok(())
    }

    fn parse_value(
        &self,
        tag: u32,
        value: Value,
        json: &str,
        path: &Path,
        out: &mut Vec<u8>,
    ) -> Result<(), String> {
        match value {
            Value::Message(inner) => put_counted(tag, &self.parse_message(inner, json, path)?.bytes, out),
            Value::Scalar(scalar) => {
                let (quoted, is_text) = (string(json), WireType::of(scalar) == WireType::Counted);
                let text = quoted.as_deref().or((!is_text).then_some(json));
                text.and_then(|text| put_scalar(tag, scalar, text, out))
                    .ok_or_else(|| path.mismatch(&expected(scalar), json))?;
            }
        }
        Ok(())
    }
}

fn object<'a>(json: &'a str, path: &Path) -> Result<BTreeMap<String, &'a RawValue>, String> {
    serde_json::from_str(json).map_err(|_| path.mismatch("an object", json))
}

fn expected(scalar: Scalar) -> String {
    match scalar {
        Scalar::Bool => "true or false".to_owned(),
        Scalar::String => "a string".to_owned(),
        Scalar::Bytes => "a string in Base64".to_owned(),
        Scalar::Float | Scalar::Double => format!("a number that fits {scalar}"),
        _ => format!("an integer that fits {scalar}"),
    }
}

/// Writes a field from its unquoted text. Returns `None` if the text does not fit.
fn put_scalar(tag: u32, scalar: Scalar, text: &str, out: &mut Vec<u8>) -> Option<()> {
    let zigzag = |number: i64| (number << 1 ^ number >> 63).cast_unsigned();
    // A number that is too large parses as infinity.
    let may_be_infinite = text.ends_with("Infinity");
    let bits = match scalar {
        Scalar::String | Scalar::Bytes => {
            let bytes =
                if scalar == Scalar::Bytes { BASE64_STANDARD.decode(text).ok()? } else { text.into() };
            put_counted(tag, &bytes, out);
            return Some(());
        }
        Scalar::Bool => text.parse::<bool>().ok()?.into(),
        Scalar::Int32 | Scalar::Sfixed32 => i64::from(text.parse::<i32>().ok()?).cast_unsigned(),
        Scalar::Int64 | Scalar::Sfixed64 => text.parse::<i64>().ok()?.cast_unsigned(),
        Scalar::Uint32 | Scalar::Fixed32 => text.parse::<u32>().ok()?.into(),
        Scalar::Uint64 | Scalar::Fixed64 => text.parse().ok()?,
        Scalar::Sint32 => zigzag(text.parse::<i32>().ok()?.into()),
        Scalar::Sint64 => zigzag(text.parse().ok()?),
        Scalar::Float => {
            text.parse::<f32>().ok().filter(|n| may_be_infinite || !n.is_infinite())?.to_bits().into()
        }
        Scalar::Double => text.parse::<f64>().ok().filter(|n| may_be_infinite || !n.is_infinite())?.to_bits(),
    };
    let wire = WireType::of(scalar);
    wire.put_key(tag, out);
    match wire {
        WireType::Varint => put_varint(bits, out),
        fixed => out.extend_from_slice(&bits.to_le_bytes()[..fixed.zero().len()]),
    }
    Some(())
}
