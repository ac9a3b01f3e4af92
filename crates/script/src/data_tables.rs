//! The designers' tables that a script declares. The fields of a message are their columns.

use std::cmp::Ordering;

use linkstead::data::private::{Column, Kind};
use linkstead::data::{Data, Schema};
use linkstead::raw::intern;
use linkstead_kit::counters::Counters;
use prost_reflect::{DescriptorPool, FieldDescriptor, Kind as FieldKind, MessageDescriptor};
use rquickjs::{BigInt, Ctx, IntoJs, Object, Value};
use serde_json::Value as Cell;

use crate::fault::{Result, misuse};
use crate::host_calls::DataCall;
use crate::manifest::DataTable;
use crate::program::Program;
use crate::row_checks::RowChecks;
use crate::values::{array, elements, integer, js, text};

/// A table as one version of the code declares it.
pub(crate) struct DataType {
    message: MessageDescriptor,
    shape: Shape,
}

/// The framework's descriptions are `'static`, so all versions with the same declaration share one.
#[derive(Clone, Copy)]
struct Shape {
    name: &'static str,
    columns: &'static [Column],
    /// The positions of the key's columns; at least one.
    keys: &'static [usize],
}

/// A part of a key, in the order of the stored rows.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Key<'a> {
    Integer(i128),
    Text(std::borrow::Cow<'a, str>),
}

impl Shape {
    fn new(table: &DataTable, message: &MessageDescriptor) -> Result<Self, String> {
        let position = |name: &String| {
            let found = message.fields().position(|field| field.json_name() == name);
            found.ok_or_else(|| format!("{} has no field {name}", message.name()))
        };
        table.client.iter().chain(table.references.keys()).try_for_each(|name| position(name).map(drop))?;

        let keys = table.key.iter().map(position).collect::<Result<Vec<_>, _>>()?;
        let columns = message.fields().map(|field| column(&field, table)).collect::<Result<Vec<_>, _>>()?;
        if keys.is_empty() {
            return Err("name its key".to_owned());
        }
        Ok(Self {
            name: intern::text(&table.name),
            columns: intern::slice(columns),
            keys: intern::slice(keys),
        })
    }
}

impl DataType {
    pub fn new(table: &DataTable, messages: &DescriptorPool) -> Result<Self, String> {
        let message =
            messages.get_message_by_name(&table.message).ok_or("give it a message of a .proto file")?;
        Ok(Self { shape: Shape::new(table, &message)?, message })
    }

    fn key_field(&self, part: usize) -> Option<FieldDescriptor> {
        self.message.fields().nth(*self.shape.keys.get(part)?)
    }

    fn read_key(&self, parts: &Value<'_>) -> Result<Vec<Key<'static>>> {
        let read = |(index, part): (usize, Result<Value<'_>>)| {
            let field = self.key_field(index).ok_or_else(|| misuse("the key has too many parts"))?;
            Ok(match field.kind() {
                FieldKind::String => Key::Text(text(&part?)?.into()),
                FieldKind::Enum(values) => Key::Text(
                    values
                        .get_value(integer(&part?)?)
                        .map(|it| it.name().to_owned())
                        .unwrap_or_default()
                        .into(),
                ),
                _ => Key::Integer(integer(&part?)?),
            })
        };
        elements(parts)?.enumerate().map(read).collect()
    }

    fn compare(&self, row: &[Cell], wanted: &[Key<'_>]) -> Ordering {
        let part = |at: &usize| match &row[*at] {
            Cell::Number(number) => Key::Integer(number.as_i128().unwrap_or_default()),
            cell => Key::Text(cell.as_str().unwrap_or_default().into()),
        };
        let differing =
            self.shape.keys.iter().zip(wanted).map(|(at, key)| part(at).cmp(key)).find(|it| it.is_ne());
        differing.unwrap_or(Ordering::Equal)
    }

    pub fn row<'js>(&self, ctx: &Ctx<'js>, row: &[Cell]) -> Result<Value<'js>> {
        let object = Object::new(ctx.clone())?;
        for (field, cell) in self.message.fields().zip(row) {
            if field.is_list() {
                let items = cell.as_array().into_iter().flatten();
                object.set(field.json_name(), array(ctx, items.map(|item| value(ctx, &field, item)))?)?;
            } else if !cell.is_null() {
                object.set(field.json_name(), value(ctx, &field, cell)?)?;
            }
        }
        Ok(object.into_value())
    }

