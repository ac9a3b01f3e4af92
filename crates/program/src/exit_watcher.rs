//! Finds out for certain that a provider's process has exited. The provider keeps one end of a local socket open
//! for as long as it lives, so the other end reads the end of the stream only after its last thread has gone.
//!
//! The provider writes lines. The last one describes it for the report, or is empty after a clean stop.

use std::ffi::OsString;
use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::os::unix::fs::FileTypeExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use tokio::sync::mpsc;

/// A shell takes far less memory than a second copy of the game. It ignores the signals that stop a whole service.
const SCRIPT: &str = r#"trap '' HUP INT TERM; last=; while read -r line; do last=$line; done; [ -z "$last" ] || exec "$@" "$last""#;
const LINE_BYTES_MAX: u64 = 64 * 1024;
/// Exits that wait for their report. Further ones wait in their threads.
const EXITS_MAX: usize = 16;

/// The provider's end. It is closed only once the other end is, since that would be a false proof.
pub struct Lifeline {
    place: Place,
    stream: Option<UnixStream>,
}

enum Place {
    Child {
        /// This program and its arguments before the line. Its path changes once its file is replaced.
        command: Vec<OsString>,
        last: Option<Child>,
    },
    Socket(PathBuf),
}

impl Lifeline {
    /// Uses a child process, which runs this program with `arguments` and the last line after the exit.
    pub fn to_child(arguments: Vec<OsString>) -> Self {
        let program = std::env::current_exe().map(OsString::from).ok().or_else(|| std::env::args_os().next());
        let command = program.into_iter().chain(arguments).collect();
        Self { place: Place::Child { command, last: None }, stream: None }
    }

    /// Uses the process that called [`listen`].
    pub fn to_socket(path: PathBuf) -> Self {
        Self { place: Place::Socket(path), stream: None }
    }

    /// Sets the line, and starts or connects to the watcher if there is none. Call it periodically, since only a write
    /// shows that the watcher has ended.
    ///
    /// # Errors
    ///
    /// Fails if there is no watcher.
    pub async fn set(&mut self, line: &str) -> io::Result<()> {
        let stream = match &mut self.stream {
            Some(stream) => stream,
            None => self.stream.insert(self.place.open().await?),
        };
        let written = stream.write_all(format!("{line}\n").as_bytes());
        if written
            .as_ref()
            .is_err_and(|error| matches!(error.kind(), ErrorKind::BrokenPipe | ErrorKind::ConnectionReset))
        {
            self.stream = None;
        }
        written
    }

    /// Cancels the report.
    pub fn clear(&mut self) {
        // A report after a clean stop finds nothing to end.
        let _ = self.stream.as_mut().map(|stream| stream.write_all(b"\n"));
    }
}

impl Drop for Lifeline {
    fn drop(&mut self) {
        std::mem::forget(self.stream.take());
    }
}

impl Place {
    async fn open(&mut self) -> io::Result<UnixStream> {
        let stream = match self {
            // A blocking call would wait for a frozen watcher whose backlog is full.
            Self::Socket(path) => tokio::net::UnixStream::connect(path).await?.into_std()?,
            Self::Child { command, last } => {
                // It has closed its end, and would stay a zombie.
                let _ = last.take().map(|mut ended| ended.try_wait());

                let (ours, theirs) = UnixStream::pair()?;
                let mut shell = Command::new("/bin/sh");
                shell.args(["-c", SCRIPT, "exit-watcher"]).args(command);
                shell.stdin(std::os::fd::OwnedFd::from(theirs)).stdout(Stdio::null());
                // A group of its own, so that a signal to the provider's group leaves it alive.
                *last = Some(shell.process_group(0).spawn()?);
                ours
            }
        };
        stream.set_nonblocking(true).map(|()| stream)
    }
}

/// Accepts providers on a socket, and returns the last line of each after its exit.
///
/// # Errors
///
/// Fails if the socket cannot be created, or another watcher has it.
pub fn listen(path: &Path) -> io::Result<mpsc::Receiver<String>> {
    let is_socket = path.symlink_metadata().is_ok_and(|file| file.file_type().is_socket());
    if is_socket && UnixStream::connect(path).is_err() {
        std::fs::remove_file(path)?;
    }
    let listener = UnixListener::bind(path)?;

    let (exits, receiver) = mpsc::channel(EXITS_MAX);
    std::thread::Builder::new().name("exit-watcher".to_owned()).spawn(move || {
        for stream in listener.incoming().map_while(Result::ok) {
            let exits = exits.clone();
            std::thread::spawn(move || last_line(stream).map(|line| exits.blocking_send(line)));
        }
    })?;
    Ok(receiver)
}

/// Waits for the end of the stream. An error proves nothing.
fn last_line(stream: impl Read) -> Option<String> {
    let mut stream = BufReader::new(stream);
    let mut last = String::new();
    loop {
        let mut line = String::new();
        if stream.by_ref().take(LINE_BYTES_MAX).read_line(&mut line).ok()? == 0 {
            return Some(last).filter(|last| !last.is_empty());
        }
        line.trim_end().clone_into(&mut last);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_line_counts_unless_it_is_empty() {
        assert_eq!(last_line(&b"one\ntwo\n"[..]).as_deref(), Some("two"));
        assert_eq!(last_line(&b"one\n\n"[..]), None);
    }
}
