//! Checks the allowed dependencies between workspace crates against `cargo metadata`, including dev- and
//! build-dependencies. Also restricts some third-party crates to the crates that wrap them.

use std::collections::BTreeMap;

use cargo_metadata::{DependencyKind, MetadataCommand};
use tidy::repo;

use crate::complaint::{Complaint, demand_none};

/// `None`: may import anything of ours.
const TABLE: &[(&str, Option<&[&str]>)] = &[
    ("base", Some(&[])),
    ("platform", Some(&[])),
    ("redirect-macros", Some(&["base"])),
    ("wire", Some(&["base"])),
    ("net", Some(&["base", "wire"])),
    ("store", Some(&["base"])),
    ("node", Some(&["base", "wire", "net"])),
    ("consensus", Some(&["base", "wire", "net", "node", "store"])),
    ("mesh", Some(&["base", "wire", "net", "node"])),
    ("service-manager", Some(SERVICE)),
    ("global-cache", Some(SERVICE)),
    ("linkd", Some(SERVICE)),
    ("agent", Some(&["base", "wire", "net", "node"])),
    ("otlp", Some(&["net", "node"])),
    ("storage", Some(&["base", "net", "node", "store"])),
    ("control-store", Some(&["storage", "servers"])),
    (
        "control",
        Some(&[
            "base",
            "wire",
            "net",
            "node",
            "mesh",
            "storage",
            "tables",
            "agent",
            "control-store",
            "js-client",
            "servers",
        ]),
    ),
    // It embeds the global cache core for standalone providers.
    (
        "tables",
        Some(&[
            "base",
            "wire",
            "net",
            "node",
            "store",
            "storage",
            "global-cache",
            "redirect-macros",
            "servers",
        ]),
    ),
    // The engine. It imports no service and no launcher.
    (
        "provider",
        Some(&[
            "base",
            "wire",
            "net",
            "node",
            "mesh",
            "tables",
            "redirect-macros",
            "arena",
            "data",
            "agent",
            "client",
            "client-types",
            "program",
            "publishing",
            "release",
            "match-commands",
        ]),
    ),
    // The launchers.
    (
        "dev",
        Some(&[
            "base",
            "wire",
            "net",
            "node",
            "mesh",
            "service-manager",
            "global-cache",
            "linkd",
            "control",
            "tables",
            "arena",
            "agent",
            "client",
            "client-types",
            "js-client",
            "program",
            "provider",
            "redirect-macros",
        ]),
    ),
    (
        "host",
        Some(&[
            "base",
            "net",
            "node",
            "mesh",
            "store",
            "storage",
            "service-manager",
            "linkd",
            "control",
            "tables",
            "arena",
            "client-types",
            "program",
            "match-commands",
            "provider",
            "dev",
        ]),
    ),
    // Its tests are those of all three.
    ("linkstead", None),
    ("client-types", Some(&["base", "wire"])),
    ("program", Some(&["base", "net", "node", "client", "otlp"])),
    // Without `arena`, so that the two compile in parallel.
    ("publishing", Some(&["base", "wire", "node", "tables", "data", "release", "agent", "program"])),
    (
        "match-commands",
        Some(&["base", "wire", "node", "tables", "arena", "agent", "client-types", "program"]),
    ),
    // Only its tests use `client`.
    ("arena", Some(&["base", "wire", "net", "node", "tables", "client"])),
    ("release", Some(&["base"])),
    ("data", Some(&["base", "redirect-macros", "release"])),
    ("client", Some(&["base", "wire", "net"])),
    ("c", Some(&["base", "net", "client"])),
    ("kit", Some(&["provider"])),
    ("script", Some(&["provider", "kit"])),
    ("server", Some(&["linkstead", "kit", "script", "servers", "js-client"])),
    ("cli", None),
    ("hello", None),
    ("bazaar", None),
    ("cards", None),
    ("leaderboard", None),
    ("skirmish", None),
    ("tavern", None),
    ("village", None),
    ("conformance", None),
    ("fuzz", None),
    ("tests", None),
    // Starts external programs for tests and benchmarks.
    ("servers", Some(&["base", "net"])),
    // It runs before the framework is built.
    ("tidy", Some(&[])),
    ("js-client", Some(&[])),
    ("bench", None),
    ("compat-tests", None),
    ("race-game", None),
    ("fair-game", None),
    ("workspace-hack", None),
];

/// The tests of every crate may start processes and poll, and run a game.
const FOR_TESTS: [&str; 2] = ["linkstead-servers", "linkstead"];

const SERVICE: &[&str] = &["base", "wire", "net", "node", "store", "consensus", "mesh"];

/// Third-party packages that only the listed crates may use. `bench` has the baselines, and `linkd` simulates
/// a browser in its tests.
const RESTRICTED: &[(&str, &[&str])] = &[
    ("openraft", &["consensus"]),
    ("openraft-rt-tokio", &["consensus"]),
    ("sled", &["store", "tests", "bench"]),
    ("redb", &["store", "tests", "bench"]),
    ("tokio-postgres", &["storage", "tests", "bench"]),
    ("mysql_async", &["storage", "tests", "bench"]),
    ("mongodb", &["storage", "servers", "bench"]),
    ("redis", &["control-store"]),
    ("quinn", &["net"]),
    ("rquickjs", &["script"]),
    ("socket2", &["net", "tests", "bench"]),
    (
        "tokio-tungstenite",
        &["net", "linkd", "client", "tests", "conformance", "cli", "bench", "workspace-hack"],
    ),
];

