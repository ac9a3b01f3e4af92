//! Core: moves sessions away from a provider that stops, is drained or is unhealthy, between two of their messages.
//!
//! A move holds the session's frames, waits until the old provider has finished the earlier ones, binds the session
//! to another provider, and forwards the held frames in order. No frame is sent twice.

use std::collections::{BTreeMap, BTreeSet};

use base::{Generation, LinkSid, ModuleId, Mono, Span};
use bytes::Bytes;
use wire::code::{self, Code};
use wire::link::{MODULES_MAX, message};
use wire::report::From;
use wire::session::MODULE;

use super::attach::{MOVES_MAX, SessionAction};
use super::choice::ChoicePurpose;
use super::client::Inbound;
use super::held::{HELD_BYTES_MAX, HELD_TOTAL_BYTES_MAX};
use super::login_rate::Delayed;
use super::provider::{OVERLOAD, Provider};
use super::session::Session;
use super::{Action, Loss, ProviderRef, Router};

/// A move that waits this long for a slow handler makes way for another one.
const SLOW_AFTER: Span = Span::millis(200);
/// A move continues without the provider's confirmation after this long, so that a hung hook blocks no session.
const RELEASE_TIMEOUT: Span = Span::secs(30);
/// A move from an unhealthy provider fails the requests there after this long. That provider has by then stopped
/// committing them.
const UNHEALTHY_TIMEOUT: Span = Span::secs(6);
/// Added to the size of each held frame, which also limits their number.
const FRAME_OVERHEAD_BYTES: usize = 32;

/// The state of a provider whose sessions move.
#[derive(Debug, Default)]
pub struct Leaving {
    movable: Vec<ModuleId>,
    /// The binds of other modules move too.
    all: bool,
    /// The provider is about to send its goodbye, and gets no more frames.
    pub(super) closed: bool,
    /// Sessions that wait for their turn; the last is next.
    due: Vec<LinkSid>,
    /// Sessions that could not move at the last scan.
    staying: u32,
    /// Sessions that may have an unfinished message here for which they have no bind, such as one with a routing
    /// key. The next such message goes to another provider and must not overtake it.
    unordered: BTreeSet<LinkSid>,
}

/// How much of a session leaves its provider.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Extent {
    /// The session ends there.
    Whole,
    /// The binds of these modules move, and the session stays open there.
    Modules(Vec<ModuleId>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// Waiting for the provider's Released.
    Releasing,
    /// Waiting for the replies to the requests in flight.
    Released,
    /// Waiting for the new home of a cluster-wide session.
    Attaching,
    /// Waiting for the login rate of its first provider.
    Delayed,
}

#[derive(Debug)]
struct Move {
    from: ProviderRef,
    extent: Extent,
    stage: Stage,
    since: Mono,
    is_slow: bool,
    held: Vec<Bytes>,
    held_bytes: usize,
}

/// One worker's moves in progress. A session has at most one.
#[derive(Debug, Default)]
pub(super) struct Moves {
    active: BTreeMap<LinkSid, Move>,
    /// Sessions that wait for their turn to leave an unhealthy home.
    pub unhealthy: Vec<(LinkSid, ProviderRef)>,
    /// The moves that are not slow.
    recent: usize,
    held_bytes: usize,
}

impl Moves {
    pub fn is_idle(&self) -> bool {
        self.active.is_empty() && self.unhealthy.is_empty()
    }

    pub fn contains(&self, sid: LinkSid) -> bool {
        self.active.contains_key(&sid)
    }

    /// Returns the held frames of a move, which ends.
    pub fn remove(&mut self, sid: LinkSid) -> Vec<Bytes> {
        let Some(ended) = self.active.remove(&sid) else { return Vec::new() };
        self.recent -= usize::from(!ended.is_slow);
        self.held_bytes -= ended.held_bytes;
        ended.held
    }
}

