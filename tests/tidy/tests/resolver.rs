//! Only the resolver and the modes test whether a key is set. Elsewhere, such a test is a default that `print-config`
//! and the other readers do not know.

use crate::complaint::{Complaint, lines};
use crate::rust::Rust;
use crate::tree::{check_each, sample};

const RESOLVER: &[&str] = &[
    "crates/node/src/config/",
    "crates/program/src/resolve.rs",
    "crates/dev/src/cluster/config.rs",
    "crates/host/src/serve/command.rs",
    "crates/host/src/serve/config.rs",
    "provider/src/declarations/settings.rs",
];

fn rule(file: &Rust) -> Vec<Complaint> {
    if RESOLVER.iter().any(|path| file.path.starts_with(path)) {
        return Vec::new();
    }

    let todo = "add a layer to the mode, or change the default of its field";
    let complain = |line| Complaint::new(&file.path, line, "a default outside the resolver", todo);
    let without_key = file.find(". is_set ( )");
    let with_key =
        file.find_in_production(". is_set (").into_iter().filter(|line| !without_key.contains(line));
    with_key.map(complain).collect()
}

pub fn only_the_resolver_tests_for_keys(sources: &[Rust]) {
    check_each(sources, rule);
}

#[test]
fn fires_on_a_test_for_a_key() {
    let text = "fn f() {\ntls.is_set();\nloaded.is_set(\"node.id\");\n}\n";
    assert_eq!(lines(&rule(&sample("crates/cli/src/a.rs", text))), [3]);
}
