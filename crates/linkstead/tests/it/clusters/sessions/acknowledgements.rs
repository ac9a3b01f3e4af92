//! Acknowledgements of reliable pushes, which stay in the memory of the session's provider.

use std::time::Duration;

use linkstead::client::Event;
use linkstead::identifiers::Account;
use linkstead::testing::{self, Cluster, Player, simulated};

use super::town::{Note, Town, note, provider};

/// Returns a resumable player, and the provider of its session.
async fn ann(cluster: &Cluster) -> testing::Result<(Player, usize)> {
    let ann = cluster.player_with(cluster.options("ann").resumable()).await?;
    ann.request(Town::WHO, Note::default()).await?;
    let home = cluster.provider_of(&ann).unwrap();
    Ok((ann, home))
}

async fn push(cluster: &Cluster, from: usize, number: u64) -> testing::Result {
    cluster.provider(from)?.links().push_reliable(&Account::new("ann")?, &note("", number)).await?;
    Ok(())
}

/// Waits after each push until the client has acknowledged it.
async fn push_slowly(cluster: &Cluster, from: usize, to: &Player, count: u64) -> testing::Result {
    for number in 0..count {
        push(cluster, from, number).await?;
        assert_eq!(to.expect_push::<Note>().await?.number, number);
        // Sleep: virtual time.
        tokio::time::sleep(Duration::from_millis(1_200)).await;
    }
    Ok(())
}

#[simulated(seed = 1)]
async fn acknowledgements_add_a_tenth_of_a_row() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    let (ann, home) = ann(&cluster).await?;

    let before = cluster.rows_written();
    push_slowly(&cluster, home, &ann, 100).await?;
    assert_eq!(cluster.rows_written() - before, 110);
    Ok(())
}

/// The other provider cannot know of the acknowledgements. A resync would show as a missing push.
#[simulated]
async fn acknowledged_pushes_fill_no_queue() -> testing::Result {
    let builder = Cluster::builder(provider).providers(2).set("provider.sessions.reliable_max", 4);
    let cluster = builder.start().await?;
    let (ann, home) = ann(&cluster).await?;
    push_slowly(&cluster, 1 - home, &ann, 10).await?;

    ann.go_offline_silently();
    for number in 10..14 {
        push(&cluster, 1 - home, number).await?;
    }
    ann.go_online();

    for number in 10..14 {
        assert_eq!(ann.expect_push::<Note>().await?.number, number);
    }
    ann.expect_no_push::<Note>().await
}

/// The sender drops the oldest push, which it cannot tell from an acknowledged one.
#[simulated]
async fn client_that_lacks_a_dropped_push_must_resync() -> testing::Result {
    let cluster = Cluster::builder(provider).set("provider.sessions.reliable_max", 4).start().await?;
    let (ann, home) = ann(&cluster).await?;
    push_slowly(&cluster, home, &ann, 1).await?;

    ann.go_offline_silently();
    for number in 1..=5 {
        push(&cluster, home, number).await?;
    }
    ann.go_online();

    ann.expect_event(|event| matches!(event, Event::Resync)).await?;
    assert_eq!(ann.expect_push::<Note>().await?.number, 2);
    Ok(())
}
