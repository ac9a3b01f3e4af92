//! The bazaar's game-master functions in a test cluster.

use linkstead::gm::Caller;
use linkstead::serde_json::json;
use linkstead::testing::{Cluster, Result, eventually, simulated};
use linkstead_bazaar::records::{Account, Grants};
use linkstead_bazaar::rules::START_COINS;

/// Returns an account's coins, and checks that operators' changes to them are booked.
async fn coins(cluster: &Cluster, name: &str) -> Result<u64> {
    let coins = cluster.record::<Account>(name).await?.unwrap_or_default().coins;
    let grants = cluster.record::<Grants>(name).await?.unwrap_or_default();
    assert_eq!(coins, START_COINS + grants.granted - grants.confiscated);
    Ok(coins)
}

#[simulated]
async fn grant_and_confiscation_are_booked() -> Result {
    let cluster = Cluster::start(linkstead_bazaar::provider).await?;
    let grant = || cluster.call_function("coins.grant", json!({ "account": "ann", "coins": 5 }));
    assert!(grant()?.await.is_err_and(|failure| failure.message.starts_with("NO_ACCOUNT")));
    cluster.put_record("ann", Account::fresh()).await?;
    assert_eq!(grant()?.await?, json!({ "before": 100, "after": 105 }));
    assert_eq!(coins(&cluster, "ann").await?, 105);
    cluster.call_function("coins.confiscate", json!({ "account": "ann" }))?.await?;
    assert_eq!(coins(&cluster, "ann").await?, 0);
    cluster.put_record("ann", Account { coins: u64::MAX, ..Account::fresh() }).await?;
    assert!(grant()?.await.is_err_and(|failure| failure.message.starts_with("BAD_AMOUNT")));
    Ok(())
}

/// The first attempt would take an hour. The second runs on another provider, with the same key.
#[simulated]
async fn interrupted_payout_pays_each_account_once() -> Result {
    let cluster = Cluster::builder(linkstead_bazaar::provider).providers(2).start().await?;
    let names: Vec<_> = (0..60).map(|number| format!("player-{number}")).collect();
    for name in &names {
        cluster.put_record(name.as_str(), Account::fresh()).await?;
    }
    let attempt = |provider, pause_ms: u32| -> Result<_> {
        let payout = json!({ "coins": 7, "pause_ms": pause_ms });
        Ok(cluster.provider(provider)?.call_function("coins.payout", payout, Caller::new("mia"), "task-1"))
    };
    let first = attempt(0, 60_000)?;
    eventually("an account is paid", async || Ok(first.progress().done > 0)).await?;
    first.cancel();
    assert!(first.await.is_err());
    assert_eq!(attempt(1, 0)?.await?, json!({ "paid": 59, "skipped": 1 }));
    for name in &names {
        assert_eq!(coins(&cluster, name).await?, 107);
    }
    Ok(())
}

/// The bots check every balance. An operator pays all of them and then empties their accounts, again and again.
#[tokio::test]
async fn bots_accept_the_changes_of_operators() -> Result {
    let cluster = Cluster::start(linkstead_bazaar::provider).await?;
    let operate = async || loop {
        cluster.call_function("coins.payout", json!({ "coins": 500, "pause_ms": 100 }))?.await?;
        for (name, _) in cluster.table::<Account>()?.scan(.., 10).await? {
            cluster.call_function("coins.confiscate", json!({ "account": name }))?.await?;
        }
    };
    let summary = tokio::select! {
        biased;
        summary = cluster.run_bots(4, 3) => summary?,
        failed = operate() => return failed,
    };
    assert!(json!(summary)["steps"]["Bank.grants"]["count"].as_u64() > Some(0));
    Ok(())
}
