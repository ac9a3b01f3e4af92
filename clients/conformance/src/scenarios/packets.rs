//! Packets between the players of a match: recipients, batches, gaps and statuses.

use anyhow::{Context, Result, anyhow, bail, ensure};
use client::arena::message::{Applied, Input, Join, Protocols, State};
use client::arena::timed::PacketJoin;
use client::arena::{MatchClient, Packet};
use futures_util::future::try_join_all;
use linkstead::arena::Match;
use prost::Message;
use tokio::time::timeout;
use wire::arena::packets::{self, BATCH_BYTES_MAX, BATCH_PACKETS_MAX, Batch, Delivery, PACKET_BYTES_MAX};
use wire::payload::Head;

use super::matches::add;
use super::turns;
use crate::game::{Probe, VOICE_SEATS, WITH_PACKETS};
use crate::messages::{Amount, Note};
use crate::proxy::Frame;
use crate::tally::{LEADER, Voice};
use crate::voice_match::{BATCH, EVENTS, JOIN, RELIABLE, STATE, UNRELIABLE, VoiceMatch, decode};
use crate::{PATIENCE, Sdk, hex};

/// Each receiver's next packet shows that it did not get those for the others.
pub async fn recipients(sdk: &Sdk) -> Result<()> {
    let mut voice = VoiceMatch::start(sdk).await?;
    let leader = voice.peer(LEADER).await?;
    let other = voice.peer(2).await?;
    let spectator = voice.peer(VOICE_SEATS).await?;

    for args in ["leader 1 1 01", "0,2 1 2 02", "all 1 4294967295 00ff"] {
        voice.send(args).await?;
    }
    leader.expect("packet 0 1 1 1 01").await?;
    other.expect("packet 0 2 1 1 02").await?;
    voice.expect("packet 0 2 1 1 02").await?;
    for peer in [&leader, &other, &spectator] {
        peer.expect("packet 0 4294967295 0 1 00ff").await?;
    }
    voice.send("all 0 3 03").await?;
    leader.expect("packet 0 3 0 0 03").await?;

    other.broadcast(u32::MAX)?;
    voice.expect("packet 2 4294967295 0 1 -").await?;
    other.game.send_packet(Packet::new(0, vec![0, 255]).to([0]).unreliable())?;
    voice.expect("packet 2 0 1 0 00ff").await?;
    voice.finish().await
}

/// The SDK watches another account's match.
pub async fn spectator(sdk: &Sdk) -> Result<()> {
    let mut voice = VoiceMatch::start(sdk).await?;
    let host = voice.log_in(VOICE_SEATS).await?;
    voice.id = host.request(Probe::START, Note::new("watched", WITH_PACKETS)).await?.number;
    let player = voice.peer(1).await?;
    voice.join_driver().await?;

    voice.expect_refusal("all 1 1 01").await?;
    player.game.send_packet(Packet::new(2, "").to([0, 1]))?;
    player.broadcast(3)?;
    voice.expect("packet 1 3 0 1 -").await?;
    voice.finish().await
}

pub async fn order(sdk: &Sdk) -> Result<()> {
    let mut voice = VoiceMatch::start(sdk).await?;
    let peer = voice.peer(1).await?;

    (0..600).try_for_each(|channel| peer.broadcast(channel))?;
    for channel in 0..600 {
        voice.expect(&format!("packet 1 {channel} 0 1 -")).await?;
    }

    for channel in 0..40 {
        voice.driver.begin("packet", &format!("all 1 {channel} -"))?;
    }
    add(&mut voice.driver, 5, 5).await?;
    for channel in 0..40 {
        peer.expect(&format!("packet 0 {channel} 0 1 -")).await?;
    }

    let frames = voice.proxy.state().from_client.clone();
    let input = Protocols::of(Voice::MODULE).input.type_id;
    let mut later = frames.iter().skip_while(|it| it.type_id != input).filter_map(|it| decode(it, BATCH));
    ensure!(later.all(|batch: Batch| batch.packets.is_empty()), "an input overtook earlier packets");
    voice.finish().await
}

