//! Reads and merges the sources of a configuration: built-in profile < file < include < `[profile.NAME]` <
//! environment < flag. The project's file is the first file, and each file has the command's own profile on top of it.

use std::path::{Path, PathBuf};

use super::problem::{Origin, Problem};
use super::project::{self, CommandKind, Selected};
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
    /// Selects the profile that applies without `--profile`. `None`: no profile does.
    pub kind: Option<CommandKind>,
    /// The project's file. It is read before `files`, unless those name or include it.
    pub project: Option<PathBuf>,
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

/// The content of one or more files, with their includes.
#[derive(Default)]
struct Files {
    values: Table,
    /// The values of the command's own profile, without those that a later file sets.
    own_profile: Table,
    /// The canonical paths of the files.
    paths: Vec<PathBuf>,
    /// Whether the first file itself has `[profile.production]`.
    has_production: bool,
}

impl Files {
    fn add(&mut self, later: Self) {
        tree::subtract(&mut self.own_profile, &later.values);
        tree::overlay(&mut self.own_profile, later.own_profile);
        tree::overlay(&mut self.values, later.values);
        self.paths.extend(later.paths);
    }
}

/// All sources in one table, without `include`, `profile` and tolerated sections.
pub(super) fn gather(sources: &Sources, keys: Keys<'_>, problems: &mut Vec<Problem>) -> Table {
    let files = all_files(sources, keys, problems);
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
        let origin = Origin::ProfileFlag(name.clone());
        tree::overlay(&mut outside, tree::single(&path, name.clone().into(), &origin));
    }
    let mut all = under_profile(sources, keys, files, &outside, problems);
    tree::overlay(&mut all, outside);
    for section in &sources.tolerated {
        if keys.child(section).is_none() {
            all.remove(section);
        }
    }
    all
}

/// Reads the named files, on top of the project's.
fn all_files(sources: &Sources, keys: Keys<'_>, problems: &mut Vec<Problem>) -> Files {
    let mut named = Files::default();
    for path in &sources.files {
        named.add(file(path, 0, sources.kind, keys, problems));
    }

    let is_named =
        |path: &&PathBuf| platform::files::canonical(path).is_ok_and(|path| named.paths.contains(&path));
    let Some(path) = sources.project.as_ref().filter(|path| !is_named(path)) else { return named };

    let mut all = file(path, 0, sources.kind, keys, problems);
    // Such a file may have a developer's secrets, or the database that `--config` is meant to avoid.
    let is_unsafe = sources.kind == Some(CommandKind::Production) || !sources.files.is_empty();
    if is_unsafe && !all.has_production && !is_incomplete(problems) {
        problems.push(project::without_production(path));
        return named;
    }

    // A staging server that names its own folder must not get production's database.
    if project::chooses_storage(&named.values) || project::chooses_storage(&named.own_profile) {
        project::remove_storage(&mut all.own_profile);
    }
    all.add(named);
    all
}

/// Returns whether a file has failed to load. A profile that seems to be missing may be in it.
fn is_incomplete(problems: &[Problem]) -> bool {
    problems.iter().any(|problem| matches!(problem, Problem::File { .. } | Problem::Syntax { .. }))
}

/// Merges the selected profile's built-in values, the files, the command's own profile and the selected profile's
/// table, in that order.
fn under_profile(
    sources: &Sources,
    keys: Keys<'_>,
    files: Files,
    outside: &Table,
    problems: &mut Vec<Problem>,
) -> Table {
    let Files { mut values, own_profile, .. } = files;
    let has_production = project::has_production(&values);
    let tables = profile_tables(values.remove("profile"), problems);
    let Some((name, place)) = chosen(outside).or_else(|| chosen(&own_profile)).or_else(|| chosen(&values))
    else {
        tree::overlay(&mut values, own_profile);
        return values;
    };
    let mut selected = select(sources, tables, &name, place, problems);

    let mut all = Table::new();
    for preset in sources.presets.iter().filter(|preset| preset.profile == selected.name) {
        let values: toml::Table = toml::from_str(preset.values).unwrap_or_default();
        let mut values = tree::with_origin(values, &Origin::Profile(selected.name.clone()));
        values.retain(|section, _| keys.child(section).is_some());
        tree::overlay(&mut all, values);
    }
    tree::overlay(&mut all, values);

    match selected.take_inherits(sources.kind, &own_profile, has_production) {
        Ok(true) => tree::overlay(&mut all, own_profile),
        Ok(false) => {
            if sources.kind == Some(CommandKind::Production) && keys.child("provider").is_some() {
                problems.extend(selected.check_storage(outside).err());
            }
            tree::overlay(&mut all, selected.own_cluster(sources.kind));
        }
        Err(problem) => problems.push(problem),
    }
    tree::overlay(&mut all, selected.values.unwrap_or_default());
    all
}

fn profile_tables(profiles: Option<Entry>, problems: &mut Vec<Problem>) -> Table {
    match profiles {
        Some(Entry { value: Value::Table(tables), .. }) => tables,
        Some(Entry { origin, .. }) => {
            let why =
                "define a profile as a table [profile.NAME], and select it with node.profile".to_owned();
            problems.push(Problem::BadValue { place: origin, key: "profile".to_owned(), why });
            Table::new()
        }
        None => Table::new(),
    }
}

/// Finds a profile by any spelling of its name.
fn select(
    sources: &Sources,
    mut tables: Table,
    name: &str,
    place: Origin,
    problems: &mut Vec<Problem>,
) -> Selected {
    let mut names: Vec<&str> =
        tables.keys().map(String::as_str).chain(sources.presets.iter().map(|it| it.profile)).collect();
    let exact = names.iter().copied().find(|known| *known == name);
    let found = exact.or_else(|| names.iter().copied().find(|known| canonical(known) == canonical(name)));
    let name = found.unwrap_or(name.trim()).to_owned();

    if found.is_none() && !name.is_empty() && !is_incomplete(problems) {
        names.sort_unstable();
        names.dedup();
        let known = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        problems.push(Problem::UnknownProfile { place: place.clone(), name: name.clone(), known });
    }

    let values = match tables.remove(&name) {
        Some(Entry { value: Value::Table(values), .. }) => Some(values),
        _ => None,
    };
    Selected { name, place, values }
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

fn file(
    path: &Path,
    depth: usize,
    kind: Option<CommandKind>,
    keys: Keys<'_>,
    problems: &mut Vec<Problem>,
) -> Files {
    let mut files =
        Files { paths: platform::files::canonical(path).into_iter().collect(), ..Files::default() };
    let mut values = match read_as(path, path).and_then(|text| tree::parse(&text, path)) {
        Ok(values) => values,
        Err(problem) => {
            problems.push(problem);
            return files;
        }
    };

    if let Some(include) = values.remove("include") {
        for included in paths(include, path, depth, problems) {
            files.add(file(&included, depth + 1, kind, keys, problems));
        }
    }

    files.has_production = project::has_production(&values);
    if !files.has_production {
        // The file is for one deployment, whose database an included profile must not replace.
        tree::subtract(&mut files.own_profile, &values);
    }
    let own_profile = kind.and_then(|kind| kind.profile_in(&values));
    tree::overlay(&mut files.own_profile, own_profile.cloned().unwrap_or_default());

    tree::overlay(&mut values, files.values);
    if files.has_production && kind.is_some() {
        project::check_shared(&values, keys, "", problems);
    }
    Files { values, ..files }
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
