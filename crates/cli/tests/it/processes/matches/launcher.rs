//! Matches in child processes.

use std::process::Command;

use linkstead::arena::{Match, Refusal};
use skirmish::messages::Create;
use skirmish::{Lobby, Skirmish};

use super::super::world::game;
use super::players::{Players, request};
use super::site::{POLL, Site};

pub const PROCESS: &str = "provider.matches.launcher=process";

fn stdout(program: &str, args: &[&str]) -> String {
    String::from_utf8(Command::new(program).args(args).output().unwrap().stdout).unwrap().trim().to_owned()
}

/// Returns the process ids of the provider's children.
pub fn children(site: &Site) -> Vec<String> {
    let parent = site.games["game-1"].process.id().to_string();
    stdout("pgrep", &["-P", &parent, "-f", "match-process"]).lines().map(str::to_owned).collect()
}

/// An orphan that has exited stays a zombie if the machine's first process does not reap it.
fn has_exited(pid: &str) -> bool {
    matches!(stdout("ps", &["-o", "stat=", "-p", pid]).chars().next(), None | Some('Z'))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn match_survives_a_kill_of_its_child_process() {
    let site = Site::single("redb", &[PROCESS]);
    let mut players = Players::seat(&site).await;
    let [child] = &children(&site)[..] else { panic!("one match must have one process") };
    players.hit().await;
    servers::process::signal(child, "KILL").unwrap();
    players.play_on().await;
    assert!(matches!(&children(&site)[..], [next] if next != child));
    players.finish(&site, 2).await;
    POLL.until("the child of the ended match exits", async || children(&site).is_empty().then_some(())).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn killed_provider_leaves_no_child_behind() {
    let mut site = Site::single("redb", &[PROCESS]);
    let players = Players::start(&site).await;
    let [child] = &children(&site)[..] else { panic!("one match must have one process") };
    assert!(!has_exited(child));
    site.game("game-1").kill();
    POLL.until("the orphan exits", async || has_exited(child).then_some(())).await;
    site.start("game-1");
    players.finish(&site, 2).await;
}

/// The host has capacity for one match, so the second allocation proves that the first released it and the seat.
async fn start_fails(command: &str, cause: &str) {
    let command = format!("provider.matches.command=[{command:?}]");
    let site = Site::single("redb", &[PROCESS, &command, "provider.matches.capacity=1"]);
    let ann = site.cluster.login("ann").await;
    for number in 1..=2 {
        let create = Create { request: number, computers: 1, ..Create::default() };
        let id = request(&ann, Lobby::CREATE, create).await.match_id;
        let refused = client::arena::MatchClient::ticket(&ann, Skirmish::MODULE, id).await.unwrap_err();
        assert_eq!(refused.refusal(), Some(Refusal::NoMatch));
        let allocation = site.show(id)["allocation"].take();
        assert_eq!(allocation["state"], "failed");
        assert!(allocation["failure"].as_str().unwrap().contains(cause), "{allocation}");
        let host = &site.games["game-1"];
        let is_empty =
            async || host.status().await["matches"][0]["matches"] == 0 && children(&site).is_empty();
        POLL.until("the host has no match and no child", is_empty).await;
    }
}

/// Holds: M-11.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn missing_command_fails_the_allocation() {
    start_fails("./not-there", "failed to start a match process: ./not-there").await;
}

/// Holds: M-04.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn command_of_another_build_fails_the_allocation() {
    start_fails(game("game_next_build").to_str().unwrap(), "\"next\"").await;
}
