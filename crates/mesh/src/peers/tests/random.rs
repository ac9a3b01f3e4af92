//! Property tests: the invariants hold for any order of events.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::*;

/// Arbitrary events for two nodes, three slots and six connections.
fn events() -> impl Strategy<Value = Event> {
    let node = || (0..3_usize).prop_map(|n| id(["a", "b", "c"][n]));
    let generation = || (1..7_u64).prop_map(Generation);
    let epoch = || (1..4_u64).prop_map(Epoch);
    let slot = || (1..4_u64).prop_map(Slot);
    let listed = (node(), epoch(), 1..4_u8, any::<bool>()).prop_map(|(node, epoch, port, known)| Listed {
        node: known.then_some((node, epoch)),
        address: format!("h:{port}"),
    });
    let table = (generation(), 1..4_u64, 1..5_u64).prop_map(|(generation, epoch, version)| Event::Table {
        generation,
        table: Table { epoch, version },
        names: names(&[&format!("{epoch}/{version}")]),
    });
    prop_oneof![
        1 => prop::collection::vec(listed, 0..4).prop_map(Event::Listed),
        4 => (slot(), generation(), node(), epoch())
            .prop_map(|(slot, generation, node, epoch)| Event::Dialled { slot, generation, node, epoch }),
        1 => slot().prop_map(|slot| Event::DialFailed { slot }),
        1 => (generation(), node(), epoch())
            .prop_map(|(generation, node, epoch)| Event::Accepted { generation, node, epoch }),
        2 => generation().prop_map(|generation| Event::Closed { generation }),
        1 => (generation(), 1..4_u64, 0..3_u64).prop_map(|(generation, epoch, known)| {
            Event::Beat { generation, beat: Heartbeat { seq: 1, epoch, known } }
        }),
        2 => (generation(), 1..9_u64, 1..4_u64)
            .prop_map(|(generation, seq, epoch)| Event::Echo { generation, echo: HeartbeatAck { seq, epoch } }),
        4 => table,
        1 => Just(Event::Tick),
        1 => node().prop_map(|node| Event::Wanted { node }),
    ]
}

/// The connections that really exist.
#[derive(Default)]
struct Truth(BTreeMap<Generation, (NodeId, Epoch)>);

impl Truth {
    /// Returns false for an impossible event: a connection number is used only once.
    fn is_possible(&mut self, used: &mut BTreeSet<Generation>, event: &Event) -> bool {
        match event {
            Event::Dialled { generation, node, epoch, .. } => {
                let fresh = used.insert(*generation);
                if fresh {
                    self.0.insert(*generation, (node.clone(), *epoch));
                }
                fresh
            }
            Event::Accepted { generation, .. } => used.insert(*generation),
            Event::Closed { generation } => {
                self.0.remove(generation);
                true
            }
            _ => true,
        }
    }
}

proptest! {
    /// A node is online only with an established connection, its services belong to the adopted epoch, and
    /// state changes follow their order.
    /// Holds: C-04, C-05, C-10, C-14, C-15, C-21, C-22.
    #[test]
    fn view_matches_the_real_connections(steps in prop::collection::vec((events(), 0..1_500_u64), 1..80)) {
        let (mut script, mut truth, mut used) = (Script::by_addresses(&["h:1"]), Truth::default(), BTreeSet::new());
        for (event, ms) in steps {
            script.wait(ms);
            if !truth.is_possible(&mut used, &event) {
                continue;
            }
            let revives = matches!(event, Event::Dialled { .. });
            let echoes = matches!(event, Event::Echo { .. });
            for action in script.step(event) {
                if let Action::Changed { from, to, .. } = action {
                    let orderly = match (from, to) {
                        (State::Connecting | State::Offline, State::Online) => revives,
                        (State::Suspect, State::Online) => revives || echoes,
                        (State::Online, State::Suspect | State::Offline) | (State::Suspect, State::Offline) => true,
                        (State::Connecting | State::Offline, State::Removed) => true,
                        _ => false,
                    };
                    prop_assert!(orderly, "{from:?} -> {to:?}");
                }
            }
            for peer in script.peers.show(script.now).0 {
                if peer.state.is_live() {
                    let real = peer.generation.and_then(|generation| truth.0.get(&generation));
                    prop_assert_eq!(real, Some(&(peer.node.clone(), peer.epoch)), "{:?}", peer);
                }
                for name in peer.names.iter().flat_map(|names| names.iter()) {
                    prop_assert!(name.starts_with(&format!("{}/", peer.epoch)), "{:?}", peer);
                }
            }
        }
    }

    /// Holds: C-16, C-17.
    #[test]
    fn tables_in_any_order_end_in_the_last_one(order in prop::collection::vec(1..9_u64, 0..20)) {
        let mut script = Script::by_addresses(&["h:1"]);
        script.dialled(1, 1, "b", 5);
        order.iter().for_each(|version| script.table(1, 5, *version, &[&version.to_string()]));
        let expected: Vec<String> = order.iter().max().map(ToString::to_string).into_iter().collect();
        prop_assert_eq!(script.offers("b"), expected);
    }
}
