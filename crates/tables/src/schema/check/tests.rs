//! Which schema changes are accepted, and the messages for those that are rejected.

use expect_test::{Expect, expect};

use super::*;
use crate::Shape;
use crate::schema::shape::{Scalar, graph};

mod meaning;
mod random;

/// `tag names kind`, such as `3 coins,gold many uint64` or `4 bag map string m1`; `m1` is message 1.
fn field(text: &str) -> Field {
    let words: Vec<_> = text.split(' ').collect();
    let value = |word: &str| match word.strip_prefix('m') {
        Some(at) => Value::Message(at.parse().unwrap()),
        None => Value::Scalar(scalar(word)),
    };
    let kind = match words[2..] {
        ["many", of] => Kind::Many(value(of)),
        ["map", key, of] => Kind::Map(scalar(key), value(of)),
        [of] => Kind::One(value(of)),
        _ => panic!("{text}"),
    };
    let names = words[1].split(',').map(str::to_owned).collect();
    Field::new(words[0].parse().unwrap(), names, kind)
}

fn scalar(word: &str) -> Scalar {
    Scalar::ALL.into_iter().find(|scalar| scalar.to_string() == word).unwrap()
}

/// `names`: the present one, then earlier ones. Each message is its fields.
fn table(id: u32, names: &str, key: &str, messages: &[&[&str]]) -> TableShape {
    let messages = messages.iter().map(|fields| fields.iter().map(|text| field(text)).collect()).collect();
    let names = names.split(',').map(str::to_owned).collect();
    TableShape { id: TableId(id), names, key: key.to_owned(), graph: Graph { messages } }
}

/// Registers the versions in order.
fn registered(versions: &[TableShape]) -> Schema {
    versions.iter().fold(Schema::default(), |schema, version| {
        merge(&schema, std::slice::from_ref(version)).unwrap().unwrap_or(schema)
    })
}

fn refused(before: &[TableShape], mine: &[TableShape], words: &Expect) {
    let refused = merge(&registered(before), mine).unwrap_err();
    words.assert_eq(&refused.iter().map(|one| format!("{one}\n")).collect::<String>());
}

fn shown(schema: &Schema) -> String {
    let mut out = String::new();
    for table in &schema.tables {
        out += &format!("{} {} {}\n", table.id.0, table.names.join(","), table.key);
        for (at, message) in table.graph.messages.iter().enumerate() {
            for field in message {
                let of = field.kind.message().map_or_else(String::new, |at| format!(" m{at}"));
                out += &format!("  m{at}: {} {} {}{of}\n", field.tag, field.names.join(","), field.kind);
            }
        }
    }
    out
}

const PURSE: &[&[&str]] =
    &[&["1 gold uint64", "2 places many m1", "3 bag map string m1"], &["1 seller string"]];

fn purse() -> TableShape {
    table(1, "purse", "u64", PURSE)
}

