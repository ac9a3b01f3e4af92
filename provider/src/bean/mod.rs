//! Zeze's Bean encoding, for handlers that serve Zeze's clients. See [`macro@crate::bean::Bean`].

mod reader;
mod values;

pub use reader::Reader;
pub use redirect_macros::Bean;
pub use values::{Dynamic, Value};
use wire::varint;

/// The deepest nesting of beans and containers that is decoded.
pub const DEPTH_MAX: u32 = 32;
/// The most memory that the container elements of one decoded message may take, without spare capacity.
pub const ELEMENT_BYTES_MAX: usize = 16 << 20;

/// The kinds of values, as the low half of a field's first byte has them.
mod kind {
    pub const INTEGER: u8 = 0;
    pub const FLOAT: u8 = 1;
    pub const DOUBLE: u8 = 2;
    pub const BYTES: u8 = 3;
    pub const LIST: u8 = 4;
    pub const MAP: u8 = 5;
    pub const BEAN: u8 = 6;
    pub const DYNAMIC: u8 = 7;
    pub const VECTOR2: u8 = 8;
    pub const VECTOR2_INT: u8 = 9;
    pub const VECTOR3: u8 = 10;
    pub const VECTOR3_INT: u8 = 11;
    pub const VECTOR4: u8 = 12;
}

/// A message in Zeze's encoding. Derive it with [`macro@crate::bean::Bean`].
pub trait Bean: Sized {
    /// Returns the bean whose fields are all zero. An omitted field is zero, regardless of `Default`.
    #[doc(hidden)]
    fn zeroed() -> Self;

    /// Writes the fields in ascending id.
    #[doc(hidden)]
    fn write_fields(&self, writer: &mut Writer<'_>);

    /// Reads or skips one field.
    #[doc(hidden)]
    fn read_field(&mut self, id: u32, kind: u8, reader: &mut Reader<'_>) -> Result<(), BeanError>;

    /// Encodes the bean.
    fn to_bytes(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.write(&mut out);
        out
    }

    /// Decodes a bean. As in Zeze, unknown fields are skipped and trailing bytes are ignored.
    ///
    /// # Errors
    ///
    /// Fails if the bytes are malformed, do not fit the fields' types, or exceed a limit.
    fn from_bytes(bytes: &[u8]) -> Result<Self, BeanError> {
        Self::read(&mut Reader::new(bytes), kind::BEAN)
    }
}

/// A bean without fields: the argument or result of a Zeze rpc that declares none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, crate::bean::Bean)]
pub struct EmptyBean;

/// Why a bean could not be decoded.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum BeanError {
    /// The bytes end inside a value, or a count exceeds the remaining bytes.
    #[error("the bytes end inside the bean")]
    Truncated,
    /// A value has this kind, which is reserved or does not convert to the field's type.
    #[error("a value of kind {0} does not fit its field; check the field ids and types against the schema")]
    Kind(u8),
    /// A field id does not ascend or is above 2^31 − 1.
    #[error("a field id is repeated or too large")]
    FieldId,
    /// The bean has a parent bean's fields.
    #[error("the bean has a parent bean, which is not supported; declare the fields in one bean")]
    Inherited,
    /// This number does not fit the field's type.
    #[error("the number {0} does not fit its field; use a wider type")]
    Range(i64),
    /// A string is not UTF-8.
    #[error("a string is not UTF-8; use `Vec<u8>` for binary fields")]
    Utf8,
    /// The nesting exceeds [`DEPTH_MAX`].
    #[error("beans and containers are nested more than {DEPTH_MAX} deep")]
    Depth,
    /// The elements exceed [`ELEMENT_BYTES_MAX`].
    #[error("the containers' elements need more than {ELEMENT_BYTES_MAX} bytes of memory")]
    TooLarge,
    /// The bean was used as a field of a protobuf message.
    #[error("a bean cannot be a field of a protobuf message; put its bytes into a `bytes` field")]
    InsideProtobuf,
}

impl From<varint::Truncated> for BeanError {
    fn from(_: varint::Truncated) -> Self {
        Self::Truncated
    }
}

impl From<BeanError> for prost::DecodeError {
    #[expect(deprecated, reason = "prost has no other constructor")]
    fn from(error: BeanError) -> Self {
        Self::new(error.to_string())
    }
}

/// Writes the fields of one bean. For generated code.
#[doc(hidden)]
#[derive(Debug)]
pub struct Writer<'a> {
    out: &'a mut Vec<u8>,
    previous_id: u32,
}

impl Writer<'_> {
    /// Writes a field, unless it is zero or empty.
    pub fn field<V: Value>(&mut self, id: u32, value: &V) {
        let start = self.out.len();
        write_head(self.out, id - self.previous_id, V::KIND);
        let value_start = self.out.len();
        value.write(self.out);
        if value.is_omitted(&self.out[value_start..]) {
            self.out.truncate(start);
        } else {
            self.previous_id = id;
        }
    }
}

/// Writes an id distance or an element count, and a kind.
fn write_head(out: &mut Vec<u8>, number: u32, kind: u8) {
    out.push((number.min(15) as u8) << 4 | kind);
    if let Some(rest) = number.checked_sub(15) {
        varint::write_uint(out, rest);
    }
}

#[cfg(test)]
mod tests;
