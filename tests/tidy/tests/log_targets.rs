//! The log lines of `storage` name their target, because operators select them with the filter `tables`.

use crate::complaint::{Complaint, demand_none, lines};
use crate::rust::Rust;
use crate::tree::sample;

fn rule(file: &Rust) -> Vec<Complaint> {
    let mut complaints = Vec::new();
    for level in ["error", "warn", "info", "debug", "trace"] {
        let with_target = file.find(&format!("{level} ! ( target : LOG_TARGET"));
        for line in file.find_in_production(&format!("{level} ! (")) {
            if !with_target.contains(&line) {
                let wrong = "the filter `tables` misses this log line".to_owned();
                complaints.push(Complaint::new(&file.path, line, wrong, "add `target: LOG_TARGET`"));
            }
        }
    }
    complaints
}

pub fn storage_logs_under_the_target_of_tables(files: &[Rust]) {
    demand_none(
        files.iter().filter(|file| file.path.starts_with("crates/storage/src/")).flat_map(rule).collect(),
    );
}

#[test]
fn fires_on_a_log_line_without_a_target() {
    let text = "fn f() {\ntracing::warn!(target: LOG_TARGET, \"a\");\ntracing::warn!(\"b\");\n}\n";
    assert_eq!(lines(&rule(&sample("crates/storage/src/a.rs", text))), [3]);
}
