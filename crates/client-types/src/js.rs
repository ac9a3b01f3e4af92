//! Generates the JavaScript or TypeScript module: types, message shapes, and protocols by module.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::{Display, Write};

use super::matches::{MatchMessages, ROLES};
use super::shapes::{Field, Kind, Shapes};
use super::syntax::{Property, Syntax};
use super::{ModuleDetails, TypesError, details_of, last, own_modules, ts_methods, used_types};
use crate::descriptor::{Descriptor, Protocol};

/// The generated module's own exports, the global that it calls, and JavaScript's reserved words.
const TAKEN: &[&str] = &[
    "messages",
    "enums",
    "modules",
    "MessageType",
    "Rpc",
    "Notify",
    "Push",
    "Object",
    "await",
    "break",
    "case",
    "catch",
    "class",
    "const",
    "continue",
    "debugger",
    "default",
    "delete",
    "do",
    "else",
    "enum",
    "export",
    "extends",
    "false",
    "finally",
    "for",
    "function",
    "if",
    "implements",
    "import",
    "in",
    "instanceof",
    "interface",
    "let",
    "new",
    "null",
    "package",
    "private",
    "protected",
    "public",
    "return",
    "static",
    "super",
    "switch",
    "this",
    "throw",
    "true",
    "try",
    "typeof",
    "var",
    "void",
    "while",
    "with",
    "yield",
];

/// Generates the JavaScript module.
pub fn module(
    modules: &[Descriptor],
    details: &[ModuleDetails],
    match_types: &[MatchMessages],
    shapes: &Shapes,
) -> Result<String, TypesError> {
    module_in(Syntax::JsDoc, modules, details, match_types, shapes)
}

/// Generates the module. The output is deterministic.
pub fn module_in(
    syntax: Syntax,
    modules: &[Descriptor],
    details: &[ModuleDetails],
    match_types: &[MatchMessages],
    shapes: &Shapes,
) -> Result<String, TypesError> {
    // The protocols and error codes of a match type are in match.js.
    let own = || own_modules(modules, match_types);
    let reachable = used_types(modules, match_types, shapes)?;
    distinct(shapes, &reachable)?;

    let mut out = syntax.head().to_owned();
    let mut write = |text: &dyn Display| {
        // Writing to a string cannot fail.
        let _ = write!(out, "{text}");
    };
    for name in &reachable {
        write(&typedef(syntax, shapes, name));
    }
    write(&enums(shapes, &reachable));
    write(&messages(syntax, shapes, &reachable));

    write(&"\n/** Which modules there are, and how a gateway picks a provider for them. */\n");
    write(&"export const modules = Object.freeze([\n");
    for module in modules {
        let Descriptor { id, name, choice, dynamic, .. } = module;
        write(&format!("  {{ id: {id}, name: \"{name}\", choice: \"{choice}\", dynamic: {dynamic} }},\n"));
    }
    write(&"]);\n");

    for module in own() {
        write(&protocols(syntax, module, details_of(details, module), shapes)?);
    }

    let exports = [
        ("matches", matches(syntax, match_types, shapes)?),
        ("rejections", rejections(match_types)),
        ("errors", errors(own().filter_map(|it| Some((it, details.iter().find(|one| one.id == it.id)?))))),
    ];
    for (name, text) in exports {
        if !text.is_empty() && own().any(|module| module.name == name) {
            return Err(TypesError::Name(name.to_owned()));
        }
        write(&text);
    }

    if syntax == Syntax::TypeScript {
        write(&ts_methods::function(&own().collect::<Vec<_>>(), details, shapes)?);
    }

    Ok(out)
}

/// Returns the match types, or nothing if there are none.
fn matches(syntax: Syntax, match_types: &[MatchMessages], shapes: &Shapes) -> Result<String, TypesError> {
    if match_types.is_empty() {
        return Ok(String::new());
    }

    let mut out = String::from("\n/** The match types, for `joinMatch` of match.js. */\n");
    out.push_str("export const matches = Object.freeze({\n");
    for match_type in match_types {
        let names = match_type.resolve(shapes)?.map(|full| (!full.is_empty()).then(|| local(shapes, full)));
        let types = names.each_ref().map(|name| name.as_deref().unwrap_or("object")).join(", ");
        let [key, name] = [&match_type.name.replace('.', "_"), match_type.name].map(serde_json::Value::from);
        let mut value = format!("{{\n    name: {name},\n    module: {},\n", match_type.module);
        for (role, name) in ROLES.iter().zip(names) {
            let shape = name.map_or("null".to_owned(), |name| format!("messages.{name}"));
            let _ = writeln!(value, "    {role}: {shape},");
        }
        out +=
            &syntax.member(&key.to_string(), &format!("{}<{types}>", syntax.match_type()), &(value + "  }"));
    }

    out.push_str("});\n");
    Ok(out)
}

