//! The structs of messages with their codecs, and enums.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write;

use super::names::{comment, member_scope, snake};
use crate::names::{Scope, pascal};
use crate::shapes::{Enum, Field, Kind, Shape, Shapes};

/// The messages and enums of one generated header.
pub(super) struct Types<'a> {
    shapes: &'a Shapes,
    /// The C++ name of each full protobuf name.
    names: BTreeMap<&'a str, String>,
}

/// The code of one message.
#[derive(Default)]
struct Code {
    members: String,
    writes: String,
    reads: String,
}

impl<'a> Types<'a> {
    pub fn new(shapes: &'a Shapes, names: BTreeMap<&'a str, String>) -> Self {
        Self { shapes, names }
    }

    /// Returns a template of the SDK with these messages as its arguments.
    pub fn instance(&self, template: &str, messages: &[&str]) -> String {
        let paths: Vec<_> = messages.iter().map(|full| self.path(full)).collect();
        format!("::linkstead::{template}<{}>", paths.join(", "))
    }

    /// Writes the declarations, the structs, and then the codecs, which need every struct to be complete.
    pub fn write(&self, out: &mut String) {
        let mut order = Vec::new();
        let mut seen = BTreeSet::new();
        for (full, name) in &self.names {
            match self.shapes.enums.get(*full) {
                Some(one) => enumeration(out, name, one),
                None => self.sort(full, &mut seen, &mut order),
            }
        }

        out.push('\n');
        for (full, _) in &order {
            let name = &self.names[full];
            let _ = writeln!(
                out,
                "struct {name};\ninline void write_fields(proto::Writer& writer, const {name}& message);\n\
                 inline bool read_field(proto::Reader& reader, {name}& message);"
            );
        }

        let mut codecs = String::new();
        let mut complete = BTreeSet::new();
        for (full, shape) in order {
            let name = &self.names[full];
            let code = self.message(shape, &complete);
            let _ = writeln!(out, "\n{}struct {name} {{\n{}}};", comment("", &shape.comment), code.members);
            codec(&mut codecs, name, &code);
            complete.insert(full);
        }

        out.push_str(&codecs);
    }

    /// Returns the qualified name, which no constant can hide. The empty name is the SDK's empty message.
    fn path(&self, full: &str) -> String {
        self.names.get(full).map_or("::linkstead::Empty".to_owned(), |name| format!("generated::{name}"))
    }

    /// Appends a message after those that it contains, as far as cycles allow.
    fn sort(&self, full: &'a str, seen: &mut BTreeSet<&'a str>, order: &mut Vec<(&'a str, &'a Shape)>) {
        let Some(shape) = self.shapes.messages.get(full).filter(|_| seen.insert(full)) else { return };

        for field in &shape.fields {
            if let Kind::Message(inner) = &field.kind {
                self.sort(inner, seen, order);
            }
        }
        if self.names.contains_key(full) {
            order.push((full, shape));
        }
    }

    /// `complete` has the messages whose structs precede this one.
    fn message(&self, shape: &Shape, complete: &BTreeSet<&str>) -> Code {
        let mut code = Code::default();
        let mut scope = member_scope();
        let mut variants = BTreeMap::new();

        for field in &shape.fields {
            let name = scope.claim_exact(snake(&field.name));
            let Some(oneof) = &field.oneof else {
                self.field(&mut code, field, &name, complete);
                continue;
            };

            let (variant, index) = variants.entry(oneof).or_insert_with(|| {
                let variant = scope.claim_exact(snake(oneof));
                let cases = shape.fields.iter().filter(|other| other.oneof == field.oneof);
                let cases: Vec<_> = cases.map(|case| self.stored(&case.kind, complete)).collect();
                let _ = writeln!(
                    code.members,
                    "    std::variant<std::monostate, {}> {variant}{{}};",
                    cases.join(", ")
                );
                (variant, 0)
            });
            *index += 1;

            let (ty, codec) = self.element(&field.kind);
            let setter = scope.claim_exact(format!("mutable_{name}"));
            let _ = writeln!(
                code.members,
                "{}    const {ty}* {name}() const {{ return proto::get<{index}>({variant}); }}\n    \
                 {ty}& {setter}() {{ return proto::select<{index}>({variant}); }}",
                comment("    ", &field.comment)
            );
            code.add(
                field.tag,
                &format!("optional<{codec}>({}, message.{name}())", field.tag),
                &format!("single<{codec}>(message.{setter}())"),
            );
        }

        code
    }

