//! The packets of a match with a fixed rate, and clients that no SDK would be.

use std::time::Duration;

use servers::paused;
use wire::arena::message::Leave;
use wire::arena::packets::{Batch, Outgoing};
use wire::arena::timed::PacketJoin;

use super::world::{Player, World, eventually, request};
use crate::host::Host;

struct Table {
    world: World,
    host: Host,
    id: u64,
}

impl Table {
    async fn new() -> Self {
        let world = World::new(|_| {});
        let host = world.host_with("a", |game, _| game.has_packets = true);
        host.start();
        let id = world.allocate(&host, &request("r", 1).public()).await.id;
        Self { world, host, id }
    }

    async fn join(&self, account: &'static str, accepts_packets: bool) -> Player {
        let mut player = self.world.player(&self.host, account, self.id).await;
        let mut join = PacketJoin::from(player.join.clone());
        join.accepts_packets = accepts_packets.into();
        player.session =
            self.host.packet_join(&player.connection, account, join).await.unwrap().joined.session;
        player
    }

    fn batch(&self, from: &Player, sequence: u64) -> Batch {
        let mut batch = Batch::default();
        batch.match_id = self.id;
        batch.session = from.session;
        batch.sequence = sequence;
        batch
    }

    fn send(&self, from: &Player, sequence: u64, change: impl FnOnce(&mut Outgoing)) {
        let mut batch = self.batch(from, sequence);
        batch.packets.push(Outgoing::default());
        change(&mut batch.packets[0]);
        self.host.forward(&from.connection, batch);
    }

    /// Returns the channels of a player's packets so far; `None` is a gap.
    fn received(&self, player: &Player) -> Vec<Option<u32>> {
        let deliveries = self.world.network.packets.lock();
        let own = deliveries.iter().filter(|(to, _)| *to == player.connection);
        own.flat_map(|(_, it)| &it.packets).map(|packet| (!packet.is_gap).then_some(packet.channel)).collect()
    }

    fn last_status(&self, player: &Player) -> Option<u64> {
        let deliveries = self.world.network.packets.lock();
        deliveries.iter().rfind(|(to, it)| *to == player.connection && it.time != 0).map(|(_, it)| it.time)
    }
}

#[test]
fn spectator_sends_none_and_gets_only_those_to_all() {
    paused(async {
        let table = Table::new().await;
        let ann = table.join("ann", true).await;
        let bob = table.join("bob", true).await;
        let eve = table.join("eve", true).await;

        table.send(&eve, 0, |it| it.channel = 9);
        table.send(&ann, 0, |it| it.channel = 1);
        table.send(&ann, 1, |it| (it.channel, it.to) = (2, vec![1, 1, 2]));
        assert_eq!(
            [&ann, &bob, &eve].map(|it| table.received(it)),
            [vec![], vec![Some(1), Some(2)], vec![Some(1)]]
        );
    });
}

#[test]
fn released_client_and_leaver_get_no_packet() {
    paused(async {
        let table = Table::new().await;
        let ann = table.join("ann", true).await;
        let bob = table.join("bob", true).await;
        let eve = table.join("eve", false).await;
        table.host.leave(&bob.connection, &Leave { match_id: table.id, session: bob.session }).await.unwrap();

        table.send(&ann, 0, |it| it.channel = 1);
        table.send(&bob, 0, |it| it.channel = 2);
        assert!([&ann, &bob, &eve].iter().all(|it| table.received(it).is_empty()));
        assert_eq!(table.last_status(&eve), None);
    });
}

#[test]
fn lost_late_and_oversized_batches_are_gaps() {
    paused(async {
        let table = Table::new().await;
        let ann = table.join("ann", true).await;
        let bob = table.join("bob", true).await;

        table.send(&ann, 1, |it| it.channel = 1);
        table.send(&ann, 0, |it| it.channel = 0);
        table.send(&ann, 2, |it| it.data = vec![0; 16 * 1024 + 1].into());
        table.send(&ann, 3, |it| it.channel = 3);
        table.send(&ann, u64::MAX, |it| it.channel = 4);
        assert_eq!(table.received(&bob), [None, Some(1), None, Some(3), None, Some(4)]);
    });
}

#[test]
fn slow_receiver_gets_only_reliable_packets() {
    paused(async {
        let table = Table::new().await;
        let ann = table.join("ann", true).await;
        let bob = table.join("bob", true).await;
        eventually(async || table.last_status(&bob)).await;
        table.send(&ann, 0, |it| (it.channel, it.is_unreliable) = (1, true));

        // Sleep: the status stays unanswered.
        tokio::time::sleep(Duration::from_millis(1_500)).await;
        table.send(&ann, 0, |it| (it.channel, it.is_unreliable) = (2, true));
        table.send(&ann, 0, |it| it.channel = 3);

        let mut answer = table.batch(&bob, 0);
        answer.echo = table.last_status(&bob).unwrap();
        table.host.forward(&bob.connection, answer);
        table.send(&ann, 1, |it| (it.channel, it.is_unreliable) = (4, true));
        assert_eq!(table.received(&bob), [Some(1), Some(3), Some(4)]);
    });
}

#[test]
fn packet_names_the_tick_of_its_senders_join() {
    paused(async {
        let table = Table::new().await;
        let bob = table.join("bob", true).await;
        let before = table.world.network.states.lock().last().unwrap().1.tick;
        let ann = table.join("ann", true).await;

        table.send(&ann, 0, |it| it.channel = 1);
        let deliveries = table.world.network.packets.lock();
        let (to, delivery) = deliveries.last().unwrap();
        assert!(*to == bob.connection && delivery.tick > before, "{delivery:?}");
    });
}
