//! Tests of the generated module and of the errors for unsupported input.

use expect_test::expect;
use prost::Message;
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto, FileDescriptorSet};

use super::js::module;
use super::matches::MatchMessages;
use super::shapes::Shapes;
use super::{Game, Language, ModuleDetails, TypesError};
use crate::descriptor::{Descriptor, Protocol};

const SAY: Protocol = Protocol {
    id: 5,
    name: "Rooms.say",
    route_by: 0,
    level: wire::Level::Normal,
    parallel: false,
    notify: false,
    request: "Say",
    reply: "",
};

const ROOMS: Descriptor = Descriptor {
    id: 2,
    name: "Rooms",
    choice: "load",
    dynamic: true,
    package: "game",
    protocols: &[SAY],
    pushes: &[("Rooms.Said", -7)],
    methods: &[],
};

fn field(name: &str, number: i32, ty: Type, label: Label) -> FieldDescriptorProto {
    FieldDescriptorProto {
        name: Some(name.into()),
        number: Some(number),
        r#type: Some(ty.into()),
        label: Some(label.into()),
        ..Default::default()
    }
}

fn message(name: &str, field: Vec<FieldDescriptorProto>) -> DescriptorProto {
    DescriptorProto { name: Some(name.into()), field, ..Default::default() }
}

fn file(package: &str, message_type: Vec<DescriptorProto>) -> FileDescriptorProto {
    FileDescriptorProto {
        name: Some(format!("{package}.proto")),
        package: Some(package.into()),
        syntax: Some("proto3".into()),
        message_type,
        ..Default::default()
    }
}

fn read(file: Vec<FileDescriptorProto>) -> Result<Shapes, TypesError> {
    Shapes::read(&FileDescriptorSet { file }.encode_to_vec())
}

fn say() -> DescriptorProto {
    message(
        "Say",
        vec![
            field("loud", 2, Type::Double, Label::Repeated),
            field("text", 1, Type::String, Label::Optional),
        ],
    )
}

