//! A child process in the test network, with its input and timestamped output.

use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdin, Command, Stdio};
use std::sync::mpsc::{Receiver, sync_channel};
use std::time::{Duration, Instant};

/// Longer than anything here takes on a busy machine.
pub const WAIT_MAX: Duration = Duration::from_secs(60);
/// Maximum unread lines. The process blocks beyond this.
const LINES_MAX: usize = 10_000;

/// Killed when it is dropped.
pub struct Process {
    child: Child,
    input: ChildStdin,
    lines: Receiver<(Instant, String)>,
    seen: Vec<(Instant, String)>,
    calls: u32,
}

/// How a call ended.
#[derive(Debug)]
pub struct Ended {
    /// `ok`, or the name of a code.
    pub code: String,
    /// As its caller measured it.
    pub took: Duration,
    /// When the test received the result.
    pub at: Instant,
    /// The result, or why there is none.
    pub text: String,
}

impl Process {
    /// Starts a process and captures its output and log.
    pub fn start(mut command: Command) -> Self {
        let (reader, writer) = std::io::pipe().unwrap();
        command.stdin(Stdio::piped()).stdout(writer.try_clone().unwrap()).stderr(writer);
        let mut child = command.spawn().unwrap();
        // The command holds the writing ends: only without it the pipe ends with the child.
        drop(command);
        let (sender, lines) = sync_channel(LINES_MAX);
        std::thread::spawn(move || {
            for line in BufReader::new(reader).lines().map_while(Result::ok) {
                if sender.send((Instant::now(), line)).is_err() {
                    return;
                }
            }
        });
        let input = child.stdin.take().unwrap();
        Self { child, input, lines, seen: Vec::new(), calls: 0 }
    }

    /// Makes the process start a call, and returns the call's number.
    pub fn call(&mut self, words: &str) -> u32 {
        self.calls += 1;
        writeln!(self.input, "{} {words}", self.calls).unwrap();
        self.calls
    }

    /// Waits until a call has ended.
    pub fn ended(&mut self, call: u32) -> Ended {
        let head = format!("{call} ");
        let (at, line) = self.find(|line| line.starts_with(&head), &head);
        let mut words = line[head.len()..].splitn(3, ' ');
        let code = words.next().unwrap().to_owned();
        let took = Duration::from_millis(words.next().unwrap().parse().unwrap());
        Ended { code, took, at, text: words.next().unwrap_or_default().to_owned() }
    }

    /// Makes a call and waits until it has ended.
    pub fn ask(&mut self, words: &str) -> Ended {
        let call = self.call(words);
        self.ended(call)
    }

    /// Waits for a line that contains `text`.
    pub fn wait_for(&mut self, text: &str) {
        self.find(|line| line.contains(text), text);
    }

    /// Returns whether it has printed this line.
    pub fn has_printed(&mut self, line: &str) -> bool {
        self.seen.extend(self.lines.try_iter());
        self.seen.iter().any(|(_, seen)| seen == line)
    }

    /// Returns its last `count` lines.
    pub fn last(&mut self, count: usize) -> Vec<String> {
        self.seen.extend(self.lines.try_iter());
        self.seen.iter().rev().take(count).rev().map(|(_, line)| line.clone()).collect()
    }

    /// Returns the first matching line, including lines that were read earlier.
    fn find(&mut self, wanted: impl Fn(&str) -> bool, what: &str) -> (Instant, String) {
        if let Some(found) = self.seen.iter().find(|(_, line)| wanted(line)) {
            return found.clone();
        }
        let deadline = Instant::now() + WAIT_MAX;
        loop {
            match self.lines.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
                Ok(line) => {
                    self.seen.push(line.clone());
                    if wanted(&line.1) {
                        return line;
                    }
                }
                Err(error) => panic!("no {what:?}: {error}; seen {:#?}", self.seen),
            }
        }
    }

    pub fn signal(&self, name: &str) {
        let sent = Command::new("kill").args(["-s", name, &self.child.id().to_string()]).status().unwrap();
        assert!(sent.success(), "{name} could not be sent");
    }

    /// `kill -9`, and waits until it is gone.
    pub fn kill(&mut self) {
        self.child.kill().unwrap();
        self.child.wait().unwrap();
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
