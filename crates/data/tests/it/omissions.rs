//! Omitted columns and files, the mistakes that resemble them, and the rules that only warn.

use expect_test::expect;
use game_data::{Built, Check, ReadOptions, Schema};
use redirect_macros::Row;

use super::xlsx::{Book, texts};
use super::{ITEMS, build_all, stored_rows};

#[derive(Row)]
#[row(crate = "game_data", table = "offers", check = check_offer)]
struct Offer {
    #[row(key)]
    id: String,
    cards: Vec<String>,
    limit: Option<u32>,
}

fn check_offer(offer: &Offer, check: &mut Check<'_>) {
    check.require_in_files(offer.limit != Some(0), "limit", "it cannot be bought");
    check.warn_unless(offer.id != "empty" || !offer.cards.is_empty(), "cards", "it has no cards");
    if offer.limit == Some(1) {
        check.note("limit", "once");
    }
}

fn schema() -> Schema {
    super::schema().optional_table::<Offer>()
}

fn build(name: &str, bytes: impl AsRef<[u8]>) -> Result<Built, String> {
    build_all(&schema(), &[("items.csv", ITEMS.as_bytes()), (name, bytes.as_ref())], &ReadOptions::default())
}

#[test]
fn later_column_is_omitted_beside_notes() {
    let schema = schema().later_columns::<Offer>(&["limit"]);
    for (text, is_valid) in
        [("id,cards,remark\na,,x", true), ("id,cards,limt\na,,1", false), ("id,remark\na,x", false)]
    {
        let files = [("items.csv", ITEMS.as_bytes()), ("offers.csv", text.as_bytes())];
        assert_eq!(build_all(&schema, &files, &ReadOptions::default()).is_ok(), is_valid, "{text}");
    }
}

#[test]
fn omitted_columns_are_empty() {
    let whole = build("offers.csv", "id,cards,limit,remark\na,,,x").unwrap();
    for text in [
        "id\na",
        "id,limit\na,",
        "id,# remark\na,x",
        "id,,\na,,",
        "id,[cards,,cards]\na,,,",
        "##var,id\ntag,a",
    ] {
        assert_eq!(stored_rows(&build("offers.csv", text).unwrap()), stored_rows(&whole), "{text}");
    }
}

#[test]
fn unknown_column_beside_an_omitted_one_is_refused() {
    let error = |text| build("offers.csv", text).unwrap_err().replace("the data has 1 error:\n  ", "");
    expect![[r#"
        ./offers.csv, row 1: the header lacks the column limit; is it "limt"? Then rename it
        ./offers.csv, row 1: the header lacks cards, limit and has the unknown column B; correct that column's name, begin it with # if it has notes, or add the missing columns
        ./offers.csv, row 1: the header lacks cards, limit and has the unknown column B; correct that column's name, begin it with # if it has notes, or add the missing columns"#]]
    .assert_eq(&["id,limt\na,1", "id,most\na,1", "id,\na,1"].map(error).join("\n"));
    assert!(build("offers.json", r#"[{"id": "a", "limt": 1}]"#).unwrap_err().contains("limt"));
}

#[test]
fn optional_table_needs_no_file() {
    let built = build("readme.txt", "").unwrap();
    assert!(built.data.rows::<Offer>().is_empty());
    assert_eq!(built.omitted, ["offers"]);
    assert_eq!(built.bundle, super::reference().bundle);

    let upload = [("items.csv".to_owned(), ITEMS.into())];
    assert_eq!(
        schema().build_upload(&upload, &built.bundle, &ReadOptions::default()).unwrap().bundle,
        built.bundle
    );
}

#[test]
fn misnamed_or_hidden_table_is_no_omission() {
    assert!(build("ofers.csv", "id\na").unwrap_err().contains("rename that to offers"));
    assert!(build("offers.yaml", "").unwrap_err().contains("no sheet or file is named offers"));
    let hidden = Book { rows: vec![texts("id"), texts("a")], state: "state=\"hidden\"", ..Book::default() };
    assert!(build("offers.xlsx", hidden.bytes()).unwrap_err().contains("the sheet is hidden"));
}

#[test]
fn only_a_table_with_rows_is_emptied() {
    let omitted = build("readme.txt", "").unwrap().omitted;
    let emptied =
        |text| schema().emptied_tables(&omitted, &build("offers.csv", text).unwrap().bundle).unwrap();
    assert_eq!(emptied("id\na"), ["offers"]);
    assert!(emptied("id").is_empty());
}

#[test]
fn rule_for_files_only_warns_of_a_stored_bundle() {
    assert!(build("offers.csv", "id,limit\na,0").unwrap_err().contains("it cannot be bought"));

    let mut document = build("offers.csv", "id,limit\na,2").unwrap().bundle.document().unwrap();
    document.get_mut("offers").unwrap().rows[0][2] = 0.into();
    let stored = game_data::Bundle::pack(&document).unwrap();
    let (loaded, _) = schema().load_with_findings(&stored).unwrap();
    expect![[r#"table offers, row 1, column limit: it cannot be bought (the stored row has the key "a")"#]]
        .assert_eq(&loaded.warnings[0].to_string());

    let upload = [("items.csv".to_owned(), ITEMS.into())];
    assert_eq!(
        schema().build_upload(&upload, &stored, &ReadOptions::default()).unwrap().warnings,
        loaded.warnings
    );
}

#[test]
fn warnings_and_notes_have_their_place() {
    let built = build("offers.csv", "id,limit\nempty,1").unwrap();
    assert!(built.warnings[0].to_string().ends_with("offers.csv, row 2, column cards: it has no cards"));
    assert!(built.notes[0].to_string().ends_with("offers.csv, row 2, column B (limit): once"));
}
