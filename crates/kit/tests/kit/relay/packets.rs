//! Packets in relayed matches.

use std::time::Duration;

use linkstead::client::arena::{MatchClient, Packet, PacketEvent};
use linkstead::testing::{Cluster, Result, simulated};
use linkstead_kit::Kit;
use linkstead_kit::relay::RelayQueue;
use tokio::time::{Instant, sleep, timeout};

use super::{input, matched, players, seat, sees, set, start, store};

/// Returns the next event as `seat:text`, `gap seat`, `gap` or `throttled`.
async fn next(game: &MatchClient) -> Result<String> {
    Ok(match timeout(Duration::from_secs(30), game.next_packet()).await? {
        Some(PacketEvent::Packet(it)) => format!("{}:{}", it.seat, String::from_utf8_lossy(&it.data)),
        Some(PacketEvent::Gap { seat: Some(seat), .. }) => format!("gap {seat}"),
        Some(PacketEvent::Gap { .. }) => "gap".to_owned(),
        Some(PacketEvent::Throttled { .. }) => "throttled".to_owned(),
        other => format!("{other:?}"),
    })
}

fn text(text: &'static str) -> Packet {
    Packet::new(1, text)
}

#[simulated]
async fn packet_reaches_only_its_recipients() -> Result {
    let cluster = start().await?;
    let [ann, bob, cat] = players(&cluster).await?;
    let [leader, sender, third] = matched("trio", [&ann, &bob, &cat]).await?;
    let from = |text| format!("{}:{text}", seat(&sender));

    sender.send_packet(text("lead").to_leader())?;
    sender.send_packet(text("two").to([seat(&third), 99]))?;
    sender.send_packet(text("all"))?;
    sender.send_packet(text("own").to([seat(&sender)]))?;

    assert_eq!([next(&leader).await?, next(&leader).await?], [from("lead"), from("all")]);
    assert_eq!([next(&third).await?, next(&third).await?], [from("two"), from("all")]);
    assert_eq!(next(&sender).await?, from("own"));
    Ok(())
}

#[simulated]
async fn leader_sends_full_packets_to_15_without_a_tick() -> Result {
    let game = || linkstead::provider("game").with(Kit::new().relay("full", RelayQueue::new(16..=16)));
    let cluster = Cluster::start(game).await?;
    let players = players::<16>(&cluster).await?;
    let games = matched("full", players.each_ref()).await?;
    let before = games[0].input::<()>(&store(set("a", "b"))).await?.tick;

    for frame in 0..300_u32 {
        let size = if frame % 30 == 0 { 16 * 1024 } else { 1_200 };
        let packet = Packet::new(frame, vec![b'x'; size]);
        games[0].send_packet(if frame % 30 == 0 { packet } else { packet.unreliable() })?;
        for game in &games[1..] {
            assert_eq!(next(game).await?.split_once(':').map(|(_, data)| data.len()), Some(size), "{frame}");
        }
        // Sleep: the frame rate is the point.
        sleep(Duration::from_millis(30)).await;
    }
    assert_eq!(games[0].input::<()>(&store(set("a", "c"))).await?.tick, before + 1);
    Ok(())
}

#[simulated]
async fn packets_flow_while_the_database_is_paused() -> Result {
    let cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    let [first, second] = matched("duel", [&ann, &bob]).await?;
    sees(&first, |seen| seen.roster.players.iter().all(|it| it.is_connected)).await?;

    cluster.pause_database();
    let _pending = first.input::<()>(&store(set("score", "1")));
    second.send_packet(text("still"))?;
    let received = timeout(Duration::from_millis(200), next(&first)).await??;
    assert_eq!(received, format!("{}:still", seat(&second)));
    cluster.resume_database();
    Ok(())
}

#[simulated]
async fn takeover_is_a_gap_and_packets_go_on() -> Result {
    let mut cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    let [first, second] = matched("duel", [&ann, &bob]).await?;
    first.send_packet(text("before"))?;
    assert_eq!(next(&second).await?, format!("{}:before", seat(&first)));

    cluster.crash_match_host(first.match_id()).await?;
    assert_eq!(next(&second).await?, "gap");
    input(&first, store(set("a", "b"))).await?;
    input(&second, store(set("a", "c"))).await?;
    first.send_packet(text("after"))?;

    let mut event = next(&second).await?;
    while event.starts_with("gap") {
        event = next(&second).await?;
    }
    assert_eq!(event, format!("{}:after", seat(&first)));
    Ok(())
}

