//! Finds stale generated files by reading their sources. The tests that write these files need the build, and
//! they also compare values that only the compiled code has, such as defaults and retry rules.

use std::collections::BTreeSet;

use syn::visit::{self, Visit};
use syn::{Attribute, Expr, Lit};
use tidy::repo;

use crate::complaint::{Complaint, demand_none, lines};
use crate::rust::{Rust, Token, range};
use crate::tree::sample;

const REGISTRY: &str = "crates/wire/src/code.rs";
const CONFIG_PAGE: &str = "docs/reference/config.md";
const METRICS_PAGE: &str = "docs/reference/metrics.md";
const HELP: &str = "crates/node/src/telemetry/help.txt";

/// A file with one row per error code.
struct CodeTable {
    path: &'static str,
    /// The start of each row, after its indentation.
    row_start: &'static str,
    /// The arguments of `./test.sh` that select the test that writes it.
    writer: &'static str,
}

const CODE_TABLES: &[CodeTable] = &[
    CodeTable { path: "docs/reference/errors.md", row_start: "| ", writer: "cli reference::" },
    CodeTable { path: "clients/js/linkstead.js", row_start: "code(\"", writer: "cli reference::" },
    CodeTable { path: "clients/lua/linkstead/codes.lua", row_start: "code(\"", writer: "client-types" },
    CodeTable {
        path: "clients/csharp/Runtime/Errors/ErrorCode.cs",
        row_start: "new(ErrorCode.",
        writer: "client-types",
    },
];

/// An entry of the registry.
struct Code {
    name: String,
    /// The cause and the remedy.
    texts: Vec<String>,
}

fn read(path: &str) -> String {
    std::fs::read_to_string(repo::root().join(path)).unwrap_or_else(|error| panic!("{path}: {error}"))
}

fn stale(path: &str, line: usize, wrong: &str, writer: &str) -> Complaint {
    let todo = format!("run `UPDATE_EXPECT=1 ./test.sh {writer}`");
    Complaint::new(path, line, format!("out of date: {wrong}"), todo)
}

fn codes(registry: &Rust) -> Vec<Code> {
    let is_start = |three: &[Token]| three.iter().map(|it| &it.text).eq(["codes", "!", "{"]);
    let start = registry.tokens.windows(3).position(is_start).expect("the registry calls `codes!`") + 3;
    let entries = registry.tokens[start..].split(|token| token.text == ";");
    let code = |entry: &[Token]| {
        let texts = entry.iter().filter_map(|token| syn::parse_str::<syn::LitStr>(&token.text).ok());
        Code { name: entry[0].text.clone(), texts: texts.map(|text| text.value()).collect() }
    };
    entries.take_while(|entry| entry.get(1).is_some_and(|token| token.text == "=")).map(code).collect()
}

/// Compares the rows with the codes, in order. Backslashes are ignored, because each language has its escapes.
fn code_rows(table: &CodeTable, text: &str, codes: &[Code]) -> Option<Complaint> {
    let is_row = |line: &str| line.trim_start().starts_with(table.row_start) && !line.starts_with("| name ");
    let mut rows = (1..).zip(text.lines()).filter(|(_, line)| is_row(line));
    for code in codes {
        let (line, row) = rows.next().unwrap_or((1, ""));
        let row = row.replace('\\', "");
        if !row.contains(&code.name) || !code.texts.iter().all(|text| row.contains(&text.replace('\\', ""))) {
            let wrong = format!("`{}` differs from {REGISTRY}", code.name);
            return Some(stale(table.path, line, &wrong, table.writer));
        }
    }
    rows.next().map(|(line, _)| stale(table.path, line, "this code no longer exists", table.writer))
}

pub fn code_tables_match_the_registry(files: &[Rust]) {
    let codes = codes(files.iter().find(|file| file.path == REGISTRY).expect("the registry exists"));
    assert!(codes.len() > 50, "failed to read the codes of {REGISTRY}");
    demand_none(CODE_TABLES.iter().filter_map(|table| code_rows(table, &read(table.path), &codes)).collect());
}

/// A field of a configuration struct.
struct Setting {
    name: String,
    doc: String,
    line: usize,
}

impl Setting {
    fn has_row(&self, page: &str) -> bool {
        let key = format!(".{}`", self.name);
        page.lines().any(|row| row.contains(&key) && row.contains(&self.doc))
    }

    fn is_table(&self, page: &str) -> bool {
        page.contains(&format!(".{}.", self.name)) || page.contains(&format!("`[{}]`", self.name))
    }
}

/// The doc comments of a file, and the settings of each of its structs.
#[derive(Default)]
struct Documented {
    docs: BTreeSet<String>,
    structs: Vec<Vec<Setting>>,
}

impl<'ast> Visit<'ast> for Documented {
    fn visit_item_struct(&mut self, item: &'ast syn::ItemStruct) {
        self.docs.insert(doc(&item.attrs));
        let mut settings = Vec::new();
        for field in item.fields.iter().filter(|_| mentions(&item.attrs, "JsonSchema")) {
            let has_no_row = ["skip", "flatten", "rename"].iter().any(|word| mentions(&field.attrs, word));
            if let Some(name) = field.ident.as_ref().filter(|_| !has_no_row) {
                let line = *range(name).start();
                settings.push(Setting { name: name.to_string(), doc: doc(&field.attrs), line });
            }
        }
        self.structs.push(settings);
        visit::visit_item_struct(self, item);
    }

    fn visit_item_enum(&mut self, item: &'ast syn::ItemEnum) {
        self.docs.insert(doc(&item.attrs));
        visit::visit_item_enum(self, item);
    }

