//! Slots that move between two groups, of which the second follows the sessions of the first.

mod both;

use proptest::prelude::*;

use super::*;
use both::Both;

fn slot(number: u64) -> u8 {
    crate::slots::of(key(number).0)
}

#[derive(Debug, Clone)]
enum Step {
    /// `astray`: of the group that does not have it.
    Acquire {
        who: usize,
        key: u64,
        modify: bool,
        astray: bool,
    },
    Hear {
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
    /// Whoever has sent a parcel hears that it came, perhaps late, perhaps twice.
    Thank {
        keep: bool,
    },
    /// The second group asks the first which sessions go on.
    Ask,
    /// And hears it, perhaps late, perhaps twice.
    Told {
        keep: bool,
    },
    /// A later start of a provider.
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
        10 => (who.clone(), rarely).prop_map(|(who, keep)| Step::Hear { who, keep }),
        2 => (who.clone(), key.clone(), rarely)
            .prop_map(|(who, key, astray)| Step::Release { who, key, astray }),
        3 => key.prop_map(|key| Step::Give { key }),
        4 => any::<bool>().prop_map(|keep| Step::Arrive { keep }),
        4 => rarely.prop_map(|keep| Step::Thank { keep }),
        1 => Just(Step::Ask),
        2 => any::<bool>().prop_map(|keep| Step::Told { keep }),
        1 => who.clone().prop_map(|who| Step::Login { who }),
        1 => who.prop_map(|who| Step::Silent { who }),
        1 => (0..2usize).prop_map(|group| Step::Lead { group }),
        2 => (0..6_000u64).prop_map(Step::Wait),
    ];
    prop::collection::vec(step, 0..150)
}

proptest! {
    /// Holds: Z-62, S21, I4, I5.
    #[test]
    fn a_record_has_one_holder_wherever_its_slot_is(steps in steps()) {
        let mut both = Both::new();
        for step in &steps {
            both.play(step);
            both.agree()?;
        }
        // Everything comes to rest: what is on its way arrives, and whoever asks is served.
        while !both.parcels.is_empty() {
            both.play(&Step::Arrive { keep: false });
        }
        while !both.thanks.is_empty() {
            both.play(&Step::Thank { keep: false });
        }
        both.wait(12_000);
        (0..3).for_each(|who| both.providers[who].epoch += 1);
        both.play(&Step::Ask);
        both.lists.drain(..both.lists.len() - 1);
        both.play(&Step::Told { keep: false });
        (0..3).for_each(|who| both.login(who));
        for number in 0..2 {
            both.acquire(0, number, true, both.group_of(number));
            while !both.providers[0].inbox.is_empty() {
                both.play(&Step::Hear { who: 0, keep: false });
            }
            prop_assert_eq!(both.providers[0].believes.get(&number).map(|known| known.0), Some(Mode::Modify));
        }
    }
}

/// Holds: S21, I6.
#[test]
fn what_is_held_moves_with_its_slot() {
    let mut both = Both::new();
    both.acquire(0, 0, true, 0);
    both.play(&Step::Hear { who: 0, keep: false });
    let held = both.providers[0].believes[&0];
    both.play(&Step::Give { key: 0 });
    // While it is on its way nobody is granted anything.
    both.acquire(1, 0, true, 0);
    let moved = |action: &Action| matches!(action, Action::Deny { why: Denied::Moved, .. });
    assert!(moved(&both.providers[1].inbox.remove(0).1));
    both.play(&Step::Arrive { keep: true });
    both.acquire(1, 0, true, 1);
    assert!(both.providers[1].inbox.is_empty(), "its holder is asked first");
    let (_, asked) = both.providers[0].inbox[0].clone();
    assert!(matches!(asked, Action::Reduce { seq, .. } if seq == held.1), "{asked:?}");
    both.play(&Step::Hear { who: 0, keep: false });
    both.play(&Step::Hear { who: 1, keep: false });
    let now = both.providers[1].believes[&0];
    assert!(now.0 == Mode::Modify && now.1 > held.1, "numbers go on above those of the group before");
    // It comes again, and changes nothing.
    both.play(&Step::Arrive { keep: false });
    both.play(&Step::Thank { keep: false });
    assert_eq!(both.groups[1].arbiter.lookup(key(0)), [(&NodeId::new("p1").unwrap(), Mode::Modify, now.1)]);
    assert!(both.groups[0].kept.holds.is_empty(), "the group before has forgotten it");
}

