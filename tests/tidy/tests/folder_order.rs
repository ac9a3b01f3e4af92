//! Imports between the top-level modules of a crate go one way. `tables`, `arena`, `control` and `kit` follow a
//! listed order, and `provider` has no cycle. An item that `lib.rs` re-exports counts as an import of the folder that
//! defines it.

use std::collections::{BTreeMap, BTreeSet};

use crate::complaint::{Complaint, demand_none, lines};
use crate::rust::{Rust, Token};
use crate::tree::sample;

const PROVIDER: &str = "provider/src/";

/// The modules of a crate by layer, lowest first. A module imports only those before it.
type Layers = &'static [&'static [&'static str]];

const TABLES: Layers = &[
    // Keys and schema.
    &[
        "lock_order",
        "error",
        "key",
        "key_codec",
        "game_clock",
        "turns",
        "rare_vec",
        "intern",
        "index_spec",
        "schema",
        "privacy",
        "record",
        "raw_record",
    ],
    &["raw_shape"],
    &["global_cache_client"],
    // The engine.
    &["cell", "history", "flush", "commit_log", "cache", "tx", "shell"],
    // Typed tables.
    &["table", "scan", "auto_key", "groups"],
    // Features.
    &["delayed", "outbox", "collections", "rank", "jobs", "dependents", "index", "migration", "operator"],
    &["raw", "db", "sim"],
];

const ARENA: Layers = &[
    &["lock_order", "config", "error", "abort", "stats", "dormancy", "data", "view", "game"],
    &["storage", "simulation", "environment", "state", "recording"],
    &["ticket", "allocation", "matchmaking", "hooks"],
    &["shared", "zones", "running", "host"],
    &["api", "zone_api", "tester"],
];

const CONTROL: Layers = &[
    &["accounts", "secret", "url_path", "start_error", "config"],
    &["cluster", "audit", "api_error", "access"],
    &["console", "http", "instance"],
];

const KIT: Layers = &[
    // The registry, and the parts of every game.
    &["settings", "hooks", "common", "gate", "profiles", "support", "protection", "privacy"],
    &["analytics", "accounts", "external", "push"],
    &["friends", "guilds", "parties", "chat", "saves", "relay"],
    &["economy", "mail", "purchases", "leaderboards", "seasons"],
    &["rewards", "counters", "segments", "quests", "energy", "loot"],
    &["unverified"],
    &["plugin", "prelude"],
];

/// Maps each (importer, imported) pair of folders to the path and line of one such import.
type Edges<'a> = BTreeMap<(&'a str, &'a str), (&'a str, usize)>;

/// Returns the modules from the crate root down to `file`, or `None` if it is outside the crate.
fn module_path<'a>(root: &str, file: &'a Rust) -> Option<Vec<&'a str>> {
    let path = file.path.strip_prefix(root)?.strip_suffix(".rs")?;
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
fn root_names<'a>(root: &str, files: &'a [Rust]) -> BTreeMap<&'a str, &'a str> {
    let folders: BTreeSet<&str> =
        files.iter().filter_map(|file| module_path(root, file)).map(|path| path[0]).collect();
    let mut names = BTreeMap::new();
    for lib in files.iter().filter(|file| file.path == format!("{root}lib.rs")) {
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

fn edges<'a>(root: &str, files: &'a [Rust]) -> Edges<'a> {
    let names = root_names(root, files);
    let mut edges = Edges::new();
    for file in files {
        let Some(path) = module_path(root, file).filter(|path| path[0] != "lib") else { continue };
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

fn cycles(files: &[Rust]) -> Vec<Complaint> {
    let edges = edges(PROVIDER, files);
    let mut complaints = Vec::new();
    for (&(from, to), &(path, line)) in &edges {
        if reaches(&edges, to, from) {
            let wrong = format!("`{from}` imports `{to}`, which depends on `{from}`");
            complaints.push(Complaint::new(path, line, wrong, "move the shared type down, or use a trait"));
        }
    }
    complaints
}

fn upward_imports(root: &str, layers: Layers, files: &[Rust]) -> Vec<Complaint> {
    let order = layers.concat();
    let rank = |folder: &str| order.iter().position(|listed| *listed == folder);
    let mut complaints = Vec::new();
    for ((from, to), (path, line)) in edges(root, files) {
        if let Some(unlisted) = [from, to].into_iter().find(|folder| rank(folder).is_none()) {
            let wrong = format!("`{unlisted}` is in no layer");
            complaints.push(Complaint::new(path, line, wrong, "add it to tests/tidy/tests/folder_order.rs"));
        } else if rank(to) > rank(from) {
            let wrong = format!("`{from}` imports `{to}`, which is above it");
            complaints.push(Complaint::new(path, line, wrong, "move the shared type down, or the caller up"));
        }
    }
    complaints
}

pub fn layered_crates_import_only_downwards(files: &[Rust]) {
    for (name, layers) in [("tables", TABLES), ("arena", ARENA), ("control", CONTROL), ("kit", KIT)] {
        let root = format!("crates/{name}/src/");
        assert!(!edges(&root, files).is_empty(), "the rule finds no imports in {root}");
        demand_none(upward_imports(&root, layers, files));
    }
}

#[test]
fn reports_upward_imports_and_unlisted_modules() {
    let files = [
        sample("src/a.rs", "use crate::b::B;\n"),
        sample("src/b.rs", "\nuse crate::c::C;\n"),
        sample("src/c.rs", "\n\nuse crate::{a::A, b::B};\nuse crate::d::D;\n"),
        sample("src/d.rs", ""),
    ];
    assert_eq!(lines(&upward_imports("src/", &[&["a", "b"], &["c"]], &files)), [1, 2, 4]);
}

pub fn provider_folders_have_no_import_cycle(files: &[Rust]) {
    assert!(edges(PROVIDER, files).contains_key(&("runtime", "gateway")), "the rule finds no imports");
    demand_none(cycles(files));
}

#[test]
fn reports_each_import_of_a_cycle() {
    let with = |last: &str| {
        lines(&cycles(&[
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