    fn visit_field(&mut self, field: &'ast syn::Field) {
        self.docs.insert(doc(&field.attrs));
    }
}

/// Returns the doc comment as one line, as the page has it.
fn doc(attributes: &[Attribute]) -> String {
    let line = |attribute: &Attribute| match &attribute.meta.require_name_value().ok()?.value {
        Expr::Lit(syn::ExprLit { lit: Lit::Str(text), .. }) => Some(text.value()),
        _ => None,
    };
    let lines: Vec<String> = attributes.iter().filter_map(line).collect();
    lines.join(" ").split_whitespace().collect::<Vec<_>>().join(" ").replace('|', "\\|")
}

fn mentions(attributes: &[Attribute], word: &str) -> bool {
    let mut lists = attributes.iter().filter_map(|attribute| attribute.meta.require_list().ok());
    lists.any(|list| list.tokens.clone().into_iter().any(|token| token.to_string() == word))
}

/// Each setting in a file named for configuration has a row or is a table, and each row quotes a doc comment.
fn config_rows(page: &str, files: &[Rust]) -> Vec<Complaint> {
    const WRITER: &str = "cli reference::";
    let mut complaints = Vec::new();
    let mut docs = BTreeSet::new();
    for file in files.iter().filter(|file| !file.is_test) {
        let mut found = Documented::default();
        found.visit_file(&file.file);
        docs.append(&mut found.docs);
        // The items of a list have no rows, so only a struct with at least one row is compared.
        let structs = found.structs.iter().filter(|fields| fields.iter().any(|it| it.has_row(page)));
        let settings = structs.flatten().filter(|it| file.path.contains("config") && !file.in_test(it.line));
        for setting in settings.filter(|it| !it.has_row(page) && !it.is_table(page)) {
            let wrong = format!("`{}` differs from {}:{}", setting.name, file.path, setting.line);
            complaints.push(stale(CONFIG_PAGE, 1, &wrong, WRITER));
        }
    }
    for (line, row) in (1..).zip(page.lines()).filter(|(_, row)| row.starts_with("| `")) {
        let meaning = row.trim_end_matches('|').splitn(4, " | ").nth(3).unwrap_or_default().trim();
        if !docs.contains(meaning) {
            complaints.push(stale(CONFIG_PAGE, line, "no doc comment has this text", WRITER));
        }
    }
    complaints
}

pub fn config_page_matches_the_doc_comments(files: &[Rust]) {
    demand_none(config_rows(&read(CONFIG_PAGE), files));
}

/// Compares the help texts with the rows of the metrics page, without their code marks and link targets.
fn help_rows(help: &str, page: &str) -> Option<Complaint> {
    let row = |line: &str| match line.split('|').map(str::trim).collect::<Vec<_>>()[..] {
        ["", name, kind, _, _, meaning, ""] if name.starts_with("`linkstead_") => {
            let mut parts = meaning.split("](");
            let mut text = format!("{name} {kind} {}", parts.next()?);
            text.extend(parts.filter_map(|part| Some(part.split_once(')')?.1)));
            Some(text.replace(['`', '['], ""))
        }
        _ => None,
    };
    let wanted: Vec<String> = page.lines().filter_map(row).collect();
    let same = help.lines().zip(&wanted).take_while(|(line, wanted)| line == wanted).count();
    let wrong = format!("it differs from {METRICS_PAGE}");
    (same < wanted.len().max(help.lines().count())).then(|| stale(HELP, same + 1, &wrong, "node help_texts"))
}

#[test]
fn help_texts_match_the_metrics_page() {
    demand_none(Vec::from_iter(help_rows(&read(HELP), &read(METRICS_PAGE))));
}

#[test]
fn fires_on_a_changed_added_or_removed_code() {
    let codes =
        codes(&sample(REGISTRY, "codes! { A = -1, Us, SOON, \"a\", \"b\"; B = 2, Us, SOON, \"c\", \"d\"; }"));
    let line = |text| code_rows(&CODE_TABLES[0], text, &codes).map(|complaint| complaint.line);
    assert_eq!(line("| name |\n| A | a | b |\n| B | c | d |"), None);
    assert_eq!(line("| A | a | b |\n| B | c | e |"), Some(2));
    assert_eq!(line("| A | a | b |"), Some(1));
    assert_eq!(line("| A | a | b |\n| B | c | d |\n| C | e | f |"), Some(3));
}

#[test]
fn fires_on_an_added_or_removed_setting() {
    let source =
        "#[derive(JsonSchema)]\nstruct Config {\n/// The\n/// port.\nport: u16,\n/// TLS.\ntls: Tls }";
    let files = [sample("linkd/src/config.rs", source)];
    let port = "| `linkd.port` | number | `1` | The port. |\n";
    let tls = "| `linkd.tls.key` | text | not set |  |\n";
    assert_eq!(config_rows(&format!("{port}{tls}"), &files), []);
    assert!(config_rows(port, &files)[0].wrong.contains("`tls` differs from linkd/src/config.rs:7"));
    assert_eq!(lines(&config_rows(&format!("{port}{tls}| `linkd.old` | text | `1` | Old. |"), &files)), [3]);
}

#[test]
fn fires_on_a_reworded_or_missing_help_text() {
    let page = "| `linkstead_a` | gauge | | calls | See [`b`](c.md) too. |";
    assert!(help_rows("linkstead_a gauge See b too.\n", page).is_none());
    assert!(help_rows("linkstead_a gauge See b.\n", page).is_some() && help_rows("", page).is_some());
}
