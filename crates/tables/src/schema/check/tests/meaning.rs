//! Numbers that get another name, and names that get another number.

use super::*;
use crate::schema::EnumValue;

/// A table with one field of the enum `Calling`, such as `0=WARRIOR 1=WIZARD,MAGE`. `!MAGE` is a reserved name.
fn hero(values: &str) -> TableShape {
    let mut enumeration = Enumeration { names: vec!["Calling".to_owned()], ..Enumeration::default() };
    for word in values.split(' ') {
        match word.split_once('=') {
            Some((number, names)) => enumeration.values.push(EnumValue {
                number: number.parse().unwrap(),
                names: names.split(',').map(str::to_owned).collect(),
            }),
            None => enumeration.reserved.push(word[1..].to_owned()),
        }
    }

    let mut table = table(1, "hero", "u64", &[&["1 calling int32"]]);
    table.graph.messages[0][0].enumeration = Some(Box::new(enumeration));
    table
}

/// Returns whether the last version passes after the earlier ones, each of which is stored and read again.
fn passes(versions: &[TableShape]) -> bool {
    let (last, earlier) = versions.split_last().unwrap();
    let schema = stored::read(&stored::write(&registered(earlier))).unwrap();
    merge(&schema, std::slice::from_ref(last)).is_ok()
}

fn values_pass(versions: &[&str]) -> bool {
    passes(&versions.iter().map(|values| hero(values)).collect::<Vec<_>>())
}

#[test]
fn change_of_meaning_is_reported_with_its_fix() {
    let first = [hero("0=WARRIOR 1=MAGE")];
    refused(
        &first,
        &[hero("0=WARRIOR 1=ARCHER 2=MAGE")],
        &expect![[r#"
        table `hero`, field `calling`: number 1 of the enum `Calling` is registered to `MAGE`, so stored records would read as `ARCHER`; give `ARCHER` a new number, or derive `Shape` for the enum and add `#[record(was = "MAGE")]` if `MAGE` was renamed
    "#]],
    );
    refused(
        &first,
        &[hero("0=WARRIOR 2=MAGE")],
        &expect![[r#"
        table `hero`, field `calling`: `MAGE` of the enum `Calling` is registered with number 1, not 2, so stored records would lose it; restore number 1, or give the new value its own name
    "#]],
    );
    refused(
        &[purse()],
        &[table(1, "purse", "u64", &[&["9 gold int64"]])],
        &expect![[r#"
        table `purse`, field `gold`: `gold` is registered with tag 1, not 9, so stored records would lose it; restore tag 1, or give the new field its own name
    "#]],
    );
}

#[test]
fn values_may_come_and_go_but_never_be_reused() {
    assert!(values_pass(&["0=A 1=B", "0=A 1=B 2=C", "0=A 2=C", "0=A 1=B"]));
    assert!(!values_pass(&["0=A 1=B", "0=A", "0=A 1=C"]));
    assert!(!values_pass(&["0=A 1=B", "0=A", "0=A 2=B"]));
}

#[test]
fn declared_rename_passes_and_rolls_back() {
    for renamed in ["1=WIZARD,MAGE", "1=WIZARD !MAGE"] {
        assert!(values_pass(&["1=MAGE", renamed, "1=WIZARD", "1=MAGE"]), "{renamed}");
    }
    assert!(!values_pass(&["1=MAGE", "2=WIZARD,MAGE"]));
    assert!(!values_pass(&["1=MAGE", "1=WIZARD !MAGE", "1=ARCHER !MAGE"]));
}

/// A migration then rewrites the records.
#[test]
fn name_moves_once_its_number_has_declared_another() {
    assert!(values_pass(&["1=MAGE", "1=OLD_MAGE,MAGE 2=MAGE", "2=MAGE"]));

    let moved = table(1, "purse", "u64", &[&["1 old_gold,gold uint64", "9 gold int64"]]);
    assert!(passes(&[purse(), moved]));
}

#[test]
fn reserved_name_declares_the_rename_of_a_field() {
    let mut renamed = table(1, "purse", "u64", &[&["1 coins uint64"]]);
    assert!(!passes(&[purse(), renamed.clone()]));

    renamed.graph.messages[0][0].reserved.push("gold".to_owned());
    assert!(passes(&[purse(), renamed, purse()]));
}

#[test]
fn rust_and_scripts_name_the_same_values() {
    let schema = registered(&[hero("0=CALLING_UNSPECIFIED 1=FIRE_MAGE")]);
    assert_eq!(merge(&schema, &[hero("0=Unspecified 1=FireMage")]), Ok(None));

    let mut renamed_type = hero("0=ROLE_UNSPECIFIED 1=FIRE_MAGE");
    renamed_type.graph.messages[0][0].enumeration.as_mut().unwrap().names = vec!["Role".to_owned()];
    assert!(merge(&schema, &[renamed_type]).is_ok());
}

/// Release 1859de7 has registered every enum as an `int32`.
#[test]
fn values_outlast_a_version_with_a_plain_integer() {
    let plain = table(1, "hero", "u64", &[&["1 calling int32"]]);
    assert!(passes(&[plain.clone(), hero("1=MAGE"), plain.clone(), hero("1=MAGE")]));
    assert!(!passes(&[plain.clone(), hero("1=MAGE"), plain, hero("1=ARCHER")]));
}

/// The bytes are the fixture of the field. Release 1859de7 writes and reads only those before it.
#[test]
fn values_are_a_further_field_of_format_1() {
    let bytes = stored::write(&registered(&[hero("1=MAGE")]));
    let field = b"\x08\x01\x12\x07calling\x18\x01\x28\x01\x3a\x13\x0a\x07Calling\x12\x08\x08\x02\x12\x04MAGE";
    assert!(bytes.starts_with(&[8, 1]) && bytes.ends_with(field), "{bytes:?}");
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, prost::Enumeration, Shape)]
#[record(crate = "crate")]
#[repr(i32)]
enum Calling {
    #[record(was = "Mage")]
    Wizard = 1_000_000,
    Warrior = -1,
}

#[derive(Clone, PartialEq, prost::Message, Shape)]
#[record(crate = "crate")]
struct Hero {
    #[prost(enumeration = "Calling", tag = "1")]
    calling: i32,
    #[prost(btree_map = "string, enumeration(super::Color)", tag = "2")]
    colors: BTreeMap<String, i32>,
}

#[test]
fn derive_lists_or_probes_the_values() {
    let mut found = String::new();
    for field in &graph::<Hero>().messages[0] {
        let Enumeration { names, values, .. } = field.enumeration.as_deref().unwrap();
        for value in values {
            found += &format!("{} {}={}\n", names[0], value.number, value.names.join(","));
        }
    }
    assert_eq!(found, "Calling -1=Warrior\nCalling 1000000=Wizard,Mage\nColor 0=Red\n");
}
