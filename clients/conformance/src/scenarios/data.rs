//! The rows of a data bundle.

use anyhow::{Result, ensure};
use linkstead::data::GameData;

use crate::items::Item;
use crate::setup::{Login, Setup};
use crate::{Sdk, game};

/// The rows fill several pages, their keys need 64 bits, and some lists are empty.
pub async fn pages(sdk: &Sdk) -> Result<()> {
    let item = |at: u8| Item {
        id: u64::MAX - u64::from(at),
        name: format!("{at}-{}", "剑é".repeat(100)),
        levels: (0..i32::from(at % 3)).map(|level| level - 1).collect(),
    };
    let items: Vec<_> = (0..200).rev().map(item).collect();
    let line = |Item { id, name, levels }: &Item| {
        let levels: Vec<_> = levels.iter().map(ToString::to_string).collect();
        format!("{id},{name},{}\n", levels.join("|"))
    };
    let design = tempfile::tempdir()?;
    let lines: String = items.iter().map(line).collect();
    std::fs::write(design.path().join("items.csv"), format!("id,name,levels\n{lines}"))?;

    let config = format!("game.data.path = '{}'", design.path().display());
    let mut setup = Setup::start_game(sdk, &config, game::with_data).await?;
    setup.connect(Login::PLAIN)?;
    setup.driver.event("connected").await?;
    let id = setup.driver.begin("rows", "")?;
    let words = setup.driver.reply(&id).await?;
    let expected: Vec<_> = items.iter().map(Item::word).collect();
    ensure!(words == expected.join(" "), "expected the rows of the table, got `{words:.200}`");
    let fetches = setup.proxy.count_from_client(GameData::FETCH.type_id);
    ensure!(fetches > 1, "the rows took only {fetches} page");
    setup.finish().await
}