impl Provider {
    /// Returns whether this provider is about to close.
    pub(super) fn is_closing(&self) -> bool {
        self.leaving.as_ref().is_some_and(|leaving| leaving.all)
    }

    /// Returns whether all static modules are movable. A session's home goes with them.
    fn is_movable(&self) -> bool {
        let Some(Leaving { movable, .. }) = &self.leaving else { return false };
        !movable.is_empty() && self.static_modules.iter().all(|id| *id == MODULE || movable.contains(id))
    }

    /// Returns whether the session may have state in this provider's memory that a move would lose.
    fn has_state_of(&self, session: &Session) -> bool {
        !self.is_movable() || session.bound_at(self.reference()).any(|id| self.dynamic_modules.contains(&id))
    }
}

impl Router {
    /// Handles a provider's Move. The moves begin as [`SessionAction`]s.
    pub(crate) fn move_sessions(
        &mut self,
        now: Mono,
        conn: Generation,
        request: &message::Move,
    ) -> Result<message::MoveResult, (&'static Code, String)> {
        if request.movable.len() > MODULES_MAX {
            return Err((&code::LIMIT, format!("a Move names at most {MODULES_MAX} modules")));
        }

        let Some(provider) = self.providers.by_conn(conn).filter(|provider| provider.announced) else {
            return Err((&code::PROTOCOL_ORDER, "announce before a Move".to_owned()));
        };

        let (from, is_first) = (provider.reference(), provider.leaving.is_none());
        provider.disabled = true;
        let leaving = provider.leaving.get_or_insert_default();
        (leaving.movable, leaving.all) =
            (request.movable.iter().copied().map(ModuleId).collect(), request.all);
        leaving.closed = request.closed;
        if is_first {
            for session in self.sessions.iter_mut().filter(|session| session.opened.contains(&from)) {
                session.is_diverted = true;
                leaving.unordered.insert(session.sid);
            }
        }

        if leaving.due.is_empty() {
            self.scan(from);
        }

        let leaving = self.providers.get(from).and_then(|provider| provider.leaving.as_ref());
        let (due, staying) = leaving.map_or((0, 0), |leaving| (leaving.due.len(), leaving.staying));
        let active = self.moves.active.values().filter(|active| active.from == from).count();

        // These logins chose the provider before it was disabled, and move once they are complete.
        let arriving = self.attachments.calls.values().filter(|call| call.to == from).count();
        self.begin_moves(now);
        Ok(message::MoveResult { moving: (due + active + arriving) as u32, staying })
    }

    /// Queues the sessions that can leave this provider, so that those without requests in flight go first.
    fn scan(&mut self, from: ProviderRef) {
        let (mut due, mut staying) = (Vec::new(), 0);
        for session in self.sessions.iter().filter(|session| session.opened.contains(&from)) {
            if self.moves.active.get(&session.sid).is_some_and(|active| active.from == from) {
                continue;
            }
            match self.extent(session, from) {
                Some(_) => due.push((session.owed.len(), session.sid)),
                None => staying += 1,
            }
        }

        due.sort_unstable_by(|a, b| b.cmp(a));
        if let Some(leaving) = self.providers.get_mut(from).and_then(|provider| provider.leaving.as_mut()) {
            (leaving.due, leaving.staying) = (due.into_iter().map(|(_, sid)| sid).collect(), staying);
        }
    }

    /// Returns how much of the session can leave now. A bind that no other provider can take stays and is served.
    fn extent(&self, session: &Session, from: ProviderRef) -> Option<Extent> {
        let provider = self.providers.get(from)?;
        let leaving = provider.leaving.as_ref()?;
        let has_replacement = |id: &ModuleId| {
            let others = self.modules.get(id).into_iter().flat_map(|module| &module.providers);
            others.filter_map(|&other| self.providers.get(other)).any(|other| {
                !other.disabled
                    && other.load.overload < OVERLOAD
                    && (!other.health.unavailable || provider.health.unavailable)
                    && session.app_version.matches(other.app_version)
            })
        };

        let mut bound: Vec<_> = session.bound_at(from).collect();
        if leaving.all {
            return (bound.is_empty() || bound.iter().any(has_replacement)).then_some(Extent::Whole);
        }

        bound.retain(|id| leaving.movable.contains(id) || *id == MODULE && provider.is_movable());
        if !bound.iter().all(has_replacement) {
            None
        } else if provider.has_state_of(session) {
            (!bound.is_empty()).then_some(Extent::Modules(bound))
        } else {
            Some(Extent::Whole)
        }
    }

