//! Data files as people save them. XlsxWriter has written `formats.xlsx` and `layout.xlsx`, and LibreOffice the other
//! workbooks in `files/` except `uncalculated.xlsx`.

#![cfg(test)]

mod bundles;
mod cells;
mod clients;
mod errors;
mod formats;
mod keys;
mod luban;
mod merge;
mod omissions;
mod sheets;
mod xlsx;

use std::time::SystemTime;

use game_data::{Built, Check, ReadOptions, Schema};
use redirect_macros::{Choice, Row};

#[derive(Debug, Clone, Copy, PartialEq, Choice)]
#[row(crate = "game_data")]
enum Rarity {
    Common = 1,
    Rare = 2,
}

#[derive(Debug, PartialEq, Row)]
#[row(crate = "game_data", table = "items", alias = "item", check = check_item)]
struct Item {
    #[row(key, client)]
    id: u64,
    #[row(client, alias = "名称")]
    name: String,
    price: u32,
    rarity: Rarity,
    drop_rate: f64,
    #[row(references = Item)]
    parts: Vec<u64>,
    sold_from: Option<SystemTime>,
}

fn check_item(item: &Item, check: &mut Check<'_>) {
    assert_ne!(item.name, "panic");
    let parts: u32 = item.parts.iter().map(|id| check.data().get::<Item, _>(id).unwrap().price).sum();
    check.require(item.price >= parts, "price", "it is cheaper than its parts");
}

const HEADER: &str = "id,name,price,rarity,drop_rate,parts,sold_from\n";
const ITEMS: &str = "id,name,price,rarity,drop_rate,parts,sold_from
1,铁剑,20,Common,0.3,,
2,\"Bow, long\",110,Rare,0.25,1,2030-01-31T10:00:00Z
9007199254740993,Crown,1500,Rare,1,1|2,
";

fn schema() -> Schema {
    Schema::new().table::<Item>()
}

/// Builds a directory with these files. An error names them without the directory.
fn build_all(schema: &Schema, files: &[(&str, &[u8])], options: &ReadOptions) -> Result<Built, String> {
    let dir = tempfile::tempdir().unwrap();
    files.iter().for_each(|(name, bytes)| std::fs::write(dir.path().join(name), bytes).unwrap());
    schema
        .build(&dir, options)
        .map_err(|problems| problems.to_string().replace(dir.path().to_str().unwrap(), "."))
}

fn build(name: &str, bytes: impl AsRef<[u8]>) -> Result<Built, String> {
    build_all(
        &schema(),
        &[(name, bytes.as_ref())],
        &ReadOptions::default().time_zone("Asia/Shanghai").unwrap(),
    )
}

fn reference() -> Built {
    build("items.csv", ITEMS).unwrap()
}

/// Returns the rows of the bundle as lines of JSON.
fn stored_rows(built: &Built) -> String {
    let rows = built.bundle.document().unwrap().into_values().flat_map(|table| table.rows);
    rows.map(|row| serde_json::json!(row).to_string()).collect::<Vec<_>>().join("\n")
}
