//! A game's own settings reach its modules from every source.

use std::sync::Arc;

use linkstead::settings::{Secret, Time};
use linkstead::testing::{self, Cluster, ClusterBuilder, simulated};
use linkstead::{Builder, Cx, Result, module};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};

#[derive(Debug, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
struct Rules {
    coins: u32,
    round: Time,
    title: String,
    key: Secret,
}

impl Default for Rules {
    fn default() -> Self {
        Self { coins: 100, round: Time::secs(60), title: "plain".to_owned(), key: Secret::default() }
    }
}

/// Has no defaults.
#[derive(Debug, Serialize, Deserialize, JsonSchema)]
struct Shop {
    tax: f64,
}

struct Reader(Arc<Rules>, Arc<Shop>);

#[module(id = 1)]
impl Reader {
    #[handler]
    async fn read(&self, _cx: &Cx, _request: ()) -> Result<String> {
        let Rules { coins, round, title, key } = &*self.0;
        Ok(format!("{coins} {:?} {title} {} {}", round.0, key.expose(), self.1.tax))
    }
}

fn modules() -> Builder {
    linkstead::provider("reader").module(|setup| Ok(Reader(setup.settings()?, setup.settings()?)))
}

fn provider() -> Builder {
    modules().settings::<Shop>("game.shop").settings::<Rules>("game")
}

async fn refusal(builder: ClusterBuilder) -> String {
    builder.start().await.err().unwrap().to_string()
}

#[simulated]
async fn file_profile_and_flag_apply_in_order() -> testing::Result {
    let dir = tempfile::tempdir()?;
    let file = dir.path().join("linkstead.toml");
    let text =
        "[game]\ncoins = 1\nround = \"5m\"\nkey = \"k\"\nshop.tax = 0.5\n[profile.event.game]\ncoins = 2\n";
    std::fs::write(&file, text)?;
    let builder = Cluster::builder(provider).config(&file).profile("event").set("game.title", 7);
    let mut cluster = builder.start().await?;
    // A restarted provider has the same settings.
    cluster.restart_provider(0).await?;
    assert_eq!(cluster.player("ann").await?.request(Reader::READ, ()).await?, "2 300s 7 k 0.5");
    Ok(())
}

#[simulated]
async fn cluster_never_takes_the_production_profile() -> testing::Result {
    let dir = tempfile::tempdir()?;
    let file = dir.path().join("linkstead.toml");
    let text =
        "game.shop.tax = 0.5\n[profile.development.game]\nkey = 'k'\n[profile.production.game]\ncoins = 2\n";
    std::fs::write(&file, text)?;

    let error = refusal(Cluster::builder(provider).config(&file).profile("production")).await;
    assert!(error.contains("refused the profile"), "{error}");

    let cluster = Cluster::builder(provider).config(&file).start().await?;
    assert_eq!(cluster.player("ann").await?.request(Reader::READ, ()).await?, "100 60s plain k 0.5");
    Ok(())
}

#[simulated]
async fn bad_settings_name_the_key_and_the_source() {
    let with = |key, value| Cluster::builder(provider).set("game.shop.tax", 0).set(key, value);
    let error = refusal(with("game.coin", "1")).await;
    assert!(error.contains("game.coin: unknown key; did you mean game.coins?"), "{error}");
    let error = refusal(with("game.coins", "many")).await;
    assert!(error.starts_with("--set game.coins=many: game.coins: "), "{error}");
    let error = refusal(with("game.shop.taxes", "1")).await;
    assert!(error.contains("game.shop.taxes: unknown key"), "{error}");
    // The key of the outer section is not the inner one's.
    let error = refusal(Cluster::builder(provider).set("game.coins", 1)).await;
    assert!(error.contains("game.shop: missing field `tax`"), "{error}");
}

#[simulated]
async fn wrong_declarations_give_the_remedy() {
    let error = refusal(Cluster::builder(modules)).await;
    assert!(error.contains("add `.settings::<it::clusters::settings::Rules>(\"game\")`"), "{error}");
    let error = refusal(Cluster::builder(|| modules().settings::<Rules>("linkd"))).await;
    assert!(error.starts_with("linkd: name the section `game` or"), "{error}");
    let error = refusal(Cluster::builder(|| provider().settings::<Rules>("game.again"))).await;
    assert!(error.contains("declared twice"), "{error}");
}
