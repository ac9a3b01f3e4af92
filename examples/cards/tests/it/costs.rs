//! The steps of frequent operations on one provider. They are exact in a simulation, so a change that adds one shows
//! here. `UPDATE_EXPECT=1` rewrites the counts.

use std::time::Duration;

use expect_test::expect;
use linkstead::authentication::Credential;
use linkstead::client::Options;
use linkstead::testing::{Cluster, Player, Result, simulated};
use linkstead_kit::chat::ChatRequests;
use linkstead_kit::messages::{Conversation, DisplayName, SendLine};
use linkstead_kit::profiles::ProfileRequests;

const SAMPLES: usize = 15;

async fn start() -> Result<Cluster> {
    let mut builder = Cluster::builder(cards::provider).set("linkd.auth", "module");
    for rate in ["signups_per_hour", "lines_per_minute", "requests_per_minute"] {
        builder = builder.set(&format!("game.kit.rates.{rate}"), 10_000);
    }
    builder.set("game.kit.push.mail", false).set("game.kit.chat.lines_kept", 200).start().await
}

/// Without a secret it creates a guest. The session ends with its connection.
async fn log_in(cluster: &Cluster, secret: &str) -> Result<Player> {
    let credential = Credential::new("guest").with_secret(secret);
    Ok(cluster.player_with(Options::credential(&cluster.addrs(), credential).without_reconnect()).await?)
}

async fn guests(cluster: &Cluster) -> Result<Vec<Player>> {
    let mut players = Vec::new();
    for _ in 0..SAMPLES {
        players.push(log_in(cluster, "").await?);
    }
    Ok(players)
}

async fn settle() {
    // Sleep: virtual time, for the work that follows a reply.
    tokio::time::sleep(Duration::from_millis(200)).await;
}

/// Returns the median of each cost, which leaves out background work and the reservations of ID ranges.
async fn costs(cluster: &Cluster, mut operation: impl AsyncFnMut(usize) -> Result) -> Result<String> {
    let db = cluster.db()?;
    let mut samples: Vec<_> = db.costs().into_iter().map(|(name, _)| (name, Vec::new())).collect();
    settle().await;
    for index in 0..SAMPLES {
        let before = db.costs();
        operation(index).await?;
        settle().await;
        for (((_, values), (_, before)), (_, after)) in samples.iter_mut().zip(before).zip(db.costs()) {
            values.push(after - before);
        }
    }

    let medians = samples.into_iter().map(|(name, mut values)| {
        values.sort_unstable();
        let median = values[SAMPLES / 2];
        // Random numbers differ in their encoded length.
        format!("{name} {}", if name == "bytes" { median.next_multiple_of(100) } else { median })
    });
    Ok(medians.collect::<Vec<_>>().join(", "))
}

#[simulated]
async fn login_costs_one_batch() -> Result {
    let cluster = start().await?;
    let mut players = Vec::new();
    let first = costs(&cluster, async |_| log_in(&cluster, "").await.map(|it| players.push(it))).await?;
    expect!["batches 1, rows 10, bytes 900, grants 12, loads 1, reruns 1"].assert_eq(&first);

    let disconnect = async |index: usize| {
        players[index].go_offline();
        Ok(())
    };
    expect!["batches 1, rows 2, bytes 100, grants 0, loads 0, reruns 0"]
        .assert_eq(&costs(&cluster, disconnect).await?);

    let come_back = async |index: usize| {
        players[index] = log_in(&cluster, &players[index].issued().unwrap_or_default().device_secret).await?;
        Ok(())
    };
    expect!["batches 1, rows 4, bytes 600, grants 0, loads 0, reruns 0"]
        .assert_eq(&costs(&cluster, come_back).await?);
    Ok(())
}

#[simulated]
async fn rename_costs_one_round() -> Result {
    let cluster = start().await?;
    let players = guests(&cluster).await?;
    let rename = async |index: usize| {
        let name = DisplayName::default().with_name(format!("fox{index}"));
        Ok(players[index].request(ProfileRequests::RENAME, name).await.map(drop)?)
    };
    expect!["batches 1, rows 5, bytes 300, grants 3, loads 3, reruns 1"]
        .assert_eq(&costs(&cluster, rename).await?);
    Ok(())
}

/// An author's first line, a later one, and one that displaces the oldest of a full room.
#[simulated]
async fn chat_line_costs_at_most_one_round() -> Result {
    let cluster = start().await?;
    let players = guests(&cluster).await?;
    let line = SendLine::default().with_conversation(Conversation::room("gate"));
    let line = line.with_text("Shall we meet at the gate after sunset?");
    let send = async |index: usize| -> Result {
        Ok(players[index % SAMPLES].request_once(ChatRequests::SEND, line.clone()).await.map(drop)?)
    };
    for player in &players {
        // The client takes its range of request IDs for this line, which is refused.
        assert!(player.request_once(ChatRequests::SEND, line.clone()).await.is_err());
        player.request(ChatRequests::JOIN_ROOM, DisplayName::default().with_name("gate")).await?;
    }

    expect!["batches 1, rows 5, bytes 1000, grants 3, loads 2, reruns 1"]
        .assert_eq(&costs(&cluster, &send).await?);
    expect!["batches 1, rows 5, bytes 1000, grants 0, loads 0, reruns 0"]
        .assert_eq(&costs(&cluster, &send).await?);
    for index in 0..200 {
        send(index).await?;
    }
    expect!["batches 1, rows 7, bytes 1400, grants 0, loads 0, reruns 0"]
        .assert_eq(&costs(&cluster, &send).await?);
    Ok(())
}
