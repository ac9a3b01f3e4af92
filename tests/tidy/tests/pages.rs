//! A translated page has the same headings, in the same order, and the same code as its English original. Its
//! last line has a hash of the English text that it translates, so that it cannot fall behind unnoticed.

use tidy::repo;

use crate::complaint::{Complaint, demand_none};
use crate::markdown;
use crate::tree::texts;

const STAMP: &str = "<!-- translates: ";

/// The link to the other language must be above this line.
const TOP_LINES: usize = 5;

fn name(path: &str) -> &str {
    path.rsplit_once('/').map_or(path, |(_, name)| name)
}

/// Each page links to its counterpart at the top.
fn crossing(path: &str, text: &str, other: &str) -> Option<Complaint> {
    let links = markdown::parse(text).links;
    let there = links.iter().any(|(target, line)| target == name(other) && *line <= TOP_LINES);
    let wrong = format!("no link to `{}` at its top", name(other));
    (!there).then(|| Complaint::new(path, 1, wrong, "link the other language below the title"))
}

fn rule(second_path: &str, first: &str, second: &str) -> Vec<Complaint> {
    let (first, second) = (markdown::parse(first), markdown::parse(second));
    let mut out = Vec::new();
    let mut complain = |line: usize, wrong: String| {
        out.push(Complaint::new(second_path, line, wrong, "bring both languages together again"));
    };
    if first.headings.len() != second.headings.len() {
        let (here, there) = (second.headings.len(), first.headings.len());
        complain(1, format!("{here} headings here, {there} in the English page"));
    }
    for (english, other) in first.headings.iter().zip(&second.headings) {
        if english.level != other.level {
            let wrong = format!("`{}` has a different level than `{}` in English", other.text, english.text);
            complain(other.line, wrong);
            break;
        }
    }
    if first.blocks.len() != second.blocks.len() {
        let (here, there) = (second.blocks.len(), first.blocks.len());
        complain(1, format!("{here} code blocks here, {there} in the English page"));
    }
    for (english, other) in first.blocks.iter().zip(&second.blocks) {
        if (&english.info, &english.text) != (&other.info, &other.text) {
            complain(
                other.line,
                format!("another code block than line {} of the English page", english.line),
            );
        }
    }
    out
}

/// Returns the FNV-1a hash of a page's words. Figures that `bench/report.py` writes into both pages, the targets
/// of links and the wrapping of lines need no new translation, and are left out.
fn hash(english: &str) -> u64 {
    let prose = without(&without(english, "<!-- report: ", "<!-- end -->"), "](", ")");
    let bytes = prose.split_whitespace().flat_map(|word| word.bytes().chain(*b" "));
    bytes.fold(0xcbf2_9ce4_8422_2325, |hash, byte| (hash ^ u64::from(byte)).wrapping_mul(0x100_0000_01b3))
}

/// Returns the text without each part from `start` to the next `end`.
fn without(text: &str, start: &str, end: &str) -> String {
    let mut pieces = text.split(start);
    let first = pieces.next().unwrap_or_default();
    let rest = pieces.map(|piece| piece.split_once(end).map_or(piece, |(_, after)| after));
    [first].into_iter().chain(rest).collect()
}

fn behind(path: &str, english: &str, translation: &str) -> Option<Complaint> {
    let stamp = format!("{STAMP}{:016x} -->", hash(english));
    let todo = format!("translate the changes of the English page, and end this page with `{stamp}`");
    let line = translation.lines().count();
    (!translation.trim_end().ends_with(&stamp)).then(|| Complaint::new(path, line, "is out of date", todo))
}

#[test]
fn the_pages_agree_across_languages() {
    let mut out = Vec::new();
    for other in texts().iter().filter(|text| text.path.ends_with(".zh-CN.md")) {
        let path = other.path.replace(".zh-CN.md", ".md");
        let Ok(english) = std::fs::read_to_string(repo::root().join(&path)) else {
            out.push(Complaint::new(&path, 1, "is missing", "write it"));
            continue;
        };

        out.extend(rule(&other.path, &english, &other.text));
        out.extend(crossing(&path, &english, &other.path));
        out.extend(crossing(&other.path, &other.text, &path));
        out.extend(behind(&other.path, &english, &other.text));
    }
    demand_none(out);
}

#[test]
fn fires_only_on_english_words_that_changed() {
    let english = "# A\nStop [it](b.md).\n<!-- report: x -->1<!-- end -->\n";
    let translation = format!("# 甲\n{STAMP}{:016x} -->\n", hash(english));
    let is_behind = |old, new| behind("a.zh-CN.md", &english.replace(old, new), &translation).is_some();
    assert!(is_behind("Stop", "Start"));
    assert!(!is_behind("b.md", "c.md"));
    assert!(!is_behind(">1<", ">2<"));
    assert!(!is_behind("Stop ", "Stop\n"));
}

#[test]
fn fires_on_headings_and_code_that_differ() {
    let english = "# A\n```sh\nx\n```\n## B\n```sh\ny\n```\n";
    assert!(rule("b.md", english, "# 甲\n```sh\nx\n```\n## 乙\n```sh\ny\n```\n").is_empty());
    assert_eq!(rule("b.md", english, "# 甲\n```sh\nx\n```\n# 乙\n```sh\nz\n```\n").len(), 2);
    assert_eq!(rule("b.md", english, "# 甲\n```sh\nx\n```\n").len(), 2);
}

#[test]
fn fires_on_a_page_that_does_not_name_the_other() {
    let crossed = |text: &str| crossing("docs/a.md", text, "docs/a.zh-CN.md").is_none();
    assert!(crossed("# A\n\n[中文](a.zh-CN.md)\n"));
    assert!(!crossed("# A\n\n[中文](b.zh-CN.md)\n"));
    assert!(!crossed("# A\n\n1\n2\n3\n[中文](a.zh-CN.md)\n"));
}
