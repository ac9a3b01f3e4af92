//! Entries, refunds and the options of queues, with a host that runs its rounds.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use servers::paused;
use wire::arena::Refusal;
use wire::arena::message::Leave;

use super::crashes::play;
use super::game::{FINISH, PANIC, Range, WAIT};
use super::world::{World, arena, eventually, request};
use crate::allocation::seats::Leaver;
use crate::host::Host;
use crate::{
    Allocation, AllocationState, Arena, Dequeued, Error, Hooks, Party, Queue, Removal, RemovalCause,
};

const MINUTE: Duration = Duration::from_secs(60);
/// The record whose two numbers count the charged and the refunded fees.
const FEES: u64 = 0;

/// Each entry costs 1 and doubles the payload. The account `poor` is refused.
pub struct Fixture {
    pub world: World,
    host: Host,
    pub arena: Arena<Range>,
    pub removals: Arc<Mutex<Vec<Removal>>>,
}

impl Fixture {
    pub async fn start(queue: Queue<Range>) -> Self {
        Self::with_matches_per_player(queue, 1).await
    }

    async fn with_matches_per_player(queue: Queue<Range>, count: u32) -> Self {
        let world = World::new(|_| {});
        let host = world.host_with("a", |game, _| game.matches_per_player = count);
        let [charged, refunded] = [(); 2].map(|()| world.rewards.clone());
        let removals = Arc::<Mutex<Vec<_>>>::default();
        let log = removals.clone();
        let hooks = Hooks::new()
            .queue(queue)
            .on_entry(move |tx, entrant| {
                charged.get_or_default(tx, &FEES)?.coins += 1;
                assert_ne!(entrant.account, "cursed", "the hook panics");
                entrant.fee = 1;
                entrant.set_payload(&(2 * entrant.payload::<u32>()?));
                (entrant.account != "poor").then_some(()).ok_or(Error::Unavailable("too poor".to_owned()))
            })
            .on_refund(move |tx, entrant| {
                refunded.get_or_default(tx, &FEES).map(|it| it.results += entrant.fee)
            })
            .on_removal(move |_, removal| {
                log.lock().push(removal.clone());
                assert_ne!(removal.accounts, ["cursed"], "the hook panics");
                Err("the party is removed anyway")
            });
        host.set_hooks(hooks).unwrap();
        host.start();
        eventually(async || (host.placeable() == 1).then_some(())).await;
        Self { arena: arena(&host), world, host, removals }
    }

    pub async fn enqueue<const N: usize>(&self, parties: [Party; N]) {
        self.world.run(|tx| parties.iter().try_for_each(|it| self.arena.enqueue(tx, "q", it))).await.unwrap();
    }

    pub async fn matched(&self, account: &str) -> Allocation {
        eventually(async || self.world.run(|tx| self.arena.open_matches(tx, account)).await.unwrap().pop())
            .await
    }

    async fn proposed(&self, players: [&str; 2]) {
        let status = async || self.world.run(|tx| self.arena.queue_status(tx, players[0])).await.unwrap();
        eventually(async || status().await.filter(|it| it.accept_until.is_some() && it.players == players))
            .await;
    }

    async fn fees(&self, charged: u64, refunded: u64) {
        eventually(async || (self.world.rewards(FEES).await == (charged, refunded)).then_some(())).await;
    }
}

fn solo(account: &str) -> Party {
    Party::new([account]).payload(account, &10u32)
}

#[test]
fn refused_entry_removes_only_its_party() {
    paused(async {
        let it = Fixture::start(Queue::new("q", 2..=2, &1).require("map")).await;
        it.enqueue([solo("ann"), solo("eve").attribute("map", "ice"), solo("poor"), solo("bob")]).await;
        let allocation = it.matched("ann").await;
        assert_eq!(allocation.players, ["ann", "bob"]);
        assert_eq!(it.removals.lock()[0].cause, RemovalCause::EntryRefused("too poor".to_owned()));
        let mut ann = it.world.player(&it.host, "ann", allocation.id).await;
        assert_eq!(play(&it.world, &mut ann, 1, WAIT).await, Some(Ok(21)));
        assert_eq!(it.world.rewards(FEES).await, (2, 0));
        assert_eq!(it.host.list(0).await.unwrap()["queues"][0]["players"], 1);
    });
}

/// Both `on_entry` and `on_removal` panic for one account.
#[test]
fn panic_in_a_hook_removes_only_its_party() {
    paused(async {
        let it = Fixture::start(Queue::new("q", 2..=2, &1).require("map")).await;
        let on_ice = |account| solo(account).attribute("map", "ice");
        it.enqueue([on_ice("cursed"), on_ice("eve"), solo("ann"), solo("bob")]).await;
        assert_eq!(it.matched("ann").await.players, ["ann", "bob"]);

        it.enqueue([on_ice("cat")]).await;
        assert_eq!(it.matched("cat").await.players, ["eve", "cat"]);
        let cause = it.removals.lock()[0].cause.clone();
        assert!(
            matches!(&cause, RemovalCause::EntryRefused(why) if why.contains("the hook panics")),
            "{cause:?}"
        );
        assert_eq!(it.world.rewards(FEES).await, (4, 0));
    });
}