/// Who was evicted before the slot moved is named to whoever loads next, though the second group never met him.
///
/// Holds: I9, S21.
#[test]
fn the_evicted_are_named_wherever_the_slot_is() {
    let mut both = Both::new();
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

/// What a provider held in the second group is free when the first has evicted it, and not before.
#[test]
fn sessions_end_everywhere_when_the_first_group_says_so() {
    let mut both = Both::new();
    both.play(&Step::Give { key: 0 });
    both.play(&Step::Arrive { keep: false });
    both.acquire(0, 0, true, 1);
    both.play(&Step::Silent { who: 0 });
    both.wait(11_000);
    let holders = |both: &Both| both.groups[1].arbiter.lookup(key(0)).len();
    assert_eq!(holders(&both), 1, "nobody has said that it is over");
    both.play(&Step::Ask);
    both.play(&Step::Told { keep: false });
    assert_eq!(holders(&both), 0);
}

/// Each kind of group refuses what is for the other.
#[test]
fn sessions_are_given_by_the_first_group_alone() {
    let mut both = Both::new();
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

/// A slot comes back before its first group has heard that it had left: what was held then is over.
#[test]
fn a_slot_that_comes_back_early_is_as_it_was_last() {
    let mut both = Both::new();
    both.acquire(0, 0, true, 0);
    both.play(&Step::Hear { who: 0, keep: false });
    both.play(&Step::Give { key: 0 });
    both.play(&Step::Arrive { keep: false });
    both.acquire(1, 0, true, 1);
    both.play(&Step::Hear { who: 0, keep: false });
    both.play(&Step::Hear { who: 1, keep: false });
    both.play(&Step::Give { key: 0 });
    both.play(&Step::Arrive { keep: false });
    both.play(&Step::Thank { keep: false });
    let held = both.providers[1].believes[&0];
    let holder = (NodeId::new("p1").unwrap(), Mode::Modify, held.1);
    assert_eq!(both.groups[0].arbiter.lookup(key(0)), [(&holder.0, holder.1, holder.2)]);
}

/// The leader that adopts a slot is lost when only a part of it is saved; the next one has it sent again.
#[test]
fn what_has_come_in_part_comes_whole_the_next_time() {
    let mut both = Both::new();
    both.acquire(0, 0, true, 0);
    both.play(&Step::Hear { who: 0, keep: false });
    both.play(&Step::Give { key: 0 });
    let (_, parcel) = both.parcels[0].clone();
    let (mut actions, now) = (Vec::new(), Mono::ZERO);
    both.groups[1].arbiter.step(now, Event::Adopt(Box::new(parcel)), &mut actions);
    for action in actions {
        if let Action::Save(save) = action
            && !matches!(save, Save::Slot { .. })
        {
            both.groups[1].kept.keep(save);
        }
    }
    both.play(&Step::Lead { group: 1 });
    assert!(both.groups[1].arbiter.lookup(key(0)).is_empty());
    both.play(&Step::Arrive { keep: false });
    both.wait(500);
    both.play(&Step::Lead { group: 1 });
    assert_eq!(both.groups[1].arbiter.lookup(key(0)).len(), 1);
}

/// While providers may still say what they hold from before, nobody else is told that it is all.
#[test]
fn nothing_leaves_before_it_is_known_who_holds_what() {
    let settings = Settings { saves: Saves::Grants, grace: Span::secs(5), ..settings() };
    let mut arbiter = Arbiter::new(settings, Mono::ZERO);
    let mut parcels = |now| {
        let mut actions = Vec::new();
        arbiter.step(now, Event::Give { slot: 7, to: "b".into() }, &mut actions);
        actions.iter().filter(|action| matches!(action, Action::Parcel(_))).count()
    };
    assert_eq!((parcels(Mono(4_999_999)), parcels(Mono(5_000_000))), (0, 1));
}

/// A group that has heard of somebody's later end names that one, also when it notices an earlier end itself.
#[test]
fn a_fence_is_never_lowered() {
    let mut both = Both::new();
    let (node, below) = (Some(NodeId::new("p0").unwrap()), Fence::new(Epoch(7), 90));
    let facts = vec![Save::Evicted(Evicted { node: node.clone(), below })];
    let parcel = Parcel { slot: slot(0), moves: 2, seq: 0, facts };
    both.groups[1].step(Mono::ZERO, Event::Adopt(Box::new(parcel)));
    both.groups[1].step(Mono::ZERO, Event::Living { last: 9, living: [2, 3].into() });
    both.acquire(1, 0, true, 1);
    let (_, Action::Grant { grant, .. }) = both.providers[1].inbox.pop().unwrap() else { panic!() };
    assert_eq!(grant.evicted.iter().find(|evicted| evicted.node == node).unwrap().below, below);
}
