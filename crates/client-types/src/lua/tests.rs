//! Tests of the generated Lua, and of the SDK's table of error codes.

use base::Retry;
use expect_test::expect_file;
use prost::Message;
use prost_types::field_descriptor_proto::Type;
use prost_types::{DescriptorProto, FieldDescriptorProto, FileDescriptorProto, FileDescriptorSet};
use wire::code;

use super::*;
use crate::descriptor::Protocol;

const SDK: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../clients/lua");

const REPEAT: Protocol = Protocol {
    id: 5,
    name: "errors.repeat",
    route_by: 0,
    level: wire::Level::Normal,
    parallel: false,
    notify: false,
    request: "Span",
    reply: "Span",
};

const MODULE: Descriptor = Descriptor {
    id: 2,
    name: "errors",
    choice: "load",
    dynamic: false,
    package: "game",
    protocols: &[REPEAT, Protocol { id: 6, name: "errors.wave", notify: true, reply: "", ..REPEAT }],
    pushes: &[("errors.Span", -7)],
    methods: &[],
};

/// `a.Span` has fields named like keywords, of the types `a.Point` and `b.Point`.
fn shapes() -> Shapes {
    let field = |name: &str, number, type_name: &str| FieldDescriptorProto {
        name: Some(name.into()),
        number: Some(number),
        r#type: Some(Type::Message.into()),
        type_name: Some(type_name.into()),
        ..Default::default()
    };
    let message =
        |name: &str, field| DescriptorProto { name: Some(name.into()), field, ..Default::default() };
    let file = |package: &str, message_type| FileDescriptorProto {
        package: Some(package.into()),
        syntax: Some("proto3".into()),
        message_type,
        ..Default::default()
    };
    let span = message("Span", vec![field("end", 1, ".a.Point"), field("until", 2, ".b.Point")]);
    let file =
        vec![file("a", vec![span, message("Point", vec![])]), file("b", vec![message("Point", vec![])])];
    Shapes::read(&FileDescriptorSet { file }.encode_to_vec()).unwrap()
}

/// The SDK's own tests load the snapshot.
#[test]
fn keywords_and_equal_names_become_keys() {
    const CODES: &[wire::game_code::GameCode] =
        &[wire::game_code::GameCode::new(3, "NO_ROOM", "Say \"hi\"\n\\ first.")];
    let details = [ModuleDetails { id: 2, codes: &[CODES], ..Default::default() }];
    let duel = MatchMessages {
        module: 20,
        name: "My.Duel",
        paths: ["a::Span", "()", "a::Span", "()"],
        rejections: &[],
    };
    let text = module(&[MODULE], &details, &[duel], &shapes()).unwrap();
    expect_file![format!("{SDK}/test/generated.lua")].assert_eq(&text);
}

#[test]
fn two_protocols_of_one_name_are_rejected() {
    let twice = Descriptor { pushes: &[("errors.Span", 1), ("errors.Span", 2)], ..MODULE };
    let error = module(&[twice], &[], &[], &shapes()).unwrap_err().to_string();
    assert!(error.starts_with("`errors.Span`") && error.contains("rename one"), "{error}");
}

#[test]
fn sdk_codes_match_the_registry() {
    let path = format!("{SDK}/linkstead/codes.lua");
    let sdk = std::fs::read_to_string(&path).unwrap();
    let (head, rest) = sdk.split_once("-- codes: begin\n").unwrap();
    let (_, tail) = rest.split_once("-- codes: end\n").unwrap();
    let mut rows = String::new();
    for code in code::ALL {
        let (retry, after_ms) = match code.retry {
            Retry::Never => ("never", 0),
            Retry::Now => ("now", 0),
            Retry::After(span) => ("after", span.as_millis()),
            Retry::Unknown => ("unknown", 0),
        };
        let text = quote(&format!("{}; {}", code.what, code.remedy));
        writeln!(rows, "code(\"{}\", {}, \"{retry}\", {after_ms}, {text})", code.name, code.number).unwrap();
    }
    expect_file![path].assert_eq(&format!("{head}-- codes: begin\n{rows}-- codes: end\n{tail}"));
}
