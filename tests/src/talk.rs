//! The line protocol between a test and a game process in `tests/src/bin/test-game/`. Each line of standard input
//! starts a call, and each line of standard output reports an event.
//!
//! | line | meaning |
//! |---|---|
//! | `7 start 2` | in: make the call `start 2`, numbered 7 by the test |
//! | `7 ok 12 game-2` | out: it returned `game-2` after 12 ms |
//! | `7 NODE_OFFLINE 3 …` | out: it failed after 3 ms with this code and message |
//! | `begins seven` | out: the call that the test named `seven` is running here |

use std::future::Future;
use std::io::{self, BufRead, Write};
use std::pin::Pin;
use std::time::Instant;

use linkstead::{Error, Result, code};

/// A call parsed from a line.
pub type Call = Pin<Box<dyn Future<Output = Result<String>> + Send>>;

/// Prints one line, ignoring errors if the test has exited.
pub fn say(line: &str) {
    let mut out = io::stdout().lock();
    let _ = writeln!(out, "{line}").and_then(|()| out.flush());
}

/// Spawns the call of each input line on the current runtime, without a limit, since a test makes few. `call`
/// receives the words after the line's number, and returns an error for invalid ones.
///
/// # Errors
///
/// Fails if the reader thread cannot be spawned.
pub fn listen(call: impl Fn(&[&str]) -> Result<Call, String> + Send + 'static) -> io::Result<()> {
    let runtime = tokio::runtime::Handle::current();
    let read = move || {
        for line in io::stdin().lock().lines().map_while(io::Result::ok) {
            let words: Vec<&str> = line.split_whitespace().collect();
            let Some((number, words)) = words.split_first() else { continue };
            match call(words) {
                Ok(call) => drop(runtime.spawn(print_outcome(number.to_string(), call))),
                Err(why) => say(&format!("{number} not_a_call 0 {why}")),
            }
        }
    };
    std::thread::Builder::new().name("talk".to_owned()).spawn(read).map(drop)
}

/// Parses the word at index `at`.
///
/// # Errors
///
/// Fails if the word is missing or invalid.
pub fn word<T: std::str::FromStr>(words: &[&str], at: usize) -> Result<T, String> {
    let word = words.get(at).ok_or_else(|| format!("word {at} is missing"))?;
    word.parse().map_err(|_| format!("failed to parse {word:?}"))
}

async fn print_outcome(number: String, call: Call) {
    let begun = Instant::now();
    let ended = call.await;
    let ms = begun.elapsed().as_millis();
    match ended {
        Ok(result) => say(&format!("{number} ok {ms} {result}")),
        Err(error) => say(&format!("{number} {} {ms} {error}", name(&error))),
    }
}

/// Returns the name of a framework code, or the number of a game code.
fn name(error: &Error) -> String {
    match error {
        Error::Game { code, .. } => code.to_string(),
        Error::Framework { code, .. } => code.name.to_owned(),
        Error::Start(_) => code::EXCEPTION.name.to_owned(),
    }
}
