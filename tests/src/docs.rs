//! Runs the commands on documentation pages as written. A block fenced `sh ci` must exit 0. A block fenced
//! `sh ci=background:READY TEXT` must print that text, stays up while the rest of the page runs, and must
//! exit 0 on Ctrl-C.
//!
//! Each page runs in a fresh copy of the repository, and each block in its own shell, starting at the copy's
//! root. `cargo run` in a block starts the prebuilt program: see `tests/scripts/prebuilt/cargo`.

use std::path::Path;
use std::process::Command;
use std::sync::mpsc::RecvTimeoutError;
use std::time::{Duration, Instant};

use anyhow::{Context, Result, bail};
use servers::process::Line;
use servers::{Capture, Launcher, Poll, Process};

use tidy::repo;

/// How a block is run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Kind {
    Foreground,
    /// Runs until the page ends, and is ready once it has printed this text.
    Background(String),
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Block {
    pub page: String,
    /// Line number of the first command.
    pub line: usize,
    pub kind: Kind,
    pub script: String,
}

/// Timeouts.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// A foreground block, or the start of a background one.
    pub block: Duration,
    /// From Ctrl-C to exit.
    pub stop: Duration,
}

/// The result of one block.
#[derive(Debug)]
pub struct Outcome {
    pub block: Block,
    pub took: Duration,
    /// Why it failed.
    pub failure: Option<String>,
}

/// Returns a page's runnable blocks, in order.
pub fn blocks(page: &str, text: &str) -> Result<Vec<Block>> {
    let mut out = Vec::new();
    // The open fence, and its block if it is runnable.
    let mut open: Option<(String, Option<Block>)> = None;
    for (index, line) in text.lines().enumerate() {
        let bare = line.trim_start();
        if let Some((fence, block)) = &mut open {
            if bare.trim_end() == fence {
                out.extend(open.take().and_then(|(_, block)| block));
            } else if let Some(block) = block {
                block.script.push_str(line);
                block.script.push('\n');
            }
        } else if bare.starts_with("```") {
            let fence: String = bare.chars().take_while(|&c| c == '`').collect();
            let info = bare[fence.len()..].trim();
            let location = || format!("{page}:{}", index + 1);
            let kind = kind(info).with_context(location)?;
            let (page, line) = (page.to_owned(), index + 2);
            open = Some((fence, kind.map(|kind| Block { page, line, kind, script: String::new() })));
        }
    }
    if open.is_some() {
        bail!("{page}: the last code block is not closed");
    }
    Ok(out)
}

/// Returns `None` for a block that is not run.
fn kind(info: &str) -> Result<Option<Kind>> {
    let Some((language, tag)) = info.split_once(' ') else { return Ok(None) };
    let tag = tag.trim();
    if !tag.starts_with("ci") {
        return Ok(None);
    }
    if language != "sh" {
        bail!("only `sh` blocks can run, not `{language}`");
    }
    match tag.strip_prefix("ci=background:") {
        Some(ready) if !ready.trim().is_empty() => Ok(Some(Kind::Background(ready.trim().to_owned()))),
        None if tag == "ci" => Ok(Some(Kind::Foreground)),
        _ => bail!("expected `ci` or `ci=background:READY TEXT`, not `{tag}`"),
    }
}

/// Runs one page's blocks in `folder`. A failure ends the page, since later commands depend on earlier ones.
/// Background blocks are always stopped.
pub fn run_page(blocks: Vec<Block>, folder: &Path, programs: &Path, limits: Limits) -> Result<Vec<Outcome>> {
    let mut outcomes = Vec::new();
    let mut background = Vec::new();
    for block in blocks {
        println!("--- {}:{}\n{}", block.page, block.line, block.script.trim_end());
        let start = Instant::now();
        let mut running = Running::start(&block.script, folder, programs)?;
        let failure = match &block.kind {
            Kind::Foreground => running.finish(limits.block),
            Kind::Background(ready) => running.wait_for(ready, limits.block),
        };
        let failed = failure.is_some();
        let up = !failed && block.kind != Kind::Foreground;
        outcomes.push(Outcome { block, took: start.elapsed(), failure });
        if up {
            background.push((outcomes.len() - 1, running));
        }
        if failed {
            break;
        }
    }
    // Stop in reverse order, as a reader would.
    for (index, mut running) in background.into_iter().rev() {
        println!("--- Ctrl-C to {}:{}", outcomes[index].block.page, outcomes[index].block.line);
        // The group may be empty, and then the exit status shows why.
        let _ = running.0.try_signal("INT");
        outcomes[index].failure = running.finish(limits.stop).map(|why| format!("after Ctrl-C: {why}"));
    }
    Ok(outcomes)
}

