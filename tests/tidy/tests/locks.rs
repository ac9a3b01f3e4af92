//! The crates of a provider use only ranked locks, since the check of the lock order cannot see any other.

use crate::complaint::{Complaint, lines};
use crate::rust::Rust;
use crate::tree::{check_each, sample};

const RANKED: &[&str] = &[
    "provider/src/",
    "crates/arena/src/",
    "crates/match-commands/src/",
    "crates/mesh/src/",
    "crates/publishing/src/",
    "crates/tables/src/",
];
/// It defines the public type of a record's lock, and the methods that rank it.
const CELL: &str = "crates/tables/src/cell/mod.rs";

fn rule(file: &Rust) -> Vec<Complaint> {
    if file.path == CELL || !RANKED.iter().any(|path| file.path.starts_with(path)) {
        return Vec::new();
    }
    let mut complaints = Vec::new();
    for (pattern, todo) in [
        ("parking_lot", "use `node::lock`"),
        ("cell . lock (", "use `LockCell::locked`"),
        (". lock_arc (", "use `LockCell::locked_owned`"),
    ] {
        let complain = |line| Complaint::new(&file.path, line, "a lock without a rank", todo);
        complaints.extend(file.find_in_production(pattern).into_iter().map(complain));
    }
    complaints
}

pub fn providers_use_only_ranked_locks(sources: &[Rust]) {
    check_each(sources, rule);
}

#[test]
fn fires_on_a_lock_without_a_rank() {
    let text =
        "//! x\nuse parking_lot::Mutex;\nfn a(cell: CellRef) {\n    cell.lock();\n    cell.locked();\n}\n";
    assert_eq!(lines(&rule(&sample("crates/tables/src/a.rs", text))), [2, 4]);
    assert!(rule(&sample("linkd/src/a.rs", text)).is_empty());
}
