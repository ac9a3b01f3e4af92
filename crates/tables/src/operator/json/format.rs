//! Formats a record as JSON. The input is the output of the record type's encoder.

use base64::Engine;
use base64::prelude::BASE64_STANDARD;
use serde_json::{Map, Value as Json};

use super::{ValueCodec, WireType, name};
use crate::schema::pieces::{Malformed, Piece, pieces, take, varint};
use crate::schema::{Kind, Scalar, Value};

impl ValueCodec {
    /// Returns an object with every field. An unset optional field is null.
    pub fn format(&self, bytes: &[u8]) -> Result<Json, Malformed> {
        self.format_message(0, bytes)
    }

    fn format_message(&self, message: usize, bytes: &[u8]) -> Result<Json, Malformed> {
        let (pieces, mut object) = (pieces(bytes)?, Map::new());
        for field in &self.shape.messages[message] {
            let mut own = pieces.iter().filter(|piece| piece.tag == field.tag);
            let json = match field.kind {
                Kind::One(value) => match (own.next_back(), value) {
                    (None, Value::Message(_)) => Json::Null,
                    (None, _) if self.optional.contains_key(&(message, field.tag)) => Json::Null,
                    (piece, _) => self.format_value(value, piece)?,
                },
                Kind::Many(value) => self.format_list(value, own)?,
                Kind::Map(key, value) => Json::Object(
                    own.map(|entry| self.format_entry(key, value, entry)).collect::<Result<_, _>>()?,
                ),
            };
            object.insert(name(field).to_owned(), json);
        }
        Ok(Json::Object(object))
    }

    /// Without a piece, returns the default value.
    fn format_value(&self, value: Value, piece: Option<&Piece<'_>>) -> Result<Json, Malformed> {
        let body = piece.map(|piece| piece.body);
        match value {
            Value::Message(inner) => self.format_message(inner, body.unwrap_or_default()),
            Value::Scalar(Scalar::String) => Ok(String::from_utf8_lossy(body.unwrap_or_default()).into()),
            Value::Scalar(Scalar::Bytes) => Ok(BASE64_STANDARD.encode(body.unwrap_or_default()).into()),
            Value::Scalar(scalar) => number(scalar, &mut body.unwrap_or(WireType::of(scalar).zero())),
        }
    }

    fn format_list<'a>(
        &self,
        value: Value,
        pieces: impl Iterator<Item = &'a Piece<'a>>,
    ) -> Result<Json, Malformed> {
        let mut list = Vec::new();
        for piece in pieces {
            match value {
                // One piece has any number of packed elements.
                Value::Scalar(scalar) if WireType::of(scalar) != WireType::Counted => {
                    let mut rest = piece.body;
                    while !rest.is_empty() {
                        list.push(number(scalar, &mut rest)?);
                    }
                }
                _ => list.push(self.format_value(value, Some(piece))?),
            }
        }
        Ok(list.into())
    }

    fn format_entry(
        &self,
        key: Scalar,
        value: Value,
        entry: &Piece<'_>,
    ) -> Result<(String, Json), Malformed> {
        let pieces = pieces(entry.body)?;
        let part = |tag| pieces.iter().rfind(|piece| piece.tag == tag);
        let key = match self.format_value(Value::Scalar(key), part(1))? {
            Json::String(text) => text,
            other => other.to_string(),
        };
        Ok((key, self.format_value(value, part(2))?))
    }
}

/// Takes a number or a boolean off the front.
fn number(scalar: Scalar, rest: &mut &[u8]) -> Result<Json, Malformed> {
    let bits = match WireType::of(scalar) {
        WireType::Varint => varint(rest)?,
        fixed => take(rest, fixed.zero().len())?.iter().rfold(0, |all, byte| all << 8 | u64::from(*byte)),
    };
    let zigzag = (bits >> 1).cast_signed() ^ -(bits & 1).cast_signed();
    Ok(match scalar {
        Scalar::Bool => (bits != 0).into(),
        Scalar::Int32 | Scalar::Sfixed32 => (bits as i32).into(),
        Scalar::Uint32 | Scalar::Fixed32 => (bits as u32).into(),
        Scalar::Sint32 => zigzag.into(),
        Scalar::Int64 | Scalar::Sfixed64 => bits.cast_signed().to_string().into(),
        Scalar::Uint64 | Scalar::Fixed64 => bits.to_string().into(),
        Scalar::Sint64 => zigzag.to_string().into(),
        // Through its shortest digits, so that 0.1 is not shown as 0.10000000149.
        Scalar::Float => float(f32::from_bits(bits as u32).to_string().parse().map_err(|_| Malformed)?),
        Scalar::Double => float(f64::from_bits(bits)),
        Scalar::String | Scalar::Bytes => return Err(Malformed),
    })
}

fn float(number: f64) -> Json {
    match number {
        f64::INFINITY => "Infinity".into(),
        f64::NEG_INFINITY => "-Infinity".into(),
        _ if number.is_nan() => "NaN".into(),
        _ => number.into(),
    }
}
