//! Generates the JavaScript or TypeScript module: types, message shapes, and protocols by module.

use std::fmt::{Display, Write};

use super::js_names::{Names, RESERVED_WORDS};
use super::matches::{MatchMessages, ROLES};
use super::shapes::{Field, Kind, Shapes};
use super::syntax::{Property, Syntax};
use super::{ModuleDetails, TypesError, details_of, last, own_modules, ts_methods, used_types};
use crate::descriptor::{Descriptor, Protocol};

/// The generated module's own exports, and the global that it calls.
const TAKEN: &str = "messages enums modules MessageType Rpc Notify Push Object";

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
    let names = Names::new(syntax, shapes, &used_types(modules, match_types, shapes)?);

    let mut out = syntax.head().to_owned();
    let mut write = |text: &dyn Display| {
        // Writing to a string cannot fail.
        let _ = write!(out, "{text}");
    };
    for full in names.all_messages() {
        write(&typedef(&names, full));
    }
    write(&enums(&names));
    write(&messages(&names));

    write(&"\n/** Which modules there are, and how a gateway picks a provider for them. */\n");
    write(&"export const modules = Object.freeze([\n");
    for module in modules {
        let Descriptor { id, name, choice, dynamic, .. } = module;
        write(&format!("  {{ id: {id}, name: \"{name}\", choice: \"{choice}\", dynamic: {dynamic} }},\n"));
    }
    write(&"]);\n");

    for module in own() {
        write(&protocols(&names, module, details_of(details, module))?);
    }

    let exports = [
        ("matches", matches(&names, match_types)?),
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
        write(&ts_methods::function(&own().collect::<Vec<_>>(), details, &names)?);
    }

    Ok(out)
}

