//! The files that Luban reads and writes.

use std::collections::BTreeMap;

use expect_test::expect;
use game_data::{Built, Json, ReadOptions, Schema};
use redirect_macros::Row;
use serde::Deserialize;

use super::{build_all, stored_rows};

#[derive(Debug, PartialEq, Deserialize)]
#[serde(tag = "$type")]
enum Effect {
    Buff { area: Vec<(u8, u8)>, stats: BTreeMap<String, BTreeMap<String, u32>> },
}

#[derive(Row)]
#[row(crate = "game_data", table = "skill")]
#[expect(dead_code, reason = "the tests read the stored values")]
struct Skill {
    #[row(key)]
    id: String,
    desc: String,
    words: Vec<String>,
    costs: Option<Json<BTreeMap<u32, u32>>>,
    effect: Option<Json<Effect>>,
}

fn build(name: &str, text: &str, options: &ReadOptions) -> Result<Built, String> {
    build_all(&Schema::new().table::<Skill>(), &[(name, text.as_bytes())], options)
}

fn read(text: &str) -> Result<Built, String> {
    build("fight_tbskill.json", text, &ReadOptions::default())
}

#[test]
fn empty_strings_are_values_but_no_keys() {
    let built = read(r#"[{"id": "a", "desc": "", "words": ["x", "", " "]}]"#).unwrap();
    assert_eq!(stored_rows(&built), r#"["a","",["x",""," "],null,null]"#);
    let (loaded, _) = Schema::new().table::<Skill>().load(&built.bundle).unwrap();
    assert_eq!(loaded.rows::<Skill>()[0].words, ["x", "", " "]);
    assert!(read(r#"[{"id": "", "desc": ""}]"#).unwrap_err().contains("the key is missing"));
}

/// `area` has the same shape as a map, and stays a list.
#[test]
fn lists_of_pairs_give_the_same_bundle_as_objects() {
    let skill = |costs: &str, stats: &str| {
        let effect = format!(r#"{{"$type": "Buff", "area": [[1, 2]], "stats": {stats}}}"#);
        read(&format!(r#"[{{"id": "a", "desc": "", "costs": {costs}, "effect": {effect}}}]"#))
    };
    let pairs = skill("[[3, 4], [1, 2]]", r#"[["a/b", [["hp", 5]]], ["c", []]]"#).unwrap();
    let objects = skill(r#"{"1": 2, "3": 4}"#, r#"{"a/b": {"hp": 5}, "c": {}}"#).unwrap();
    assert_eq!(pairs.bundle, objects.bundle);
    assert_eq!(pairs.data.rows::<Skill>()[0].costs.as_ref().unwrap()[&3], 4);
    assert!(skill("[[1, 2], [1, 3]]", "[]").unwrap_err().contains("a map has a key twice"));
}

#[test]
fn tagged_rows_are_skipped_on_request() {
    let sheet = "##var;id;!desc;words#sep=,;costs;effect\n##type;string;string\n;a;;x,y;null;\nDev, Test;b;t;;;\n##;c\nany;d;t;;;\n";
    let json = r#"[{"id": "a", "desc": "", "words": ["x", "y"]}, {"id": "b", "desc": "t", "__tag__": "test"}, {"id": "d", "desc": "t"}]"#;
    for (name, text) in [("skill.csv", sheet), ("skill.json", json)] {
        let refusal = build(name, text, &ReadOptions::default()).err().unwrap();
        assert!(refusal.contains("game.data.skip_tags"), "{refusal}");
        assert_eq!(build(name, text, &ReadOptions::default().allow_test_rows()).unwrap().rows[0].1, 3);
        let released = build(name, text, &ReadOptions::default().skip_tag("TEST")).unwrap();
        assert_eq!(
            stored_rows(&released),
            "[\"a\",\"\",[\"x\",\"y\"],null,null]\n[\"d\",\"t\",[],null,null]"
        );
        assert_eq!(released.warnings, []);
    }
}

#[test]
fn field_that_no_object_has_is_reported_once() {
    expect![[r#"
        the data has 1 error:
          ./fight_tbskill.json: no object has the field desc; is it "descr"? Then rename it"#]]
    .assert_eq(&read(r#"[{"id": "a", "descr": ""}, {"id": "b"}]"#).unwrap_err());
    let misspelt = read(r#"[{"id": "a", "desc": "", "cost": []}]"#).unwrap_err();
    assert!(
        misspelt.ends_with(r#"no object has the field costs; is it "cost"? Then rename it"#),
        "{misspelt}"
    );
    let built = read(r#"[{"id": "a", "desc": "", "price": []}]"#).unwrap();
    assert!(built.warnings.iter().any(|it| it.text.contains(r#"field costs; is it "price"?"#)));
}

#[test]
fn default_value_in_a_header_is_refused() {
    let built = build("skill.csv", "##,id,desc#default=x,words,costs,effect\n,a\n", &ReadOptions::default());
    assert!(built.unwrap_err().contains(r#"the attribute "default=x" is not supported"#));
}
