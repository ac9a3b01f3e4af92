//! The tavern's rooms where it has sessions. They keep the limits and codes of the rooms in memory.

use linkstead::testing::{Cluster, Result};
use tavern::Rooms;
use tavern::codes::Refusal;
use tavern::hall::{MEMBERS_MAX, ROOMS_PER_LINK_MAX};
use tavern::messages::{Enter, Joined, Leave, Left, Said, Say, Who};

fn enter(room: &str) -> Enter {
    Enter { room: room.into() }
}

fn say(text: &str) -> Say {
    Say { room: "attic".into(), text: text.into() }
}

#[tokio::test]
async fn room_survives_its_providers() -> Result {
    let mut cluster = Cluster::start(tavern::provider).await?;
    let ann = cluster.player("ann").await?;
    let bob = cluster.player_with(cluster.options("bob").resumable()).await?;
    ann.request(Rooms::ENTER, enter("attic")).await?;
    assert_eq!(bob.request(Rooms::ENTER, enter("attic")).await?.members, ["ann", "bob"]);
    assert_eq!(ann.expect_push::<Joined>().await?.account, "bob");
    bob.go_offline();
    assert_eq!(ann.request(Rooms::SAY, say("missed")).await?.by, 2);
    cluster.kill_provider(0).await?;
    cluster.restart_provider(0).await?;
    bob.go_online();
    assert_eq!(bob.expect_push::<Said>().await?.text, "missed");
    ann.close().await;
    assert_eq!(bob.expect_push::<Left>().await?.account, "ann");
    bob.request(Rooms::LEAVE, Leave { room: "attic".into() }).await?;
    assert!(bob.request(Rooms::SAY, say("late")).await.unwrap_err().is(Refusal::NotInRoom));
    assert!(bob.request(Rooms::WHO, Who { room: "attic".into() }).await?.members.is_empty());
    cluster.stop().await
}

#[tokio::test]
async fn each_limit_fails_with_its_code() -> Result {
    let cluster = Cluster::start(tavern::provider).await?;
    let (ann, mut guests) = (cluster.player("ann").await?, Vec::new());
    assert!(ann.request(Rooms::ENTER, enter("a\nb")).await.unwrap_err().is(Refusal::BadRoomName));
    assert!(ann.request(Rooms::WHO, Who { room: "x".repeat(2_000) }).await?.members.is_empty());
    for number in 0..MEMBERS_MAX {
        guests.push(cluster.player(&format!("guest-{number}")).await?);
        guests[number].request(Rooms::ENTER, enter("attic")).await?;
    }
    assert!(ann.request(Rooms::ENTER, enter("attic")).await.unwrap_err().is(Refusal::RoomFull));
    assert_eq!(guests[0].request(Rooms::ENTER, enter("attic")).await?.members.len(), MEMBERS_MAX);
    for number in 0..ROOMS_PER_LINK_MAX {
        ann.request(Rooms::ENTER, enter(&number.to_string())).await?;
    }
    assert!(ann.request(Rooms::ENTER, enter("one more")).await.unwrap_err().is(Refusal::TooManyRooms));
    cluster.stop().await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_see_concurrent_lines_in_one_order() -> Result {
    let cluster = Cluster::start(tavern::provider).await?;
    let resumable = cluster.player_with(cluster.options("cid").resumable()).await?;
    let guests = [cluster.player("ann").await?, cluster.player("bob").await?, resumable];
    for guest in &guests {
        guest.request(Rooms::ENTER, enter("attic")).await?;
    }
    let lines = (0..60).map(|number| guests[number % 3].request(Rooms::SAY, say(&number.to_string())));
    futures_util::future::try_join_all(lines).await?;
    for _ in 0..60 {
        let first = guests[0].expect_push::<Said>().await?;
        for guest in &guests[1..] {
            assert_eq!(guest.expect_push::<Said>().await?, first);
        }
    }
    cluster.stop().await
}