    fn field(&self, code: &mut Code, field: &Field, name: &str, complete: &BTreeSet<&str>) {
        let entry = if let Kind::Message(full) = &field.kind { self.shapes.entry(full) } else { None };
        let kind = entry.and_then(<[Field]>::last).map_or(&field.kind, |value| &value.kind);
        let (element, mut codec) = self.element(kind);
        let is_cyclic = is_cyclic(kind, complete);

        let (ty, method) = if let Some([key, _]) = entry {
            let (key, key_codec) = self.element(&key.kind);
            codec = format!("{key_codec}, {codec}");
            (format!("std::map<{key}, {}>", self.stored(kind, complete)), "map")
        } else if field.repeated {
            (format!("std::vector<{element}>"), "repeated")
        } else if is_cyclic {
            (self.stored(kind, complete), "optional")
        } else if field.optional || matches!(kind, Kind::Message(_)) {
            (format!("std::optional<{element}>"), "optional")
        } else {
            (element, "single")
        };

        // An initialiser lets a caller omit the member without a warning, but a vector's needs a complete element.
        let initialiser = if is_cyclic && method == "repeated" { "" } else { "{}" };
        let _ = writeln!(code.members, "{}    {ty} {name}{initialiser};", comment("    ", &field.comment));
        let write = format!(
            "{}<{codec}>({}, message.{name})",
            if field.packed { "packed" } else { method },
            field.tag
        );
        code.add(field.tag, &write, &format!("{method}<{codec}>(message.{name})"));
    }

    /// Returns the type that holds one value. A message in a cycle is on the heap.
    fn stored(&self, kind: &Kind, complete: &BTreeSet<&str>) -> String {
        let (ty, _) = self.element(kind);
        if is_cyclic(kind, complete) { format!("::linkstead::Box<{ty}>") } else { ty }
    }

    /// Returns the type of one value, and its codec.
    fn element(&self, kind: &Kind) -> (String, String) {
        match kind {
            Kind::Message(full) => (self.path(full), "proto::Message".to_owned()),
            Kind::Enum(full) => (self.path(full), "proto::Enum".to_owned()),
            Kind::Scalar(scalar) => {
                let ty = match *scalar {
                    "int32" | "sint32" | "sfixed32" => "std::int32_t",
                    "int64" | "sint64" | "sfixed64" => "std::int64_t",
                    "uint32" | "fixed32" => "std::uint32_t",
                    "uint64" | "fixed64" => "std::uint64_t",
                    "string" | "bytes" => "std::string",
                    same => same,
                };
                (ty.to_owned(), format!("proto::{}", pascal(scalar)))
            }
        }
    }
}

impl Code {
    fn add(&mut self, tag: i32, write: &str, read: &str) {
        let _ = writeln!(self.writes, "    writer.{write};");
        let _ = writeln!(self.reads, "        case {tag}: return reader.{read};");
    }
}

fn is_cyclic(kind: &Kind, complete: &BTreeSet<&str>) -> bool {
    matches!(kind, Kind::Message(full) if !complete.contains(full.as_str()))
}

fn codec(out: &mut String, name: &str, code: &Code) {
    let Code { writes, reads, .. } = code;
    let _ = if writes.is_empty() {
        writeln!(
            out,
            "\ninline void write_fields(proto::Writer& /*writer*/, const {name}& /*message*/) {{}}\n\
             inline bool read_field(proto::Reader& reader, {name}& /*message*/) {{ return reader.skip(); }}"
        )
    } else {
        writeln!(
            out,
            "\ninline void write_fields(proto::Writer& writer, const {name}& message) {{\n{writes}}}\n\
             inline bool read_field(proto::Reader& reader, {name}& message) {{\n    switch (reader.tag()) {{\n\
             {reads}        default: return reader.skip();\n    }}\n}}"
        )
    };
}

fn enumeration(out: &mut String, name: &str, one: &Enum) {
    let _ = writeln!(out, "\n{}enum class {name} : std::int32_t {{", comment("", &one.comment));
    let mut scope = Scope::new(&[]);
    for (value, number) in &one.values {
        let _ = writeln!(out, "    {} = {number},", scope.claim(value));
    }
    out.push_str("};\n");
}
