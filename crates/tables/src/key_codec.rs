//! Converts between encoded keys and JSON, given only the name of the encoding.

use serde_json::Value;
use serde_json::value::RawValue;

use crate::key::Key;

/// Characters of the input that an error repeats.
const EXCERPT_MAX: usize = 40;

/// Converts the keys of one table.
///
/// | part of a key | JSON |
/// |---|---|
/// | integer | a number, or its digits in a string; written as a string if it has 64 bits or more |
/// | `bool` | `true` or `false` |
/// | text, `char` | a string |
/// | bytes | a string: `0x` and hexadecimal digits, or any other text for its UTF-8 |
/// | tuple | an array |
///
/// A key with one part needs no quotes. A key with a game's own encoding is treated as plain bytes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct KeyCodec {
    parts: Vec<Part>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Part {
    Integer {
        signed: bool,
        bytes: usize,
    },
    Bool,
    Char,
    Text,
    Bytes,
    Array(usize),
    /// A whole key in an encoding that the game defines.
    Opaque,
}

impl KeyCodec {
    /// `shape` is the result of [`Key::shape`].
    pub fn new(shape: &str) -> Self {
        let inner = shape.strip_prefix('(').and_then(|rest| rest.strip_suffix(')')).unwrap_or(shape);
        let parts: Option<_> = inner.split(',').map(Part::named).collect();
        Self { parts: parts.unwrap_or_else(|| vec![Part::Opaque]) }
    }

    /// Encodes a whole key.
    ///
    /// # Errors
    ///
    /// Describes the part that does not fit.
    pub fn encode(&self, text: &str) -> Result<Vec<u8>, String> {
        let given = self.split(text)?;
        if given.len() < self.parts.len() {
            return Err(format!(
                "expected a JSON array of {} parts, found {}",
                self.parts.len(),
                excerpt(text)
            ));
        }
        self.join(&given)
    }

    /// Encodes a key, or the first parts of a tuple key.
    pub(crate) fn encode_start(&self, text: &str) -> Result<Vec<u8>, String> {
        self.join(&self.split(text)?)
    }

    /// Encodes the first parts of a tuple key, or the beginning of a key that is one text.
    pub(crate) fn encode_prefix(&self, text: &str) -> Result<Vec<u8>, String> {
        let mut bytes = self.encode_start(text)?;
        if let [Part::Text | Part::Bytes] = self.parts[..] {
            // Removes the terminator.
            bytes.truncate(bytes.len() - 2);
        }
        Ok(bytes)
    }

    /// Returns the text of each given part, without JSON quotes.
    fn split(&self, text: &str) -> Result<Vec<String>, String> {
        let text_of = |part: &str| string(part).unwrap_or_else(|| part.to_owned());
        if self.parts.len() == 1 || !text.trim_start().starts_with('[') {
            return Ok(vec![text_of(text)]);
        }
        let expected = || format!("expected a JSON array of {} parts", self.parts.len());
        let given: Vec<&RawValue> =
            serde_json::from_str(text).map_err(|error| format!("{}: {error}", expected()))?;
        let is_scalar = |part: &&RawValue| !part.get().starts_with(['[', '{', 'n']);
        if given.len() > self.parts.len() || !given.iter().all(is_scalar) {
            return Err(format!("{}, found {}", expected(), excerpt(text)));
        }
        Ok(given.iter().map(|part| text_of(part.get())).collect())
    }

    fn join(&self, given: &[String]) -> Result<Vec<u8>, String> {
        let mut out = Vec::new();
        for (at, (part, text)) in self.parts.iter().zip(given).enumerate() {
            part.encode(text, &mut out).ok_or_else(|| {
                let location =
                    if self.parts.len() > 1 { format!("part {}: ", at + 1) } else { String::new() };
                format!("{location}expected {}, found {:?}", part.expected(), excerpt(text))
            })?;
        }
        Ok(out)
    }

    /// Decodes a whole key. Returns `None` if the bytes are not one.
    pub fn decode(&self, mut bytes: &[u8]) -> Option<Value> {
        let mut parts: Vec<_> =
            self.parts.iter().map(|part| part.decode(&mut bytes)).collect::<Option<_>>()?;
        if !bytes.is_empty() {
            return None;
        }
        if parts.len() == 1 { parts.pop() } else { Some(parts.into()) }
    }

