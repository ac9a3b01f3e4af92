//! Scripted tests of one node's view of its peers.

use expect_test::{Expect, expect};

use super::*;

mod endpoints;
mod growth;
mod random;

fn id(name: &str) -> NodeId {
    NodeId::new(name).unwrap()
}

pub fn names(list: &[&str]) -> Arc<BTreeSet<String>> {
    Arc::new(list.iter().map(|name| (*name).to_owned()).collect())
}

fn rules() -> Rules {
    Rules { node: id("a"), epoch: Epoch(9), heartbeat: Span::secs(1), lazy: false }
}

/// The core, and a log of its actions.
pub struct Script {
    pub peers: Peers,
    now: Mono,
    out: String,
}

impl Script {
    pub fn new(rules: Rules) -> Self {
        Self { peers: Peers::new(rules), now: Mono(10_000_000), out: String::new() }
    }

    fn by_addresses(addresses: &[&str]) -> Self {
        let mut script = Self::new(rules());
        let listed = |address: &&str| Listed { node: None, address: (*address).to_owned() };
        script.step(Event::Listed(addresses.iter().map(listed).collect()));
        script
    }

    fn by_service_manager(nodes: &[(&str, u64, &str)]) -> Self {
        let mut script = Self::new(rules());
        script.list(nodes);
        script
    }

    fn list(&mut self, nodes: &[(&str, u64, &str)]) {
        let listed = |(node, epoch, address): &(&str, u64, &str)| Listed {
            node: Some((id(node), Epoch(*epoch))),
            address: (*address).to_owned(),
        };
        self.step(Event::Listed(nodes.iter().map(listed).collect()));
    }

    pub fn step(&mut self, event: Event) -> Vec<Action> {
        let mut actions = Vec::new();
        self.peers.step(self.now, event, &mut actions);
        self.peers.check();
        for action in &actions {
            self.out.push_str(&format!("{:<5} {}\n", (self.now.0 - 10_000_000) / 1_000, show(action)));
        }
        actions
    }

    /// Time passes, and ticks come when they are due.
    fn wait(&mut self, ms: u64) {
        let until = self.now + Span::millis(ms);
        while let Some(due) = self.peers.due().filter(|due| *due <= until) {
            self.now = self.now.max(due);
            self.step(Event::Tick);
        }
        self.now = until;
    }

    fn dialled(&mut self, slot: u64, generation: u64, node: &str, epoch: u64) {
        let (slot, generation) = (Slot(slot), Generation(generation));
        self.step(Event::Dialled { slot, generation, node: id(node), epoch: Epoch(epoch) });
    }

    fn echo(&mut self, generation: u64, seq: u64, epoch: u64) {
        self.step(Event::Echo { generation: Generation(generation), echo: HeartbeatAck { seq, epoch } });
    }

    fn table(&mut self, generation: u64, epoch: u64, version: u64, list: &[&str]) {
        let table = Table { epoch, version };
        self.step(Event::Table { generation: Generation(generation), table, names: names(list) });
    }

    fn offers(&self, node: &str) -> Vec<String> {
        self.peers.names(&id(node)).map(|names| names.iter().cloned().collect()).unwrap_or_default()
    }

    fn so_far(&mut self, expected: &Expect) {
        expected.assert_eq(&std::mem::take(&mut self.out));
    }

    fn forget(&mut self) {
        self.out.clear();
    }
}

fn show(action: &Action) -> String {
    match action {
        Action::Dial { slot, address } => format!("dial {address} for {}", slot.0),
        Action::Close { generation, code, .. } => format!("close {generation} {}", code.name),
        Action::Beat { generation, beat } => format!("beat {generation} {} knows {}", beat.seq, beat.known),
        Action::Echo { generation, echo } => format!("echo {generation} {}", echo.seq),
        Action::SendTable { generation } => format!("table {generation}"),
        Action::Changed { node, from, to } => format!("{node}: {} -> {}", from.as_str(), to.as_str()),
        Action::NotReached { address } => format!("not reached: {address}"),
        Action::Offers { node } => format!("offers: {node}"),
        Action::SameNode { address, node } => format!("{address} is {node} too"),
        Action::Ourselves { address } => format!("{address} is us"),
        Action::OtherNode { address, listed, is } => format!("{address} is {is}, not {listed}"),
        Action::Ignored(why) => format!("ignored: {}", why.label()),
    }
}

