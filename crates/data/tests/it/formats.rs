//! Every way of saving the same rows gives the same bundle.

use std::time::{Duration, SystemTime};

use game_data::ReadOptions;

use super::{HEADER, ITEMS, Item, Rarity, build, build_all, reference, schema};

#[track_caller]
fn assert_same(name: &str, bytes: impl AsRef<[u8]>) {
    let bundle = build(name, bytes).unwrap().bundle;
    assert_eq!(bundle.document(), reference().bundle.document());
    assert_eq!(bundle.hash(), reference().bundle.hash());
}

#[test]
fn rows_are_read_without_allocation() {
    let data = reference().data;
    let sold_from = Some(SystemTime::UNIX_EPOCH + Duration::from_secs(1_896_084_000));
    let bow = Item {
        id: 2,
        name: "Bow, long".into(),
        price: 110,
        rarity: Rarity::Rare,
        drop_rate: 0.25,
        parts: vec![1],
        sold_from,
    };
    let allocations = allocation_counter::measure(|| {
        assert_eq!(data.get(&2), Some(&bow));
        assert_eq!(data.get::<Item, _>(&3), None);
        assert_eq!(data.rows::<Item>()[2].id, 9_007_199_254_740_993);
    });
    assert_eq!(allocations.count_total, 0);
}

/// They have a title, a notes column, another column order, formulas and a date cell.
#[test]
fn workbooks_give_the_same_bundle() {
    assert_same("game.xlsx", include_bytes!("files/game.xlsx"));
    assert_same("Game.ODS", include_bytes!("files/game.ods"));
    assert!(
        build("game.ods", include_bytes!("files/game.ods")).unwrap().ignored[0].ends_with("sheet Read me")
    );
}

#[test]
fn layouts_give_the_same_bundle() {
    assert_same(
        "Items.CSV",
        format!("\u{feff}Items, by id\n# price\n\n{ITEMS}\n,,,\n## 4,gone\n").replace('\n', "\r\n"),
    );
    assert_same("items.csv", ITEMS.trim_end().replace('\n', "\r"));
    assert_same(
        "items.csv",
        ITEMS.replace(',', " , ").replace("\"Bow ,  long\"", "\"Bow, long\"").replace(" \"", "\""),
    );
    assert_same(
        "items.csv",
        ITEMS.replace(",Crown", ", \"Crown\"").replace("9007199254740993", "=\"9007199254740993\""),
    );
    assert_same("items.csv", ITEMS.replace("1500", "１５００").replace("110", "1.10E+02"));
    assert_same(
        "items.csv",
        String::from_iter(ITEMS.lines().map(|line| format!("# a note,{line}\n# a comment\n"))),
    );
    let european = "sep=;\nSold From;PRICE;名称;Id;Drop-Rate;parts;rarity\n;1.500,00;Crown;9007199254740993;100%;[1,2];2\n\
                    2030/1/31 18:00;110,0;Bow, long;2.0;0,25;1;RARE\n;20.0;铁剑;1;0,3;;common\n";
    assert_same("items.csv", european);
    assert_same("items.tsv", european.replace(';', "\t"));
}

#[test]
fn encodings_give_the_same_bundle() {
    for text in [ITEMS.to_owned(), format!("\u{feff}{ITEMS}")] {
        assert_same("items.txt", Vec::from_iter(text.encode_utf16().flat_map(u16::to_le_bytes)));
        assert_same("items.txt", Vec::from_iter(text.encode_utf16().flat_map(u16::to_be_bytes)));
    }
    let gbk = encoding_rs::GBK.encode(ITEMS).0;
    assert!(build("items.csv", &gbk).unwrap_err().contains("line 2 is not valid UTF-8"));
    for bytes in [&gbk[..], ITEMS.as_bytes()] {
        let named =
            build_all(&schema(), &[("items.csv", bytes)], &ReadOptions::default().encoding("GBK").unwrap());
        assert_eq!(named.unwrap().bundle, reference().bundle);
    }
}

/// Luban writes enums as numbers and times as Unix seconds, and leaves out absent values.
#[test]
fn luban_json_gives_the_same_bundle() {
    let sword = r#"{"id": 1, "name": "铁剑", "price": 20.0, "rarity": 1, "drop_rate": 0.3, "parts": []}"#;
    let bow = r#"{"id": 2, "name": "Bow, long", "price": 110, "rarity": 2, "drop_rate": 0.25, "parts": [1], "sold_from": 1896084000}"#;
    let crown = r#"{"$type": "Hat", "id": 9007199254740993, "name": "Crown", "price": 1500, "rarity": 2, "dropRate": 1, "parts": [1, 2]}"#;
    assert_same("item_tbitem.json", format!("[{sword}, {bow}, {crown}]"));
    assert_same("tbitem.json", format!(r#"{{"1": {sword}, "2": {bow}, "9007199254740993": {crown}}}"#));
}

#[test]
fn table_may_span_files_beside_lock_files() {
    let (first, second) = ITEMS.split_at(ITEMS.find("9007").unwrap());
    let second = format!("{HEADER}{second}");
    let files = [("items.csv", first.as_bytes()), ("item.csv", second.as_bytes()), ("~$items.xlsx", b"lock")];
    assert_eq!(build_all(&schema(), &files, &ReadOptions::default()).unwrap().bundle, reference().bundle);
}

#[test]
fn only_an_editors_broken_link_is_skipped() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("items.csv"), ITEMS).unwrap();
    let build_with_link = |name| {
        std::os::unix::fs::symlink("ann@host.42", dir.path().join(name)).unwrap();
        schema().build(dir.path(), &ReadOptions::default())
    };

    assert_eq!(build_with_link(".#items.csv").unwrap().bundle, reference().bundle);
    assert!(build_with_link("more.csv").is_err());
}