/// One member of the workspace, as far as this rule cares.
struct Member {
    name: String,
    manifest: String,
    text: String,
    dependencies: Vec<String>,
}

impl Member {
    fn complain(&self, about: &str, wrong: String, todo: &str) -> Complaint {
        let at = |line: &str| line.trim_start().starts_with(about);
        let line = self.text.lines().position(at).map_or(1, |index| index + 1);
        Complaint::new(&self.manifest, line, wrong, todo)
    }
}

fn rule(members: &[Member]) -> Vec<Complaint> {
    let table: BTreeMap<_, _> = TABLE.iter().copied().collect();
    let ours = |name: &str| table.contains_key(name) || members.iter().any(|member| member.name == name);
    let mut out = Vec::new();
    for member in members {
        let name = &member.name;
        let Some(allowed) = table.get(name.as_str()) else {
            let wrong = format!("the table of imports does not know `{name}`");
            out.push(member.complain("name", wrong, "add its row to tests/tidy/tests/imports.rs"));
            continue;
        };
        for dependency in &member.dependencies {
            let dependency = dependency.as_str();
            let restricted = RESTRICTED.iter().find(|(outside, _)| *outside == dependency);
            if restricted.is_some_and(|(_, open)| !open.contains(&name.as_str())) {
                let wrong = format!("`{name}` depends on `{dependency}`, which is restricted");
                out.push(member.complain(dependency, wrong, "use the crate of ours that wraps it"));
            }
            let forbidden = allowed.is_some_and(|list| !list.contains(&dependency));
            if forbidden && ours(dependency) {
                let wrong = format!("`{name}` may not import `{dependency}`");
                out.push(member.complain(dependency, wrong, "move what is shared down, or the caller up"));
            }
        }
    }
    out
}

/// Returns a package name as the table spells it.
fn short(name: &str) -> String {
    name.strip_prefix("linkstead-").unwrap_or(name).to_owned()
}

fn members() -> Vec<Member> {
    let root = repo::root();
    let metadata = MetadataCommand::new()
        .manifest_path(root.join("Cargo.toml"))
        .no_deps()
        .exec()
        .unwrap_or_else(|error| panic!("cargo metadata fails: {error}"));
    let member = |package: cargo_metadata::Package| {
        let manifest = package.manifest_path.into_std_path_buf();
        Member {
            name: short(&package.name),
            text: std::fs::read_to_string(&manifest).unwrap_or_default(),
            manifest: manifest.strip_prefix(&root).unwrap_or(&manifest).display().to_string(),
            dependencies: package
                .dependencies
                .into_iter()
                // Every crate may use it, like the standard library.
                .filter(|it| it.name != "linkstead-platform")
                .filter(|it| !FOR_TESTS.contains(&it.name.as_str()) || it.kind != DependencyKind::Development)
                .map(|dependency| short(&dependency.name))
                .collect(),
        }
    };
    metadata.packages.into_iter().map(member).collect()
}

#[test]
fn workspace_follows_the_import_table() {
    demand_none(rule(&members()));
}

#[test]
fn fires_on_forbidden_unknown_and_restricted_crates() {
    let member = |name: &str, dependencies: &[&str]| Member {
        name: name.to_owned(),
        manifest: format!("{name}/Cargo.toml"),
        text: "[package]\n[dependencies]\nbase = 1\nlinkd = 1\nsled = 1\n".to_owned(),
        dependencies: dependencies.iter().map(|&name| name.to_owned()).collect(),
    };
    let complaints = rule(&[
        member("net", &["base", "linkd", "sled"]),
        member("attic", &[]),
        member("linkd", &["node", "tokio"]),
        member("bench", &["linkd", "sled"]),
    ]);
    let shown: Vec<String> = complaints.iter().map(ToString::to_string).collect();
    assert_eq!(shown.len(), 3, "{shown:#?}");
    assert!(shown[0].starts_with("net/Cargo.toml:4: `net` may not import `linkd`"));
    assert!(shown[1].starts_with("net/Cargo.toml:5: `net` depends on `sled`"));
    assert!(shown[2].starts_with("attic/Cargo.toml:1: the table of imports does not know"));
}

#[test]
fn import_table_has_no_cycle() {
    // Every row may name only rows that can be built before it.
    let mut built: Vec<&str> = Vec::new();
    while built.len() < TABLE.len() {
        let ready = |row: &&(&'static str, Option<&[&str]>)| {
            !built.contains(&row.0) && row.1.is_none_or(|list| list.iter().all(|name| built.contains(name)))
        };
        let next = TABLE.iter().find(ready).expect("some row depends on nothing unbuilt");
        built.push(next.0);
    }
}
