//! Every `select!` must be `biased`, and every wait for a `watch` channel `in_order`. Otherwise tokio picks a random
//! order, and simulated runs are not reproducible.

use crate::complaint::{Complaint, lines};
use crate::rust::Rust;
use crate::tree::{check_each, sample};

fn rule(file: &Rust) -> Vec<Complaint> {
    let lots = |window: &[crate::rust::Token]| {
        let word = |at: usize, text: &str| window[at].text == text;
        word(0, "select") && word(1, "!") && !word(3, "biased")
    };
    let found = file.tokens.windows(4).filter(|window| lots(window)).map(|window| window[0].line);
    let todo = "write `biased;` first and put the branches in the order that is meant";
    let complain = |line| Complaint::new(&file.path, line, "`select!` without `biased`", todo);
    found.filter(|line| !file.in_test(*line)).map(complain).collect()
}

/// The directories whose code does not run in a simulation.
const NOT_SIMULATED: &[&str] = &[
    "bench/",
    "tests/",
    "clients/c/",
    "clients/conformance/",
    "crates/cli/",
    "crates/consensus/",
    "crates/control",
];
/// Values that are no `watch` channel, but have a method of the same name.
const NOT_CHANNELS: &[&str] = &["self", "tx", "subscription", "checkpoint", "executor"];

fn watch_rule(file: &Rust) -> Vec<Complaint> {
    if NOT_SIMULATED.iter().any(|directory| file.path.starts_with(directory)) {
        return Vec::new();
    }

    let words: Vec<&str> = file.tokens.iter().map(|token| token.text.as_str()).collect();
    let is_unordered = |at: &usize| {
        let [value, ".", "changed" | "wait_for", "(", rest @ ..] = &words[*at..] else { return false };
        let mut depth = 1;
        let mut after = rest.iter().skip_while(|word| {
            depth += i32::from(**word == "(") - i32::from(**word == ")");
            depth > 0
        });
        !NOT_CHANNELS.contains(value) && after.nth(2) != Some(&"in_order")
    };

    let lines = (0..words.len()).filter(is_unordered).map(|at| file.tokens[at].line);
    let complain = |line| {
        Complaint::new(&file.path, line, "a wait in a random order", "add `.in_order()` of `net::InOrder`")
    };
    lines.filter(|line| !file.in_test(*line)).map(complain).collect()
}

pub fn every_select_is_biased(sources: &[Rust]) {
    check_each(sources, |file| rule(file).into_iter().chain(watch_rule(file)).collect());
}

#[test]
fn fires_on_a_watch_without_an_order() {
    let text = "//! x\nasync fn a() {\n    open.wait_for(|it| is(it)).await;\n    open.wait_for(|it| is(it)).in_order().await;\n\
                tx.wait_for(load);\n    open.changed().await;\n}\n";
    assert_eq!(lines(&watch_rule(&sample("linkd/src/a.rs", text))), [3, 6]);
}

#[test]
fn fires_on_a_select_without_an_order() {
    let text = "//! x\nasync fn a() {\n    tokio::select! { () = b() => {} }\n    select! { biased; () = b() => {} }\n}\n\
                // select! { in a comment }\n#[cfg(test)]\nmod tests { async fn c() { select! { () = d() => {} } } }\n";
    assert_eq!(lines(&rule(&sample("linkd/src/a.rs", text))), [3]);
}
