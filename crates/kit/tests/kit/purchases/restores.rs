//! Non-consumables that move between accounts.

use linkstead::testing::{Result, eventually, simulated};
use linkstead_kit::KitError;
use linkstead_kit::economy::{TradeRequests, WalletRequests};
use linkstead_kit::purchases::{Payment, PurchaseError, Status, account_token};
use tokio::task::JoinSet;

use super::*;
use crate::economy::{buy_sword, put, wallet};
use crate::world::{DAY, empty, id, refused};

const ALLOWED: (&str, &str) = ("purchases.restore", "true");

/// A proof is the transaction ID, and optionally `@` and the buyer's account ID.
struct Till;

impl Store for Till {
    async fn verify(&self, receipt: &Receipt) -> linkstead::Result<Payment> {
        let (transaction, buyer) = receipt.proof.split_once('@').unwrap_or((&receipt.proof, ""));
        let mut payment = Payment::new(Status::new(transaction), &receipt.product);
        payment.account_token = Account::new(buyer).map(|buyer| account_token(&buyer)).unwrap_or_default();
        Ok(payment)
    }
}

/// Starts a game in which ann has bought the bundle, as transaction 1.
async fn open(settings: &[(&str, &str)]) -> Result<(Cluster, [Player; 2])> {
    let cluster = start(|| Ok(Till), settings).await?;
    let players = [cluster.player("ann").await?, cluster.player("bob").await?];
    redeem(&players[0], "bundle", "1@ann").await?;
    Ok((cluster, players))
}

async fn restore(player: &Player, product: &str, proof: &str) -> Result<Redeemed, Error> {
    let receipt = Receipt::default().with_store("test").with_product(product).with_proof(proof);
    player.request(PurchaseRequests::REDEEM, receipt.with_restore(true)).await
}

async fn listed(player: &Player) -> Result<usize> {
    Ok(player.request(PurchaseRequests::LIST, empty()).await?.purchases.len())
}

async fn operate(cluster: &Cluster, function: &str, more: &Value) -> Result<Value> {
    let arguments = changed(json!({ "store": "test", "transaction": "1" }), more);
    Ok(cluster.call_function(&format!("economy.purchase.{function}"), arguments)?.await?)
}

async fn erase(cluster: &Cluster, account: &str) -> Result {
    cluster.call_function("support.erasure.now", json!({ "account": account }))?.await?;
    let show = || cluster.call_function("support.player.show", json!({ "account": account }));
    eventually("the erasure ends", async || Ok(show()?.await?.is_null())).await
}

async fn ban(cluster: &Cluster, account: &str) -> Result {
    let arguments = json!({ "account": account, "reason": "cheats", "seconds": DAY.as_secs() });
    Ok(cluster.call_function("player.ban", arguments)?.await.map(drop)?)
}

#[simulated]
async fn only_support_restores_by_default() -> Result {
    let (cluster, [ann, bob]) = open(&[]).await?;
    refused(restore(&bob, "bundle", "1@ann").await, PurchaseError::OtherAccount);
    assert_eq!(operate(&cluster, "restore", &json!({ "account": "bob" })).await?["account"], "bob");
    assert_eq!([wallet(&ann).await?, wallet(&bob).await?], ["", "30 gems, 2 sword"]);

    redeem(&ann, "gems", "2").await?;
    let error =
        operate(&cluster, "restore", &json!({ "account": "bob", "transaction": "2" })).await.unwrap_err();
    assert!(error.to_string().contains("NOT_RESTORABLE"), "{error}");
    Ok(())
}

/// Ann has spent 10 gems, and has 15 in an open trade. Gems that bob has bought stay his.
#[simulated]
async fn restore_moves_only_the_remaining_goods() -> Result {
    let (cluster, [ann, bob]) = open(&[ALLOWED]).await?;
    buy_sword(&ann).await?;
    put(&ann, &ann.request(TradeRequests::BEGIN, id(&bob)).await?, gems(15)).await?;
    redeem(&bob, "gems", "2").await?;
    refused(redeem(&bob, "bundle", "1@ann").await, PurchaseError::OtherAccount);
    refused(restore(&ann, "gems", "2").await, PurchaseError::OtherAccount);

    assert!(restore(&bob, "bundle", "1@ann").await?.is_restored);
    assert!(restore(&bob, "bundle", "1@ann").await?.is_repeated);
    assert_eq!([wallet(&ann).await?, wallet(&bob).await?], ["1 sword", "120 gems, 2 sword"]);
    assert_eq!([listed(&ann).await?, listed(&bob).await?], [0, 2]);

    restore(&ann, "bundle", "1@ann").await?;
    assert_eq!([wallet(&ann).await?, wallet(&bob).await?], ["20 gems, 3 sword", "100 gems"]);
    assert_eq!([listed(&ann).await?, listed(&bob).await?], [1, 1]);
    erase(&cluster, "bob").await?;
    assert_eq!(operate(&cluster, "find", &json!({})).await?["account"], "ann");
    assert_balanced(&cluster).await
}