    /// Formats a key or an indexed value for a message.
    pub(crate) fn describe(&self, bytes: &[u8]) -> String {
        self.decode(bytes).map_or_else(|| hex(bytes), |key| key.to_string())
    }

    /// Formats a decoded key for a line of output. [`encode`](Self::encode) accepts the result.
    pub fn display(key: &Value) -> String {
        let is_plain = |letter: char| !letter.is_whitespace() && !letter.is_control() && letter != '"';
        match key {
            Value::String(text) if !text.is_empty() && text.chars().all(is_plain) => text.clone(),
            other => other.to_string(),
        }
    }
}

impl Part {
    fn named(name: &str) -> Option<Self> {
        let array = name.strip_prefix("[u8;").and_then(|rest| rest.strip_suffix(']'));
        Some(match name {
            "bool" => Self::Bool,
            "char" => Self::Char,
            "text" => Self::Text,
            "bytes" => Self::Bytes,
            "u8" | "u16" | "u32" | "u64" | "u128" | "i8" | "i16" | "i32" | "i64" | "i128" => {
                Self::Integer { signed: name.starts_with('i'), bytes: name[1..].parse::<usize>().ok()? / 8 }
            }
            _ => Self::Array(array?.parse().ok()?),
        })
    }

    fn expected(self) -> String {
        match self {
            Self::Integer { signed, bytes } => {
                format!("an integer that fits {}{}", if signed { 'i' } else { 'u' }, bytes * 8)
            }
            Self::Bool => "true or false".to_owned(),
            Self::Char => "one character".to_owned(),
            Self::Text => "text".to_owned(),
            Self::Bytes | Self::Opaque => "text, or 0x and two hexadecimal digits per byte".to_owned(),
            Self::Array(count) => format!("{count} bytes, as text or as 0x and hexadecimal digits"),
        }
    }

    fn encode(self, text: &str, out: &mut Vec<u8>) -> Option<()> {
        match self {
            Self::Integer { signed, bytes } => {
                let number = match signed {
                    true => text.parse::<i128>().ok()?.cast_unsigned().wrapping_add(sign_bit(bytes)),
                    false => text.parse().ok()?,
                };
                let number = number.to_be_bytes();
                let (high, low) = number.split_at(number.len() - bytes);
                high.iter().all(|byte| *byte == 0).then(|| out.extend_from_slice(low))?;
            }
            Self::Bool => text.parse::<bool>().ok()?.encode(out),
            Self::Char => text.parse::<char>().ok()?.encode(out),
            Self::Text => text.to_owned().encode(out),
            Self::Bytes => bytes_of(text)?.encode(out),
            Self::Array(count) => out.extend(bytes_of(text).filter(|bytes| bytes.len() == count)?),
            Self::Opaque => out.extend(bytes_of(text)?),
        }
        Some(())
    }

    fn decode(self, rest: &mut &[u8]) -> Option<Value> {
        Some(match self {
            Self::Integer { signed, bytes } => {
                let number =
                    rest.split_off(..bytes)?.iter().fold(0, |all, byte| all << 8 | u128::from(*byte));
                let with_sign = number.wrapping_sub(sign_bit(bytes)).cast_signed();
                let digits = if signed { with_sign.to_string() } else { number.to_string() };
                if bytes < 8 { digits.parse::<i64>().ok()?.into() } else { digits.into() }
            }
            Self::Bool => bool::decode(rest)?.into(),
            Self::Char => char::decode(rest)?.to_string().into(),
            Self::Text => String::decode(rest)?.into(),
            Self::Bytes => text_or_hex(&Vec::decode(rest)?).into(),
            Self::Array(count) => hex(rest.split_off(..count)?).into(),
            Self::Opaque => hex(std::mem::take(rest)).into(),
        })
    }
}

/// Adding it maps the signed range onto the unsigned one, in order.
fn sign_bit(bytes: usize) -> u128 {
    1 << (bytes * 8 - 1)
}

/// Parses `0x` and hexadecimal digits. Other text stands for its UTF-8.
pub(crate) fn bytes_of(text: &str) -> Option<Vec<u8>> {
    let Some(digits) = text.strip_prefix("0x") else { return Some(text.into()) };
    let digit = |digit: u8| char::from(digit).to_digit(16);
    let (pairs, []) = digits.as_bytes().as_chunks() else { return None };
    pairs.iter().map(|[high, low]| u8::try_from(digit(*high)? << 4 | digit(*low)?).ok()).collect()
}

