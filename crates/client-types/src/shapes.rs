//! From compiled `.proto` files to plain shapes: names, fields, comments.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use prost::Message;
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto, FileDescriptorSet,
};

use super::{TypesError, last};

/// Every message and enum of a descriptor set, by full name without the leading dot.
#[derive(Debug, Default)]
pub struct Shapes {
    pub messages: BTreeMap<String, Shape>,
    pub enums: BTreeMap<String, Enum>,
    /// The prefix of the plugin that defines a message, by the message's full name.
    plugin_of_message: BTreeMap<String, &'static str>,
    plugin_of_module: BTreeMap<&'static str, &'static str>,
    /// By the IDs of module and protocol.
    handler_comments: BTreeMap<(i32, i32), &'static str>,
    /// The full name of a push's message, by the push's name.
    push_messages: BTreeMap<&'static str, &'static str>,
    /// The messages that clients cannot encode, by full name. They are an error only if a protocol uses them.
    unsupported: BTreeMap<String, TypesError>,
}

/// The `.proto` files of a plugin, whose messages may have the same names as the game's.
pub struct PluginMessages {
    pub prefix: &'static str,
    pub compiled: Cow<'static, [u8]>,
    /// The names of its modules.
    pub modules: Vec<&'static str>,
}

#[derive(Debug)]
pub struct Shape {
    /// Its name without the package; nested ones joined by `_`.
    pub name: String,
    pub comment: String,
    /// By ascending tag.
    pub fields: Vec<Field>,
    is_map_entry: bool,
}

#[derive(Debug)]
pub struct Enum {
    pub name: String,
    pub comment: String,
    pub values: Vec<(String, i32)>,
}

#[derive(Debug, Clone)]
pub struct Field {
    pub tag: i32,
    /// lowerCamelCase, as the protobuf JSON mapping has it.
    pub name: String,
    pub comment: String,
    pub kind: Kind,
    pub repeated: bool,
    pub packed: bool,
    /// It may be absent.
    pub optional: bool,
    pub oneof: Option<String>,
}

