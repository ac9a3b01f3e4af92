//! Allocation, capacity, seats and exact cancellation.

use servers::paused;
use tables::Tx;
use wire::arena::Refusal;

use super::game::Range;
use super::world::{World, arena, eventually, record, request};
use crate::allocation::Allocator;
use crate::host::Host;
use crate::simulation::Identity;
use crate::storage::records::HostRecord;
use crate::storage::{DATA, HEADS};
use crate::{AllocationState, Config, Dequeued, Error, MatchRequest, Party, Queue};

use AllocationState::{Allocated, Cancelled, Draining, Ended, Failed, Ready};

#[derive(Debug, Clone, Copy, PartialEq)]
enum Step {
    Allocate,
    /// From the instance of this generation.
    Ready(u64),
    Cancel,
    /// A failure or a timeout of the first start.
    Fail,
    Reallocate,
    End,
}

const STEPS: [Step; 7] =
    [Step::Allocate, Step::Ready(1), Step::Ready(2), Step::Cancel, Step::Fail, Step::Reallocate, Step::End];

/// The specification: the state and the generation after a step.
fn expected(before: (AllocationState, u64), step: Step) -> (AllocationState, u64) {
    match (before, step) {
        ((Allocated, generation), Step::Ready(of)) if of == generation => (Ready, generation),
        ((Allocated | Failed, generation), Step::Cancel) => (Cancelled, generation),
        ((Ready, generation), Step::Cancel) => (Draining, generation),
        ((Allocated, 1), Step::Fail) => (Failed, 1),
        ((Failed, 1), Step::Reallocate) => (Allocated, 2),
        ((Ready | Draining, generation), Step::End) => (Ended, generation),
        _ => before,
    }
}

fn identity(allocator: &Allocator, tx: &mut Tx, id: u64) -> Result<Identity, Error> {
    let record = allocator.existing(tx, id)?;
    Ok(Identity { instance: record.instance, build: record.build, content: record.content })
}

fn interleave(allocator: &Allocator, tx: &mut Tx, hosts: &[HostRecord], steps: &[Step]) -> Result<(), Error> {
    let (request, config) = (request("r", 1).erased, Config::default());
    let (id, mut model) = (allocator.allocate(tx, &request, (&config, hosts))?.id, (Allocated, 1));
    for &step in steps {
        let before = model.0;
        model = expected(model, step);
        let is_running = matches!(model.0, Ready | Draining);
        match step {
            Step::Allocate => assert_eq!(allocator.allocate(tx, &request, (&config, hosts))?.id, id),
            Step::Ready(generation) => {
                let identity = identity(allocator, tx, id)?;
                let runs = allocator.ready(tx, (id, generation), Some(&identity), hosts)?;
                assert_eq!(runs, is_running && generation == model.1, "{steps:?}");
            }
            Step::Cancel => drop(allocator.cancel(tx, id)?),
            Step::Fail => allocator.fail(tx, (id, 1), "failed", hosts)?,
            Step::Reallocate => drop(allocator.reallocate(tx, (id, 1), hosts)?),
            // Only a running match gets a result.
            Step::End if before == Allocated => {}
            Step::End => allocator.end(tx, id)?,
        }
        let stored = allocator.existing(tx, id)?;
        assert_eq!((stored.state(), stored.generation), model, "{steps:?}");
        let (is_live, mut reserved) = (is_running || model.0 == Allocated, 0);
        for host in hosts {
            let key = (allocator.module, host.node.clone());
            reserved += allocator.tables.reservations.get(tx, &key)?.map_or(0, |it| it.matches.len());
        }
        let seated = allocator.player(tx, "ann")?.match_id == id;
        assert_eq!((reserved, seated), (usize::from(is_live), is_live), "{steps:?}");
    }
    Ok(())
}

/// Each step is one serializable transaction, so the orders of the steps are all interleavings.
/// Holds: M-03, M-06, M-07, M-08, M-09, M-10, M-11, M-12.
#[test]
fn every_interleaving_follows_the_specification() {
    paused(async {
        let world = World::new(|_| {});
        let (a, b) = (world.host("a"), world.host("b"));
        let hosts = [record(&a), record(&b)];
        for number in 0..STEPS.len().pow(4) {
            let steps = [0, 1, 2, 3].map(|digit| STEPS[number / STEPS.len().pow(digit) % STEPS.len()]);
            let undone = Error::invalid("undone");
            let ran = world
                .run(|tx| interleave(&a.0.allocator, tx, &hosts, &steps).and(Err::<(), _>(undone.clone())))
                .await;
            assert_eq!(ran, Err(undone), "{steps:?}");
        }
    });
}

