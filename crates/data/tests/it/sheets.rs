//! Formulas, merged ranges and hidden sheets.

use expect_test::expect;
use game_data::{Check, ReadOptions, Schema};
use redirect_macros::Row;

use super::xlsx::{Book, texts};
use super::{build, build_all, reference, stored_rows};

#[derive(Row)]
#[row(crate = "game_data", table = "shop", check = check_offer)]
struct Offer {
    #[row(key)]
    id: String,
    cards: Vec<String>,
    #[expect(dead_code, reason = "the tests read the stored values")]
    limit: Option<u32>,
}

fn check_offer(offer: &Offer, check: &mut Check<'_>) {
    check.require(!offer.cards.is_empty(), "cards", "it has no cards");
}

/// Returns the rows or the errors.
fn read_file(name: &str, bytes: &[u8]) -> String {
    let built = build_all(&Schema::new().table::<Offer>(), &[(name, bytes)], &ReadOptions::default());
    built.map_or_else(|error| error.split_once(":\n  ").unwrap().1.to_owned(), |built| stored_rows(&built))
}

fn read(rows: &[&str], merged: &[&str]) -> String {
    let book = Book { rows: rows.iter().map(|row| texts(row)).collect(), merged, ..Book::default() };
    read_file("shop.xlsx", &book.bytes())
}

