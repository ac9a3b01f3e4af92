//! Compiler errors for invalid modules and records: `tests/ui/wrong_*.rs`, each with its expected output.
#![allow(clippy::unwrap_used, reason = "a test that can't go on fails")]

use std::path::Path;
use std::process::{Command, Output};

use servers::ours;

/// Runs only with the compiler version that produced `tests/ui`; `UPDATE_EXPECT=1` regenerates the output.
#[test]
fn mistakes_are_said_where_they_are() {
    let listed = std::fs::read_dir(root().join(FOLDER)).unwrap().map(|entry| entry.unwrap().path());
    let mut cases: Vec<_> = listed.filter(|path| path.extension().is_some_and(|end| end == "rs")).collect();
    cases.sort();
    assert!(cases.len() > 10, "{cases:?}");
    let libraries = Libraries::find();
    for case in cases {
        let compiled = libraries.compile(&case);
        assert!(!compiled.status.success(), "{} compiles", case.display());
        let said = tidy(&String::from_utf8_lossy(&compiled.stderr));
        expect_test::expect_file![case.with_extension("stderr")].assert_eq(&said);
    }
}

const FOLDER: &str = "crates/linkstead/tests/ui";

/// A game that compiles only with the libraries that `linkstead` was built with.
const PROBE: &str = "#[derive(Clone, PartialEq, prost::Message)] struct Word {}
    #[derive(serde::Serialize, serde::Deserialize)] struct Plain;
    fn is<W: linkstead::requests::Payload, P: linkstead::redirects::Argument>() {}
    fn main() { is::<Word, Plain>() }";

fn root() -> &'static Path {
    Path::new(env!("CARGO_MANIFEST_DIR")).ancestors().nth(2).unwrap()
}

/// The libraries that a game links. This test links them too, so only the case itself is compiled.
struct Libraries {
    externs: Vec<String>,
    out: tempfile::TempDir,
}

impl Libraries {
    fn find() -> Self {
        let built = ours::built().unwrap();
        let out = tempfile::tempdir().unwrap();
        let probe = out.path().join("probe.rs");
        std::fs::write(&probe, PROBE).unwrap();
        let mut libraries = Self { externs: Vec::new(), out };
        for prost in built.libraries("prost") {
            for serde in built.libraries("serde") {
                let ours = ("linkstead", &built.libraries("linkstead")[0]);
                let all = [ours, ("prost", prost), ("serde", serde)];
                libraries.externs = all.map(|(name, path)| format!("{name}={}", path.display())).to_vec();
                if libraries.compile(&probe).status.success() {
                    return libraries;
                }
            }
        }
        panic!("{}", String::from_utf8_lossy(&libraries.compile(&probe).stderr));
    }

    fn compile(&self, file: &Path) -> Output {
        let mut rustc = Command::new("rustc");
        rustc.args(["--edition", "2024", "--crate-type", "bin", "--emit", "metadata", "-Awarnings"]);
        rustc.arg("--out-dir").arg(self.out.path());
        rustc.args(
            ours::built().unwrap().library_dirs.iter().map(|dir| format!("-Ldependency={}", dir.display())),
        );
        rustc.args(self.externs.iter().flat_map(|library| ["--extern", library]));
        let file = file.strip_prefix(root()).unwrap_or(file);
        rustc.arg(file).current_dir(root()).env("CARGO_PKG_NAME", "game").output().unwrap()
    }
}

/// Removes output that depends on the machine, on files outside the game, or on the number of types.
fn tidy(said: &str) -> String {
    let (mut foreign, mut tidied) = (false, Vec::<String>::new());
    for line in said.lines().take_while(|line| !line.starts_with("error: aborting due to")) {
        let bare = line.trim_start();
        let number: String = bare.chars().take_while(char::is_ascii_digit).collect();
        if let Some((arrow @ ("-->" | ":::"), location)) = bare.split_once(' ') {
            foreign = !location.starts_with(FOLDER);
            let location = if foreign { foreign_file(location) } else { location.to_owned() };
            tidied.push(format!("    {arrow} {location}"));
        } else if bare.starts_with("and ") && bare.ends_with(" others") {
            tidied.push(format!("{:14}and others", ""));
        } else if tidied.last().is_some_and(|last| last.contains("types implement trait `linkstead::serde")) {
            // The list depends on the enabled features.
        } else if bare.contains("the full name for the type") || bare.contains("using `--verbose`") {
            // It names a file of this run.
        } else if bare.starts_with(['|', '=']) {
            tidied.push(format!("     {bare}"));
        } else if let Some(code) = bare[number.len()..].strip_prefix(" ").filter(|_| !number.is_empty()) {
            let number = if foreign { "" } else { &number };
            tidied.push(format!("{number:>4} {code}"));
        } else if line.starts_with(' ') {
            tidied.push(format!("{:14}{bare}", ""));
        } else {
            tidied.push(line.to_owned());
        }
    }
    tidied.join("\n").trim_end().to_owned() + "\n"
}

/// Returns the path without its line, relative to its package or to this repository.
fn foreign_file(location: &str) -> String {
    let path = location.split(':').next().unwrap_or_default();
    match path.split_once("/registry/src/") {
        Some((_, rest)) => rest.split_once('/').unwrap_or_default().1.to_owned(),
        None => Path::new(path).strip_prefix(root()).unwrap_or(Path::new(path)).display().to_string(),
    }
}
