//! Checks in a simulation that a crash undoes no more of a match than its commit mode allows.

use std::collections::BTreeMap;

use super::MatchType;

/// The ticks that have left their hosts.
#[derive(Default)]
pub(crate) struct Losses {
    /// By module and match.
    sent: BTreeMap<(i32, u64), Sent>,
    pub violation: Option<String>,
}

/// The last ticks that one owner has sent.
#[derive(Default, Clone, Copy)]
struct Sent {
    epoch: u64,
    any_tick: u64,
    /// The last one with a reply, or with a state that was not predicted.
    durable_tick: u64,
}

/// A tick of one owner of a match.
#[derive(Clone, Copy)]
pub(crate) struct Position {
    pub match_id: u64,
    pub epoch: u64,
    pub tick: u64,
}

impl Losses {
    pub fn note_sent(&mut self, game: &MatchType, at: Position, is_durable: bool) {
        // A former owner may not know of the takeover yet, and clients ignore its states.
        let sent = self.sent.get_mut(&(game.module, at.match_id)).filter(|sent| sent.epoch == at.epoch);
        let Some(sent) = sent else { return };

        sent.any_tick = sent.any_tick.max(at.tick);
        if is_durable {
            sent.durable_tick = sent.durable_tick.max(at.tick);
        }
    }

    /// Compares the first tick of an owner with what the previous one has sent.
    pub fn note_opened(&mut self, game: &MatchType, at: Position, ticks_per_commit: u64) {
        let new = Sent { epoch: at.epoch, ..Sent::default() };
        let old = self.sent.insert((game.module, at.match_id), new).filter(|old| old.epoch < at.epoch);
        let Some(Sent { any_tick, durable_tick, .. }) = old.filter(|_| ticks_per_commit > 0) else { return };

        let lost = if durable_tick > at.tick {
            format!("tick {durable_tick} was sent as durable")
        } else if any_tick >= at.tick + ticks_per_commit {
            format!("tick {any_tick} was sent, and a crash must undo fewer than {ticks_per_commit}")
        } else {
            return;
        };
        let Position { match_id, tick, .. } = at;
        self.violation
            .get_or_insert(format!("match {match_id} of {} resumed at tick {tick}, but {lost}", game.name));
    }
}
