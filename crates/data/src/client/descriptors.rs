//! Describes the messages of the module `GameData` like a compiled `.proto` file, for the generators of client types.

use prost::Message;
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{
    DescriptorProto, FieldDescriptorProto, FieldOptions, FileDescriptorProto, FileDescriptorSet,
};

use super::{COUNT_TAG, ITEM_TAG, client_columns, client_tables, tag};
use crate::field::Kind;
use crate::row::Column;
use crate::schema::Schema;

const PACKAGE: &str = "linkstead.data";

/// Returns an encoded `FileDescriptorSet` with `Version`, `Fetch`, `Page` and one message per table with client columns.
pub fn descriptors(schema: &Schema) -> Vec<u8> {
    let message =
        |name: &str, field| DescriptorProto { name: Some(name.to_owned()), field, ..Default::default() };
    let hash_and = |name| vec![field("hash", 1, Type::String), field(name, 2, Type::Uint32)];
    let mut messages = vec![message("Version", hash_and("pages")), message("Fetch", hash_and("page"))];
    let mut tables = Vec::new();
    for spec in client_tables(schema) {
        let name = camel_case(&format!("_{}_row", spec.name));
        let mut fields = Vec::new();
        for (_, it) in client_columns(spec) {
            let mut described = column(it);
            if let Kind::Counted { item, count } = it.kind.element() {
                let name = camel_case(&format!("_{}_{}_count", spec.name, it.name));
                let parts =
                    vec![field("item", ITEM_TAG, type_of(item)), field("count", COUNT_TAG, type_of(count))];
                messages.push(message(&name, parts));
                described.type_name = Some(format!(".{PACKAGE}.{name}"));
            }
            fields.push(described);
        }
        messages.push(message(&name, fields));
        tables.push(FieldDescriptorProto {
            label: Some(Label::Repeated.into()),
            type_name: Some(format!(".{PACKAGE}.{name}")),
            ..field(spec.name, tag(spec.name), Type::Message)
        });
    }
    messages.push(message("Page", tables));
    let file = FileDescriptorProto {
        package: Some(PACKAGE.to_owned()),
        syntax: Some("proto3".to_owned()),
        message_type: messages,
        ..Default::default()
    };
    FileDescriptorSet { file: vec![file] }.encode_to_vec()
}

fn type_of(kind: &Kind) -> Type {
    match kind.element() {
        Kind::Integer { min: 0, max: u64::MAX } => Type::Uint64,
        Kind::Integer { min: 0, .. } => Type::Uint32,
        Kind::Integer { min: i64::MIN, .. } => Type::Int64,
        Kind::Integer { .. } => Type::Int32,
        Kind::Float { .. } | Kind::Time | Kind::Duration => Type::Double,
        Kind::Bool => Type::Bool,
        Kind::Counted { .. } => Type::Message,
        _ => Type::String,
    }
}

fn column(Column { name, kind, .. }: &Column) -> FieldDescriptorProto {
    FieldDescriptorProto {
        label: matches!(kind, Kind::List(_)).then_some(Label::Repeated.into()),
        proto3_optional: Some(matches!(kind, Kind::Optional(_))),
        options: Some(FieldOptions { packed: Some(false), ..Default::default() }),
        ..field(name, tag(name), type_of(kind))
    }
}

fn field(name: &str, tag: u32, kind: Type) -> FieldDescriptorProto {
    FieldDescriptorProto {
        name: Some(name.to_owned()),
        json_name: Some(camel_case(name)),
        number: Some(tag as i32),
        r#type: Some(kind.into()),
        ..Default::default()
    }
}

/// Capitalises the letter after each underscore.
fn camel_case(name: &str) -> String {
    let pairs =
        std::iter::once(' ').chain(name.chars()).zip(name.chars()).filter(|(_, letter)| *letter != '_');
    pairs.map(|(before, letter)| if before == '_' { letter.to_ascii_uppercase() } else { letter }).collect()
}
