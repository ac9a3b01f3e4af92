//! The kinds of jobs that a provider runs. Those of a binding start and stop while the provider runs.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use node::lock::Mutex;

use super::runner::{Handler, RunStep};
use crate::shared::lock_order;

/// A kind of job of a binding, without the type of its state.
#[derive(Clone)]
pub struct RawJob {
    pub(super) name: &'static str,
    pub(super) handler: Option<Handler>,
}

#[derive(Default)]
pub(crate) struct Kinds(Mutex<State, { lock_order::DECLARATIONS }>);

#[derive(Default)]
struct State {
    running: BTreeMap<&'static str, Handler>,
    /// The kinds of a binding, which may have handles without running.
    raw: BTreeMap<&'static str, Weak<RunStep>>,
}

impl Kinds {
    pub fn names(&self) -> Vec<&'static str> {
        self.0.lock().running.keys().copied().collect()
    }

    pub fn handler(&self, name: &str) -> Option<Handler> {
        self.0.lock().running.get(name).cloned()
    }

    /// Returns false if the name is taken.
    pub fn add(&self, name: &'static str, handler: Handler) -> bool {
        let mut state = self.0.lock();
        if state.running.contains_key(name) || state.raw.contains_key(name) {
            return false;
        }

        state.running.insert(name, handler);
        true
    }

    /// Returns the binding's handler of this name, which is `new` unless the kind has handles. Returns `None` if Rust
    /// code has the name.
    pub fn open_raw(&self, name: &'static str, new: Handler) -> Option<Handler> {
        let mut state = self.0.lock();
        if let Some(open) = state.raw.get(name).and_then(Weak::upgrade) {
            return Some(open);
        }
        if state.running.contains_key(name) {
            return None;
        }

        state.raw.retain(|_, handler| handler.strong_count() > 0);
        state.raw.insert(name, Arc::downgrade(&new));
        Some(new)
    }

    /// Runs these kinds of the binding, and stops its others after their current steps.
    pub fn run_raw(&self, jobs: &[RawJob]) {
        let State { running, raw } = &mut *self.0.lock();
        running.retain(|name, _| !raw.contains_key(name));
        for RawJob { name, handler } in jobs {
            running.extend(handler.clone().map(|handler| (*name, handler)));
        }
    }
}
