//! Describes a game's modules, protocols, error codes and messages as JSON. `provider/playground/game.js`
//! documents the fields.

use serde_json::{Map, Value, json};

use crate::runtime::start::Builder;
use crate::shared::descriptor::Descriptor;
use crate::types::TypesError;
use crate::types::shapes::{Field, Kind, Shapes};

const NO_DESCRIPTORS: &str = "This game has no message descriptors, so there are no forms. Define its \
    messages in a `.proto` file and pass the compiled file to `.descriptors(…)` on the builder. \
    `linkstead new` creates a project that does this.";

pub(super) fn of(game: &Builder) -> Value {
    let (shapes, hint) = match game.descriptors.map(Shapes::read) {
        Some(Ok(shapes)) => (Some(shapes), String::new()),
        Some(Err(error)) => (None, format!("There are no forms: {error}.")),
        None => (None, NO_DESCRIPTORS.to_owned()),
    };
    let modules: Value = game.modules.iter().map(|one| module(game, one, shapes.as_ref())).collect();
    let shapes = shapes.unwrap_or_default();
    let messages = shapes.messages.iter().map(|(name, shape)| {
        let fields: Value = shape.fields.iter().map(|one| field(&shapes, one)).collect();
        (name.clone(), json!({ "comment": shape.comment, "fields": fields }))
    });
    let enums = shapes.enums.iter().map(|(name, one)| (name.clone(), json!(one.values)));
    let (messages, enums): (Map<_, _>, Map<_, _>) = (messages.collect(), enums.collect());
    json!({ "name": game.name, "hint": hint, "modules": modules, "messages": messages, "enums": enums })
}

fn module(game: &Builder, module: &Descriptor, shapes: Option<&Shapes>) -> Value {
    let protocol = |name: &str, id: i32, kind: &str, messages: [&str; 2]| {
        let found = shapes.map(|shapes| full_names(shapes, name, messages));
        let (described, problem, [message, reply]) = match found {
            Some(Ok(full)) => (true, String::new(), full),
            Some(Err(error)) => (false, format!("The descriptors lack this protocol: {error}."), messages),
            None => (false, String::new(), messages),
        };
        json!({
            "module": module.id, "id": id, "name": name, "kind": kind, "message": message, "reply": reply,
            "once": game.once_tag(module.id, id).unwrap_or(0), "described": described, "problem": problem,
        })
    };
    let handlers = module.protocols.iter().map(|one| {
        protocol(one.name, one.id, if one.notify { "notify" } else { "request" }, [one.request, one.reply])
    });
    let pushes = module
        .pushes
        .iter()
        .map(|&(name, id)| protocol(name, id, "push", [name.rsplit('.').next().unwrap_or(name), ""]));
    let errors = game.error_codes().into_iter().filter(|&(id, ..)| id == module.id);
    let errors = errors.map(|(_, code, name, text)| json!({ "code": code, "name": name, "text": text }));
    let (protocols, errors): (Value, Value) = (handlers.chain(pushes).collect(), errors.collect());
    json!({ "id": module.id, "name": module.name, "protocols": protocols, "errors": errors })
}

/// Resolves the Rust names of a protocol's message and reply. An empty name stands for no reply.
fn full_names<'a>(
    shapes: &'a Shapes,
    protocol: &str,
    [message, reply]: [&str; 2],
) -> Result<[&'a str; 2], TypesError> {
    let find = |name: &str| if name.is_empty() { Ok("") } else { shapes.find(name, protocol) };
    Ok([find(message)?, find(reply)?])
}

fn field(shapes: &Shapes, one: &Field) -> Value {
    let (kind, type_name) = match &one.kind {
        Kind::Scalar(name) => (*name, ""),
        Kind::Enum(name) => ("enum", name.as_str()),
        Kind::Message(name) => ("message", name.as_str()),
    };
    let entry = shapes.entry(type_name).map(|parts| parts.iter().map(|part| field(shapes, part)));
    let entry: Option<Value> = entry.map(Iterator::collect);
    json!({
        "tag": one.tag, "name": one.name, "comment": one.comment, "type": type_name,
        "kind": if entry.is_some() { "map" } else { kind }, "repeated": one.repeated && entry.is_none(),
        "entry": entry, "packed": one.packed, "optional": one.optional, "oneof": one.oneof,
    })
}
