//! Replays a recording under this program's rules. Unlike a recovery, it continues after a difference, to find out
//! whether the rewards and the result change.

use std::any::Any;
use std::fmt::{self, Display};
use std::sync::Arc;
use std::time::Duration;

use super::{Content, Recording};
use crate::abort::{Abort, AbortCause};
use crate::data::LoadedData;
use crate::game::zone::{Zone, ZoneEvent};
use crate::game::{Match, decode_turn};
use crate::simulation::{Call, MatchType, Simulate};
use crate::state::first_call;
use crate::state::ledger::Ledger;
use crate::view::{Scene, Viewer};

/// Receives each tick, its time since the start, and a viewer's encoded entities by ascending id.
type Screen<'a> = &'a mut dyn FnMut(u64, Duration, &[(u32, &[u8])]);

/// The outcome of [`Recording::verify`]. It prints as a report of one line.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct Verification {
    /// The tick after which the log begins; 0 with `provider.matches.keep_log`.
    pub from_tick: u64,
    /// The last recorded tick.
    pub to_tick: u64,
    /// The first difference in a state hash or a reply.
    pub divergence: Option<Divergence>,
    /// Why the rules could not replay it to the end, such as a panic.
    pub failure: Option<String>,
    /// The encoded events after `from_tick`, as they were recorded.
    pub recorded_events: Vec<Vec<u8>>,
    /// Those of the replay.
    pub replayed_events: Vec<Vec<u8>>,
    /// The encoded summary, if the match has finished.
    pub recorded_summary: Option<Vec<u8>>,
    /// That of the replay.
    pub replayed_summary: Option<Vec<u8>>,
    /// A zone sends other players, payloads or messages.
    pub has_other_crossings: bool,
}

/// Where a replay first differs. Only commits with an entry store their hash, so the cause may be in an earlier tick.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub struct Divergence {
    /// The first tick that is known to differ.
    pub tick: u64,
    /// The last tick that is known to be equal.
    pub equal_tick: u64,
    /// The seat whose input has another reply; `None` if the state differs.
    pub seat: Option<u32>,
}

impl Recording {
    /// Replays the match under the rules `M`.
    pub fn verify<M: Match>(&self) -> Verification {
        self.replay(&MatchType::of::<M>(), None, false, None)
    }

    /// Like [`verify`](Self::verify), for rules that read data tables. `data` is a `linkstead::data::Data`.
    pub fn verify_with_data<M: Match>(&self, data: impl Any + Send + Sync) -> Verification {
        self.replay(&MatchType::of::<M>(), Some(Arc::new(data)), false, None)
    }

    /// Replays a zone from its snapshot under the rules `Z`. `data` is a `linkstead::data::Data`, or `()` for none.
    pub fn verify_zone<Z: Zone>(&self, data: impl Any + Send + Sync) -> Verification {
        self.replay(&MatchType::of_zone::<Z>(), Some(Arc::new(data)), false, None)
    }

