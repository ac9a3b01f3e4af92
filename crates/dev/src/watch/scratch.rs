//! The watcher's directory in `target`. It has the programs that may have to start again after cargo has
//! replaced them, and the status that the playground shows. It has no records.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};

use platform::process::CAN_REPLACE_RUNNING;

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
        let lock = open_lock(&dir)?;
        // A shared folder may have no locks. No watcher then removes another's directory.
        let _ = lock.try_lock();
        Ok(Self { dir, programs: 0, _lock: lock })
    }

    /// Keeps the present content of `built`. On Unix a link is enough, since a build replaces the file.
    pub fn keep(&mut self, built: &Path) -> io::Result<Program> {
        let program = Program { dir: self.next_dir()?, name: built.file_name().unwrap_or_default().into() };
        if !CAN_REPLACE_RUNNING || fs::hard_link(built, program.path()).is_err() {
            fs::copy(built, program.path())?;
        }
        Ok(program)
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

/// One build's program, which is removed on drop.
pub(super) struct Program {
    dir: PathBuf,
    name: PathBuf,
}

impl Program {
    pub fn path(&self) -> PathBuf {
        self.dir.join(&self.name)
    }

    /// Returns false if either is unreadable.
    pub fn has_content_of(&self, other: &Self) -> bool {
        are_equal(&self.path(), &other.path()).unwrap_or(false)
    }
}

impl Drop for Program {
    fn drop(&mut self) {
        remove(&self.dir);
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
