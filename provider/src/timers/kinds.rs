//! The kinds of durable timers that a provider fires. Those of a binding start and stop while the provider runs.

use std::sync::{Arc, Weak};

use net::machine::{Usage, report};
use node::lock::Mutex;
use node::watchdog::essential;
use tokio_util::sync::CancellationToken;

use super::durable::Kind;
use super::{failures, idle_scan, pump};
use crate::api::cx::Cx;
use crate::shared::lock_order;

#[derive(Default)]
pub(crate) struct Kinds(Mutex<State, { lock_order::DECLARATIONS }>);

#[derive(Default)]
struct State {
    /// In the order of their declaration.
    firing: Vec<Firing>,
    /// The kinds of a binding, which may have handles without firing.
    raw: Vec<Weak<Kind>>,
    /// Set at the provider's start.
    cx: Option<Cx>,
    has_idle_scan: bool,
}

struct Firing {
    kind: Arc<Kind>,
    is_raw: bool,
    /// `None` until its task is started.
    stop: Option<CancellationToken>,
}

impl Kinds {
    pub fn firing(&self) -> Vec<Arc<Kind>> {
        self.0.lock().firing.iter().map(|firing| firing.kind.clone()).collect()
    }

    /// Returns false if the name is taken.
    pub fn add(self: &Arc<Self>, kind: Arc<Kind>) -> bool {
        let mut state = self.0.lock();
        if state.is_firing(kind.name) || state.find_raw(kind.name).is_some() {
            return false;
        }

        state.add(kind, false);
        self.start_tasks(&mut state);
        true
    }

    /// Returns the binding's kind of this name, which is `new` unless one has handles. Returns `None` if Rust code has the
    /// name.
    pub fn open_raw(&self, new: Arc<Kind>) -> Option<Arc<Kind>> {
        let mut state = self.0.lock();
        if let Some(open) = state.find_raw(new.name) {
            return Some(open);
        }
        if state.is_firing(new.name) {
            return None;
        }

        state.raw.retain(|kind| kind.strong_count() > 0);
        state.raw.push(Arc::downgrade(&new));
        Some(new)
    }

    /// Fires these kinds of the binding, and stops its others. A timer that has begun to fire still commits.
    pub fn run_raw(self: &Arc<Self>, kinds: Vec<Arc<Kind>>) {
        let mut state = self.0.lock();
        let is_removed =
            |firing: &mut Firing| firing.is_raw && kinds.iter().all(|kind| kind.name != firing.kind.name);
        for removed in state.firing.extract_if(.., is_removed) {
            if let Some(stop) = removed.stop {
                stop.cancel();
            }
        }

        for kind in kinds {
            if !state.is_firing(kind.name) {
                state.add(kind, true);
            }
        }
        self.start_tasks(&mut state);
    }

    /// Starts firing, until the provider drains.
    pub fn start(self: &Arc<Self>, cx: &Cx) {
        let mut state = self.0.lock();
        state.cx = Some(cx.clone());
        self.start_tasks(&mut state);
    }

    fn start_tasks(self: &Arc<Self>, state: &mut State) {
        let Some(cx) = &state.cx else { return };
        let pool = cx.common().pool();

        if !state.firing.is_empty() && !state.has_idle_scan {
            state.has_idle_scan = true;
            pool.spawn(essential(
                "the scan of durable timers",
                idle_scan::run(Arc::downgrade(self), cx.clone()),
            ));
        }

        for firing in state.firing.iter_mut().filter(|firing| firing.stop.is_none()) {
            failures(firing.kind.name).increment(0);
            let stop = firing.stop.insert(CancellationToken::new()).clone();
            let run = stop.run_until_cancelled_owned(pump::run(firing.kind.clone(), cx.clone()));
            pool.spawn(essential("the scheduler of durable timers", run));
        }
    }
}

impl State {
    fn is_firing(&self, name: &str) -> bool {
        self.firing.iter().any(|firing| firing.kind.name == name)
    }

    fn find_raw(&self, name: &str) -> Option<Arc<Kind>> {
        self.raw.iter().filter_map(Weak::upgrade).find(|kind| kind.name == name)
    }

    fn add(&mut self, kind: Arc<Kind>, is_raw: bool) {
        report("timer", &kind.name, Usage::Declared);
        self.firing.push(Firing { kind, is_raw, stop: None });
    }
}
