//! Reads the file that a game is built from, with the forms and errors of a configuration. It has no includes,
//! profiles, variables or flags, so that every command sees the same game.

use std::env::var_os;
use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::de::DeserializeOwned;

use super::schema::Keys;
use super::{Loaded, Problem, schema_of, source, tree};

/// The variable with a game's file, for the cluster of `dev --watch`.
pub const WATCHED_FILE: &str = "LINKSTEAD_WATCHED_FILE";
/// The variable with the copy that is read in its place. A previous version can thus start again.
pub const WATCHED_COPY: &str = "LINKSTEAD_WATCHED_COPY";
/// The variable with the directory in which that cluster keeps a copy of the scripts that it runs.
#[doc(hidden)]
pub const WATCHED_SCRIPTS: &str = "LINKSTEAD_WATCHED_SCRIPTS";
/// The variable that is set if the cluster must run that copy, because newer scripts have failed to start.
#[doc(hidden)]
pub const WATCHED_ROLLBACK: &str = "LINKSTEAD_WATCHED_ROLLBACK";
/// Precedes a path on that cluster's standard error. If the cluster fails, a save there starts another.
#[doc(hidden)]
pub const WATCHED_PATH_REPORT: &str = "linkstead-watch: data ";

/// Reads one TOML file of at most 4 MiB into `T`.
///
/// # Errors
///
/// Returns every problem, each with its line.
pub fn read_game_file<T: DeserializeOwned + JsonSchema>(path: &Path) -> Result<Loaded<T>, Vec<Problem>> {
    let is_watched = var_os(WATCHED_FILE).is_some_and(|watched| watched == path);
    let copy = var_os(WATCHED_COPY).filter(|_| is_watched).map(PathBuf::from);
    let text = source::read_as(copy.as_deref().unwrap_or(path), path);
    let tree = text.and_then(|text| tree::parse(&text, path)).map_err(|problem| vec![problem])?;

    let mut problems = Vec::new();
    Loaded::of_tree(tree, Keys::root(&schema_of::<T>()), &mut problems).into_root(problems)
}
