//! Shows an encoded message as JSON, for operators. It is not the protobuf JSON mapping: bytes are hexadecimal, and
//! a map is a list of its entries.

use prost::encoding::{WireType, decode_key, decode_varint};
use serde_json::{Map, Value};

use super::shapes::{Field, Kind, Shapes};

/// Deeper messages are shown as bytes.
const DEPTH_MAX: usize = 16;
/// Bytes of an unknown type with a higher tag are probably no message.
const GUESSED_TAG_MAX: u32 = 2_047;

/// A field's value on the wire.
#[derive(Clone, Copy)]
enum Encoded<'a> {
    Number(u64),
    Bytes(&'a [u8]),
}

impl Shapes {
    /// Decodes a message of the Rust type `path`. A field without a descriptor has its tag as its name.
    pub fn to_json(&self, path: &str, bytes: &[u8]) -> Value {
        let name = self.find(path.rsplit("::").next().unwrap_or(path), "").unwrap_or_default();
        self.message_json(name, bytes, DEPTH_MAX).unwrap_or_else(|| hex(bytes))
    }

    fn message_json(&self, name: &str, mut bytes: &[u8], depth_left: usize) -> Option<Value> {
        let depth_left = depth_left.checked_sub(1)?;
        let fields = self.messages.get(name).map_or(&[][..], |shape| &shape.fields);
        let mut object: Map<_, _> =
            fields.iter().filter_map(|it| Some((it.name.clone(), self.default_json(it)?))).collect();

        while !bytes.is_empty() {
            let (tag, wire_type) = decode_key(&mut bytes).ok()?;
            if name.is_empty() && tag > GUESSED_TAG_MAX {
                return None;
            }
            let encoded = read(wire_type, &mut bytes)?;
            let Some(field) = fields.iter().find(|field| field.tag as u32 == tag) else {
                append(object.entry(tag.to_string()).or_insert(Value::Null), self.guess(encoded, depth_left));
                continue;
            };

            let slot = object.entry(&field.name).or_insert(Value::Null);
            match (encoded, number_type(&field.kind)) {
                _ if !field.repeated => *slot = self.value_json(&field.kind, encoded, depth_left),
                (Encoded::Bytes(mut packed), Some(wire_type)) => {
                    while !packed.is_empty() {
                        append(slot, self.value_json(&field.kind, read(wire_type, &mut packed)?, depth_left));
                    }
                }
                _ => append(slot, self.value_json(&field.kind, encoded, depth_left)),
            }
        }

        Some(object.into())
    }

    /// Returns the value of a field that the encoding omits, such as seat 0 as the winner.
    fn default_json(&self, field: &Field) -> Option<Value> {
        match &field.kind {
            _ if field.repeated => Some(Value::Array(Vec::new())),
            _ if field.optional || field.oneof.is_some() => None,
            Kind::Message(_) => None,
            Kind::Scalar("string" | "bytes") => Some("".into()),
            kind => Some(self.number_json(kind, 0)),
        }
    }

    fn value_json(&self, kind: &Kind, encoded: Encoded<'_>, depth_left: usize) -> Value {
        match (kind, encoded) {
            (_, Encoded::Number(bits)) => self.number_json(kind, bits),
            (Kind::Scalar("string"), Encoded::Bytes(bytes)) => String::from_utf8_lossy(bytes).into(),
            (Kind::Message(name), Encoded::Bytes(bytes)) => {
                self.message_json(name, bytes, depth_left).unwrap_or_else(|| hex(bytes))
            }
            (_, Encoded::Bytes(bytes)) => hex(bytes),
        }
    }

    fn number_json(&self, kind: &Kind, bits: u64) -> Value {
        match kind {
            Kind::Scalar("bool") => (bits != 0).into(),
            Kind::Scalar("int32" | "sfixed32") => (bits as i32).into(),
            Kind::Scalar("int64" | "sfixed64") => (bits as i64).into(),
            Kind::Scalar("sint32" | "sint64") => ((bits >> 1) as i64 ^ -((bits & 1) as i64)).into(),
            Kind::Scalar("float") => float(format!("{:?}", f32::from_bits(bits as u32))),
            Kind::Scalar("double") => float(format!("{:?}", f64::from_bits(bits))),
            Kind::Enum(name) => {
                let values = self.enums.get(name).map_or(&[][..], |it| &it.values);
                let known = values.iter().find(|(_, number)| *number == bits as i32);
                known.map_or((bits as i32).into(), |(name, _)| name.as_str().into())
            }
            _ => bits.into(),
        }
    }

    /// Shows a value of an unknown type as a number, text, a message or bytes, whichever fits first.
    fn guess(&self, encoded: Encoded<'_>, depth_left: usize) -> Value {
        match encoded {
            Encoded::Number(bits) => bits.into(),
            Encoded::Bytes(bytes) => match std::str::from_utf8(bytes) {
                Ok(text) if !text.contains(char::is_control) => text.into(),
                _ => self.message_json("", bytes, depth_left).unwrap_or_else(|| hex(bytes)),
            },
        }
    }
}

