//! Every test and every Rust block of a page is in a lane of `./test.sh`. The system lane runs each built test
//! that the quick lane skips, and finds the blocks tagged `sh ci` itself, so those need no rule.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Component, Path, PathBuf};

use cargo_metadata::MetadataCommand;
use syn::punctuated::Punctuated;
use syn::spanned::Spanned;
use syn::{Attribute, Expr, ExprLit, Item, ItemMod, Lit, Meta, Token};
use tidy::repo;

use crate::complaint::{Complaint, demand_none, lines};
use crate::rust::Rust;
use crate::tree::{self, Text};
use crate::{libraries, markdown};

/// Paths outside the usual build and doctests, each with the text of the command or test that covers it.
const COVERED_BY: &[(&str, &str)] = &[
    ("clients/js/browser/", "clients/js run browser"),
    ("clients/js/test/", "clients/js test"),
    ("crates/cli/template/tests/", "stage template"),
    ("crates/cli/template-arena/test/", "stage typescript"),
    ("crates/cli/template-typescript/test/", "stage typescript"),
    ("crates/script/worker/test/", "stage worker"),
    ("crates/storage/src/database/mongodb/", "rounds 1 database::mongodb::"),
    ("docs/guides/zeze.md", "fn guide_shows_the_tested_module"),
    ("docs/tutorial/", "stage tutorial"),
    ("examples/football/test/", "football.test.js"),
    ("crates/linkstead/tests/it/alone.rs", "--no-default-features --test alone"),
];

/// Follows the `mod` items from the roots of the test binaries, as the compiler does.
#[derive(Default)]
struct Build<'a> {
    files: BTreeMap<&'a Path, &'a Rust>,
    /// The features of the current package.
    features: BTreeSet<String>,
    /// The path and line of each test that is compiled.
    tests: BTreeSet<(&'a str, usize)>,
}

impl<'a> Build<'a> {
    fn new(files: &'a [Rust]) -> Self {
        Self { files: files.iter().map(|file| (Path::new(&file.path), file)).collect(), ..Self::default() }
    }

    /// Adds a file whose modules are in `folder`.
    fn add_file(&mut self, path: &Path, folder: &Path) {
        let Some(&file) = self.files.get(normalize(path).as_path()) else { return };
        if self.is_enabled(&file.file.attrs) {
            let mut tests = test_lines(file);
            self.add_items(file, &file.file.items, folder, &mut tests);
            self.tests.extend(tests.into_iter().map(|line| (file.path.as_str(), line)));
        }
    }

    fn add_items(&mut self, file: &Rust, items: &[Item], folder: &Path, tests: &mut Vec<usize>) {
        for item in items {
            let attributes = match item {
                Item::Fn(function) => &function.attrs,
                Item::Macro(call) => &call.attrs,
                Item::Mod(module) => &module.attrs,
                _ => continue,
            };

            if !self.is_enabled(attributes) {
                let disabled = item.span().start().line..=item.span().end().line;
                tests.retain(|line| !disabled.contains(line));
            } else if let Item::Mod(module) = item {
                self.add_module(file, module, &folder.join(module.ident.to_string()), tests);
            }
        }
    }

    fn add_module(&mut self, file: &Rust, module: &ItemMod, folder: &Path, tests: &mut Vec<usize>) {
        if let Some((_, items)) = &module.content {
            self.add_items(file, items, folder, tests);
        } else if let Some(path) = module.attrs.iter().find_map(|it| value_of(&it.meta, "path")) {
            let path = Path::new(&file.path).with_file_name(path);
            self.add_file(&path, &path.with_file_name(""));
        } else {
            self.add_file(&folder.with_extension("rs"), folder);
            self.add_file(&folder.join("mod.rs"), folder);
        }
    }

    fn is_enabled(&self, attributes: &[Attribute]) -> bool {
        attributes.iter().filter(|it| it.path().is_ident("cfg")).all(|it| self.holds(&it.meta))
    }

    /// Evaluates a `cfg` condition for a test build on Linux.
    fn holds(&self, condition: &Meta) -> bool {
        let Meta::List(list) = condition else {
            return ["test", "unix", "debug_assertions"].iter().any(|name| condition.path().is_ident(name))
                || value_of(condition, "feature").is_some_and(|name| self.features.contains(&name))
                || value_of(condition, "target_os").is_some_and(|name| name == "linux");
        };

        let parts = list.parse_args_with(Punctuated::<Meta, Token![,]>::parse_terminated).unwrap_or_default();
        if list.path.is_ident("any") {
            return parts.iter().any(|part| self.holds(part));
        }
        parts.iter().all(|part| self.holds(part)) != list.path.is_ident("not")
    }

    fn missed_tests(&self) -> Vec<Complaint> {
        let todo = "check its `mod` and `cfg`, and `test` and `required-features` in Cargo.toml";
        let mut missed = Vec::new();
        for file in self.files.values() {
            let lines = test_lines(file)
                .into_iter()
                .filter(|line| !self.tests.contains(&(file.path.as_str(), *line)));
            missed
                .extend(lines.map(|line| Complaint::new(&file.path, line, "no lane builds this test", todo)));
        }
        missed
    }
}

