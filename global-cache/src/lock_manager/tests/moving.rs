//! Slot migration between the first shard and an additional one.

mod two_shards;

use proptest::prelude::*;

use super::*;
use two_shards::TwoShards;

fn slot(number: u64) -> u8 {
    crate::slots::of(key(number).0)
}

#[derive(Debug, Clone)]
enum Step {
    /// `astray`: sent to the shard that does not own the record.
    Acquire {
        who: usize,
        key: u64,
        modify: bool,
        astray: bool,
    },
    Deliver {
        who: usize,
        keep: bool,
    },
    Release {
        who: usize,
        key: u64,
        astray: bool,
    },
    Give {
        key: u64,
    },
    Arrive {
        keep: bool,
    },
    /// Delivers a transfer's acknowledgement, possibly late or twice.
    Acknowledge {
        keep: bool,
    },
    /// The second shard requests the live sessions.
    PollLiving,
    /// Delivers that list, possibly late or twice.
    DeliverLiving {
        keep: bool,
    },
    /// A provider restarts.
    Login {
        who: usize,
    },
    Silent {
        who: usize,
    },
    Lead {
        group: usize,
    },
    Wait(u64),
}

fn steps() -> impl Strategy<Value = Vec<Step>> {
    let (who, key, rarely) = (0..3usize, 0..2u64, prop::bool::weighted(0.1));
    let step = prop_oneof![
        8 => (who.clone(), key.clone(), any::<bool>(), rarely)
            .prop_map(|(who, key, modify, astray)| Step::Acquire { who, key, modify, astray }),
        10 => (who.clone(), rarely).prop_map(|(who, keep)| Step::Deliver { who, keep }),
        2 => (who.clone(), key.clone(), rarely)
            .prop_map(|(who, key, astray)| Step::Release { who, key, astray }),
        3 => key.prop_map(|key| Step::Give { key }),
        4 => any::<bool>().prop_map(|keep| Step::Arrive { keep }),
        4 => rarely.prop_map(|keep| Step::Acknowledge { keep }),
        1 => Just(Step::PollLiving),
        2 => any::<bool>().prop_map(|keep| Step::DeliverLiving { keep }),
        1 => who.clone().prop_map(|who| Step::Login { who }),
        1 => who.prop_map(|who| Step::Silent { who }),
        1 => (0..2usize).prop_map(|group| Step::Lead { group }),
        2 => (0..6_000u64).prop_map(Step::Wait),
    ];
    prop::collection::vec(step, 0..150)
}

proptest! {
    /// Holds: Z-62.
    #[test]
    fn grants_never_conflict_while_slots_move(steps in steps()) {
        let mut both = TwoShards::new();
        for step in &steps {
            both.play(step);
            both.agree()?;
        }
        // Quiesce: deliver everything, and check that acquires succeed.
        while !both.parcels.is_empty() {
            both.play(&Step::Arrive { keep: false });
        }
        while !both.acks.is_empty() {
            both.play(&Step::Acknowledge { keep: false });
        }
        both.wait(12_000);
        (0..3).for_each(|who| both.providers[who].epoch += 1);
        both.play(&Step::PollLiving);
        both.lists.drain(..both.lists.len() - 1);
        both.play(&Step::DeliverLiving { keep: false });
        (0..3).for_each(|who| both.login(who));
        for number in 0..2 {
            both.acquire(0, number, true, both.group_of(number));
            while !both.providers[0].inbox.is_empty() {
                both.play(&Step::Deliver { who: 0, keep: false });
            }
            prop_assert_eq!(both.providers[0].grants.get(&number).map(|known| known.0), Some(Mode::Modify));
        }
    }
}

#[test]
fn grants_move_with_their_slot() {
    let mut both = TwoShards::new();
    both.acquire(0, 0, true, 0);
    both.play(&Step::Deliver { who: 0, keep: false });
    let held = both.providers[0].grants[&0];
    both.play(&Step::Give { key: 0 });
    // Nothing is granted during the move.
    both.acquire(1, 0, true, 0);
    let moved = |action: &Action| matches!(action, Action::Deny { why: Denied::Moved, .. });
    assert!(moved(&both.providers[1].inbox.remove(0).1));
    both.play(&Step::Arrive { keep: true });
    both.acquire(1, 0, true, 1);
    assert!(both.providers[1].inbox.is_empty(), "the holder must reduce first");
    let (_, asked) = both.providers[0].inbox[0].clone();
    assert!(matches!(asked, Action::Reduce { seq, .. } if seq == held.1), "{asked:?}");
    both.play(&Step::Deliver { who: 0, keep: false });
    both.play(&Step::Deliver { who: 1, keep: false });
    let now = both.providers[1].grants[&0];
    assert!(now.0 == Mode::Modify && now.1 > held.1, "grant numbers continue above the previous shard's");
    // A duplicate transfer has no effect.
    both.play(&Step::Arrive { keep: false });
    both.play(&Step::Acknowledge { keep: false });
    assert_eq!(both.groups[1].core.lookup(key(0)), [(&NodeId::new("p1").unwrap(), Mode::Modify, now.1)]);
    assert!(both.groups[0].kept.holds.is_empty(), "the previous shard has dropped it");
}

/// An eviction before the move is reported, although the second shard never saw that provider.
#[test]
fn evictions_move_with_the_slot() {
    let mut both = TwoShards::new();
    both.acquire(0, 0, true, 0);
    both.play(&Step::Silent { who: 0 });
    both.wait(11_000);
    both.play(&Step::Give { key: 0 });
    both.play(&Step::Arrive { keep: false });
    both.acquire(1, 0, true, 1);
    let (_, Action::Grant { grant, .. }) = both.providers[1].inbox.pop().unwrap() else { panic!() };
    let named = |evicted: &&Evicted| evicted.node == Some(NodeId::new("p0").unwrap());
    assert!(grant.evicted.iter().any(|evicted| named(&evicted)), "{grant:?}");
}