#[test]
fn loop_of_a_host_restarts_after_a_panic() {
    paused(async {
        static RUNS: AtomicU32 = AtomicU32::new(0);
        let it = Fixture::start(Queue::new("q", 2..=2, &1)).await;
        it.host.0.spawn_restarting("a loop", |_| async {
            assert_ne!(RUNS.fetch_add(1, Ordering::Relaxed), 0, "the first run panics");
        });
        eventually(async || (RUNS.load(Ordering::Relaxed) == 2).then_some(())).await;
    });
}

/// Without bullets, `init` fails. Matchmaking tries three times on one fee.
#[test]
fn failed_start_refunds_each_fee_once() {
    paused(async {
        let it = Fixture::start(Queue::new("q", 2..=2, &0)).await;
        it.enqueue([solo("ann"), solo("bob")]).await;
        it.fees(2, 2).await;
        let request = request("r", 0).payload("ann", &3u32);
        let id = it.world.run(|tx| it.arena.allocate(tx, &request)).await.unwrap().id;
        it.fees(4, 4).await;
        let restart_and_cancel = |tx: &mut tables::Tx| {
            it.arena.reallocate(tx, id, 1)?;
            it.arena.cancel(tx, id)?;
            it.arena.cancel(tx, id)
        };
        let cancelled = it.world.run(restart_and_cancel).await.unwrap();
        assert_eq!((cancelled.state, cancelled.seats[0].payload()), (AllocationState::Cancelled, Ok(6u32)));
        assert_eq!(it.world.rewards(FEES).await, (6, 6));
    });
}

#[test]
fn abort_refunds_each_fee() {
    paused(async {
        let it = Fixture::start(Queue::new("q", 2..=2, &1)).await;
        it.enqueue([solo("ann"), solo("bob")]).await;
        let mut ann = it.world.player(&it.host, "ann", it.matched("ann").await.id).await;

        play(&it.world, &mut ann, 1, PANIC).await;
        it.fees(2, 2).await;
    });
}

#[test]
fn match_starts_only_when_all_have_accepted() {
    paused(async {
        let it = Fixture::start(Queue::new("q", 2..=2, &1).accept_within(MINUTE)).await;
        let accept = async |account| it.world.run(|tx| it.arena.accept(tx, account)).await;
        it.enqueue([solo("ann"), solo("declines"), solo("sleeps")]).await;
        it.proposed(["ann", "declines"]).await;
        assert_eq!(accept("sleeps").await.unwrap_err().refusal(), Some(Refusal::NoMatch));
        it.world.run(|tx| it.arena.dequeue(tx, "declines")).await.unwrap();
        it.proposed(["ann", "sleeps"]).await;
        accept("ann").await.unwrap();
        it.world.clock.advance(2 * MINUTE);
        it.enqueue([solo("bob")]).await;
        it.proposed(["ann", "bob"]).await;
        assert_eq!(it.removals.lock()[0].cause, RemovalCause::NotAccepted);
        assert_eq!(it.world.rewards(FEES).await, (0, 0));
        accept("bob").await.and(accept("ann").await).unwrap();
        assert_eq!(it.matched("bob").await.players, ["ann", "bob"]);
    });
}

#[tokio::test]
async fn backfill_replaces_a_player_that_has_left() {
    let it = Fixture::start(Queue::new("q", 2..=3, &1).bots_after(MINUTE).backfill(5 * MINUTE)).await;
    it.enqueue([solo("ann")]).await;
    it.world.clock.advance(MINUTE);
    let Allocation { id, seats, .. } = it.matched("ann").await;
    assert_eq!(seats.iter().map(|seat| seat.is_bot).collect::<Vec<_>>(), [false, true, false]);
    let mut ann = it.world.player(&it.host, "ann", id).await;
    assert_eq!(play(&it.world, &mut ann, 1, WAIT).await, Some(Ok(21)));
    it.enqueue([solo("absent")]).await;
    assert_eq!(it.matched("absent").await.id, id);
    it.host.leave(&ann.connection, &Leave { match_id: id, session: ann.session }).await.unwrap();
    it.enqueue([solo("ann"), solo("bob")]).await;
    assert_eq!(it.matched("bob").await.players, ["bob", "absent"]);
    let mut bob = it.world.player(&it.host, "bob", id).await;
    assert_eq!(play(&it.world, &mut bob, 1, WAIT).await, Some(Ok(41)));
    assert!(it.host.join(&ann.connection, "ann", ann.join.clone()).await.is_err());
    play(&it.world, &mut bob, 2, FINISH).await;
    it.fees(3, 1).await;
    assert!(it.host.replay(id).await.unwrap()["problem"].is_null());
}

