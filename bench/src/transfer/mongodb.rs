//! `bench transfer --backend mongodb`. The baseline does the same transfer as a transaction of the official driver, on
//! the same cluster.

use std::sync::Arc;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use futures_util::FutureExt;
use mongodb::bson::{Document, doc};
use mongodb::{Client, Collection};
use servers::Rng;
use tokio::task::JoinSet;

use super::game::START_COINS;
use super::load::Choice;
use crate::load::Measured;
use crate::tally::{Pace, Tally};

/// Measures in the empty database of the URL, and checks that the coins add up.
pub async fn measure(url: &str, count: u32, sessions: usize, hot: bool, pace: &Pace) -> Result<Measured> {
    let client =
        Client::with_uri_str(format!("{url}?w=majority&journal=true&maxPoolSize={sessions}")).await?;
    let accounts =
        client.default_database().context("the URL has no database")?.collection::<Document>("account");
    let shard = doc! { "shardCollection": accounts.namespace().to_string(), "key": { "_id": "hashed" } };
    client.database("admin").run_command(shard).await?;
    let all = (0..i64::from(count)).map(|id| doc! { "_id": id, "coins": START_COINS, "paid": 0_i64 });
    accounts.insert_many(all).ordered(false).await?;

    let choice = Arc::new(Choice::new(count, hot));
    let mut total = Tally::new(pace)?;
    let mut running = JoinSet::new();
    for number in 0..sessions as u64 {
        let rng = Rng::from_state(base::hash::mix(number));
        running.spawn(play(accounts.clone(), choice.clone(), rng, Tally::new(pace)?));
    }
    for tally in running.join_all().await {
        total.add(&tally?)?;
    }
    let sum = accounts.aggregate([doc! { "$group": { "_id": null, "coins": { "$sum": "$coins" } } }]);
    let mut sum = sum.read_concern(mongodb::options::ReadConcern::snapshot()).await?;
    ensure!(sum.advance().await?, "the baseline has no accounts");
    let coins = sum.current().get_i64("coins")?;
    ensure!(coins == i64::from(count) * START_COINS, "the baseline has {coins} coins in total");
    Ok(total.measured())
}

async fn play(
    accounts: Collection<Document>,
    choice: Arc<Choice>,
    mut rng: Rng,
    mut tally: Tally,
) -> Result<Tally> {
    let mut session = accounts.client().start_session().await?;
    while !tally.is_over(Instant::now()) {
        let began = Instant::now();
        let [payer, payee] = [(); 2].map(|()| i64::from(choice.pick(rng.draw())));
        let transfer = session.start_transaction().and_run(accounts.clone(), |session, accounts| {
            async move {
                let pay = doc! { "$inc": { "coins": -1, "paid": 1 } };
                accounts.update_one(doc! { "_id": payer }, pay).session(&mut *session).await?;
                accounts
                    .update_one(doc! { "_id": payee }, doc! { "$inc": { "coins": 1 } })
                    .session(session)
                    .await
            }
            .boxed()
        });
        transfer.await?;
        tally.note(began, Instant::now());
    }
    Ok(tally)
}
