//! Writes the TypeScript of messages: an interface for each, and for a game's also the value that names it.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use linkstead::private::js_names::{is_reserved, property};
use prost_reflect::{DescriptorPool, FieldDescriptor, FileDescriptor, Kind, MessageDescriptor};

const HEAD: &str = "\
// `linkstead` writes this file from the .proto files. Change those, not this.

import type * as $ from \"linkstead\";
";

/// Returns `messages.ts`.
pub(crate) fn of_game(pool: &DescriptorPool) -> String {
    let mut writer = Writer { names: names(pool), has_enums: true, ..Writer::default() };
    let mut out = HEAD.to_owned();

    for values in pool.all_enums() {
        let members: Vec<_> = values.values().map(|it| format!("{} = {}", it.name(), it.number())).collect();
        let name = writer.name(values.full_name(), values.package_name());
        let _ =
            write!(out, "\nexport enum {name} {{ {} }}\n{}", members.join(", "), alias(&name, values.name()));
    }
    for message in pool.all_messages().filter(|it| !it.is_map_entry()) {
        let name = writer.name(message.full_name(), message.package_name());
        out += &writer.interface(&message);
        let _ = writeln!(
            out,
            "export const {name}: $.MessageType<{name}> = {{ name: {:?} }};",
            message.full_name()
        );
        out += &alias(&name, message.name());
    }
    out
}

/// Returns the interfaces of these messages, and of those in them. Enums are numbers.
pub(crate) fn interfaces(mut pending: Vec<MessageDescriptor>) -> String {
    let mut writer = Writer::default();
    let mut seen = BTreeSet::new();
    let mut out = String::new();
    while let Some(message) = pending.pop() {
        if seen.insert(message.full_name().to_owned()) {
            pending.extend(message.fields().filter_map(|field| field.kind().as_message().cloned()));
            out += &if message.is_map_entry() { String::new() } else { writer.interface(&message) };
        }
    }
    out
}

/// A type's claim to a short name that others have too. The lowest wins, unless there are two.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// Only a file in a folder leads to it. Earlier releases skipped those, and their projects keep their names.
    is_in_folder: bool,
    is_of_protobuf: bool,
}

/// Names each message and enum, by its full name: `Item`, or `shop_Item` if that name is shared.
fn names(pool: &DescriptorPool) -> BTreeMap<String, String> {
    let top_level = top_level_files(pool);
    let enums = pool.all_enums().map(|it| (it.full_name().to_owned(), it.parent_file()));
    let messages = pool.all_messages().filter(|it| !it.is_map_entry());

    let mut claims = BTreeMap::<_, Vec<_>>::new();
    for (full_name, file) in enums.chain(messages.map(|it| (it.full_name().to_owned(), it.parent_file()))) {
        let package = file.package_name();
        let rank = Rank {
            is_in_folder: !top_level.contains(file.name()),
            is_of_protobuf: package == "google.protobuf",
        };
        claims.entry(local_name(&full_name, package)).or_default().push((rank, full_name));
    }

    let mut taken: BTreeSet<_> = claims.keys().cloned().collect();
    let mut names = BTreeMap::new();
    for (short, claims) in claims {
        for (rank, full_name) in &claims {
            let has_won = claims.iter().filter(|(other, _)| other <= rank).count() == 1;
            let mut name = if has_won { short.clone() } else { full_name.replace('.', "_") };
            if !has_won || is_reserved(&name) {
                while !taken.insert(name.clone()) {
                    name.push('_');
                }
            }
            names.insert(full_name.clone(), name);
        }
    }
    names
}

/// Returns the files that are directly in `proto/`, and all that they import.
fn top_level_files(pool: &DescriptorPool) -> BTreeSet<String> {
    let mut pending: Vec<_> = pool.files().filter(|file| !file.name().contains('/')).collect();
    let mut names = BTreeSet::new();
    while let Some(file) = pending.pop() {
        if names.insert(file.name().to_owned()) {
            pending.extend(file.dependencies());
        }
    }
    names
}

/// Exports a type such as `class_` under its own name too.
fn alias(name: &str, own: &str) -> String {
    let is_escaped = is_reserved(own) && name.strip_suffix('_') == Some(own);
    if is_escaped { format!("export {{ {name} as {own} }};\n") } else { String::new() }
}

fn local_name(full_name: &str, package: &str) -> String {
    full_name[package.len()..].trim_start_matches('.').replace('.', "_")
}

#[derive(Default)]
struct Writer {
    /// By full name. Any other type has its short name.
    names: BTreeMap<String, String>,
    has_enums: bool,
    /// By the file, and the path in its descriptor.
    comments: BTreeMap<String, BTreeMap<Vec<i32>, String>>,
}

impl Writer {
    fn name(&self, full_name: &str, package: &str) -> String {
        self.names.get(full_name).cloned().unwrap_or_else(|| local_name(full_name, package))
    }

    fn interface(&mut self, message: &MessageDescriptor) -> String {
        let file = message.parent_file();
        let name = self.name(message.full_name(), message.package_name());
        let mut out = format!("\n{}export interface {name} {{\n", self.comment(&file, message.path(), ""));

        for field in message.fields() {
            let comment = self.comment(&file, field.path(), "  ");
            let mark = if field.supports_presence() { "?" } else { "" };
            let _ =
                writeln!(out, "{comment}  {}{mark}: {};", property(field.json_name()), self.type_of(&field));
        }
        out + "}\n"
    }

    fn type_of(&self, field: &FieldDescriptor) -> String {
        let one = match field.kind() {
            Kind::Message(entry) if field.is_map() => {
                let [key, value] =
                    [entry.map_entry_key_field(), entry.map_entry_value_field()].map(|it| self.type_of(&it));
                return format!("{}<{key}, {value}>", self.global("Map"));
            }
            Kind::Message(message) => self.name(message.full_name(), message.package_name()),
            Kind::Enum(values) if self.has_enums => self.name(values.full_name(), values.package_name()),
            Kind::Int64 | Kind::Uint64 | Kind::Sint64 | Kind::Fixed64 | Kind::Sfixed64 => "bigint".to_owned(),
            Kind::Bool => "boolean".to_owned(),
            Kind::String => "string".to_owned(),
            Kind::Bytes => self.global("Uint8Array"),
            _ => "number".to_owned(),
        };
        if field.is_list() { one + "[]" } else { one }
    }

    /// Returns the name of a global type, which a message may hide.
    fn global(&self, name: &str) -> String {
        let is_hidden = self.names.values().any(|own| own == name);
        if is_hidden { format!("globalThis.{name}") } else { name.to_owned() }
    }

    fn comment(&mut self, file: &FileDescriptor, path: &[i32], indent: &str) -> String {
        let comments = self.comments.entry(file.name().to_owned()).or_insert_with(|| {
            let locations =
                file.file_descriptor_proto().source_code_info.iter().flat_map(|info| &info.location);
            locations.filter_map(|it| Some((it.path.clone(), it.leading_comments.clone()?))).collect()
        });

        let words = comments.get(path).into_iter().flat_map(|text| text.split_whitespace());
        let text = words.collect::<Vec<_>>().join(" ").replace("*/", "*\\/");
        if text.is_empty() { text } else { format!("{indent}/** {text} */\n") }
    }
}