/// A frame's packets share a batch, up to its limits.
pub async fn one_frame(sdk: &Sdk) -> Result<()> {
    let mut voice = VoiceMatch::start(sdk).await?;
    let peer = voice.peer(1).await?;
    let large = hex::encode([7; 5_000]);
    // A busy machine may interrupt a frame of an SDK that sends from another thread, so it gets five.
    for (data, count) in [("01", 20); 5].into_iter().chain([("-", 600), (&large[..], 15)]) {
        voice.send(&format!("all 1 7 {data} {count}")).await?;
        for _ in 0..count {
            peer.expect(&format!("packet 0 7 0 1 {data}")).await?;
        }
    }
    voice.round_trip().await?;

    let batches: Vec<Batch> =
        voice.proxy.state().from_client.iter().filter_map(|it| decode(it, BATCH)).collect();
    let is_whole = |batch: &Batch| batch.packets.len() == 20 && batch.packets[0].data == [1][..];
    ensure!(batches.iter().any(is_whole), "the 20 packets of a frame never left in one batch");
    let mut sent = 0;
    for batch in batches {
        let count = batch.packets.len();
        let bytes: usize = batch.packets.iter().map(|packet| packet.data.len()).sum();
        ensure!(count <= BATCH_PACKETS_MAX, "a batch has {count} packets");
        ensure!(bytes <= BATCH_BYTES_MAX, "a batch has {bytes} bytes of data");
        ensure!(batch.sequence == sent, "a batch has the sequence {} after {sent} packets", batch.sequence);
        sent += count as u64;
    }
    voice.finish().await
}

/// A refused packet causes no gap.
pub async fn sizes(sdk: &Sdk) -> Result<()> {
    let mut voice = VoiceMatch::start(sdk).await?;
    let peer = voice.peer(1).await?;
    let bytes = |count| (0..count).map(|at| at as u8).collect::<Vec<_>>();
    for (count, reliable) in [(0, 1), (1_200, 1), (1_200, 0), (PACKET_BYTES_MAX, 1)] {
        let data = hex::encode(bytes(count));
        voice.send(&format!("all {reliable} 1 {data}")).await?;
        peer.expect(&format!("packet 0 1 0 {reliable} {data}")).await?;

        let packet = Packet::new(2, bytes(count));
        peer.game.send_packet(if reliable == 1 { packet } else { packet.unreliable() })?;
        voice.expect(&format!("packet 1 2 0 {reliable} {data}")).await?;
    }

    voice.expect_refusal(&format!("all 1 1 {}", hex::encode(bytes(PACKET_BYTES_MAX + 1)))).await?;
    voice.exchange(&peer).await?;
    voice.finish().await
}

/// The player goes on to a match of a type without packets.
pub async fn not_allowed(sdk: &Sdk) -> Result<()> {
    let mut voice = VoiceMatch::start(sdk).await?;
    let match_id = turns::start(&mut voice, "turns").await?;
    turns::join(&mut voice, match_id, 0).await?;

    voice.expect_refusal("all 1 1 01").await?;
    add(&mut voice.driver, 5, 5).await?;
    let batches = voice.proxy.count_from_client(packets::batch(turns::JOIN.module().0).type_id);
    ensure!(batches == 0, "the client sent a batch to a match without packets");
    voice.finish().await
}

/// The next packet reveals the first loss, and a status the second.
pub async fn lost_delivery(sdk: &Sdk) -> Result<()> {
    let mut voice = VoiceMatch::start(sdk).await?;
    let peer = voice.peer(1).await?;
    voice.exchange(&peer).await?;

    for lost in [1, 2] {
        voice.proxy.state().withheld = Some(RELIABLE);
        peer.broadcast(lost)?;
        voice.sent_to_driver(RELIABLE, has_channel(lost)).await?;
        voice.proxy.state().withheld = None;

        if lost == 1 {
            peer.broadcast(7)?;
            voice.expect("gap -").await?;
            voice.expect("packet 1 7 0 1 -").await?;
        }
    }
    voice.expect("gap -").await?;
    voice.exchange(&peer).await?;
    voice.finish().await
}

/// Deliveries of another match or of an earlier owner cause neither a packet nor a gap.
pub async fn foreign_delivery(sdk: &Sdk) -> Result<()> {
    let mut voice = VoiceMatch::start(sdk).await?;
    let peer = voice.peer(1).await?;
    peer.broadcast(1)?;
    voice.expect("packet 1 1 0 1 -").await?;

    let genuine = voice.sent_to_driver(RELIABLE, has_channel(1)).await?;
    let mut forged = [Delivery::decode(&genuine.body[..])?, Delivery::decode(&genuine.body[..])?];
    forged[0].match_id += 1;
    forged[1].epoch -= 1;
    for type_id in [RELIABLE, UNRELIABLE] {
        for delivery in &forged {
            voice.proxy.inject(Frame::new(type_id, Head::PROTOCOL, delivery.encode_to_vec()).encode());
        }
    }
    voice.exchange(&peer).await?;
    voice.finish().await
}

