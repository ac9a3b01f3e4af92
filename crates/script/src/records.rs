//! The tables of a script: their schemas, and the calls that read and write them.

use std::collections::BTreeMap;
use std::sync::Arc;

use linkstead::crates::tables::privacy::Rules;
use linkstead::crates::tables::raw::INTERNAL_ID_MIN;
use linkstead::crates::tables::schema::Scalar;
use linkstead::raw::{RawField, RawPage, RawQuery, RawRow, RawSchema, RawTable};
use linkstead::transactions::{DbTx, Durability, TableId};
use prost_reflect::{DescriptorPool, MessageDescriptor};
use rquickjs::{Ctx, Object, Value};

use crate::codec::Codec;
use crate::fault::{Result, misuse};
use crate::host_calls::RecordCall;
use crate::keys::KeyType;
use crate::manifest::{self, KeyPart};
use crate::provider::Version;
use crate::record_shape::{add_former_names, graph, optional_fields, scalar};
use crate::values::{array, boolean, integer, js, object, optional, options, text};

const PARTS_MAX: usize = 4;
pub(crate) const PAGE_ROWS: usize = 100;

/// A table as one version of the code declares it.
pub(crate) struct TableType {
    pub schema: RawSchema,
    pub key: KeyType,
    codec: Codec,
    /// The position and the fields of each index, and whether it is unique.
    indexes: BTreeMap<String, (usize, KeyType, bool)>,
}

/// A table that a provider has opened for one version of the code.
#[derive(Clone)]
pub(crate) struct Table {
    pub raw: RawTable,
    pub kind: Arc<TableType>,
}

impl TableType {
    pub fn new(table: &manifest::Table, messages: &DescriptorPool) -> Result<Self, String> {
        let codec = Codec::find(messages, &table.message)?;
        let Some(message) = &codec.0 else { return Err("give it a message of its own".to_owned()) };
        if table.id >= INTERNAL_ID_MIN {
            return Err(format!("use an ID below {INTERNAL_ID_MIN}"));
        }
        if !(1..=PARTS_MAX).contains(&table.key.len()) {
            return Err(format!("a key has 1 to {PARTS_MAX} parts"));
        }
        if !is_name(&table.name) || !table.indexes.keys().all(|name| is_name(name)) {
            return Err("name it and its indexes with ASCII letters, digits and `_`".to_owned());
        }

        let key = KeyType(table.key.clone());
        let (graph, messages) = graph(vec![message.clone()]);
        let mut schema = RawSchema::new(&table.name, TableId(table.id), key.shape(), graph);
        schema.optional = Some(optional_fields(&messages));
        add_former_names(&mut schema.graph, &table.was);
        schema.history = table.history;
        schema.rules =
            Rules { has_account_key: table.has_account_key(), erasure: table.erasure, export: table.export };
        schema.durability = match table.durability {
            manifest::Durability::Grouped => Durability::Grouped,
            manifest::Durability::Sync => Durability::Sync,
        };

        let mut indexes = BTreeMap::new();
        for (position, (name, index)) in table.indexes.iter().enumerate() {
            let within = |why| format!("index {name}: {why}");
            let (fields, parts) = index_fields(message, index).map_err(within)?;
            schema.add_index(name, index.unique, fields).map_err(within)?;
            indexes.insert(name.clone(), (position, KeyType(parts), index.unique));
        }
        Ok(Self { schema, key, codec, indexes })
    }

    fn index(&self, name: &str) -> Result<&(usize, KeyType, bool)> {
        self.indexes
            .get(name)
            .ok_or_else(|| misuse(format_args!("table {} has no index {name}", self.schema.name)))
    }

    pub fn query(&self, index: &str, range: &Value<'_>) -> Result<RawQuery> {
        let (position, fields, _) = self.index(index)?;
        let range = options(range, &["equal", "from", "to", "reverse", "after", "count"])?;
        let value = |name| optional(range, name, |it| fields.encode_prefix(it));
        let equal = value("equal")?;

        let mut query = RawQuery::default();
        query.index = *position;
        query.from = value("from")?.or_else(|| equal.clone());
        query.to = value("to")?.or(equal);
        query.is_reversed = optional(range, "reverse", boolean)?.unwrap_or(false);
        query.after = optional(range, "after", text)?.unwrap_or_default();
        query.count = optional(range, "count", integer)?.unwrap_or(PAGE_ROWS);
        Ok(query)
    }
}

