//! Finds out for certain that a provider's process has exited. The provider keeps one end of a local socket open
//! for as long as it lives, so the other end reads the end of the stream only after its last thread has gone.
//!
//! The provider writes lines. The last one describes it for the report, or is empty after a clean stop. A line
//! may contain a password, so it passes only through sockets and pipes.

use std::ffi::OsString;
use std::fs::File;
use std::io::{self, BufRead, BufReader, ErrorKind, Read, Write};
use std::os::unix::fs::FileTypeExt;
use std::os::unix::net::{UnixListener, UnixStream};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};

use tokio::sync::mpsc;

/// Whether this system has an exit watcher.
pub const IS_SUPPORTED: bool = true;
/// The environment variable that makes a game's executable an exit watcher before its `main`. Its value is the socket
/// to listen on, or [`STDIN`].
pub const VARIABLE: &str = "LINKSTEAD_WATCH_EXITS";
/// The value of [`VARIABLE`] for one report, whose line is on standard input.
pub const STDIN: &str = "-";

/// A shell takes far less memory than a second copy of the game. It ignores the signals that stop a whole service,
/// and SIGPIPE, which a Rust program ignores only from its `main` on. `unset` keeps the line out of the environment.
const WAIT: &str = r#"trap '' HUP INT PIPE TERM; unset last line; while read -r line; do last=$line; done; [ -z "$last" ] ||"#;
/// A line may have the text of a piped CA file.
const LINE_BYTES_MAX: u64 = 16 * 1024 * 1024;
/// Exits that wait for their report. Further ones wait in their threads.
const EXITS_MAX: usize = 16;

/// The provider's end. It is closed only once the other end is, since that would be a false proof.
pub struct Lifeline {
    place: Place,
    stream: Option<UnixStream>,
}

enum Place {
    Child { shell: Box<Command>, last: Option<Child> },
    Socket(PathBuf),
}

impl Lifeline {
    /// Uses a child process, which runs this executable with [`VARIABLE`] after the exit.
    pub fn to_own_executable() -> Self {
        // `printf` is built into the shell, so the line is no argument of a process.
        let mut shell = shell(&format!(r#"printf '%s\n' "$last" | {VARIABLE}={STDIN} "$1""#));

        // The open file stays this build when its path is replaced or removed. Only Linux can execute it.
        match File::open("/proc/self/exe") {
            Ok(executable) => shell.arg("/proc/self/fd/1").stdout(executable),
            Err(_) => shell.args(own_path()),
        };
        Self { place: Place::Child { shell, last: None }, stream: None }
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
    /// Fails if there is no watcher, or another user owns it.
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
            Self::Socket(path) => {
                // A blocking call would wait for a frozen watcher whose backlog is full.
                let stream = tokio::net::UnixStream::connect(path).await?;
                check_owner(stream.peer_cred()?.uid())?;
                stream.into_std()?
            }
            Self::Child { shell, last } => {
                // It has closed its end, and would stay a zombie.
                let _ = last.take().map(|mut ended| ended.try_wait());

                let (ours, theirs) = UnixStream::pair()?;
                let spawned = shell.stdin(std::os::fd::OwnedFd::from(theirs)).spawn();
                // With a copy of the shell's end in this process, a write would not show that the shell has ended.
                shell.stdin(Stdio::null());
                *last = Some(spawned?);
                ours
            }
        };
        stream.set_nonblocking(true).map(|()| stream)
    }
}

/// Returns a shell that waits for the end of its standard input, and then runs `report`.
fn shell(report: &str) -> Box<Command> {
    let mut shell = Command::new("/bin/sh");
    shell.args(["-c", &format!("{WAIT} {report}"), "exit-watcher"]).stdout(Stdio::null());
    // A group of its own, so that a signal to the provider's group leaves it alive.
    shell.process_group(0);
    Box::new(shell)
}

fn own_path() -> Option<OsString> {
    std::env::current_exe().map(OsString::from).ok().or_else(|| std::env::args_os().next())
}

/// Refuses a watcher whose user could not read this process's secrets anyway.
fn check_owner(uid: u32) -> io::Result<()> {
    if uid == 0 || uid == rustix::process::geteuid().as_raw() {
        return Ok(());
    }

    let why = format!("the socket belongs to user {uid}; run the watcher as the provider's user");
    Err(io::Error::new(ErrorKind::PermissionDenied, why))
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

/// Waits for the end of the stream, and returns its last line unless that is empty. An error proves nothing.
pub fn last_line(stream: impl Read) -> Option<String> {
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

    #[test]
    fn watcher_of_another_user_is_refused() {
        let own = rustix::process::geteuid().as_raw();
        assert!(check_owner(own).is_ok() && check_owner(0).is_ok());
        assert_eq!(check_owner(own + 1).unwrap_err().kind(), ErrorKind::PermissionDenied);
    }
}