/// One shell in a process group of its own, so that a signal reaches all it started.
struct Running(Process);

impl Running {
    fn start(script: &str, folder: &Path, programs: &Path) -> Result<Self> {
        let path = std::env::var_os("PATH").unwrap_or_default();
        let prebuilt = repo::root().join("tests/scripts/prebuilt");
        let path = std::env::join_paths(std::iter::once(prebuilt).chain(std::env::split_paths(&path)))?;
        let mut bash = Command::new("bash");
        bash.args(["-euo", "pipefail", "-c", script]).current_dir(folder);
        bash.env("PATH", path).env("LINKSTEAD_PROGRAMS", programs);
        Launcher::new(Capture::Both).with_own_group().start(&mut bash).map(Self)
    }

    /// Prints the output until `ready` appears in it. Returns the failure, if any.
    fn wait_for(&mut self, ready: &str, limit: Duration) -> Option<String> {
        let end = Instant::now() + limit;
        loop {
            match self.0.next_line(end.saturating_duration_since(Instant::now())) {
                Ok(Line { text: line, .. }) => {
                    println!("{line}");
                    if line.contains(ready) {
                        return None;
                    }
                }
                Err(RecvTimeoutError::Timeout) => {
                    return Some(format!("did not print `{ready}` within {} s", limit.as_secs()));
                }
                Err(RecvTimeoutError::Disconnected) => {
                    let why = self.finish(Duration::from_secs(1)).unwrap_or_else(|| "exit 0".to_owned());
                    return Some(format!("exited before printing `{ready}`: {why}"));
                }
            }
        }
    }

    /// Prints the output until the shell exits. Returns `None` for exit 0.
    fn finish(&mut self, limit: Duration) -> Option<String> {
        let exited = Poll::every_ms(10).within(limit).try_blocking_until("the shell exits", || {
            self.print(Duration::ZERO);
            self.0.status()
        });
        let Ok(status) = exited else { return Some(format!("still running after {} s", limit.as_secs())) };
        // A grandchild may keep the pipe open.
        self.print(Duration::from_millis(50));
        (!status.success()).then(|| status.to_string())
    }

    fn print(&mut self, silence_max: Duration) {
        self.0.lines(silence_max).for_each(|line| println!("{line}"));
    }
}

