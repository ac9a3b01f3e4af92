//! A model of two shards and their providers.

use std::collections::BTreeMap;

use proptest::prelude::*;

use super::super::kv_model::SavedState;
use super::super::*;
use super::{Step, slot};

/// The shard names.
const GROUPS: [&str; 2] = ["arbiter", "b"];

pub struct Group {
    pub core: Arbiter,
    settings: Settings,
    pub kept: SavedState,
}

impl Group {
    fn new(follows: bool) -> Self {
        let settings =
            Settings { saves: Saves::Grants, waiting_max: 8, sessions_max: 200, follows, ..settings() };
        Self { core: Arbiter::new(settings, Mono::ZERO), settings, kept: SavedState::default() }
    }

    /// Steps and returns the actions other than saves.
    pub fn step(&mut self, now: Mono, event: Event) -> Vec<Action> {
        let mut actions = Vec::new();
        self.core.step(now, event, &mut actions);
        self.core.check();
        actions.retain(|action| match action {
            Action::Save(save) => {
                self.kept.keep(save.clone());
                false
            }
            _ => true,
        });
        actions
    }

    /// Fails over to a new leader.
    fn lead(&mut self, now: Mono) {
        self.settings.epoch = self.settings.epoch.next();
        self.core = Arbiter::new(self.settings, now);
        self.core.restore(now, self.kept.all());
        self.core.check();
    }
}

/// A provider that accepts every grant and reduces at once.
#[derive(Debug, Default)]
pub struct Provider {
    pub epoch: u64,
    fence: Option<Fence>,
    /// Time of the last lease renewal. It self-releases well before it is evicted.
    last_contact: Mono,
    silent: bool,
    /// Its session in each shard.
    sessions: [Option<SessionId>; 2],
    pub grants: BTreeMap<u64, (Mode, Seq)>,
    pub inbox: Vec<(usize, Action)>,
    requests: u64,
}

pub struct TwoShards {
    pub groups: [Group; 2],
    pub providers: Vec<Provider>,
    now: Mono,
    conns: u64,
    /// Transfers in flight, with their target shards.
    pub parcels: Vec<(usize, SlotTransfer)>,
    pub lists: Vec<Event>,
    /// Acknowledgements in flight, with their target shards.
    pub acks: Vec<(usize, Event)>,
}

impl TwoShards {
    pub fn new() -> Self {
        let provider = |_| Provider { epoch: 1, ..Provider::default() };
        let (groups, providers) = ([Group::new(false), Group::new(true)], (0..3).map(provider).collect());
        let (parcels, lists, acks) = (Vec::new(), Vec::new(), Vec::new());
        let mut both = Self { groups, providers, now: Mono::ZERO, conns: 0, parcels, lists, acks };
        (0..3).for_each(|who| both.login(who));
        both
    }

    pub fn login(&mut self, who: usize) {
        let (node, epoch) = (NodeId::new(&format!("p{who}")).unwrap(), Epoch(self.providers[who].epoch));
        self.conns += 1;
        let (conn, storages) = (Generation(self.conns), Vec::new());
        self.step(0, Event::Login { conn, node: node.clone(), epoch, storages }, Some(who));
        let fence = self.providers[who].fence.unwrap();
        self.conns += 1;
        self.step(1, Event::Join { conn: Generation(self.conns), node, epoch, fence }, Some(who));
    }

    fn step(&mut self, group: usize, event: Event, asks: Option<usize>) {
        for action in self.groups[group].step(self.now, event) {
            match action {
                Action::Welcome { session, fence, .. } => self.welcome(asks.unwrap(), group, session, fence),
                Action::Parcel(parcel) => self.parcels.push((1 - group, *parcel)),
                Action::Living { last, living, .. } => {
                    self.lists.push(Event::Living { last, living: living.into_iter().collect() });
                }
                Action::Renewed { .. } => {
                    let provider = &mut self.providers[asks.unwrap()];
                    provider.last_contact = self.now;
                }
                Action::Grant { session, .. }
                | Action::Deny { session, .. }
                | Action::Reduce { session, .. }
                | Action::Lost { session } => {
                    let owns = |provider: &&mut Provider| provider.sessions[group] == Some(session);
                    if let Some(provider) = self.providers.iter_mut().find(owns) {
                        provider.inbox.push((group, action));
                    }
                }
                // A refused provider retries later.
                Action::Refuse { .. } | Action::Close { .. } | Action::Adopted { .. } => {}
                other => panic!("{other:?}"),
            }
        }
    }

    fn welcome(&mut self, who: usize, group: usize, session: SessionId, fence: Fence) {
        let provider = &mut self.providers[who];
        if provider.fence != Some(fence) {
            // A new session voids all grants and queued messages.
            let (epoch, requests) = (provider.epoch, provider.requests);
            *provider = Provider { epoch, requests, fence: Some(fence), ..Provider::default() };
        }
        provider.sessions[group] = Some(session);
        if group == 0 {
            provider.last_contact = self.now;
        }
    }

    fn deliver(&mut self, who: usize, (group, action): (usize, Action)) {
        let provider = &mut self.providers[who];
        let is_own = |session| provider.sessions[group] == Some(session);
        match action {
            Action::Grant { session, grant, .. } if is_own(session) => {
                let known = provider.grants.entry(grant.key.0 as u64).or_insert((Mode::Invalid, Seq(0)));
                if grant.seq > known.1 {
                    *known = (grant.mode, grant.seq);
                }
            }
            Action::Reduce { session, key, seq, to, .. } if is_own(session) => {
                let known = provider.grants.entry(key.0 as u64).or_insert((Mode::Invalid, Seq(0)));
                if seq >= known.1 {
                    *known = (to.min(if seq == known.1 { known.0 } else { to }), seq);
                    self.step(group, Event::Reduced { session, key, seq, to, flushed: 0 }, None);
                }
            }
            Action::Lost { session } if is_own(session) && group == 0 => {
                provider.grants.clear();
                (provider.fence, provider.sessions) = (None, [None; 2]);
            }
            _ => {}
        }
    }