/// XlsxWriter stores 0 for a formula, and other libraries keep the result from before their changes.
#[test]
fn formula_awaiting_calculation_is_an_error() {
    let read = |limit: &str, calculation| {
        let rows = vec![texts("id,cards,limit"), texts("a,Ember") + limit, texts("b,Moon")];
        read_file("shop.xlsx", &Book { rows, calculation, ..Book::default() }.bytes())
    };
    let zero = "<c><f>1-1</f><v>0</v></c>";
    assert!(read(zero, "").starts_with(r#"["a",["Ember"],0]"#));
    assert!(read(zero, "calcMode=\"manual\"").starts_with(r#"["a",["Ember"],0]"#));
    assert!(read("<c><v>0</v></c>", "fullCalcOnLoad=\"1\"").starts_with(r#"["a",["Ember"],0]"#));
    assert!(read("<c t=\"str\"><f>\"\"</f><v></v></c>", "").starts_with(r#"["a",["Ember"],null]"#));
    for settings in ["fullCalcOnLoad=\"true\"", "calcCompleted=\"0\"", "calcMode=\"manual\" calcOnSave=\"0\""]
    {
        assert!(read(zero, settings).contains("row 2, column C (limit): the formula"), "{settings}");
    }

    let rows = vec![texts("##,id,cards,limit"), "<c><f>F2</f></c>".to_owned() + &texts("a,Ember")];
    let tagged = read_file("shop.xlsx", &Book { rows, ..Book::default() }.bytes());
    assert!(tagged.contains("row 2: in the tags, the formula has no stored result"), "{tagged}");

    let array = read("<c><f t=\"array\" ref=\"C2:C3\">E2:E3</f></c>", "");
    assert!(array.contains("row 3, column C (limit): the formula has no stored result"), "{array}");
}

/// The files have a list under a merged header, a value that is merged over two rows, and a hidden sheet with an old row.
#[test]
fn merged_ranges_and_hidden_sheet_give_the_same_bundle() {
    let files: [(_, &[u8]); 2] =
        [("a.xlsx", include_bytes!("files/layout.xlsx")), ("a.ods", include_bytes!("files/layout.ods"))];
    for (name, bytes) in files {
        let built = build(name, bytes).unwrap();
        assert_eq!(stored_rows(&built), stored_rows(&reference()));
        assert!(built.warnings[0].to_string().contains("sheet item: the sheet is hidden"));
    }

    let exported = "id,name,price,rarity,drop_rate,parts,,sold_from\n1,a,1,rare,0,,,\n2,b,2,rare,0,1,1,\n";
    assert!(stored_rows(&build("items.csv", exported).unwrap()).ends_with("[1,1],null]"));
}

#[test]
fn list_over_several_columns_loses_no_value() {
    let row = "a,Ember,,Moon|Star,1";
    let whole = r#"["a",["Ember","Moon","Star"],1]"#;
    assert_eq!(read(&["id,cards,,,limit", row], &["B1:D1"]), whole);
    expect!["./shop.xlsx, sheet Sheet1, row 2, column D: the value has no header; give its column a name, or add it to the list cards by writing [cards above the list's first column and cards] above its last"].assert_eq(&read(&["id,cards,,,limit", row], &[]));
    assert_eq!(read(&["id,[cards,,cards],limit", row], &[]), whole);
    assert!(read(&["id,cards,,,limit", row], &["B1:C1"]).contains("column D: the value has no header"));
    assert_eq!(read(&["id,limit,cards", "a,1,Ember,,a note"], &[]), r#"["a",["Ember"],1]"#);
}

#[test]
fn merged_cell_applies_to_each_of_its_rows() {
    let rows = ["id,cards,limit", "a,Ember,1", "b,Moon,9", "c,Star"];
    expect![[r#"
        ["a",["Ember"],1]
        ["b",["Moon"],1]
        ["c",["Star"],null]"#]]
    .assert_eq(&read(&rows, &["C2:C3"]));
    expect!["./shop.xlsx, sheet Sheet1, row 4, column C (limit): the cell is merged with another column; unmerge it, and enter each column's value"].assert_eq(&read(&rows, &["B4:C4"]));
    expect!["./shop.xlsx, sheet Sheet1, row 2, column C to D (limit): its header spans several columns, but it takes one value; enter that in the first column alone"].assert_eq(&read(&["id,cards,limit", "a,Ember,1,2"], &["C1:D1"]));
}

/// A missing column is one error, without those of the game's rules for each row.
#[test]
fn missing_tables_and_columns_name_the_remedy() {
    let rows = vec![texts("id,cards,limit"), texts("a,Ember")];
    let hidden = Book { rows, state: "state=\"veryHidden\"", ..Book::default() };
    let errors = [
        read_file("shop.xlsx", &hidden.bytes()),
        read(&["Number,Goods", "1,Ember"], &[]),
        read_file("shop (1).csv", b""),
        read_file("notes.txt", b""),
        read(&["id,card,limit", "a,Ember"], &[]),
        read(&["cards,limit", "Ember"], &[]),
    ];
    expect![[r#"
        ./shop.xlsx, sheet Sheet1: the sheet is hidden, so its rows are left out; unhide it to use them
        ./shop.xlsx, sheet Sheet1: the sheet has no header; add a row with the names id, cards, limit
        .: no sheet or file is named shop; these belong to no table: ./shop (1).csv; if ./shop (1).csv has its rows, rename that to shop
        .: no sheet or file is named shop; these belong to no table: ./notes.txt; add a sheet, a CSV file or a JSON file of that name, with the columns id, cards, limit
        ./shop.xlsx, sheet Sheet1, row 1: the header lacks the column cards; is it "card"? Then rename it
        ./shop.xlsx, sheet Sheet1, row 1: the header lacks the column id; add it"#]].assert_eq(&errors.join("\n"));
}

#[test]
fn upload_keeps_the_tables_without_a_file() {
    let schema = super::schema().table::<Offer>();
    let options = ReadOptions::default();
    let files: [(_, &[u8]); 2] =
        [("items.csv", super::ITEMS.as_bytes()), ("shop.csv", b"id,cards,limit\na,Ember,1")];
    let current = build_all(&schema, &files, &options).unwrap().bundle;
    let upload = |name: &str, text: &'static str| {
        schema.build_upload(&[(name.to_owned(), text.into())], &current, &options)
    };

    let built = upload("shop.csv", "id,cards,limit\nb,Moon,").unwrap();
    assert_eq!(built.kept, ["items"]);
    assert_eq!(built.rows, [("items".to_owned(), 3), ("shop".to_owned(), 1)]);
    assert_eq!(built.data.rows::<Offer>()[0].id, "b");
    let misnamed = upload("shop (1).csv", "").unwrap_err().to_string();
    assert!(misnamed.ends_with("like a table: shop (1).csv; rename it to one of items, shop"), "{misnamed}");
}

#[test]
fn malformed_xml_names_the_cause() {
    let error = read_file("shop.xlsx", &Book { rows: vec!["</stray>".into()], ..Book::default() }.bytes());
    assert!(error.contains("stray"), "{error}");
}