/// Grants in the second shard are freed only once the first reports the eviction.
#[test]
fn first_shard_ends_sessions_in_all_shards() {
    let mut both = TwoShards::new();
    both.play(&Step::Give { key: 0 });
    both.play(&Step::Arrive { keep: false });
    both.acquire(0, 0, true, 1);
    both.play(&Step::Silent { who: 0 });
    both.wait(11_000);
    let holders = |both: &TwoShards| both.groups[1].core.lookup(key(0)).len();
    assert_eq!(holders(&both), 1, "the eviction is not reported yet");
    both.play(&Step::PollLiving);
    both.play(&Step::DeliverLiving { keep: false });
    assert_eq!(holders(&both), 0);
}

#[test]
fn only_the_first_shard_creates_sessions() {
    let mut both = TwoShards::new();
    let (conn, node) = (Generation(90), NodeId::new("x").unwrap());
    let login = Event::Login { conn, node: node.clone(), epoch: Epoch(1), storages: Vec::new() };
    let join = Event::Join { conn, node, epoch: Epoch(1), fence: Fence::new(Epoch(1), 99) };
    for (group, event, why) in [
        (1, login, Refused::Follows),
        (0, join, Refused::Keeps),
        (1, Event::AskLiving { conn }, Refused::NotFirst),
    ] {
        assert_eq!(both.groups[group].step(Mono::ZERO, event), [Action::Refuse { conn, why }]);
    }
}

/// The slot returns before its first move is acknowledged.
#[test]
fn slot_returning_early_has_its_latest_state() {
    let mut both = TwoShards::new();
    both.acquire(0, 0, true, 0);
    both.play(&Step::Deliver { who: 0, keep: false });
    both.play(&Step::Give { key: 0 });
    both.play(&Step::Arrive { keep: false });
    both.acquire(1, 0, true, 1);
    both.play(&Step::Deliver { who: 0, keep: false });
    both.play(&Step::Deliver { who: 1, keep: false });
    both.play(&Step::Give { key: 0 });
    both.play(&Step::Arrive { keep: false });
    both.play(&Step::Acknowledge { keep: false });
    let held = both.providers[1].grants[&0];
    let holder = (NodeId::new("p1").unwrap(), Mode::Modify, held.1);
    assert_eq!(both.groups[0].core.lookup(key(0)), [(&holder.0, holder.1, holder.2)]);
}

/// The adopting leader fails after saving part of the slot, and the transfer is repeated.
#[test]
fn partial_adoption_is_completed_on_retry() {
    let mut both = TwoShards::new();
    both.acquire(0, 0, true, 0);
    both.play(&Step::Deliver { who: 0, keep: false });
    both.play(&Step::Give { key: 0 });
    let (_, parcel) = both.parcels[0].clone();
    let (mut actions, now) = (Vec::new(), Mono::ZERO);
    both.groups[1].core.step(now, Event::Adopt(Box::new(parcel)), &mut actions);
    for action in actions {
        if let Action::Save(save) = action
            && !matches!(save, Save::Slot { .. })
        {
            both.groups[1].kept.keep(save);
        }
    }
    both.play(&Step::Lead { group: 1 });
    assert!(both.groups[1].core.lookup(key(0)).is_empty());
    both.play(&Step::Arrive { keep: false });
    both.wait(500);
    both.play(&Step::Lead { group: 1 });
    assert_eq!(both.groups[1].core.lookup(key(0)).len(), 1);
}

/// Providers may still reassert grants, so the slot's state is incomplete.
#[test]
fn no_slot_moves_during_the_grace_period() {
    let settings = Settings { saves: Saves::Grants, grace: Span::secs(5), ..settings() };
    let mut core = Arbiter::new(settings, Mono::ZERO);
    let mut parcels = |now| {
        let mut actions = Vec::new();
        core.step(now, Event::Give { slot: 7, to: "b".into() }, &mut actions);
        actions.iter().filter(|action| matches!(action, Action::Parcel(_))).count()
    };
    assert_eq!((parcels(Mono(4_999_999)), parcels(Mono(5_000_000))), (0, 1));
}

/// A shard keeps a node's later eviction when it sees an earlier one.
#[test]
fn a_fence_is_never_lowered() {
    let mut both = TwoShards::new();
    let (node, below) = (Some(NodeId::new("p0").unwrap()), Fence::new(Epoch(7), 90));
    let facts = vec![Save::Evicted(Evicted { node: node.clone(), below })];
    let parcel = SlotTransfer { slot: slot(0), moves: 2, seq: 0, facts };
    both.groups[1].step(Mono::ZERO, Event::Adopt(Box::new(parcel)));
    both.groups[1].step(Mono::ZERO, Event::Living { last: 9, living: [2, 3].into() });
    both.acquire(1, 0, true, 1);
    let (_, Action::Grant { grant, .. }) = both.providers[1].inbox.pop().unwrap() else { panic!() };
    assert_eq!(grant.evicted.iter().find(|evicted| evicted.node == node).unwrap().below, below);
}

/// The leader resends these slots, so a wrong list would leave a slot without a shard.
#[test]
fn slot_is_leaving_until_its_transfer_is_acknowledged() {
    let mut both = TwoShards::new();
    both.play(&Step::Give { key: 0 });
    both.play(&Step::Lead { group: 0 });
    both.play(&Step::Arrive { keep: false });
    assert_eq!(both.groups[0].core.leaving(), [(slot(0), "b".to_owned())]);
    both.play(&Step::Acknowledge { keep: false });
    assert_eq!(both.groups[0].core.leaving(), []);
}
