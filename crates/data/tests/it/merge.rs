//! The tables of a bundle as parts of a version.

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
fn only_the_named_tables_are_taken() {
    let live = bundle("_code=1 changed=1 gone=1 kept=1");
    let source = bundle("_code=2 changed=2 kept=2 new=2 unnamed=2");

    let combined =
        Schema::new().combine(&live, &source, &["changed", "gone", "new"].map(str::to_owned)).unwrap();
    assert_eq!(combined, bundle("_code=1 changed=2 kept=1 new=2"));
}

#[test]
fn empty_column_is_no_change() {
    let mut wider = bundle("prices=1").document().unwrap();
    let table = wider.get_mut("prices").unwrap();
    table.columns.push("note".to_owned());
    table.rows[0].push(Value::Null);

    let parts = |bundle: &Bundle| Schema::new().parts(bundle).unwrap();
    assert_eq!(parts(&Bundle::pack(&wider).unwrap()), parts(&bundle("prices=1")));
}
