//! Exhaustive model checking of the global cache with a few providers, records and faults. The global cache
//! core and the per-record cache core are production code; the storage is a version number.

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};

use base::{Epoch, Fence, Generation, Mono, NodeId, RequestId, Span};
use global_cache::arbiter::{self, AcquireRequest, Arbiter, Event, Key, Seq, SessionId, Settings};
use stateright::{Checker, Model, Property};
use tables::Mode;
use tables::cache::permit::{self, Facts, Permit};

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
    down: VecDeque<arbiter::Action>,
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

fn node(who: usize) -> NodeId {
    NodeId::new(&format!("p{who}")).expect("a short name")
}

fn who(node: &NodeId) -> usize {
    node.as_str()[1..].parse().expect("a name that node() has made")
}

impl State {
    fn global_cache(&mut self, event: Event) {
        let settings = Settings { grace: Span::ZERO, ..Settings::new(Epoch(1)) };
        let mut core = Arbiter::new(settings, Mono::ZERO);
        for before in &self.history {
            core.step(Mono::ZERO, before.clone(), &mut Vec::new());
        }
        let mut actions = Vec::new();
        core.step(Mono::ZERO, event.clone(), &mut actions);
        core.check();
        self.history.push(event);
        self.image = core.image();
        for action in actions {
            let to = match &action {
                arbiter::Action::Welcome { conn, session, fence, .. } => {
                    let provider = &mut self.providers[conn.0 as usize % 10];
                    (provider.session, provider.fence) = (Some(*session), *fence);
                    continue;
                }
                arbiter::Action::Grant { session, .. }
                | arbiter::Action::Reduce { session, .. }
                | arbiter::Action::Deny { session, .. } => *session,
                _ => continue,
            };
            let to = self.providers.iter_mut().find(|provider| provider.session == Some(to));
            to.into_iter().for_each(|provider| provider.down.push_back(action.clone()));
        }
    }

    fn login(&mut self, who: usize) {
        let epoch = self.providers[who].epoch;
        let conn = Generation(u64::from(self.reconnects) * 100 + epoch * 10 + who as u64);
        self.global_cache(Event::Login { conn, node: node(who), epoch: Epoch(epoch), storages: Vec::new() });
    }

    fn permit(&mut self, who: usize, key: usize, event: permit::Event) {
        let Some(session) = self.providers[who].session else { return };
        let provider = &mut self.providers[who];
        let cell = &mut provider.cells[key];
        let mut actions = Vec::new();
        cell.permit.step(Facts { now: Mono::ZERO, dirty: cell.dirty }, event, &mut actions);
        for action in actions {
            match action {
                permit::Action::Ask { request, want, have } => {
                    let want =
                        if want == Mode::Modify { arbiter::Mode::Modify } else { arbiter::Mode::Share };
                    let have = Some(have).filter(|seq| *seq > 0).map(Seq);
                    let ask =
                        AcquireRequest { request: RequestId(request), key: Key(key as u128), want, have };
                    provider.up.push_back(Event::Acquire { session, ask });
                }
                permit::Action::Load { seq, version_min } => cell.loading = Some((seq, version_min)),
                permit::Action::Reduced { seq, to } => {
                    if cell.dirty {
                        self.broken = Some(format!("p{who} gives {key} up and has not written it"));
                    }
                    let less = to == Mode::Share;
                    let to = if less { arbiter::Mode::Share } else { arbiter::Mode::Invalid };
                    let (key, seq, flushed) = (Key(key as u128), Seq(seq), cell.version);
                    provider.up.push_back(Event::Reduced { session, key, seq, to, flushed });
                }
                permit::Action::Wake => cell.woken = 1,
                _ => {}
            }
        }
    }

    fn down(&mut self, to: usize) {
        match self.providers[to].down.pop_front() {
            Some(arbiter::Action::Grant { request, grant, .. }) => {
                for evicted in &grant.evicted {
                    if let Some(node) = &evicted.node {
                        let fence = &mut self.fences[who(node)];
                        *fence = (*fence).max(evicted.below);
                    }
                }
                let mode = if grant.mode == arbiter::Mode::Modify { Mode::Modify } else { Mode::Share };
                let event = permit::Event::Granted {
                    request: request.0,
                    mode,
                    seq: grant.seq.0,
                    must_reload: grant.must_reload,
                    version_min: grant.version_min,
                };
                self.permit(to, grant.key.0 as usize, event);
            }
            Some(arbiter::Action::Reduce { key, seq, to: mode, .. }) => {
                let mode = if mode == arbiter::Mode::Share { Mode::Share } else { Mode::Invalid };
                self.permit(to, key.0 as usize, permit::Event::Reduce { seq: seq.0, to: mode });
            }
            _ => {}
        }
    }

    fn load(&mut self, who: usize, key: usize) {
        let stored = self.stored[key];
        let cell = &mut self.providers[who].cells[key];
        let Some((seq, least)) = cell.loading.take() else { return };
        if cell.permit.is_loading(seq) {
            cell.version = stored;
            if stored < least {
                self.broken = Some(format!("p{who} reads {stored} of {key}, which was at {least}"));
            }
        }
        self.permit(who, key, permit::Event::Loaded { seq });
    }

    fn used(&mut self, who: usize, key: usize) {
        let latest = self.latest[key];
        let cell = &mut self.providers[who].cells[key];
        cell.woken = 0;
        if cell.permit.usable() > Mode::Invalid && cell.version != latest {
            self.broken = Some(format!("p{who} uses {} of {key}, which is at {latest}", cell.version));
        }
        if cell.modify && cell.permit.usable() == Mode::Modify {
            cell.version += 1;
            cell.dirty = true;
            self.latest[key] = cell.version;
        }
        let has_run = cell.permit.usable() >= cell.mode();
        self.permit(who, key, permit::Event::Unpinned);
        if !has_run {
            self.want(who, key);
        }
    }

    fn write(&mut self, who: usize, key: usize, version: u64, fence: Fence) {
        if !self.fences[who].admits(fence) {
            return;
        }
        if self.latest[key] != version && self.latest[key] != self.stored[key] {
            self.broken = Some(format!("p{who} writes {version} of {key} late"));
        }
        self.stored[key] = version;
        self.latest[key] = self.latest[key].max(version);
    }

    fn crash(&mut self, who: usize) {
        self.crashes -= 1;
        let provider = &mut self.providers[who];
        for (key, cell) in provider.cells.iter_mut().enumerate() {
            if cell.dirty {
                self.late.push((who, key, cell.version, provider.fence));
                self.latest[key] = self.stored[key];
            }
            *cell = Cell { wants: cell.wants, ..Cell::default() };
        }
        provider.epoch += 1;
        provider.up.clear();
        provider.down.clear();
        self.login(who);
    }

    fn reconnect(&mut self, who: usize) {
        self.reconnects -= 1;
        self.providers[who].up.clear();
        self.providers[who].down.clear();
        self.login(who);
        (0..self.stored.len()).for_each(|key| self.permit(who, key, permit::Event::AskAgain));
    }

    fn want(&mut self, who: usize, key: usize) {
        self.requests += 1;
        let mode = self.providers[who].cells[key].mode();
        self.permit(who, key, permit::Event::Want { mode, request: self.requests });
    }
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
