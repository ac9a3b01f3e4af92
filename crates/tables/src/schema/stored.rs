//! The schema's stored encoding. It is versioned: a newer format is not read, and therefore never
//! overwritten.

use std::collections::BTreeMap;

use bytes::Bytes;
use prost::Message;
use storage::TableId;

use super::enumeration::{EnumValue, Enumeration};
use super::shape::{Field, Graph, Kind, Scalar, Schema, TableShape, Value};

/// Format 1 is written while there are no groups, so that earlier releases can read it. They would drop the
/// groups on a rewrite, hence format 2. Format 3 is either of them followed by a list of commit logs.
const FORMAT: u32 = 1;
const FORMAT_WITH_GROUPS: u32 = 2;

#[derive(Clone, PartialEq, Message)]
struct StoredSchema {
    #[prost(uint32, tag = "1")]
    format: u32,
    #[prost(message, repeated, tag = "2")]
    tables: Vec<StoredTable>,
    #[prost(btree_map = "string, uint32", tag = "3")]
    groups: BTreeMap<String, u32>,
}

#[derive(Clone, PartialEq, Message)]
struct StoredTable {
    #[prost(uint32, tag = "1")]
    id: u32,
    #[prost(string, repeated, tag = "2")]
    names: Vec<String>,
    #[prost(string, tag = "3")]
    key: String,
    #[prost(message, repeated, tag = "4")]
    messages: Vec<StoredMessage>,
}

#[derive(Clone, PartialEq, Message)]
struct StoredMessage {
    #[prost(message, repeated, tag = "1")]
    fields: Vec<StoredField>,
}

#[derive(Clone, PartialEq, Message)]
struct StoredField {
    #[prost(uint32, tag = "1")]
    tag: u32,
    #[prost(string, repeated, tag = "2")]
    names: Vec<String>,
    /// 1: one value, 2: several, 3: a map.
    #[prost(uint32, tag = "3")]
    label: u32,
    /// Of a map's keys.
    #[prost(uint32, tag = "4")]
    key: u32,
    /// Of the values; 0: they are messages.
    #[prost(uint32, tag = "5")]
    kind: u32,
    /// Which one, when they are.
    #[prost(uint32, tag = "6")]
    message: u32,
    /// Release 1859de7 ignores it, and drops it when it rewrites the schema. The next start registers it again.
    #[prost(message, optional, tag = "7")]
    enumeration: Option<StoredEnum>,
}

#[derive(Clone, PartialEq, Message)]
struct StoredEnum {
    #[prost(string, repeated, tag = "1")]
    names: Vec<String>,
    #[prost(message, repeated, tag = "2")]
    values: Vec<StoredValue>,
}

#[derive(Clone, PartialEq, Message)]
struct StoredValue {
    #[prost(sint32, tag = "1")]
    number: i32,
    #[prost(string, repeated, tag = "2")]
    names: Vec<String>,
}

/// As bytes.
pub fn write(schema: &Schema) -> Bytes {
    let tables = schema.tables.iter().map(|table| StoredTable {
        id: table.id.0,
        names: table.names.clone(),
        key: table.key.clone(),
        messages: table.graph.messages.iter().map(|fields| write_message(fields)).collect(),
    });
    let format = if schema.groups.is_empty() { FORMAT } else { FORMAT_WITH_GROUPS };
    StoredSchema { format, tables: tables.collect(), groups: schema.groups.clone() }.encode_to_vec().into()
}

fn write_message(fields: &[Field]) -> StoredMessage {
    StoredMessage { fields: fields.iter().map(write_field).collect() }
}

fn write_field(field: &Field) -> StoredField {
    let (label, key, value) = match field.kind {
        Kind::One(value) => (1, 0, value),
        Kind::Many(value) => (2, 0, value),
        Kind::Map(key, value) => (3, number(key), value),
    };
    let (kind, message) = match value {
        Value::Scalar(scalar) => (number(scalar), 0),
        Value::Message(at) => (0, u32::try_from(at).unwrap_or(u32::MAX)),
    };
    let enumeration = field.enumeration.as_deref().map(write_enum);
    StoredField { tag: field.tag, names: field.names.clone(), label, key, kind, message, enumeration }
}

fn write_enum(enumeration: &Enumeration) -> StoredEnum {
    let values = enumeration
        .values
        .iter()
        .map(|value| StoredValue { number: value.number, names: value.names.clone() });
    StoredEnum { names: enumeration.names.clone(), values: values.collect() }
}

fn number(scalar: Scalar) -> u32 {
    let position = Scalar::ALL.iter().position(|one| *one == scalar);
    position.and_then(|position| u32::try_from(position + 1).ok()).unwrap_or_default()
}

fn scalar(number: u32) -> Option<Scalar> {
    usize::try_from(number).ok()?.checked_sub(1).and_then(|position| Scalar::ALL.get(position)).copied()
}

/// Decodes a schema. Empty input is a schema without tables.
///
/// # Errors
///
/// A description for operators.
pub fn read(bytes: &[u8]) -> Result<Schema, String> {
    if bytes.is_empty() {
        return Ok(Schema::default());
    }
    let bytes = bytes.strip_suffix(storage::HAS_LOGS).unwrap_or(bytes);
    let stored = StoredSchema::decode(bytes).map_err(|error| format!("it is damaged: {error}"))?;
    if !(FORMAT..=FORMAT_WITH_GROUPS).contains(&stored.format) {
        let format = stored.format;
        return Err(format!(
            "a later release has written it in format {format}, and this one reads {FORMAT} to {FORMAT_WITH_GROUPS}"
        ));
    }
    let mut tables = Vec::with_capacity(stored.tables.len());
    for table in stored.tables {
        let count = table.messages.len();
        let messages = table.messages.into_iter().map(|message| read_message(message, count));
        let messages = messages.collect::<Option<Vec<_>>>().filter(|messages| !messages.is_empty());
        let Some(messages) = messages else {
            return Err(format!("it is damaged: table {} has invalid fields", table.id));
        };
        let (id, graph) = (TableId(table.id), Graph { messages });
        tables.push(TableShape { id, names: table.names, key: table.key, graph });
    }
    tables.sort_by_key(|table| table.id);
    Ok(Schema { tables, groups: stored.groups })
}

fn read_message(message: StoredMessage, count: usize) -> Option<Vec<Field>> {
    let fields = message.fields.into_iter().map(|field| read_field(field, count));
    let mut fields = fields.collect::<Option<Vec<_>>>()?;
    fields.sort_by_key(|field| field.tag);
    Some(fields)
}

fn read_field(field: StoredField, count: usize) -> Option<Field> {
    let value = match field.kind {
        0 => Value::Message(usize::try_from(field.message).ok().filter(|at| *at < count)?),
        kind => Value::Scalar(scalar(kind)?),
    };
    let kind = match field.label {
        1 => Kind::One(value),
        2 => Kind::Many(value),
        3 => Kind::Map(scalar(field.key)?, value),
        _ => return None,
    };
    let enumeration = field.enumeration.map(read_enum);
    Some(Field { enumeration, ..Field::new(field.tag, field.names, kind) })
}

fn read_enum(stored: StoredEnum) -> Box<Enumeration> {
    let values =
        stored.values.into_iter().map(|value| EnumValue { number: value.number, names: value.names });
    Box::new(Enumeration { names: stored.names, values: values.collect(), reserved: Vec::new() })
}
