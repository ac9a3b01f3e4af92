//! Size limits: 400 production lines per file (600 for a marked core) and 70 per function, without blank lines.
//! Every file starts with a module comment.

use syn::visit::{self, Visit};

use crate::complaint::{Complaint, lines};
use crate::rust::{Lines, Rust, range};
use crate::tree::{check_each, sample};

const FILE_LINES_MAX: usize = 400;
const CORE_LINES_MAX: usize = 600;
const FUNCTION_LINES_MAX: usize = 70;

fn files(file: &Rust) -> Vec<Complaint> {
    let is_test = |number: &usize| file.test_mods.iter().any(|lines| lines.contains(number));
    let production = filled_lines(file).filter(|number| !is_test(number)).count();

    let limit = if file.is_core() { CORE_LINES_MAX } else { FILE_LINES_MAX };
    if production <= limit {
        return Vec::new();
    }
    let wrong = format!("{production} lines without tests, at most {limit}");
    vec![Complaint::new(&file.path, limit, wrong, "move one idea into a file of its own")]
}

fn functions(file: &Rust) -> Vec<Complaint> {
    let mut finder = Finder::default();
    finder.visit_file(&file.file);

    let filled: Vec<_> = filled_lines(file).collect();
    let long = finder.found.into_iter().filter_map(|(name, lines)| {
        let length = filled.iter().filter(|number| lines.contains(number)).count();
        (length > FUNCTION_LINES_MAX).then_some((name, *lines.start(), length))
    });
    let complain = |(name, line, length): (String, usize, usize)| {
        let wrong = format!("`{name}` has {length} lines, at most {FUNCTION_LINES_MAX}");
        Complaint::new(&file.path, line, wrong, "keep the branches here and move the work into helpers")
    };
    long.map(complain).collect()
}

/// Returns the numbers of the lines that are not blank.
fn filled_lines(file: &Rust) -> impl Iterator<Item = usize> {
    (1..).zip(file.text.lines()).filter(|(_, line)| !line.trim().is_empty()).map(|(number, _)| number)
}

fn heads(file: &Rust) -> Vec<Complaint> {
    if file.text.starts_with("//! ") {
        return Vec::new();
    }
    let todo = "begin with `//!` and the purpose of the file";
    vec![Complaint::new(&file.path, 1, "no module comment", todo)]
}

/// Functions with the lines from `fn` to the closing brace; attributes and docs
/// do not count.
#[derive(Default)]
struct Finder {
    found: Vec<(String, Lines)>,
}

impl Finder {
    fn add(&mut self, signature: &syn::Signature, block: &syn::Block) {
        let lines = *range(signature).start()..=*range(block).end();
        self.found.push((signature.ident.to_string(), lines));
    }
}

impl<'ast> Visit<'ast> for Finder {
    fn visit_item_fn(&mut self, item: &'ast syn::ItemFn) {
        self.add(&item.sig, &item.block);
        visit::visit_item_fn(self, item);
    }

    fn visit_impl_item_fn(&mut self, item: &'ast syn::ImplItemFn) {
        self.add(&item.sig, &item.block);
        visit::visit_impl_item_fn(self, item);
    }

    fn visit_trait_item_fn(&mut self, item: &'ast syn::TraitItemFn) {
        if let Some(block) = &item.default {
            self.add(&item.sig, block);
        }
        visit::visit_trait_item_fn(self, item);
    }
}

pub fn the_tree_keeps_files_short(sources: &[Rust]) {
    check_each(sources, files);
}

pub fn the_tree_keeps_functions_short(sources: &[Rust]) {
    check_each(sources, functions);
}

pub fn every_file_has_a_module_comment(sources: &[Rust]) {
    check_each(sources, heads);
}

#[test]
fn fires_on_a_long_file_but_counts_no_tests() {
    let filler = "const A: u8 = 1;\n".repeat(FILE_LINES_MAX);
    assert_eq!(files(&sample("a.rs", &format!("//! x\n{filler}"))).len(), 1);
    assert!(files(&sample("a.rs", &format!("//! Core: x\n{filler}"))).is_empty());
    assert!(files(&sample("a.rs", &format!("//! x\n#[cfg(test)]\nmod tests {{\n{filler}}}\n"))).is_empty());
}

#[test]
fn fires_on_a_long_function() {
    let filler = "    a();\n".repeat(FUNCTION_LINES_MAX - 1);
    assert!(functions(&sample("a.rs", &format!("//! x\n/// Docs.\nfn a() {{\n{filler}}}\n"))).len() == 1);
    let method = format!("//! x\nimpl A {{\n/// Docs.\npub async fn a(&self) {{\n    a();\n{filler}}}\n}}\n");
    assert_eq!(lines(&functions(&sample("a.rs", &method))), [4]);
    let shorter = "    a();\n".repeat(FUNCTION_LINES_MAX - 2);
    assert!(functions(&sample("a.rs", &format!("//! x\nfn a() {{\n{shorter}}}\n"))).is_empty());
}

#[test]
fn blank_lines_do_not_count() {
    let filler = "    a();\n\n".repeat(FUNCTION_LINES_MAX - 2);
    assert!(functions(&sample("a.rs", &format!("//! x\nfn a() {{\n{filler}}}\n"))).is_empty());

    let filler = "const A: u8 = 1;\n\n".repeat(FILE_LINES_MAX - 1);
    assert!(files(&sample("a.rs", &format!("//! x\n{filler}"))).is_empty());
}

#[test]
fn fires_on_a_file_without_a_head() {
    assert_eq!(heads(&sample("a.rs", "fn a() {}\n")).len(), 1);
    assert!(heads(&sample("a.rs", "//! Room.\n")).is_empty());
}