    /// Begins queued moves up to the limit. The next scan finds a session that is skipped.
    fn begin_moves(&mut self, now: Mono) {
        while self.moves.recent < MOVES_MAX {
            if let Some((sid, home)) = self.moves.unhealthy.pop() {
                self.leave_unhealthy(now, sid, MODULE, home);
                continue;
            }

            let next =
                |provider: &mut Provider| Some((provider.leaving.as_mut()?.due.pop()?, provider.reference()));
            let Some((sid, from)) = self.providers.iter_mut().find_map(next) else { return };

            let is_free = self.can_begin_move(sid);
            let session = self.sessions.get(sid).filter(|session| is_free && session.opened.contains(&from));
            if let Some(extent) = session.and_then(|session| self.extent(session, from)) {
                self.begin_move(now, sid, from, extent);
            }
        }
    }

    /// Returns false while frames of the session are held, because the frames of a new move would overtake them.
    pub(super) fn can_begin_move(&self, sid: LinkSid) -> bool {
        !self.moves.contains(sid) && !self.attachments.calls.contains_key(&sid)
    }

    pub(super) fn begin_move(&mut self, now: Mono, sid: LinkSid, from: ProviderRef, extent: Extent) {
        if let Some(leaving) = self.providers.get_mut(from).and_then(|provider| provider.leaving.as_mut()) {
            leaving.unordered.remove(&sid);
        }
        self.emit(SessionAction::Release { to: from, sid, close: extent == Extent::Whole });
        self.begin_holding(now, sid, from, extent, Stage::Releasing);
    }

    /// Holds a session's frames until the login rate of `owner` admits it.
    pub(super) fn delay_bind(&mut self, now: Mono, sid: LinkSid, owner: ProviderRef) {
        self.delayed.push(Delayed { sid, to: owner, since: now, attach: None });
        self.begin_holding(now, sid, owner, Extent::Modules(Vec::new()), Stage::Delayed);
    }

    fn begin_holding(&mut self, now: Mono, sid: LinkSid, from: ProviderRef, extent: Extent, stage: Stage) {
        if let Some(session) = self.sessions.get_mut(sid) {
            session.is_diverted = true;
        }
        let is_slow = stage == Stage::Delayed;
        let begun = Move { from, extent, stage, since: now, is_slow, held: Vec::new(), held_bytes: 0 };
        self.moves.active.insert(sid, begun);
        self.moves.recent += usize::from(!is_slow);
    }

    /// Holds a client's frame if its session is moving, or must move before this frame. Returns whether the frame
    /// needs no routing now.
    pub(super) fn hold_for_move(&mut self, now: Mono, frame: Inbound<'_>, actions: &mut Vec<Action>) -> bool {
        if !self.moves.contains(frame.sid)
            && let Some((from, extent)) = self.overtaken(frame)
        {
            self.begin_move(now, frame.sid, from, extent);
        }
        let Some(active) = self.moves.active.get_mut(&frame.sid) else { return false };
        if active.held_bytes >= HELD_BYTES_MAX || self.moves.held_bytes >= HELD_TOTAL_BYTES_MAX {
            self.not_routed(now, frame, &code::BUSY, Loss::NoProvider, actions);
            return true;
        }

        let whole = frame.whole;
        active.held.push(Bytes::copy_from_slice(whole));
        active.held_bytes += whole.len() + FRAME_OVERHEAD_BYTES;
        self.moves.held_bytes += whole.len() + FRAME_OVERHEAD_BYTES;
        true
    }

