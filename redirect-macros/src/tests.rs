//! Tests the macros without a compiler: checks the errors or generated items of a block.

use proc_macro2::TokenStream;

use crate::lock::Lock;

mod gm;
mod lock_file;
mod redirect;
mod view;

fn errors(args: &str, block: &str) -> Vec<String> {
    with_lock(args, block, None)
}

fn with_lock(args: &str, block: &str, lock: Option<&str>) -> Vec<String> {
    let parse = |text: &str| text.parse::<TokenStream>().expect("the test is Rust");
    error_messages(&crate::expanded(parse(args), parse(block), &Lock::test(lock)).to_string())
}

/// Extracts the error messages from a macro's output.
fn error_messages(out: &str) -> Vec<String> {
    let mut found = Vec::new();
    let mut rest = out;
    while let Some(at) = rest.find("compile_error !") {
        rest = &rest[at..];
        let open = rest.find('"').expect("a message");
        let close = open + 1 + end_of_string(&rest[open + 1..]);
        found.push(rest[open + 1..close].replace("\\\"", "\""));
        rest = &rest[close..];
    }
    found
}

fn end_of_string(text: &str) -> usize {
    let bytes = text.as_bytes();
    (0..bytes.len()).find(|&at| bytes[at] == b'"' && (at == 0 || bytes[at - 1] != b'\\')).expect("closed")
}

const SAY: &str = "impl Rank { #[handler] async fn say(&self, cx: &Cx, req: Say) -> Result<Said> { x } }";

#[test]
fn valid_block_is_left_as_written() {
    assert_eq!(errors("id = 7", SAY), Vec::<String>::new());
    let out = crate::expanded("id = 7".parse().unwrap(), SAY.parse().unwrap(), &Lock::test(None)).to_string();
    assert!(out.starts_with("impl Rank { async fn say"), "{out}");
    assert!(out.contains("pub const SAY"), "{out}");
}

#[test]
fn all_errors_of_a_block_are_reported_together() {
    let block = r#"impl Rank {
        #[handler(level = "low")] fn say(&mut self, cx: &Cx, req: &Say) {}
        #[handler(notify, id = 3)] async fn hum(&self, cx: &Cx, req: Hum) -> Result<u64> { x }
        #[handler(id = 3)] async fn sing(&self, req: Sing) -> Result<()> { x }
        #[on_broken] async fn gone(&self, cx: &Cx) -> u8 { x }
    }"#;
    let found = errors("id = 0, choice = \"random\"", block);
    let expected = [
        "module id 0 is reserved for the framework; 0, 10000 and 11000 to 11999 are taken",
        "\"random\" is not a choice; expected one of \"request\", \"hash_account\", \"hash_role\", \"hash_source\", \
         \"feed_full\", \"load\"",
        "\"low\" is not a level; expected one of \"critical_plus\", \"critical\", \"normal\", \"sheddable\"",
        "a handler is an `async fn`",
        "write `&self`: many sessions call one module at once; put mutable state behind a lock",
        "a request is taken by value: it was decoded for this call alone",
        "`say` returns nothing; a handler returns `Result<Reply>` or `Result<()>`",
        "a `notify` handler sends no reply: return `Result<()>` or drop `notify`",
        "the first parameter after `&self` is `cx: &Cx`, or `tx: &mut Tx` for a transaction",
        "`sing` takes no request; write `sing(&self, cx: &Cx, request: Message)`",
        "id 3 is already used by `hum` in this module",
        "a hook returns nothing: its session has ended",
    ];
    assert_eq!(found, expected);
}

#[test]
fn unknown_arguments_name_the_known_ones() {
    let found = errors("id = 7, chioce = \"load\"", SAY);
    assert!(found[0].contains("chioce") && found[0].contains("choice"), "{found:?}");
    assert_eq!(errors("", SAY), ["a module needs an id that is unique in the cluster: `#[module(id = 7)]`"]);
    assert_eq!(errors("id = 7", "struct Rank;"), ["`#[module]` must be on an `impl` block"]);
}

#[test]
fn lock_detects_added_and_removed_protocols() {
    assert!(with_lock("id = 7", SAY, Some("Rank.say 7:5\nOther.gone 8:1\n")).is_empty());
    let found = with_lock("id = 7", SAY, Some("Rank.shout 7:5\n"));
    assert!(found[0].starts_with("`Rank.say` is not listed in protocols.lock; if this is intended, "));
    assert!(found[1].starts_with("`Rank.shout` is listed in protocols.lock but no longer defined"));
}

fn record_errors(item: &str) -> Vec<String> {
    error_messages(&crate::record::derived(item.parse().expect("the test is Rust")).to_string())
}

