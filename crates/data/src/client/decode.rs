//! A page as a protobuf message, and its rows for Rust clients.

use std::time::Duration;

use bytes::{Buf, BufMut, Bytes};
use prost::DecodeError;
use prost::encoding::{self, DecodeContext, WireType};
use serde_json::Value;

use super::{COUNT_TAG, ITEM_TAG, tag};
use crate::field::Kind;
use crate::problem::{Problem, Problems};
use crate::row::Row;

/// Some rows of the tables, with only their client columns.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Page(pub(super) Bytes);

impl Page {
    /// Returns this page's rows of one table. `R` is a row type with only client columns.
    ///
    /// # Errors
    ///
    /// Fails if a required column of `R` is absent or has another type.
    pub fn rows<R: Row>(&self) -> Result<Vec<R>, Problems> {
        let mismatch =
            || Problem::in_file(R::TABLE, "the row type does not fit the server's client columns").into();
        self.decode_rows().ok_or_else(mismatch)
    }

    fn decode_rows<R: Row>(&self) -> Option<Vec<R>> {
        let mut rows = Vec::new();
        let mut rest = self.0.clone();
        while rest.has_remaining() {
            let (table, wire_type) = encoding::decode_key(&mut rest).ok()?;
            let row = read(encoding::bytes::merge, wire_type, &mut rest)?;
            if table == tag(R::TABLE) {
                rows.push(decode_row(row)?);
            }
        }
        Some(rows)
    }
}

fn decode_row<R: Row>(mut rest: Bytes) -> Option<R> {
    let absent = |kind| if matches!(kind, Kind::List(_)) { Value::Array(Vec::new()) } else { Value::Null };
    let mut values: Vec<_> = R::COLUMNS.iter().map(|column| absent(column.kind)).collect();
    while rest.has_remaining() {
        let (found, wire_type) = encoding::decode_key(&mut rest).ok()?;
        let Some(at) = R::COLUMNS.iter().position(|column| tag(column.name) == found) else {
            encoding::skip_field(wire_type, found, &mut rest, DecodeContext::default()).ok()?;
            continue;
        };
        let value = decode_value(R::COLUMNS[at].kind.element(), wire_type, &mut rest)?;
        match &mut values[at] {
            Value::Array(list) => list.push(value),
            single => *single = value,
        }
    }
    R::from_values(&values)
}

fn decode_value(kind: &Kind, wire_type: WireType, rest: &mut Bytes) -> Option<Value> {
    let mut double = || read(encoding::double::merge, wire_type, rest);
    Some(match kind {
        Kind::Float { .. } => double()?.into(),
        Kind::Time => jiff::Timestamp::from_millisecond(double()? as i64).ok()?.to_string().into(),
        Kind::Duration => base::duration::format(Duration::try_from_secs_f64(double()? / 1e3).ok()?).into(),
        Kind::Integer { min: 0, .. } => read(encoding::uint64::merge, wire_type, rest)?.into(),
        Kind::Integer { .. } => read(encoding::int64::merge, wire_type, rest)?.into(),
        Kind::Counted { item, count } => {
            let mut message: Bytes = read(encoding::bytes::merge, wire_type, rest)?;
            let mut part = |tag, kind| {
                let (_, wire_type) = encoding::decode_key(&mut message).ok().filter(|it| it.0 == tag)?;
                decode_value(kind, wire_type, &mut message)
            };
            serde_json::json!({ "item": part(ITEM_TAG, item)?, "count": part(COUNT_TAG, count)? })
        }
        Kind::Bool => read(encoding::bool::merge, wire_type, rest)?.into(),
        Kind::Json(_) => read(encoding::string::merge, wire_type, rest)?.parse().ok()?,
        _ => read(encoding::string::merge, wire_type, rest)?.into(),
    })
}

fn read<T: Default>(
    merge: impl Fn(WireType, &mut T, &mut Bytes, DecodeContext) -> Result<(), DecodeError>,
    wire_type: WireType,
    rest: &mut Bytes,
) -> Option<T> {
    let mut value = T::default();
    merge(wire_type, &mut value, rest, DecodeContext::default()).ok().map(|()| value)
}

/// Its fields depend on the game's schema, so it keeps them encoded.
impl prost::Message for Page {
    fn encode_raw(&self, out: &mut impl BufMut) {
        out.put_slice(&self.0);
    }

    fn merge_field(
        &mut self,
        tag: u32,
        wire_type: WireType,
        rest: &mut impl Buf,
        cx: DecodeContext,
    ) -> Result<(), DecodeError> {
        let mut row = Bytes::new();
        encoding::bytes::merge(wire_type, &mut row, rest, cx)?;
        let mut page = Vec::from(std::mem::take(&mut self.0));
        encoding::bytes::encode(tag, &row, &mut page);
        self.0 = page.into();
        Ok(())
    }

    fn encoded_len(&self) -> usize {
        self.0.len()
    }

    fn clear(&mut self) {
        self.0.clear();
    }
}
