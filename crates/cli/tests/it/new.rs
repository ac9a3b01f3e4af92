//! `linkstead new` as a process. `tests/scripts/new_game.sh` builds and runs the project that it creates.

use crate::process::output;

#[test]
fn new_project_depends_on_this_checkout_by_default() {
    let scratch = tempfile::tempdir().unwrap();
    let project = scratch.path().join("my-game");
    let (code, out, err) = output(&["new", project.to_str().unwrap()]);
    assert_eq!(code, 0, "{err}");
    assert!(out.contains("cargo run -- dev"), "{out}");
    let manifest: toml::Table = std::fs::read_to_string(project.join("Cargo.toml")).unwrap().parse().unwrap();
    let framework = std::fs::canonicalize(concat!(env!("CARGO_MANIFEST_DIR"), "/../linkstead")).unwrap();
    assert_eq!(manifest["dependencies"]["linkstead"]["path"].as_str(), framework.to_str());
    let kit = framework.with_file_name("kit");
    assert_eq!(manifest["dependencies"]["linkstead-kit"]["path"].as_str(), kit.to_str());
}

#[test]
fn bad_input_names_its_cause_and_changes_nothing() {
    let scratch = tempfile::tempdir().unwrap();
    let at = |name: &str| scratch.path().join(name).display().to_string();
    std::fs::create_dir(at("taken")).unwrap();
    std::fs::write(at("taken/Cargo.toml"), "[package]\nname = 'mine'").unwrap();
    let game = at("games/my-game");
    for (args, exit, cause) in [
        (&[&*at("taken")][..], 2, "already exists"),
        (&[&at("games/../taken")], 2, "already exists"),
        (&[&at("games/my game")], 2, "contains ' '"),
        (&[&at("games/match")], 2, "is a Rust keyword"),
        (&[&game, "--path", &at("taken")], 2, "is not a Linkstead checkout"),
        (&[&game, "--path", &at("missing")], 2, "No such file"),
        (&[&game, "--git", "git@example.org:linkstead"], 2, "ssh://git@HOST/PATH"),
        (&[&game, "--git", "https://example.org/a", "--path", "."], 2, "cannot be used with"),
        (&[&game, "--language", "none", "--path", "."], 2, "omit --git and --path"),
        (&[&game, "--language", "cobol"], 2, "possible values: rust, typescript, none"),
        (&[&at("taken/Cargo.toml/my-game")], 1, "Not a directory"),
    ] {
        let (code, _, err) = output(&[&["new"], args].concat());
        assert!(code == exit && err.contains(cause), "{args:?}: exit code {code}, {err}");
        assert_eq!(std::fs::read_dir(at("")).unwrap().count(), 1, "{args:?}");
        assert_eq!(std::fs::read_dir(at("taken")).unwrap().count(), 1, "{args:?}");
        assert_eq!(std::fs::read_to_string(at("taken/Cargo.toml")).unwrap(), "[package]\nname = 'mine'");
    }
}
