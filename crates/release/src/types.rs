//! The numbers, names and types of a game's messages and enums, from compiled `.proto` files.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use prost_types::field_descriptor_proto::{Label, Type as ProtoType};
use prost_types::{DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorProto};
use serde::{Deserialize, Serialize};

/// By full name, without the leading dot.
pub(crate) type Types = BTreeMap<String, Type>;

/// A message or an enum.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Type {
    /// An enum with aliases has the first name of each number.
    pub members: BTreeMap<i32, Member>,
    /// The names that `reserved` lists. Each declares that its number was renamed or removed.
    pub reserved: BTreeSet<String>,
}

/// A field, or a value of an enum. It is part of a stored format.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Member {
    pub name: String,
    /// A scalar type as in a `.proto` file, `message` or `enum`. It is empty in a value of an enum.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub kind: String,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_list: bool,
    /// The full name of the field's message or enum.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub target: Option<String>,
}

impl Member {
    /// Returns whether every value that `earlier` has encoded keeps its meaning in this field.
    pub fn reads(&self, earlier: &Self) -> bool {
        let kinds = (earlier.kind.as_str(), self.kind.as_str());
        let is_wider =
            matches!(kinds, ("int32", "int64") | ("uint32", "uint64" | "int64") | ("sint32", "sint64"));
        self.is_list == earlier.is_list && (self.kind == earlier.kind || is_wider)
    }
}

impl fmt::Display for Member {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let repeated = if self.is_list { "repeated " } else { "" };
        let kind = self.target.as_deref().map_or(self.kind.as_str(), short_name);
        match kind {
            "" => write!(f, "`{}`", self.name),
            _ => write!(f, "`{repeated}{kind} {}`", self.name),
        }
    }
}

pub(crate) fn short_name(full_name: &str) -> &str {
    full_name.rsplit('.').next().unwrap_or(full_name)
}

pub(crate) fn add_file(types: &mut Types, file: &FileDescriptorProto) {
    let prefix = if file.package().is_empty() { String::new() } else { format!("{}.", file.package()) };
    add_all(types, &prefix, &file.message_type, &file.enum_type);
}

fn add_all(types: &mut Types, prefix: &str, messages: &[DescriptorProto], enums: &[EnumDescriptorProto]) {
    for message in messages {
        let name = format!("{prefix}{}", message.name());
        add_all(types, &format!("{name}."), &message.nested_type, &message.enum_type);

        let members = message.field.iter().map(|field| (field.number(), member_of(field))).collect();
        types.insert(name, Type { members, reserved: message.reserved_name.iter().cloned().collect() });
    }

    for declared in enums {
        let mut members = BTreeMap::new();
        for value in &declared.value {
            members
                .entry(value.number())
                .or_insert(Member { name: value.name().to_owned(), ..Member::default() });
        }

        let reserved = declared.reserved_name.iter().cloned().collect();
        types.insert(format!("{prefix}{}", declared.name()), Type { members, reserved });
    }
}

fn member_of(field: &FieldDescriptorProto) -> Member {
    let has_target = matches!(field.r#type(), ProtoType::Message | ProtoType::Enum | ProtoType::Group);
    Member {
        name: field.name().to_owned(),
        kind: field.r#type().as_str_name().trim_start_matches("TYPE_").to_lowercase(),
        is_list: field.label() == Label::Repeated,
        target: has_target.then(|| field.type_name().trim_start_matches('.').to_owned()),
    }
}