#[derive(Debug, Clone)]
pub enum Kind {
    /// A protobuf scalar type by its name in `.proto` files.
    Scalar(&'static str),
    /// By full name.
    Enum(String),
    /// By full name; a map's entry too.
    Message(String),
}

impl Shapes {
    /// Adds the doc comments of a module's handlers, by protocol ID, for the generated methods.
    pub fn add_handler_comments(&mut self, module: i32, comments: &[(i32, &'static str)]) {
        self.handler_comments.extend(comments.iter().map(|&(protocol, text)| ((module, protocol), text)));
    }

    /// Adds the name of a push with the full name of its message, whose short name need not be unique.
    #[doc(hidden)]
    pub fn add_push_message(&mut self, push: &'static str, message: &'static str) {
        self.push_messages.insert(push, message);
    }

    /// Returns the doc comment of a handler, which may be empty.
    pub(super) fn handler_comment(&self, module: i32, protocol: i32) -> &'static str {
        self.handler_comments.get(&(module, protocol)).copied().unwrap_or_default()
    }

    pub fn read(compiled: &[u8]) -> Result<Self, TypesError> {
        Self::read_with_prefix(compiled, "")
    }

    fn read_with_prefix(compiled: &[u8], name_prefix: &str) -> Result<Self, TypesError> {
        let set =
            FileDescriptorSet::decode(compiled).map_err(|error| TypesError::Unreadable(error.to_string()))?;

        let mut shapes = Self::default();
        for file in &set.file {
            shapes.file(file, name_prefix);
        }
        Ok(shapes)
    }

    pub fn add(&mut self, plugin: &PluginMessages) -> Result<(), TypesError> {
        let added = Self::read_with_prefix(&plugin.compiled, plugin.prefix)?;
        self.plugin_of_message.extend(added.messages.keys().map(|full| (full.clone(), plugin.prefix)));
        self.plugin_of_module.extend(plugin.modules.iter().map(|module| (*module, plugin.prefix)));
        self.messages.extend(added.messages);
        self.enums.extend(added.enums);
        self.unsupported.extend(added.unsupported);
        Ok(())
    }

    /// Finds the only message called `name`, in any package. A game and a plugin each prefer their own. As in a
    /// `.proto` file, a name that starts with a dot is a full one.
    pub fn find(&self, name: &str, protocol: &str) -> Result<&str, TypesError> {
        let full = self.resolve(name, protocol)?;
        if self.unsupported.is_empty() {
            return Ok(full);
        }

        let unsupported = self.reachable([full]).into_iter().find_map(|it| self.unsupported.get(it));
        unsupported.map_or(Ok(full), |error| Err(error.clone()))
    }

    fn resolve(&self, name: &str, protocol: &str) -> Result<&str, TypesError> {
        let exact = name.strip_prefix('.').or_else(|| self.push_messages.get(protocol).copied());
        let is_named = |full: &&String| exact.map_or(last(full) == name, |exact| *full == exact);
        let mut found: Vec<&String> = self.messages.keys().filter(is_named).collect();

        let plugin = protocol.rsplit_once('.').and_then(|(module, _)| self.plugin_of_module.get(module));
        let is_own = |full: &&String| self.plugin_of_message.get(*full) == plugin;
        if found.iter().any(is_own) {
            found.retain(is_own);
        }

        // A custom option imports descriptor.proto, which has a `Location` and other everyday names.
        let is_declared = |full: &&String| !full.starts_with("google.protobuf.");
        if found.iter().any(is_declared) {
            found.retain(is_declared);
        }

        let name = name.to_owned();
        let protocol = protocol.to_owned();
        match found[..] {
            [one] => Ok(one),
            [] => Err(TypesError::UnknownMessage { name, protocol }),
            _ => {
                let found = found.iter().map(|full| full.as_str()).collect::<Vec<_>>().join(", ");
                Err(TypesError::Ambiguous { name, protocol, found })
            }
        }
    }

    /// Full names of `roots` and of everything their fields lead to, messages and enums.
    pub fn reachable<'a>(&'a self, roots: impl IntoIterator<Item = &'a str>) -> BTreeSet<&'a str> {
        let mut seen = BTreeSet::new();
        let mut todo: Vec<&str> = roots.into_iter().collect();

        while let Some(name) = todo.pop() {
            if !seen.insert(name) {
                continue;
            }
            let Some(shape) = self.messages.get(name) else { continue };
            todo.extend(shape.fields.iter().filter_map(|field| match &field.kind {
                Kind::Scalar(_) => None,
                Kind::Enum(name) | Kind::Message(name) => Some(name.as_str()),
            }));
        }
        seen
    }

    /// Returns the key and value fields if the message is a map entry.
    pub fn entry(&self, name: &str) -> Option<&[Field]> {
        self.messages.get(name).filter(|shape| shape.is_map_entry).map(|shape| &shape.fields[..])
    }

    fn file(&mut self, file: &FileDescriptorProto, name_prefix: &str) {
        let source = Source::of(file);
        let prefix = if file.package().is_empty() { String::new() } else { format!("{}.", file.package()) };
        for (index, one) in file.enum_type.iter().enumerate() {
            self.enumeration(one, &prefix, name_prefix, &source, vec![5, index as i32]);
        }
        for (index, message) in file.message_type.iter().enumerate() {
            self.message(message, &prefix, name_prefix, &source, &[4, index as i32]);
        }
    }

    fn message(
        &mut self,
        message: &DescriptorProto,
        prefix: &str,
        outer: &str,
        source: &Source<'_>,
        path: &[i32],
    ) {
        let full = format!("{prefix}{}", message.name());
        let name = format!("{outer}{}", message.name());
        let below = |kind: i32, index: usize| [path, &[kind, index as i32]].concat();

        let inner_prefix = format!("{full}.");
        let inner_outer = format!("{name}_");
        for (index, one) in message.enum_type.iter().enumerate() {
            self.enumeration(one, &inner_prefix, &inner_outer, source, below(4, index));
        }
        for (index, inner) in message.nested_type.iter().enumerate() {
            self.message(inner, &inner_prefix, &inner_outer, source, &below(3, index));
        }

        let mut fields = Vec::new();
        for (index, one) in message.field.iter().enumerate() {
            match field(one, message, source.file.syntax(), source.comment(&below(2, index))) {
                Ok(field) => fields.push(field),
                Err(why) => {
                    let why = format!("{why}; change it in {}", source.file.name());
                    let error = TypesError::Unsupported(format!("{full}.{}", one.name()), why);
                    self.unsupported.entry(full.clone()).or_insert(error);
                }
            }
        }
        fields.sort_by_key(|field| field.tag);

        let is_map_entry = is_map_entry(message);
        self.messages.insert(full, Shape { name, comment: source.comment(path), fields, is_map_entry });
    }

    fn enumeration(
        &mut self,
        one: &EnumDescriptorProto,
        prefix: &str,
        outer: &str,
        source: &Source<'_>,
        path: Vec<i32>,
    ) {
        let values = one.value.iter().map(|value| (value.name().to_owned(), value.number())).collect();
        let name = format!("{outer}{}", one.name());
        let comment = source.comment(&path);
        self.enums.insert(format!("{prefix}{}", one.name()), Enum { name, comment, values });
    }
}

fn is_map_entry(message: &DescriptorProto) -> bool {
    message.options.as_ref().is_some_and(|options| options.map_entry())
}

/// Fails with the reason why clients cannot encode the field.
fn field(
    field: &FieldDescriptorProto,
    message: &DescriptorProto,
    syntax: &str,
    comment: String,
) -> Result<Field, &'static str> {
    let is_proto2 = match syntax {
        "" | "proto2" => true,
        "proto3" => false,
        _ => return Err("only the syntaxes proto2 and proto3 are supported"),
    };