#[test]
fn protocols_and_the_messages_they_use_are_written() {
    let unused = message("Unused", vec![]);
    let shapes = read(vec![file("game", vec![say(), message("Said", vec![]), unused])]).unwrap();
    let text = module(&[ROOMS], &[], &[], &shapes).unwrap();
    let body = text.split_once("Push */\n").unwrap().1;
    assert!(!body.contains("Unused"));
    expect![[r#"

        /**
         * @typedef {object} Said
         */

        /**
         * @typedef {object} Say
         * @property {string} text
         * @property {number[]} loud
         */

        /**
         * The shapes of the messages.
         * @type {Readonly<{
         *   Said: MessageType<Said>,
         *   Say: MessageType<Say>,
         * }>}
         */
        export const messages = Object.freeze({
          Said: { name: "game.Said", fields: [] },
          Say: { name: "game.Say", fields: [
            { tag: 1, name: "text", kind: "string" },
            { tag: 2, name: "loud", kind: "double", repeated: true, packed: true },
          ] },
        });

        /** Which modules there are, and how a gateway picks a provider for them. */
        export const modules = Object.freeze([
          { id: 2, name: "Rooms", choice: "load", dynamic: true },
        ]);

        /** The protocols of module `Rooms`. */
        export const Rooms = Object.freeze({
          /** @type {Rpc<Say, void>} */
          say: { name: "Rooms.say", module: 2, protocol: 5, request: messages.Say, reply: null },
          /** @type {Push<Said>} */
          Said: { name: "Rooms.Said", module: 2, protocol: -7, push: messages.Said },
        });
    "#]]
    .assert_eq(body);
}

#[test]
fn view_is_marked_and_may_lack_arguments() {
    const WALLET: Protocol = Protocol { id: 6, name: "Rooms.wallet", request: "", reply: "Say", ..SAY };
    let shapes = read(vec![file("game", vec![say(), message("Said", vec![])])]).unwrap();
    let details = [ModuleDetails { id: 2, views: &[6], ..Default::default() }];
    let text = module(&[Descriptor { protocols: &[SAY, WALLET], ..ROOMS }], &details, &[], &shapes).unwrap();
    assert!(text.contains(r#"/** @type {import("./view.js").View<object, Say>} */"#), "{text}");
    assert!(
        text.contains(r#"request: { name: "()", fields: [] }, reply: messages.Say, view: true }"#),
        "{text}"
    );
    assert_eq!(text.matches("view: true").count(), 1);
}

/// Returns the generated file of a game whose `Rooms.say` has `once` and this comment.
fn generate(language: Language, module: &'static str, comments: &'static [(i32, &'static str)]) -> String {
    let mut shapes = read(vec![file("game", vec![say(), message("Said", vec![])])]).unwrap();
    shapes.add_handler_comments(2, comments);
    let game = Game {
        name: "my-game".to_owned(),
        modules: vec![Descriptor { name: module, ..ROOMS }],
        details: vec![ModuleDetails { id: 2, once_tags: [(5, 9)].into(), ..Default::default() }],
        match_types: Vec::new(),
        shapes: Ok(shapes),
    };
    game.generate(language).unwrap()
}

#[test]
fn once_is_marked_in_every_language() {
    for (language, mark) in [
        (Language::Js, "reply: null, once: 9 }"),
        (Language::Ts, "reply: null, once: 9 }"),
        (Language::Lua, ", once = 9 }"),
        (Language::Cpp, "{\"Rooms.say\", 2, 5, 9}"),
        (Language::Csharp, "Empty.Codec, onceTag: 9)"),
    ] {
        let text = generate(language, "Rooms", &[]);
        assert_eq!(text.matches(mark).count(), 1, "{text}");
    }
}

#[test]
fn comments_of_methods_stay_text() {
    const COMMENTS: &[(i32, &str)] = &[(5, "@ts-ignore */ a < b\n\n</summary>")];
    let text = generate(Language::Ts, "Rooms", COMMENTS);
    assert!(text.contains("/** \\@ts-ignore *\\/ a < b </summary> */\n      say: ("), "{text}");
    let text = generate(Language::Csharp, "Rooms", COMMENTS);
    assert!(text.contains("<summary>@ts-ignore */ a &lt; b &lt;/summary&gt;</summary>\n"), "{text}");
}

#[test]
fn modules_hide_no_member_or_parameter() {
    for (language, module, expected) in [
        (Language::Ts, "state", "    state_: {\n"),
        (Language::Ts, "client", "client_.request(client.say, message, options)"),
        (Language::Ts, "withModules", "function withModules_<"),
        (Language::Csharp, "Account", "Generated.Account.Methods Account_ { get; }"),
        (Language::Csharp, "Methods", "Generated.Methods.Methods_ Methods { get; }"),
        (Language::Csharp, "MyGameClient", "class MyGameClient_ : "),
    ] {
        let text = generate(language, module, &[]);
        assert!(text.contains(expected), "{expected} is not in {text}");
    }
}

/// A member that is added to the SDK's client must be reserved too.
#[test]
fn members_of_the_js_client_are_reserved() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../clients/js/linkstead.js");
    let source = std::fs::read_to_string(path).unwrap();
    let class =
        source.lines().skip_while(|line| *line != "export class Client {").take_while(|line| *line != "}");
    let members: Vec<_> = class
        .filter_map(|line| line.strip_prefix("  "))
        .map(|line| line.trim_start_matches("async ").trim_start_matches("get "))
        .filter_map(|line| line.split(|c: char| !c.is_alphanumeric()).next().filter(|name| !name.is_empty()))
        .collect();

    assert!(members.contains(&"request"), "{members:?}");
    for member in members {
        assert!(
            super::ts_methods::CLIENT_MEMBERS.split(' ').any(|it| it == member),
            "{member} is not reserved"
        );
    }
}

#[test]
fn handler_may_lack_a_request() {
    const MODULES: &[Descriptor] = &[Descriptor { protocols: &[Protocol { request: "", ..SAY }], ..ROOMS }];
    let shapes = read(vec![file("game", vec![say(), message("Said", vec![])])]).unwrap();
    assert!(module(MODULES, &[], &[], &shapes).unwrap().contains(r#"{ name: "()", fields: [] }"#));
    assert!(
        super::lua::module(MODULES, &[], &[], &shapes).unwrap().contains(r#"{ name = "()", fields = {} }"#)
    );
}

#[test]
fn error_codes_are_written_with_escaped_texts() {
    const CODES: &[wire::game_code::GameCode] =
        &[wire::game_code::GameCode::new(3, "NO_ROOM", "Say \"hi\" first.")];
    let shapes = read(vec![file("game", vec![say(), message("Said", vec![])])]).unwrap();
    let details = [ModuleDetails { id: 2, codes: &[CODES], ..Default::default() }];
    let text = module(&[ROOMS], &details, &[], &shapes).unwrap();
    expect![[r#"
        errors = Object.freeze({
          Rooms: Object.freeze({
            "NO_ROOM": { module: 2, code: 3, name: "NO_ROOM", text: "Say \"hi\" first." },
          }),
        });
    "#]]
    .assert_eq(text.rsplit_once("export const ").unwrap().1);
    let clash = module(&[Descriptor { name: "errors", ..ROOMS }], &details, &[], &shapes);
    assert_eq!(clash, Err(TypesError::Name("errors".to_owned())));
    let global = module(&[Descriptor { name: "Object", ..ROOMS }], &details, &[], &shapes);
    assert_eq!(global, Err(TypesError::Name("Object".to_owned())));
}

#[test]
fn error_codes_have_the_type_of_the_cpp_sdk() {
    const CODES: &[wire::game_code::GameCode] = &[wire::game_code::GameCode::new(3, "NO_ROOM", "Full.")];
    let shapes = read(vec![file("game", vec![say(), message("Said", vec![])])]).unwrap();
    let details = [ModuleDetails { id: 2, codes: &[CODES], ..Default::default() }];

    let text = crate::cpp::module(&[ROOMS], &details, &[], &shapes).unwrap();
    assert!(text.contains("inline constexpr ::linkstead::GameCode "), "{text}");
}

#[test]
fn errors_name_the_unsupported_item() {
    let refused = |files: Vec<FileDescriptorProto>, modules: &[Descriptor]| {
        read(files).and_then(|shapes| module(modules, &[], &[], &shapes)).unwrap_err().to_string()
    };
    let said = || message("Said", vec![]);
    let missing = refused(vec![file("game", vec![said()])], &[ROOMS]);
    assert!(missing.starts_with("no `.proto` file has a message `Say`, which Rooms.say uses"), "{missing}");
    let twice = vec![file("a", vec![say(), said()]), file("b", vec![say()])];
    let twice = refused(twice, &[ROOMS]);
    assert!(twice.contains("Rooms.say uses `Say`") && twice.contains("a.Say, b.Say"), "{twice}");
    let group = message("Say", vec![field("old", 1, Type::Group, Label::Optional)]);
    let group = refused(vec![file("game", vec![group, said()])], &[ROOMS]);
    assert!(group.starts_with("`game.Say.old`") && group.ends_with("in game.proto"), "{group}");
    let named = Descriptor { name: "class", protocols: &[], pushes: &[], ..ROOMS };
    let named = refused(vec![], &[named]);
    assert!(named.starts_with("`class`"), "{named}");
    let edition =
        FileDescriptorProto { syntax: Some("editions".into()), ..file("game", vec![say(), said()]) };
    assert!(refused(vec![edition], &[ROOMS]).contains("proto2 and proto3"));
    let unreadable = Shapes::read(&[0xff]).unwrap_err();
    assert!(matches!(unreadable, TypesError::Unreadable(_)), "{unreadable}");
}

/// The unused group and protobuf's own `Say` are no obstacle.
#[test]
fn proto2_fields_are_optional_and_unpacked() {
    let unused = message("Old", vec![field("old", 1, Type::Group, Label::Optional)]);
    let game =
        FileDescriptorProto { syntax: None, ..file("game", vec![say(), message("Said", vec![]), unused]) };
    let shapes = read(vec![game, file("google.protobuf", vec![say()])]).unwrap();

    let text = module(&[ROOMS], &[], &[], &shapes).unwrap();
    assert!(text.contains(r#"name: "text", kind: "string", optional: true }"#), "{text}");
    assert!(text.contains(r#"name: "loud", kind: "double", repeated: true }"#), "{text}");
}

#[test]
fn messages_of_two_packages_may_share_a_name() {
    const MODULES: &[Descriptor] =
        &[Descriptor { protocols: &[Protocol { request: ".a.Say", reply: ".b.Say", ..SAY }], ..ROOMS }];
    let files = ["a", "b"].map(|package| file(package, vec![say(), message("Said", vec![])]));
    let mut shapes = read(files.into()).unwrap();
    shapes.add_push_message("Rooms.Said", "b.Said");

    let text = module(MODULES, &[], &[], &shapes).unwrap();
    for expected in
        ["Rpc<a_Say, b_Say>", "messages.a_Say, reply: messages.b_Say", r#"Said: { name: "b.Said""#]
    {
        assert!(text.contains(expected), "{expected} is not in {text}");
    }
}

#[test]
fn messages_hide_no_name_of_javascript() {
    const MODULES: &[Descriptor] = &[Descriptor {
        protocols: &[Protocol { request: "class", reply: "Uint8Array", ..SAY }],
        pushes: &[("Rooms.Push", 1)],
        ..ROOMS
    }];
    let bytes = || vec![field("raw-bytes", 1, Type::Bytes, Label::Optional)];
    let messages = ["class", "Uint8Array", "Push"].map(|name| message(name, bytes()));
    let shapes = read(vec![file("game", messages.into())]).unwrap();

    let text = module(MODULES, &[], &[], &shapes).unwrap();
    for expected in
        ["Rpc<class_, Uint8Array>", "request: messages.class,", "Push<Push_>", "{{ \"raw-bytes\": globalThis"]
    {
        assert!(text.contains(expected), "{expected} is not in {text}");
    }
    let text = super::js::module_in(super::Syntax::TypeScript, MODULES, &[], &[], &shapes).unwrap();
    assert!(text.contains("type Push = {\n  \"raw-bytes\": globalThis.Uint8Array;"), "{text}");
}

#[test]
fn match_type_replaces_its_framework_protocols() {
    const JOIN: Protocol = Protocol { name: "Match.join", request: "Join", ..SAY };
    const DUEL: Descriptor = Descriptor { id: 20, name: "Duel", protocols: &[JOIN], pushes: &[], ..ROOMS };
    let shapes = read(vec![file("game", vec![say(), message("Said", vec![])])]).unwrap();
    let duel = MatchMessages {
        module: 20,
        name: "Duel",
        paths: ["a::b::Say", "()", "a::Said", "()"],
        rejections: &[],
    };
    let text = module(&[DUEL], &[], &[duel], &shapes).unwrap();
    assert!(text.contains("@typedef {object} Said"));
    expect![[r#"
        modules = Object.freeze([
          { id: 20, name: "Duel", choice: "load", dynamic: true },
        ]);

        /** The match types, for `joinMatch` of match.js. */
        export const matches = Object.freeze({
          /** @type {import("./match.js").MatchType<Say, object, Said, object>} */
          "Duel": {
            name: "Duel",
            module: 20,
            input: messages.Say,
            reply: null,
            entity: messages.Said,
            summary: null,
          },
        });
    "#]]
    .assert_eq(&text[text.find("modules = ").unwrap()..]);
    let clash = module(&[DUEL, Descriptor { name: "matches", ..ROOMS }], &[], &[duel], &shapes);
    assert_eq!(clash, Err(TypesError::Name("matches".to_owned())));
    let unknown =
        module(&[DUEL], &[], &[MatchMessages { paths: ["()", "a::Shot", "()", "()"], ..duel }], &shapes);
    assert!(unknown.unwrap_err().to_string().contains("a message `Shot`, which Duel.reply uses"));
}
