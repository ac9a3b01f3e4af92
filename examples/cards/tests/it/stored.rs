//! Opens data in format 1 of the kit's tables. Never regenerate `kit-v1.tar.gz`. It has a store export of four guests,
//! one guest's saved login, and that guest's data as the kit exported it then. `kit-dependents-v1.tar.gz` is the same
//! game after its switch to dependent records and further play. `kit-progression-v1.tar.gz` is another game, with
//! quests, loot, energy, an experiment, a cloud save, a push token and analytics.

use std::path::Path;
use std::process::Command;

use linkstead::authentication::Credential;
use linkstead::client::{Client, FileStorage, Options};
use linkstead::serde_json::{self, Value};
use linkstead::testing::{Cluster, Result};
use linkstead_kit::economy::ShopRequests;
use linkstead_kit::messages::{DisplayName, Empty};
use linkstead_kit::privacy::PrivacyRequests;
use linkstead_kit::profiles::ProfileRequests;
use linkstead_kit::quests::QuestRequests;
use servers::Process;
use tempfile::TempDir;

#[tokio::test]
async fn data_of_format_1_opens_whole_with_faketime() -> Result {
    opens_whole("kit-v1").await
}

#[tokio::test]
async fn dependent_records_of_format_1_open_whole_with_faketime() -> Result {
    opens_whole("kit-dependents-v1").await
}

#[tokio::test]
async fn progression_of_format_1_opens_whole_with_faketime() -> Result {
    opens_whole("kit-progression-v1").await
}

/// The guest has checked in on the day before. A provider of the earlier release finds a tally only by this hash of
/// `0 4 * * *` in Europe/Berlin, so it must also be the one that is written.
#[tokio::test]
async fn stored_streak_continues_under_its_key_with_faketime() -> Result {
    let dir = unpack("kit-progression-v1")?;
    let (_game, addr) = start_with_streak(dir.path(), "0 4 * * *")?;
    let player = saved_guest(dir.path(), &addr).await?;

    let export: Value =
        serde_json::from_str(&player.request(PrivacyRequests::EXPORT_DATA, Empty::default()).await?.json)?;
    let [tally] = &export["counters"]["counters"][0]["tallies"].as_array().unwrap()[..] else {
        panic!("{export}")
    };
    assert_eq!(tally["schedule"], 15_476_457_888_865_403_368_u64);
    assert_eq!(tally["streak"], 2);
    Ok(())
}

/// The guest does not play between the upgrade and the new spelling.
#[tokio::test]
async fn stored_streak_survives_another_spelling_with_faketime() -> Result {
    let dir = unpack("kit-progression-v1")?;
    let (mut upgraded, _) = start_with_streak(dir.path(), "0 4 * * *")?;
    upgraded.signal("TERM");
    upgraded.end();

    let (_game, addr) = start_with_streak(dir.path(), "00 04 * * *")?;
    let page = saved_guest(dir.path(), &addr).await?.request(QuestRequests::LIST, Default::default()).await?;
    assert_eq!(page.quests[0].progress, 2);
    Ok(())
}

/// That release had no files for the kit's tables. Never edit the directory.
#[test]
fn tables_of_release_0_1_2_pass_the_check() -> Result {
    let design = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/design-0.1.2");
    let output = Command::new(env!("CARGO_BIN_EXE_cards")).args(["data", "check", design]).output()?;
    assert!(output.status.success(), "{output:?}");
    assert!(String::from_utf8(output.stdout)?.contains("rows: cards 8, shop 3\nwithout a file: "));
    Ok(())
}

#[linkstead::testing::simulated]
async fn game_starts_on_the_tables_of_release_0_1_2() -> Result {
    let design = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/design-0.1.2");
    let cluster = Cluster::builder(cards::provider).set("game.data.path", design).start().await?;
    let ann = cluster.player("ann").await?;
    assert_eq!(ann.request(ShopRequests::OFFERS, Default::default()).await?.offers.len(), 3);
    assert_eq!(ann.request(QuestRequests::LIST, Default::default()).await?.quests, []);
    Ok(())
}

fn unpack(name: &str) -> Result<TempDir> {
    let dir = tempfile::tempdir()?;
    let fixture = format!("{}/tests/{name}.tar.gz", env!("CARGO_MANIFEST_DIR"));
    assert!(Command::new("tar").args(["xzf", &fixture]).current_dir(&dir).status()?.success());
    let data = dir.path().join("data");
    store::dump::import(&dir.path().join("records.export"), &data, store::Kind::Redb, &Default::default())?;
    Ok(dir)
}

/// Returns the game and its address. The clock is set, because tokens, letters, lines and trades expire.
fn start(dir: &Path, time: &str, options: &[&str]) -> (Process, String) {
    let mut command = Command::new(env!("CARGO_BIN_EXE_cards"));
    servers::fake_wall_clock(command.env("TZ", "UTC"), time);
    command
        .args(options)
        .args(["dev", "--base-port", "0", "--web", "off", "--data-dir", "data"])
        .current_dir(dir);

    let mut game = Process::spawn(command);
    let banner = game.wait_for("clients connect to ");
    (game, banner.rsplit(' ').next().unwrap_or_default().to_owned())
}

/// Starts on the day after the fixture's, with one quest.
fn start_with_streak(dir: &Path, step: &str) -> Result<(Process, String)> {
    let design = concat!(env!("CARGO_MANIFEST_DIR"), "/design");
    assert!(Command::new("cp").args(["-r", design, "."]).current_dir(dir).status()?.success());
    let quests =
        format!("id,counter,goal,step,streak,zone\nvisitor,kit.check_ins,3,{step},yes,Europe/Berlin");
    std::fs::write(dir.join("design/quests.csv"), quests)?;
    Ok(start(dir, "@2026-12-30 04:47:58", &["--set", "game.data.path=design"]))
}

async fn saved_guest(dir: &Path, addr: &str) -> Result<Client> {
    Ok(Client::connect(
        Options::guest(addr).without_reconnect().storage(FileStorage::new(dir.join("login.txt"))),
    )
    .await?)
}

async fn opens_whole(name: &str) -> Result {
    let dir = unpack(name)?;
    let (_game, addr) = start(dir.path(), "@2026-12-29 04:47:58", &[]);

    let player = saved_guest(dir.path(), &addr).await?;
    let now = player.request(PrivacyRequests::EXPORT_DATA, Empty::default()).await?.json;
    let then = std::fs::read(dir.path().join("export.json"))?;
    assert_includes(&serde_json::from_str(&now)?, &serde_json::from_slice(&then)?);
    let found = player.request(ProfileRequests::FIND, DisplayName::default().with_name("GROSSE FÉE")).await?;
    assert_eq!(found.account, player.account());
    let password =
        Credential::new("password").with_name("player@example.com").with_secret("a fixture's password");
    assert_eq!(
        Client::connect(Options::credential(&addr, password).without_reconnect()).await?.account(),
        player.account()
    );
    Ok(())
}

/// A later export may have further fields.
fn assert_includes(now: &Value, then: &Value) {
    match then {
        Value::Object(fields) => fields.iter().for_each(|(name, value)| assert_includes(&now[name], value)),
        Value::Array(values) => {
            values.iter().enumerate().for_each(|(at, value)| assert_includes(&now[at], value))
        }
        _ => assert_eq!(now, then),
    }
}