#[test]
fn schema_grows_and_allows_rollback() {
    let next = table(
        1,
        "wallet,purse",
        "u64",
        &[
            &["1 coins,gold uint64", "2 places many m1", "4 new many int32"],
            &["1 seller string", "9 next m2"],
            &["1 deep bool"],
        ],
    );
    let schema = registered(&[purse(), next.clone(), table(0, "other", "text", &[&[]])]);
    expect![[r#"
        0 other text
        1 purse,wallet u64
          m0: 1 gold,coins uint64
          m0: 2 places repeated message m1
          m0: 3 bag map of string to message m2
          m0: 4 new repeated int32
          m1: 1 seller string
          m1: 9 next message m3
          m2: 1 seller string
          m3: 1 deep bool
    "#]]
    .assert_eq(&shown(&schema));
    // Also when the renamed version no longer lists its former name.
    let later = table(1, "wallet", "u64", &[&["1 coins uint64"]]);
    for version in [purse(), next, later] {
        assert_eq!(merge(&schema, &[version]), Ok(None));
    }
    assert_eq!(stored::read(&stored::write(&schema)), Ok(schema));
}

#[test]
fn each_incompatibility_is_reported_with_its_fix() {
    refused(
        &[purse(), table(2, "score", "u64", &[&[]])],
        &[
            table(2, "rank", "u64", &[&[]]),
            table(3, "purse", "u64", &[&[]]),
            table(4, "rating,score", "u64", &[&[]]),
            table(
                1,
                "purse",
                "u64",
                &[
                    &["1 gold int64", "2 place m1", "3 bag map uint64 m1"],
                    &["1 seller,name bytes", "2 more bool"],
                ],
            ),
        ],
        &expect![[r#"
            table `rank`: id 2 is registered to table `score`; give the new table its own id, or add `was = "score"` if `score` was renamed
            table `purse`: `purse` is registered with id 1, not 3; restore id 1, or give the new table its own name
            table `rating`: `score` is registered with id 2, not 4; restore id 2, or give the new table its own name
            table `purse`, field `gold`: tag 1 cannot change from uint64 to int64; leave tag 1 to `gold` and use a new tag
            table `purse`, field `place`: tag 2 cannot change from repeated message to message; leave tag 2 to `places` and use a new tag
            table `purse`, field `bag`: tag 3 cannot change from map of string to message to map of uint64 to message; leave tag 3 to `bag` and use a new tag
        "#]],
    );
    refused(
        &[purse()],
        &[table(1, "purse", "(u64,text)", PURSE)],
        &expect![[r#"
            table `purse`: the key type cannot change from `u64` to `(u64,text)`; create a table with a new id and move the records in a transaction
        "#]],
    );
    refused(
        &[purse()],
        &[table(1, "purse", "u64", &[&["1 silver uint64", "2 places many m1"], &["1 buyer string"]])],
        &expect![[r#"
            table `purse`, field `silver`: tag 1 is registered to `gold`; use a new tag, or add `was = "gold"` if `gold` was renamed
            table `purse`, field `places.buyer`: tag 1 is registered to `seller`; use a new tag, or add `was = "seller"` if `seller` was renamed
        "#]],
    );
}

/// A field that was removed keeps its tag for ever, also when the version that removed it was registered.
#[test]
fn removed_tag_cannot_be_reused() {
    let without = table(1, "purse", "u64", &[&["2 silver uint64"]]);
    refused(
        &[table(1, "purse", "u64", &[&["1 gold uint64"]]), without],
        &[table(1, "purse", "u64", &[&["1 copper uint64", "2 silver uint64"]])],
        &expect![[r#"
            table `purse`, field `copper`: tag 1 is registered to `gold`; use a new tag, or add `was = "gold"` if `gold` was renamed
        "#]],
    );
}

/// A conflict between two tables of one provider, which `Db::table` does not detect.
#[test]
fn tables_of_one_version_are_cross_checked() {
    refused(
        &[],
        &[purse(), table(2, "purse", "u64", PURSE)],
        &expect![[r#"
            table `purse`: `purse` is registered with id 1, not 2; restore id 1, or give the new table its own name
        "#]],
    );
}

#[test]
fn limits_are_enforced() {
    let long = "n".repeat(NAME_BYTES_MAX + 1);
    for (names, field) in [(long.as_str(), "1 a bool".to_owned()), ("t", format!("1 {long} bool"))] {
        let error = merge(&Schema::default(), &[table(1, names, "u64", &[&[&field]])]).unwrap_err();
        assert!(error[0].why.ends_with("has 65 bytes; at most 64"), "{}", error[0]);
    }
    let exact = "n".repeat(NAME_BYTES_MAX);
    assert!(merge(&Schema::default(), &[table(1, &exact, "u64", &[&[&format!("1 {exact} bool")]])]).is_ok());
    let fields = |count: u32| {
        let mut wide = table(1, "wide", "u64", &[&[]]);
        wide.graph.messages[0] = (1..=count).map(|tag| field(&format!("{tag} f{tag} bool"))).collect();
        merge(&Schema::default(), &[wide])
    };
    assert!(fields(4_096).is_ok() && fields(4_097).is_err());
    let messages = |count: usize| {
        let mut deep = table(1, "deep", "u64", &[&[]]);
        deep.graph.messages = (1..count).map(|next| vec![field(&format!("1 next m{next}"))]).collect();
        deep.graph.messages.push(Vec::new());
        merge(&Schema::default(), &[deep])
    };
    assert!(messages(1_000).is_ok() && messages(1_001).is_err());
    let many = |count: u32| -> Vec<_> {
        let long = |tag| field(&format!("{tag} {tag:0>64} bool"));
        let one = |id| {
            let mut one = table(id, &format!("t{id}"), "u64", &[&[]]);
            one.graph.messages[0] = (1..=4_000).map(long).collect();
            one
        };
        (1..=count).map(one).collect()
    };
    assert!(merge(&Schema::default(), &many(13)).is_ok());
    let error = merge(&Schema::default(), &many(14)).unwrap_err();
    assert!(error.len() == 14 && error[0].why.ends_with("at most 4194304"), "{}", error[0]);
}

/// One version has one type in two places where another has two: neither gets the other's fields.
#[test]
fn shared_type_can_be_split() {
    let one = table(1, "t", "u64", &[&["1 a m1", "2 b m1"], &["1 x bool"]]);
    let two = table(
        1,
        "t",
        "u64",
        &[&["1 a m1", "2 b m2"], &["1 x bool", "2 y bool"], &["1 x bool", "2 z string"]],
    );
    let schema = registered(&[one.clone(), two.clone()]);
    expect![[r#"
        1 t u64
          m0: 1 a message m1
          m0: 2 b message m2
          m1: 1 x bool
          m1: 2 y bool
          m2: 1 x bool
          m2: 2 z string
    "#]]
    .assert_eq(&shown(&schema));
    assert_eq!(merge(&schema, &[one]), Ok(None));
    assert_eq!(merge(&schema, &[two]), Ok(None));
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
#[record(crate = "crate")]
struct Tree {
    #[prost(message, optional, boxed)]
    left: Option<Box<Self>>,
    #[prost(message, repeated)]
    others: Vec<Tree>,
    #[prost(oneof = "Leaf", tags = "7, 4")]
    leaf: Option<Leaf>,
    #[prost(enumeration = "Color", repeated, packed = "false")]
    colors: Vec<i32>,
    #[prost(hash_map = "string, message", tag = "20")]
    named: std::collections::HashMap<String, Tree>,
}

#[derive(Clone, PartialEq, prost::Oneof, Shape)]
#[record(crate = "crate")]
enum Leaf {
    #[prost(string, tag = "7")]
    #[record(was = "title")]
    PlainText(String),
    #[prost(message, tag = "4")]
    Inner(Box<Tree>),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, prost::Enumeration)]
#[repr(i32)]
enum Color {
    Red = 0,
}

/// Messages may be recursive in every way, and implicit tags follow `prost`.
#[test]
fn derived_shape_matches_the_message() {
    let table =
        TableShape { id: TableId(1), names: vec!["t".into()], key: "u8".into(), graph: graph::<Tree>() };
    let all = registered(&[table]);
    expect![[r#"
        1 t u8
          m0: 1 left message m0
          m0: 2 others repeated message m0
          m0: 4 inner message m0
          m0: 7 title,plain_text string
          m0: 8 colors repeated int32
          m0: 20 named map of string to message m0
    "#]]
    .assert_eq(&shown(&all));
    let tree = Tree {
        left: Some(Box::default()),
        leaf: Some(Leaf::PlainText("a".into())),
        colors: vec![Color::Red as i32],
        ..Tree::default()
    };
    assert_eq!(keys(&prost::Message::encode_to_vec(&tree)), [1, 7, 8]);
}

/// The tags of a message of short fields.
fn keys(mut bytes: &[u8]) -> Vec<u8> {
    let mut tags = Vec::new();
    while let [key, rest @ ..] = bytes {
        tags.push(key >> 3);
        bytes = if key & 7 == 2 { &rest[1 + usize::from(rest[0])..] } else { &rest[1..] };
    }
    tags
}

/// Corrupt or unsupported schema bytes.
#[test]
fn unreadable_schema_is_reported() {
    assert_eq!(stored::read(&[]), Ok(Schema::default()));
    assert!(stored::read(&[0xff]).unwrap_err().starts_with("it is damaged"));
    assert!(stored::read(&[8, 3]).unwrap_err().starts_with("a later release has written it in format 3"));
    // A table without messages, and a field of a message that there is none of.
    for damaged in [&[8, 1, 18, 2, 8, 1][..], &[8, 1, 18, 8, 34, 6, 10, 4, 24, 1, 48, 9]] {
        assert!(stored::read(damaged).unwrap_err().starts_with("it is damaged"), "{damaged:?}");
    }
}