/// First a peer reports dropped packets. Then the SDK's batch is lost, which its answer to a status reveals.
pub async fn lost_batch(sdk: &Sdk) -> Result<()> {
    let mut voice = VoiceMatch::start(sdk).await?;
    let peer = voice.peer(1).await?;
    let lossy = voice.peer(2).await?;
    lossy.broadcast(1)?;
    voice.expect("packet 2 1 0 1 -").await?;
    peer.expect("packet 2 1 0 1 -").await?;

    let mut skipping = Batch::default();
    skipping.match_id = voice.id;
    skipping.session = lossy.game.session();
    skipping.sequence = 3;
    lossy.client.notify(packets::batch(Voice::MODULE), skipping)?;
    voice.expect("gap 2").await?;
    peer.expect("gap 2").await?;

    voice.exchange(&peer).await?;
    voice.proxy.state().lost = Some(BATCH);
    voice.send("all 1 2 -").await?;
    voice.batch_from_driver("the packet", |batch| batch.packets.iter().any(|it| it.channel == 2)).await?;
    voice.proxy.state().lost = None;
    peer.expect("gap 0").await?;
    voice.exchange(&peer).await?;
    voice.finish().await
}

/// Both sides send while the SDK has no connection. Neither packet arrives later, and both sides get a gap.
pub async fn reconnect(sdk: &Sdk) -> Result<()> {
    let mut voice = VoiceMatch::start(sdk).await?;
    let peer = voice.peer(1).await?;
    voice.exchange(&peer).await?;

    voice.proxy.state().refused_connections = Some(0);
    voice.proxy.disconnect();
    voice.proxy.wait_for("a reconnect", |state| state.refused_connections.filter(|count| *count > 0)).await?;
    voice.send("all 1 1 -").await?;
    peer.game.send_packet(Packet::new(2, "").to([0, 1]))?;
    peer.expect("packet 1 2 1 1 -").await?;

    voice.proxy.state().refused_connections = None;
    voice.expect("gap -").await?;
    peer.expect("gap 0").await?;
    voice.exchange(&peer).await?;
    voice.finish().await
}

/// The match is handed over, and then its owner is killed.
pub async fn new_owner(sdk: &Sdk) -> Result<()> {
    let failed = |error| anyhow!("failed to move the match: {error}");
    let mut voice = VoiceMatch::with_providers(sdk, 2).await?;
    let peer = voice.peer(1).await?;
    voice.exchange(&peer).await?;

    let match_id = voice.id;
    for round in 1..=2 {
        match round {
            1 => voice.cluster.hand_over_match(match_id).await.map_err(failed)?,
            _ => voice.cluster.crash_match_host(match_id).await.map_err(failed)?,
        };
        // The reply to an input shows that its sender has joined the new owner.
        peer.game.input::<Amount>(&Amount { value: 1 }).await?;
        add(&mut voice.driver, 1, 2 * round).await?;

        voice.expect("gap -").await?;
        peer.expect("gap -").await?;

        // The new owner cannot account for a sender's earlier packets, so a gap with its seat may follow.
        voice.send("1 1 1 -").await?;
        while peer.next().await? != "packet 0 1 1 1 -" {}
        peer.broadcast(2)?;
        while voice.driver.first_of(EVENTS).await? != "packet 1 2 0 1 -" {}
        voice.exchange(&peer).await?;
    }
    voice.finish().await
}

/// A probe makes the SDK join again, to check its clock. Packets pass while the reply is outstanding, and afterwards.
pub async fn routine_rejoin(sdk: &Sdk) -> Result<()> {
    let mut voice = VoiceMatch::start(sdk).await?;
    let peer = voice.peer(1).await?;
    voice.exchange(&peer).await?;

    voice.proxy.state().from_server.clear();
    voice.proxy.state().withheld = Some(JOIN);
    let joins = voice.proxy.count_from_client(JOIN);
    voice.driver.send("probe")?;
    let reply = voice.proxy.withheld_reply(JOIN).await?;
    voice.proxy.state().withheld = None;
    voice.send("all 1 1 -").await?;
    voice.round_trip().await?;
    voice.proxy.inject(reply.encode());
    voice.round_trip().await?;

    // On a busy machine the join may have timed out, which makes it a recovery.
    if voice.proxy.count_from_client(JOIN) == joins + 1 {
        peer.expect("packet 0 1 0 1 -").await?;
        voice.exchange(&peer).await?;
    }
    voice.finish().await
}