/// A provider whose clock is an hour ahead has queued the party.
#[test]
fn party_from_the_future_gets_its_bots() {
    paused(async {
        let it = Fixture::start(Queue::new("q", 2..=3, &1).bots_after(Duration::from_secs(2))).await;
        let allocator = &it.host.0.allocator;
        let enqueue = it.world.run(|tx| {
            it.arena.enqueue(tx, "q", &solo("ann"))?;
            let key = (allocator.module, it.arena.queued(tx, "ann")?.unwrap());
            allocator.tables.parties.get_mut(tx, &key)?.unwrap().since_ms += 3_600_000;
            Ok(())
        });
        enqueue.await.unwrap();

        assert_eq!(it.matched("ann").await.players, ["ann"]);
    });
}

#[test]
fn backfill_gives_no_player_a_second_seat() {
    paused(async {
        let queue = Queue::new("q", 2..=3, &1).fill_wait(Duration::ZERO).backfill(5 * MINUTE);
        let it = Fixture::with_matches_per_player(queue, 2).await;
        it.enqueue([solo("ann"), solo("bob")]).await;
        let id = it.matched("ann").await.id;
        it.world.player(&it.host, "ann", id).await;

        it.enqueue([solo("ann")]).await;
        let party = it.world.run(|tx| it.arena.queued(tx, "ann")).await.unwrap().unwrap();
        let forced = it.world.run(|tx| it.host.0.allocator.backfill(tx, id, party, 0)).await;
        assert_eq!(forced, Err(Refusal::NoMatch.into()));
        it.enqueue([solo("eve")]).await;
        assert_eq!(it.matched("eve").await.players, ["ann", "bob", "eve"]);
    });
}

#[test]
fn older_match_is_not_the_outcome_of_a_queue_entry() {
    paused(async {
        let it = Fixture::with_matches_per_player(Queue::new("q", 2..=2, &1), 2).await;
        let dequeue = async || it.world.run(|tx| it.arena.dequeue(tx, "ann")).await.unwrap();
        let awaited = async || it.host.awaited_ticket("ann").await.map(|ticket| ticket.match_id);
        it.enqueue([solo("ann"), solo("bob")]).await;
        let older = it.matched("ann").await.id;
        it.world.player(&it.host, "ann", older).await;
        assert_eq!((dequeue().await, awaited().await), (Dequeued::Matched(older), Ok(older)));

        it.enqueue([solo("ann")]).await;
        assert_eq!(awaited().await, Err(Refusal::Queued.into()));
        assert_eq!([dequeue().await, dequeue().await], [Dequeued::Cancelled, Dequeued::NotQueued]);
        assert_eq!(awaited().await, Err(Refusal::NoMatch.into()));
        assert_eq!(it.host.ticket("ann", 0).await.unwrap().match_id, older);

        it.enqueue([solo("ann"), solo("eve")]).await;
        let newer = it.matched("eve").await.id;
        assert_eq!(dequeue().await, Dequeued::Matched(newer));
        let ann = [Leaver { account: "ann".to_owned(), ticket: 0, is_barred: false }];
        it.world.run(|tx| it.host.0.allocator.leave(tx, &ann, newer)).await.unwrap();
        assert_eq!(dequeue().await, Dequeued::NotQueued);
    });
}

#[test]
fn lobby_takes_a_typed_code_and_starts_for_its_leader() {
    paused(async {
        let Fixture { world, arena, .. } = Fixture::start(Queue::new("q", 2..=2, &1).teams(2)).await;
        let open = async || world.run(|tx| arena.open_lobby(tx, "q", &solo("ann"))).await.unwrap();
        let code = open().await;
        assert_eq!(open().await, code);
        let typed = format!(" {}-{}\n", code[..4].to_lowercase(), code[4..].replace('0', "O"));
        let join = async |account| {
            world.run(|tx| arena.join_lobby(tx, &typed, &solo(account))).await.map_err(|it| it.refusal())
        };
        let start =
            async |account| world.run(|tx| arena.start_lobby(tx, account)).await.map_err(|it| it.refusal());
        assert_eq!(start("ann").await, Err(Some(Refusal::RequestInvalid)));
        assert_eq!(
            [join("bob").await, join("bob").await, join("eve").await],
            [Ok(()), Ok(()), Err(Some(Refusal::Full))]
        );
        assert_eq!(start("bob").await, Err(Some(Refusal::NoLobby)));
        world.run(|tx| arena.dequeue(tx, "ann")).await.unwrap();
        join("eve").await.unwrap();
        assert_eq!(
            start("bob").await.unwrap().seats.iter().map(|seat| seat.team).collect::<Vec<_>>(),
            [0, 1]
        );
        assert_eq!(join("ann").await, Err(Some(Refusal::NoLobby)));
    });
}