/// Replaces `to` with a copy of the files that git would commit, so that a page may change files without
/// affecting the next page.
pub fn copy_repository(to: &Path) -> Result<()> {
    let from = repo::root();
    if to.exists() {
        std::fs::remove_dir_all(to).with_context(|| format!("failed to clear {}", to.display()))?;
    }
    for path in repo::files(&from)? {
        let goal = to.join(&path);
        let dir = goal.parent().unwrap_or(to);
        std::fs::create_dir_all(dir).with_context(|| format!("failed to create {}", dir.display()))?;
        std::fs::copy(from.join(&path), &goal).with_context(|| format!("failed to copy {path}"))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const LIMITS: Limits = Limits { block: Duration::from_secs(30), stop: Duration::from_secs(30) };

    fn run(page: &str) -> Vec<Option<String>> {
        let dir = tempfile::tempdir().unwrap();
        let outcomes = run_page(blocks("p.md", page).unwrap(), dir.path(), dir.path(), LIMITS).unwrap();
        outcomes.into_iter().map(|outcome| outcome.failure).collect()
    }

    #[test]
    fn takes_only_the_tagged_blocks() {
        let page = "```sh\nshown\n```\n```sh ci\none\ntwo\n```\n````md\n```sh ci\nquoted\n```\n````\n\
                    - list\n  ```sh ci=background:ready to play\n  up\n  ```\n```rust ignore\nx\n```\n";
        let found = blocks("p.md", page).unwrap();
        assert_eq!(found.len(), 2);
        assert_eq!((found[0].line, found[0].script.as_str()), (5, "one\ntwo\n"));
        assert_eq!(found[1].kind, Kind::Background("ready to play".to_owned()));
    }

    #[test]
    fn unknown_tags_are_rejected() {
        assert!(blocks("p.md", "```sh ci=later\nx\n```\n").is_err());
        assert!(blocks("p.md", "```sh ci=background:\nx\n```\n").is_err());
        assert!(blocks("p.md", "```rust ci\nx\n```\n").is_err());
        assert!(blocks("p.md", "```sh ci\nx\n").is_err());
    }

    #[test]
    fn blocks_share_the_folder_and_stop_at_the_first_failure() {
        let page =
            "```sh ci\necho hello > a\n```\n```sh ci\ngrep hello a\nfalse | true\n```\n```sh ci\ntrue\n```\n";
        let failures = run(page);
        assert_eq!(failures.len(), 2);
        assert_eq!(failures[0], None);
        assert!(failures[1].as_ref().is_some_and(|why| why.contains("exit status: 1")), "{failures:?}");
    }

    #[test]
    fn the_background_runs_until_ctrl_c() {
        let page = "```sh ci=background:all up\ntrap 'echo bye; touch bye; exit 0' INT\necho starting\n\
                    echo all up: 3 nodes\nwhile true; do read -t 0.02 <> <(:) || true; done\n```\n\
                    ```sh ci\ntest ! -e bye\n```\n";
        assert_eq!(run(page), [None, None]);
    }

    #[test]
    fn background_block_must_start_and_exit_cleanly() {
        let early = run("```sh ci=background:up\necho almost; exit 3\n```\n```sh ci\ntrue\n```\n");
        assert_eq!(early.len(), 1);
        assert!(
            early[0].as_ref().is_some_and(|why| why.contains("exited before printing `up`: exit status: 3"))
        );
        let rude = run("```sh ci=background:up\necho up\nexec cat <(exec tail -f /dev/null)\n```\n");
        assert!(rude[0].as_ref().is_some_and(|why| why.contains("after Ctrl-C: signal: 2")), "{rude:?}");
    }

    #[test]
    fn block_that_never_exits_times_out() {
        let dir = tempfile::tempdir().unwrap();
        let found = blocks("p.md", "```sh ci\nexec tail -f /dev/null\n```\n").unwrap();
        let limits = Limits { block: Duration::from_millis(100), ..LIMITS };
        let outcomes = run_page(found, dir.path(), dir.path(), limits).unwrap();
        assert!(outcomes[0].failure.as_ref().is_some_and(|why| why.starts_with("still running")));
    }

    #[test]
    fn cargo_run_starts_the_prebuilt_program() {
        let dir = tempfile::tempdir().unwrap();
        for program in ["linkstead", "tavern"] {
            std::os::unix::fs::symlink("/bin/echo", dir.path().join(program)).unwrap();
        }
        let failure = |script: &str| {
            let found = blocks("p.md", &format!("```sh ci\n{script}\n```\n")).unwrap();
            run_page(found, dir.path(), dir.path(), LIMITS).unwrap().remove(0).failure
        };
        assert_eq!(failure("test \"$(cargo run --release -- up -p 1)\" = 'up -p 1'"), None);
        assert_eq!(failure("test \"$(cargo run --release -p tavern -- chat)\" = chat"), None);
        for wrong in ["cargo run -p missing", "cargo run --relase", "cargo publish"] {
            assert!(failure(wrong).is_some(), "{wrong}");
        }
    }
}
