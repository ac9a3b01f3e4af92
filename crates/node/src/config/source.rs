//! Reads and merges the sources of a configuration: built-in profile < file < include < `[profile.NAME]` <
//! environment < flag.

use std::path::{Path, PathBuf};

use super::problem::{Origin, Problem};
use super::schema::{Keys, canonical};
use super::tree::{self, Entry, Table, Value};
use crate::files;

/// The prefix of configuration variables. `__` separates the parts of a key: `LINKSTEAD_NODE__ID`. Variables
/// without `__` are not configuration.
pub const ENV_PREFIX: &str = "LINKSTEAD_";
/// Maximum nesting depth of includes.
const INCLUDE_DEPTH_MAX: usize = 8;
/// Maximum size of a configuration file.
const FILE_BYTES_MAX: usize = 4 * 1024 * 1024;

/// The values of a built-in profile. Every other source overrides them.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Preset {
    pub profile: &'static str,
    /// The values as TOML.
    pub values: &'static str,
}

/// The sources of a configuration. Nothing else is read.
#[derive(Debug, Clone, Default)]
pub struct Sources {
    /// TOML files; later ones win.
    pub files: Vec<PathBuf>,
    /// `--profile`; wins over `node.profile` of any other source.
    pub profile: Option<String>,
    /// Environment variables by name, usually `std::env::vars()`.
    pub env: Vec<(String, String)>,
    /// `--set key=value`, in order.
    pub set: Vec<String>,
    /// Built-in profiles of the sections in use. Keys of unknown sections are skipped.
    pub presets: Vec<Preset>,
    /// Sections of other roles, which a shared file may contain and which are ignored.
    pub tolerated: Vec<String>,
}

/// Returns this process's environment for [`Sources::env`], without variables that are not UTF-8.
pub fn environment() -> Vec<(String, String)> {
    std::env::vars_os()
        .filter_map(|(name, value)| Some((name.into_string().ok()?, value.into_string().ok()?)))
        .collect()
}

/// All sources in one table, without `include`, `profile` and tolerated sections.
pub(super) fn gather(sources: &Sources, keys: Keys<'_>, problems: &mut Vec<Problem>) -> Table {
    let mut files = Table::new();
    for path in &sources.files {
        tree::overlay(&mut files, file(path, 0, problems));
    }
    let profiles = files.remove("profile");
    let mut outside = Table::new();
    for (name, text) in &sources.env {
        if let Some(path) = env_path(name) {
            let value = guess(text, &path, keys);
            tree::overlay(&mut outside, tree::single(&path, value, &Origin::Env(name.clone())));
        }
    }
    for flag in &sources.set {
        let origin = Origin::Flag(flag.clone());
        match flag.split_once('=') {
            Some((key, text)) if !key.is_empty() => {
                let path: Vec<_> = key.trim().split('.').map(str::to_owned).collect();
                let value = guess(text.trim(), &path, keys);
                tree::overlay(&mut outside, tree::single(&path, value, &origin));
            }
            _ => problems.push(Problem::Syntax { place: origin, why: "expected key=value".to_owned() }),
        }
    }
    if let Some(name) = &sources.profile {
        let path = ["node".to_owned(), "profile".to_owned()];
        let origin = Origin::Flag(format!("node.profile={name}"));
        tree::overlay(&mut outside, tree::single(&path, name.clone().into(), &origin));
    }
    let mut all = under_profile(sources, keys, &files, &outside, profiles, problems);
    tree::overlay(&mut all, outside);
    for section in &sources.tolerated {
        if keys.child(section).is_none() {
            all.remove(section);
        }
    }
    all
}