    /// The owning shard, or the source shard during a move.
    pub fn group_of(&self, number: u64) -> usize {
        usize::from(self.groups[1].core.slots().0.contains_key(&slot(number)))
    }

    pub fn acquire(&mut self, who: usize, number: u64, modify: bool, group: usize) {
        let provider = &mut self.providers[who];
        let Some(session) = provider.sessions[group] else { return };
        provider.requests += 1;
        let want = if modify { Mode::Modify } else { Mode::Share };
        let have = provider.grants.get(&number).filter(|known| known.0 > Mode::Invalid).map(|known| known.1);
        let ask = AcquireRequest { request: RequestId(provider.requests), key: key(number), want, have };
        self.step(group, Event::Acquire { session, ask }, None);
    }

    pub fn play(&mut self, step: &Step) {
        match *step {
            Step::Acquire { who, key, modify, astray } => {
                let group = self.group_of(key);
                self.acquire(who, key, modify, if astray { 1 - group } else { group });
            }
            Step::Deliver { who, keep } => {
                let inbox = &mut self.providers[who].inbox;
                if !inbox.is_empty() {
                    let action = if keep { inbox[0].clone() } else { inbox.remove(0) };
                    self.deliver(who, action);
                }
            }
            Step::Release { who, key: number, astray } => {
                let group = if astray { 1 - self.group_of(number) } else { self.group_of(number) };
                let provider = &mut self.providers[who];
                if let (Some(session), Some(known)) =
                    (provider.sessions[group], provider.grants.get_mut(&number))
                    && known.0 > Mode::Invalid
                {
                    known.0 = Mode::Invalid;
                    let seq = known.1;
                    self.step(group, Event::Release { session, key: key(number), seq, flushed: 0 }, None);
                }
            }
            Step::Give { key } => {
                let from = self.group_of(key);
                self.step(from, Event::Give { slot: slot(key), to: GROUPS[1 - from].into() }, None);
            }
            Step::Arrive { keep } => self.arrive(keep),
            Step::Acknowledge { keep } => {
                if !self.acks.is_empty() {
                    let (to, given) = if keep { self.acks[0].clone() } else { self.acks.remove(0) };
                    self.step(to, given, None);
                }
            }
            Step::PollLiving => self.step(0, Event::AskLiving { conn: Generation(0) }, None),
            Step::DeliverLiving { keep } => {
                if !self.lists.is_empty() {
                    let list = if keep { self.lists[0].clone() } else { self.lists.remove(0) };
                    self.step(1, list, None);
                }
            }
            Step::Login { who } => {
                self.providers[who].epoch += 1;
                self.login(who);
            }
            Step::Silent { who } => self.providers[who].silent = true,
            Step::Lead { group } => {
                self.groups[group].lead(self.now);
                for (slot, to) in self.groups[group].core.leaving() {
                    self.step(group, Event::Give { slot, to }, None);
                }
                (0..3).filter(|who| !self.providers[*who].silent).collect::<Vec<_>>().into_iter().for_each(
                    |who| {
                        self.providers[who].inbox.retain(|(from, _)| *from != group);
                        self.login(who);
                    },
                );
            }
            Step::Wait(ms) => self.wait(ms),
        }
    }

    /// Delivers a transfer. With `keep`, it will be delivered again.
    fn arrive(&mut self, keep: bool) {
        if self.parcels.is_empty() {
            return;
        }
        let (to, parcel) = if keep { self.parcels[0].clone() } else { self.parcels.remove(0) };
        let (slot, moves) = (parcel.slot, parcel.moves);
        self.step(to, Event::Adopt(Box::new(parcel)), None);
        self.acks.push((1 - to, Event::Given { slot, moves }));
    }

    pub fn wait(&mut self, ms: u64) {
        let terms = self.groups[0].settings.terms;
        for _ in 0..ms.div_ceil(100) {
            self.now += Span::millis(100);
            for who in 0..3 {
                let provider = &mut self.providers[who];
                if self.now.since(provider.last_contact) >= terms.self_release + terms.flush {
                    provider.grants.clear();
                    (provider.fence, provider.sessions) = (None, [None; 2]);
                }
                match provider.sessions[0] {
                    Some(session) if !provider.silent => self.step(0, Event::Renew { session }, Some(who)),
                    _ => {}
                }
            }
            self.step(0, Event::Tick, None);
            self.step(1, Event::Tick, None);
        }
    }

    pub fn agree(&self) -> Result<(), TestCaseError> {
        for number in 0..2 {
            let held = self.providers.iter().filter_map(|provider| provider.grants.get(&number));
            let held: Vec<Mode> = held.map(|known| known.0).filter(|mode| *mode > Mode::Invalid).collect();
            prop_assert!(
                !held.contains(&Mode::Modify) || held.len() == 1,
                "record {number} is held as {held:?}"
            );
        }
        for slot in [slot(0), slot(1)] {
            let has = |group: &&Group| group.core.slots().0.contains_key(&slot);
            prop_assert!(self.groups.iter().filter(has).count() <= 1, "slot {slot} has two owners");
        }
        Ok(())
    }
}
