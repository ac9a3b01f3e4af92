//! Describes a game's modules, protocols, error codes and messages as JSON. `crates/dev/playground/game.js`
//! documents the fields.

use client_types::descriptor::Descriptor;
use client_types::matches::{MatchMessages, ROLES};
use client_types::shapes::{Field, Kind, Shapes};
use client_types::{Game, ModuleDetails, TypesError};
use serde_json::{Map, Value, json};

const NO_DESCRIPTORS: &str = "This game has no message descriptors, so there are no forms. Define its \
    messages in a `.proto` file and pass the compiled file to `.descriptors(…)` on the builder. \
    `linkstead new` creates a project that does this.";

const MATCH_JOIN: &str = "linkstead.match.Join";
const MATCH_JOINED: &str = "linkstead.match.Joined";
/// Stands for an input of type `()`.
const MATCH_INPUT: &str = "linkstead.match.Input";
const MATCH_LEAVE: &str = "linkstead.match.Leave";

pub(super) fn of(game: Game) -> Value {
    let Game { name, modules, details, match_types, shapes } = game;
    let (shapes, hint) = match shapes {
        Ok(shapes) => (Some(shapes), String::new()),
        Err(TypesError::NoDescriptors) => (None, NO_DESCRIPTORS.to_owned()),
        Err(error) => (None, format!("There are no forms: {error}.")),
    };

    let describe = |one: &Descriptor| match match_types.iter().find(|it| it.module == one.id) {
        Some(match_type) => match_module(match_type, shapes.as_ref()),
        None => module(one, details.iter().find(|it| it.id == one.id), shapes.as_ref()),
    };
    let modules: Value = modules.iter().map(describe).collect();

    let shapes = shapes.unwrap_or_default();
    let messages = shapes.messages.iter().map(|(name, shape)| {
        let fields: Value = shape.fields.iter().map(|one| field(&shapes, one)).collect();
        (name.clone(), json!({ "comment": shape.comment, "fields": fields }))
    });
    let enums = shapes.enums.iter().map(|(name, one)| (name.clone(), json!(one.values)));
    let mut messages: Map<_, _> = messages.collect();
    let enums: Map<_, _> = enums.collect();
    if !match_types.is_empty() {
        messages.extend(match_forms(&shapes));
    }

    json!({ "name": name, "hint": hint, "modules": modules, "messages": messages, "enums": enums })
}

fn module(module: &Descriptor, details: Option<&ModuleDetails>, shapes: Option<&Shapes>) -> Value {
    let protocol = |name: &str, id: i32, kind: &str, messages: [&str; 2]| {
        let found = shapes.map(|shapes| full_names(shapes, name, messages));
        let (described, problem, [message, reply]) = match found {
            Some(Ok(full)) => (true, String::new(), full),
            Some(Err(error)) => (false, format!("The descriptors lack this protocol: {error}."), messages),
            None => (false, String::new(), messages),
        };
        let once = details.and_then(|it| it.once_tags.get(&id)).copied().unwrap_or(0);
        json!({
            "module": module.id, "id": id, "name": name, "kind": kind, "message": message, "reply": reply,
            "once": once, "described": described, "problem": problem,
        })
    };

    let handlers = module.protocols.iter().map(|one| {
        let with_reply =
            if details.is_some_and(|it| it.views.contains(&one.id)) { "view" } else { "request" };
        protocol(one.name, one.id, if one.notify { "notify" } else { with_reply }, [one.request, one.reply])
    });
    let pushes = module
        .pushes
        .iter()
        .map(|&(name, id)| protocol(name, id, "push", [name.rsplit('.').next().unwrap_or(name), ""]));
    let protocols: Value = handlers.chain(pushes).collect();

    let codes = details.into_iter().flat_map(|it| it.codes.iter().copied().flatten());
    let errors: Value =
        codes.map(|it| json!({ "code": it.code, "name": it.name, "text": it.text })).collect();
    json!({ "id": module.id, "name": module.name, "protocols": protocols, "errors": errors })
}

/// Describes a match type by the three operations of `crates/dev/playground/matches.js`, not by its protocols.
fn match_module(match_type: &MatchMessages, shapes: Option<&Shapes>) -> Value {
    let (described, problem, names) = match shapes.map(|shapes| match_type.resolve(shapes)) {
        Some(Ok(full)) => (true, String::new(), full),
        Some(Err(error)) => {
            (false, format!("The descriptors lack this match type: {error}."), match_type.names())
        }
        None => (false, String::new(), match_type.names()),
    };

    let input = if names[0].is_empty() { MATCH_INPUT } else { names[0] };
    let operations =
        [("join", 2, MATCH_JOIN, MATCH_JOINED), ("input", 3, input, names[1]), ("leave", 5, MATCH_LEAVE, "")];
    let protocols = operations.map(|(operation, id, message, reply)| {
        json!({
            "module": match_type.module, "id": id, "name": format!("{}.{operation}", match_type.name),
            "kind": "request", "message": message, "reply": reply, "once": 0, "described": described,
            "problem": problem,
        })
    });

    let messages: Map<_, _> =
        ROLES.into_iter().zip(names).map(|(role, name)| (role.into(), name.into())).collect();
    json!({
        "id": match_type.module, "name": match_type.name, "protocols": protocols, "errors": [], "match": messages,
    })
}

/// Returns the messages of those operations that are not the game's.
fn match_forms(shapes: &Shapes) -> [(String, Value); 4] {
    let scalar = |tag, name: &str, kind, comment: &str| {
        let [name, comment] = [name, comment].map(str::to_owned);
        let kind = Kind::Scalar(kind);
        field(
            shapes,
            &Field { tag, name, comment, kind, repeated: false, packed: false, optional: false, oneof: None },
        )
    };

    let join = vec![scalar(1, "matchId", "uint64", "The match to watch; 0 for the player's own.")];
    let joined =
        vec![scalar(1, "matchId", "uint64", ""), scalar(2, "seat", "uint32", "Absent for a spectator.")];
    [
        (MATCH_JOIN, "Joins a match. It waits while the player is queued.", join),
        (MATCH_JOINED, "", joined),
        (MATCH_INPUT, "", Vec::new()),
        (MATCH_LEAVE, "Gives up the seat for good, or stops watching.", Vec::new()),
    ]
    .map(|(name, comment, fields)| (name.to_owned(), json!({ "comment": comment, "fields": fields })))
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