const SCORE: &str = r#"#[record(table = "score", id = 101, key = u64)]
    pub struct Score { #[prost(uint64, tag = "1")] best: u64 }"#;

#[test]
fn valid_record_expands_for_games_and_framework() {
    let derived = |item: &str| crate::record::derived(item.parse().unwrap()).to_string();
    let out = derived(SCORE);
    assert!(
        out.starts_with("# [automatically_derived] impl :: linkstead :: transactions :: Record for Score {"),
        "{out}"
    );
    assert!(out.contains("Durability :: Sync") && out.contains("TableId (101u32)"), "{out}");
    let key = "key = (Vec<u8>, BTreeMap<u8, u8>, [u8; 4])";
    let ours = format!(
        r#"#[record(crate = "crate", table = "_owner", id = 0xF000_0000, {key}, durability = "memory")]"#
    );
    let out = derived(&format!("{ours} struct Owner {{}}"));
    assert!(out.contains("impl crate :: Record for Owner") && out.contains("4026531840u32"), "{out}");
    assert!(out.contains("type Key = (Vec < u8 > , BTreeMap < u8 , u8 > , [u8 ; 4])"), "{out}");
    // An argument list may have a trailing comma and span several attributes.
    assert!(record_errors(r#"#[record(table = "a",)] #[record(id = 1, key = u8,)] struct A;"#).is_empty());
}

#[test]
fn all_errors_of_a_record_are_reported_together() {
    let found = record_errors(
        r#"#[record(tabel = "a", 5, id = 0, id = 7, key = "u64", durability = "often")] enum Score<T> { A(T) }"#,
    );
    let expected = [
        "a record is a struct with named fields; put `Score` into one as a field: `#[prost(oneof = …)]` or \
         `#[prost(enumeration = …)]`",
        "a record has no generic parameters: its table holds one type",
        "Unknown field: `tabel`. Did you mean `table`? There are `table`, `id`, `key`, `durability`, `history`, `write_back`, `erasure`, `export`, `was`, `index`, `unique`, `removed_index`",
        "write each argument with its name, such as `id = 101`",
        "`id` is given twice",
        "write a type, without quotes, such as `key = u64`",
        "a record's table needs a name: `#[record(table = \"score\")]`",
        "table id 0 belongs to the framework; take one from 1 to 2147483647",
        "\"often\" is not a durability; expected one of \"memory\", \"grouped\", \"sync\", \"outbox\"",
    ];
    assert_eq!(found, expected);
}

#[test]
fn numbers_and_names_of_tables_have_bounds() {
    let record = |table: &str, id: &str| {
        record_errors(&format!("#[record(table = {table:?}, id = {id}, key = u64)] struct A {{}}"))
    };
    let longest = "a".repeat(64);
    for (table, id) in [("a", "1"), (longest.as_str(), "2147483647"), ("a_9", "0x7fff_ffff")] {
        assert!(record(table, id).is_empty(), "{table} {id}");
    }
    let long = "a".repeat(65);
    for (table, id) in
        [("", "1"), (long.as_str(), "1"), ("Score", "1"), ("a-b", "1"), ("é", "1"), ("_a", "1")]
    {
        assert_eq!(record(table, id).len(), 1, "{table} {id}");
    }
    for id in ["0", "2147483648", "0xF000_0000", "4294967296", "-1", "1.5", "\"1\"", "ID"] {
        assert_eq!(record("a", id).len(), 1, "{id}");
    }
    assert_eq!(record_errors("struct A {}").len(), 3);
    assert_eq!(record_errors("#[record] struct A {}").len(), 4);
    assert_eq!(record_errors("#[record(table, id, key)] struct A(u8);").len(), 4);
    let found = record_errors("#[record(table = \"a\" id = 1, key = u8 u8, ix = 3)] struct A {}");
    let comma = |word: &str| format!("expected a comma after the value of `{word}`");
    let unknown =
        "Unknown field: `ix`; there are `table`, `id`, `key`, `durability`, `history`, `write_back`, `erasure`, `export`, `was`, `index`, `unique`, `removed_index`"
            .to_owned();
    assert_eq!(found, [comma("table"), comma("key"), unknown]);
}

#[test]
fn mistakes_in_an_index_are_named() {
    for (arguments, expected) in [
        ("index(by_a: b)", "the record has no field `b`"),
        ("index(a)", "write an index as"),
        ("index = \"a\"", "write an index as"),
        ("index(by_a: a), unique(by_a: a)", "declared twice"),
        ("index(ByA: a)", "letters a to z"),
        ("index(by_a: a, a, a, a, a)", "4 fields each"),
        ("index(by_a: a), durability = \"memory\"", "cannot have an index"),
        ("index(by_a: a), removed_index = \"by_a\"", "needs a new name"),
        ("erasure = \"keep\"", "expected \"erased\" or \"kept\""),
    ] {
        let fields = "#[prost(uint32, tag = \"1\")] a: u32";
        let found = record_errors(&format!(
            "#[record(table = \"a\", id = 1, key = u8, {arguments})] struct A {{ {fields} }}"
        ));
        assert!(found.len() == 1 && found[0].contains(expected), "{arguments}: {found:?}");
    }
}

#[test]
fn index_field_is_encoded_as_its_declared_type() {
    for field in ["lower(a as u32)", "lower(a) as u32"] {
        let input = format!("A, table = \"a\", id = 1, key = u8, index(by_a: {field})");
        let expanded = crate::record::declared(input.parse().unwrap()).to_string().replace(' ', "");
        assert!(
            expanded.contains("<u32as::linkstead::transactions::Key>::encode(&record.a,out)"),
            "{expanded}"
        );
    }
}

fn shaped(item: &str) -> String {
    crate::shape::derived(item.parse().expect("the test is Rust")).to_string().replace(' ', "")
}

#[test]
fn boolean_arguments_are_parsed_and_validated() {
    let of = |arguments: &str| {
        let text = format!("#[record({arguments})] struct A {{ #[prost(uint64, tag = \"1\")] a: u64 }}");
        crate::record::derived(text.parse().unwrap()).to_string().replace(' ', "")
    };
    let base = "table = \"a\", id = 1, key = u64";
    assert!(of(base).contains("constHISTORY:bool=false"));
    assert!(of(&format!("{base}, history = true")).contains("constHISTORY:bool=true"));
    let quoted = of(&format!("{base}, history = \"true\""));
    assert!(quoted.contains("write`history=true`,withoutquotes"), "{quoted}");
    let memory = of(&format!("{base}, history = true, durability = \"memory\""));
    assert!(memory.contains("amemory-onlytablecannothaveahistory"), "{memory}");
    assert!(of(&format!("{base}, write_back = true")).contains("constWRITE_BACK:bool=true"));
    let memory = of(&format!("{base}, write_back = true, durability = \"memory\""));
    assert!(memory.contains("remove`write_back`"), "{memory}");
}

#[test]
fn shape_describes_each_prost_field() {
    let out = shaped(
        r#"#[record(crate = "tables")] struct Bag {
            #[prost(uint64)] a: u64,
            #[prost(enumeration = "Color", repeated, tag = "5")] #[record(was = "b1, b2")] r#type: Vec<i32>,
            #[prost(bytes = "vec", optional)] c: Option<Vec<u8>>,
            #[prost(message, optional, boxed, tag = 7)] #[record(was = "d1", was = "d2")] d: Option<Box<Bag>>,
            #[prost(btree_map = "string, enumeration(Color)", tag = "8")] e: BTreeMap<String, i32>,
            #[prost(map(uint32, message), tag = "9")] f: HashMap<u32, Bag>,
            #[prost(oneof = "Choice", tags = "20, 11")] g: Option<Choice>,
            #[prost(double, packed = "false", repeated)] h: Vec<f64>,
        }"#,
    );
    let color = r#"{#[allow(unused_imports)]usetables::private::{Listedas_,Probedas_,Unknownas_};out.enumeration("Color",(&&&tables::private::ValuesOf::<Color>::NEW).values());}"#;
    let lines = [
        r#"out.scalar(1u32,&["a"],false,tables::private::Scalar::Uint64);"#,
        r#"out.scalar(5u32,&["type","b1","b2"],true,tables::private::Scalar::Int32);"#,
        color,
        r#"out.scalar(6u32,&["c"],false,tables::private::Scalar::Bytes);"#,
        r#"out.message::<Option<Box<Bag>>>(7u32,&["d","d1","d2"],false);"#,
        r#"out.map(8u32,&["e"],tables::private::Scalar::String,tables::private::Scalar::Int32);"#,
        color,
        r#"out.map_of::<HashMap<u32,Bag>>(9u32,&["f"],tables::private::Scalar::Uint32);"#,
        r#"<Option<Choice>astables::Shape>::fields(out);"#,
        r#"out.scalar(21u32,&["h"],true,tables::private::Scalar::Double);"#,
    ];
    assert!(out.contains(&lines.concat()), "{out}");
    let out = shaped(
        r#"enum Choice {
            #[prost(int64, tag = "11")] #[record(was = "gold")] GoldCoins(i64),
            #[prost(message, tag = "20")] Sword(Box<Sword>),
        }"#,
    );
    let lines = [
        r#"out.scalar(11u32,&["gold_coins","gold"],false,::linkstead::transactions::private::Scalar::Int64);"#,
        r#"out.message::<Box<Sword>>(20u32,&["sword"],false);"#,
    ];
    assert!(out.contains(&lines.concat()), "{out}");
}

#[test]
fn record_lists_its_former_names() {
    let out = crate::record::derived(
        r#"#[record(table = "c", id = 1, key = u8, was = "a", was = "b, b_2")] struct C {
            #[prost(bool)] #[record(was = "closed")] shut: bool,
        }"#
        .parse()
        .expect("the test is Rust"),
    );
    let out = out.to_string().replace(' ', "");
    assert!(out.contains(r#"WAS:&'static[&'staticstr]=&["a","b","b_2"];"#), "{out}");
    assert!(out.contains(r#"&["shut","closed"]"#), "{out}");
}

#[test]
fn all_errors_of_a_shape_are_reported_together() {
    let found = error_messages(
        &crate::shape::derived(
            r#"#[record(table = "a")] struct Bag<T> {
                plain: T,
                #[prost(group, optional, tag = "1")] grouped: Option<Bag>,
                #[prost(bool, tag = "2")] #[record(is = "b")] bent: bool,
                #[prost(bool, tag = "3")] #[record(was = "shut, no-name, shut")] shut: bool,
                #[prost(oneof = "Choice", tags = "4")] #[record(was = "other")] choice: Option<Choice>,
            }"#
            .parse()
            .expect("the test is Rust"),
        )
        .to_string(),
    );
    let reads = "the field needs a type in its `#[prost(…)]` attribute, such as \
                 `#[prost(uint64, tag = \"1\")]`";
    let expected = [
        "`table` is for records; a nested message takes no arguments",
        "a `Shape` type has no generic parameters: it is one message",
        reads,
        "a record has no groups: make it a message, `#[prost(message, optional, tag = …)]`",
        "a field only takes its former name: `#[record(was = \"points\")]`",
        "the field is called `shut` now; `was` is for its former names",
        "`was` needs a name that the field had: `was = \"points\"`; \"no-name\" is not a valid name",
        "the field is called `shut` now; `was` is for its former names",
        "a oneof has no name in the storage; put `was` on the variant of its enum",
    ];
    assert_eq!(found, expected);
    let of = |item: &str| {
        error_messages(&crate::shape::derived(item.parse().expect("the test is Rust")).to_string())
    };
    let oneof = of("enum Choice { None, #[prost(bool)] Untagged(bool) }");
    assert_eq!(
        oneof,
        [
            "an enum with a shape is a oneof: each variant holds one value; an enumeration needs none",
            "a oneof variant needs a tag: `#[prost(uint64, tag = \"1\")]`",
        ]
    );
    assert_eq!(of("union Both { a: u8 }"), ["a union has no shape; a message is a struct"]);
    let found =
        record_errors(r#"#[record(table = "a", id = 1, key = u8, was = "a", was = "B,b,b")] struct A {}"#);
    let expected = [
        "the table is called `a` now; `was` is for its former names",
        "`was` needs a name that the table had: `was = \"points\"`; \"B\" is not a valid name",
        "`was` lists `b` twice",
    ];
    assert_eq!(found, expected);
}

#[test]
fn zeze_name_must_be_full_and_excludes_id() {
    let block = r#"impl Bag {
        #[handler(zeze = "Move", id = 3)]
        async fn move_item(&self, cx: &Cx, request: BMove) -> Result<BMove> {}
    }"#;
    let found = errors("id = 7", block);
    assert!(
        found.len() == 2 && found[0].contains("remove one") && found[1].contains("full name"),
        "{found:?}"
    );
}

#[test]
fn match_defaults_refuse_half_a_snapshot_format() {
    let block = quote::quote!(impl Match for Race { fn snapshot(&self) -> Vec<u8> { Vec::new() } });
    let error = crate::match_defaults::expand(TokenStream::new(), block).unwrap_err();
    assert_eq!(error.to_string(), "write both `snapshot` and `restore`, or neither");
}

#[test]
fn open_refuses_an_enum_and_two_sources() {
    for (item, expected) in
        [("enum A {}", "for a struct"), ("struct A(#[open(default, with = f)] u8);", "use either")]
    {
        assert!(crate::open::derived(item.parse().unwrap()).unwrap_err().to_string().contains(expected));
    }
}
