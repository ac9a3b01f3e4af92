//! The types that a project's `.proto` files give, without esbuild.

use expect_test::{expect, expect_file};
use tempfile::TempDir;

use super::*;

/// Returns a project with these files in `proto/`, and its types.
fn generate(protos: &[(&str, &str)]) -> Result<TempDir, String> {
    let directory = TempDir::new().unwrap();
    for (name, text) in protos {
        write(&directory.path().join("proto").join(name), text).unwrap();
    }
    Project::new(directory.path().to_owned()).generate().map(|_| directory)
}

fn types(protos: &[(&str, &str)]) -> String {
    let types = fs::read_to_string(generate(protos).unwrap().path().join(TYPES)).unwrap();
    types.lines().skip(3).filter(|line| !line.is_empty()).map(|line| format!("{line}\n")).collect()
}

#[test]
fn folders_and_packages_may_share_names() {
    let types = types(&[
        ("shop.proto", "package shop; message Item {}"),
        (
            "a/v1/a.proto",
            "package a.v1; import 'b/b.proto'; message Item { optional b.Slot slot = 1; } message Slot {}",
        ),
        ("b/b.proto", "package b; message Slot {}"),
        (".backup/shop.proto", "package shop; message Item {}"),
    ]);
    expect![[r#"
        export interface b_Slot {
        }
        export const b_Slot: $.MessageType<b_Slot> = { name: "b.Slot" };
        export interface a_v1_Item {
          slot?: b_Slot;
        }
        export const a_v1_Item: $.MessageType<a_v1_Item> = { name: "a.v1.Item" };
        export interface a_v1_Slot {
        }
        export const a_v1_Slot: $.MessageType<a_v1_Slot> = { name: "a.v1.Slot" };
        export interface Item {
        }
        export const Item: $.MessageType<Item> = { name: "shop.Item" };
    "#]]
    .assert_eq(&types);
}

#[test]
fn messages_may_have_the_names_of_javascript() {
    let proto = "syntax = 'proto3'; message class {} message Map { map<uint32, class> tiles = 1 [json_name = 'a-b']; }";
    expect![[r#"
        export interface class_ {
        }
        export const class_: $.MessageType<class_> = { name: "class" };
        export { class_ as class };
        export interface Map {
          "a-b": globalThis.Map<number, class_>;
        }
        export const Map: $.MessageType<Map> = { name: "Map" };
    "#]]
    .assert_eq(&types(&[("world.proto", proto)]));
}

#[test]
fn game_keeps_a_name_that_protobuf_has_too() {
    let types =
        types(&[("a.proto", "package a; import 'google/protobuf/duration.proto'; message Duration {}")]);
    assert!(types.contains("const Duration: $.MessageType<Duration> = { name: \"a.Duration\" }"), "{types}");
}

#[test]
fn error_in_a_folder_names_its_file() {
    let error = generate(&[("game/v1/a.proto", "message {")]).unwrap_err();
    assert!(error.contains("game/v1/a.proto:1:"), "{error}");
}

/// `linkstead new` copies these files, so that an editor has the types before the first run.
#[test]
fn types_of_the_template_are_current() {
    for (template, names) in [("typescript", &[TYPES, "generated/linkstead.d.ts"][..]), ("arena", &[TYPES])] {
        let template = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("../cli/template-{template}"));
        let proto = fs::read_to_string(template.join("proto/game.proto")).unwrap();
        let project = generate(&[("game.proto", &proto)]).unwrap();

        for name in names {
            expect_file![template.join(name)]
                .assert_eq(&fs::read_to_string(project.path().join(name)).unwrap());
        }
    }
}
