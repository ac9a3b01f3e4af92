//! Opens the records of format 1. Never regenerate `format-1.export`; `format-1.txt` is its `data list`.

use std::process::Command;

use linkstead::client::{Client, Options};
use linkstead::testing::Result;
use servers::Process;

use super::game::Shop;
use super::{program, save};

#[tokio::test]
async fn records_of_format_1_open_whole() -> Result {
    let dir = tempfile::tempdir()?;
    let export = "tests/it/data/format-1.export".as_ref();
    store::dump::import(export, &dir.path().join("data"), store::Kind::Redb, &Default::default())?;
    save(dir.path(), 20);
    let mut command = Command::new(program());
    command.current_dir(&dir).args("dev --base-port 0 --web off --controls 0".split(' '));
    let mut dev = Process::spawn(command);
    let [addr, ops] = ["clients connect to ", "status --ops "]
        .map(|text| dev.wait_for(text).rsplit(' ').next().unwrap().to_owned());
    let data = |action| Command::new(program()).args(["data", action, "--ops", &ops]).output();
    assert_eq!(String::from_utf8(data("list")?.stdout)?, include_str!("format-1.txt"));
    let harm = String::from_utf8(data("rollback")?.stderr)?;
    assert!(harm.contains("the scheduled publication 1 fails"), "{harm}");
    let name = servers::harm_names(&harm)[0];
    assert!(
        Command::new(program())
            .args(["data", "rollback", "--accept", name, "--ops", &ops])
            .status()?
            .success()
    );
    let player = Client::connect(Options::new(&addr, "ann").without_reconnect()).await?;
    assert_eq!(player.request(Shop::PRICE, ()).await?, 10);
    assert_eq!(player.request(Shop::SALE, ()).await?, " 30");
    Ok(())
}