fn test_lines(file: &Rust) -> Vec<usize> {
    let attributes = file.tokens.split(|token| token.text == "#").skip(1);
    let tests = attributes.filter_map(|tokens| {
        let path = tokens.iter().take_while(|token| token.text != "]" && token.text != "(");
        path.last().filter(|name| name.text == "test" || name.text == "simulated")
    });
    tests.map(|name| name.line).collect()
}

fn value_of(meta: &Meta, name: &str) -> Option<String> {
    match &meta.require_name_value().ok()?.value {
        Expr::Lit(ExprLit { lit: Lit::Str(text), .. }) if meta.path().is_ident(name) => Some(text.value()),
        _ => None,
    }
}

fn normalize(path: &Path) -> PathBuf {
    let mut normal = PathBuf::new();
    for part in path.components() {
        if part != Component::ParentDir || !normal.pop() {
            normal.push(part);
        }
    }
    normal
}

/// Returns the test files of scripts that no command names, and the Rust blocks that are no doctests.
fn missed_texts(texts: &[Text]) -> Vec<Complaint> {
    let occurs =
        |suffix, wanted: &str| texts.iter().any(|it| it.path.ends_with(suffix) && it.text.contains(wanted));
    let mut missed = Vec::new();
    for Text { path, text } in texts {
        let (folder, name) = path.rsplit_once('/').unwrap_or(("", path));
        let discovery = format!("unittest discover -s {folder}\n");
        let is_python_test = name.starts_with("test_") && name.ends_with(".py");
        if (name.contains(".test.") && !occurs(".sh", path))
            || (is_python_test && !occurs(".sh", &discovery) && !occurs("README.md", &discovery))
        {
            missed.push(Complaint::new(path, 1, "no lane runs this file", "add it to tests/scripts/lanes/"));
        }

        // A Chinese page has the blocks of its English page, and STYLE.md shows only a layout.
        let is_page = name.ends_with(".md") && !name.ends_with(".zh-CN.md") && name != "STYLE.md";
        if is_page && !occurs("tests/src/lib.rs", &format!("  #[doc = include_str!(\"../../{path}\")]")) {
            let blocks = markdown::parse(text).blocks.into_iter();
            for block in blocks.filter(|it| it.info.starts_with("rust") && !it.info.contains("ignore")) {
                let todo = "add the page to tests/src/lib.rs";
                missed.push(Complaint::new(path, block.line, "no lane compiles this block", todo));
            }
        }
    }
    missed
}

pub fn every_test_and_block_is_in_a_lane(files: &[Rust]) {
    let root = repo::root();
    let metadata =
        MetadataCommand::new().current_dir(&root).no_deps().exec().expect("the manifests are valid");
    let mut features = libraries::tested_features();
    let mut build = Build::new(files);
    for package in metadata.workspace_packages() {
        build.features = features.remove(package.name.as_str()).unwrap_or_default();
        for target in package.targets.iter().filter(|target| target.test) {
            if target.required_features.iter().all(|name| build.features.contains(name)) {
                let path =
                    target.src_path.as_std_path().strip_prefix(&root).expect("a path in the repository");
                build.add_file(path, &path.with_file_name(""));
            }
        }
    }

    let texts = tree::texts();
    let mut missed = [build.missed_tests(), missed_texts(&texts)].concat();
    for (prefix, command) in COVERED_BY {
        let mut code = texts.iter().filter(|it| it.path != file!() && !it.path.ends_with(".md"));
        if code.any(|it| it.text.contains(command)) {
            missed.retain(|complaint| !complaint.path.starts_with(prefix));
        }
    }
    demand_none(missed);
}

#[test]
fn undeclared_and_disabled_tests_are_found() {
    let root = "mod a;\n#[cfg(feature = \"off\")] #[test] fn x() {}\n#[cfg(not(feature = \"off\"))] #[test] fn y() {}";
    let files = [
        tree::sample("src/a.rs", "#[test] fn x() {}"),
        tree::sample("src/b.rs", "\n\n\n#[tokio::test(start_paused = true)] async fn x() {}"),
        tree::sample("src/lib.rs", root),
    ];
    let mut build = Build::new(&files);
    build.add_file(Path::new("src/lib.rs"), Path::new("src"));
    assert_eq!(lines(&build.missed_tests()), [4, 2]);
}

#[test]
fn unlisted_pages_and_scripts_are_found() {
    let texts = [
        ("tests/src/lib.rs", "    #[doc = include_str!(\"../../a.md\")]"),
        ("test.sh", "node --test js/a.test.js"),
        ("a.md", "```rust\n```"),
        ("b.md", "```rust,no_run\n```"),
        ("js/a.test.js", ""),
        ("js/b.test.js", ""),
        ("py/test_b.py", ""),
    ];
    let missed = missed_texts(&texts.map(|(path, text)| Text { path: path.into(), text: text.into() }));
    assert_eq!(
        missed.iter().map(|it| &it.path).collect::<Vec<_>>(),
        ["b.md", "js/b.test.js", "py/test_b.py"]
    );
}
