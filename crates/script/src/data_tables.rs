//! The designers' tables that a script declares. The fields of a message are their columns.

use std::cmp::Ordering;

use linkstead::data::private::{Column, Kind};
use linkstead::data::{Data, Schema};
use prost_reflect::{FieldDescriptor, Kind as FieldKind, MessageDescriptor};
use rquickjs::{BigInt, Ctx, IntoJs, Object, Value};
use serde_json::Value as Cell;

use crate::declarations::{Declarations, leak};
use crate::fault::{Result, misuse};
use crate::manifest::DataTable;
use crate::program::Program;
use crate::values::{Arguments, array, elements, integer, text};

pub(crate) struct DataType {
    name: &'static str,
    message: MessageDescriptor,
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

impl DataType {
    pub fn new(table: &'static DataTable, program: &Program) -> Result<Self, String> {
        let message = program
            .messages
            .get_message_by_name(&table.message)
            .ok_or("give it a message of a .proto file")?;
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
        Ok(Self { name: &table.name, message, columns: columns.leak(), keys: keys.leak() })
    }

    fn key_field(&self, part: usize) -> Option<FieldDescriptor> {
        self.message.fields().nth(*self.keys.get(part)?)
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
        let differing = self.keys.iter().zip(wanted).map(|(at, key)| part(at).cmp(key)).find(|it| it.is_ne());
        differing.unwrap_or(Ordering::Equal)
    }

    fn row<'js>(&self, ctx: &Ctx<'js>, row: &[Cell]) -> Result<Value<'js>> {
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
}

pub(crate) fn add_to(declarations: &Declarations, schema: Schema) -> Schema {
    declarations
        .data
        .iter()
        .fold(schema, |schema, it| schema.raw_table(it.name, it.columns, it.keys[0], &it.keys[1..]))
}

/// Lists the tables and their columns, for a comparison of two versions.
pub(crate) fn items(program: &Program) -> Vec<(String, String)> {
    let mut items = Vec::new();
    for table in &program.manifest.data {
        items.push((format!("data table {}", table.name), format!("{:?}", table.key)));
        for field in
            program.messages.get_message_by_name(&table.message).iter().flat_map(MessageDescriptor::fields)
        {
            let name = field.json_name().to_owned();
            let values: Vec<_> = field
                .kind()
                .as_enum()
                .iter()
                .flat_map(|it| it.values())
                .map(|it| it.name().to_owned())
                .collect();
            let form = (
                field.field_descriptor_proto(),
                values,
                table.client.contains(&name),
                table.references.get(&name),
            );
            items.push((format!("column {}.{}", table.name, field.name()), format!("{form:?}")));
        }
    }
    items
}

/// Serves `row` and `rows`.
pub(crate) fn call<'js>(
    declarations: &Declarations,
    data: &Data,
    name: &str,
    arguments: &Arguments<'_, 'js>,
) -> Result<Value<'js>> {
    let table = arguments.text(0)?;
    let found = declarations.data.iter().find(|it| it.name == table).zip(data.raw_rows(&table));
    let (kind, rows) =
        found.ok_or_else(|| misuse(format_args!("this provider has no data table {table}; restart it")))?;

    let key = kind.read_key(&arguments.at(1)).map_err(|fault| fault.within("the key"))?;
    let rows = &rows[rows.partition_point(|row| kind.compare(row, &key).is_lt())..];
    let rows = &rows[..rows.partition_point(|row| kind.compare(row, &key).is_eq())];

    match name {
        "rows" => array(arguments.ctx, rows.iter().map(|row| kind.row(arguments.ctx, row))),
        _ if key.len() < kind.keys.len() => Err(misuse("`get` needs the whole key; use `rows`")),
        _ => arguments.result(rows.first().map(|row| kind.row(arguments.ctx, row)).transpose()?),
    }
}

fn column(field: &FieldDescriptor, table: &'static DataTable) -> Result<Column, String> {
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
        FieldKind::Enum(values) => Kind::Choice(leak(
            values.values().map(|it| (&*it.name().to_owned().leak(), Some(it.number().into()))),
        )),
        FieldKind::Bytes | FieldKind::Message(_) => {
            return Err(format!(
                "{} cannot be a column; use a number, a bool, a string or an enum",
                field.name()
            ));
        }
    };

    Ok(Column {
        name: field.name().to_owned().leak(),
        aliases: &[],
        kind: match () {
            () if field.is_list() => Kind::List(&leak([kind])[0]),
            () if field.supports_presence() => Kind::Optional(&leak([kind])[0]),
            () => kind,
        },
        is_client: table.client.iter().any(|name| name == field.json_name()),
        references: table.references.get(field.json_name()).map(String::as_str),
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
