//! The watcher's directory in `target`. It has the programs that may have to start again after cargo has
//! replaced them, and the status that the playground shows. It has no records.

use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};

use rustix::io::Errno;
use rustix::process::{Pid, test_kill_process};

use super::Status;

/// A directory that is named after this process, and removed on drop.
pub(super) struct Scratch {
    dir: PathBuf,
    programs: u64,
}

impl Scratch {
    /// Also removes the directories of watchers that were killed.
    pub fn beside(program: &Path) -> Self {
        let all = program.with_file_name(".linkstead-watch");
        let dir = all.join(std::process::id().to_string());

        for entry in fs::read_dir(&all).into_iter().flatten().flatten() {
            let pid = entry.file_name().to_str().and_then(|name| name.parse::<u32>().ok());
            let pid = pid.and_then(|pid| Pid::from_raw(pid.try_into().ok()?));
            if entry.path() == dir || pid.is_some_and(|pid| test_kill_process(pid) == Err(Errno::SRCH)) {
                remove(&entry.path());
            }
        }
        Self { dir, programs: 0 }
    }

    /// Keeps the present content of `built`. A link is enough, since a build replaces the file.
    pub fn keep(&mut self, built: &Path) -> io::Result<Program> {
        self.programs += 1;
        let dir = self.dir.join(self.programs.to_string());
        fs::create_dir_all(&dir)?;

        let program = Program { dir, name: built.file_name().unwrap_or_default().into() };
        fs::hard_link(built, program.path()).or_else(|_| fs::copy(built, program.path()).map(drop))?;
        Ok(program)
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
            fs::rename(draft, self.status_file())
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

fn remove(dir: &Path) {
    // After a failure, the next watcher or `cargo clean` removes it.
    let _ = fs::remove_dir_all(dir);
}