    fn to_json(&self, rows: &[Vec<Cell>]) -> Cell {
        let fields: Vec<_> = self.message.fields().collect();
        let row_json = |row: &Vec<Cell>| {
            let cells = fields.iter().zip(row).filter(|(field, cell)| field.is_list() || !cell.is_null());
            cells.map(|(field, cell)| (field.json_name(), column_json(field, cell))).collect::<Cell>()
        };

        serde_json::json!({
            "key": self.shape.keys.iter().map(|at| fields[*at].json_name()).collect::<Cell>(),
            "bigints": fields.iter().filter(|it| is_bigint(it)).map(FieldDescriptor::json_name).collect::<Cell>(),
            "rows": rows.iter().map(row_json).collect::<Cell>(),
        })
    }
}

pub(crate) fn schema(program: &Program) -> Schema {
    let checks = RowChecks::of(program);
    let counters = intern::slice(program.manifest.counters.iter().map(|name| intern::text(name)));
    let base = if counters.is_empty() { Schema::new() } else { Counters::schema_with_names(counters) };

    let mut schema = base.raw_rules(move |table, data| checks.run(table, data));
    for DataType { shape, .. } in &*program.data {
        schema = schema.raw_table(shape.name, shape.columns, shape.keys[0], &shape.keys[1..]);
    }
    schema
}

/// Returns a table's rows, and that of the `kinds` with which they were read.
pub(crate) fn find<'a>(
    mut kinds: impl Iterator<Item = &'a DataType>,
    data: &'a Data,
    table: &str,
) -> Option<(&'a DataType, &'a [Vec<Cell>])> {
    let columns = data.raw_columns(table)?;
    let kind = kinds.find(|kind| kind.shape.name == table && std::ptr::eq(kind.shape.columns, columns))?;
    Some((kind, data.raw_rows(table)?))
}

/// Returns the tables of a version for the worker of a room.
pub(crate) fn to_json(program: &Program, data: &Data) -> Cell {
    let folder = program.process.as_ref().map_or(program, |process| &process.folder);
    let found = program
        .data
        .iter()
        .filter_map(|it| find(program.data.iter().chain(&*folder.data), data, it.shape.name));
    found.map(|(kind, rows)| (kind.shape.name, kind.to_json(rows))).collect()
}

/// The rows have the columns of their version's code, or else those of the `folder`.
pub(crate) fn call<'js>(
    ctx: &Ctx<'js>,
    folder: &Program,
    data: &Data,
    call: DataCall<'js>,
) -> Result<Value<'js>> {
    let code = data.code::<Program>();
    call_among(ctx, code.iter().flat_map(|it| &*it.data).chain(&*folder.data), data, call)
}

pub(crate) fn call_among<'a, 'js>(
    ctx: &Ctx<'js>,
    kinds: impl Iterator<Item = &'a DataType>,
    data: &'a Data,
    call: DataCall<'js>,
) -> Result<Value<'js>> {
    let is_list = matches!(call, DataCall::Rows { .. });
    let (DataCall::Row { table, key } | DataCall::Rows { table, first: key }) = call;
    let (kind, rows) = find(kinds, data, &table)
        .ok_or_else(|| misuse(format_args!("the published version has no data table {table}")))?;

    let key = kind.read_key(&key).map_err(|fault| fault.within("the key"))?;
    let rows = &rows[rows.partition_point(|row| kind.compare(row, &key).is_lt())..];
    let rows = &rows[..rows.partition_point(|row| kind.compare(row, &key).is_eq())];

    if is_list {
        return array(ctx, rows.iter().map(|row| kind.row(ctx, row)));
    }
    if key.len() < kind.shape.keys.len() {
        return Err(misuse("`get` needs the whole key; use `rows`"));
    }
    js(ctx, rows.first().map(|row| kind.row(ctx, row)).transpose()?)
}

