//! The program's commands read the project's `linkstead.toml`, each with its own profile.

use std::fs;
use std::path::Path;
use std::process::Command;

use linkstead::crates::net::port;
use servers::process::Process;
use tempfile::TempDir;

use crate::processes::{program, run};
use crate::{Folder, TEMPLATE, template};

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

/// The Helm chart's file names a backend, and a variable has the URL.
#[test]
fn chart_replaces_the_storage_of_the_image() {
    let folder = project(&format!("{DATABASE}\npassword_file = 'of-the-image'"));
    fs::write(
        folder.path("chart.toml"),
        "[provider.records]\nbackend = 'mysql'\nglobal_cache = 'service_manager'",
    )
    .unwrap();

    let mut print = program(&folder, "print-config --config chart.toml");
    let (code, output) = run(print.env("LINKSTEAD_PROVIDER__RECORDS__URL", "mysql://127.0.0.1:1/chart"));
    assert!(code == 0 && output.contains(":1/chart") && !output.contains("of-the-image"), "{output}");
}

#[test]
fn built_in_dev_profile_gets_no_database_of_production() {
    let folder = project(DATABASE);

    let (code, output) = run(&mut program(&folder, "check-config --serve --profile dev"));
    assert!(code == 2 && output.contains("refused the profile \"dev\""), "{output}");
}

/// Returns `serve` with free ports, except for its ops port.
fn serve(folder: &Folder, flags: &str) -> Command {
    let ports =
        "--set=linkd.listen=127.0.0.1:0 --set=linkd.ws_listen=off --set=control.http.listen=127.0.0.1:0";
    program(folder, format!("serve {ports} {flags}").trim_end())
}

const ANY_OPS: &str = "--set=node.ops=127.0.0.1:0";

/// The directory of a server of 1859de7 has no mark yet.
#[test]
fn staging_needs_a_storage_of_its_own() {
    let folder = project("[profile.staging]\ninherits = false");
    let check = "check-config --serve --profile staging";

    let (code, output) = run(&mut program(&folder, check));
    assert!(code == 2 && output.contains("would share ./data"), "{output}");
    assert_eq!(run(&mut program(&folder, &format!("{check} --set=provider.records.data_dir=staging"))).0, 0);
}

#[test]
fn staging_never_gets_the_directory_of_production() {
    let folder = project("[profile.staging]\ninherits = false\nprovider.records.data_dir = './data'");
    let staging = format!("{ANY_OPS} --profile staging");
    let mut production = Process::spawn(serve(&folder, ANY_OPS));
    production.wait_for("game-1 ready");

    for mut refused in [serve(&folder, &staging), program(&folder, "check-config --serve --profile staging")]
    {
        let (code, output) = run(&mut refused);
        assert!(code == 2 && output.contains("and node.cluster is \"staging\""), "{output}");
    }
    let elsewhere = format!("{staging} --set=provider.records.data_dir=staging");
    Process::spawn(serve(&folder, &elsewhere)).wait_for("game-1 ready");

    production.signal("TERM");
    assert!(production.end().success());
    assert_eq!(run(&mut program(&folder, "store adopt data")).0, 0);
    Process::spawn(serve(&folder, &staging)).wait_for("game-1 ready");
}

#[test]
fn serve_refuses_the_directory_of_dev() {
    let folder = project("[profile.production.provider.records]\ndata_dir = 'data/dev'");
    drop(running_game(&folder));

    let (code, output) = run(&mut serve(&folder, ANY_OPS));
    assert!(code == 2 && output.contains("data/dev has the records of `dev`"), "{output}");
}

#[test]
fn commands_ask_which_of_two_running_games() {
    let folder = project(&format!("[profile.production.node]\nops = '{}'", port::reserve().unwrap()));
    let command = |line: &str| run(&mut program(&folder, line));
    let mut production = Process::spawn(serve(&folder, ""));
    production.wait_for("game-1 ready");
    assert_eq!(command("kick ann").0, 0);
    assert!(command("kick ann --profile development").1.contains("failed to find this project's `dev`"));

    let (_dev, dev_ops) = running_game(&folder);
    for line in ["kick ann", "stop --all", "raft status", "rollout plan", "data list", "check-release"] {
        let (code, output) = command(line);
        assert!(
            code != 0 && output.contains("add --profile development, --profile production"),
            "{line}: {output}"
        );
    }

    for (flag, node) in [
        ("--profile development", "linkd-1"),
        ("--profile production", "serve-linkd"),
        (&format!("--ops {dev_ops}"), "linkd-1"),
    ] {
        let (code, output) = command(&format!("topology {flag}"));
        assert!(code == 0 && output.contains(node), "{flag}: {output}");
        assert_eq!(command(&format!("data list {flag}")).0, 0, "{flag}");
    }
    assert_eq!(command("slots show --profile development").0, 0);

    let (code, output) = command(&format!("kick ann --profile production --ops {dev_ops}"));
    assert!(code == 2 && output.contains("is that of `dev`"), "{output}");
    let (code, output) = command("kick ann --profile prod");
    assert!(code == 2 && output.starts_with("--profile prod: "), "{output}");
}

/// Without a `game.toml`, the folder stands for that of a Rust game.
#[test]
fn commands_learn_the_name_of_the_game_from_dev() {
    let running = project("");
    let (_dev, ops) = running_game(&running);
    let folder = project("");
    folder.write(&template().replacen("name = ", "name = 'other' # ", 1));
    drop(running_game(&folder));
    fs::remove_file(folder.path("game.toml")).unwrap();

    let (code, output) = run(&mut program(&folder, &format!("kick ann --ops {ops}")));
    assert!(code == 2 && output.contains("this folder has \"other\""), "{output}");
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

    for command in ["status", "data list"] {
        let (code, output) = run(&mut program(&folder, command));
        assert!(code != 0 && output.contains("node.cluster is \"staging\""), "{output}");
    }
    let (code, output) = run(program(&folder, "status").env("LINKSTEAD_NODE__CLUSTER", "linkstead"));
    assert!(code == 0 && output.contains("game-1"), "{output}");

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