    /// Returns the leaving provider at which this frame could overtake an earlier message, and the move that
    /// prevents it.
    fn overtaken(&self, frame: Inbound<'_>) -> Option<(ProviderRef, Extent)> {
        let (session, id) = (self.sessions.get(frame.sid)?, frame.type_id.module());
        let protocol = self.modules.get(&id)?.protocol(frame.type_id.protocol());
        let follows_bind =
            protocol.is_none_or(|protocol| protocol.route_by == 0) && session.bound(id).is_some();

        // Frames that an Attach holds are older than this one, so it must queue behind them.
        if follows_bind || self.attachments.calls.contains_key(&frame.sid) {
            return None;
        }

        let from = session.opened.iter().copied().find(|&at| {
            let leaving = self.providers.get(at).filter(|p| p.serves(id)).and_then(|p| p.leaving.as_ref());
            leaving.is_some_and(|leaving| leaving.unordered.contains(&frame.sid))
        })?;
        Some((from, self.extent(session, from).unwrap_or(Extent::Modules(Vec::new()))))
    }

    /// Returns whether a move of this session is in progress or may begin with its next frame.
    pub(super) fn may_move(&self, session: &Session) -> bool {
        let is_leaving = |&at: &ProviderRef| self.providers.get(at).is_some_and(|p| p.leaving.is_some());
        self.moves.contains(session.sid) || session.opened.iter().any(is_leaving)
    }

    /// Handles a provider's Released.
    pub(super) fn released(&mut self, now: Mono, conn: Generation, sid: LinkSid, actions: &mut Vec<Action>) {
        let is_awaited = |active: &&mut Move| active.from.conn == conn && active.stage == Stage::Releasing;
        if let Some(active) = self.moves.active.get_mut(&sid).filter(is_awaited) {
            active.stage = Stage::Released;
            self.continue_move(now, sid, actions);
        }
    }

    /// Switches a session to its new provider, if the old one has finished all its messages.
    pub(super) fn continue_move(&mut self, now: Mono, sid: LinkSid, actions: &mut Vec<Action>) {
        let active = self.moves.active.get_mut(&sid).filter(|active| active.stage == Stage::Released);
        let (Some(active), Some(session)) = (active, self.sessions.get_mut(sid)) else { return };

        let from = active.from;
        let Some(provider) = self.providers.get(from) else { return };
        if session.owed.conns().any(|conn| conn == from.conn) {
            return;
        }

        session.owed.forget_one_way(from.conn);
        let mut lost: Vec<_> = session.bound_at(from).collect();
        match &active.extent {
            Extent::Modules(ids) => lost.retain(|id| ids.contains(id)),
            Extent::Whole => {
                // Such a game restores its state on this report, as after the loss of a provider.
                if provider.has_state_of(session) {
                    let (code, text) = (code::PROVIDER_BROKEN.number, code::PROVIDER_BROKEN.name.to_string());
                    actions.push(Action::Report { sid, from: From::Link, code, text });
                }
                session.opened.retain(|&at| at != from);
            }
        }

        session.binds.retain(|(id, _)| !lost.contains(id));
        session.has_moved |= !lost.is_empty();
        lost.retain(|id| provider.static_modules.contains(id));
        if lost.contains(&MODULE) {
            (session.has_home, active.stage) = (false, Stage::Attaching);
            if self.attach_again(now, sid) {
                return;
            }
        } else if session.has_home || !self.attachments.enabled {
            self.bind_elsewhere(now, sid, &lost, actions);
        }

        self.end_move(sid);
        self.begin_moves(now);
    }