/// Holds: M-04, M-05.
#[test]
fn ready_with_another_identity_fails_the_start() {
    paused(async {
        let world = World::new(|_| {});
        let host = world.host("a");
        let changes: [fn(&mut Identity); 3] =
            [|it| it.instance ^= 1, |it| it.build.push('x'), |it| it.content ^= 1];
        for (number, change) in changes.into_iter().enumerate() {
            let (id, allocator) =
                (world.allocate(&host, &request(&number.to_string(), 1)).await.id, &host.0.allocator);
            assert_eq!(host.ticket("ann", id).await, Err(Refusal::Starting.into()));
            let mut reported = world.run(|tx| identity(allocator, tx, id)).await.unwrap();
            change(&mut reported);
            assert_eq!(world.run(|tx| allocator.ready(tx, (id, 1), Some(&reported), &[])).await, Ok(false));
            assert_eq!((state(&world, &host, id).await, world.reserved().await), (Failed, vec![]));
        }
    });
}

async fn state(world: &World, host: &Host, id: u64) -> AllocationState {
    world.run(|tx| arena(host).allocation(tx, id)).await.unwrap().unwrap().state
}

/// Cancels before, during and after a real start. Either no trace of the match remains, or it drains to a result.
/// Holds: M-07, M-08.
#[test]
fn cancel_racing_a_start_leaves_nothing_behind() {
    paused(async {
        let world = World::new(|_| {});
        let (host, mut seen) = (world.start("a"), Vec::new());
        for round in 0..3 {
            let gate = if round == 1 { Some(world.pause("a").await) } else { None };
            let id = world.allocate(&host, &request(&round.to_string(), 1)).await.id;
            match round {
                0 => {}
                1 => drop(eventually(async || host.0.inbox(id)).await),
                _ => eventually(async || (state(&world, &host, id).await == Ready).then_some(())).await,
            }
            seen.push(world.run(|tx| arena(&host).cancel(tx, id)).await.unwrap().state);
            drop(gate);
            eventually(async || {
                (world.reserved().await.is_empty() && host.0.inbox(id).is_none()).then_some(())
            })
            .await;
            let has_result = arena(&host).result(id).await.unwrap().is_some();
            assert_eq!(has_result, seen.last() == Some(&Draining));
            assert!(host.0.store.all(HEADS).await.unwrap().is_empty());
            assert_eq!(
                host.0.store.page(DATA, &host.0.store.key(&[id]), None, 9).await.unwrap().is_empty(),
                !has_result
            );
        }
        assert_eq!(seen[1..], [Cancelled, Draining]);
    });
}

#[test]
fn match_is_listed_as_starting_until_it_is_ready() {
    paused(async {
        let world = World::new(|_| {});
        let host = world.start("a");
        let gate = world.pause("a").await;
        let id = world.allocate(&host, &request("r", 1)).await.id;
        assert_eq!(host.starting().await.unwrap(), [id]);

        drop(gate);
        eventually(async || (state(&world, &host, id).await == Ready).then_some(())).await;
        assert_eq!(host.starting().await.unwrap(), [0u64; 0]);
    });
}

/// Holds: M-11.
#[test]
fn failed_init_releases_its_reservation() {
    paused(async {
        let world = World::new(|_| {});
        let host = world.start("a");
        let id = world.allocate(&host, &request("r", 0)).await.id;
        eventually(async || (state(&world, &host, id).await == Failed).then_some(())).await;
        let again = world.allocate(&host, &request("r", 0)).await;
        assert_eq!(
            (again.id, again.generation, &*again.failure),
            (id, 1, "failed to create the match: no bullets")
        );
        assert_eq!(world.reserved().await, [0u64; 0]);
    });
}

#[test]
fn invalid_requests_are_refused_without_a_trace() {
    paused(async {
        let world = World::new(|_| {});
        let host = world.host("a");
        let id = world.allocate(&host, &request("r", 1)).await.id;
        let new = |id: &str| MatchRequest::<Range>::new(id, &1);
        let cases = [
            (request("r", 2), Refusal::RequestConflict),
            (new("s").player("eve").player("bob"), Refusal::PlayerBusy),
            (new("s").player("eve").region("mars"), Refusal::NoCapacity),
            (new("s"), Refusal::RequestInvalid),
            (new("").player("eve"), Refusal::RequestInvalid),
            (new("_party-1").player("eve"), Refusal::RequestInvalid),
            (new("s").party(["eve", "eve"]), Refusal::RequestInvalid),
            (new("s").player("e\nve"), Refusal::RequestInvalid),
            (new("s").open_seats(u32::MAX), Refusal::RequestInvalid),
        ];
        for (request, refusal) in cases {
            let allocate = |tx: &mut Tx| match host.0.allocator.allocate(
                tx,
                &request.erased,
                (&world.config, &[record(&host)]),
            ) {
                Err(Error::Refused(refusal, _)) => Ok(Some(refusal)),
                other => other.map(|_| None),
            };
            assert_eq!(world.run(allocate).await, Ok(Some(refusal)));
        }
        assert_eq!(
            (world.reserved().await, world.run(|tx| arena(&host).current(tx, "eve")).await),
            (vec![id], Ok(None))
        );
    });
}

