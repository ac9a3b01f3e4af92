//! Composite keys, and lists of items with their counts.

use expect_test::expect;
use game_data::{Built, ItemCount, ReadOptions, client, diff};
use prost::Message;
use redirect_macros::Row;
use serde_json::json;

use super::{ITEMS, Item, build_all, schema};

#[derive(Debug, PartialEq, Row)]
#[row(crate = "game_data", table = "levels")]
struct Level {
    #[row(key, client)]
    hero: String,
    #[row(key, client)]
    level: u32,
    #[row(client, references = Item)]
    costs: Vec<ItemCount<u64>>,
    #[row(client, references = Level)]
    ally: Option<String>,
}

const LEVELS: &str = "hero,level,costs,ally\nmage,1,,knight\nknight,10,1:2|2：30,\nknight,9,1:1,\n";

fn build(name: &str, text: &str) -> Result<Built, String> {
    let files = [("items.csv", ITEMS.as_bytes()), (name, text.as_bytes())];
    build_all(&schema().table::<Level>(), &files, &ReadOptions::default())
}

#[test]
fn rows_are_found_by_all_parts_or_the_first() {
    let data = build("levels.csv", LEVELS).unwrap().data;
    let allocations = allocation_counter::measure(|| {
        let cost = data.find::<Level, _>(("knight", &10)).unwrap().costs[1];
        assert_eq!((cost.item, cost.count), (2, 30));
        assert_eq!(data.find::<Level, _>(("mage", &10)), None);
        assert!(data.group::<Level, _>("knight").iter().map(|it| it.level).eq([9, 10]));
        assert_eq!(data.group::<Level, _>("lord"), []);
    });
    assert_eq!(allocations.count_total, 0);
}

#[test]
fn keys_items_and_counts_are_checked() {
    let rows = "knight,9,7:1,\nmage,,1:-1,\nmage,2,1,lord\nmage,3,1:05:00,\nmage,4,1:1||2:1,\n";
    expect![[r#"
        the data has 8 errors:
          ./levels.csv, row 5, column A (hero): the key "knight, 9" is already used in ./levels.csv, row 4
          ./levels.csv, row 5, column C (costs): table items has no row with the key "7"
          ./levels.csv, row 6, column B (level): the key is missing; enter one, or begin the row with ##
          ./levels.csv, row 6, column C (costs): -1 is not between 0 and 4294967295
          ./levels.csv, row 7, column C (costs): "1" is not an item with its count, such as sword:2
          ./levels.csv, row 7, column D (ally): table levels has no row with the key "lord"
          ./levels.csv, row 8, column C (costs): the spreadsheet has turned the value into a time of day; format the column as text and enter it again
          ./levels.csv, row 9, column C (costs): "1:1||2:1" has an empty value; remove the extra separator"#]].assert_eq(&build("levels.csv", &format!("{LEVELS}{rows}")).unwrap_err());
}

#[test]
fn counts_in_json_give_the_same_bundle() {
    let reference = build("levels.csv", "hero,level,costs,ally\nmage,1,1:2|2:30,\n").unwrap().bundle;
    for costs in [r#"[[1, 2], [2, 30]]"#, r#"{"1": 2, "2": 30}"#, r#"[{"id": 1, "num": 2}, "2:30"]"#] {
        let text = format!(r#"[{{"hero": "mage", "level": 1, "costs": {costs}, "ally": null}}]"#);
        assert_eq!(build("levels.json", &text).unwrap().bundle, reference, "{costs}");
    }
}

#[test]
fn differences_compare_whole_keys() {
    let document = |text: &str| build("levels.csv", text).unwrap().bundle.document().unwrap();
    let diff = json!(diff::between(&document(LEVELS), &document(&LEVELS.replace("1:1", "1:3")), 0));
    assert_eq!(diff["tables"], json!([{ "table": "levels", "added": 0, "removed": 0, "changed": 1 }]));
    assert_eq!(diff["rows"][0]["key"], "knight, 9");
}

#[test]
fn clients_receive_counts_as_messages() {
    let schema = schema().table::<Level>();
    let built = build("levels.csv", LEVELS).unwrap();
    let (_, pages) = schema.load(&built.bundle).unwrap();
    assert_eq!(pages.pages[0].rows::<Level>().unwrap(), built.data.rows::<Level>());

    let described = prost_types::FileDescriptorSet::decode(&client::descriptors(&schema)[..]).unwrap();
    let message = |name| described.file[0].message_type.iter().find(|it| it.name() == name).unwrap();
    assert_eq!(message("LevelsRow").field[2].type_name(), ".linkstead.data.LevelsCostsCount");
    assert!(message("LevelsCostsCount").field.iter().map(|it| it.name()).eq(["item", "count"]));
}
