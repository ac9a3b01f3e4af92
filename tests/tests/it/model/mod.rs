//! Exhaustive model checking of the global cache with a few providers, records and faults. The global cache
//! core and the per-record cache core are production code; the storage is a version number.

mod steps;

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};

use base::Fence;
use global_cache::lock_manager::{self, Event, SessionId};
use stateright::{Checker, Model, Property};
use tables::Mode;
use tables::cache::permit::{self, Permit};

#[derive(Debug, Clone, Copy)]
struct World {
    providers: usize,
    keys: usize,
    /// Acquires per provider and record.
    wants: u8,
    crashes: u8,
    reconnects: u8,
}

/// One record of one provider.
#[derive(Debug, Clone, Default)]
struct Cell {
    permit: Permit,
    /// The version in memory.
    version: u64,
    dirty: bool,
    /// A load in flight: its grant and minimum version.
    loading: Option<(u64, u64)>,
    /// The waiting transaction will modify the record.
    modify: bool,
    woken: u32,
    wants: u8,
}

#[derive(Debug, Clone)]
struct Provider {
    epoch: u64,
    session: Option<SessionId>,
    fence: Fence,
    cells: Vec<Cell>,
    up: VecDeque<Event>,
    down: VecDeque<lock_manager::Action>,
}

#[derive(Debug, Clone)]
struct State {
    /// The global cache's inputs. Its core is rebuilt from them at each step.
    history: Vec<Event>,
    image: String,
    providers: Vec<Provider>,
    /// The version of each record in the storage, and the last that was committed and not lost.
    stored: Vec<u64>,
    latest: Vec<u64>,
    /// Each provider's minimum fencing token.
    fences: Vec<Fence>,
    /// A crashed provider's writes in flight.
    late: Vec<(usize, usize, u64, Fence)>,
    crashes: u8,
    reconnects: u8,
    requests: u64,
    broken: Option<String>,
}

impl State {
    fn print(&self) -> String {
        let Self { image, providers, stored, latest, fences, late, crashes, reconnects, broken, .. } = self;
        let faults = format!("{late:?} {crashes} {reconnects}");
        format!("{image} {providers:?} {stored:?} {latest:?} {fences:?} {faults} {broken:?}")
    }
}

impl Hash for State {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.print().hash(state);
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        self.print() == other.print()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
enum Step {
    Want {
        who: usize,
        key: usize,
        modify: bool,
    },
    /// Delivers the oldest message to the global cache (`Up`) or the provider (`Down`).
    Up(usize),
    Down(usize),
    Load {
        who: usize,
        key: usize,
    },
    /// The waiting transaction uses the record, and modifies it if permitted.
    Use {
        who: usize,
        key: usize,
    },
    Flush {
        who: usize,
        key: usize,
    },
    /// It crashes, and starts again.
    Crash(usize),
    /// Its connection breaks with the messages in flight, and it resumes its session on a new one.
    Reconnect(usize),
    Late(usize),
}

impl Cell {
    /// The mode that the waiting transaction needs.
    fn mode(&self) -> Mode {
        if self.modify { Mode::Modify } else { Mode::Share }
    }
}

impl World {
    /// Whether a record is still awaited although nothing can happen any more, short of a fault or a new transaction.
    fn is_stuck(&self, state: &State) -> bool {
        let mut steps = Vec::new();
        self.actions(state, &mut steps);
        let is_external =
            |step: &Step| matches!(step, Step::Want { .. } | Step::Crash(_) | Step::Reconnect(_));
        let mut cells = state.providers.iter().flat_map(|provider| &provider.cells);
        steps.iter().all(is_external) && cells.any(|cell| cell.permit.is_busy())
    }
}

impl Model for World {
    type State = State;
    type Action = Step;

    fn init_states(&self) -> Vec<State> {
        let cell = Cell { wants: self.wants, ..Cell::default() };
        let provider = Provider {
            epoch: 1,
            session: None,
            fence: Fence::default(),
            cells: vec![cell; self.keys],
            up: VecDeque::new(),
            down: VecDeque::new(),
        };
        let mut state = State {
            history: Vec::new(),
            image: String::new(),
            providers: vec![provider; self.providers],
            stored: vec![1; self.keys],
            latest: vec![1; self.keys],
            fences: vec![Fence::default(); self.providers],
            late: Vec::new(),
            crashes: self.crashes,
            reconnects: self.reconnects,
            requests: 0,
            broken: None,
        };
        (0..self.providers).for_each(|who| state.login(who));
        vec![state]
    }

