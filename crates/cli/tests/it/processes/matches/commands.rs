//! `match`, `drain` and `rollout run` while a match is played.

use client::arena::MatchClient;
use servers::Kind;
use servers::proxy::Way;
use wire::Rpc;

use super::players::Players;
use super::recordings::assert_game_prints;
use super::site::{POLL, Site};
use crate::process::{Process, free_addr, linkstead};

fn assert_prints(site: &Site, args: &[&str], wanted_code: i32, text: &str) {
    let (code, out, err) = site.run(args);
    assert!(code == wanted_code && format!("{out}{err}").contains(text), "{args:?}: {code}: {out}{err}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn match_commands_list_show_move_and_replay() {
    let site = Site::shared(Kind::Postgres, &[]).await;
    let mut players = Players::start(&site).await;
    let ((owner, other), id) = (site.owner(players.id), &players.id.to_string());

    let listed = site.json(&["matches", "list"]);
    let [skirmish] = &listed.as_array().unwrap()[..] else {
        panic!("one type must be listed once: {listed}")
    };
    assert!(
        skirmish["matches"][0]["id"] == players.id && skirmish["matches"][0]["node"] == owner,
        "{listed}"
    );
    let hosts = skirmish["hosts"].as_array().unwrap();
    let ticks = |node| &hosts.iter().find(|host| host["node"] == node).unwrap()["ticks"]["total"];
    assert!(
        hosts.len() == 2 && ticks(owner)["p99_us"].as_u64() > Some(0) && ticks(other)["count"] == 0,
        "{listed}"
    );
    assert_prints(&site, &["match", "list"], 0, "Skirmish (module 32): 1 match\n");
    assert_prints(&site, &["match", "list", "--limit=0"], 0, "and 1 more");
    assert_prints(&site, &["status"], 0, "matches 1");
    assert_prints(&site, &["match", "show", id], 0, "fay");
    assert_prints(&site, &["match", "replay", id], 0, "replays from tick 0");
    let has_ammunition = |view: serde_json::Value| view.to_string().contains(r#""ammunition":"#);
    assert!(has_ammunition(site.json(&["match", "entities", id, "--seat=0"])));
    assert!(!has_ammunition(site.json(&["match", "entities", id])));
    for command in ["show", "handover", "replay", "entities", "end"] {
        assert_prints(&site, &["match", command, "987654321"], 1, "no match has this id");
    }

    assert_prints(&site, &["match", "handover", id, "--to=linkd-1"], 2, "there are game-1, game-2");
    assert_prints(&site, &["match", "handover", id, "--to", owner], 1, "already owns it");
    assert_prints(&site, &["match", "handover", id, "--to", other], 0, &format!("from {owner} to {other}"));
    players.hit().await;
    assert_eq!(site.json(&["match", "handover", id])["to"], owner);
    players.finish(&site, 3).await;
    assert_prints(&site, &["match", "show", id], 0, "state ended");
    assert_prints(&site, &["match", "handover", id], 1, "failed to hand match");
    assert_prints(&site, &["match", "end", id], 0, r#""winner":"ann""#);
    assert_game_prints(&site, "skirmish", &["verify"], 0, "1 identical");

    // The keys of a log have 28 bytes, in the table 0xF0000052.
    let flip = "update linkstead_record set value = set_bit(value, 9, 1 - get_bit(value, 9)) \
                where tbl = 4026531922 and length(key) = 28 and get_byte(key, 19) = 2";
    site.server.as_ref().unwrap().sql("skirmish", flip).unwrap();
    assert_prints(&site, &["match", "replay", id], 1, "does not replay: damaged");
    assert_game_prints(&site, "skirmish", &["verify"], 1, "1 unreadable");
}

/// Holds: M-16.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn drain_keeps_matches_unless_it_moves_them() {
    let site = Site::shared(Kind::Postgres, &[]).await;
    let mut players = Players::start(&site).await;
    let (owner, other) = site.owner(players.id);
    assert_prints(&site, &["drain", owner, "--deadline=500ms"], 3, "1 match and");
    players.play_on().await;
    assert_eq!(site.owner(players.id).0, owner);
    assert_eq!(site.json(&["drain", owner, "--move"])["matches"], 0);
    players.play_on().await;
    assert_eq!(site.owner(players.id).0, other);
    players.finish(&site, 2).await;
}

fn start_rollout(site: &Site, args: &[&str]) -> Process {
    start_rollout_observing(site, "0s", args)
}

pub fn start_rollout_observing(site: &Site, window: &str, args: &[&str]) -> Process {
    let mut command = linkstead(&["rollout", "run", "--ops", site.ops(), "--role=provider", "--failures=0"]);
    command.args(["--observe", window, "--probe=true", "--restart=echo order $ROLLOUT_NODE"]);
    command.args(args).current_dir(site.dir.path());
    Process::spawn_with_log(command)
}

/// Runs a rollout, and restarts the providers as it orders. Returns its output.
pub fn rollout(site: &mut Site, args: &[&str]) -> Vec<String> {
    let mut rollout = start_rollout(site, args);
    tokio::task::block_in_place(|| {
        loop {
            let line = rollout.wait_for("");
            if let Some(name) = line.strip_prefix("order ") {
                // The stop would hand a match over too, and so hide a rollout that had not waited.
                assert!(
                    site.run(&["status"])
                        .1
                        .lines()
                        .any(|it| it.starts_with(name) && it.contains("matches 0"))
                );
                site.game(name).stop();
                site.start(name);
            } else if line.starts_with("the rollout ") {
                assert_eq!(rollout.end().success(), line.contains("has restarted"), "{line}");
                return std::mem::take(&mut rollout.seen);
            }
        }
    })
}

fn assert_has(lines: &[String], text: &str) {
    assert!(lines.iter().any(|line| line.contains(text)), "no {text:?} in {lines:#?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rollout_moves_a_live_match_and_loses_no_input() {
    let mut site = Site::shared(Kind::Postgres, &[]).await;
    let players = Players::start(&site).await;
    let lines = rollout(&mut site, &[]);
    assert_has(&lines, "1, with a remaining capacity of 256");
    assert_has(&lines, "the rollout has restarted 2 nodes");
    players.finish(&site, 2).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rollout_waits_for_a_match_of_the_old_build() {
    let mut site = Site::shared(Kind::Postgres, &[]).await;
    let players = Players::start(&site).await;
    if site.owner(players.id).0 == "game-1" {
        site.json(&["match", "handover", &players.id.to_string()]);
    }
    site.cluster.game = "game_next_build";
    let lines = rollout(&mut site, &["--match-deadline=1s"]);
    assert_has(
        &lines,
        "paused: after 1s, game-2 has 1 match of Skirmish; no other provider runs their build",
    );

    // The drained provider still has players, so its restart must fit.
    let lines = rollout(&mut site, &["--match-deadline=1s", "--load=90"]);
    assert_has(&lines, "does not fit: the remaining nodes would be at 360 %");

    // The other build has no lobby, and the checker needs one.
    assert_prints(&site, &["undrain", "game-2"], 0, "game-2 is open");
    players.finish(&site, 1).await;
    assert_has(&rollout(&mut site, &[]), "the rollout has restarted 2 nodes");
}

/// Returns a cluster whose match runs on game-1 and cannot move, since game-2 has the next build.
async fn site_with_a_stranded_match() -> (Site, Players) {
    strand_a_match(Site::shared(Kind::Postgres, &[]).await).await
}

async fn strand_a_match(mut site: Site) -> (Site, Players) {
    let players = Players::start(&site).await;
    if site.owner(players.id).0 == "game-2" {
        site.json(&["match", "handover", &players.id.to_string()]);
    }
    site.cluster.game = "game_next_build";
    site.game("game-2").stop();
    site.start("game-2");
    site.until_connected().await;
    (site, players)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn crash_during_a_drain_is_not_the_restart() {
    let (mut site, _players) = site_with_a_stranded_match().await;
    let mut paused = start_rollout(&site, &[]);
    tokio::task::block_in_place(|| {
        paused.wait_for("game-1 has 1 match");
        site.game("game-1").kill();
        site.start("game-1");
        paused.wait_for("the rollout is paused: game-1 restarted during its drain");
        paused.end();
    });

    site.until_connected().await;
    assert_has(&rollout(&mut site, &[]), "order game-1");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rollout_does_not_take_an_unlisted_host_for_down() {
    let mut site = Site::shared(Kind::Postgres, &[]).await;
    let [_to_linkd, to_manager] = site.restart_behind_proxy("game-1").await;
    let (mut site, _players) = strand_a_match(site).await;
    assert_has(&rollout(&mut site, &["--match-deadline=1s"]), "game-1 has 1 match");

    to_manager.set(Way::Broken);
    POLL.until("only game-2 is listed", async || {
        let (_, status, _) = site.run(&["status"]);
        let is_listed = |name| status.lines().any(|line| line.starts_with(name));
        (is_listed("game-2") && !is_listed("game-1")).then_some(())
    })
    .await;

    let output = rollout(&mut site, &["--retire-old-version"]);
    assert_has(&output, "game-1 has matches, but is not registered");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rollout_ignores_another_host_at_an_unlisted_address() {
    let (mut site, _players) = site_with_a_stranded_match().await;
    assert_has(&rollout(&mut site, &["--match-deadline=1s"]), "game-1 has 1 match");

    // The service manager lists no game-9, and game-1 has its address.
    let path = site.dir.path().join("linkstead-rollout.json");
    let mut state: serde_json::Value = serde_json::from_slice(&std::fs::read(&path).unwrap()).unwrap();
    state["batch"]["game-9"] = state["batch"]["game-1"].clone();
    std::fs::write(&path, state.to_string()).unwrap();

    assert_has(&rollout(&mut site, &["--match-deadline=1s"]), "after 1s, game-1 has 1 match");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn rollout_does_not_take_a_silent_host_for_empty() {
    let (mut site, _players) = site_with_a_stranded_match().await;
    let mut rollout = start_rollout(&site, &["--timeout=5s"]);
    tokio::task::block_in_place(|| {
        rollout.wait_for("game-1 has 1 match");
        site.game("game-1").process.signal("STOP");
        rollout.wait_for("the rollout is paused");
    });
    assert_has(&rollout.seen, "game-1 does not report its matches");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn paused_rollout_leaves_an_unloaded_match_playable() {
    let mut site = Site::shared(Kind::Postgres, &[]).await;
    site.cluster.game = "game_turns";
    for name in ["game-1", "game-2"] {
        site.game(name).stop();
        site.start(name);
    }
    site.until_connected().await;
    let client = site.cluster.login("ann").await;
    let open = Rpc::<(), u64>::new(1, 1, "open");
    POLL.until("a match is allocated", async || client.request(open, ()).await.ok()).await;
    let is_unloaded = || site.run(&["match", "list"]).1.contains("1 unloaded");
    POLL.until("the match is unloaded", async || is_unloaded().then_some(())).await;

    site.cluster.game = "game_next_build";
    assert_has(&rollout(&mut site, &[]), "paused: game-2 is the last host for unloaded matches");
    let game = MatchClient::join_current(&client, 32).await.unwrap();
    assert_eq!(game.input::<()>(&()).await.unwrap().outcome, Ok(()));
}

/// The list has the heartbeats by which the provider places a new match.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ready_provider_has_an_available_host() {
    let site = Site::single("redb", &[&format!("provider.mesh.listen={}", free_addr())]);
    assert_prints(&site, &["function", "call", "match.list"], 0, r#""available":true"#);
}