/// Returns the rejections by match type, or nothing if no match type lists any.
fn rejections(match_types: &[MatchMessages]) -> String {
    let mut lists = String::new();
    for it in match_types.iter().filter(|it| !it.rejections.is_empty()) {
        let _ = writeln!(lists, "  {}: Object.freeze({{", serde_json::Value::from(it.name.replace('.', "_")));
        for code in it.rejections {
            let _ = writeln!(lists, "    {}: {},", serde_json::Value::from(code.name), code.code);
        }
        lists.push_str("  }),\n");
    }
    if lists.is_empty() {
        return lists;
    }

    format!(
        "\n/** The `code` of a rejected input, by match type. */\nexport const rejections = Object.freeze({{\n{lists}}});\n"
    )
}

/// Returns the error codes by module, or nothing if no module lists any.
fn errors<'a>(modules: impl Iterator<Item = (&'a Descriptor, &'a ModuleDetails)>) -> String {
    let mut lists = String::new();
    for (module, details) in modules.filter(|(_, details)| !details.codes.is_empty()) {
        let _ = writeln!(lists, "  {}: Object.freeze({{", module.name.replace('.', "_"));
        for code in details.codes.iter().copied().flatten() {
            let [name, text] = [code.name, code.text].map(|text| serde_json::Value::from(text).to_string());
            let module = module.id;
            let code = code.code;
            let _ = writeln!(
                lists,
                "    {name}: {{ module: {module}, code: {code}, name: {name}, text: {text} }},"
            );
        }
        lists.push_str("  }),\n");
    }
    if lists.is_empty() {
        return lists;
    }

    format!(
        "\n/** The error codes of each module, for `error.is(…)`. */\nexport const errors = Object.freeze({{\n{lists}}});\n"
    )
}

/// Rejects messages of different packages that have the same JavaScript name.
fn distinct(shapes: &Shapes, reachable: &BTreeSet<&str>) -> Result<(), TypesError> {
    let mut seen = BTreeMap::new();
    for full in reachable {
        let Some(shape) = shapes.messages.get(*full) else { continue };
        if let Some(other) = seen.insert(&shape.name, full) {
            let why = format!("`{other}` has the same name in JavaScript; rename one");
            return Err(TypesError::Unsupported((*full).to_owned(), why));
        }
    }
    Ok(())
}

/// Returns the type of a message.
fn typedef(syntax: Syntax, shapes: &Shapes, full: &str) -> String {
    let Some(shape) = shapes.messages.get(full).filter(|_| shapes.entry(full).is_none()) else {
        return String::new();
    };

    let properties = shape.fields.iter().map(|field| Property {
        name: &field.name,
        ty: type_of(syntax, shapes, field),
        is_optional: field.optional || (matches!(field.kind, Kind::Message(_)) && !field.repeated),
        comment: comment(&field.comment),
    });
    syntax.typedef(&shape.name, &comment(&shape.comment), properties)
}

/// Escapes text for use inside a block comment.
pub(super) fn comment(text: &str) -> String {
    text.replace("*/", "*\\/")
}

fn type_of(syntax: Syntax, shapes: &Shapes, field: &Field) -> String {
    if let Kind::Message(name) = &field.kind
        && let Some([key, value]) = shapes.entry(name)
    {
        return format!(
            "{}<{}, {}>",
            syntax.map(),
            type_of(syntax, shapes, key),
            type_of(syntax, shapes, value)
        );
    }

    let one = match &field.kind {
        Kind::Scalar("string") => "string".into(),
        Kind::Scalar("bytes") => "Uint8Array".into(),
        Kind::Scalar("bool") => "boolean".into(),
        Kind::Scalar(name) if name.ends_with("64") => "bigint".into(),
        Kind::Scalar(_) | Kind::Enum(_) => "number".into(),
        Kind::Message(name) => local(shapes, name),
    };
    if field.repeated { format!("{one}[]") } else { one }
}

/// A message's name in the file.
pub(super) fn local(shapes: &Shapes, full: &str) -> String {
    shapes.messages.get(full).map_or_else(|| last(full).to_owned(), |shape| shape.name.clone())
}

fn enums(shapes: &Shapes, reachable: &BTreeSet<&str>) -> String {
    let found: Vec<_> = reachable.iter().filter_map(|name| shapes.enums.get(*name)).collect();
    if found.is_empty() {
        return String::new();
    }

    let mut out = String::from("\n/** Names of numbers. */\nexport const enums = Object.freeze({\n");
    for one in found {
        if !one.comment.is_empty() {
            let _ = writeln!(out, "  /** {} */", comment(&one.comment));
        }
        let values: Vec<_> = one.values.iter().map(|(name, number)| format!("{name}: {number}")).collect();
        let _ = writeln!(out, "  {}: Object.freeze({{ {} }}),", one.name, values.join(", "));
    }
    out.push_str("});\n");
    out
}