/// The state that admits a sender is late. Its reliable packet waits for that state, and its unreliable one is dropped.
pub async fn overtaken_state(sdk: &Sdk) -> Result<()> {
    let mut voice = VoiceMatch::start(sdk).await?;
    add(&mut voice.driver, 5, 5).await?;
    voice.proxy.state().withheld = Some(STATE);
    let peer = voice.peer(1).await?;
    peer.game.send_packet(Packet::new(1, "").unreliable())?;
    voice.sent_to_driver(UNRELIABLE, has_channel(1)).await?;
    peer.broadcast(2)?;
    let tick = Delivery::decode(&voice.sent_to_driver(RELIABLE, has_channel(2)).await?.body[..])?.tick;
    let state = voice.sent_to_driver(STATE, |state: &State| state.tick >= tick).await?;
    voice.round_trip().await?;
    voice.driver.expect_none_of(EVENTS).context("a packet did not wait for its state")?;

    voice.driver.discard("state");
    voice.proxy.state().withheld = None;
    voice.proxy.inject(state.encode());
    let first = voice.driver.first_of(&["state", "packet"]).await?;
    ensure!(first.starts_with("state"), "`{first}` preceded its state");
    voice.expect("packet 1 2 0 1 -").await?;
    voice.exchange(&peer).await?;
    voice.finish().await
}

/// With 15 recipients, the seat's limit covers three of the largest packets.
pub async fn throttling(sdk: &Sdk) -> Result<()> {
    const SENT: u64 = 12;
    let mut voice = VoiceMatch::start(sdk).await?;
    let peers = try_join_all((1..VOICE_SEATS).map(|seat| voice.peer(seat))).await?;
    voice.send(&format!("all 1 1 {} {SENT}", hex::encode(vec![7; PACKET_BYTES_MAX]))).await?;

    let mut received = 0;
    loop {
        match peers[0].next().await? {
            line if line.starts_with("packet 0 1 ") => received += 1,
            line if line == "gap 0" => break,
            line => bail!("expected a packet or `gap 0` at a peer, got `{line:.200}`"),
        }
    }
    let throttled: u64 = voice.driver.event("throttled").await?.parse()?;
    ensure!((1..=SENT - received).contains(&throttled), "{received} arrived, and {throttled} were throttled");

    // A second status may report the others.
    voice.driver.discard("throttled");
    voice.finish().await
}

/// The host measures a player's presence by its answers, so they must not depend on the game's packets.
pub async fn statuses(sdk: &Sdk) -> Result<()> {
    let mut voice = VoiceMatch::start(sdk).await?;
    let join = voice.proxy.state().from_client.iter().find_map(|frame| decode::<PacketJoin>(frame, JOIN));
    ensure!(join.is_some_and(|join| join.accepts_packets == 1), "the join does not accept packets");
    voice.batch_from_driver("the batch after the join", |_| true).await?;

    let peer = voice.peer(1).await?;
    let mut time = 0;
    for channel in 0..3 {
        let status = voice.sent_to_driver(RELIABLE, |delivery: &Delivery| delivery.time > time).await?;
        time = Delivery::decode(&status.body[..])?.time;
        voice.batch_from_driver("the answer to a status", |batch| batch.echo >= time).await?;

        peer.broadcast(channel)?;
        voice.expect(&format!("packet 1 {channel} 0 1 -")).await?;
    }
    voice.finish().await
}

/// A peer joins as SDKs before packets do. It plays in the same match, and gets no push that it would not know.
pub async fn released_client(sdk: &Sdk) -> Result<()> {
    let mut voice = VoiceMatch::start(sdk).await?;
    let protocols = Protocols::of(Voice::MODULE);
    let match_id = voice.id;
    let old = voice.log_in(2).await?;
    let token = MatchClient::ticket(&old, Voice::MODULE, match_id).await?.token;
    let session = old.request(protocols.join, Join { match_id, token, client: 1 }).await?.session;
    let peer = voice.peer(1).await?;

    for (to, private) in [("all", 0), ("1,2", 1)] {
        for reliable in [1, 0] {
            voice.send(&format!("{to} {reliable} 1 -")).await?;
            peer.expect(&format!("packet 0 1 {private} {reliable} -")).await?;
        }
    }
    let body = Amount { value: 5 }.encode_to_vec().into();
    let input = Input { match_id, session, sequence: 1, body, ..Input::default() };
    let Applied { tick, .. } = old.request(protocols.input, input).await?;
    add(&mut voice.driver, 2, 7).await?;

    let pushes = old.pushes();
    loop {
        let push = timeout(PATIENCE, pushes.next()).await?.context("the old client has closed")?;
        ensure!(push.type_id == STATE, "the old client got the push {}", push.type_id);
        if State::decode(push.body)?.tick >= tick {
            return voice.finish().await;
        }
    }
}

fn has_channel(channel: u32) -> impl Fn(&Delivery) -> bool {
    move |delivery| delivery.packets.iter().any(|packet| packet.channel == channel)
}
