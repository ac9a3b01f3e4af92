//! Operators select log lines by their targets. Code whose module path is not that target must name it.

use crate::complaint::{Complaint, demand_none, lines};
use crate::rust::Rust;
use crate::tree::sample;

/// `storage` logs as `tables`, and the others as `linkstead::…`.
const WITH_OTHER_TARGET: &[&str] = &[
    "crates/storage/src/",
    "crates/program/src/",
    "crates/publishing/src/",
    "crates/match-commands/src/",
    "crates/dev/src/foreground.rs",
    "crates/dev/src/cluster/",
    "crates/dev/src/testing/",
];

fn rule(file: &Rust) -> Vec<Complaint> {
    let mut complaints = Vec::new();
    for level in ["error", "warn", "info", "debug", "trace"] {
        let with_target = file.find(&format!("{level} ! ( target : LOG_TARGET"));
        for line in file.find_in_production(&format!("{level} ! (")) {
            if !with_target.contains(&line) {
                let wrong = "operators' filters miss this log line".to_owned();
                complaints.push(Complaint::new(&file.path, line, wrong, "add `target: LOG_TARGET`"));
            }
        }
    }
    complaints
}

pub fn log_lines_keep_their_targets(files: &[Rust]) {
    let is_listed = |file: &&Rust| WITH_OTHER_TARGET.iter().any(|path| file.path.starts_with(path));
    demand_none(files.iter().filter(is_listed).flat_map(rule).collect());
}

#[test]
fn fires_on_a_log_line_without_a_target() {
    let text = "fn f() {\ntracing::warn!(target: LOG_TARGET, \"a\");\ntracing::warn!(\"b\");\n}\n";
    assert_eq!(lines(&rule(&sample("crates/storage/src/a.rs", text))), [3]);
}
