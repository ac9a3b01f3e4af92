//! Every message that the troubleshooting page quotes is one that the product prints.

use crate::complaint::{Complaint, demand_none, lines};
use crate::tree::texts;

const PAGE: &str = "docs/troubleshooting.md";

/// Joins the lines of string literals that are continued with a backslash.
fn join_continued_lines(source: &str) -> String {
    source.split("\\\n").map(str::trim_start).collect()
}

fn rule(page: &str, sources: &[String]) -> Vec<Complaint> {
    let mut complaints = Vec::new();
    for (index, line) in page.lines().enumerate() {
        let Some((message, _)) = line.strip_prefix("| `").and_then(|row| row.split_once('`')) else {
            continue;
        };
        if !sources.iter().any(|source| source.contains(message)) {
            let wrong = format!("no source file contains `{message}`");
            complaints.push(Complaint::new(PAGE, index + 1, wrong, "quote the current message"));
        }
    }
    complaints
}

#[test]
fn quoted_messages_exist_in_the_source() {
    let files = texts();
    let page = files.iter().find(|file| file.path == PAGE).expect("the page exists");
    let sources: Vec<String> = files
        .iter()
        .filter(|file| file.path.contains("/src/") && file.path.ends_with(".rs"))
        .map(|file| join_continued_lines(&file.text))
        .collect();
    demand_none(rule(&page.text, &sources));
}

#[test]
fn reports_a_message_that_was_reworded() {
    let sources = [join_continued_lines("warn!(\"failed to \\\n    connect; retrying\");")];
    let page = "| `failed to connect` | a | b |\n| `no connection` | a | b |\n";
    assert_eq!(lines(&rule(page, &sources)), [2]);
}
