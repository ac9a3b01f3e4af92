//! The start of a folder in a process, and the check that precedes it.

use std::process::Command;

use linkstead::client::{Client, Options};
use linkstead::testing::Result;
use servers::process::Process;

use super::project::{Project, call};
use crate::processes::gateway;

const FOR_RUN: &str = "check-config --set=node.insecure=true --set=provider.records.backend=redb \
                       --set=provider.records.data_dir=data";
const FOR_SERVE: &str = "check-config --serve";
/// `serve` needs a login.
const GUESTS: (&str, &str) = ("$toml", "parts = ['accounts']");

fn program(project: &Project, arguments: &str) -> Command {
    let mut command = Command::new(servers::ours::program("linkstead").unwrap());
    command.args(arguments.split(' ')).current_dir(project.0.path());
    command
}

/// Returns the exit code and the standard error.
fn check(project: &Project, arguments: &str) -> (i32, String) {
    let done = program(project, arguments).output().unwrap();
    (done.status.code().unwrap(), String::from_utf8(done.stderr).unwrap())
}

#[test]
fn check_refuses_a_route_without_a_real_secret() {
    let project = Project::new(&[GUESTS, ("$top", "route('POST', '/paid', { secret: 'shop' }, () => {});")]);

    for mode in [FOR_RUN, FOR_SERVE] {
        let (code, text) = check(&project, mode);
        assert!(code == 2 && text.contains("needs game.scripts.secrets.shop; set it"), "{mode}: {text}");

        let with = |secret| check(&project, &format!("{mode} --set=game.scripts.secrets.shop={secret}"));
        let (code, text) = with("only-for-development");
        assert!(code == 2 && text.contains("manual's example"), "{mode}: {text}");

        let (code, text) = with("a-secret-that-only-the-shop-has");
        assert!(code == 0 && !text.contains("would fail"), "{mode}: {text}");
    }
    assert!(!project.0.path().join("data").exists());
}

#[test]
fn start_exits_like_the_check_after_a_module_error() {
    let project = Project::new(&[GUESTS, ("$top", "route('POST', '/paid', { secret: 'shop' }, () => {});")]);
    let keys = ["node.ops", "linkd.listen", "linkd.ws_listen", "control.http.listen", "provider.http.listen"];
    let ports = keys.map(|key| format!("--set={key}=127.0.0.1:0")).join(" ");

    let (code, text) = check(&project, &format!("serve {ports}"));
    assert!(code == 2 && text.contains("needs game.scripts.secrets.shop; set it"), "{code}: {text}");
}

#[test]
fn secret_of_development_never_reaches_production() {
    let project = Project::new(&[GUESTS, ("$top", "route('POST', '/paid', { secret: 'shop' }, () => {});")]);

    project.write("linkstead.toml", "game.scripts.secrets.shop = 'weak'\n[profile.production]");
    let (code, text) = check(&project, FOR_SERVE);
    assert!(code == 2 && text.contains("game.scripts.secrets.shop: development and production"), "{text}");

    project.write(
        "linkstead.toml",
        "[profile.development]\ngame.scripts.secrets.shop = 'weak'\n[profile.production]",
    );
    let (code, text) = check(&project, FOR_SERVE);
    assert!(code == 2 && text.contains("needs game.scripts.secrets.shop; set it"), "{text}");
}

/// `serve` brings its own.
#[test]
fn check_requires_a_mesh_only_for_run() {
    let project = Project::new(&[GUESTS, ("$top", "service('forge', { ping() {} });")]);

    let (code, text) = check(&project, FOR_RUN);
    assert!(code == 2 && text.contains("provider.mesh.listen"), "{text}");

    let (code, text) = check(&project, FOR_SERVE);
    assert_eq!(code, 0, "{text}");
}

#[test]
fn check_requires_a_backend_for_tables() {
    let (code, text) = check(&Project::new(&[]), "check-config --set=node.insecure=true");
    assert!(code == 2 && text.contains("so it needs a storage"), "{text}");
}

/// A storage with a published version starts in spite of them.
#[test]
fn check_only_warns_of_invalid_tables() {
    let project = Project::new(&[GUESTS, ("design/price.csv", "id,coins\nsword,many")]);

    let (code, text) = check(&project, FOR_SERVE);
    assert!(code == 0 && text.contains("warning: the first start on a new storage would fail"), "{text}");
}

/// The request is sent once, as soon as `dev` has reported its start. A host's heartbeat may come first by chance.
#[tokio::test(flavor = "multi_thread")]
async fn dev_starts_a_match_at_once() -> Result {
    let dev = "dev --base-port=0 --controls=0 --web=off --set=provider.matches.tick_delay_max=30s";
    for _ in 0..3 {
        let project = Project::new(&[("$probe", "bids.start(tx, 'first', { players: [tx.account] })")]);
        let mut server = Process::spawn_with_log(program(&project, dev));

        let client = Client::connect(Options::new(&gateway(&mut server), "ann").without_reconnect()).await?;
        call(&client, "probe").await?;
    }
    Ok(())
}
