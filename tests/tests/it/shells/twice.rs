//! Runs each seed in two fresh processes and compares their output. Separate processes expose every source of
//! nondeterminism.

use std::process::{Command, Stdio};

/// The variable that names the seed of a run.
pub const VARIABLE: &str = "LINKSTEAD_TURMOIL_SEED";
/// The test that runs it.
const TEST: &str = "shells::one_seed";
/// Lines shown for a failed run.
const TAIL: usize = 80;
/// Ends a run that hangs, even if this process was killed meanwhile.
const SECONDS_MAX: &str = "300";

/// A run's output, and whether it passed.
struct Printed {
    lines: Vec<String>,
    kept: bool,
}

/// Runs a seed twice. Returns its trace, or a report for debugging.
pub fn examine(seed: u64) -> Result<Vec<String>, String> {
    let (one, other) = std::thread::scope(|scope| {
        let other = scope.spawn(|| run(seed));
        (run(seed), other.join().expect("a run in another process"))
    });
    compare(seed, one, &other)
}

/// Returns the trace if both runs of `seed` printed the same lines and violated no invariant.
fn compare(seed: u64, one: Printed, other: &Printed) -> Result<Vec<String>, String> {
    let replay = format!("replay: {VARIABLE}={seed} cargo turmoil");
    let longest = one.lines.len().max(other.lines.len());
    if let Some(at) = (0..longest).find(|&at| one.lines.get(at) != other.lines.get(at)) {
        let before = one.lines[at.saturating_sub(TAIL)..at].join("\n");
        let (a, b) = (one.lines.get(at), other.lines.get(at));
        return Err(format!("{before}\nseed {seed}: two runs differ at line {at}:\n{a:?}\n{b:?}\n{replay}"));
    }
    if !one.kept {
        let tail = one.lines[one.lines.len().saturating_sub(TAIL)..].join("\n");
        return Err(format!("{tail}\n{replay}"));
    }
    Ok(one.lines)
}

fn run(seed: u64) -> Printed {
    let program = std::env::current_exe().expect("a test knows its own program");
    let mut command = Command::new("timeout");
    command.args(["--foreground", SECONDS_MAX]).arg(program);
    command.args(["--exact", TEST, "--nocapture"]).env(VARIABLE, seed.to_string()).stdin(Stdio::null());
    let out = command.output().expect("the program of this test starts again");
    eprint!("{}", String::from_utf8_lossy(&out.stderr));
    let text = String::from_utf8_lossy(&out.stdout);
    // How long it took is the runner's own line.
    let lines = text.lines().filter(|line| !line.starts_with("test result:")).map(str::to_owned).collect();
    Printed { lines, kept: out.status.success() }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn printed(lines: &[&str], kept: bool) -> Printed {
        Printed { lines: lines.iter().map(|line| (*line).to_owned()).collect(), kept }
    }

    #[test]
    fn different_traces_are_rejected() {
        let against = |lines| compare(7, printed(&["a", "b"], true), &printed(lines, true));
        assert_eq!(against(&["a", "b"]).unwrap(), ["a", "b"]);
        assert!(against(&["a", "c"]).unwrap_err().contains("two runs differ at line 1"));
        assert!(against(&["a", "b", "c"]).unwrap_err().contains("two runs differ at line 2"));
    }

    #[test]
    fn identical_failed_runs_are_rejected() {
        let both = |kept| compare(7, printed(&["a"], kept), &printed(&["a"], kept));
        assert!(both(true).is_ok());
        assert!(both(false).unwrap_err().starts_with(&format!("a\nreplay: {VARIABLE}=7")));
    }
}
