//! The connections that receive a match's states, and the baselines of their deltas.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use wire::arena::delta;
use wire::arena::message::{BASELINE_AGE_MAX, State};

use crate::environment::Connection;
use crate::shared::inbox::{Inbox, Member};
use crate::shared::load::ALL_STATES;
use crate::view::{Frame, Viewer};

struct Attached {
    member: Arc<Member>,
    /// States before this tick were for an earlier join, so the client may have dropped them.
    first_tick: u64,
    active_tick: u64,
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

#[derive(Default)]
pub(crate) struct Viewers {
    attached: Vec<Attached>,
    /// The sent frames that may still become baselines, by ascending tick.
    frames: VecDeque<(u64, Frame)>,
}

impl Viewers {
    pub fn is_empty(&self) -> bool {
        self.attached.is_empty()
    }

    pub fn members(&self) -> impl Iterator<Item = &Arc<Member>> {
        self.attached.iter().map(|it| &it.member)
    }

    pub fn connections(&self) -> Vec<Connection> {
        self.members().map(|member| member.connection.clone()).collect()
    }

    /// Adds a member in place of the earlier connection of its account.
    pub fn attach(&mut self, inbox: &Inbox, member: Arc<Member>, tick: u64) {
        self.detach(inbox, &member.account);
        inbox.attach(&member);
        // Viewers skip different ticks, so that the load stays even.
        let credit = base::hash::mix(member.connection.sid.0) as u32 % ALL_STATES;
        self.attached.push(Attached { member, first_tick: tick, active_tick: tick, credit, is_due: true });
    }

    pub fn detach(&mut self, inbox: &Inbox, account: &str) {
        for old in self.attached.extract_if(.., |it| it.member.account == account) {
            inbox.detach(&old.member.connection);
        }
    }

    /// Removes the members that have disconnected or were idle for `idle_ticks`, and returns their roles.
    pub fn expire(&mut self, inbox: &Inbox, tick: u64, idle_ticks: u64) -> Vec<Viewer> {
        let is_gone = |it: &mut Attached| {
            if it.member.is_active.swap(false, Ordering::Relaxed) {
                it.active_tick = tick;
            }
            it.member.is_closed.load(Ordering::Relaxed) || tick - it.active_tick > idle_ticks
        };
        let gone = self.attached.extract_if(.., is_gone).inspect(|it| inbox.detach(&it.member.connection));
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
        self.frames.drain(..self.frames.partition_point(|(tick, _)| *tick < oldest));
        let mut bytes = Vec::with_capacity(128 * self.attached.len());
        let mut parts = Vec::with_capacity(self.attached.len());
        for attached in &mut self.attached {
            if !std::mem::take(&mut attached.is_due) {
                continue;
            }
            let find = |tick| self.frames.binary_search_by_key(&tick, |(tick, _)| *tick).ok();
            let baseline = attached.acknowledged().and_then(find).map(|at| &self.frames[at]);
            let (viewer, start) = (attached.member.viewer, bytes.len());
            match baseline {
                Some((_, old)) => delta::encode(old.visible(viewer), frame.visible(viewer), &mut bytes),
                None => delta::encode(std::iter::empty(), frame.visible(viewer), &mut bytes),
            }
            parts.push((
                attached.member.clone(),
                baseline.map_or(0, |(old, _)| tick - old),
                start..bytes.len(),
            ));
        }
        self.frames.push_back((tick, frame));
        let bytes = Bytes::from(bytes);
        let state = |age, range| State { age, changes: bytes.slice(range), ..template.clone() };
        parts.into_iter().map(|(member, age, range)| (member, state(age, range))).collect()
    }
}
