//! The connections that receive a match's states, and the baselines of their deltas.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use bytes::Bytes;
use wire::arena::message::{BASELINE_AGE_MAX, State};

use crate::environment::Connection;
use crate::shared::inbox::{Inbox, Joins, ListedJoin, Member};
use crate::shared::load::ALL_STATES;
use crate::view::{Changes, Frame, Scene, Viewer};

struct Attached {
    member: Arc<Member>,
    _listed: ListedJoin,
    /// States before this tick were for an earlier join, so the client may have dropped them.
    first_tick: u64,
    /// When it was last seen active, by the selector's clock.
    active_at: Option<Duration>,
    /// Grows by the share of states with each tick. A state is due at [`ALL_STATES`].
    credit: u32,
    /// It receives the next state regardless of its credit.
    is_due: bool,
}

impl Attached {
    fn acknowledged(&self) -> Option<u64> {
        Some(self.member.acknowledged.load(Ordering::Relaxed)).filter(|tick| *tick >= self.first_tick)
    }
}

pub(crate) struct Viewers {
    match_id: u64,
    joins: Arc<Joins>,
    attached: Vec<Attached>,
    /// The sent scenes that may still become baselines, by ascending tick.
    scenes: VecDeque<(u64, Scene)>,
}

impl Viewers {
    pub fn new(match_id: u64, joins: Arc<Joins>) -> Self {
        Self { match_id, joins, attached: Vec::new(), scenes: VecDeque::new() }
    }

    pub fn is_empty(&self) -> bool {
        self.attached.is_empty()
    }

    pub fn is_any_due(&self) -> bool {
        self.attached.iter().any(|it| it.is_due)
    }

    pub fn members(&self) -> impl Iterator<Item = &Arc<Member>> {
        self.attached.iter().map(|it| &it.member)
    }

    pub fn connections(&self) -> Vec<Connection> {
        self.members().map(|member| member.connection.clone()).collect()
    }

    /// Returns the number of entities in a viewer's latest state.
    pub fn entities_in_view(&self, viewer: Viewer) -> u64 {
        self.scenes.back().map_or(0, |(_, scene)| scene.count(viewer) as u64)
    }

    /// Adds a member in place of the earlier connection of its account.
    pub fn attach(&mut self, inbox: &Inbox, member: Arc<Member>, tick: u64) {
        for old in self.attached.extract_if(.., |it| it.member.account == member.account) {
            // Its packets go on during a repeated join.
            match old.member.connection == member.connection && old.member.viewer == member.viewer {
                true => member.continue_from(&old.member),
                false => inbox.detach(&old.member),
            }
        }
        inbox.attach(&member);
        // Viewers skip different ticks, so that the load stays even.
        let credit = base::hash::mix(member.connection.sid.0) as u32 % ALL_STATES;
        let _listed = self.joins.add(member.connection.clone(), self.match_id);
        self.attached.push(Attached {
            member,
            _listed,
            first_tick: tick,
            active_at: None,
            credit,
            is_due: true,
        });
    }

    /// Returns the account's member, if it had one.
    pub fn detach(&mut self, inbox: &Inbox, account: &str) -> Option<Arc<Member>> {
        let at = self.attached.iter().position(|it| it.member.account == account)?;
        let member = self.attached.remove(at).member;
        inbox.detach(&member);
        Some(member)
    }

    /// Removes the members that have disconnected or were idle for `idle_max`, and returns their roles.
    pub fn expire(&mut self, inbox: &Inbox, now: Duration, idle_max: Duration) -> Vec<Viewer> {
        let is_gone = |it: &mut Attached| {
            if it.member.is_active.swap(false, Ordering::Relaxed) {
                it.active_at = Some(now);
            }
            it.member.is_closed.load(Ordering::Relaxed) || now - *it.active_at.get_or_insert(now) >= idle_max
        };
        let gone = self.attached.extract_if(.., is_gone).inspect(|it| inbox.detach(&it.member));
        gone.map(|it| it.member.viewer).collect()
    }

    /// Makes a player receive the next state. It shows the effect of its input, and shares a write with the reply.
    pub fn applied_input(&mut self, seat: u32) {
        if let Some(player) = self.attached.iter_mut().find(|it| it.member.viewer == Viewer::Seat(seat)) {
            player.is_due = true;
        }
    }

    /// Chooses the viewers of the next state, `share` percent on average. Returns the number of the others.
    pub fn choose(&mut self, share: u32) -> u64 {
        let mut skipped = 0;
        for attached in &mut self.attached {
            attached.credit += share.min(ALL_STATES);
            attached.is_due |= attached.credit >= ALL_STATES;
            if attached.is_due {
                attached.credit = attached.credit.saturating_sub(ALL_STATES);
            } else {
                skipped += 1;
            }
        }
        skipped
    }

    /// Returns the state message of each chosen viewer. `template` has the fields that all share.
    pub fn encode(&mut self, frame: Frame, template: &State) -> Vec<(Arc<Member>, State)> {
        let tick = template.tick;
        let oldest = self.attached.iter().map(|it| it.acknowledged().unwrap_or(it.first_tick)).min();
        let oldest = oldest.unwrap_or(tick).max((tick + 1).saturating_sub(BASELINE_AGE_MAX));
        let empty = Scene::default();
        let viewers = self.members().map(|member| member.viewer);
        let scene = Scene::new(frame, viewers, self.scenes.back().map_or(&empty, |(_, scene)| scene));
        self.scenes.retain(|(sent, _)| *sent >= oldest);
        let mut bytes = Vec::with_capacity(128 * self.attached.len());
        let mut parts = Vec::with_capacity(self.attached.len());
        let mut changes = BTreeMap::new();
        for attached in &mut self.attached {
            if !std::mem::take(&mut attached.is_due) {
                continue;
            }
            let viewer = attached.member.viewer;
            let find = |tick| self.scenes.binary_search_by_key(&tick, |(tick, _)| *tick).ok();
            let baseline = attached.acknowledged().and_then(find).map(|at| &self.scenes[at]);
            let (age, old) = baseline.map_or((0, &empty), |(sent, old)| (tick - sent, old));
            let start = bytes.len();
            changes.entry(age).or_insert_with(|| Changes::new(old, &scene)).encode(viewer, &mut bytes);
            parts.push((attached.member.clone(), age, start..bytes.len()));
        }
        drop(changes);
        // A tick is repeated only for new viewers, whose baselines begin after it.
        if self.scenes.back().is_none_or(|(sent, _)| *sent < tick) {
            self.scenes.push_back((tick, scene));
        }
        let bytes = Bytes::from(bytes);
        let state = |age, range| State { age, changes: bytes.slice(range), ..template.clone() };
        parts.into_iter().map(|(member, age, range)| (member, state(age, range))).collect()
    }
}
