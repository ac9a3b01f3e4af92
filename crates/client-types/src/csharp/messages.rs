//! The classes of messages with their codecs, and enums.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use super::names::{new_scope, summary};
use super::{NAMESPACE, SDK};
use crate::names::{Scope, pascal};
use crate::shapes::{Enum, Field, Kind, Shape, Shapes};

const COLLECTIONS: &str = "global::System.Collections.Generic";

/// The messages and enums of one generated file.
pub(super) struct Types<'a> {
    shapes: &'a Shapes,
    /// The C# name of each full protobuf name.
    names: BTreeMap<&'a str, String>,
}

/// The code of one field.
struct Member {
    declaration: String,
    write: String,
    read: String,
}

impl<'a> Types<'a> {
    pub fn new(shapes: &'a Shapes, reachable: BTreeSet<&'a str>, scope: &mut Scope) -> Self {
        Self { shapes, names: scope.claim_types(shapes, reachable) }
    }

    /// Returns the qualified name, which no member can hide. The empty name is the SDK's empty message.
    pub fn path(&self, full: &str) -> String {
        self.names.get(full).map_or(format!("{SDK}.Empty"), |name| format!("global::{NAMESPACE}.{name}"))
    }

    pub fn write(&self, out: &mut String) {
        let mut codecs = String::new();
        for (full, name) in &self.names {
            if let Some(shape) = self.shapes.messages.get(*full) {
                self.message(out, name, shape);
            } else if let Some(one) = self.shapes.enums.get(*full) {
                enumeration(out, name, one);
                let path = self.path(full);
                let _ = writeln!(
                    codecs,
                    "        internal static readonly {SDK}.Codec<{path}> {name} =\n            \
                     {SDK}.Codecs.Enum(number => ({path})number, value => (int)value);"
                );
            }
        }

        if !codecs.is_empty() {
            let _ = writeln!(out, "\n    internal static class EnumCodecs\n    {{\n{codecs}    }}");
        }
    }

    fn message(&self, out: &mut String, name: &str, shape: &Shape) {
        let mut scope = new_scope(&[name, "Codec"]);
        let _ = writeln!(
            out,
            "\n{}    public sealed partial class {name} : {SDK}.IMessage\n    {{\n        \
             public static readonly {SDK}.Codec<{name}> Codec = {SDK}.Codecs.Message(() => new {name}());",
            summary("    ", &shape.comment)
        );
        for oneof in shape.fields.iter().filter_map(|field| field.oneof.as_ref()).collect::<BTreeSet<_>>() {
            let _ = writeln!(out, "        private (int Field, object? Value) _oneof_{oneof};");
        }

        let mut writes = String::new();
        let mut reads = String::new();
        for field in &shape.fields {
            let Member { declaration, write, read } = self.member(field, &scope.claim(&field.name));
            let _ = writeln!(out, "\n{}        public {declaration}", summary("        ", &field.comment));
            let _ = writeln!(writes, "            {write};");
            let _ = writeln!(reads, "                case {}: {read}; break;", field.tag);
        }

        let _ = writeln!(
            out,
            "\n        void {SDK}.IMessage.WriteTo({SDK}.ProtoWriter writer)\n        {{\n{writes}        }}\n\n        \
             void {SDK}.IMessage.MergeField({SDK}.ProtoReader reader)\n        {{\n            \
             switch (reader.Field)\n            {{\n{reads}                default: reader.Skip(); break;\n            \
             }}\n        }}\n    }}"
        );
    }

    fn member(&self, field: &Field, name: &str) -> Member {
        let tag = field.tag;
        if let Kind::Message(full) = &field.kind
            && let Some([key, value]) = self.shapes.entry(full)
        {
            let (key, keys) = self.element(&key.kind);
            let (value, values) = self.element(&value.kind);
            return Member {
                declaration: format!("{COLLECTIONS}.Dictionary<{key}, {value}> {name} {{ get; }} = new();"),
                write: format!("writer.WriteMap({tag}, {keys}, {values}, {name})"),
                read: format!("reader.ReadMap({keys}, {values}, {name})"),
            };
        }

        let (ty, codec) = self.element(&field.kind);
        if field.repeated {
            let method = if field.packed { "WritePacked" } else { "WriteRepeated" };
            return Member {
                declaration: format!("{COLLECTIONS}.List<{ty}> {name} {{ get; }} = new();"),
                write: format!("writer.{method}({tag}, {codec}, {name})"),
                read: format!("reader.ReadRepeated({codec}, {name})"),
            };
        }

        let is_message = matches!(field.kind, Kind::Message(_));
        let read = if is_message {
            format!("reader.Merge({name} ??= new())")
        } else {
            format!("{name} = reader.Read({codec})")
        };
        if field.optional || is_message {
            let accessors = field.oneof.as_ref().map_or("{ get; set; }".to_owned(), |oneof| {
                format!(
                    "{{\n            get => _oneof_{oneof}.Field == {tag} ? ({ty}?)_oneof_{oneof}.Value : null;\n            \
                     set {{ if (value != null || _oneof_{oneof}.Field == {tag}) _oneof_{oneof} = ({tag}, value); }}\n        }}"
                )
            });
            let write =
                format!("if ({name} is {{ }} field{tag}) writer.WritePresent({tag}, {codec}, field{tag})");
            return Member { declaration: format!("{ty}? {name} {accessors}"), write, read };
        }

        let initial = match field.kind {
            Kind::Scalar("string") => " = \"\";",
            Kind::Scalar("bytes") => " = global::System.Array.Empty<byte>();",
            _ => "",
        };
        let write = format!("writer.Write({tag}, {codec}, {name})");
        Member { declaration: format!("{ty} {name} {{ get; set; }}{initial}"), write, read }
    }

    /// Returns the type of one value, and its codec.
    fn element(&self, kind: &Kind) -> (String, String) {
        match kind {
            Kind::Message(full) => (self.path(full), format!("{}.Codec", self.path(full))),
            Kind::Enum(full) => {
                let name = self.names.get(full.as_str()).map_or("", String::as_str);
                (self.path(full), format!("global::{NAMESPACE}.EnumCodecs.{name}"))
            }
            Kind::Scalar(scalar) => {
                let ty = match *scalar {
                    "int32" | "sint32" | "sfixed32" => "int",
                    "int64" | "sint64" | "sfixed64" => "long",
                    "uint32" | "fixed32" => "uint",
                    "uint64" | "fixed64" => "ulong",
                    "bytes" => "byte[]",
                    same => same,
                };
                (ty.to_owned(), format!("{SDK}.Codecs.{}", pascal(scalar)))
            }
        }
    }
}

fn enumeration(out: &mut String, name: &str, one: &Enum) {
    let _ = writeln!(out, "\n{}    public enum {name}\n    {{", summary("    ", &one.comment));
    let mut scope = new_scope(&[]);
    for (value, number) in &one.values {
        let _ = writeln!(out, "        {} = {number},", scope.claim(value));
    }
    out.push_str("    }\n");
}
