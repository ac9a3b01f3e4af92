//! Tests of the C++ generator. The SDK's tests compile and run the header that this file expects.

use expect_test::expect_file;
use prost::Message;
use prost_types::field_descriptor_proto::{Label, Type};
use prost_types::{
    DescriptorProto, FieldDescriptorProto, FileDescriptorProto, FileDescriptorSet, MessageOptions,
    OneofDescriptorProto,
};

use super::module;
use super::names::{comment, literal, snake};
use crate::TypesError;
use crate::descriptor::Descriptor;
use crate::shapes::Shapes;

const TREE: Descriptor = Descriptor {
    id: 2,
    name: "Tree",
    choice: "load",
    dynamic: false,
    package: "game",
    protocols: &[],
    pushes: &[("Tree.Tree", i32::MIN)],
    methods: &[],
};

/// A field without a message is a number.
fn field(name: &str, message: Option<&str>) -> FieldDescriptorProto {
    FieldDescriptorProto {
        name: Some(name.into()),
        r#type: Some(message.map_or(Type::Uint64, |_| Type::Message).into()),
        type_name: message.map(str::to_owned),
        ..Default::default()
    }
}

fn repeated(name: &str, message: &str) -> FieldDescriptorProto {
    FieldDescriptorProto { label: Some(Label::Repeated.into()), ..field(name, Some(message)) }
}

fn message(name: &str, mut field: Vec<FieldDescriptorProto>) -> DescriptorProto {
    field.iter_mut().zip(1..).for_each(|(field, tag)| field.number = Some(tag));
    let oneof_decl = vec![OneofDescriptorProto { name: Some("union".into()), options: None }];
    DescriptorProto { name: Some(name.into()), field, oneof_decl, ..Default::default() }
}

fn shapes(message_type: Vec<DescriptorProto>) -> Shapes {
    let file = FileDescriptorProto { syntax: Some("proto3".into()), message_type, ..Default::default() };
    Shapes::read(&FileDescriptorSet { file: vec![file] }.encode_to_vec()).unwrap()
}

/// Two messages contain each other in every way, and the names collide with keywords, macros and each other.
#[test]
fn cycles_and_reserved_names_are_generated() {
    let in_oneof = |field| FieldDescriptorProto { oneof_index: Some(0), ..field };
    let names = ["class", "errno", "userId", "user_id", "std", "proto", "generated", "message"];
    let tree = [
        field("branch", Some("Branch")),
        repeated("children", "Tree"),
        repeated("named", "Entry"),
        in_oneof(field("twin", Some("Tree"))),
        in_oneof(field("leaf", None)),
    ];
    let options = Some(MessageOptions { map_entry: Some(true), ..Default::default() });
    let shapes = shapes(vec![
        message("Tree", tree.into_iter().chain(names.map(|name| field(name, None))).collect()),
        message("Branch", vec![field("tree", Some("Tree")), repeated("trees", "Tree")]),
        DescriptorProto {
            options,
            ..message("Entry", vec![field("key", None), field("value", Some("Tree"))])
        },
    ]);
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../clients/c/tests/tree.hpp");
    expect_file![path].assert_eq(&module(&[TREE], &[], &[], &shapes).unwrap());
}

#[test]
fn missing_message_is_an_error() {
    let error = module(&[TREE], &[], &[], &shapes(vec![message("Other", vec![])])).unwrap_err();
    assert!(matches!(error, TypesError::UnknownMessage { .. }), "{error}");
}

#[test]
fn texts_cannot_escape_into_code() {
    assert_eq!(comment("", "a\nb \\"), "/// a b \\.\n");
    assert_eq!(literal("\"\\?é1"), r#""\"\\\?\303\2511""#);
    assert_eq!(snake("2d-map"), "field_2d_map");
}
