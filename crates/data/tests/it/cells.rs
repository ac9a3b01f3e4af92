//! Every column type against every kind of cell and number format.

use std::time::{Duration, SystemTime};

use expect_test::expect;
use game_data::{ItemCount, Json, ReadOptions, Row, Schema};
use redirect_macros::Row;
use serde_json::Value;

use super::xlsx::{Book, number, texts};
use super::{Rarity, build_all, stored_rows};

fn options() -> ReadOptions {
    ReadOptions::default().time_zone("UTC").unwrap()
}

/// Returns the stored value of the second column, or the text of the error.
fn read<R: Row>(name: &str, bytes: &[u8]) -> Result<String, String> {
    let built = build_all(&Schema::new().table::<R>(), &[(name, bytes)], &options());
    let built = built.map_err(|error| error.split_once("row 2, column B (value): ").unwrap().1.to_owned())?;
    Ok(built.bundle.document().unwrap()["cells"].rows[0][1].to_string())
}

type Read = fn(&str, &[u8]) -> Result<String, String>;

macro_rules! typed {
    ($ty:ty) => {{
        #[derive(Row)]
        #[row(crate = "game_data", table = "cells")]
        struct Cells {
            #[row(key)]
            id: String,
            #[expect(dead_code, reason = "the test reads the stored value")]
            value: $ty,
        }
        (stringify!($ty), read::<Cells> as Read)
    }};
}

