//! Tests of `game.toml`, on the folder that `linkstead new --language none` writes.

#![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

mod email;
mod mistakes;
mod outage;
mod play;
mod processes;
mod project_settings;
mod releases;
mod rust_game;
mod services;
mod stored;

use std::fs;
use std::path::{Path, PathBuf};

use linkstead::client::{Client, Error};
use linkstead::testing::{Cluster, ClusterBuilder};
use linkstead_kit::economy::WalletRequests;
use linkstead_kit::leaderboards::BoardRequests;
use linkstead_kit::messages::{Paging, ReadBoard, SubmitScore};
use linkstead_kit::unverified::UnverifiedRequests;
use tempfile::TempDir;

const TEMPLATE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../cli/template-none");

/// A copy of the template's file and tables.
struct Folder(TempDir);

impl Folder {
    fn new() -> Self {
        let folder = Self(TempDir::new().unwrap());
        fs::create_dir(folder.path("design")).unwrap();
        for table in fs::read_dir(Path::new(TEMPLATE).join("design")).unwrap().flatten() {
            fs::copy(table.path(), folder.path("design").join(table.file_name())).unwrap();
        }
        folder.write(&template());
        folder
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    /// Replaces `game.toml`.
    fn write(&self, text: &str) {
        fs::write(self.path("game.toml"), text).unwrap();
    }

    fn cluster(&self) -> ClusterBuilder {
        let file = self.path("game.toml");
        Cluster::builder(move || linkstead_server::provider(&file)).set("linkd.auth", "module")
    }

    /// Returns why a cluster does not start with this file, without the folder's path.
    async fn refusal(&self, text: &str) -> String {
        self.write(text);
        let Err(error) = self.cluster().start().await else { panic!("this file was accepted:\n{text}") };
        error.to_string().replace(&self.path("").display().to_string(), "")
    }
}

fn template() -> String {
    fs::read_to_string(Path::new(TEMPLATE).join("game.toml")).unwrap()
}

async fn coins(client: &Client) -> Result<u64, Error> {
    let goods = client.request(WalletRequests::BALANCES, Paging::default()).await?.goods;
    Ok(goods.iter().find(|it| it.asset == "coins").map_or(0, |it| it.amount))
}

async fn submit(client: &Client, board: &str, score: i64) -> Result<(), Error> {
    let request = SubmitScore::default().with_board(board).with_score(score);
    client.request_once(UnverifiedRequests::SUBMIT_SCORE, request).await.map(drop)
}

async fn top(client: &Client, board: &str) -> Result<Vec<i64>, Error> {
    let standings = client.request(BoardRequests::TOP, ReadBoard::default().with_board(board)).await?;
    Ok(standings.entries.iter().map(|entry| entry.points).collect())
}