pub(crate) fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold("0x".to_owned(), |text, byte| text + &format!("{byte:02x}"))
}

fn text_or_hex(bytes: &[u8]) -> String {
    match std::str::from_utf8(bytes) {
        Ok(text) if !text.starts_with("0x") && !text.chars().any(char::is_control) => text.to_owned(),
        _ => hex(bytes),
    }
}

/// Returns the content of a JSON string, or `None` for any other text.
pub(crate) fn string(json: &str) -> Option<String> {
    json.starts_with('"').then(|| serde_json::from_str(json).ok())?
}

/// Shortens input for an error message.
pub(crate) fn excerpt(text: &str) -> String {
    match text.char_indices().nth(EXCERPT_MAX) {
        Some((at, _)) => format!("{}…", &text[..at]),
        None => text.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use serde_json::json;

    use super::*;

    /// Checks that the displayed key and its JSON both encode to the key's bytes, and returns the JSON.
    fn round_trip<K: Key>(key: &K) -> Value {
        let (codec, mut bytes) = (KeyCodec::new(&K::shape()), Vec::new());
        key.encode(&mut bytes);
        let decoded = codec.decode(&bytes).unwrap();
        assert_eq!(codec.encode(&KeyCodec::display(&decoded)).as_ref(), Ok(&bytes), "{key:?}");
        assert_eq!(codec.encode(&decoded.to_string()), Ok(bytes), "{key:?}");
        decoded
    }

    proptest! {
        #[test]
        fn every_key_type_round_trips(
            unsigned: (u8, u16, u32, u64),
            signed: (i8, i16, i32, i64),
            wide: (u128, i128, bool, char),
            texts: (String, Vec<u8>, [u8; 3]),
        ) {
            round_trip(&(unsigned, signed, wide, texts.clone()));
            round_trip(&unsigned.3);
            round_trip(&signed.0);
            round_trip(&wide.1);
            round_trip(&wide.2);
            round_trip(&wide.3);
            round_trip(&texts.0);
            round_trip(&texts.1);
            round_trip(&texts.2);
        }
    }

    #[test]
    fn wide_numbers_are_strings() {
        let key = (u64::MAX, i128::MIN, -1_i32, "a\0".to_owned());
        assert_eq!(round_trip(&key), json!([u64::MAX.to_string(), i128::MIN.to_string(), -1, "a\0"]));
        let bare = format!("[{},{},-1,\"a\\u0000\"]", u64::MAX, i128::MIN);
        let codec = KeyCodec::new("(u64,i128,i32,text)");
        assert_eq!(codec.decode(&codec.encode(&bare).unwrap()), Some(round_trip(&key)));
    }

    #[test]
    fn plain_text_stays_text() {
        for text in ["ann", "123", "null", "[1]", "0xab", "\"", " \"a\" ", "玩家"] {
            assert_eq!(KeyCodec::new("text").encode(text), Ok([text.as_bytes(), b"\0\x01"].concat()));
        }
    }

    #[test]
    fn own_encoding_is_plain_bytes() {
        let codec = KeyCodec::new("(u8,grid)");
        assert_eq!(codec.encode("0x01ff"), Ok(vec![1, 255]));
        assert_eq!(codec.decode(&[1, 255]), Some(json!("0x01ff")));
    }

    #[test]
    fn mismatch_names_the_part() {
        for (shape, text, why) in [
            ("u8", "256", "fits u8"),
            ("i8", "-129", "fits i8"),
            ("i8", "128", "fits i8"),
            ("u64", "1.0", "fits u64"),
            ("[u8;2]", "0x01", "2 bytes"),
            ("bytes", "0x1", "hexadecimal"),
            ("(text,u8)", "ann", "array of 2 parts"),
            ("(text,u8)", r#"["ann",1,2]"#, "array of 2 parts"),
            ("(text,u8)", "[null,1]", "array of 2 parts"),
            ("(text,u8)", r#"["ann","x"]"#, "part 2: expected an integer"),
        ] {
            let error = KeyCodec::new(shape).encode(text).unwrap_err();
            assert!(error.contains(why), "{text}: {error}");
        }
    }
}
