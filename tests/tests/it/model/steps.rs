//! The effect of each step on the model's state.

use base::{Epoch, Fence, Generation, Mono, NodeId, RequestId, Span};
use global_cache::lock_manager::{self, AcquireRequest, Arbiter, Event, Key, Seq, Settings};
use tables::Mode;
use tables::cache::permit::{self, Facts};

use crate::model::{Cell, State};

fn node(who: usize) -> NodeId {
    NodeId::new(&format!("p{who}")).expect("a short name")
}

fn who(node: &NodeId) -> usize {
    node.as_str()[1..].parse().expect("a name that node() has made")
}

impl State {
    pub fn global_cache(&mut self, event: Event) {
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
                lock_manager::Action::Welcome { conn, session, fence, .. } => {
                    let provider = &mut self.providers[conn.0 as usize % 10];
                    (provider.session, provider.fence) = (Some(*session), *fence);
                    continue;
                }
                lock_manager::Action::Grant { session, .. }
                | lock_manager::Action::Reduce { session, .. }
                | lock_manager::Action::Deny { session, .. } => *session,
                _ => continue,
            };
            let to = self.providers.iter_mut().find(|provider| provider.session == Some(to));
            to.into_iter().for_each(|provider| provider.down.push_back(action.clone()));
        }
    }

    pub fn login(&mut self, who: usize) {
        let epoch = self.providers[who].epoch;
        let conn = Generation(u64::from(self.reconnects) * 100 + epoch * 10 + who as u64);
        self.global_cache(Event::Login { conn, node: node(who), epoch: Epoch(epoch), storages: Vec::new() });
    }

    pub fn permit(&mut self, who: usize, key: usize, event: permit::Event) {
        let Some(session) = self.providers[who].session else { return };
        let provider = &mut self.providers[who];
        let cell = &mut provider.cells[key];
        let mut actions = Vec::new();
        cell.permit.step(Facts { now: Mono::ZERO, dirty: cell.dirty }, event, &mut actions);
        for action in actions {
            match action {
                permit::Action::Ask { request, want, have } => {
                    let want = if want == Mode::Modify {
                        lock_manager::Mode::Modify
                    } else {
                        lock_manager::Mode::Share
                    };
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
                    let to = if less { lock_manager::Mode::Share } else { lock_manager::Mode::Invalid };
                    let (key, seq, flushed) = (Key(key as u128), Seq(seq), cell.version);
                    provider.up.push_back(Event::Reduced { session, key, seq, to, flushed });
                }
                permit::Action::Wake => cell.woken = 1,
                _ => {}
            }
        }
    }

    pub fn down(&mut self, to: usize) {
        match self.providers[to].down.pop_front() {
            Some(lock_manager::Action::Grant { request, grant, .. }) => {
                for evicted in &grant.evicted {
                    if let Some(node) = &evicted.node {
                        let fence = &mut self.fences[who(node)];
                        *fence = (*fence).max(evicted.below);
                    }
                }
                let mode = if grant.mode == lock_manager::Mode::Modify { Mode::Modify } else { Mode::Share };
                let event = permit::Event::Granted {
                    request: request.0,
                    mode,
                    seq: grant.seq.0,
                    must_reload: grant.must_reload,
                    version_min: grant.version_min,
                };
                self.permit(to, grant.key.0 as usize, event);
            }
            Some(lock_manager::Action::Reduce { key, seq, to: mode, .. }) => {
                let mode = if mode == lock_manager::Mode::Share { Mode::Share } else { Mode::Invalid };
                self.permit(to, key.0 as usize, permit::Event::Reduce { seq: seq.0, to: mode });
            }
            _ => {}
        }
    }

    pub fn load(&mut self, who: usize, key: usize) {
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

    pub fn used(&mut self, who: usize, key: usize) {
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

    pub fn write(&mut self, who: usize, key: usize, version: u64, fence: Fence) {
        if !self.fences[who].admits(fence) {
            return;
        }
        if self.latest[key] != version && self.latest[key] != self.stored[key] {
            self.broken = Some(format!("p{who} writes {version} of {key} late"));
        }
        self.stored[key] = version;
        self.latest[key] = self.latest[key].max(version);
    }

    pub fn crash(&mut self, who: usize) {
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

    pub fn reconnect(&mut self, who: usize) {
        self.reconnects -= 1;
        self.providers[who].up.clear();
        self.providers[who].down.clear();
        self.login(who);
        (0..self.stored.len()).for_each(|key| self.permit(who, key, permit::Event::AskAgain));
    }

    pub fn want(&mut self, who: usize, key: usize) {
        self.requests += 1;
        let mode = self.providers[who].cells[key].mode();
        self.permit(who, key, permit::Event::Want { mode, request: self.requests });
    }
}