/// A node is never online before it was reached, is suspect after two missed heartbeats and offline after
/// three, and returns by a handshake.
/// Holds: C-04, C-05, C-06.
#[test]
fn missed_heartbeats_make_suspect_then_offline() {
    let mut script = Script::by_addresses(&["h:1"]);
    assert_eq!(script.peers.node(&id("b")), None);
    script.step(Event::DialFailed { slot: Slot(1) });
    script.wait(1_500);
    script.dialled(1, 1, "b", 5);
    script.wait(100);
    script.echo(1, 1, 5);
    script.wait(900);
    script.echo(1, 2, 5);
    script.wait(3_500);
    script.dialled(1, 2, "b", 5);
    script.so_far(&expect![[r#"
        0     dial h:1 for 1
        0     not reached: h:1
        1000  dial h:1 for 1
        1500  b: connecting -> online
        1500  offers: b
        1500  beat #1 1 knows 0
        2500  beat #1 2 knows 0
        3500  beat #1 3 knows 0
        4500  b: online -> suspect
        4500  beat #1 4 knows 0
        5500  close #1 UNAVAILABLE
        5500  b: suspect -> offline
        5500  dial h:1 for 1
        6000  b: offline -> online
        6000  offers: b
        6000  beat #2 1 knows 0
    "#]]);
}

/// An acknowledgement revives a suspect node, unless it has another epoch or connection, or is a duplicate.
/// Holds: C-04, C-15, BI-068.
#[test]
fn only_an_ack_of_the_adopted_epoch_counts() {
    let mut script = Script::by_addresses(&["h:1"]);
    script.dialled(1, 1, "b", 5);
    script.echo(1, 1, 5);
    script.wait(2_200);
    script.forget();
    script.echo(1, 2, 4);
    script.echo(7, 2, 5);
    script.echo(1, 1, 5);
    assert_eq!(script.peers.node(&id("b")), Some(State::Suspect));
    script.echo(1, 2, 5);
    script.so_far(&expect![[r#"
        2200  ignored: epoch
        2200  ignored: connection
        2200  ignored: echo
        2200  b: suspect -> online
    "#]]);
}

/// Holds: C-14, C-22, C-38.
#[test]
fn restart_discards_the_old_epochs_services() {
    let mut script = Script::by_addresses(&["h:1"]);
    script.dialled(1, 1, "b", 5);
    script.table(1, 5, 3, &["room"]);
    assert_eq!(script.offers("b"), ["room"]);
    script.wait(200);
    script.forget();
    script.step(Event::Closed { generation: Generation(1) });
    assert!(script.offers("b").is_empty());
    script.wait(900);
    script.dialled(1, 2, "b", 6);
    // The old epoch's table arrives late, or on the wrong connection.
    script.table(1, 5, 9, &["old"]);
    script.table(2, 5, 9, &["old"]);
    assert!(script.offers("b").is_empty());
    script.table(2, 6, 1, &["new"]);
    // The old epoch cannot return.
    script.step(Event::Closed { generation: Generation(2) });
    script.wait(1_000);
    script.dialled(1, 3, "b", 5);
    script.so_far(&expect![[r#"
        200   b: online -> offline
        1000  dial h:1 for 1
        1100  b: offline -> online
        1100  offers: b
        1100  beat #2 1 knows 0
        1100  ignored: connection
        1100  ignored: epoch
        1100  offers: b
        1100  b: online -> offline
        2000  dial h:1 for 1
        2100  close #3 STALE_EPOCH
    "#]]);
    let (nodes, _) = script.peers.show(script.now);
    assert_eq!((nodes[0].connections, nodes[0].epoch), (2, Epoch(6)));
}

/// Holds: C-16, C-17, C-21.
#[test]
fn a_table_is_replaced_whole_and_never_by_an_older_one() {
    let mut script = Script::by_addresses(&["h:1"]);
    script.table(1, 5, 1, &["early"]);
    script.dialled(1, 1, "b", 5);
    assert!(script.offers("b").is_empty(), "a table before the hello must be ignored");
    script.table(1, 5, 2, &["x", "y"]);
    script.table(1, 5, 4, &["y", "z"]);
    script.table(1, 5, 3, &["x"]);
    script.table(1, 5, 4, &["y", "z"]);
    assert_eq!(script.offers("b"), ["y", "z"]);
    script.table(1, 5, 5, &[]);
    assert!(script.offers("b").is_empty());
    script.so_far(&expect![[r#"
        0     dial h:1 for 1
        0     ignored: connection
        0     b: connecting -> online
        0     offers: b
        0     beat #1 1 knows 0
        0     offers: b
        0     offers: b
        0     ignored: old_table
        0     ignored: old_table
        0     offers: b
    "#]]);
}

/// Holds: C-10, BI-067.
#[test]
fn identity_comes_from_the_outbound_connection() {
    let mut script = Script::by_service_manager(&[("b", 5, "h:1"), ("a", 9, "h:0"), ("c", 1, "h:2")]);
    script.dialled(1, 1, "x", 5);
    script.dialled(2, 2, "a", 9);
    assert_eq!(script.peers.node(&id("b")), Some(State::Connecting));
    // An inbound connection does not make a node online.
    let accepted = |generation, node, epoch| Event::Accepted {
        generation: Generation(generation),
        node: id(node),
        epoch: Epoch(epoch),
    };
    script.step(accepted(3, "b", 5));
    assert_eq!(script.peers.node(&id("b")), Some(State::Connecting));
    script.step(accepted(4, "a", 9));
    script.step(accepted(5, "b", 4));
    script.so_far(&expect![[r#"
        0     dial h:1 for 1
        0     dial h:2 for 2
        0     h:1 is x, not b
        0     close #1 IDENTITY_MISMATCH
        0     h:2 is us
        0     close #2 IDENTITY_MISMATCH
        0     table #3
        0     close #4 IDENTITY_MISMATCH
        0     close #5 STALE_EPOCH
    "#]]);
}

/// The newest inbound connection wins, and a late close of the old one leaves it alone.
#[test]
fn callers_have_one_connection_each() {
    let mut script = Script::new(rules());
    let accepted = |generation, epoch| Event::Accepted {
        generation: Generation(generation),
        node: id("b"),
        epoch: Epoch(epoch),
    };
    let beat = |generation, epoch, known| {
        let beat = Heartbeat { seq: 1, epoch, known };
        Event::Beat { generation: Generation(generation), beat }
    };
    script.step(beat(1, 5, 0));
    script.step(accepted(1, 5));
    script.step(accepted(2, 5));
    script.step(Event::Closed { generation: Generation(1) });
    script.step(beat(2, 5, 1));
    script.step(beat(2, 4, 1));
    script.step(accepted(3, 4));
    script.step(accepted(4, 6));
    script.step(beat(2, 5, 1));
    script.step(Event::Published { version: 2 });
    script.step(beat(4, 6, 1));
    script.so_far(&expect![[r#"
        0     ignored: connection
        0     table #1
        0     close #1 SUPERSEDED
        0     table #2
        0     echo #2 1
        0     ignored: epoch
        0     close #3 STALE_EPOCH
        0     close #2 SUPERSEDED
        0     table #4
        0     ignored: connection
        0     table #4
        0     echo #4 1
        0     table #4
    "#]]);
    assert_eq!(script.peers.callers(), 1);
}

/// The old connection's close arrives after the new one is established.
#[test]
fn a_late_close_removes_only_itself() {
    let mut script = Script::by_service_manager(&[("b", 5, "h:1")]);
    script.dialled(1, 1, "b", 5);
    script.wait(1_100);
    // The service manager lists a newer epoch before the old connection times out.
    script.list(&[("b", 6, "h:2")]);
    script.dialled(1, 2, "b", 6);
    script.step(Event::Closed { generation: Generation(1) });
    assert_eq!(script.peers.node(&id("b")), Some(State::Online));
    script.so_far(&expect![[r#"
        0     dial h:1 for 1
        0     b: connecting -> online
        0     offers: b
        0     beat #1 1 knows 0
        1000  beat #1 2 knows 0
        1100  dial h:2 for 1
        1100  close #1 SUPERSEDED
        1100  offers: b
        1100  beat #2 1 knows 0
    "#]]);
}

#[test]
fn local_pause_does_not_make_peers_suspect() {
    let mut script = Script::by_addresses(&["h:1"]);
    script.dialled(1, 1, "b", 5);
    script.echo(1, 1, 5);
    script.wait(500);
    script.now += Span::secs(60);
    script.step(Event::Tick);
    assert_eq!(script.peers.node(&id("b")), Some(State::Online));
    // A node that really is gone is still detected.
    script.wait(3_000);
    assert_eq!(script.peers.node(&id("b")), Some(State::Offline));
}

/// Holds: C-39.
#[test]
fn round_trip_time_is_measured_by_acks() {
    let mut script = Script::by_addresses(&["h:1"]);
    script.dialled(1, 1, "b", 5);
    let shown = |script: &Script| script.peers.show(script.now).0.remove(0);
    assert_eq!((shown(&script).rtt, shown(&script).echo_age), (None, None));
    script.wait(8);
    script.echo(1, 1, 5);
    script.wait(992);
    script.wait(16);
    script.echo(1, 2, 5);
    script.wait(4);
    let seen = shown(&script);
    assert_eq!(seen.rtt, Some((Span::millis(16), Span::millis(9))));
    assert_eq!((seen.echo_age, seen.beats, seen.echoes), (Some(Span::millis(4)), 2, 2));
}
