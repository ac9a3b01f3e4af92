//! Mistakes in files and declarations.

use expect_test::expect;
use game_data::{ReadOptions, Schema};
use redirect_macros::Row;

use super::{HEADER, ITEMS, Item, build, build_all, schema};

/// Line 8 refers to a row with an invalid cell, which is no second error.
#[test]
fn all_errors_are_reported_with_their_place() {
    let rows = "1,a,many,Epic,0,,\n\n2,b,5,rare,0,,\n2,c,-1,rare,0,7,\n3,d,4,rare,0,6,\n,e,1,rare,NaN,,\n4,f,1,rare,0,1,\n5,,1,rare,0,,\n6,g,9,rare,0,,\n";
    expect![[r#"
        the data has 9 errors:
          ./items.csv, row 2, column C (price): "many" is not a whole number
          ./items.csv, row 2, column D (rarity): "Epic" is not one of Common, Rare
          ./items.csv, row 5, column A (id): the key "2" is already used in ./items.csv, row 4
          ./items.csv, row 5, column C (price): -1 is not between 0 and 4294967295
          ./items.csv, row 5, column F (parts): table items has no row with the key "7"
          ./items.csv, row 6, column C (price): it is cheaper than its parts
          ./items.csv, row 7, column A (id): the key is missing; enter one, or begin the row with ##
          ./items.csv, row 7, column E (drop_rate): "NaN" is not a number
          ./items.csv, row 9, column B (name): the value is missing, and the column is not optional; enter one"#]].assert_eq(&build("items.csv", format!("{HEADER}{rows}")).unwrap_err());
}

#[test]
fn ambiguous_values_name_their_cause() {
    let rows = "1,a,\"1,234\",rare,\"0,5\",,\n1.23457E+17,b,1.000,rare,1.250,,\n3,c,2-Jan,rare,0,\"1,3\",01/02/2030\n\
                4,d,1,234,rare,0,,\n#5,#REF!,1,rare,0,,2030-01-31\n";
    let text = format!("{HEADER}{rows}");
    expect![[r##"
        the data has 11 errors:
          ./items.csv, row 2, column C (price): "1,234" is ambiguous: "," could separate thousands or decimals; write 1234 or 1.2340
          ./items.csv, row 3, column A (id): the spreadsheet may have rounded "1.23457E+17"; format the column as text and enter all digits again
          ./items.csv, row 3, column C (price): "1.000" is ambiguous: "." could separate thousands or decimals; write 1000 or 1.0000
          ./items.csv, row 3, column E (drop_rate): "1.250" is ambiguous: "." could separate thousands or decimals; write 1250 or 1.2500
          ./items.csv, row 4, column C (price): the spreadsheet has turned the value into the date "2-Jan"; format the column as text and enter it again
          ./items.csv, row 4, column F (parts): "1,3" could be one value or several; separate values with |, and end a single one with |
          ./items.csv, row 4, column G (sold_from): "01/02/2030" is not a time with the year first, such as 2030-01-31 18:00+08:00
          ./items.csv, row 5: the line has more values than the header; put a value with a separator, such as 1,234, in quotes
          ./items.csv, row 6, column A (id): "#5" could be a key or a comment; begin a comment row with ##
          ./items.csv, row 6, column B (name): the formula has failed with "#REF!"; correct it, or enter the value
          ./items.csv, row 6, column G (sold_from): "2030-01-31" has no time zone; add an offset such as +08:00, or set game.data.time_zone"##]].assert_eq(
        &build_all(&schema(), &[("items.csv", text.as_bytes())], &ReadOptions::default()).unwrap_err(),
    );
}

#[test]
fn changes_by_the_spreadsheet_are_errors() {
    let xlsx = build("a.xlsx", include_bytes!("files/mistakes.xlsx")).unwrap_err();
    expect![[r##"
        the data has 5 errors:
          ./a.xlsx, sheet Items, row 2, column A (id): the spreadsheet may have rounded "1.23456789012346e17"; format the column as text and enter all digits again
          ./a.xlsx, sheet Items, row 3, column B (name): the spreadsheet has turned the value into the date "2030-03-01"; format the column as text and enter it again
          ./a.xlsx, sheet Items, row 3, column C (price): the formula has failed with "#DIV/0!"; correct it, or enter the value
          ./a.xlsx, sheet Items, row 4, column B (name): the spreadsheet has turned the value into a time of day; format the column as text and enter it again
          ./a.xlsx, sheet Items, row 4, column C (price): "1,234" is ambiguous: "," could separate thousands or decimals; write 1234 or 1.2340"##]].assert_eq(&xlsx);
    assert_eq!(
        build("a.ods", include_bytes!("files/mistakes.ods")).unwrap_err().replace(".ods", ".xlsx"),
        xlsx
    );
    let uncalculated = build("a.xlsx", include_bytes!("files/uncalculated.xlsx")).unwrap_err();
    assert!(
        uncalculated.contains("row 5, column B (price): the formula has no stored result"),
        "{uncalculated}"
    );
}

#[test]
fn unusable_files_name_the_remedy() {
    let long = ITEMS.replace("Crown", &"x".repeat(300_000));
    for (name, text, expected) in [
        (
            "items.csv",
            &*ITEMS.replace("sold_from", "sold_form"),
            "lacks the column sold_from; is it \"sold_form\"?",
        ),
        ("items.csv", &ITEMS.replace("sold_from", "sold_from,Price"), "the columns C and H are both price"),
        ("items.csv", &ITEMS.replace("Crown", "\"Crown"), "line 4 has a quote that is not closed"),
        ("items.csv", &ITEMS.replace("铁剑", "\"铁剑"), "line 2 has a quote that is not closed"),
        ("items.csv", &ITEMS.replace("Crown", "panic"), "row 4: the game's rule panicked"),
        ("items.csv", &long, "row 4: the row exceeds 256 KiB"),
        ("items.csv", "", "no header"),
        ("itmes.csv", ITEMS, "no sheet or file is named items; these belong to no table: ./itmes.csv"),
        ("items.xlsx", ITEMS, "save it again as XLSX or ODS"),
        ("items.xls", "", "save it as XLSX"),
        ("items.json", "[\n{\"id\": }]", "line 2 column 8"),
        ("items.json", "[{\"id\": 1, \"id\": 2}]", "this field twice"),
    ] {
        let error = build(name, text).unwrap_err();
        assert!(error.contains(expected), "{error}");
    }
}

#[test]
fn sizes_are_limited() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::File::create(dir.path().join("items.csv")).unwrap().set_len(129 << 20).unwrap();
    assert!(
        schema().build(&dir, &ReadOptions::default()).unwrap_err().to_string().contains("exceeds 128 MiB")
    );
    for (stated, expected) in [(0x7fff_ffff_u32, "exceeds 1 GiB unpacked"), (1, "no readable workbook")] {
        let mut workbook = include_bytes!("files/game.xlsx").to_vec();
        let entry = workbook.windows(4).position(|bytes| bytes == b"PK\x01\x02").unwrap();
        workbook[entry + 24..][..4].copy_from_slice(&stated.to_le_bytes());
        assert!(build("game.xlsx", workbook).unwrap_err().contains(expected));
    }
    assert!(
        build("items.json", format!("[{}]", "{},".repeat(2_000_001)))
            .unwrap_err()
            .contains("at most 2000000 rows")
    );
}

#[test]
fn declarations_are_checked() {
    #[derive(Row)]
    #[row(crate = "game_data", table = "drops")]
    struct Drop {
        #[row(key, references = Item)]
        item: String,
    }
    let error = |schema: Schema| build_all(&schema, &[], &ReadOptions::default()).unwrap_err();
    assert!(error(Schema::new().table::<Drop>()).contains("declare that table too"));
    assert!(error(schema().table::<Drop>()).contains("its type differs from the key of table items"));
    assert!(error(schema().table::<Item>()).contains("a name of its own"));
}

#[test]
fn missing_directory_names_the_cause() {
    let dir = tempfile::tempdir().unwrap();
    let error =
        schema().build(dir.path().join("missing"), &ReadOptions::default()).err().unwrap().to_string();
    assert!(error.contains("(os error 2)"), "{error}");
}
