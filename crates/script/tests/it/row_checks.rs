//! The `check` of a data table.

use std::fs;

use linkstead::testing::{Result, simulated};

use crate::{CURRENT, Game};

const CHECK: &str = r#"{ key: "id", check(row, check) {
  check.require(row.coins <= prices.get(check, "sword").coins, "coins", "it costs more than a sword");
  check.warnUnless(row.coins > 0n, "coins", "it is free");
  if (row.id === "curse") null.coins;
} }"#;

#[simulated]
async fn wrong_row_is_refused_with_its_place() -> Result {
    let game = Game::with_code(&Game::eval_code(CURRENT).replacen(r#"{ key: "id" }"#, CHECK, 1));
    let file = game.design.path().join("price.csv");

    fs::write(&file, "id,coins\nsword,10\nstick,0\n")?;
    game.cluster().start().await?;

    fs::write(&file, "id,coins\nsword,10\nstick,0\naxe,11\ncurse,1\n")?;
    let refusal = game.cluster().start().await.err().unwrap().to_string();
    assert!(refusal.contains("2 errors"), "{refusal}");
    assert!(refusal.contains("price.csv, row 4, column B (coins): it costs more than a sword"), "{refusal}");
    assert!(refusal.contains("row 5: the table's `check` has failed: TypeError"), "{refusal}");
    Ok(())
}
