//! A game whose settings make it a good or a faulty release, for the tests of `linkstead rollout`.

use std::sync::Arc;

use linkstead::client::bots::{Bot, Failure, Scenario};
use linkstead::{Cx, Result, module};

#[derive(Default, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(default)]
struct Release {
    /// The reply to every request.
    name: String,
    /// Whether the handler never returns, although the provider is ready.
    hangs: bool,
}

struct Game(Arc<Release>);

#[module(id = 1, choice = "hash_account")]
impl Game {
    #[handler(id = 1)]
    async fn release(&self, _cx: &Cx, _request: ()) -> Result<String> {
        if self.0.hangs {
            std::future::pending::<()>().await;
        }
        Ok(self.0.name.clone())
    }
}

struct Player;

impl Scenario for Player {
    async fn run(&self, bot: &mut Bot) -> Result<(), Failure> {
        bot.request(Game::RELEASE, ()).await?;
        bot.think().await;
        Ok(())
    }
}

pub async fn run() -> Result<()> {
    linkstead::run(|| {
        let game = linkstead::provider("releases").settings::<Release>("game").bots(|| Player);
        game.module(|setup| Ok(Game(setup.settings()?)))
    })
    .await
}