/// No later packet reveals either loss.
#[simulated]
async fn resume_reports_lost_packets_in_both_directions() -> Result {
    let cluster = start().await?;
    let ann = cluster.player_with(cluster.options("ann").resumable()).await?;
    let bob = cluster.player("bob").await?;
    let [first, second] = matched("duel", [&ann, &bob]).await?;

    ann.go_offline();
    sees(&second, |seen| !seen.roster.players[seat(&first) as usize].is_connected).await?;
    first.send_packet(text("lost"))?;
    second.send_packet(text("lost"))?;
    input(&second, store(set("a", "b"))).await?;
    ann.go_online();

    assert_eq!(next(&first).await?, "gap");
    assert_eq!(next(&second).await?, format!("gap {}", seat(&first)));
    Ok(())
}

#[simulated]
async fn idle_match_reports_no_gap() -> Result {
    let cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    let [first, second] = matched("duel", [&ann, &bob]).await?;

    for word in ["one", "two"] {
        first.send_packet(text(word))?;
        assert_eq!(next(&second).await?, format!("{}:{word}", seat(&first)));
        // Sleep: idle clients join again several times.
        sleep(Duration::from_secs(100)).await;
    }
    assert_eq!(sees(&second, |_| true).await?.roster.leader, first.seat());
    Ok(())
}

#[simulated]
async fn rate_counts_recipients_and_reports_both_sides() -> Result {
    let queue = || RelayQueue::new(3..=3).packet_bytes_per_second(2_048);
    let cluster =
        Cluster::start(move || linkstead::provider("game").with(Kit::new().relay("slow", queue()))).await?;
    let [ann, bob, cat] = players(&cluster).await?;
    let [first, second, _third] = matched("slow", [&ann, &bob, &cat]).await?;

    // For one recipient, both would pass.
    for _ in 0..2 {
        first.send_packet(Packet::new(0, vec![b'x'; 1_000]))?;
    }
    assert!(next(&second).await?.ends_with('x'));
    assert_eq!(next(&second).await?, format!("gap {}", seat(&first)));
    assert_eq!(next(&first).await?, "throttled");

    second.send_packet(text("own rate"))?;
    assert_eq!(next(&first).await?, format!("{}:own rate", seat(&second)));
    Ok(())
}

#[simulated]
async fn silent_sender_loses_the_lead_within_5_s() -> Result {
    let cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    let [first, second] = matched("duel", [&ann, &bob]).await?;
    first.send_packet(text("frame").unreliable().to([seat(&first)]))?;
    next(&first).await?;

    ann.go_offline_silently();
    let since = Instant::now();
    sees(&second, |seen| seen.roster.leader == second.seat()).await?;
    assert!((3_000..5_000).contains(&since.elapsed().as_millis()), "{:?}", since.elapsed());
    Ok(())
}

#[simulated]
async fn leader_learns_of_its_own_lost_packet() -> Result {
    let cluster = start().await?;
    let ann = cluster.player_with(cluster.options("ann").resumable()).await?;
    let bob = cluster.player("bob").await?;
    let [first, second] = matched("duel", [&ann, &bob]).await?;
    first.send_packet(text("own").to_leader())?;
    assert_eq!(next(&first).await?, format!("{}:own", seat(&first)));

    ann.go_offline();
    sees(&second, |seen| !seen.roster.players[seat(&first) as usize].is_connected).await?;
    first.send_packet(text("lost").to_leader())?;
    ann.go_online();
    assert_eq!(next(&first).await?, format!("gap {}", seat(&first)));
    Ok(())
}

#[simulated]
async fn successor_learns_of_packets_for_a_dead_leader() -> Result {
    let cluster = start().await?;
    let [ann, bob, cat] = players(&cluster).await?;
    let [_first, second, third] = matched("trio", [&ann, &bob, &cat]).await?;

    third.send_packet(text("lost").to_leader())?;
    input(&third, store(set("a", "b"))).await?;
    ann.go_offline();
    let leader = sees(&second, |seen| seen.roster.leader.is_some_and(|it| it > 0)).await?.roster.leader;
    assert_eq!(next(if leader == second.seat() { &second } else { &third }).await?, "gap");
    Ok(())
}

/// The gateway would reject every frame once its burst is used up.
#[simulated]
async fn upload_above_the_gateways_rate_loses_only_its_excess() -> Result {
    let cluster = start().await?;
    let [ann, bob] = players(&cluster).await?;
    let [first, second] = matched("duel", [&ann, &bob]).await?;

    let mut received = 0;
    for frame in 0..1_800 {
        first.send_packet(Packet::new(1, vec![b'x'; 10_000]))?;
        while let Ok(event) = timeout(Duration::from_millis(30), next(&second)).await {
            received += u32::from(frame >= 1_500 && !event?.starts_with("gap"));
        }
    }
    assert!(received > 180, "{received}");
    assert_eq!(next(&first).await?, "throttled");
    Ok(())
}
