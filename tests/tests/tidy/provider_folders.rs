//! No import cycle crosses the folders of `provider/src`. An item that `lib.rs` re-exports counts as an import
//! of the folder that defines it.

use std::collections::{BTreeMap, BTreeSet};

use crate::complaint::{Complaint, demand_none, lines};
use crate::rust::{Rust, Token};
use crate::tree::{parsed, sample};

const ROOT: &str = "provider/src/";

/// Maps each (importer, imported) pair of folders to the path and line of one such import.
type Edges<'a> = BTreeMap<(&'a str, &'a str), (&'a str, usize)>;

/// Returns the modules from the crate root down to `file`, or `None` if it is outside the crate.
fn module_path(file: &Rust) -> Option<Vec<&str>> {
    let path = file.path.strip_prefix(ROOT)?.strip_suffix(".rs")?;
    Some(path.trim_end_matches("/mod").split('/').collect())
}

/// Returns the first segment of the path that starts `tokens`, or of each path in a `{…}` group.
fn first_segments(tokens: &[Token]) -> Vec<&Token> {
    let (mut depth, mut segments, mut starts_path) = (0, Vec::new(), true);
    for token in tokens {
        match token.text.as_str() {
            "{" => depth += 1,
            "}" => depth -= 1,
            "," => starts_path = depth == 1,
            _ if std::mem::take(&mut starts_path) => segments.push(token),
            _ => {}
        }
        if depth == 0 {
            break;
        }
    }
    segments
}

/// Maps each folder, and each name that `lib.rs` imports from a folder, to that folder.
fn root_names(files: &[Rust]) -> BTreeMap<&str, &str> {
    let folders: BTreeSet<&str> = files.iter().filter_map(module_path).map(|path| path[0]).collect();
    let mut names = BTreeMap::new();
    for lib in files.iter().filter(|file| file.path == format!("{ROOT}lib.rs")) {
        for statement in lib.tokens.split(|token| token.text == ";") {
            let mut words =
                statement.iter().map(|token| token.text.as_str()).skip_while(|word| *word != "use");
            if let Some(folder) = words.nth(1).filter(|first| folders.contains(first)) {
                names.extend(words.map(|word| (word, folder)));
            }
        }
    }
    names.extend(folders.iter().map(|folder| (*folder, *folder)));
    names
}

fn edges(files: &[Rust]) -> Edges<'_> {
    let names = root_names(files);
    let mut edges = Edges::new();
    for file in files {
        let Some(path) = module_path(file).filter(|path| path[0] != "lib") else { continue };
        for prefix in [["crate", ":", ":"].to_vec(), ["super", ":", ":"].repeat(path.len())] {
            for (at, window) in file.tokens.windows(prefix.len()).enumerate() {
                if !window.iter().zip(&prefix).all(|(token, word)| token.text == *word) {
                    continue;
                }
                for segment in first_segments(&file.tokens[at + prefix.len()..]) {
                    let Some(&folder) = names.get(segment.text.as_str()) else { continue };
                    if folder != path[0] && !file.in_test(segment.line) {
                        edges.entry((path[0], folder)).or_insert((file.path.as_str(), segment.line));
                    }
                }
            }
        }
    }
    edges
}

fn reaches(edges: &Edges<'_>, from: &str, to: &str) -> bool {
    let (mut seen, mut pending) = (BTreeSet::new(), vec![from]);
    while let Some(folder) = pending.pop() {
        if seen.insert(folder) {
            pending.extend(edges.keys().filter(|edge| edge.0 == folder).map(|edge| edge.1));
        }
    }
    seen.contains(to)
}

fn rule(files: &[Rust]) -> Vec<Complaint> {
    let edges = edges(files);
    let mut complaints = Vec::new();
    for (&(from, to), &(path, line)) in &edges {
        if reaches(&edges, to, from) {
            let wrong = format!("`{from}` imports `{to}`, which depends on `{from}`");
            complaints.push(Complaint::new(path, line, wrong, "move the shared type down, or use a trait"));
        }
    }
    complaints
}

#[test]
fn provider_folders_have_no_import_cycle() {
    let files = parsed();
    assert!(edges(&files).contains_key(&("runtime", "gateway")), "the rule finds no imports");
    demand_none(rule(&files));
}

#[test]
fn reports_each_import_of_a_cycle() {
    let with = |last: &str| {
        lines(&rule(&[
            sample("provider/src/lib.rs", "pub use a::x::{First, Second};\n"),
            sample("provider/src/a/x.rs", "use crate::{b::{Y, Z}, d};\n"),
            sample("provider/src/b/mod.rs", "\nuse super::c::Z;\n"),
            sample("provider/src/c/z.rs", last),
            sample("provider/src/d.rs", ""),
        ]))
    };
    assert_eq!(with("\n\nfn f(_: crate::Second) {}\n"), [1, 2, 3]);
    assert!(with("use crate::d::W;\n#[cfg(test)]\nuse crate::a::x;\n").is_empty());
}
