//! The spans of sampled ticks.

use node::trace::{self, Exporter, FinishedSpan};
use parking_lot::Mutex;
use servers::paused;

use super::crashes::{play, running};
use super::duel;
use super::game::PANIC;
use super::world::{World, eventually, request};

static SPANS: Mutex<Vec<FinishedSpan>> = Mutex::new(Vec::new());

struct Collector;

impl Exporter for Collector {
    fn export(&self, span: FinishedSpan) {
        SPANS.lock().push(span);
    }

    fn flush(&self) {}
}

#[tokio::test]
async fn sampled_tick_starts_a_trace_with_its_phases() {
    trace::install(Collector, 1.0);
    let world = World::new(|_| {});
    let host = world.start("traced");
    let id = running(&world, &request("r", 9)).await;
    play(&world, &mut world.player(&host, "ann", id).await, 1, PANIC).await;
    let is_own = |span: &&FinishedSpan| span.attributes.contains(&("linkstead.node", "traced".to_owned()));
    let error =
        eventually(async || SPANS.lock().iter().filter(is_own).find_map(|span| span.error.clone())).await;
    assert_eq!(error, "panic: a bug in the rules");

    let spans = SPANS.lock().clone();
    let root = spans.iter().find(is_own).unwrap();
    assert_eq!((&*root.name, root.parent), ("Range tick", 0));
    assert!(root.attributes.contains(&("linkstead.match", id.to_string())));
    let children = spans.iter().filter(|span| span.parent == root.context.span_id());
    let mut phases: Vec<_> = children.map(|span| &*span.name).collect();
    // Overdue ticks run together.
    phases.dedup();
    assert_eq!(phases, ["simulate", "commit"]);
}

#[test]
fn event_driven_tick_has_the_same_spans() {
    paused(async {
        trace::install(Collector, 1.0);
        let world = World::new(|_| {});
        duel::open(&world, &duel::start::<1>(&world, "turns"), "r").await;

        let is_own = |span: &&FinishedSpan| span.attributes.contains(&("linkstead.node", "turns".to_owned()));
        let root = eventually(async || SPANS.lock().iter().find(is_own).cloned()).await;
        let spans = SPANS.lock().clone();
        let children = spans.iter().filter(|span| span.parent == root.context.span_id());
        assert_eq!(children.map(|span| &*span.name).collect::<Vec<_>>(), ["simulate", "commit"]);
    });
}
