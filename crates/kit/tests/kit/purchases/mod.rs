//! Store purchases on two providers. The stores are a private certificate chain and a mock on loopback.

mod app_store;
pub mod google_play;
mod restores;

use linkstead::client::Error;
use linkstead::crates::net::{Network, Tcp};
use linkstead::crates::node::fetch::Url;
use linkstead::identifiers::AppVersion;
use linkstead::prelude::*;
use linkstead::routes::http::Request;
use linkstead::testing::{self, Cluster, PATIENCE, Player};
use linkstead_kit::economy::Product;
use linkstead_kit::messages::*;
use linkstead_kit::purchases::{ConsumptionRequest, PurchaseRequests, Store};
use linkstead_kit::{Action, Hooks, Kit};
use serde_json::{Value, json};

use crate::economy::{catalog, gems};
use crate::world::Purse;

const APP: &str = "com.example.game";

/// Appends the spent part of each refund, each restore and each consumption request to the player's note.
struct RefundLog(Table<String, Purse>);

impl Hooks for RefundLog {
    fn action(&self, tx: &mut DbTx, account: &Account, action: Action<'_>) -> Result<()> {
        if let Action::Refund { purchase } = action {
            let spent: u64 = purchase.goods.iter().map(|it| it.refunded - it.taken_back).sum();
            self.0.get_or_default(tx, &account.to_string())?.note += &format!("{spent};");
        }
        if let Action::RestorePurchase { other, .. } = action {
            let other = other.map_or("erased", Account::as_str);
            self.0.get_or_default(tx, &account.to_string())?.note += &format!("from {other};");
        }
        Ok(())
    }

    fn admits_sandbox(&self, _: &mut DbTx, account: &Account, version: AppVersion) -> Result<bool> {
        Ok(account.as_str() == "beta" && version.main() == 1)
    }

    fn consumption_requested(
        &self,
        tx: &mut DbTx,
        request: &ConsumptionRequest,
        purchase: Option<&Purchase>,
    ) -> Result<()> {
        let ConsumptionRequest { store, id, store_transaction, reason, .. } = request;
        let account = purchase.map_or("unknown", |purchase| &purchase.account).to_owned();
        self.0.get_or_default(tx, &account)?.note += &format!("{store} {id} {store_transaction} {reason};");
        Ok(())
    }
}

async fn start<S: Store>(
    store: impl Fn() -> Result<S> + Clone + Send + Sync + 'static,
    settings: &[(&str, &str)],
) -> testing::Result<Cluster> {
    let game = move || {
        let store = store.clone();
        let kit = Kit::new().purchases("test", move |_| store()).economy(|_| {
            let sword = Product::non_consumable([Goods::new("sword", 1)]);
            let bundle = Product::non_consumable([gems(30), Goods::new("sword", 2).with_data("gold")]);
            Ok(catalog()
                .tradable("gems")
                .tradable("sword")
                .product("bundle", bundle)
                .product("gems", Product::consumable([gems(100)]))
                .product("sword", sword))
        });
        linkstead::provider("game").with(kit.hooks(|setup| setup.table().map(RefundLog)))
    };
    let builder = Cluster::builder(game).providers(2);
    settings
        .iter()
        .fold(builder, |builder, (key, value)| builder.set(&format!("game.kit.{key}"), value))
        .start()
        .await
}

async fn redeem(player: &Player, product: &str, proof: &str) -> Result<Redeemed, Error> {
    let receipt = Receipt::default().with_store("test").with_product(product).with_proof(proof);
    player.request(PurchaseRequests::REDEEM, receipt).await
}

/// Returns the HTTP status.
async fn notify(cluster: &Cluster, token: &str, body: &Value) -> u16 {
    let url = Url::new(&format!("http://{}", cluster.http_addr(0).unwrap()), None).unwrap();
    let request = Request::post("/purchases/test").header("authorization", format!("Bearer {token}"));
    url.send(&Network::tcp(), request.body(body.to_string()).unwrap(), PATIENCE).await.unwrap().0.as_u16()
}

/// Returns the number of notifications with this outcome. Other tests of the process may add to it.
fn notifications(outcome: &str) -> u64 {
    let page = linkstead::crates::node::telemetry::metrics().unwrap().render();
    let series = format!("linkstead_purchase_notifications_total{{store=\"test\",outcome=\"{outcome}\"}} ");
    page.lines().find_map(|line| line.strip_prefix(&series)).map_or(0, |count| count.parse().unwrap())
}

async fn refund_log(cluster: &Cluster, player: &Player) -> testing::Result<String> {
    Ok(cluster.record::<Purse>(player.account()).await?.unwrap_or_default().note)
}

async fn assert_balanced(cluster: &Cluster) -> testing::Result {
    assert_eq!(cluster.call_function("economy.audit", json!({}))?.await?["mismatches"], json!([]));
    Ok(())
}

fn changed(mut object: Value, changes: &Value) -> Value {
    object.as_object_mut().unwrap().extend(changes.as_object().unwrap().clone());
    object
}