#[simulated]
async fn refund_follows_the_restored_purchase() -> Result {
    let (cluster, [ann, bob]) = open(&[ALLOWED]).await?;
    buy_sword(&ann).await?;
    redeem(&bob, "gems", "2").await?;
    restore(&bob, "bundle", "1").await?;
    operate(&cluster, "revoke", &json!({})).await?;
    assert_eq!([wallet(&bob).await?, refund_log(&cluster, &bob).await?], ["100 gems", "from ann;10;"]);
    refused(restore(&ann, "bundle", "1").await, PurchaseError::Refunded);
    Ok(())
}

/// Ann's 50 remaining gems must not count for both bundles.
#[simulated]
async fn erased_purchase_returns_without_spent_goods() -> Result {
    let (cluster, [ann, bob]) = open(&[ALLOWED]).await?;
    redeem(&ann, "bundle", "2").await?;
    buy_sword(&ann).await?;
    erase(&cluster, "ann").await?;
    assert_eq!(operate(&cluster, "find", &json!({})).await?["goods"], json!([]));

    restore(&bob, "bundle", "1@ann").await?;
    operate(&cluster, "restore", &json!({ "account": "bob", "transaction": "2" })).await?;
    assert_eq!(wallet(&bob).await?, "50 gems, 4 sword");
    assert_eq!(bob.request(WalletRequests::ITEMS, empty()).await?.goods[0].data, "gold");
    assert_eq!(refund_log(&cluster, &bob).await?, "from erased;from erased;");

    erase(&cluster, "bob").await?;
    let cid = cluster.player("cid").await?;
    for proof in ["1", "2"] {
        restore(&cid, "bundle", proof).await?;
    }
    assert_eq!(wallet(&cid).await?, "50 gems, 4 sword");
    assert_balanced(&cluster).await
}

#[simulated]
async fn receipt_of_a_lost_account_is_restored() -> Result {
    let (_cluster, [_, bob]) = open(&[ALLOWED]).await?;
    refused(redeem(&bob, "sword", "2@ann").await, PurchaseError::OtherAccount);
    restore(&bob, "sword", "2@ann").await?;
    assert_eq!(wallet(&bob).await?, "1 sword");
    Ok(())
}

#[simulated]
async fn ban_holds_a_purchase_even_after_an_erasure() -> Result {
    let (cluster, [ann, bob]) = open(&[ALLOWED]).await?;
    ann.request(PurchaseRequests::ACCOUNT_TOKEN, empty()).await?;
    ban(&cluster, "ann").await?;
    refused(restore(&bob, "bundle", "1").await, KitError::PlayerBanned);
    refused(restore(&bob, "sword", "2@ann").await, KitError::PlayerBanned);
    let error = operate(&cluster, "restore", &json!({ "account": "bob" })).await.unwrap_err();
    assert!(error.to_string().contains("PLAYER_BANNED"), "{error}");

    erase(&cluster, "ann").await?;
    refused(restore(&bob, "bundle", "1").await, KitError::PlayerBanned);
    cluster.advance(2 * DAY).await?;
    assert!(restore(&bob, "bundle", "1").await?.is_restored);
    Ok(())
}

#[simulated]
async fn lifted_ban_frees_an_erased_purchase() -> Result {
    let (cluster, [_ann, bob]) = open(&[ALLOWED]).await?;
    ban(&cluster, "ann").await?;
    erase(&cluster, "ann").await?;
    crate::world::unban(&cluster, "ann").await?;
    assert!(restore(&bob, "bundle", "1").await?.is_restored);
    Ok(())
}

#[tokio::test]
async fn concurrent_restores_leave_one_holder() -> Result {
    let (cluster, [ann, _]) = open(&[ALLOWED, ("purchases.restores_per_day", "3")]).await?;
    let mut tasks = JoinSet::new();
    for number in 0..5 {
        let player = cluster.player(&format!("player-{number}")).await?;
        tasks.spawn(async move { (restore(&player, "bundle", "1").await, player) });
    }

    let mut wallets = String::new();
    let results = tasks.join_all().await;
    assert_eq!(results.iter().filter(|(result, _)| result.is_ok()).count(), 3);
    for (result, player) in results {
        wallets += &wallet(&player).await?;
        if result.is_err() {
            refused(result, PurchaseError::TooManyRestores);
        }
    }
    assert_eq!(wallets + &wallet(&ann).await?, "30 gems, 2 sword");

    cluster.advance(DAY).await?;
    assert!(restore(&ann, "bundle", "1").await?.is_restored);
    assert_balanced(&cluster).await
}