    fn actions(&self, state: &State, steps: &mut Vec<Step>) {
        for (who, provider) in state.providers.iter().enumerate() {
            if !provider.up.is_empty() {
                steps.push(Step::Up(who));
            }
            if !provider.down.is_empty() {
                steps.push(Step::Down(who));
            }
            if state.crashes > 0 {
                steps.push(Step::Crash(who));
            }
            if state.reconnects > 0 {
                steps.push(Step::Reconnect(who));
            }
            for (key, cell) in provider.cells.iter().enumerate() {
                if cell.wants > 0 && !cell.permit.is_busy() && cell.woken == 0 {
                    steps.extend([false, true].map(|modify| Step::Want { who, key, modify }));
                }
                if cell.loading.is_some() {
                    steps.push(Step::Load { who, key });
                }
                if cell.woken > 0 {
                    steps.push(Step::Use { who, key });
                }
                if cell.dirty {
                    steps.push(Step::Flush { who, key });
                }
            }
        }
        steps.extend((0..state.late.len()).map(Step::Late));
    }

    fn next_state(&self, last: &State, step: Step) -> Option<State> {
        let mut state = last.clone();
        match step {
            Step::Want { who, key, modify } => {
                let cell = &mut state.providers[who].cells[key];
                (cell.wants, cell.modify) = (cell.wants - 1, modify);
                state.want(who, key);
            }
            Step::Up(who) => {
                let event = state.providers[who].up.pop_front()?;
                state.global_cache(event);
            }
            Step::Down(who) => state.down(who),
            Step::Load { who, key } => state.load(who, key),
            Step::Use { who, key } => state.used(who, key),
            Step::Flush { who, key } => {
                let provider = &mut state.providers[who];
                let fence = provider.fence;
                let cell = &mut provider.cells[key];
                cell.dirty = false;
                let version = cell.version;
                state.write(who, key, version, fence);
                state.permit(who, key, permit::Event::Look);
            }
            Step::Crash(who) => state.crash(who),
            Step::Reconnect(who) => state.reconnect(who),
            Step::Late(at) => {
                let (who, key, version, fence) = state.late.remove(at);
                state.write(who, key, version, fence);
            }
        }
        Some(state)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::always("Modify is exclusive", |_, state: &State| {
                (0..state.stored.len()).all(|key| {
                    let held: Vec<Mode> =
                        state.providers.iter().map(|one| one.cells[key].permit.held()).collect();
                    let holders = held.iter().filter(|held| **held > Mode::Invalid).count();
                    !held.contains(&Mode::Modify) || holders == 1
                })
            }),
            Property::always("no lost or late write, no stale read", |_, state: &State| {
                state.broken.is_none()
            }),
            Property::always("every waiting transaction runs", |world: &Self, state| !world.is_stuck(state)),
            Property::sometimes("a change is handed over", |_, state: &State| {
                state.stored.iter().any(|version| *version >= 3)
            }),
        ]
    }
}

fn explore(world: World, at_least: usize) {
    let checker = world.checker().threads(2).spawn_bfs().join();
    checker.assert_properties();
    assert!(checker.unique_state_count() >= at_least, "only {} states", checker.unique_state_count());
}

#[test]
fn model_of_two_providers_and_a_crash_is_safe() {
    explore(World { providers: 2, keys: 1, wants: 2, crashes: 1, reconnects: 0 }, 30_000);
}

#[test]
fn model_of_three_providers_is_safe() {
    explore(World { providers: 3, keys: 1, wants: 1, crashes: 0, reconnects: 0 }, 10_000);
}

#[test]
fn model_of_a_reconnect_is_safe_and_makes_progress() {
    explore(World { providers: 2, keys: 1, wants: 2, crashes: 0, reconnects: 1 }, 10_000);
}
