//! Dependencies are built once, whichever package a command selects, and the CLI links only what it needs.
#![allow(clippy::unwrap_used, reason = "a failed unwrap is a failed test")]

use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

use tidy::repo;

/// The packages that the quick and system lanes build.
const DEFAULT_LANE: &[&str] = &["--workspace", "--exclude", "linkstead-bench"];

/// The script engine enables more of its features. A game without scripts must not get their dependency.
const WIDENED_BY_SCRIPTS: &str = "hashbrown v0.17";

/// The feature sets of each crate. A crate has two if build scripts or macros use it differently.
type Features = BTreeMap<String, BTreeSet<String>>;

fn features(selection: &[&str], edges: &str) -> Features {
    let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    cargo.args(["tree", "--locked", "--edges", edges, "--prefix", "none", "--format", "{p}|{f}"]);
    let out = cargo.args(selection).current_dir(repo::root()).output().unwrap();
    assert!(out.status.success(), "{}", String::from_utf8_lossy(&out.stderr));
    let mut crates = Features::new();
    for (name, features) in String::from_utf8(out.stdout).unwrap().lines().filter_map(|l| l.split_once('|')) {
        crates.entry(name.to_owned()).or_default().insert(features.trim_end_matches(" (*)").to_owned());
    }
    assert!(crates.len() > 100, "{selection:?} has only {} crates", crates.len());
    crates
}

/// Returns the features with which the quick and system lanes test each package.
pub fn tested_features() -> BTreeMap<String, BTreeSet<String>> {
    let mut packages = BTreeMap::new();
    for (key, sets) in features(DEFAULT_LANE, "normal,build,dev") {
        let names = sets.iter().flat_map(|set| set.split(',')).map(str::to_owned);
        packages.insert(key.split(' ').next().unwrap().to_owned(), names.collect());
    }
    packages
}

/// Returns the crates of `built` that `wanted` needs with other features.
fn rebuilt(built: &Features, wanted: &Features) -> Vec<String> {
    let differs = |(name, features): (&String, &BTreeSet<String>)| {
        let before = built.get(name).filter(|before| !features.is_subset(before))?;
        Some(format!("{name}: {before:?} -> {features:?}"))
    };
    wanted.iter().filter_map(differs).collect()
}

#[test]
fn games_and_benchmarks_reuse_the_build_of_the_cli() {
    let cli = features(&["-p", "linkstead-cli"], "normal");
    for package in ["tavern", "hello", "bazaar", "cards", "leaderboard", "village", "linkstead-bench"] {
        let mut wanted = features(&["-p", package], "normal");
        if package == "linkstead-bench" {
            wanted = features(&["-p", package], "normal,no-proc-macro");
            wanted.retain(|name, _| !name.starts_with(WIDENED_BY_SCRIPTS));
        }
        // A game leaves out the server of the global cache on purpose.
        wanted.retain(|name, _| !name.starts_with("linkstead-global-cache "));
        let rebuilt = rebuilt(&cli, &wanted);
        assert!(
            rebuilt.is_empty(),
            "{package}: request the same features in the root Cargo.toml: {rebuilt:#?}"
        );
    }
}

#[test]
fn game_of_the_readme_builds_only_what_it_needs() {
    let crates = features(&["-p", "skirmish"], "normal");
    for name in ["linkstead-cli", "linkstead-kit", "linkstead-data", "redis"] {
        assert!(!crates.keys().any(|key| key.split(' ').next() == Some(name)), "it builds {name}");
    }
}

#[test]
fn tests_reuse_the_dependencies_of_the_cli() {
    let mut cli = features(&["-p", "linkstead-cli"], "normal,no-proc-macro");
    // Clippy compiles our packages again, and only they depend on the subscriber.
    cli.retain(|name, _| !name.starts_with("linkstead") && !name.starts_with("tracing-subscriber "));
    cli.retain(|name, _| !name.starts_with(WIDENED_BY_SCRIPTS));
    let rebuilt = rebuilt(&features(DEFAULT_LANE, "normal,build,dev"), &cli);
    assert!(rebuilt.is_empty(), "request the first features in crates/dev/Cargo.toml: {rebuilt:#?}");
}

#[test]
fn features_match_the_workspace_build() {
    let edges = "normal,build,dev";
    let rebuilt =
        rebuilt(&features(DEFAULT_LANE, edges), &features(&["-p", "linkstead-workspace-hack"], edges));
    assert!(rebuilt.is_empty(), "add what is missing to tests/workspace-hack/Cargo.toml: {rebuilt:#?}");
}

#[test]
fn default_lane_has_quic_but_no_mongodb_driver() {
    let built = features(DEFAULT_LANE, "normal,build,dev");
    let features_of = |name: &str| built.iter().find(|(key, _)| key.split(' ').next() == Some(name));
    assert!(features_of("mongodb").is_none() && features_of("async-nats").is_none());

    let (_, sets) = features_of("linkstead-cli").unwrap();
    assert!(sets.iter().all(|set| set.contains("quic")), "{sets:?}");
}

#[test]
fn cli_links_no_benchmark_test_server_or_example() {
    let crates = features(&["-p", "linkstead-cli"], "normal");
    let is_linked = |name: &str| crates.keys().any(|key| key.split(' ').next() == Some(name));
    assert!(!is_linked("async-nats") && !is_linked("linkstead-servers"));

    let examples = repo::root().join("examples").display().to_string();
    assert!(!crates.keys().any(|key| key.contains(&examples)), "{:#?}", crates.keys());
}

#[test]
fn game_without_scripts_has_no_engine() {
    let has_engine =
        |selection: &[&str]| features(selection, "normal").keys().any(|key| key.starts_with("rquickjs"));
    assert!(has_engine(&["-p", "linkstead-server"]) && has_engine(&["-p", "linkstead-cli"]));
    assert!(!has_engine(&["-p", "linkstead-server", "--no-default-features"]));
    assert!(!has_engine(&["-p", "skirmish"]));
}
