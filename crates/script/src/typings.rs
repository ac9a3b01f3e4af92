//! Writes the TypeScript of messages: an interface for each, and for a game's also the value that names it.

use std::collections::BTreeSet;
use std::fmt::Write;

use prost_reflect::{DescriptorPool, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor};

const HEADER: &str =
    "// `linkstead-server` writes this file from the .proto files. Change those, not this.\n";

/// Returns `messages.ts`.
pub(crate) fn of_game(messages: &DescriptorPool) -> Result<String, String> {
    let mut out = format!("{HEADER}\nimport type {{ MessageType }} from \"linkstead\";\n");
    let mut names = BTreeSet::from(["MessageType", "Map", "Uint8Array"].map(str::to_owned));
    let mut claim = |name: String| match names.replace(name.clone()) {
        Some(_) => Err(format!("the name {name} is in use; rename this message or enum")),
        None => Ok(name),
    };

    for values in messages.all_enums() {
        let members: Vec<_> = values.values().map(|it| format!("{} = {}", it.name(), it.number())).collect();
        let name = claim(local_name(values.full_name(), values.package_name()))?;
        let _ = writeln!(out, "\nexport enum {name} {{ {} }}", members.join(", "));
    }
    for message in messages.all_messages().filter(|it| !it.is_map_entry()) {
        let name = claim(name_of(&message))?;
        out += &interface(&message, true);
        let _ = writeln!(
            out,
            "export const {name}: MessageType<{name}> = {{ name: {:?} }};",
            message.full_name()
        );
    }
    Ok(out)
}

/// Returns the interfaces of these messages, and of those in them. Enums are numbers.
pub(crate) fn interfaces(mut pending: Vec<MessageDescriptor>) -> String {
    let mut seen = BTreeSet::new();
    let mut out = String::new();
    while let Some(message) = pending.pop() {
        if seen.insert(message.full_name().to_owned()) {
            pending.extend(message.fields().filter_map(|field| field.kind().as_message().cloned()));
            out += &if message.is_map_entry() { String::new() } else { interface(&message, false) };
        }
    }
    out
}

fn interface(message: &MessageDescriptor, has_enums: bool) -> String {
    let file = message.parent_file();
    let mut out =
        format!("\n{}export interface {} {{\n", comment(&file, message.path(), ""), name_of(message));
    for field in message.fields() {
        let mark = if field.supports_presence() { "?" } else { "" };
        let _ = writeln!(
            out,
            "{}  {}{mark}: {};",
            comment(&file, field.path(), "  "),
            field.json_name(),
            type_of(&field, has_enums)
        );
    }
    out + "}\n"
}

fn type_of(field: &FieldDescriptor, has_enums: bool) -> String {
    let one = match field.kind() {
        Kind::Message(entry) if field.is_map() => {
            let [key, value] = [entry.map_entry_key_field(), entry.map_entry_value_field()]
                .map(|it| type_of(&it, has_enums));
            return format!("Map<{key}, {value}>");
        }
        Kind::Message(message) => name_of(&message),
        Kind::Enum(values) if has_enums => local_name(values.full_name(), values.package_name()),
        Kind::Int64 | Kind::Uint64 | Kind::Sint64 | Kind::Fixed64 | Kind::Sfixed64 => "bigint".to_owned(),
        Kind::Bool => "boolean".to_owned(),
        Kind::String => "string".to_owned(),
        Kind::Bytes => "Uint8Array".to_owned(),
        _ => "number".to_owned(),
    };
    if field.is_list() { one + "[]" } else { one }
}

fn name_of(message: &MessageDescriptor) -> String {
    local_name(message.full_name(), message.package_name())
}

fn local_name(full_name: &str, package: &str) -> String {
    full_name[package.len()..].trim_start_matches('.').replace('.', "_")
}

fn comment(file: &FileDescriptor, path: &[i32], indent: &str) -> String {
    let mut locations = file.file_descriptor_proto().source_code_info.iter().flat_map(|info| &info.location);
    let text = locations.find(|it| it.path == path).map_or("", |it| it.leading_comments());
    let text = text.split_whitespace().collect::<Vec<_>>().join(" ").replace("*/", "*\\/");
    if text.is_empty() { text } else { format!("{indent}/** {text} */\n") }
}
