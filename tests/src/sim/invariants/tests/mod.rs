//! Tests of the invariant checkers. Each runs one checker on two histories that differ in one value: the
//! checker must accept the first and report a specific violation for the second.

mod final_state;
mod routing;
mod service_manager;
mod sessions;

use base::{Epoch, Generation, LinkSid, Mono, NodeId};
use bytes::Bytes;
use linkd::router::{Action, ProviderRef};
use linkstead::players::LinkRef;

use super::{RouterId, Saw, Seen, Watch};
use crate::sim::cluster::Cluster;
use crate::sim::frames::{Asked, Route, Said};
use crate::sim::input::Input;
use crate::sim::network::{ConnId, ProcessId};
use crate::sim::{Keep, Plan};

const PROCESS: ProcessId = ProcessId { slot: 1, life: 1 };
const SID: LinkSid = LinkSid(1);

/// Checks that `checker` accepts the history built from `good`, and rejects the one built from `bad` with a
/// violation that contains `message`.
#[track_caller]
fn check<T>(checker: &str, message: &str, [good, bad]: [T; 2], build: impl Fn(&mut History, T)) {
    let run = |value| {
        let mut history = History(Watch::default());
        history.0.invariants.retain(|invariant| invariant.name() == checker);
        assert_eq!(history.0.invariants.len(), 1, "the simulator must register {checker} once");
        build(&mut history, value);
        history.0.violation
    };
    assert_eq!(run(good), None, "{checker} rejected the good history");
    let violation = run(bad).expect("the checker must reject the bad history");
    assert_eq!(violation.invariant, checker);
    assert!(violation.why.contains(message), "expected {message:?}, got {violation:?}");
}

/// A history that is fed to one checker, event by event.
struct History(Watch);

impl History {
    fn event(&mut self, event: Seen<'_>) {
        self.0.see(Mono::ZERO, &event);
    }

    fn router(&mut self, input: Input, actions: &[Action]) {
        self.event(Seen::Router { at: RouterId { pid: PROCESS, worker: 0 }, input: &input, actions });
    }

    fn client(&mut self, saw: Saw<'_>) {
        self.event(Seen::Client { conn: ConnId(1), saw });
    }

    /// Runs the end-of-run check against `cluster`.
    fn finish(&mut self, cluster: &Cluster) {
        self.0.violation = std::mem::take(&mut self.0).end(Mono::ZERO, cluster);
    }
}

/// Returns a cluster with a persistent service manager and no faults, before any process has started.
fn new_cluster() -> Cluster {
    Cluster::new(Plan { store: true, faults: Vec::new(), ..Plan::draw(0) }, Keep::Nothing)
}

fn node(name: &str) -> NodeId {
    NodeId::new(name).unwrap()
}

fn link(sid: LinkSid) -> LinkRef {
    LinkRef { linkd: node("linkd-0"), epoch: Epoch(1), sid }
}

fn provider(conn: u64) -> ProviderRef {
    ProviderRef { slot: 0, conn: Generation(conn) }
}

fn request(uid: u64, way: Route) -> Asked {
    Asked { uid, way, critical: false, key: (way == Route::Key).then(|| "key".into()), wants_answer: true }
}

fn frame(said: Said) -> Input {
    Input::Frame { sid: SID, said, bytes: Bytes::new() }
}

fn dispatch(way: Route, conn: u64) -> Action {
    let type_id = request(1, way).type_id();
    Action::Dispatch { to: provider(conn), sid: SID, type_id, level: wire::Level::Normal }
}