pub(crate) fn call<'js>(
    ctx: &Ctx<'js>,
    version: &Version,
    tx: &mut DbTx,
    call: RecordCall<'js>,
) -> Result<Value<'js>> {
    let open = |table: &str, key: &Value<'js>| -> Result<_> {
        let Table { raw, kind } = version.table(table)?;
        Ok((raw, &kind.codec, kind.key.encode(key)?))
    };

    match call {
        RecordCall::Get { table, key } => {
            let (raw, codec, key) = open(&table, &key)?;
            js(ctx, raw.get(tx, &key)?.map(|it| codec.decode(ctx, it.record())).transpose()?)
        }
        RecordCall::Has { table, key } => {
            let (raw, _, key) = open(&table, &key)?;
            js(ctx, raw.get(tx, &key)?.is_some())
        }
        RecordCall::Edit { table, key } => {
            let (raw, codec, key) = open(&table, &key)?;
            codec.decode(ctx, raw.get_to_write(tx, &key)?.as_ref().map_or(&[], RawRow::record))
        }
        RecordCall::Put { table, key, record } => {
            let (raw, codec, key) = open(&table, &key)?;
            object(&record)?;
            js(ctx, raw.put(tx, &key, codec.encode_stored(&record)?)?)
        }
        RecordCall::Remove { table, key } => {
            let (raw, _, key) = open(&table, &key)?;
            js(ctx, raw.remove(tx, &key)?)
        }
        RecordCall::IsStored { table, key, record } => {
            let (raw, codec, key) = open(&table, &key)?;
            let record = codec.encode_stored(&record)?;
            js(ctx, raw.get(tx, &key)?.is_some_and(|it| it.record() == record))
        }
        RecordCall::Find { table, index, value } => version.table(&table)?.find(tx, &index, &value),
        RecordCall::Query { table, index, range } => {
            let table = version.table(&table)?;
            let query = table.kind.query(&index, &range)?;
            if !tx.is_watched() {
                return Err(misuse("`query` works only in a view or an action; a handler can use `find`"));
            }
            table.page(ctx, &table.raw.live_page(tx, &query)?)
        }
    }
}

impl Table {
    fn find<'js>(&self, tx: &mut DbTx, index: &str, value: &Value<'js>) -> Result<Value<'js>> {
        let (position, fields, true) = self.kind.index(index)? else {
            return Err(misuse("`find` needs a unique index; use `query`"));
        };
        let found = self.raw.find(tx, *position, &fields.encode(value)?)?;
        js(value.ctx(), found.map(|row| self.row(value.ctx(), &row)).transpose()?)
    }

    pub fn page<'js>(&self, ctx: &Ctx<'js>, (rows, next): &RawPage) -> Result<Value<'js>> {
        let page = Object::new(ctx.clone())?;
        page.set("rows", self.rows(ctx, rows)?)?;
        page.set("next", next.as_deref())?;
        Ok(page.into_value())
    }

    pub fn rows<'js>(&self, ctx: &Ctx<'js>, rows: &[RawRow]) -> Result<Value<'js>> {
        array(ctx, rows.iter().map(|row| self.row(ctx, row)))
    }

    fn row<'js>(&self, ctx: &Ctx<'js>, row: &RawRow) -> Result<Value<'js>> {
        let object = Object::new(ctx.clone())?;
        object.set("key", self.kind.key.decode(ctx, row.key())?)?;
        object.set("value", self.kind.codec.decode(ctx, row.record())?)?;
        Ok(object.into_value())
    }
}

pub(crate) fn is_name(name: &str) -> bool {
    let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
    is_plain && name.len() <= 64 && name.starts_with(|first: char| first.is_ascii_alphabetic())
}

fn index_fields(
    message: &MessageDescriptor,
    index: &manifest::Index,
) -> Result<(Vec<RawField>, Vec<KeyPart>), String> {
    if !(1..=PARTS_MAX).contains(&index.fields.len()) {
        return Err(format!("list 1 to {PARTS_MAX} fields"));
    }

    let describe = |name: &String| {
        let field = message
            .get_field_by_json_name(name)
            .ok_or_else(|| format!("{} has no field {name}", message.name()))?;
        let scalar = scalar(&field).filter(|_| !field.is_list());
        let unfit = || format!("{name} is no single integer, enum, bool or string");
        let (scalar, part) = scalar.and_then(|it| Some((it, key_part(it)?))).ok_or_else(unfit)?;

        let mut raw = RawField::new(field.name(), field.number(), scalar);
        raw.is_optional = field.supports_presence();
        raw.is_lowercase = index.lowercase && scalar == Scalar::String;
        Ok((raw, part))
    };
    index.fields.iter().map(describe).collect()
}

fn key_part(scalar: Scalar) -> Option<KeyPart> {
    Some(match scalar {
        Scalar::Int32 | Scalar::Sint32 | Scalar::Sfixed32 => KeyPart::Int32,
        Scalar::Int64 | Scalar::Sint64 | Scalar::Sfixed64 => KeyPart::Int64,
        Scalar::Uint32 | Scalar::Fixed32 => KeyPart::Uint32,
        Scalar::Uint64 | Scalar::Fixed64 => KeyPart::Uint64,
        Scalar::Bool => KeyPart::Bool,
        Scalar::String => KeyPart::String,
        Scalar::Float | Scalar::Double | Scalar::Bytes => return None,
    })
}
