//! A match client's packets. Time is paused, so delays are exact.

use std::time::Duration;

use bytes::Bytes;
use linkstead_client::arena::message::{ENDED, Joined, MOVED, MatchResult, Moved};
use linkstead_client::arena::timed::{PacketJoin, PacketJoined};
use linkstead_client::arena::{MatchClient, MatchError, Packet, PacketEvent};
use linkstead_client::{Client, Error, Options, Rpc};
use tokio::time::{Instant, advance, timeout};
use wire::arena::packets::{self, Batch, Delivery, Incoming, RELIABLE, UNRELIABLE};

use crate::fake_network::{Server, alice, connected};
use crate::match_server::{MATCH, MODULE, fire, joined, playing, ticket};

const JOIN: Rpc<PacketJoin, PacketJoined> = Rpc::new(MODULE, 2, "Match.join");
const LARGEST: &[u8] = &[7; 16 * 1024];

/// Returns the reply of an event-driven match with packets.
fn with_packets(epoch: u64) -> PacketJoined {
    let mut reply = PacketJoined::from(Joined { tick_rate: 0, ..joined(epoch, 0) });
    reply.packet_bytes_per_second = 1_000;
    reply
}

impl Server {
    async fn expect_batch(&mut self) -> Batch {
        let batch = self.expect(packets::batch(MODULE)).await.message;
        assert_eq!((batch.match_id, batch.session), (42, 5));
        batch
    }

    /// Returns the sequence and the channels of the next frame, which must be a batch.
    async fn expect_channels(&mut self) -> (u64, Vec<u32>) {
        let batch = self.expect_batch().await;
        (batch.sequence, batch.packets.iter().map(|packet| packet.channel).collect())
    }

    async fn admit_packets(&mut self, reply: PacketJoined) -> Batch {
        let join = self.expect(JOIN).await;
        assert_eq!(join.message.accepts_packets, 1);
        self.reply(&join, reply).await;
        self.expect_batch().await
    }
}

/// Returns a client that has joined in epoch 1, and has the state of tick 10.
async fn talking(options: Options) -> (MatchClient, Server, Client) {
    let (client, mut server) = connected(options).await;
    let join = MatchClient::join(&client, MODULE, ticket());
    let (game, _) = tokio::join!(join, server.admit_packets(with_packets(1)));
    server.push_state(1, 10, 0).await;
    server.expect_ack().await;
    (game.unwrap(), server, client)
}

/// Returns a delivery from seat 2 in epoch 1, with one packet per channel.
fn delivery(tick: u64, number: u64, channels: &[u32]) -> Delivery {
    let mut delivery = Delivery::default();
    delivery.match_id = 42;
    delivery.epoch = 1;
    delivery.seat = 2;
    delivery.tick = tick;
    delivery.number = number;
    for channel in channels {
        let mut packet = Incoming::default();
        packet.channel = *channel;
        delivery.packets.push(packet);
    }
    delivery
}

fn status(number: u64, time: u64) -> Delivery {
    let mut status = delivery(0, number, &[]);
    status.time = time;
    status
}

/// Takes the events that are ready, and describes each packet by its channel.
async fn events(game: &MatchClient) -> String {
    let mut words = Vec::new();
    while let Ok(Some(event)) = timeout(Duration::from_millis(1), game.next_packet()).await {
        words.push(match event {
            PacketEvent::Packet(packet) if packet.is_reliable => packet.channel.to_string(),
            PacketEvent::Packet(packet) => format!("unreliable {}", packet.channel),
            PacketEvent::Gap { seat } => format!("gap {seat:?}"),
            other => format!("{other:?}"),
        });
    }
    words.join(", ")
}

fn send(game: &MatchClient, channel: u32) {
    game.send_packet(Packet::new(channel, "data")).unwrap();
}