    let kind = kind(field)?;
    let name = if field.json_name().is_empty() { field.name() } else { field.json_name() };
    if name == "__proto__" {
        return Err("the name `__proto__` is reserved in JavaScript");
    }

    let repeated = field.label() == Label::Repeated;
    let numeric = match &kind {
        Kind::Scalar(name) => !matches!(*name, "string" | "bytes"),
        Kind::Enum(_) => true,
        Kind::Message(_) => false,
    };
    let packed = field.options.as_ref().and_then(|options| options.packed).unwrap_or(!is_proto2);
    let has_presence = is_proto2 && !repeated && !is_map_entry(message);
    let group = field.oneof_index.filter(|_| !field.proto3_optional());
    let oneof = group.and_then(|index| message.oneof_decl.get(usize::try_from(index).ok()?));

    Ok(Field {
        tag: field.number(),
        name: name.to_owned(),
        comment,
        repeated,
        packed: repeated && numeric && packed,
        optional: has_presence || field.proto3_optional() || oneof.is_some(),
        oneof: oneof.map(|oneof| oneof.name().to_owned()),
        kind,
    })
}

fn kind(field: &FieldDescriptorProto) -> Result<Kind, &'static str> {
    let other = || field.type_name().trim_start_matches('.').to_owned();
    Ok(match field.r#type() {
        Type::Double => Kind::Scalar("double"),
        Type::Float => Kind::Scalar("float"),
        Type::Int64 => Kind::Scalar("int64"),
        Type::Uint64 => Kind::Scalar("uint64"),
        Type::Int32 => Kind::Scalar("int32"),
        Type::Fixed64 => Kind::Scalar("fixed64"),
        Type::Fixed32 => Kind::Scalar("fixed32"),
        Type::Bool => Kind::Scalar("bool"),
        Type::String => Kind::Scalar("string"),
        Type::Bytes => Kind::Scalar("bytes"),
        Type::Uint32 => Kind::Scalar("uint32"),
        Type::Sfixed32 => Kind::Scalar("sfixed32"),
        Type::Sfixed64 => Kind::Scalar("sfixed64"),
        Type::Sint32 => Kind::Scalar("sint32"),
        Type::Sint64 => Kind::Scalar("sint64"),
        Type::Enum => Kind::Enum(other()),
        Type::Message => Kind::Message(other()),
        Type::Group => return Err("protobuf groups are obsolete and not supported"),
    })
}

/// A `.proto` file.
struct Source<'a> {
    file: &'a FileDescriptorProto,
    /// Leading comments, by their path in the descriptor.
    comments: BTreeMap<Vec<i32>, String>,
}

impl<'a> Source<'a> {
    fn of(file: &'a FileDescriptorProto) -> Self {
        let locations = file.source_code_info.iter().flat_map(|info| &info.location);
        let text = |comment: &str| comment.split_whitespace().collect::<Vec<_>>().join(" ");
        let noted = locations.filter(|location| !location.leading_comments().trim().is_empty());
        let comments = noted.map(|location| (location.path.clone(), text(location.leading_comments())));
        Self { file, comments: comments.collect() }
    }

    fn comment(&self, path: &[i32]) -> String {
        self.comments.get(path).cloned().unwrap_or_default()
    }
}