fn all_columns() -> [(&'static str, Read); 11] {
    [
        typed!(i32),
        typed!(f64),
        typed!(bool),
        typed!(String),
        typed!(Rarity),
        typed!(Duration),
        typed!(SystemTime),
        typed!(Json<Value>),
        typed!(Vec<u32>),
        typed!(Vec<String>),
        typed!(Vec<ItemCount<u32>>),
    ]
}

fn book(cell: &str, format: &str) -> Vec<u8> {
    Book { rows: vec![texts("id,value"), texts("a") + cell], format, ..Book::default() }.bytes()
}

/// Each line lists the columns that accept a cell. The displayed text as CSV gives the same value or an error, unless
/// the format hides digits.
#[test]
fn cells_give_their_meaning_or_an_error() {
    let columns = all_columns();
    let mut lines = Vec::new();
    for (cell, format, shown, hides_digits) in [
        (number(2.0), "General", "2", false),
        (number(0.15), "0%", "15%", false),
        (number(0.155), "0%", "16%", true),
        (number(42.0), "0000", "0042", false),
        (number(100_200.0), "#,##0", "100,200", false),
        (number(1.0), "0.00", "1.00", false),
        (number(-5.0), "\"$\"0;(\"$\"0)", "($5)", false),
        (number(90.0), "0\"s\"", "90s", false),
        (number(1.5), "0\"s\"", "2s", true),
        (number(5.0), "[=5]\"Rare\";0", "Rare", false),
        (number(100_000.0), "0.00E+00", "1.00E+05", true),
        (number(1.5), "# ?/?", "1 1/2", true),
        (number(3.0), ";;;", "", true),
        (number(47_514.749_999_95), "yyyy-mm-dd hh:mm", "2030-01-31 18:00", false),
        (number(47_514.75), "yyyy-mm-dd hh:mm\"+08:00\"", "2030-01-31 18:00+08:00", false),
        (number(0.0625), "h:mm", "1:30", false),
        (number(41.711_805_555_6), "[h]:mm:ss", "1001:05:00", false),
        ("<c t=\"b\"><v>1</v></c>".to_owned(), "General", "TRUE", false),
        ("<c t=\"e\"><v>#SPILL!</v></c>".to_owned(), "General", "#SPILL!", false),
        (texts("1001:5|7:2"), "General", "1001:5|7:2", false),
    ] {
        let workbook = book(&cell, format);
        let csv = format!("id,value\na,\"{shown}\"\n");
        let mut line = format!("{shown:>22}");
        for (name, read) in columns {
            let Ok(value) = read("cells.xlsx", &workbook) else { continue };
            let exported = read("cells.csv", csv.as_bytes());
            assert!(hides_digits || exported.iter().all(|it| *it == value), "{shown}, {name}: {exported:?}");
            line += &format!("  {name}={value}");
        }
        lines.push(line);
    }
    expect![[r#"
                             2  i32=2  f64=2.0  String="2"  Rarity="Rare"  Json<Value>=2  Vec<u32>=[2]  Vec<String>=["2"]
                           15%  f64=0.15  String="15%"  Json<Value>=0.15  Vec<String>=["15%"]
                           16%  f64=0.155  String="16%"  Json<Value>=0.155  Vec<String>=["16%"]
                          0042  i32=42  f64=42.0  String="0042"  Json<Value>=42  Vec<u32>=[42]  Vec<String>=["0042"]
                       100,200  i32=100200  f64=100200.0  String="100,200"  Json<Value>=100200
                          1.00  i32=1  f64=1.0  bool=true  String="1.00"  Rarity="Common"  Json<Value>=1  Vec<u32>=[1]  Vec<String>=["1.00"]
                          ($5)  i32=-5  f64=-5.0  String="($5)"  Json<Value>=-5  Vec<String>=["($5)"]
                           90s  i32=90  f64=90.0  String="90s"  Duration="1m 30s"  Json<Value>=90  Vec<u32>=[90]  Vec<String>=["90s"]
                            2s  f64=1.5  String="2s"  Json<Value>=1.5  Vec<String>=["2s"]
                          Rare  i32=5  f64=5.0  String="Rare"  Rarity="Rare"  Json<Value>=5  Vec<u32>=[5]  Vec<String>=["Rare"]
                      1.00E+05  i32=100000  f64=100000.0  Json<Value>=100000  Vec<u32>=[100000]
                         1 1/2  f64=1.5  Json<Value>=1.5
                                i32=3  f64=3.0  Json<Value>=3  Vec<u32>=[3]
              2030-01-31 18:00  SystemTime="2030-01-31T18:00:00Z"
        2030-01-31 18:00+08:00  SystemTime="2030-01-31T10:00:00Z"
                          1:30
                    1001:05:00
                          TRUE  bool=true  String="TRUE"  Json<Value>=true  Vec<String>=["TRUE"]
                       #SPILL!
                    1001:5|7:2  String="1001:5|7:2"  Vec<String>=["1001:5","7:2"]  Vec<ItemCount<u32>>=[{"count":5,"item":1001},{"count":2,"item":7}]"#]].assert_eq(&lines.join("\n"));
}

/// LibreOffice has converted `formats.xlsx` into the other two files.
#[test]
fn displayed_text_as_csv_gives_the_same_bundle() {
    #[derive(Row)]
    #[row(crate = "game_data", table = "formats")]
    #[expect(dead_code, reason = "the test reads the stored values")]
    struct Formats {
        #[row(key)]
        id: u32,
        text: String,
        rate: f64,
        whole: i32,
        flag: bool,
        wait: Duration,
        from: SystemTime,
    }
    let rows = |name, bytes: &[u8]| {
        stored_rows(&build_all(&Schema::new().table::<Formats>(), &[(name, bytes)], &options()).unwrap())
    };
    let exported = rows("formats.csv", include_bytes!("files/formats.csv"));
    assert_eq!(rows("formats.xlsx", include_bytes!("files/formats.xlsx")), exported);
    assert_eq!(rows("formats.ods", include_bytes!("files/formats.ods")), exported);
    assert!(exported.starts_with(r#"[1,"15%",0.15,42,true,"1m 30s","2030-01-31T18:00:00Z"]"#), "{exported}");
}

#[test]
fn time_of_day_names_a_remedy_for_its_column() {
    let clock = book(&number(0.0625), "h:mm");
    for ((_, read), remedy, corrected) in [
        (typed!(Duration), "enter it with units, such as 1h 30m", "1h 30m"),
        (typed!(SystemTime), "enter it with its date", "2030-01-31 18:00+08:00"),
        (typed!(Vec<ItemCount<u32>>), "format the column as text", "1:30"),
        (typed!(String), "format the column as text", "1:30"),
    ] {
        assert!(read("cells.xlsx", &clock).unwrap_err().contains(remedy));
        read("cells.xlsx", &book(&texts(corrected), "@")).unwrap();
    }
}

#[test]
fn exported_errors_are_no_text() {
    let (_, read) = typed!(Vec<String>);
    let read = |text: &str| read("cells.csv", format!("id,value\na,{text}\n").as_bytes());
    for error in ["#SPILL!", "#CALC!", "#ERROR!", "#WERT!", "Err:502", "a|#N/A"] {
        assert!(read(error).unwrap_err().contains("the formula has failed"), "{error}");
    }
    assert_eq!(read("#WIN!|#ff0000").unwrap(), r##"["#WIN!","#ff0000"]"##);
}

#[test]
fn zone_of_a_time_is_never_ignored() {
    let (_, read) = typed!(SystemTime);
    let read = |text: &str| read("cells.csv", format!("id,value\na,{text}\n").as_bytes());
    assert_eq!(read("2030/1/31 18:00 +08:00").unwrap(), r#""2030-01-31T10:00:00Z""#);
    assert!(read("2030-01-31T18:00[Asia/Tokyo]").is_err());

    let (_, read) = typed!(SystemTime);
    let shown = read("cells.xlsx", &book(&number(47_514.75), "yyyy-mm-dd hh:mm \"UTC+8\""));
    assert!(shown.unwrap_err().contains("shows a time zone"));
}

#[test]
fn several_pairs_are_never_one_item() {
    let (_, read) = typed!(Vec<ItemCount>);
    let read = |text: &str| read("cells.csv", format!("id,value\na,{text}\n").as_bytes());
    assert_eq!(read("metal:ore:20").unwrap(), r#"[{"count":20,"item":"metal:ore"}]"#);
    for text in ["ore:20 gem:1", "axe:1|ore:20;gem:1"] {
        assert!(read(text).unwrap_err().contains("has several items"), "{text}");
    }
}

fn read_text(read: Read, text: &str) -> String {
    read("cells.csv", format!("id,value\na,\"{text}\"\n").as_bytes()).unwrap_or_else(|why| why)
}

#[test]
fn duration_is_read_as_meant_or_refused() {
    let (_, read) = typed!(Duration);
    expect![[r#"
        the unit M in "1h30M" can mean minutes or months; write m or months
        "1h 30m"
        "2months"
        "99999999999999999999s" is too long or too precise for a duration"#]]
    .assert_eq(
        &["1h30M", "1H 30MIN", "2 months", "99999999999999999999s"].map(|it| read_text(read, it)).join("\n"),
    );
}

#[test]
fn end_of_the_year_9999_is_the_latest_time() {
    let (_, read) = typed!(SystemTime);
    let latest = r#""9999-12-30T22:00:00Z""#;
    for text in ["9999-12-31 23:59:59Z", "9999-12-31T23:59:59-08:00", "9999/12/31"] {
        assert_eq!(read_text(read, text), latest);
    }
    assert_eq!(read("cells.xlsx", &book(&number(2_958_465.0), "yyyy-mm-dd")).unwrap(), latest);
    let json = br#"[{"id": "b", "value": 0}, {"id": "a", "value": 253402300799}]"#;
    assert_eq!(read("cells.json", json).unwrap(), latest);
}

#[test]
fn time_out_of_range_names_that_cause() {
    let (_, read) = typed!(SystemTime);
    for text in
        ["2030-02-30 10:00Z", "2030-01-31 24:00", "10000-01-01", "1899-12-30", "2030-01-31 10:00+88:00"]
    {
        assert!(read_text(read, text).contains("that does not exist"), "{text}");
    }
    assert!(read_text(read, "31-01-2030").contains("the year first"));
    assert!(
        read("cells.xlsx", &book(&number(20_300_131.0), "yyyy-mm-dd"))
            .unwrap_err()
            .contains("after the year 9999")
    );
}

#[test]
fn built_in_formats_are_read_like_others() {
    let (_, list) = typed!(Vec<u32>);
    assert!(
        list("cells.xlsx", &book(&number(100_200.0), "id 3")).unwrap_err().contains("one value or several")
    );
    let (_, time) = typed!(SystemTime);
    let dragged = book(&number(47_514.0 + 17_999.995 / 86_400.0), "id 22");
    assert_eq!(time("cells.xlsx", &dragged).unwrap(), r#""2030-01-31T05:00:00Z""#);
}

#[test]
fn rounded_count_is_refused() {
    let (_, read) = typed!(ItemCount);
    let read = |count| read("cells.xlsx", &book(&number(count), "\"gem2:\"0"));
    assert_eq!(read(10.0).unwrap(), r#"{"count":10,"item":"gem2"}"#);
    assert!(read(12.5).unwrap_err().contains("hides digits"));
}

#[test]
fn literal_keeps_the_stored_number() {
    struct Literal;

    impl game_data::Field for Literal {
        const KIND: game_data::private::Kind = game_data::private::Kind::Literal;

        fn from_value(_: &Value) -> Option<Self> {
            Some(Self)
        }
    }

    #[derive(Row)]
    #[row(crate = "game_data", table = "cells")]
    struct Cells {
        #[row(key)]
        id: String,
        #[row(alias = "value")]
        _value: Literal,
    }

    let read = |value, format| {
        let bytes = book(&number(value), format);
        let built = build_all(&Schema::new().table::<Cells>(), &[("cells.xlsx", &bytes)], &options());
        built.map_or_else(|why| why, |built| stored_rows(&built))
    };
    for (value, format, expected) in [
        (12.5, "0", "12.5"),
        (1_500.0, "#,##0", "1500"),
        (0.155, "0%", "0.155"),
        (0.15, "0%", "15%"),
        (42.0, "0000", "0042"),
        (90.0, "0\"s\"", "90s"),
        (3.0, ";;;", "3"),
    ] {
        assert_eq!(read(value, format), format!(r#"["a","{expected}"]"#));
    }
    assert!(read(1.5, "0\"s\"").contains("hides digits"));
}
