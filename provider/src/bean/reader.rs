//! Reads the parts of a bean within the limits of depth and size.

use wire::varint;

use super::{BeanError, DEPTH_MAX, ELEMENT_BYTES_MAX, kind};

type Result<T> = std::result::Result<T, BeanError>;

/// The byte that ends a derived bean's fields. Its parent's follow.
const PARENT: u8 = 1;

/// The unread bytes of one message, and its remaining limits. For generated code.
#[doc(hidden)]
#[derive(Debug)]
pub struct Reader<'a> {
    pub(super) rest: &'a [u8],
    depth: u32,
    element_bytes: usize,
}

impl<'a> Reader<'a> {
    pub(super) fn new(rest: &'a [u8]) -> Self {
        Self { rest, depth: 0, element_bytes: 0 }
    }

    pub(super) fn array<const N: usize>(&mut self) -> Result<[u8; N]> {
        let (head, rest) = self.rest.split_first_chunk().ok_or(BeanError::Truncated)?;
        self.rest = rest;
        Ok(*head)
    }

    pub(super) fn long(&mut self) -> Result<i64> {
        Ok(varint::read_long(&mut self.rest)?)
    }

    pub(super) fn bytes(&mut self) -> Result<&'a [u8]> {
        let length = varint::read_uint(&mut self.rest)? as usize;
        self.rest.split_off(..length).ok_or(BeanError::Truncated)
    }

    /// Reads an integer, a float or a double.
    pub(super) fn number(&mut self, kind: u8) -> Result<f64> {
        match kind {
            kind::INTEGER => Ok(self.long()? as f64),
            kind::FLOAT => Ok(f32::from_le_bytes(self.array()?).into()),
            kind::DOUBLE => Ok(f64::from_le_bytes(self.array()?)),
            _ => Err(BeanError::Kind(kind)),
        }
    }

    /// Reads a vector of any kind. The components that it lacks are zero.
    pub(super) fn vector(&mut self, kind: u8) -> Result<[f64; 4]> {
        let (count, component) = match kind {
            kind::VECTOR2 => (2, kind::FLOAT),
            kind::VECTOR3 => (3, kind::FLOAT),
            kind::VECTOR4 => (4, kind::FLOAT),
            kind::VECTOR2_INT => (2, kind::INTEGER),
            kind::VECTOR3_INT => (3, kind::INTEGER),
            _ => return Err(BeanError::Kind(kind)),
        };
        let mut vector = [0.0; 4];
        for slot in &mut vector[..count] {
            *slot = self.number(component)?;
        }
        Ok(vector)
    }

    /// Splits a byte into an id distance or a count, which may continue in a varint, and a kind.
    fn head(&mut self, byte: u8) -> Result<(u32, u8)> {
        let more = if byte >> 4 == 15 { varint::read_uint(&mut self.rest)? } else { 0 };
        Ok((more.saturating_add((byte >> 4).into()), byte & 15))
    }

    fn nested(&mut self, read: impl FnOnce(&mut Self) -> Result<()>) -> Result<()> {
        if self.depth == DEPTH_MAX {
            return Err(BeanError::Depth);
        }
        self.depth += 1;
        read(self)?;
        self.depth -= 1;
        Ok(())
    }

    /// Calls `read` for each of `count` elements, which take `size` bytes of memory each.
    fn elements(
        &mut self,
        count: u32,
        size: usize,
        mut read: impl FnMut(&mut Self) -> Result<()>,
    ) -> Result<()> {
        // Every element has at least one byte.
        if count as usize > self.rest.len() {
            return Err(BeanError::Truncated);
        }
        self.element_bytes = self.element_bytes.saturating_add(size.saturating_mul(count as usize));
        if self.element_bytes > ELEMENT_BYTES_MAX {
            return Err(BeanError::TooLarge);
        }
        self.nested(|reader| (0..count).try_for_each(|_| read(reader)))
    }

    /// Calls `read` with the kind of each element of a list or set.
    pub(super) fn list(
        &mut self,
        size: usize,
        mut read: impl FnMut(&mut Self, u8) -> Result<()>,
    ) -> Result<()> {
        let [byte] = self.array()?;
        let (count, kind) = self.head(byte)?;
        self.elements(count, size, |reader| read(reader, kind))
    }

    /// Calls `read` with the kinds of the key and the value of each entry of a map.
    pub(super) fn map(
        &mut self,
        size: usize,
        mut read: impl FnMut(&mut Self, u8, u8) -> Result<()>,
    ) -> Result<()> {
        let [kinds] = self.array()?;
        let count = varint::read_uint(&mut self.rest)?;
        self.elements(count, size, |reader| read(reader, kinds >> 4, kinds & 15))
    }

    /// Calls `read` with the id and kind of each field of a bean. A parent's fields have the id `None`.
    pub(super) fn fields(
        &mut self,
        mut read: impl FnMut(&mut Self, Option<u32>, u8) -> Result<()>,
    ) -> Result<()> {
        self.nested(|reader| {
            let (mut id, mut is_own) = (0_u32, true);
            loop {
                match reader.array::<1>()? {
                    [0] => return Ok(()),
                    [PARENT] => (id, is_own) = (0, false),
                    [byte] => {
                        let (distance, kind) = reader.head(byte)?;
                        id = id.saturating_add(distance);
                        if distance == 0 || i32::try_from(id).is_err() {
                            return Err(BeanError::FieldId);
                        }
                        read(reader, is_own.then_some(id), kind)?;
                    }
                }
            }
        })
    }

    /// Skips a value.
    pub fn skip(&mut self, kind: u8) -> Result<()> {
        match kind {
            kind::INTEGER | kind::FLOAT | kind::DOUBLE => self.number(kind).map(drop),
            kind::BYTES => self.bytes().map(drop),
            kind::LIST => self.list(0, Self::skip),
            kind::MAP => self.map(0, |reader, key, value| reader.skip(key).and_then(|()| reader.skip(value))),
            kind::BEAN => self.fields(|reader, _, kind| reader.skip(kind)),
            kind::DYNAMIC => self.long().and_then(|_| self.skip(kind::BEAN)),
            _ => self.vector(kind).map(drop),
        }
    }
}