/// Returns the match types, or nothing if there are none.
fn matches(names: &Names<'_>, match_types: &[MatchMessages]) -> Result<String, TypesError> {
    if match_types.is_empty() {
        return Ok(String::new());
    }

    let syntax = names.syntax;
    let mut out = String::from("\n/** The match types, for `joinMatch` of match.js. */\n");
    out.push_str("export const matches = Object.freeze({\n");
    for match_type in match_types {
        let messages = match_type.resolve(names.shapes)?;
        let types = messages.map(|full| names.type_name(full)).join(", ");
        let [key, name] = [&match_type.name.replace('.', "_"), match_type.name].map(serde_json::Value::from);
        let mut value = format!("{{\n    name: {name},\n    module: {},\n", match_type.module);
        for (role, full) in ROLES.iter().zip(messages) {
            let shape =
                if full.is_empty() { "null".to_owned() } else { format!("messages.{}", names.key(full)) };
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

/// Returns the type of a message.
fn typedef(names: &Names<'_>, full: &str) -> String {
    let shape = &names.shapes.messages[full];
    let properties = shape.fields.iter().map(|field| Property {
        name: &field.name,
        ty: type_of(names, field),
        is_optional: field.optional || (matches!(field.kind, Kind::Message(_)) && !field.repeated),
        comment: comment(&field.comment),
    });
    names.syntax.typedef(names.type_name(full), &comment(&shape.comment), properties)
}

/// Escapes text for use inside a block comment.
pub(super) fn comment(text: &str) -> String {
    text.replace("*/", "*\\/")
}

fn type_of(names: &Names<'_>, field: &Field) -> String {
    if let Kind::Message(name) = &field.kind
        && let Some([key, value]) = names.shapes.entry(name)
    {
        let map = match names.syntax {
            Syntax::JsDoc => names.global("Map"),
            Syntax::TypeScript => "globalThis.Map".to_owned(),
        };
        return format!("{map}<{}, {}>", type_of(names, key), type_of(names, value));
    }

    let one = match &field.kind {
        Kind::Scalar("string") => "string".into(),
        Kind::Scalar("bytes") => names.global("Uint8Array"),
        Kind::Scalar("bool") => "boolean".into(),
        Kind::Scalar(name) if name.ends_with("64") => "bigint".into(),
        Kind::Scalar(_) | Kind::Enum(_) => "number".into(),
        Kind::Message(name) => names.type_name(name).to_owned(),
    };
    if field.repeated { format!("{one}[]") } else { one }
}

fn enums(names: &Names<'_>) -> String {
    if names.enums.is_empty() {
        return String::new();
    }

    let enums = &names.shapes.enums;
    let keys = names.enums.iter().map(|(full, key)| (key, &enums[*full]));

    let member = |(name, number): &(String, i32)| match name.as_str() {
        "__proto__" => format!("[\"__proto__\"]: {number}"),
        _ => format!("{name}: {number}"),
    };
    let mut out = String::from("\n/** Names of numbers. */\nexport const enums = Object.freeze({\n");
    for (key, one) in keys {
        if !one.comment.is_empty() {
            let _ = writeln!(out, "  /** {} */", comment(&one.comment));
        }
        let values: Vec<_> = one.values.iter().map(member).collect();
        let _ = writeln!(out, "  {key}: Object.freeze({{ {} }}),", values.join(", "));
    }
    out.push_str("});\n");
    out
}

fn messages(names: &Names<'_>) -> String {
    let mut out = names.syntax.messages(names);
    for full in names.all_messages() {
        let shape = &names.shapes.messages[full];
        let _ = write!(out, "  {}: {{ name: \"{full}\", fields: [", names.key(full));
        for field in &shape.fields {
            let _ = write!(out, "\n    {},", shape_of(names, field));
        }
        out.push_str(if shape.fields.is_empty() { "] },\n" } else { "\n  ] },\n" });
    }
    out.push_str("});\n");
    out
}

fn shape_of(names: &Names<'_>, field: &Field) -> String {
    let mut out = format!("{{ tag: {}, name: {}, ", field.tag, serde_json::Value::from(&*field.name));
    let entry = if let Kind::Message(name) = &field.kind { names.shapes.entry(name) } else { None };
    let _ = match (&field.kind, entry) {
        (_, Some([key, value])) => {
            write!(out, "kind: \"map\", entry: [{}, {}]", shape_of(names, key), shape_of(names, value))
        }
        (Kind::Scalar(name), _) => write!(out, "kind: \"{name}\""),
        (Kind::Enum(_), _) => write!(out, "kind: \"enum\""),
        (Kind::Message(name), _) => {
            write!(out, "kind: \"message\", type: () => messages.{}", names.key(name))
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

fn protocols(names: &Names<'_>, module: &Descriptor, details: &ModuleDetails) -> Result<String, TypesError> {
    let syntax = names.syntax;
    let name = module.name.replace('.', "_");
    let fine = name.is_ascii() && !name.starts_with(|c: char| c.is_ascii_digit());
    if !fine || TAKEN.split(' ').chain(RESERVED_WORDS.split(' ')).any(|taken| taken == name) {
        return Err(TypesError::Name(module.name.to_owned()));
    }

    let mut out = format!("\n/** The protocols of module `{}`. */\n", module.name);
    let _ = writeln!(out, "export const {name} = Object.freeze({{");
    // Returns a message's type and its shape.
    let describe = |message: &str, protocol: &str| match message {
        "" => Ok(("object", "{ name: \"()\", fields: [] }".to_owned())),
        _ => {
            let found = names.shapes.find(message, protocol);
            found.map(|full| (names.type_name(full), format!("messages.{}", names.key(full))))
        }
    };

    for protocol in module.protocols {
        let Protocol { id, name, request, reply, notify, .. } = *protocol;
        let (arguments, request) = describe(request, name)?;
        if details.views.contains(&id) {
            let (value, reply) = describe(reply, name)?;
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
            let (value, reply) = describe(reply, name)?;
            (format!("Rpc<{arguments}, {value}>"), format!("request: {request}, reply: {reply}"))
        };
        if let Some(tag) = details.once_tags.get(&id) {
            let _ = write!(rest, ", once: {tag}");
        }
        out += &line(syntax, module.id, name, id, &format!("{}{ty}", syntax.client()), &rest);
    }

    for &(name, id) in module.pushes {
        let (message, shape) = describe(last(name), name)?;
        out += &line(
            syntax,
            module.id,
            name,
            id,
            &format!("{}Push<{message}>", syntax.client()),
            &format!("push: {shape}"),
        );
    }

    out.push_str("});\n");
    Ok(out)
}

fn line(syntax: Syntax, module: i32, name: &str, id: i32, ty: &str, rest: &str) -> String {
    let value = format!("{{ name: \"{name}\", module: {module}, protocol: {id}, {rest} }}");
    syntax.member(last(name), ty, &value)
}