/// Sends one packet from a spawned task, so that it does not wait for its frame.
async fn send_from_task(game: &MatchClient, channel: u32) {
    let game = game.clone();
    tokio::spawn(async move { send(&game, channel) }).await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn packets_of_a_task_leave_at_once_in_one_batch() {
    let (game, mut server, _client) = talking(alice()).await;
    let began = Instant::now();
    let sender = game.clone();
    tokio::spawn(async move {
        sender.send_packet(Packet::new(1, "a").to([0, 4])).unwrap();
        sender.send_packet(Packet::new(2, "b").to_leader().unreliable()).unwrap();
    });

    let [first, second] = &server.expect_batch().await.packets[..] else { panic!("expected two packets") };
    assert_eq!(began.elapsed(), Duration::ZERO);
    assert_eq!((&first.data[..], &first.to[..], first.is_unreliable), (&b"a"[..], &[0, 4][..], false));
    assert_eq!((second.channel, second.to_leader, second.is_unreliable), (2, true, true));

    send(&game, 3);
    assert_eq!(server.expect_channels().await, (1, vec![3]), "only reliable packets count");
}

/// The session's task runs between the two packets, as it does beside a game's own thread.
#[tokio::test(start_paused = true)]
async fn packets_outside_a_task_wait_for_their_frame() {
    let (game, mut server, _client) = talking(alice()).await;
    send(&game, 1);
    tokio::task::yield_now().await;
    send(&game, 2);
    assert_eq!(server.expect_channels().await, (0, vec![1, 2]));
}

/// A game sends a packet each millisecond for a second. The batch of the join has used one turn of the burst.
#[tokio::test(start_paused = true)]
async fn fast_sender_is_paced_and_loses_nothing() {
    let (game, mut server, _client) = talking(alice()).await;
    for channel in 0..1_000 {
        send_from_task(&game, channel).await;
        advance(Duration::from_millis(1)).await;
    }

    let mut batches = Vec::new();
    while let Ok((_, channels)) = timeout(Duration::from_millis(9), server.expect_channels()).await {
        batches.push(channels);
    }
    assert_eq!(batches.len(), 8 + 125);
    assert_eq!(batches.concat(), (0..1_000).collect::<Vec<_>>());
}

/// The answers exceed the pace, and the next batch still waits for only one interval.
#[tokio::test(start_paused = true)]
async fn answer_to_a_status_does_not_wait_for_its_turn() {
    let (game, mut server, _client) = talking(alice()).await;
    let began = Instant::now();
    for time in 1..=20 {
        server.push_match(RELIABLE, status(0, time)).await;
        assert_eq!(server.expect_batch().await.echo, time);
    }

    send_from_task(&game, 1).await;
    server.push_match(RELIABLE, status(0, 21)).await;
    let answer = server.expect_batch().await;
    assert_eq!((answer.echo, answer.packets.len(), began.elapsed()), (21, 1, Duration::ZERO));

    send_from_task(&game, 2).await;
    assert_eq!(server.expect_channels().await, (1, vec![2]));
    assert_eq!(began.elapsed(), Duration::from_millis(8));
}

#[tokio::test(start_paused = true)]
async fn batches_stay_within_their_limits() {
    let (game, mut server, _client) = talking(alice()).await;
    (0..257).for_each(|channel| send(&game, channel));
    assert_eq!(server.expect_channels().await, (0, (0..256).collect()));
    assert_eq!(server.expect_channels().await, (256, vec![256]));

    (0..3).for_each(|channel| game.send_packet(Packet::new(channel, &LARGEST[..12_000])).unwrap());
    assert_eq!(server.expect_channels().await, (257, vec![0, 1]));
    assert_eq!(server.expect_channels().await, (259, vec![2]));
}

#[tokio::test(start_paused = true)]
async fn batches_respect_a_small_payload_limit() {
    let (game, mut server, _client) = talking(Options { payload_bytes_max: 4_096, ..alice() }).await;
    let refused = game.send_packet(Packet::new(0, LARGEST));
    assert!(matches!(refused, Err(MatchError::Client(Error::TooLarge { .. }))), "{refused:?}");

    (0..2).for_each(|channel| game.send_packet(Packet::new(channel, &LARGEST[..3_000])).unwrap());
    assert_eq!(server.expect_channels().await, (0, vec![0]));
    assert_eq!(server.expect_channels().await, (1, vec![1]));
}

#[tokio::test(start_paused = true)]
async fn queued_packets_precede_an_input_and_a_leave() {
    let (game, mut server, _client) = talking(alice()).await;
    send(&game, 1);
    let shot = fire(&game, "a");
    assert_eq!(server.expect_channels().await, (0, vec![1]));
    let input = server.expect_input(1).await;
    server.apply(&input, 11).await;
    shot.await.unwrap();

    send(&game, 2);
    timeout(Duration::ZERO, game.leave()).await.unwrap_err();
    assert_eq!(server.expect_channels().await, (1, vec![2]));
    server.expect(MATCH.leave).await;
    assert_eq!(game.send_packet(Packet::new(3, "")), Err(MatchError::Left));
}

#[tokio::test(start_paused = true)]
async fn queued_packets_survive_a_drop_and_a_close() {
    let (game, mut server, _client) = talking(alice()).await;
    send(&game, 1);
    drop(game);
    assert_eq!(server.expect_channels().await, (0, vec![1]));

    let (game, mut server, client) = talking(alice()).await;
    send(&game, 2);
    client.close().await;
    assert_eq!(server.expect_channels().await, (0, vec![2]));
}

#[tokio::test(start_paused = true)]
async fn refused_packets_name_the_cause_and_do_not_count() {
    let (game, mut server, client) = talking(alice()).await;
    assert_eq!(game.send_packet(Packet::new(1, vec![0; 16_385])), Err(MatchError::PacketTooLarge(16_385)));
    assert_eq!(game.send_packet(Packet::new(1, "").to([])), Err(MatchError::NoRecipients));
    game.send_packet(Packet::new(2, LARGEST)).unwrap();
    assert_eq!(server.expect_channels().await, (0, vec![2]));

    let mut watching = with_packets(1);
    watching.joined.spectator = true;
    let join = MatchClient::join(&client, MODULE, ticket());
    let (spectator, _) = tokio::join!(join, server.admit_packets(watching));
    assert_eq!(spectator.unwrap().send_packet(Packet::new(1, "")), Err(MatchError::Spectator));

    let (plain, mut server, _client, _dials) = playing(alice()).await;
    assert_eq!(plain.send_packet(Packet::new(1, "")), Err(MatchError::NoPackets));
    server.expect_nothing(500).await;
}

#[tokio::test(start_paused = true)]
async fn recovery_drops_packets_and_delays_the_echo() {
    let (game, mut server, _client) = talking(alice()).await;
    server.push_match(MOVED, Moved { match_id: 42, epoch: 2 }).await;
    let join = server.expect(JOIN).await;
    server.push_match(RELIABLE, status(0, 77)).await;
    server.expect_nothing(100).await;
    send(&game, 1);
    game.send_packet(Packet::new(2, "").unreliable()).unwrap();

    server.reply(&join, with_packets(2)).await;
    let batch = server.expect_batch().await;
    assert_eq!((batch.sequence, batch.echo, batch.packets.len()), (1, 77, 0));
}

#[tokio::test(start_paused = true)]
async fn routine_rejoin_does_not_drop_packets() {
    let (game, mut server, _client) = talking(alice()).await;
    server.expect(JOIN).await;
    send(&game, 1);
    assert_eq!(server.expect_channels().await, (0, vec![1]));
}

#[tokio::test(start_paused = true)]
async fn full_send_buffer_drops_packets_that_still_count() {
    let (game, mut server, _client) = talking(Options { outbox_bytes_max: 64 * 1024, ..alice() }).await;
    (0..30).for_each(|channel| game.send_packet(Packet::new(channel, LARGEST)).unwrap());
    let mut received = 0;
    while timeout(Duration::from_millis(10), server.expect_batch()).await.is_ok() {
        received += 1;
    }
    assert!(received < 30);

    send(&game, 99);
    assert_eq!(server.expect_channels().await, (30, vec![99]));
}

#[tokio::test(start_paused = true)]
async fn status_is_answered_once_and_reports_throttling() {
    let (game, mut server, _client) = talking(alice()).await;
    for time in [77, 78] {
        let mut status = status(0, time);
        status.throttled = 4;
        server.push_match(RELIABLE, status).await;
        assert_eq!(server.expect_batch().await.echo, time);
    }
    assert_eq!(events(&game).await, "Throttled { count: 8 }");

    send(&game, 1);
    assert_eq!(server.expect_batch().await.echo, 0);
}

#[tokio::test(start_paused = true)]
async fn missing_numbers_and_new_epochs_are_gaps() {
    let (game, mut server, _client) = talking(alice()).await;
    let mut with_gap = delivery(10, 2, &[0, 3]);
    with_gap.packets[0].is_gap = true;
    let mut foreign = delivery(10, 9, &[90]);
    foreign.match_id = 43;
    for delivery in [delivery(10, 0, &[1, 2]), foreign, with_gap, delivery(10, 5, &[4])] {
        server.push_match(RELIABLE, delivery).await;
    }
    assert_eq!(events(&game).await, "1, 2, gap Some(2), 3, gap None, 4");

    let mut moved = delivery(10, 6, &[5]);
    moved.epoch = 2;
    server.push_match(RELIABLE, moved).await;
    server.push_match(RELIABLE, delivery(10, 7, &[91])).await;
    server.push_match(UNRELIABLE, delivery(10, 0, &[92])).await;
    assert_eq!(events(&game).await, "gap None, 5");
}

/// Unreliable packets are dropped while a state is missing, but not behind packets that are only unread.
#[tokio::test(start_paused = true)]
async fn packets_wait_for_their_state() {
    let (game, mut server, _client) = talking(alice()).await;
    server.push_match(RELIABLE, delivery(10, 0, &[1])).await;
    server.push_match(UNRELIABLE, delivery(10, 0, &[2])).await;
    server.push_match(UNRELIABLE, delivery(11, 0, &[90])).await;
    server.push_match(RELIABLE, delivery(11, 1, &[3])).await;
    server.push_match(RELIABLE, delivery(10, 2, &[4])).await;
    server.push_match(UNRELIABLE, delivery(10, 0, &[91])).await;
    assert_eq!(events(&game).await, "1, unreliable 2");

    let reader = game.clone();
    let waiting = tokio::spawn(async move { events(&reader).await });
    tokio::task::yield_now().await;
    let began = Instant::now();
    server.push_state(1, 11, 1).await;
    assert_eq!((waiting.await.unwrap().as_str(), began.elapsed().as_millis()), ("3, 4", 1));
}

#[tokio::test(start_paused = true)]
async fn packets_before_the_join_and_the_end_are_kept() {
    let (client, mut server) = connected(alice()).await;
    let host = async {
        let join = server.expect(JOIN).await;
        server.push_match(RELIABLE, delivery(10, 0, &[1])).await;
        server.push_state(1, 10, 0).await;
        server.reply(&join, with_packets(1)).await;
    };
    let (game, ()) = tokio::join!(MatchClient::join(&client, MODULE, ticket()), host);
    let game = game.unwrap();

    server.push_match(ENDED, MatchResult { match_id: 42, ..MatchResult::default() }).await;
    game.ended().await.unwrap();
    assert_eq!(events(&game).await, "1");
    assert_eq!(game.next_packet().await, None);
}

#[tokio::test(start_paused = true)]
async fn unread_packets_become_one_gap() {
    let (game, mut server, client) = talking(Options { events_max: 1, ..alice() }).await;
    for number in 0..130 {
        let mut delivery = delivery(10, number.into(), &[number]);
        delivery.packets[0].data = Bytes::from_static(LARGEST);
        server.push_match(RELIABLE, delivery).await;
    }
    server.push_match(RELIABLE, status(130, 77)).await;

    assert_eq!((server.expect_batch().await.echo, client.stats().pushes), (77, 0));
    assert_eq!(events(&game).await, "gap None, 128, 129");
}
