//! Stored bundles, other builds and differences.

use expect_test::expect;
use game_data::{Bundle, ReadOptions, Schema, diff};
use redirect_macros::Row;
use serde_json::json;

use super::{HEADER, ITEMS, Item, build, reference, schema};

/// Never regenerate `format-1.bundle`.
#[test]
fn bundle_of_format_1_opens_whole() {
    let stored = schema().build("tests/it/files/format-1.bundle", &ReadOptions::default()).unwrap();
    assert_eq!(stored.data.rows::<Item>(), reference().data.rows::<Item>());
    assert_eq!(stored.bundle.hash(), reference().bundle.hash());
}

/// Earlier releases accepted this text.
#[test]
fn stored_text_is_not_checked_again() {
    let mut document = reference().bundle.document().unwrap();
    document.get_mut("items").unwrap().rows[0][1] = "#SPILL!".into();
    let (data, _) = schema().load(&Bundle::pack(&document).unwrap()).unwrap();
    assert_eq!(data.rows::<Item>()[0].name, "#SPILL!");
}

#[test]
fn damaged_bundle_is_refused() {
    let bytes = reference().bundle.bytes().clone();
    for end in 0..bytes.len() {
        assert!(Bundle::from_bytes(bytes.slice(..end)).is_err(), "{end}");
    }
}

#[test]
fn other_builds_need_only_their_required_columns() {
    #[derive(Row)]
    #[row(crate = "game_data", table = "items")]
    struct Later {
        #[row(key)]
        id: u64,
        #[row(alias = "price")]
        cost: f32,
        level: Option<u8>,
    }
    #[derive(Row)]
    #[row(crate = "game_data", table = "items")]
    struct Incompatible {
        #[row(key)]
        level: u8,
    }
    let (data, _) = Schema::new().table::<Later>().load(&reference().bundle).unwrap();
    assert_eq!(data.get(&2).map(|row: &Later| (row.cost, row.level)), Some((110.0, None)));
    let refusal = Schema::new().table::<Incompatible>().load(&reference().bundle).unwrap_err();
    assert_eq!(
        refusal.to_string(),
        "the data has 1 error:\n  table items: the bundle lacks the column level"
    );
}

#[test]
fn differences_name_rows_and_cells_in_pages() {
    let compare = |text: &str, skip| {
        let after = build("items.csv", text).unwrap().bundle.document().unwrap();
        json!(diff::between(&reference().bundle.document().unwrap(), &after, skip))
    };
    expect![[r#"[{"cells":[{"after":"1600","before":"1500","column":"price"}],"change":"changed","key":"9007199254740993","table":"items"}]"#]].assert_eq(&compare(&ITEMS.replace("1500", "1600"), 0)["rows"].to_string());
    let many = (10..310).fold(HEADER.to_owned(), |text, id| text + &format!("{id},a,1,rare,0,,\n"));
    let first = compare(&many, 0);
    assert_eq!(first["tables"], json!([{ "table": "items", "added": 300, "removed": 3, "changed": 0 }]));
    assert_eq!((&first["next"], &first["rows"][199]["key"]), (&json!(200), &json!("207")));
    let second = compare(&many, 200);
    assert_eq!((&second["next"], &second["rows"][0]["key"]), (&json!(null), &json!("208")));
}
