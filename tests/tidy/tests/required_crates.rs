//! Production code uses every crate that the project is required to build on.

use crate::complaint::{Complaint, demand_none};
use crate::rust::Rust;
use crate::tree::sample;

const REQUIRED: &[&str] = &["tokio", "prost", "tonic", "serde", "tracing", "crossbeam", "sled", "openraft"];

/// Not production: these only test or show.
const ASIDE: &[&str] = &["tests/", "examples/", "bench/"];

fn rule(files: &[Rust]) -> Vec<Complaint> {
    let production = |file: &&Rust| !file.is_test && !ASIDE.iter().any(|path| file.path.starts_with(path));
    let files: Vec<&Rust> = files.iter().filter(production).collect();
    let used = |package: &str| {
        let pattern = format!("{package} ::");
        files.iter().any(|file| !file.find_in_production(&pattern).is_empty())
    };
    let unused = REQUIRED.iter().filter(|package| !used(package));
    let complain = |package: &&str| {
        let wrong = format!("no production code uses `{package}`");
        Complaint::new("Cargo.toml", 1, wrong, "use it where the design says")
    };
    unused.map(complain).collect()
}

pub fn production_code_uses_the_required_crates(files: &[Rust]) {
    demand_none(rule(files));
}

#[test]
fn fires_on_a_package_that_only_tests_use() {
    let used = "//! x\nuse sled::Db; use openraft::Raft;\n\
                use prost::Message; use tonic::Status; use serde::Serialize;\n#[tokio::main]\n\
                async fn a() { tracing::info!(); }\n#[cfg(test)]\nmod tests { use crossbeam::queue::ArrayQueue; }\n";
    let files = [sample("linkd/src/a.rs", used), sample("tests/src/a.rs", "//! x\nuse crossbeam::x;\n")];
    let complaints = rule(&files);
    assert_eq!(complaints.len(), 1);
    assert!(complaints[0].wrong.contains("`crossbeam`"));
}
