//! `match export`, `match verify` and `match frames` of a game's own program.

use std::process::Command;

use super::super::world::game;
use super::players::Players;
use super::site::Site;

/// Runs `PROGRAM match ARGS` with the site's storage settings, and returns its output.
pub fn assert_game_prints(site: &Site, program: &str, args: &[&str], code: i32, text: &str) -> String {
    let sets = site.sets.iter().filter(|it| it.starts_with("provider.records."));
    let mut command = Command::new(game(program));
    command.arg("match").args(args).args(sets.map(|it| format!("--set={it}"))).current_dir(site.dir.path());
    let output = tokio::task::block_in_place(|| command.output()).unwrap();
    let printed = String::from_utf8([output.stdout, output.stderr].concat()).unwrap();
    assert!(output.status.code() == Some(code) && printed.contains(text), "{args:?}: {printed}");
    printed
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn exported_match_verifies_only_under_its_own_rules() {
    let mut site = Site::single("redb", &[]);
    let ops = &format!("--ops={}", site.ops());
    assert_game_prints(&site, "skirmish", &["verify", ops], 1, "no logged tick");
    let id = Players::start(&site).await.id.to_string();
    let result = site.json(&["match", "end", &id])["result"].take();
    assert!(result["aborted"].as_str().unwrap().starts_with("operator"), "{result}");
    assert_game_prints(&site, "skirmish", &["export", ops, "--out=live"], 0, "wrote");
    site.game("game-1").stop();

    let skirmish = |args: &[&str], code, text: &str| assert_game_prints(&site, "skirmish", args, code, text);
    skirmish(&["export", "987654321", &id, "--out=stored"], 1, "no stored match has this id");
    skirmish(&["verify", "live", "stored"], 0, "2 identical");
    let changed =
        assert_game_prints(&site, "game_next_build", &["verify", "live", "--outcomes"], 1, "1 changed");
    assert!(changed.contains("event 1 replayed: none"), "{changed}");
    let file = format!("live/{id}.match");
    let frames = skirmish(&["frames", &file], 0, &format!(r#"{{"match":"{id}","type":"Skirmish""#));
    assert_eq!(result["tick"], frames.lines().count() - 1);
    assert_ne!(frames, skirmish(&["frames", &file, "--seat=0"], 0, r#"{"tick":1,"#));
    skirmish(&["frames", &file, "--seat=499"], 1, "seats, numbered from 0");

    let bytes = std::fs::read(site.dir.path().join(&file)).unwrap();
    std::fs::write(site.dir.path().join(&file), &bytes[..bytes.len() / 2]).unwrap();
    skirmish(&["verify", "live", "stored"], 1, "truncated or damaged");
    skirmish(&["verify", "--data-dir=absent"], 1, "absent has no store");
    assert!(!site.dir.path().join("absent").exists());
}