fn read<'a>(wire_type: WireType, bytes: &mut &'a [u8]) -> Option<Encoded<'a>> {
    let length = match wire_type {
        WireType::Varint => return decode_varint(bytes).ok().map(Encoded::Number),
        WireType::ThirtyTwoBit => 4,
        WireType::SixtyFourBit => 8,
        WireType::LengthDelimited => usize::try_from(decode_varint(bytes).ok()?).ok()?,
        WireType::StartGroup | WireType::EndGroup => return None,
    };

    let (value, rest) = bytes.split_at_checked(length)?;
    *bytes = rest;
    Some(match wire_type {
        WireType::LengthDelimited => Encoded::Bytes(value),
        _ => Encoded::Number(value.iter().rev().fold(0, |bits, byte| (bits << 8) | u64::from(*byte))),
    })
}

/// Returns the wire type of a kind that can be packed.
fn number_type(kind: &Kind) -> Option<WireType> {
    match kind {
        Kind::Message(_) | Kind::Scalar("string" | "bytes") => None,
        Kind::Scalar("float" | "fixed32" | "sfixed32") => Some(WireType::ThirtyTwoBit),
        Kind::Scalar("double" | "fixed64" | "sfixed64") => Some(WireType::SixtyFourBit),
        _ => Some(WireType::Varint),
    }
}

fn append(slot: &mut Value, value: Value) {
    match slot {
        Value::Null => *slot = value,
        Value::Array(values) => values.push(value),
        first => *first = vec![first.take(), value].into(),
    }
}

/// JSON has no number for NaN and infinity, so they stay text.
fn float(text: String) -> Value {
    text.parse().unwrap_or(Value::String(text))
}

fn hex(bytes: &[u8]) -> Value {
    format!("0x{}", bytes.iter().map(|byte| format!("{byte:02x}")).collect::<String>()).into()
}

#[cfg(test)]
mod tests {
    use prost::Message;
    use prost_types::field_descriptor_proto::{Label, Type};
    use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto, FileDescriptorSet};
    use serde_json::json;

    use super::*;

    #[derive(Clone, PartialEq, Message)]
    struct Unit {
        #[prost(uint32, tag = "1")]
        seat: u32,
        #[prost(sint32, tag = "2")]
        x: i32,
        #[prost(float, repeated, tag = "3")]
        path: Vec<f32>,
        #[prost(message, repeated, tag = "4")]
        pets: Vec<Unit>,
        #[prost(string, repeated, tag = "5")]
        without_descriptor: Vec<String>,
    }

    fn shapes() -> Shapes {
        let fields =
            [("seat", Type::Uint32), ("x", Type::Sint32), ("path", Type::Float), ("pets", Type::Message)];
        let fields = fields.into_iter().zip(1..).map(|((name, kind), tag)| FieldDescriptorProto {
            name: Some(name.to_owned()),
            json_name: Some(name.to_owned()),
            number: Some(tag),
            label: Some(if tag > 2 { Label::Repeated } else { Label::Optional } as i32),
            r#type: Some(kind as i32),
            type_name: Some(".Unit".to_owned()),
            ..Default::default()
        });
        let unit =
            DescriptorProto { name: Some("Unit".into()), field: fields.collect(), ..Default::default() };
        let file = FileDescriptorProto {
            syntax: Some("proto3".into()),
            message_type: vec![unit],
            ..Default::default()
        };
        Shapes::read(&FileDescriptorSet { file: vec![file] }.encode_to_vec()).unwrap()
    }

    #[test]
    fn fields_have_their_names_or_their_tags() {
        let pets = vec![Unit { seat: 7, ..Unit::default() }];
        let without_descriptor = vec!["é".to_owned(), "b".to_owned()];
        let bytes =
            Unit { seat: 0, x: -3, path: vec![0.1, f32::INFINITY], pets, without_descriptor }.encode_to_vec();
        let pet = json!({ "seat": 7, "x": 0, "path": [], "pets": [] });
        assert_eq!(
            shapes().to_json("game::Unit", &bytes),
            json!({ "seat": 0, "x": -3, "path": [0.1, "inf"], "pets": [pet], "5": ["é", "b"] })
        );
        assert_eq!(
            shapes().to_json("game::Other", &bytes),
            json!({ "2": 5, "3": "0xcdcccc3d0000807f", "4": { "1": 7 }, "5": ["é", "b"] })
        );
    }

    #[test]
    fn truncated_and_deep_messages_are_shown_as_bytes() {
        assert_eq!(shapes().to_json("Unit", &[0x22, 9, 1]), "0x220901");
        let deep = (0..50).fold(Unit::default(), |pet, _| Unit { pets: vec![pet], ..Unit::default() });
        assert_eq!(
            shapes().to_json("Unit", &deep.encode_to_vec()).to_string().matches('{').count(),
            DEPTH_MAX
        );
    }
}