/// Merges the chosen profile's built-in values, the files, and the profile's table, in that order.
fn under_profile(
    sources: &Sources,
    keys: Keys<'_>,
    files: &Table,
    outside: &Table,
    profiles: Option<Entry>,
    problems: &mut Vec<Problem>,
) -> Table {
    let mut all = Table::new();
    let mut tables = match profiles {
        Some(Entry { value: Value::Table(tables), .. }) => tables,
        Some(Entry { origin, .. }) => {
            let why =
                "define a profile as a table [profile.NAME], and select it with node.profile".to_owned();
            problems.push(Problem::BadValue { place: origin, key: "profile".to_owned(), why });
            Table::new()
        }
        None => Table::new(),
    };
    let Some((name, origin)) = chosen(outside).or_else(|| chosen(files)) else {
        return files.clone();
    };
    let names = || tables.keys().map(String::as_str).chain(sources.presets.iter().map(|it| it.profile));
    let exact = names().find(|known| *known == name);
    let respelt = exact.or_else(|| names().find(|known| canonical(known) == canonical(&name)));
    let name = respelt.unwrap_or(name.trim()).to_owned();
    let presets = sources.presets.iter().filter(|preset| preset.profile == name);
    let mut known = tables.contains_key(&name);
    for preset in presets {
        known = true;
        let values: toml::Table = toml::from_str(preset.values).unwrap_or_default();
        let mut values = tree::with_origin(values, &Origin::Profile(name.clone()));
        values.retain(|section, _| keys.child(section).is_some());
        tree::overlay(&mut all, values);
    }
    tree::overlay(&mut all, files.clone());
    // The profile may be in a file that failed to load.
    let is_incomplete =
        problems.iter().any(|problem| matches!(problem, Problem::File { .. } | Problem::Syntax { .. }));
    if !known && !name.is_empty() && !is_incomplete {
        let mut names: Vec<&str> = sources.presets.iter().map(|preset| preset.profile).collect();
        names.extend(tables.keys().map(String::as_str));
        names.sort_unstable();
        names.dedup();
        let known = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        problems.push(Problem::UnknownProfile { place: origin, name: name.clone(), known });
    }
    if let Some(Entry { value: Value::Table(over), .. }) = tables.remove(&name) {
        tree::overlay(&mut all, over);
    }
    all
}

fn chosen(table: &Table) -> Option<(String, Origin)> {
    let Some(Entry { value: Value::Table(node), .. }) = table.get("node") else { return None };
    match node.get("profile") {
        Some(Entry { origin, value: Value::Leaf(toml::Value::String(name)) }) => {
            Some((name.clone(), origin.clone()))
        }
        _ => None,
    }
}

fn file(path: &Path, depth: usize, problems: &mut Vec<Problem>) -> Table {
    let mut table = match read_as(path, path).and_then(|text| tree::parse(&text, path)) {
        Ok(table) => table,
        Err(problem) => {
            problems.push(problem);
            return Table::new();
        }
    };
    let Some(include) = table.remove("include") else { return table };
    for included in paths(include, path, depth, problems) {
        tree::overlay(&mut table, file(&included, depth + 1, problems));
    }
    table
}

/// The files that `include` names, relative to the file that names them.
fn paths(include: Entry, path: &Path, depth: usize, problems: &mut Vec<Problem>) -> Vec<PathBuf> {
    let mut complain = |origin: Origin, why: &str| {
        problems.push(Problem::BadValue { place: origin, key: "include".to_owned(), why: why.to_owned() });
    };
    if depth >= INCLUDE_DEPTH_MAX {
        complain(include.origin, "includes are circular or nested deeper than 8");
        return Vec::new();
    }
    let items = match include.value {
        Value::Array(items) => items,
        Value::Leaf(_) | Value::Table(_) => vec![include],
    };
    let folder = path.parent().unwrap_or(Path::new(""));
    let mut found = Vec::new();
    for item in items {
        match item.value {
            Value::Leaf(toml::Value::String(name)) => found.push(folder.join(name)),
            _ => complain(item.origin, "expected a file name"),
        }
    }
    found
}

/// Reads `path`, and calls it `name` in an error.
pub(super) fn read_as(path: &Path, name: &Path) -> Result<String, Problem> {
    let problem = |why: String| Problem::File { path: name.to_owned(), why };
    let text = files::read_text(path, FILE_BYTES_MAX).map_err(|error| problem(error.to_string()))?;
    if text.trim().is_empty() {
        return Err(problem("is empty".to_owned()));
    }
    Ok(text.replace("\r\n", "\n").replace('\r', "\n"))
}

pub(super) fn env_path(name: &str) -> Option<Vec<String>> {
    let key = name.strip_prefix(ENV_PREFIX)?;
    let path: Vec<String> = key.split("__").map(str::to_ascii_lowercase).collect();
    (path.len() > 1 && path.iter().all(|part| !part.is_empty())).then_some(path)
}

/// Parses a value from a flag or variable as TOML, falling back to a string. Where the schema expects a
/// string, `7` is "7".
fn guess(text: &str, path: &[String], keys: Keys<'_>) -> toml::Value {
    let parsed: Option<toml::Value> =
        toml::from_str::<toml::Table>(&format!("v = {text}")).ok().and_then(|mut table| table.remove("v"));
    let target = path.iter().try_fold(keys, |at, key| at.child(key));
    match parsed {
        // In a list of texts, `1.10` must stay as it was written.
        Some(value)
            if !value.is_str()
                && !value.is_array()
                && target.and_then(Keys::item).is_some_and(Keys::is_text) =>
        {
            toml::Value::String(text.to_owned())
        }
        Some(value) if value.is_str() || !target.is_some_and(Keys::is_text) => value,
        _ => toml::Value::String(text.to_owned()),
    }
}