fn column(field: &FieldDescriptor, table: &DataTable) -> Result<Column, String> {
    let kind = match field.kind() {
        FieldKind::Int32 | FieldKind::Sint32 | FieldKind::Sfixed32 => {
            Kind::Integer { min: i32::MIN.into(), max: i32::MAX as u64 }
        }
        FieldKind::Int64 | FieldKind::Sint64 | FieldKind::Sfixed64 => {
            Kind::Integer { min: i64::MIN, max: i64::MAX as u64 }
        }
        FieldKind::Uint32 | FieldKind::Fixed32 => Kind::Integer { min: 0, max: u32::MAX.into() },
        FieldKind::Uint64 | FieldKind::Fixed64 => Kind::Integer { min: 0, max: u64::MAX },
        FieldKind::Float => Kind::Float { max: f32::MAX.into() },
        FieldKind::Double => Kind::Float { max: f64::MAX },
        FieldKind::Bool => Kind::Bool,
        FieldKind::String => Kind::Text,
        FieldKind::Enum(values) => Kind::Choice(intern::slice(
            values.values().map(|value| (intern::text(value.name()), Some(value.number().into()))),
        )),
        FieldKind::Bytes | FieldKind::Message(_) => {
            return Err(format!(
                "{} cannot be a column; use a number, a bool, a string or an enum",
                field.name()
            ));
        }
    };

    Ok(Column {
        name: intern::text(field.name()),
        aliases: &[],
        kind: match () {
            () if field.is_list() => Kind::List(intern::value(kind)),
            () if field.supports_presence() => Kind::Optional(intern::value(kind)),
            () => kind,
        },
        is_client: table.client.iter().any(|name| name == field.json_name()),
        references: table.references.get(field.json_name()).map(|name| intern::text(name)),
    })
}

fn value<'js>(ctx: &Ctx<'js>, field: &FieldDescriptor, cell: &Cell) -> Result<Value<'js>> {
    Ok(match field.kind() {
        FieldKind::Int64 | FieldKind::Sint64 | FieldKind::Sfixed64 => {
            BigInt::from_i64(ctx.clone(), cell.as_i64().unwrap_or_default())?.into_value()
        }
        FieldKind::Uint64 | FieldKind::Fixed64 => {
            BigInt::from_u64(ctx.clone(), cell.as_u64().unwrap_or_default())?.into_value()
        }
        FieldKind::Bool => cell.as_bool().into_js(ctx)?,
        FieldKind::String => cell.as_str().into_js(ctx)?,
        FieldKind::Enum(values) => cell
            .as_str()
            .and_then(|name| values.get_value_by_name(name))
            .map(|it| it.number())
            .into_js(ctx)?,
        _ => cell.as_f64().into_js(ctx)?,
    })
}

fn column_json(field: &FieldDescriptor, cell: &Cell) -> Cell {
    let item_json = |item: &Cell| match field.kind() {
        FieldKind::Enum(values) => {
            item.as_str().and_then(|name| values.get_value_by_name(name)).map(|it| it.number()).into()
        }
        // A number of JavaScript cannot hold it.
        _ if is_bigint(field) => item.to_string().into(),
        _ => item.clone(),
    };
    if field.is_list() {
        cell.as_array().into_iter().flatten().map(item_json).collect()
    } else {
        item_json(cell)
    }
}

fn is_bigint(field: &FieldDescriptor) -> bool {
    use FieldKind::{Fixed64, Int64, Sfixed64, Sint64, Uint64};
    matches!(field.kind(), Int64 | Sint64 | Sfixed64 | Uint64 | Fixed64)
}
