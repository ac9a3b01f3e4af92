//! A mistake in the file names its line and its fix.

use std::fs;

use expect_test::{expect, expect_file};
use linkstead::testing::Result;

use crate::{Folder, TEMPLATE, coins, template};

#[test]
fn template_has_the_current_schema() {
    expect_file![format!("{TEMPLATE}/game.schema.json")].assert_eq(&linkstead_server::schema());
}

#[tokio::test]
async fn unreadable_keys_name_their_lines() {
    let text = r#"name = "game"
parts = ["frends"]
starting_good = { coins = 1 }

[boards.laps]
order = "lowest"

[clients.scores.laps]
max = "many"

[clients.counters.wins]
per_minute = 3

[logins.steam]
app_id = 480
identity = "game"
key = "s3cret"
"#;
    expect![[r#"
        game.toml:3: starting_good: unknown key; did you mean starting_goods?
        game.toml:6: boards.laps.order: unknown variant `lowest`, expected `highest_first` or `lowest_first`
        game.toml:11: clients.counters.wins: add the required key `max`
        game.toml:9: clients.scores.laps.max: invalid type: string "many", expected i64
        game.toml:17: logins.steam.key: keep the secret out of this file; write either { file = "PATH" } or { env = "NAME" }
        game.toml:2: parts.0: unknown variant `frends`, expected one of `accounts`, `passwords`, `friends`, `guilds`, `parties`, `chat`, `mail`, `economy`, `trades`, `counters`, `quests`, `loot`, `energy`, `segments`, `saves`, `analytics`"#]].assert_eq(&Folder::new().refusal(text).await);
}

#[tokio::test]
async fn conflicting_values_name_their_lines() {
    let text = r#"name = "my game"
starting_goods.coins = 0

[boards."best laps"]

[boards.day.season]
starts = "daily"

[boards.week.season]
starts = "0 4 * * MON"
zone = "Berlin"
brackets = 1

[[boards.week.season.rewards]]
subject = "Thanks"

[[boards.week.season.rewards]]
subject = "You won"
last_rank = 1

[clients.scores.bets]
max = 10

[clients.counters."kit.logins"]
max = 1

[clients.energy.stamina]
min = 5
max = 1

[matches.duel]
players_min = 3
players_max = 2

[logins.open_id.guest]
issuer = "https://id.example"
audiences = "game"
keys_url = "https://id.example/keys"
"#;
    expect![[r#"
        game.toml:1: name: use 1 to 64 ASCII letters, digits, `-` and `_`, as in "my-game"
        game.toml:2: starting_goods.coins: use at least 1, or remove this asset
        game.toml:4: boards.best laps: the board "best laps" needs a name of 1 to 48 ASCII letters, digits, `_`, `-` and `.`
        game.toml:7: boards.day.season.starts: "daily" is not a cron expression: Invalid pattern: Pattern must have between 5 and 7 fields.
        game.toml:11: boards.week.season.zone: "Berlin" is not a time zone; use a name such as "Europe/Berlin" or "UTC"
        game.toml:12: boards.week.season.brackets: use 2 to 1,000 players
        game.toml:19: boards.week.season.rewards.1.last_rank: the last ranks must increase from 1, and only the last reward may have none
        game.toml:32: matches.duel.players_min: 3 exceeds `players_max`, which is 2; raise that too
        game.toml:21: clients.scores.bets: the game has no such board; add [boards.bets], or correct the name
        game.toml:24: clients.counters.kit.logins: only the kit advances the counters that begin with "kit."; use another name
        game.toml:29: clients.energy.stamina.max: it is below `min`; raise it or lower `min`
        game.toml:35: logins.open_id.guest: use a name of 1 to 32 bytes other than guest, refresh, password, register, forgot, reset, apple, google, firebase, steam, wechat"#]].assert_eq(&Folder::new().refusal(text).await);
}

#[tokio::test]
async fn missing_secrets_name_their_lines() {
    let text = r#"name = "game"

[logins.google]
audiences = []

[logins.steam]
app_id = 480
identity = "game"
key.env = "A_VARIABLE_THAT_IS_NOT_SET"

[stores.apple]
bundle_id = "com.example.game"
roots = "design"

[push]
project = "game"
key.file = "design"

[analytics]
url = "http://collector.example"
"#;
    expect![[r#"
        game.toml:4: logins.google.audiences: failed to set up a verifier: it has no audience; list the game's client IDs
        game.toml:9: logins.steam.key: the variable A_VARIABLE_THAT_IS_NOT_SET is not set, or not text; set it
        game.toml:13: stores.apple.roots: design is a directory, not a file
        game.toml:17: push.key: design is a directory, not a file
        game.toml:20: analytics.url: http://collector.example:80/ is not encrypted; use https"#]].assert_eq(&Folder::new().refusal(text).await);
}

#[tokio::test]
async fn google_play_needs_its_notifications() {
    let text = "name = \"game\"\n[stores.google]\npackage = \"com.example.game\"\nkey.file = \"design\"\n";
    let refusal = Folder::new().refusal(text).await;
    assert!(refusal.contains("stores.google.notifications: it is missing"), "{refusal}");
}

#[tokio::test]
async fn unknown_assets_name_their_lines() {
    let text = r#"name = "game"
starting_goods.coinz = 1

[boards.week.season]
starts = "0 4 * * MON"
fee.gemz = 1
rewards = [{ subject = "Thanks", goods = { hatz = 1 } }]
"#;
    let refusal = Folder::new().refusal(text).await;
    for (asset, line) in [("coinz", 2), ("gemz", 6), ("hatz", 7)] {
        assert!(refusal.contains(&format!("{asset:?} of game.toml:{line} is no asset")), "{refusal}");
        assert!(!refusal.contains("module"), "{refusal}");
    }
}

#[tokio::test]
async fn misspelt_abandoned_name_and_long_subject_name_their_lines() {
    let season = format!("starts = '0 4 * * MON'\nrewards = [{{ subject = '{}' }}]", "x".repeat(201));
    let text = format!("name = 'game'\nabandon = ['bords.x']\n[boards.week.season]\n{season}");
    let refusal = Folder::new().refusal(&text).await;
    assert!(refusal.contains("game.toml:2: abandon.0: copy the name"), "{refusal}");
    assert!(refusal.contains("game.toml:5: boards.week.season.rewards.0.subject: enter 1 to"), "{refusal}");
}

#[tokio::test]
async fn client_energy_needs_its_table() -> Result {
    let folder = Folder::new();
    fs::remove_file(folder.path("design/energy.csv"))?;

    let refusal = folder.refusal(&template()).await;
    assert!(refusal.contains(r#"the energy "stamina", which the table `energy` lacks"#), "{refusal}");
    Ok(())
}

#[tokio::test]
async fn missing_name_names_the_file() {
    let refusal = Folder::new().refusal("parts = []").await;
    assert!(refusal.ends_with("game.toml: add the required key `name`"), "{refusal}");
}

#[tokio::test]
async fn file_works_as_windows_saves_it() -> Result {
    let folder = Folder::new();
    let text =
        format!("\u{feff}{}", template().replace('\n', "\r\n").replace("coins = 100", "coins = '1_000'"));
    fs::write(folder.path("game.toml"), text.encode_utf16().flat_map(u16::to_le_bytes).collect::<Vec<_>>())?;

    let cluster = folder.cluster().start().await?;
    assert_eq!(coins(&*cluster.guest().await?).await?, 1_000);
    Ok(())
}