    /// Verifies the match, and optionally shows each tick to a viewer. If `data` is the recorded version, a script's
    /// rules rely on the logged verdicts, as in a recovery. Other code decides anew which inputs exceed its limits.
    #[doc(hidden)]
    pub fn replay(
        &self,
        game: &MatchType,
        data: Option<LoadedData>,
        is_recorded_data: bool,
        viewer: Option<(Viewer, Screen<'_>)>,
    ) -> Verification {
        let Content { head, result, .. } = &self.0;
        let mut report = Verification {
            from_tick: head.replay_start().map_or(0, |snapshot| snapshot.tick),
            to_tick: head.tick,
            recorded_summary: result
                .as_ref()
                .filter(|it| it.aborted.is_empty())
                .map(|it| it.summary.to_vec()),
            ..Verification::default()
        };
        let mut engine = game.engine();
        data.into_iter().for_each(|data| engine.set_data(data));
        let replayed = self
            .start(game, &mut *engine, is_recorded_data)
            .and_then(|ledger| self.run(game, &mut *engine, ledger, is_recorded_data, viewer, &mut report));
        report.failure = replayed.err().map(|abort| abort.details);
        let [recorded, replayed] = [&mut report.recorded_events, &mut report.replayed_events].map(|events| {
            events.retain(|event| decode_turn(event).is_none());
            events.extract_if(.., |event| ZoneEvent::from_event(event).is_some()).collect::<Vec<_>>()
        });
        report.has_other_crossings = recorded != replayed;
        report
    }

    fn start(&self, game: &MatchType, engine: &mut dyn Simulate, is_replay: bool) -> Result<Ledger, Abort> {
        let Content { module, spec, head, snapshot, .. } = &self.0;
        if *module != game.module {
            return Err(AbortCause::HashMismatch
                .because(format!("it belongs to module {module}, not to {}", game.name)));
        }
        if head.zone.is_some() && !game.is_zone() {
            return Err(AbortCause::HashMismatch.because("it is a zone; use `Recording::verify_zone`"));
        }
        let migration = head.migration_of(head.replay_start());
        let writer = migration.map_or(&*head.build, |it| &it.from);
        let migrates = game.continues.contains(&writer) && (migration.is_some() || writer != game.build);
        let (ledger, call) = first_call(spec, snapshot.as_deref(), migrates.then_some(writer))?;
        let hash = engine.call(Call { hash: head.is_zone_without_log(), is_replay, ..call })?.hash;

        // No tick would show that a sleeping zone cannot wake.
        if game.is_zone() && head.build != game.build && !game.continues.contains(&&*head.build) {
            return Err(
                AbortCause::NoHost.because(format!("add build {:?} to `Match::CONTINUES`", head.build))
            );
        }
        if head.build == game.build && hash.is_some_and(|hash| ledger.state_hash(hash) != head.hash) {
            return Err(AbortCause::HashMismatch
                .because("its snapshot restores to another state; change `Match::BUILD`"));
        }
        Ok(ledger)
    }

    fn run(
        &self,
        game: &MatchType,
        engine: &mut dyn Simulate,
        mut ledger: Ledger,
        is_replay: bool,
        mut viewer: Option<(Viewer, Screen<'_>)>,
        report: &mut Verification,
    ) -> Result<(), Abort> {
        let Content { head, segments, events, .. } = &self.0;
        report.recorded_events = events
            .iter()
            .skip(ledger.events.saturating_sub(head.unrecorded_events()) as usize)
            .cloned()
            .collect();
        let mut logged = segments.iter().flat_map(|segment| &segment.ticks).peekable();
        let mut hashes =
            segments.iter().map(|it| (it.last, it.hash)).chain([(head.tick, head.hash)]).peekable();
        let mut equal_tick = ledger.tick;
        let mut scene = Scene::default();
        while ledger.tick < head.tick && report.replayed_summary.is_none() {
            let tick = ledger.tick + 1;
            let entries = logged.next_if(|it| it.tick == tick).map_or(&[][..], |it| &it.entries);
            let hash = hashes.next_if(|(last, _)| *last == tick).map(|(_, hash)| hash);
            // That build has hashed other things.
            let hash = hash.filter(|_| !game.continues_log_of(&head.build));
            let call = Call {
                entries: entries.to_vec(),
                tick: true,
                hash: hash.is_some(),
                view: viewer.is_some(),
                is_replay,
                ..Call::default()
            };
            let mut output =
                engine.call(call).map_err(|it| it.cause.because(format!("at tick {tick}: {it}")))?;
            ledger.record(&mut output, 0);
            let changed = entries
                .iter()
                .zip(&output.entries)
                .find(|(old, new)| old.code != new.code || old.reply != new.reply);
            if changed.is_some() || output.hash != hash || output.summary.is_some() && tick < head.tick {
                report.divergence.get_or_insert(Divergence {
                    tick,
                    equal_tick,
                    seat: changed.map(|(it, _)| it.seat),
                });
            } else if hash.is_some() {
                equal_tick = tick;
            }
            report.replayed_events.extend(output.events);
            report.replayed_summary = output.summary;
            if let Some(((viewer, screen), frame)) = viewer.as_mut().zip(output.frame) {
                scene = Scene::new(frame, [*viewer], &scene);
                screen(
                    tick,
                    Duration::from_millis(output.elapsed_ms),
                    &scene.visible(*viewer).collect::<Vec<_>>(),
                );
            }
        }
        Ok(())
    }
}

impl Verification {
    /// Returns whether the replay has the same events and summary, even if its states differ.
    pub fn has_same_outcome(&self) -> bool {
        self.failure.is_none()
            && !self.has_other_crossings
            && self.recorded_events == self.replayed_events
            && self.recorded_summary == self.replayed_summary
    }

    /// Returns whether nothing differs.
    pub fn is_identical(&self) -> bool {
        self.has_same_outcome() && self.divergence.is_none()
    }
}

impl Display for Verification {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "ticks {} to {}: ", self.from_tick, self.to_tick)?;
        match self.divergence {
            _ if self.is_identical() => return f.write_str("identical"),
            Some(Divergence { tick, seat: Some(seat), .. }) => {
                write!(f, "seat {seat} gets another reply at tick {tick}; ")?
            }
            Some(Divergence { tick, equal_tick, .. }) if equal_tick + 1 < tick => {
                write!(f, "the state first differs in ticks {} to {tick}; ", equal_tick + 1)?;
            }
            Some(Divergence { tick, .. }) => write!(f, "the state first differs at tick {tick}; ")?,
            None => {}
        }
        if let Some(failure) = &self.failure {
            return write!(f, "the replay failed: {failure}");
        }
        if self.has_other_crossings {
            f.write_str("its crossings or messages have changed; ")?;
        }
        let [old, new] = [&self.recorded_events, &self.replayed_events];
        match (0..old.len().max(new.len())).find(|at| old.get(*at) != new.get(*at)) {
            Some(at) => {
                write!(f, "event {} has changed ({} before, {} now); ", at + 1, old.len(), new.len())?
            }
            None => f.write_str("the events are the same; ")?,
        }
        f.write_str(match (&self.recorded_summary, &self.replayed_summary) {
            (None, None) => "it has no result",
            (Some(_), None) => "it no longer finishes",
            (None, Some(_)) => "it now finishes",
            (old, new) if old == new => "the result is the same",
            _ => "the result has changed",
        })
    }
}
