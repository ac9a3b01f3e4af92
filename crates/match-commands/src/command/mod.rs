//! The `match` subcommand of a game's program: exports and replays recordings. It joins no cluster.

mod files;
mod replay;
mod stored;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use arena::Viewer;
use arena::host::LoadedData;
use clap::{Args, Subcommand};
use game_program::ops::Target;
use game_program::output::try_print_line;
use game_program::sources::SourceArgs;
use node::task::Boxed;
use tables::Backend;
use tables::backend::DatabaseSettings;

use crate::Catalog;
use replay::{Rules, Verifier};
use stored::{Stored, StoredArgs};

/// The game whose program runs the subcommand. An error is a text for the user.
pub trait Game: Send {
    fn catalog(&self) -> Catalog;

    /// Reads the game's own data files, if it declares any.
    fn data_files(&self, sources: &SourceArgs) -> Result<Option<DataFiles>, String>;

    /// Loads a bundle that `export` has written.
    fn load_bundle(&self, bytes: Vec<u8>) -> Result<DataFiles, String>;

    /// Returns the function that reads a bundle from the game's storage.
    fn bundle_reader(&self) -> BundleReader;

    /// Returns the running game to read from.
    fn target(&self, sources: &SourceArgs) -> Result<Target, String>;

    /// Returns the configured place of the records.
    fn location(&self, sources: &SourceArgs) -> Result<Location, String>;
}

/// Returns the bytes of the bundle with this hash.
pub type BundleReader = for<'a> fn(&'a dyn Backend, &'a str) -> Boxed<'a, Result<Vec<u8>, String>>;

/// The data tables under which a match is replayed.
pub struct DataFiles {
    pub loaded: LoadedData,
    pub hash: String,
}

/// The place of a game's records.
pub enum Location {
    Database(DatabaseSettings),
    /// The directory of a local store.
    Local(PathBuf),
    /// A provider's memory.
    Memory,
}

#[derive(Debug, Args)]
pub struct MatchArgs {
    #[command(subcommand)]
    action: Box<Action>,
}

#[derive(Debug, Subcommand)]
enum Action {
    /// Write stored matches to files named ID.match, and the versions of their scripts to HASH.bundle.
    Export {
        /// By default every match that has a log.
        #[arg(value_name = "ID")]
        ids: Vec<u64>,
        /// The directory of the files.
        #[arg(long, value_name = "DIR")]
        out: PathBuf,
        #[command(flatten)]
        stored: StoredArgs,
        #[command(flatten)]
        sources: SourceArgs,
    },
    /// Replay matches under this program's rules and data files. Fails if one differs, or if there is none.
    Verify {
        /// Files of `match export`, or their directories. By default the stored matches.
        #[arg(value_name = "FILE|DIR", conflicts_with_all = ["ops", "data_dir"])]
        paths: Vec<PathBuf>,
        /// Accept other states and replies if the events and the result are the same.
        #[arg(long)]
        outcomes: bool,
        #[command(flatten)]
        stored: StoredArgs,
        #[command(flatten)]
        sources: SourceArgs,
    },
    /// Print each tick of a match as a line of JSON, for playback. A script's match runs under its own version.
    Frames {
        /// A file of `match export`.
        file: PathBuf,
        /// Show this seat's view instead of a spectator's.
        #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(..500))]
        seat: Option<u32>,
        #[command(flatten)]
        sources: SourceArgs,
    },
}

impl MatchArgs {
    /// Runs the subcommand. An error is a text for the user.
    pub fn run(self, game: Box<dyn Game>, sources: SourceArgs) -> Boxed<'static, Result<(), String>> {
        Box::pin(self.perform(game, sources))
    }

    async fn perform(self, game: Box<dyn Game>, mut sources: SourceArgs) -> Result<(), String> {
        let catalog = game.catalog();
        if catalog.types.is_empty() {
            return Err("this game declares no match type; add one with a script's `match`, or in Rust with `.matches`".to_owned());
        }

        let (Action::Export { sources: later, .. }
        | Action::Verify { sources: later, .. }
        | Action::Frames { sources: later, .. }) = &*self.action;
        sources.extend(later.clone());
        match *self.action {
            Action::Export { ids, out, stored, .. } => {
                export(stored.open(game, &sources).await?, &catalog, &ids, &out).await
            }
            Action::Verify { paths, outcomes, stored, .. } => {
                let mut verifier = Verifier::new(Rules::new(catalog, game.data_files(&sources)?), outcomes);
                for path in files::list(&paths)? {
                    verifier.check(&path.display().to_string(), files::read(&path))?;
                }
                if paths.is_empty() {
                    let mut stored = stored.open(game, &sources).await?;
                    for id in stored.ids().await? {
                        verifier.check(&format!("match {id}"), stored.read(id).await)?;
                    }
                }
                verifier.finish()
            }
            Action::Frames { file, seat, .. } => {
                let recording = files::read(&file).map_err(|why| format!("{}: {why}", file.display()))?;
                let seats = recording.seat_count();
                if seat.is_some_and(|seat| seat as usize >= seats) {
                    return Err(format!("--seat: the match has {seats} seats, numbered from 0"));
                }

                let viewer = seat.map_or(Viewer::Spectator, Viewer::Seat);
                let data = match files::read_bundle(&file, &recording)? {
                    Some(bundle) => Some(game.load_bundle(bundle)?),
                    None => game.data_files(&sources)?,
                };
                Rules::new(catalog, data).print_frames(&recording, viewer)
            }
        }
    }
}

async fn export(mut stored: Stored, catalog: &Catalog, ids: &[u64], dir: &Path) -> Result<(), String> {
    let ids = if ids.is_empty() { stored.ids().await? } else { ids.to_vec() };
    let mut failed = 0;
    // The module of one match for each hash.
    let mut versions = BTreeMap::new();

    for id in &ids {
        match stored.read(*id).await {
            Ok(recording) => {
                print(&format!("wrote {}", files::write(dir, &recording)?.display()))?;
                if catalog.find(recording.module()).is_some_and(|declared| declared.game.is_raw) {
                    versions.insert(recording.data_hash().to_owned(), recording.module());
                }
            }
            Err(why) => {
                failed += 1;
                warn(&format!("failed to export match {id}: {why}"));
            }
        }
    }

    for (hash, module) in versions {
        match stored.read_bundle(module, &hash).await {
            Ok(bundle) => print(&format!("wrote {}", files::write_bundle(dir, &hash, &bundle)?.display()))?,
            Err(why) => warn(&format!(
                "warning: failed to export the version {hash:.12}: {why}; `match frames` uses the project's scripts"
            )),
        }
    }

    if ids.is_empty() {
        return Err(
            "failed to export: no stored match has a log; see provider.matches.replay_retention".to_owned()
        );
    }
    if failed > 0 {
        return Err(format!("failed to export {failed} of {} matches", ids.len()));
    }
    Ok(())
}

fn print(line: &str) -> Result<(), String> {
    try_print_line(&printable(line))
}

fn warn(line: &str) {
    node::output::error_line(&printable(line));
    node::output::flush();
}

/// Escapes the control characters in players' text, in the way of JSON.
fn printable(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for it in text.chars() {
        match it.is_control() {
            true => escaped.push_str(&format!("\\u{:04x}", u32::from(it))),
            false => escaped.push(it),
        }
    }
    escaped
}
