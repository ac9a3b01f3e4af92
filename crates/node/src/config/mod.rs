//! Layered configuration: TOML files, the environment and flags, merged into one typed value. All errors of
//! all sources are reported together, each with its location. Unknown keys are never ignored.
//!
//! The types define which keys exist; the `linkstead` binary composes the root from each crate's section. A
//! list with `extend("format" = "peers")` holds addresses to dial.

pub(crate) mod address;
mod dynamic;
mod forms;
mod game_file;
mod layers;
mod mask;
mod named_files;
mod problem;
mod project;
mod raft;
mod reference;
mod schema;
mod section;
mod source;
mod tree;
mod units;
mod variables;
mod whole_section;

use std::collections::BTreeMap;

use schemars::JsonSchema;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_path_to_error::Segment;

#[doc(hidden)]
pub use dynamic::gather;
pub use dynamic::load_with;
pub use game_file::{
    WATCHED_COPY, WATCHED_FILE, WATCHED_PATH_REPORT, WATCHED_ROLLBACK, WATCHED_SCRIPTS, read_game_file,
};
pub use mask::mask_passwords;
pub use problem::{BadSetting, Origin, Problem};
pub use project::{CommandKind, project_file};
pub use raft::{RaftConfig, member};
pub use reference::{print_config, reference};
pub use schema::schema_of;
pub use section::{Log, LogFormat, NodeConfig, NodeTls, PRESETS, Reconnect, Stop, Tracing, Watchdog};
pub use source::{ENV_PREFIX, Preset, Sources, environment};
pub use units::{BadUnit, Secret, Size, Time};
#[doc(hidden)]
pub use {
    named_files::NamedFiles,
    whole_section::{Findings, Section, print_section},
};

/// A configuration, and where each of its values was written.
#[derive(Debug, Clone)]
pub struct Loaded<T> {
    pub config: T,
    tree: tree::Table,
    defaults: tree::Table,
    files: NamedFiles,
    warnings: Vec<Problem>,
}

impl<T> Loaded<T> {
    /// Returns the values that were accepted although they are ambiguous, and the variables that were ignored
    /// although they look like settings.
    pub fn warnings(&self) -> &[Problem] {
        &self.warnings
    }

    /// Returns where the value of a dotted key was set, or [`Origin::Default`].
    pub fn place(&self, key: &str) -> Origin {
        let path: Vec<String> = key.split('.').map(str::to_owned).collect();
        let Some(entry) = tree::find(&self.tree, &path) else { return Origin::Default };
        // A file's section is where the key belongs, but a flag or a variable has set only another key of it.
        let is_of_another = matches!(entry.value, tree::Value::Table(_))
            && !matches!(entry.origin, Origin::File { .. })
            && !self.is_set(key);
        if is_of_another { Origin::Default } else { entry.origin.clone() }
    }

    /// Creates an error for a key whose value conflicts with others.
    pub fn problem(&self, key: &str, why: impl Into<String>) -> Problem {
        Problem::BadValue { place: self.place(key), key: key.to_owned(), why: why.into() }
    }
}

#[doc(hidden)]
impl<T> Loaded<T> {
    /// Adds its place to each setting.
    pub fn locate(&self, bad: impl IntoIterator<Item = BadSetting>) -> Vec<Problem> {
        bad.into_iter().map(|bad| self.problem(&bad.key, bad.why)).collect()
    }

    pub fn files(&self) -> NamedFiles {
        self.files.clone()
    }

    pub fn with_config<U>(&self, config: U) -> Loaded<U> {
        let Self { config: _, tree, defaults, files, warnings } = self;
        Loaded {
            config,
            tree: tree.clone(),
            defaults: defaults.clone(),
            files: files.clone(),
            warnings: warnings.clone(),
        }
    }
}

#[doc(hidden)]
impl Loaded<()> {
    /// Keeps the known keys of the merged sources, and adds the others to `problems`.
    fn of_tree(mut tree: tree::Table, keys: schema::Keys<'_>, problems: &mut Vec<Problem>) -> Self {
        let mut warnings = Vec::new();
        forms::normalize(&mut tree, keys, "", &mut warnings);
        schema::take_unknown(&mut tree, keys, "", problems);
        Self {
            config: (),
            tree,
            defaults: tree::Table::new(),
            files: NamedFiles::new(BTreeMap::new()),
            warnings,
        }
    }

    /// Returns the root `U`. It adds each bad value to `problems`.
    pub fn read_root<U: DeserializeOwned>(&self, problems: &mut Vec<Problem>) -> Option<U> {
        typed(&mut self.values(), problems)
    }

    fn into_root<U: DeserializeOwned>(self, mut problems: Vec<Problem>) -> Result<Loaded<U>, Vec<Problem>> {
        match self.read_root(&mut problems) {
            Some(config) if problems.is_empty() => Ok(self.with_config(config)),
            _ => Err(problems),
        }
    }
}

/// Reads all sources into `T`.
///
/// # Errors
///
/// Returns every problem: those of files first, then unknown keys, then bad values.
pub fn load<T>(sources: &Sources) -> Result<Loaded<T>, Vec<Problem>>
where
    T: Serialize + DeserializeOwned + Default + JsonSchema,
{
    load_with(sources, &[])
}

/// Deserializes the tree. A rejected text is tried once more in another spelling. Each bad value is recorded
/// and removed, so that the next one is found too.
fn typed<T: DeserializeOwned>(tree: &mut tree::Table, problems: &mut Vec<Problem>) -> Option<T> {
    // The errors of the values as they were written.
    let mut respelt = BTreeMap::new();
    loop {
        let error = match serde_path_to_error::deserialize(toml::Value::Table(tree::plain(tree))) {
            Ok(config) => return Some(config),
            Err(error) => error,
        };
        let path: Vec<String> = error.path().iter().filter_map(segment).collect();
        let leaf = tree::leaf_mut(tree, &path);
        let why = forms::explain(error.inner().message(), leaf.as_deref());
        let why = match (respelt.remove(&path), leaf) {
            (Some(first), _) => first,
            (None, Some(toml::Value::String(text))) => {
                *text = forms::respell(text);
                respelt.insert(path, why);
                continue;
            }
            (None, _) => why,
        };
        let origin = tree::find(tree, &path).map_or(Origin::Default, |entry| entry.origin.clone());
        // A required key is missing because its bad value was removed.
        let missing = why.strip_prefix("missing field `").and_then(|rest| rest.strip_suffix('`'));
        let missing = missing.map(|field| [&path[..], &[field.to_owned()]].concat().join("."));
        let is_cause = |it: &Problem| matches!(it, Problem::BadValue { key, .. } if missing.as_ref().is_some_and(|missing| key.starts_with(missing)));
        if !problems.iter().any(is_cause) {
            problems.push(Problem::BadValue { place: origin, key: path.join("."), why });
        }
        if !tree::remove(tree, &path) {
            return None;
        }
    }
}

fn segment(segment: &Segment) -> Option<String> {
    match segment {
        Segment::Seq { index } => Some(index.to_string()),
        Segment::Map { key } => Some(key.clone()),
        Segment::Enum { .. } | Segment::Unknown => None,
    }
}

#[cfg(test)]
mod tests;