fn messages(syntax: Syntax, shapes: &Shapes, reachable: &BTreeSet<&str>) -> String {
    let shown: Vec<_> = reachable
        .iter()
        .filter_map(|full| Some((*full, shapes.messages.get(*full)?)))
        .filter(|(full, _)| shapes.entry(full).is_none())
        .collect();

    let mut out = syntax.messages(shown.iter().map(|(_, shape)| shape.name.as_str()));
    for (full, shape) in shown {
        let _ = write!(out, "  {}: {{ name: \"{full}\", fields: [", shape.name);
        for field in &shape.fields {
            let _ = write!(out, "\n    {},", shape_of(shapes, field));
        }
        out.push_str(if shape.fields.is_empty() { "] },\n" } else { "\n  ] },\n" });
    }
    out.push_str("});\n");
    out
}

fn shape_of(shapes: &Shapes, field: &Field) -> String {
    let mut out = format!("{{ tag: {}, name: \"{}\", ", field.tag, field.name);
    let entry = if let Kind::Message(name) = &field.kind { shapes.entry(name) } else { None };
    let _ = match (&field.kind, entry) {
        (_, Some([key, value])) => {
            write!(out, "kind: \"map\", entry: [{}, {}]", shape_of(shapes, key), shape_of(shapes, value))
        }
        (Kind::Scalar(name), _) => write!(out, "kind: \"{name}\""),
        (Kind::Enum(_), _) => write!(out, "kind: \"enum\""),
        (Kind::Message(name), _) => {
            write!(out, "kind: \"message\", type: () => messages.{}", local(shapes, name))
        }
    };

    let flags = [
        (field.repeated && entry.is_none(), "repeated"),
        (field.packed, "packed"),
        (field.optional, "optional"),
    ];
    for (_, flag) in flags.into_iter().filter(|(set, _)| *set) {
        let _ = write!(out, ", {flag}: true");
    }
    if let Some(oneof) = &field.oneof {
        let _ = write!(out, ", oneof: \"{oneof}\"");
    }
    out.push_str(" }");
    out
}

fn protocols(
    syntax: Syntax,
    module: &Descriptor,
    details: &ModuleDetails,
    shapes: &Shapes,
) -> Result<String, TypesError> {
    let name = module.name.replace('.', "_");
    let fine = name.is_ascii() && !name.starts_with(|c: char| c.is_ascii_digit());
    if !fine || TAKEN.contains(&name.as_str()) {
        return Err(TypesError::Name(module.name.to_owned()));
    }

    let mut out = format!("\n/** The protocols of module `{}`. */\n", module.name);
    let _ = writeln!(out, "export const {name} = Object.freeze({{");
    let local =
        |message: &str, protocol: &str| shapes.find(message, protocol).map(|full| local(shapes, full));

    for protocol in module.protocols {
        let Protocol { id, name, request, reply, notify, .. } = *protocol;
        let describe = |message| match message {
            "" => Ok(("object".to_owned(), "{ name: \"()\", fields: [] }".to_owned())),
            message => local(message, name).map(|it| (it.clone(), format!("messages.{it}"))),
        };
        let (arguments, request) = describe(request)?;
        if details.views.contains(&id) {
            let (value, reply) = describe(reply)?;
            let ty = format!("{}<{arguments}, {value}>", syntax.view());
            out += &line(
                syntax,
                module.id,
                name,
                id,
                &ty,
                &format!("request: {request}, reply: {reply}, view: true"),
            );
            continue;
        }

        let (ty, mut rest) = if notify {
            (format!("Notify<{arguments}>"), format!("notify: {request}"))
        } else if reply.is_empty() {
            (format!("Rpc<{arguments}, void>"), format!("request: {request}, reply: null"))
        } else {
            let reply = local(reply, name)?;
            (format!("Rpc<{arguments}, {reply}>"), format!("request: {request}, reply: messages.{reply}"))
        };
        if let Some(tag) = details.once_tags.get(&id) {
            let _ = write!(rest, ", once: {tag}");
        }
        out += &line(syntax, module.id, name, id, &format!("{}{ty}", syntax.client()), &rest);
    }

    for &(name, id) in module.pushes {
        let message = local(last(name), name)?;
        out += &line(
            syntax,
            module.id,
            name,
            id,
            &format!("{}Push<{message}>", syntax.client()),
            &format!("push: messages.{message}"),
        );
    }

    out.push_str("});\n");
    Ok(out)
}

fn line(syntax: Syntax, module: i32, name: &str, id: i32, ty: &str, rest: &str) -> String {
    let value = format!("{{ name: \"{name}\", module: {module}, protocol: {id}, {rest} }}");
    syntax.member(last(name), ty, &value)
}
