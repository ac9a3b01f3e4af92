//! Data tables and live settings on two providers, changed with the game's own command line or its functions.

#![cfg(test)]

mod matches;
mod publishing;
mod settings;
mod stored;
mod zones;

use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use linkstead::data::Row;
use linkstead::testing::{Cluster, Player, Result};
use tempfile::TempDir;
use tests::sword_shop as game;

/// The table that a later build adds.
#[derive(Row)]
#[row(table = "levels")]
struct Level {
    #[row(key)]
    number: u32,
}

struct World {
    cluster: Cluster,
    dir: TempDir,
    /// Whether providers start with the later build.
    is_upgraded: Arc<AtomicBool>,
}

/// The game as a program.
fn program() -> PathBuf {
    servers::ours::test_game("game_tables").unwrap()
}

fn save(dir: &Path, price: impl std::fmt::Display) {
    std::fs::create_dir_all(dir.join("design")).unwrap();
    std::fs::write(dir.join("design/items.csv"), format!("id,price\nsword,{price}\n")).unwrap();
}

impl World {
    /// The sword costs 10.
    async fn start(settings: &[(&str, &str)]) -> Result<Self> {
        let dir = tempfile::tempdir()?;
        save(dir.path(), 10);
        let is_upgraded = Arc::new(AtomicBool::new(false));
        let has_levels = is_upgraded.clone();
        let builder = Cluster::builder(move || match has_levels.load(Ordering::SeqCst) {
            true => game::provider(game::schema().table::<Level>()),
            false => game::provider(game::schema()),
        });
        let builder = builder.providers(2).set("game.data.path", dir.path().join("design").display());
        let cluster =
            settings.iter().fold(builder, |builder, (key, value)| builder.set(key, value)).start().await?;
        Ok(Self { cluster, dir, is_upgraded })
    }

    /// Runs `data` with these words, and returns its output or its error.
    async fn data(&self, words: &str) -> Result<String, String> {
        let mut command = Command::new(program());
        command.current_dir(&self.dir).env("USER", "operator").arg("data").args(words.split(' '));
        if !words.starts_with("build") {
            command.args(["--ops", &self.cluster.ops_addr().unwrap().to_string()]);
        }
        let output = tokio::task::spawn_blocking(move || command.output().unwrap()).await.unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap().trim().to_owned();
        if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
    }

    async fn publish(&self, price: impl std::fmt::Display) -> Result<String, String> {
        save(self.dir.path(), price);
        self.data("publish").await
    }

    async fn player_at(&self, provider: usize) -> Result<Player> {
        loop {
            let player = self.cluster.player(&format!("player-{}", node::clock::unix_micros())).await?;
            player.request(game::Shop::SALE, ()).await?;
            if self.cluster.provider_of(&player) == Some(provider) {
                return Ok(player);
            }
        }
    }

    /// Returns the price, on which both providers must agree.
    async fn price(&self) -> Result<u64> {
        let first = self.player_at(0).await?.request(game::Shop::PRICE_TWICE, ()).await?;
        assert_eq!(self.player_at(1).await?.request(game::Shop::PRICE_TWICE, ()).await?, first);
        Ok(first)
    }
}
