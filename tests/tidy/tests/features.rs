//! A build without a feature links none of that feature's crates.

use std::process::Command;

use tidy::repo;

fn crates(features: &[&str]) -> anyhow::Result<Vec<String>> {
    crates_of("linkstead", features)
}

/// The crates that a build of a package with these features is made of, without those of tests.
fn crates_of(package: &str, features: &[&str]) -> anyhow::Result<Vec<String>> {
    let mut tree = Command::new(env!("CARGO"));
    tree.current_dir(repo::root()).args(["tree", "--locked", "-p", package, "--no-default-features"]);
    tree.args(["--edges", "normal,build", "--prefix", "none", "--format", "{p}"]);
    if !features.is_empty() {
        tree.args(["--features", &features.join(",")]);
    }
    let done = tree.output()?;
    assert!(done.status.success(), "{}", String::from_utf8_lossy(&done.stderr));
    let names = String::from_utf8(done.stdout)?;
    Ok(names.lines().filter_map(|line| line.split_whitespace().next()).map(str::to_owned).collect())
}

#[test]
fn only_the_feature_data_brings_its_readers() {
    let has_readers = |features| crates(features).unwrap().iter().any(|name| name == "calamine");
    assert!(has_readers(&["data"]) && !has_readers(&["default", "dev"]));
}

#[test]
fn default_features_bring_no_optional_crate() {
    let all = crates(&["data", "dev", "otlp"]).unwrap();
    let default = crates(&["default"]).unwrap();
    for name in
        ["linkstead-publishing", "linkstead-dev", "linkstead-linkd", "linkstead-js-client", "linkstead-otlp"]
    {
        assert!(all.iter().any(|it| it == name) && !default.iter().any(|it| it == name), "{name}");
    }
}

/// An edit of a service then recompiles none of them.
#[test]
fn engine_kit_and_scripts_link_no_service_or_launcher() {
    let above = ["linkd", "control", "service-manager", "consensus", "host", "dev"];
    for (package, features) in [
        ("linkstead-provider", &["cluster", "data"][..]),
        ("linkstead-kit", &["default"]),
        ("linkstead-script", &[]),
    ] {
        let linked = crates_of(package, features).unwrap();
        assert!(linked.iter().any(|name| name == "linkstead-tables"), "that is no tree: {linked:?}");
        for name in above {
            assert!(!linked.contains(&format!("linkstead-{name}")), "{package} links {name}");
        }
    }
}

#[test]
fn only_the_feature_quic_brings_quinn() {
    let has_quinn = |features| crates(features).unwrap().iter().any(|name| name == "quinn");
    assert!(has_quinn(&["quic"]) && !has_quinn(&["default", "dev"]));
}

#[test]
fn core_features_of_the_kit_bring_no_jwt() {
    let has_jwt =
        |features| crates_of("linkstead-kit", features).unwrap().iter().any(|name| name == "jsonwebtoken");
    assert!(has_jwt(&["seasons"]) && !has_jwt(&["seasons-core", "external-core", "purchases-core"]));
}

/// Holds: C-42.
#[test]
fn a_provider_without_the_cluster_has_no_mesh() {
    for without in [&[][..], &["postgres", "mysql"]] {
        let crates = crates(without).unwrap();
        assert!(crates.iter().any(|name| name == "linkstead-tables"), "that is no tree: {crates:?}");
        assert!(!crates.iter().any(|name| name == "linkstead-mesh"), "{without:?} bring the mesh");
    }
    assert!(crates(&["cluster"]).unwrap().iter().any(|name| name == "linkstead-mesh"));
}
