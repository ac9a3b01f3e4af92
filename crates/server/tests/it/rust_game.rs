//! A Rust project takes a game over from the ready server.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use linkstead::client::{MemoryStorage, Options};
use linkstead::testing::{self, Cluster};
use linkstead_kit::prelude::*;
use linkstead_server::Game;

use crate::{Folder, coins, submit, top};

#[derive(Open)]
struct Mine {
    kit: Parts,
}

#[module(id = 1)]
impl Mine {
    #[handler]
    async fn dig(&self, tx: &mut Tx, _request: ()) -> Result<()> {
        let player = tx.account().clone();
        self.kit.ledger()?.grant(tx, "mine", &player, Goods::new("coins", 5)).map(drop)
    }
}

impl Hooks for Mine {
    fn action(&self, tx: &mut DbTx, account: &Account, action: Action<'_>) -> Result<()> {
        if action == Action::SignUp {
            self.kit.ledger()?.grant(tx, "welcome", account, Goods::new("coins", 1))?;
        }
        Ok(())
    }
}

#[tokio::test]
async fn data_and_clients_keep_working() -> testing::Result {
    let folder = Folder::new();
    let game = Game::read(folder.path("game.toml"));
    let has_code = Arc::new(AtomicBool::new(false));
    let is_rust = has_code.clone();
    let provider = move || match is_rust.load(Ordering::SeqCst) {
        false => game.provider_with(|kit| kit),
        true => game.provider_with(|kit| kit.hooks(Mine::open)).module(Mine::open),
    };

    let mut cluster = Cluster::builder(provider).set("linkd.auth", "module").start().await?;
    let saved = Options::guest(&cluster.addrs()).without_reconnect().storage(MemoryStorage::default());
    let before = cluster.player_with(saved.clone()).await?;
    submit(&before, "best", 42).await?;

    has_code.store(true, Ordering::SeqCst);
    cluster.stop_provider(0).await?;
    cluster.restart_provider(0).await?;

    let after = cluster.player_with(saved).await?;
    assert_eq!(after.account(), before.account());
    assert_eq!(top(&after, "best").await?, [42]);
    after.request(Mine::DIG, ()).await?;
    assert_eq!(coins(&after).await?, 105);
    assert_eq!(coins(&*cluster.guest().await?).await?, 101);
    Ok(())
}
