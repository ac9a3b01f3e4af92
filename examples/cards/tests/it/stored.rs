//! Opens data in format 1 of the kit's tables. Never regenerate `kit-v1.tar.gz`. It has a store export of four guests,
//! one guest's saved login, and that guest's data as the kit exported it then. `kit-dependents-v1.tar.gz` is the same
//! game after its switch to dependent records and further play. `kit-progression-v1.tar.gz` is another game, with
//! quests, loot, energy, an experiment, a cloud save, a push token and analytics.

use std::process::Command;

use linkstead::authentication::Credential;
use linkstead::client::{Client, FileStorage, Options};
use linkstead::serde_json::{self, Value};
use linkstead::testing::Result;
use linkstead_kit::messages::{DisplayName, Empty};
use linkstead_kit::privacy::PrivacyRequests;
use linkstead_kit::profiles::ProfileRequests;
use servers::Process;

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

async fn opens_whole(name: &str) -> Result {
    let dir = tempfile::tempdir()?;
    let fixture = format!("{}/tests/{name}.tar.gz", env!("CARGO_MANIFEST_DIR"));
    assert!(Command::new("tar").args(["xzf", &fixture]).current_dir(&dir).status()?.success());
    let data = dir.path().join("data");
    store::dump::import(&dir.path().join("records.export"), &data, store::Kind::Redb, &Default::default())?;
    let mut command = Command::new(env!("CARGO_BIN_EXE_cards"));
    // Tokens, letters, lines and trades expire.
    servers::fake_wall_clock(command.env("TZ", "UTC"), "@2026-12-29 04:47:58");
    command.args(["dev", "--base-port", "0", "--web", "off", "--data-dir", "data"]).current_dir(&dir);
    let mut game = Process::spawn(command);
    let banner = game.wait_for("clients connect to ");
    let addr = banner.rsplit(' ').next().unwrap_or_default();

    let player =
        Client::connect(Options::guest(addr).storage(FileStorage::new(dir.path().join("login.txt")))).await?;
    let now = player.request(PrivacyRequests::EXPORT_DATA, Empty::default()).await?.json;
    let then = std::fs::read(dir.path().join("export.json"))?;
    assert_includes(&serde_json::from_str(&now)?, &serde_json::from_slice(&then)?);
    let found = player.request(ProfileRequests::FIND, DisplayName::default().with_name("GROSSE FÉE")).await?;
    assert_eq!(found.account, player.account());
    let password =
        Credential::new("password").with_name("player@example.com").with_secret("a fixture's password");
    assert_eq!(Client::connect(Options::credential(addr, password)).await?.account(), player.account());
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
