//! The watcher's directory. It has the programs, game files and scripts that may have to start again after cargo or an editor
//! has replaced them, and the status that the playground shows. It has no records.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};

use node::config::{WATCHED_COPY, WATCHED_FILE, WATCHED_ROLLBACK, WATCHED_SCRIPTS};
use platform::process::CAN_REPLACE_RUNNING;
use tokio::process::Command;

use super::Status;

/// A directory that is named after this process, and removed on drop.
pub(super) struct Scratch {
    dir: PathBuf,
    programs: u64,
    /// Shows other watchers that this one is alive.
    _lock: File,
}

impl Scratch {
    /// Also removes the directories of watchers that were killed.
    pub fn beside(program: &Path) -> io::Result<Self> {
        let all = program.with_file_name(".linkstead-watch");
        for entry in fs::read_dir(&all).into_iter().flatten().flatten() {
            if open_lock(&entry.path()).is_ok_and(|file| file.try_lock().is_ok()) {
                remove(&entry.path());
            }
        }

        let dir = all.join(std::process::id().to_string());
        fs::create_dir_all(&dir)?;
        Self::lock(dir)
    }

    /// For an installed program, whose own directory may be read-only.
    pub fn temporary() -> io::Result<Self> {
        Self::lock(tempfile::Builder::new().prefix("linkstead-watch-").tempdir()?.keep())
    }

    fn lock(dir: PathBuf) -> io::Result<Self> {
        let lock = open_lock(&dir)?;
        // A shared folder may have no locks. No watcher then removes another's directory.
        let _ = lock.try_lock();
        Ok(Self { dir, programs: 0, _lock: lock })
    }

    /// Keeps the present content of `built`. On Unix a link is enough, since a build replaces the file.
    pub fn keep(&mut self, built: &Path) -> io::Result<Kept> {
        let program = self.place_for(built)?;
        if !CAN_REPLACE_RUNNING || fs::hard_link(built, &program.path).is_err() {
            fs::copy(built, &program.path)?;
        }
        Ok(program)
    }

    /// Adds the present content of the game's file to a program. Without a copy, the cluster reads the file itself
    /// and reports why it cannot.
    pub fn version(&mut self, program: Kept, game_file: Option<&Path>) -> Version {
        let copy = |file: &Path| {
            let copy = self.place_for(file).ok()?;
            fs::copy(file, &copy.path).ok().map(|_| (file.to_owned(), copy))
        };
        let game_file = game_file.and_then(copy);
        Version { program, game_file, scripts: self.place_for(Path::new("scripts")).ok() }
    }

    fn place_for(&mut self, file: &Path) -> io::Result<Kept> {
        let dir = self.next_dir()?;
        Ok(Kept { path: dir.join(file.file_name().unwrap_or_default()), dir: Some(dir) })
    }

    /// Lets a build replace a file of this running program. Windows allows only its rename, so a copy takes its place.
    pub fn make_replaceable(&mut self, running: &Path) -> io::Result<()> {
        if CAN_REPLACE_RUNNING {
            return Ok(());
        }

        let dir = self.next_dir()?;
        let copy = dir.join("copy");
        fs::copy(running, &copy)?;
        platform::files::rename(running, &dir.join("running"))?;
        platform::files::rename(&copy, running)
    }

    fn next_dir(&mut self) -> io::Result<PathBuf> {
        self.programs += 1;
        let dir = self.dir.join(self.programs.to_string());
        fs::create_dir_all(&dir).map(|()| dir)
    }

    pub fn status_file(&self) -> PathBuf {
        self.dir.join("status.json")
    }

    pub fn publish(&self, status: &Status<'_>) {
        let write = || {
            // `cargo clean` removes the directory.
            fs::create_dir_all(&self.dir)?;
            let draft = self.dir.join("status.new");
            fs::write(&draft, serde_json::to_vec(status)?)?;
            platform::files::rename(&draft, &self.status_file())
        };
        if let Err(error) = write() {
            node::output::error_line(&format!("watch: failed to update the playground's status: {error}"));
        }
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        remove(&self.dir);
    }
}

/// What one cluster runs.
pub(super) struct Version {
    pub program: Kept,
    /// The game's file, and its copy.
    game_file: Option<(PathBuf, Kept)>,
    /// The directory into which the cluster copies its scripts, if it has any.
    scripts: Option<Kept>,
}

impl Version {
    pub fn command(&self) -> Command {
        let mut command = Command::new(&self.program.path);
        if let Some((file, copy)) = &self.game_file {
            command.env(WATCHED_FILE, file).env(WATCHED_COPY, &copy.path);
        }
        command.envs(self.scripts.iter().map(|scripts| (WATCHED_SCRIPTS, &scripts.path)));
        command
    }

    /// Like [`command`](Self::command), with the scripts of the last run in place of those of the project.
    pub fn rollback_command(&self) -> Command {
        let mut command = self.command();
        command.envs(self.has_scripts().then_some((WATCHED_ROLLBACK, "1")));
        command
    }

    pub fn has_scripts(&self) -> bool {
        self.scripts.as_ref().is_some_and(|scripts| scripts.path.is_dir())
    }

    pub fn has_content_of(&self, other: &Self) -> bool {
        let has_same_file = match (&self.game_file, &other.game_file) {
            (Some((_, own)), Some((_, other))) => own.has_content_of(other),
            (own, other) => own.is_none() && other.is_none(),
        };
        has_same_file && self.program.has_content_of(&other.program)
    }
}

/// A file that nothing overwrites.
pub(super) struct Kept {
    pub path: PathBuf,
    /// The directory of a copy, which is removed on drop.
    dir: Option<PathBuf>,
}

impl Kept {
    pub fn in_place(path: &Path) -> Self {
        Self { path: path.to_owned(), dir: None }
    }

    /// Returns false if either is unreadable.
    pub fn has_content_of(&self, other: &Self) -> bool {
        self.path == other.path || are_equal(&self.path, &other.path).unwrap_or(false)
    }
}

impl Drop for Kept {
    fn drop(&mut self) {
        if let Some(dir) = &self.dir {
            remove(dir);
        }
    }
}

pub(super) fn are_equal(left: &Path, right: &Path) -> io::Result<bool> {
    let mut left = BufReader::new(File::open(left)?);
    let mut right = BufReader::new(File::open(right)?);
    loop {
        let length = left.fill_buf()?.len().min(right.fill_buf()?.len());
        if length == 0 {
            return Ok(left.buffer() == right.buffer());
        }
        if left.buffer()[..length] != right.buffer()[..length] {
            return Ok(false);
        }

        left.consume(length);
        right.consume(length);
    }
}

fn open_lock(dir: &Path) -> io::Result<File> {
    File::options().create(true).truncate(false).write(true).open(dir.join("lock"))
}

fn remove(dir: &Path) {
    // After a failure, the next watcher or `cargo clean` removes it.
    let _ = fs::remove_dir_all(dir);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_directories_of_ended_watchers_are_removed() {
        let target = tempfile::tempdir().unwrap();
        let [ended, alive] = ["ended", "alive"].map(|name| target.path().join(".linkstead-watch").join(name));
        fs::create_dir_all(&ended).unwrap();
        fs::create_dir_all(&alive).unwrap();
        let held = open_lock(&alive).unwrap();
        held.try_lock().unwrap();

        Scratch::beside(&target.path().join("game")).unwrap();
        assert_eq!((ended.exists(), alive.exists()), (false, true));
    }
}