/// Holds: M-58.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_allocators_fill_hosts_exactly() {
    let world = std::sync::Arc::new(World::new(|config| config.capacity = 5));
    let host = world.host("a");
    let region = |number: usize| ["eu", "us"][number % 2].to_owned();
    let hosts: Vec<_> =
        (0..20).map(|n| HostRecord { node: format!("h{n}"), region: region(n), ..record(&host) }).collect();
    let mut tasks = tokio::task::JoinSet::new();
    for _ in 0..8 {
        let (world, host, hosts) = (world.clone(), host.clone(), hosts.clone());
        tasks.spawn(async move {
            let mut placed = Vec::new();
            for number in 0..60 {
                let request =
                    MatchRequest::<Range>::new(number.to_string(), &1).open_seats(2).region("eu").erased;
                let allocated =
                    world.run(|tx| host.0.allocator.allocate(tx, &request, (&world.config, &hosts))).await;
                placed.push(allocated.map(|it| (it.id, it.host)).map_err(|error| error.refusal()));
            }
            placed
        });
    }
    let all = tasks.join_all().await;
    assert!(all.iter().all(|placed| *placed == all[0]));
    assert!(all[0][50..].iter().all(|placed| *placed == Err(Some(Refusal::NoCapacity))));
    for host in hosts {
        let count = all[0].iter().flatten().filter(|(_, node)| *node == host.node).count();
        assert_eq!(count, if host.region == "eu" { 5 } else { 0 });
    }
}

/// Holds: M-14.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_of_64_gets_the_last_seat() {
    let world = std::sync::Arc::new(World::new(|_| {}));
    let host = world.host("a");
    let id = world.allocate(&host, &request("r", 1).open_seats(1)).await.id;
    let mut tasks = tokio::task::JoinSet::new();
    for number in 0..64 {
        let (world, arena) = (world.clone(), arena(&host));
        tasks.spawn(async move { world.run(|tx| arena.reserve_seat(tx, id, &format!("p{number}"))).await });
    }
    let (admitted, refused): (Vec<_>, Vec<_>) = tasks.join_all().await.into_iter().partition(Result::is_ok);
    assert_eq!((admitted, refused), (vec![Ok(2)], vec![Err(Refusal::Full.into()); 63]));
}

#[test]
fn party_is_cancelled_or_matched_but_never_both() {
    paused(async {
        let world = World::new(|_| {});
        let host = world.host("a");
        host.set_hooks(crate::Hooks::new().queue(Queue::<Range>::new("trio", 3..=3, &1))).unwrap();
        let (arena, hosts) = (arena(&host), [record(&host)]);
        let enqueue = async |party: Party| {
            world.run(|tx| arena.enqueue(tx, "trio", &party)).await.map_err(|it| it.refusal())
        };
        let form = async || {
            let parties = host.0.allocator.tables.parties.scan(.., 9).await.unwrap();
            parties.iter().map(|((_, id), _)| *id).collect::<Vec<_>>()
        };
        let allocate = async |group: &[u64]| {
            world
                .run(|tx| {
                    host.0
                        .allocator
                        .allocate_group(tx, host.0.hooks()?.queue("trio")?, group, &world.config, &hosts)
                        .map(drop)
                })
                .await
        };
        for party in [Party::new(["ann", "bob"]), Party::new(["ann", "bob"]), Party::new(["eve"])] {
            assert_eq!(enqueue(party).await, Ok(()));
        }
        assert_eq!(enqueue(Party::new(["joe", "bob"])).await, Err(Some(Refusal::PlayerBusy)));
        assert_eq!(enqueue(Party::new(["a", "b", "c", "d"])).await, Err(Some(Refusal::RequestInvalid)));
        assert_eq!(host.ticket("bob", 0).await, Err(Refusal::Queued.into()));

        let stale = form().await;
        assert_eq!(world.run(|tx| arena.dequeue(tx, "eve")).await, Ok(Dequeued::Cancelled));
        assert_eq!(allocate(&stale).await, Err(Refusal::NoMatch.into()));
        assert_eq!((form().await, world.reserved().await), (vec![stale[0]], vec![]));

        enqueue(Party::new(["joe"])).await.unwrap();
        let group = form().await;
        assert_eq!((allocate(&group).await, allocate(&group).await), (Ok(()), Err(Refusal::NoMatch.into())));
        let [id] = world.reserved().await[..] else { panic!("not one allocation") };
        assert_eq!(world.run(|tx| arena.dequeue(tx, "bob")).await, Ok(Dequeued::Matched(id)));
        assert_eq!(world.run(|tx| arena.dequeue(tx, "eve")).await, Ok(Dequeued::NotQueued));
    });
}