    /// Binds at once, so that an idle session is known to its new provider too. If no provider can take a module,
    /// its next request chooses again.
    fn bind_elsewhere(&mut self, now: Mono, sid: LinkSid, ids: &[ModuleId], actions: &mut Vec<Action>) {
        for &id in ids {
            let player =
                self.sessions.get(sid).filter(|session| session.bound(id).is_none()).map(Session::player);
            if let Some(Ok(to)) =
                player.map(|player| self.choose(now, player, id, None, ChoicePurpose::Request))
            {
                self.bind_static(sid, to);
                self.open_at(sid, to, actions);
            }
        }
    }

    /// Ends the move that waited for this session's Attach. After a failure, the first held frame tries again.
    pub(super) fn move_attached(&mut self, now: Mono, sid: LinkSid) {
        if self.moves.active.get(&sid).is_some_and(|active| active.stage == Stage::Attaching) {
            self.end_move(sid);
            self.begin_moves(now);
        }
    }

    pub(super) fn end_move(&mut self, sid: LinkSid) {
        for frame in self.moves.remove(sid) {
            self.emit(SessionAction::Route { sid, frame });
        }
    }

    /// Ends the moves that waited for a lost provider. It never received their held frames, so they can go elsewhere.
    pub(super) fn end_moves_from(&mut self, from: ProviderRef) {
        let waited = self
            .moves
            .active
            .iter()
            .filter(|(_, it)| it.from == from && matches!(it.stage, Stage::Releasing | Stage::Released));
        for sid in waited.map(|(&sid, _)| sid).collect::<Vec<_>>() {
            self.end_move(sid);
        }
    }

    pub(super) fn tick_moves(&mut self, now: Mono, actions: &mut Vec<Action>) {
        let mut overdue = Vec::new();
        let mut stuck = Vec::new();
        for (&sid, active) in &mut self.moves.active {
            let waited = now.since(active.since);
            if waited >= SLOW_AFTER && !std::mem::replace(&mut active.is_slow, true) {
                self.moves.recent -= 1;
            }
            if waited >= RELEASE_TIMEOUT && active.stage == Stage::Releasing {
                overdue.push((active.from.conn, sid));
            }
            if waited >= UNHEALTHY_TIMEOUT && matches!(active.stage, Stage::Releasing | Stage::Released) {
                stuck.push((active.from, sid, active.since));
            }
        }

        for (from, sid, since) in stuck {
            if self.is_replaced(now, from, since) {
                self.stop_waiting(now, sid, from, actions);
            }
        }

        for (conn, sid) in overdue {
            self.released(now, conn, sid, actions);
        }

        self.begin_moves(now);
    }

    /// Continues a move as if `from` had finished the session's messages. Their outcome is unknown.
    fn stop_waiting(&mut self, now: Mono, sid: LinkSid, from: ProviderRef, actions: &mut Vec<Action>) {
        let (Some(active), Some(session)) = (self.moves.active.get_mut(&sid), self.sessions.get_mut(sid))
        else {
            return;
        };

        let result = code::PROVIDER_BROKEN.result();
        for request in session.owed.give_up(from.conn) {
            actions.push(Action::Refuse { sid, type_id: request.type_id, session: request.session, result });
        }
        active.stage = Stage::Released;
        self.continue_move(now, sid, actions);
    }

    /// Asserts this part's invariants.
    pub(super) fn check_moves(&self) {
        let Moves { active, recent, held_bytes, .. } = &self.moves;
        assert_eq!(*recent, active.values().filter(|active| !active.is_slow).count());
        assert_eq!(*held_bytes, active.values().map(|active| active.held_bytes).sum::<usize>());

        for (&sid, active) in active {
            assert!(self.sessions.get(sid).is_some_and(|s| s.is_diverted), "{sid} moves and does not hold");
            let is_awaited = match active.stage {
                Stage::Attaching => self.attachments.calls.contains_key(&sid),
                Stage::Delayed => self.delayed.iter().any(|delayed| delayed.sid == sid),
                Stage::Releasing | Stage::Released => self.providers.get(active.from).is_some(),
            };
            assert!(is_awaited, "the move of {sid} can never end");
        }
    }
}
