//! The program's commands read the project's `linkstead.toml`, each with its own profile.

use std::fs;
use std::path::Path;

use servers::process::Process;
use tempfile::TempDir;

use crate::processes::{program, run};
use crate::{Folder, TEMPLATE};

/// Returns a new project whose `linkstead.toml` ends with this text.
fn project(settings: &str) -> Folder {
    let folder = Folder::new();
    let template = fs::read_to_string(Path::new(TEMPLATE).join("linkstead.toml")).unwrap();
    fs::write(folder.path("linkstead.toml"), format!("{template}\n{settings}\n")).unwrap();
    folder
}

#[test]
fn serve_reads_the_project_beneath_a_named_file() {
    let folder = project("[game.kit]\nno_such_rule = 1");
    fs::write(folder.path("other.toml"), "node.id = 'other'").unwrap();

    for command in ["check-config --serve", "check-config --serve --config other.toml"] {
        let (code, output) = run(&mut program(&folder, command));
        assert!(code == 2 && output.contains("game.kit.no_such_rule: unknown key"), "{command}: {output}");
    }
}

/// An image runs in the directory of its records.
#[test]
fn settings_are_found_beside_the_game_file() {
    let folder = project("[profile.production.node]\ncluster = 'live'");
    let elsewhere = TempDir::new().unwrap();

    let mut print = program(&folder, "print-config --serve");
    let (code, output) =
        run(print.current_dir(&elsewhere).env("LINKSTEAD_GAME_FILE", folder.path("game.toml")));
    assert!(code == 0 && output.contains("cluster = \"live\""), "{output}");
}

#[test]
fn dev_leaves_the_storage_of_production_alone() {
    let folder = project("[profile.production.provider.records]\ndata_dir = 'live'");

    let mut dev = Process::spawn(program(&folder, "dev --base-port 0"));
    dev.wait_for("the cluster is up");
    assert!(folder.path("data/dev").is_dir() && !folder.path("live").exists());

    let (code, output) = run(&mut program(&folder, "print-config --profile development --serve"));
    assert!(code == 0 && !output.contains("\"live\""), "{output}");
}

const DATABASE: &str =
    "[profile.production.provider.records]\nbackend = 'postgres'\nurl = 'postgres://127.0.0.1:1/live'";

#[test]
fn named_storage_replaces_that_of_production() {
    let folder = project(DATABASE);
    fs::write(folder.path("staging.toml"), "provider.records.data_dir = 'staging'").unwrap();

    let (code, output) = run(&mut program(&folder, "print-config --serve --config staging.toml"));
    assert!(code == 0 && output.contains("backend = \"redb\"") && !output.contains(":1/live"), "{output}");
}

#[test]
fn built_in_dev_profile_gets_no_database_of_production() {
    let folder = project(DATABASE);

    let (code, output) = run(&mut program(&folder, "check-config --serve --profile dev"));
    assert!(code == 2 && output.contains("refused the profile \"dev\""), "{output}");
}

#[test]
fn staging_profile_needs_a_storage_of_its_own() {
    let staging = "[profile.staging]\ninherits = false";
    let check =
        |settings: &str| run(&mut program(&project(settings), "check-config --serve --profile staging"));

    let (code, output) = check(staging);
    assert!(code == 2 && output.contains("it would share ./data with production"), "{output}");
    let (code, output) = check(&format!("{staging}\nprovider.records.data_dir = 'staging'"));
    assert_eq!(code, 0, "{output}");
}

/// Starts `dev` on free ports, and returns it with the ops address of its provider.
fn running_game(folder: &Folder) -> (Process, String) {
    let mut dev = Process::spawn(program(folder, "dev --base-port 0"));
    let ops = dev.wait_for("modules of").rsplit(' ').next().unwrap().to_owned();
    dev.wait_for("the cluster is up");
    (dev, ops)
}

#[test]
fn commands_reach_only_the_game_of_their_settings() {
    let running = project("");
    let (_dev, ops) = running_game(&running);
    let folder = project(&format!("[profile.production.node]\nops = '{ops}'\ncluster = 'staging'"));

    let (code, output) = run(&mut program(&folder, "status"));
    assert!(code == 0 && output.contains("game-1"), "{output}");
    let (code, output) = run(&mut program(&folder, "data list"));
    assert!(code != 0 && output.contains("node.cluster is \"staging\""), "{output}");

    fs::write(folder.path("game.toml"), "name = 'other'").unwrap();
    let (code, output) = run(&mut program(&folder, "store backup copy --no-control"));
    assert!(code == 2 && output.contains("this folder has \"other\""), "{output}");
}

#[test]
fn check_outside_a_project_approves_nothing() {
    let folder = project("");
    let (code, output) = run(program(&folder, "check-config").current_dir(folder.path("design")));
    assert!(code == 2 && output.contains("there is nothing to check"), "{output}");
}

#[test]
fn values_of_one_side_must_be_in_a_profile() {
    let folder = Folder::new();

    for (key, value) in [
        ("linkd.auth", "'open'"),
        ("node.profile", "'dev'"),
        ("node.tracing.endpoint", "'http://127.0.0.1:1'"),
        ("provider.control.address", "'127.0.0.1:1'"),
        ("provider.records.data_dir", "'live'"),
        ("provider.records.url", "'postgres://127.0.0.1:1/game'"),
    ] {
        fs::write(folder.path("linkstead.toml"), format!("{key} = {value}\n[profile.production]\n")).unwrap();
        let (code, output) = run(&mut program(&folder, "check-config --serve"));
        assert!(code == 2 && output.contains(&format!("{key}: development and production")), "{output}");
    }
}

#[test]
fn serve_refuses_a_file_without_production() {
    let folder = Folder::new();
    fs::write(folder.path("linkstead.toml"), "linkd.auth = 'module'").unwrap();

    let (code, output) = run(&mut program(&folder, "check-config --serve"));
    assert!(code == 2 && output.contains("linkstead.toml: has no [profile.production]"), "{output}");

    let (code, output) = run(&mut program(&folder, "check-config --serve --config linkstead.toml"));
    assert_eq!(code, 0, "{output}");
}
