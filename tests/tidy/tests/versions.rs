//! The SDKs' packages have the workspace's version. Cargo and CMake read it from the root manifest; the other
//! package managers need a copy, which `UPDATE_EXPECT=1` rewrites.

use std::fs;

use tidy::repo;

use crate::complaint::{Complaint, demand_none, lines};

const REMEDY: &str = "run `UPDATE_EXPECT=1 ./test.sh static`";
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// A file that repeats the version.
struct Manifest<'a> {
    path: &'a str,
    /// The start of a line with a version, after its indentation. A quote ends the version.
    key: &'a str,
    /// The number of such lines that belong to the package. Later ones belong to its dependencies.
    count: usize,
}

const JSON_KEY: &str = "\"version\": \"";
const JSON_MANIFESTS: &[Manifest<'static>] = &[
    Manifest { path: "clients/csharp/package.json", key: JSON_KEY, count: 1 },
    Manifest { path: "clients/js/package.json", key: JSON_KEY, count: 1 },
    Manifest { path: "clients/js/package-lock.json", key: JSON_KEY, count: 2 },
];

fn is_update() -> bool {
    std::env::var_os("UPDATE_EXPECT").is_some()
}

impl Manifest<'_> {
    /// Returns the text with this version.
    fn rewrite(&self, text: &str, version: &str) -> String {
        let mut left = self.count;
        let mut out = String::new();
        for line in text.split_inclusive('\n') {
            let value = line.trim_start().strip_prefix(self.key).and_then(|rest| rest.split_once('"'));
            match value {
                Some((old, _)) if left > 0 => {
                    let key = self.key;
                    out.push_str(&line.replacen(&format!("{key}{old}"), &format!("{key}{version}"), 1));
                    left -= 1;
                }
                _ => out.push_str(line),
            }
        }

        assert_eq!(left, 0, "{} has too few lines that start with `{}`", self.path, self.key);
        out
    }

    fn rule(&self, text: &str, version: &str) -> Vec<Complaint> {
        let wanted = self.rewrite(text, version);
        let pairs = (1..).zip(text.lines().zip(wanted.lines()));
        let stale = pairs.filter(|(_, (line, wanted))| line != wanted);
        let wrong = format!("the version is not {version}, as in the root Cargo.toml");
        stale.map(|(number, _)| Complaint::new(self.path, number, &wrong, REMEDY)).collect()
    }

    fn check(&self, version: &str) -> Vec<Complaint> {
        let path = repo::root().join(self.path);
        let text = fs::read_to_string(&path).unwrap_or_else(|error| panic!("{}: {error}", self.path));
        let complaints = self.rule(&text, version);
        if complaints.is_empty() || !is_update() {
            return complaints;
        }

        fs::write(&path, self.rewrite(&text, version)).expect("the manifest can be written");
        Vec::new()
    }
}

/// A rockspec's version ends with a revision, and is also part of its file name.
fn check_rockspec() -> Vec<Complaint> {
    let root = repo::root();
    let files = repo::files(&root).expect("the list of files can be read");
    let path = files.iter().find(|path| path.ends_with(".rockspec")).expect("the Lua SDK has a rockspec");
    let version = format!("{VERSION}-1");
    let mut complaints = Manifest { path, key: "version = \"", count: 1 }.check(&version);

    let wanted = format!("clients/lua/linkstead-{version}.rockspec");
    if *path == wanted {
        return complaints;
    }

    if is_update() {
        fs::rename(root.join(path), root.join(wanted)).expect("the rockspec can be renamed");
    } else {
        complaints.push(Complaint::new(path, 1, format!("the file is not named {wanted}"), REMEDY));
    }
    complaints
}

#[test]
fn sdks_have_the_version_of_the_workspace() {
    let manifests = JSON_MANIFESTS.iter().flat_map(|manifest| manifest.check(VERSION));
    demand_none(manifests.chain(check_rockspec()).collect());
}

#[test]
fn fires_only_on_the_own_version() {
    let manifest = Manifest { path: "package.json", key: JSON_KEY, count: 1 };
    let text = "{\n  \"version\": \"0.1.0\",\n  \"other\": {\n    \"version\": \"0.1.0\"\n  }\n}\n";

    assert_eq!(lines(&manifest.rule(text, "0.2.0")), [2]);
    assert!(manifest.rule(text, "0.1.0").is_empty());
    assert_eq!(manifest.rewrite(text, "0.2.0"), text.replacen("0.1.0", "0.2.0", 1));
}
