//! A child process in the test network, which takes numbered calls on its input and prints their results.

use std::io::Write;
use std::process::Command;
use std::time::{Duration, Instant};

use servers::process::Line;
use servers::{Capture, Launcher, Poll};

pub const WAIT_MAX: Duration = servers::PATIENCE;
pub const POLL: Poll = Poll::every_ms(20);

/// Killed when it is dropped.
pub struct Process {
    child: servers::Process,
    /// The output with its times of arrival, because calls end in any order.
    seen: Vec<Line>,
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
        let child = Launcher::new(Capture::Both).with_input().start(&mut command).unwrap();
        Self { child, seen: Vec::new(), calls: 0 }
    }

    /// Makes the process start a call, and returns the call's number.
    pub fn call(&mut self, words: &str) -> u32 {
        self.calls += 1;
        writeln!(self.child.input.as_ref().unwrap(), "{} {words}", self.calls).unwrap();
        self.calls
    }

    /// Waits until a call has ended.
    pub fn ended(&mut self, call: u32) -> Ended {
        let head = format!("{call} ");
        let Line { at, text: line } = self.find(|line| line.starts_with(&head), &head);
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
        self.output().iter().any(|seen| seen.text == line)
    }

    /// Returns its last `count` lines.
    pub fn last(&mut self, count: usize) -> Vec<String> {
        self.output().iter().rev().take(count).rev().map(|line| line.text.clone()).collect()
    }

    fn output(&mut self) -> &[Line] {
        self.seen.extend(std::iter::from_fn(|| self.child.next_line(Duration::ZERO).ok()));
        &self.seen
    }

    /// Returns the first matching line, including lines that were read earlier.
    fn find(&mut self, wanted: impl Fn(&str) -> bool, what: &str) -> Line {
        if let Some(found) = self.seen.iter().find(|line| wanted(&line.text)) {
            return found.clone();
        }
        let deadline = Instant::now() + WAIT_MAX;
        loop {
            match self.child.next_line(deadline.saturating_duration_since(Instant::now())) {
                Ok(line) => {
                    self.seen.push(line.clone());
                    if wanted(&line.text) {
                        return line;
                    }
                }
                Err(error) => panic!("no {what:?}: {error}; seen {:#?}", self.child.seen),
            }
        }
    }

    pub fn signal(&self, name: &str) {
        self.child.signal(name);
    }

    /// `kill -9`, and waits until it is gone.
    pub fn kill(&mut self) {
        self.child.kill();
    }
}
