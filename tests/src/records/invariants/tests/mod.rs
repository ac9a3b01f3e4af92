//! Tests of the invariant checkers. Each runs one checker on two histories that differ in one value: the
//! checker must accept the first and report a specific violation for the second.

mod calls;
mod permissions;
mod transactions;

use std::collections::BTreeMap;

use base::{Epoch, Fence, Mono};
use tables::backend::{Batch, Csn};
use tables::{Level, Mode};

use super::{Seen, Watch};
use crate::records::cache_server::node;
use crate::records::keys::{Keys, Seen as Record};
use crate::records::ledger::{Ledger, LocalState, Permission, Run};
use crate::records::messages::ProcessId;
use crate::records::phase::{PROGRESS, Phase};
use crate::records::plan::HEAL;
use crate::records::world::World;
use crate::records::{Plan, Setting};
use crate::sim::Keep;

const P0: ProcessId = ProcessId { who: 0, life: 1 };
const P1: ProcessId = ProcessId { who: 1, life: 1 };
const FENCE: Fence = Fence { epoch: Epoch(1), session: 1 };
/// The end of a lease that is valid at the start of a history.
const VALID: Mono = Mono(1);
/// The end of a lease that has just expired at the start of a history.
const EXPIRED: Mono = Mono::ZERO;

/// Checks that `checker` accepts the history built from `good`, and rejects the one built from `bad` with a
/// violation that contains `message`. Records 0 and 1 hold coins, and record 1 is in a synchronous table.
#[track_caller]
fn check<T>(checker: &str, message: &str, [good, bad]: [T; 2], build: impl Fn(&mut History, T)) {
    let run = |value| {
        let keys = Keys::new(2);
        let mut watch = Watch::new(Ledger::new(&keys), &keys);
        watch.invariants.retain(|invariant| invariant.name().starts_with(checker));
        assert_eq!(watch.invariants.len(), 1, "the simulator must register {checker} once");
        watch.ledger.opened(P0, FENCE);
        let mut history = History { watch, keys };
        build(&mut history, value);
        history.watch.violation
    };
    assert_eq!(run(good), None, "{checker} rejected the good history");
    let violation = run(bad).expect("the checker must reject the bad history");
    assert!(violation.invariant.starts_with(checker), "{violation:?}");
    assert!(violation.why.contains(message), "expected {message:?}, got {violation:?}");
}

/// A history that is fed to one checker, event by event. Provider 0 starts with an open session.
struct History {
    watch: Watch,
    keys: Keys,
}

impl History {
    fn event(&mut self, event: Seen<'_>) {
        self.watch.see(self.watch.ledger.now, &event);
    }

    /// Gives a provider a permission for record 0 and a lease that ends at `until`.
    fn holds(&mut self, provider: ProcessId, held: Mode, until: Mono) {
        self.watch
            .ledger
            .local_states
            .insert(provider.who, LocalState { permissions: vec![Permission { key: 0, held }], until });
        self.event(Seen::LocalStates);
    }

    fn commit(&mut self, run: Run) {
        self.event(Seen::Committed { run: &run });
        self.watch.ledger.committed(run);
    }

    /// Writes provider 0's next commit to the storage as batch `csn`, which contains `contents`.
    fn flush(&mut self, csn: u64, contents: &[(usize, Record)]) {
        self.watch.ledger.taken(P0, csn, 1);
        let batch =
            Batch { node: node(0), fence: FENCE, first: Csn(csn), last: Csn(csn), changes: Vec::new() };
        let contents: BTreeMap<_, _> = contents.iter().copied().collect();
        self.event(Seen::Applied { pid: P0, batch: &batch, contents: &contents });
        self.watch.ledger.applied(P0, csn);
        self.event(Seen::Stored);
    }

    /// Commits transaction 1, which sets record `key` to 5 coins, and optionally flushes it.
    fn write(&mut self, key: usize, flushed: bool) {
        self.commit(Run { sync: true, ..transaction(1, &[], &[(key, Some(5))]) });
        if flushed {
            self.flush(1, &[(key, Some((5, 1)))]);
        }
    }
}

/// Returns a serializable transaction of provider 0 under a valid lease.
fn transaction(id: u64, reads: &[(usize, Record)], writes: &[(usize, Option<i64>)]) -> Run {
    let (reads, writes) = (reads.to_vec(), writes.to_vec());
    Run { id, pid: P0, level: Level::Serializable, reads, writes, sync: false, leased: true, is_view: false }
}

/// The liveness check is part of the simulator's loop, so this test drives a `World`.
#[test]
fn missing_progress_after_healing_is_rejected() {
    let violation = |changed| {
        let mut world = World::new(Plan::draw(Setting::Transfers, 0), Keep::Nothing);
        world.changed.iter_mut().for_each(|records| records.fill(true));
        world.changed[0][0] = changed;
        (world.phase, world.now) = (Phase::Healed, HEAL + PROGRESS + base::Span(1));
        world.is_over();
        world.watch.violation.map(|violation| violation.invariant)
    };
    assert_eq!(violation(true), None);
    assert_eq!(violation(false), Some("progress"));
}

#[test]
fn record_without_its_load_is_rejected() {
    let mut world = World::new(Plan::draw(Setting::Transfers, 0), Keep::Nothing);
    let mut process = loop {
        let (at, item) = world.queue.pop().unwrap();
        world.now = at;
        world.happen(item);
        let loading =
            world.providers[0].process.take_if(|it| it.loads.iter().any(tables::sim::is_waited_for));
        if let Some(process) = loading {
            break process;
        }
    };
    assert_eq!(world.watch.violation, None);

    process.loads.clear();
    world.check_loads(&process);
    assert_eq!(world.watch.violation.map(|violation| violation.invariant), Some("progress"));
}
