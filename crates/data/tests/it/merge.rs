//! The comparison of a deployed folder with the live version.

use game_data::{Bundle, Schema};
use serde_json::{Value, json};

/// Each word is a table's name and its only cell, as `name=cell`.
fn bundle(tables: &str) -> Bundle {
    let table = |word: &str| {
        let (name, cell) = word.split_once('=').unwrap();
        let table = json!({ "key": 0, "columns": ["id"], "rows": [[cell]] });
        (name.to_owned(), serde_json::from_value(table).unwrap())
    };
    Bundle::pack(&tables.split_whitespace().map(table).collect()).unwrap()
}

#[test]
fn later_publications_stay() {
    let schema = Schema::new();
    let earlier = schema.digests(&bundle("_code=1 both=1 folder=1 gone=1 live=1 lost=1")).unwrap();
    let live = bundle("_code=2 both=2 folder=1 gone=1 live=2");
    let folder = bundle("_code=3 both=3 folder=3 live=1 lost=1 new=3");

    let merged = schema.merge_folder(&folder, &live, Some(&earlier)).unwrap();
    assert_eq!(merged.bundle, bundle("_code=3 both=2 folder=3 live=2 lost=1 new=3"));
    assert_eq!((merged.kept, merged.conflicts), (vec!["live".to_owned()], vec!["both".to_owned()]));

    let merged = schema.merge_folder(&folder, &live, None).unwrap();
    assert_eq!(merged.bundle, bundle("_code=3 both=2 folder=1 gone=1 live=2 lost=1 new=3"));
    assert_eq!(merged.conflicts, ["both", "folder", "gone", "live"]);
}

#[test]
fn empty_column_is_no_change() {
    let mut wider = bundle("prices=1").document().unwrap();
    let table = wider.get_mut("prices").unwrap();
    table.columns.push("note".to_owned());
    table.rows[0].push(Value::Null);

    let merged =
        Schema::new().merge_folder(&Bundle::pack(&wider).unwrap(), &bundle("prices=1"), None).unwrap();
    assert!(merged.taken.is_empty() && merged.conflicts.is_empty());
}
