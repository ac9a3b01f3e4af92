//! Every type of another crate in a public signature of `linkstead` is exported from it. The lint
//! `unnameable_types` covers the crate's own types. The sources are read as rustfmt lays them out.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// A type: the first segment of its path, and its name.
type Name = (String, String);

/// Path roots that need no export: the standard library, this crate, and sealed traits.
const EXEMPT: [&str; 6] = ["std", "core", "crate", "super", "self", "sealed"];

/// Returns the paths in `text`, such as `net::dial::Backoff`.
fn paths(text: &str) -> impl Iterator<Item = &str> {
    let words = text.split(|c: char| !(c.is_alphanumeric() || c == '_' || c == ':'));
    words.map(|word| word.trim_matches(':')).filter(|word| !word.is_empty())
}

fn last(path: &str) -> &str {
    path.rsplit("::").next().unwrap_or(path)
}

/// Maps each name that statements with this prefix bring into scope to its origin.
fn imports(source: &str, prefix: &str) -> BTreeMap<String, Name> {
    let mut found = BTreeMap::new();
    for (at, _) in source.match_indices(&format!("\n{prefix}")) {
        let statement = source[at + 1 + prefix.len()..].split(';').next().unwrap_or_default();
        let words: Vec<_> = paths(statement).collect();
        let root = words[0].split("::").next().unwrap_or_default();
        for (at, word) in words.iter().enumerate() {
            let renamed = at >= 2 && words[at - 1] == "as";
            let original = last(if renamed { words[at - 2] } else { word });
            let is_root_of_group = *word == root && words.len() > 1;
            if words.get(at + 1) != Some(&"as") && !is_root_of_group {
                found.insert(last(word).to_owned(), (root.to_owned(), original.to_owned()));
            }
        }
    }
    found
}

/// Returns the public signatures, fields and variants of the items that `is_exported` accepts.
fn public_text(source: &str, is_exported: impl Fn(&str) -> bool) -> String {
    let (mut text, mut visible, mut whole, mut in_signature) = (String::new(), false, false, false);
    let mut follows_hidden = false;
    for line in source.lines() {
        if line.trim_start().starts_with(['/', '#']) {
            follows_hidden |= line.trim() == "#[doc(hidden)]";
            continue;
        }

        // A hidden item is for the launchers, which import the other crates.
        let is_hidden = std::mem::take(&mut follows_hidden);
        if line.starts_with(|c: char| c.is_alphabetic()) && line != "where" {
            let item = paths(line).find(|word| word.starts_with(char::is_uppercase) && word.len() > 1);
            let function = line.split_once("fn ").and_then(|(_, rest)| paths(rest).next());
            let own = line.starts_with("pub ") || (line.starts_with("impl") && !line.contains(" for "));
            let is_private_tuple = line.ends_with(");") && !line.contains("(pub ");
            let exported =
                |name| is_exported(name) && !source.contains(&format!("pub(crate) struct {name} "));
            visible = own
                && !is_hidden
                && !line.starts_with("pub use")
                && !is_private_tuple
                && function.or(item).is_some_and(exported);
            whole = line.starts_with("pub enum") || line.starts_with("pub trait");
        }
        in_signature |= !is_hidden && line.trim_start().starts_with("pub ");
        if visible && (whole || in_signature) {
            text += line;
            text.push('\n');
        }
        let is_field = line.starts_with("    pub ") && !line.contains("fn ");
        in_signature &= !(line.ends_with(['{', '}', ';']) || is_field);
    }
    text
}

/// Returns the types of other crates that `source` exposes and `lib` does not export.
fn missing(lib: &str, source: &str) -> BTreeSet<Name> {
    // Two modules may export different types under one name.
    let exports: Vec<Name> =
        lib.split("\npub mod ").flat_map(|module| imports(module, "pub use ").into_values()).collect();
    let scope = imports(source, "use ");
    let text = public_text(source, |name| exports.iter().any(|(_, exported)| exported == name));
    let origin = |path: &str| match path.split_once("::") {
        Some((first, _)) => {
            let root = scope.get(first).map_or(first, |(root, _)| root);
            first.starts_with(char::is_lowercase).then(|| (root.to_owned(), last(path).to_owned()))
        }
        None => scope.get(path).cloned(),
    };
    let is_exported = |name: &Name| {
        // A whole crate or module counts too.
        exports.iter().any(|export| export == name || (export.0 == name.0 && export.1 == name.0))
    };
    // The body of a trait's provided method may use a constant.
    let is_type = |name: &str| name.starts_with(char::is_uppercase) && name.contains(char::is_lowercase);
    let types = paths(&text).filter(|path| is_type(last(path)));
    types.filter_map(origin).filter(|name| !EXEMPT.contains(&name.0.as_str()) && !is_exported(name)).collect()
}

fn sources(folder: &Path, found: &mut Vec<String>) -> std::io::Result<()> {
    for entry in std::fs::read_dir(folder)? {
        let path = entry?.path();
        if path.is_dir() {
            sources(&path, found)?;
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(std::fs::read_to_string(path)?);
        }
    }
    Ok(())
}

#[test]
fn types_in_public_signatures_are_exported() {
    let mut all = Vec::new();
    sources(&Path::new(env!("CARGO_MANIFEST_DIR")).join("../../provider/src"), &mut all).unwrap();
    // A private type may share its name with an export of another crate, and have methods in any file.
    let lines = || all.iter().flat_map(|source| source.lines());
    let name = |line: &str, prefix| paths(line.strip_prefix(prefix)?).next().map(str::to_owned);
    let public: BTreeSet<_> = lines().filter_map(|line| name(line, "pub struct ")).collect();
    let private =
        lines().filter_map(|line| name(line, "pub(crate) struct ")).filter(|it| !public.contains(it));
    let private: String = private.map(|name| format!("// pub(crate) struct {name} \n")).collect();
    // The hidden modules at the end of lib.rs are not for games.
    let (root, _) =
        include_str!("../../../../provider/src/lib.rs").split_once("/// Creates a provider builder").unwrap();
    let lib = [
        include_str!("../../../../provider/src/topics.rs"),
        root,
        "\npub mod data\n",
        include_str!("../../../../provider/src/data.rs"),
    ]
    .concat();
    let lib = &lib.replace("\n    pub use ", "\npub use ");
    let missing: BTreeSet<_> =
        all.iter().flat_map(|source| missing(lib, &format!("{source}{private}"))).collect();
    assert!(all.len() > 50 && missing.is_empty(), "export these from topics.rs: {missing:?}");
}

#[test]
fn unexported_types_are_found_in_each_position() {
    let lib = "\npub use a::{Open, Kind};\npub use net::Known as Alias;\npub use axum;";
    let source = "
use net::{Argument, Field, Hidden, Known, Other as Renamed};

pub struct Open {
    pub field: Field,
    private: Hidden,
}

pub enum Kind {
    One(node::Variant, axum::Router),
}

impl Open {
    pub fn call(
        argument: Argument,
    ) -> Option<(Known, Renamed)> {
        Hidden::new()
    }
}

impl Internal {
    pub fn call(hidden: Hidden) {}
}";
    let found: Vec<_> =
        missing(lib, source).into_iter().map(|(root, name)| format!("{root}::{name}")).collect();
    assert_eq!(found, ["net::Argument", "net::Field", "net::Other", "node::Variant"]);
}
