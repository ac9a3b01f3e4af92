//! Checks in a simulation that a game's rules replay, and counts their inputs. A provider in production has no audit.
//!
//! Each tick also runs on a replica, which is restored from its snapshot now and then. Rules that read the wall clock in
//! whole seconds agree with their replica, so the ticks are also recorded, and run once more in a later second.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime};

use net::machine::{Usage, report};
use node::lock::Mutex;
use prost::Message;
use prost::encoding::{DecodeContext, decode_key, skip_field};

use super::local::Local;
use super::loss::Losses;
use super::{Call, Instance, MatchType, Output, Simulate};
use crate::abort::{Abort, AbortCause};
use crate::data::LoadedData;
use crate::storage::records::{Entry, EntryKind, Spec};

const TICKS_PER_RESTORE: u64 = 16;
/// Later ticks run only on the replica.
const RECORDED_BYTES_MAX: usize = 32 * 1024 * 1024;
/// The inputs that a failure lists.
const INPUTS_SHOWN_MAX: usize = 3;
const USE_CONTEXT: &str = "take the time and random numbers only from the context, and iterate no HashMap";
const COMPLETE_SNAPSHOT: &str = "put all state that affects later ticks into the snapshot";

/// The findings about all matches and zones of a cluster. Clones share them.
#[derive(Clone)]
pub struct Audit(Arc<Findings>);

struct Findings {
    /// The names of the cases of each type's input, by module and tag.
    input_names: BTreeMap<(i32, u32), String>,
    state: Mutex<State>,
    losses: Mutex<Losses>,
}

#[derive(Default)]
struct State {
    violation: Option<String>,
    abort: Option<String>,
    runs: Vec<(MatchType, Vec<Step>)>,
    recorded_bytes: usize,
    /// The real time of the last recorded call with an entry.
    recorded_at: Option<SystemTime>,
}

enum Step {
    Data(LoadedData),
    Call(Box<(Call, Output)>),
}

impl Audit {
    /// `input_names` has the names of the cases of each type's input, by module and tag.
    pub fn new(input_names: BTreeMap<(i32, u32), String>) -> Self {
        input_names.values().for_each(|name| report("input", name, Usage::Declared));
        Self(Arc::new(Findings { input_names, state: Mutex::default(), losses: Mutex::default() }))
    }

    /// Describes the first tick that has not replayed.
    pub fn violation(&self) -> Option<String> {
        self.0.state.lock().violation.clone()
    }

    /// Describes the first failure of remote rules, which no panic of this process shows.
    pub fn abort(&self) -> Option<String> {
        self.0.state.lock().abort.clone()
    }

    /// Describes the first takeover that has undone more than the match's commit mode allows.
    pub fn loss(&self) -> Option<String> {
        self.0.losses.lock().violation.clone()
    }

    pub(crate) fn losses(&self) -> &Mutex<Losses> {
        &self.0.losses
    }

    /// Runs the recorded ticks again, and returns the [`violation`](Self::violation). It blocks for up to a second.
    #[expect(clippy::disallowed_methods, reason = "the real clock is what it looks for in the rules")]
    pub fn replay_later(&self) -> Option<String> {
        let State { runs, recorded_at, violation, .. } = std::mem::take(&mut *self.0.state.lock());
        if let Some(recorded_at) = recorded_at {
            let into_second =
                recorded_at.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().subsec_nanos();
            let next_second = Duration::from_secs(1) - Duration::from_nanos(into_second.into());
            // Sleep: the real clock must show another second.
            std::thread::sleep(next_second.saturating_sub(recorded_at.elapsed().unwrap_or_default()));
        }

        violation.or_else(|| runs.into_iter().find_map(|(game, steps)| self.replay(&game, steps)))
    }

    fn replay(&self, game: &MatchType, steps: Vec<Step>) -> Option<String> {
        let mut engine = game.engine();
        steps.into_iter().find_map(|step| match step {
            Step::Data(data) => {
                engine.set_data(data);
                None
            }
            Step::Call(step) => {
                let difference = self.compare(game, &step.1, engine.call(step.0))?;
                Some(format!("{difference} when it runs again later; {USE_CONTEXT}"))
            }
        })
    }

    pub(crate) fn launch(self, game: &MatchType) -> Instance {
        let run = {
            let runs = &mut self.0.state.lock().runs;
            runs.push((*game, Vec::new()));
            runs.len() - 1
        };

        let engine = game.engine();
        Instance::Local(Local::new(Box::new(Audited {
            audit: self,
            game: *game,
            run,
            engine,
            data: None,
            replica: None,
        })))
    }

    /// Once the limit is reached, no run has further steps, so none has a gap.
    #[expect(clippy::disallowed_methods, reason = "it only decides how long `replay_later` blocks")]
    fn record(&self, run: usize, step: Step) {
        let mut state = self.0.state.lock();
        if let Step::Call(step) = &step {
            state.recorded_bytes += size_of::<(Call, Output)>() + step.0.encoded_len() + step.1.encoded_len();
        }
        if state.recorded_bytes > RECORDED_BYTES_MAX {
            return;
        }

        if matches!(&step, Step::Call(step) if !step.0.entries.is_empty()) {
            state.recorded_at = Some(SystemTime::now());
        }
        if let Some((_, steps)) = state.runs.get_mut(run) {
            steps.push(step);
        }
    }

    /// Describes the difference between two runs of one call.
    fn compare(&self, game: &MatchType, first: &Output, second: Result<Output, Abort>) -> Option<String> {
        let mut inputs: Vec<_> = first.entries.iter().filter(|it| it.kind() == EntryKind::Input).collect();
        let difference = match second {
            Err(abort) => format!("fails ({abort})"),
            Ok(second) if inputs.iter().any(|input| !second.entries.contains(input)) => {
                inputs.retain(|input| !second.entries.contains(input));
                "has another reply".to_owned()
            }
            Ok(second) if second.events != first.events || second.zone_events != first.zone_events => {
                "has other events".to_owned()
            }
            Ok(second) if second.summary != first.summary => "has another result".to_owned(),
            Ok(second) if second.hash != first.hash => "has another state".to_owned(),
            Ok(_) => return None,
        };

        let describe = |input: &&Entry| {
            format!("input {} of seat {} ({})", input.sequence, input.seat, self.name_of(game, input))
        };
        let inputs: Vec<_> = inputs.iter().take(INPUTS_SHOWN_MAX).map(describe).collect();
        let inputs = if inputs.is_empty() { "no input".to_owned() } else { inputs.join(" and ") };
        Some(format!("tick {} of {}, with {inputs}, {difference}", first.tick, game.name))
    }

    fn name_of(&self, game: &MatchType, input: &Entry) -> String {
        let mut body = &input.body[..];
        while let Ok((tag, wire_type)) = decode_key(&mut body) {
            if let Some(name) = self.0.input_names.get(&(game.module, tag)) {
                return name.clone();
            }
            if skip_field(wire_type, tag, &mut body, DecodeContext::default()).is_err() {
                break;
            }
        }
        format!("{}.input", game.name)
    }
}

/// An engine with its replica.
struct Audited {
    audit: Audit,
    game: MatchType,
    /// Its index among the recorded runs.
    run: usize,
    engine: Box<dyn Simulate>,
    data: Option<LoadedData>,
    /// `None` for a match without a log, which need not replay, and for remote rules, which check themselves.
    replica: Option<Replica>,
}

struct Replica {
    engine: Box<dyn Simulate>,
    spec: Box<Spec>,
    is_restored: bool,
}

impl Simulate for Audited {
    fn set_data(&mut self, data: LoadedData) {
        self.engine.set_data(data.clone());
        self.replica.iter_mut().for_each(|replica| replica.engine.set_data(data.clone()));
        self.audit.record(self.run, Step::Data(data.clone()));
        self.data = Some(data);
    }

    fn call(&mut self, call: Call) -> Result<Output, Abort> {
        if let Some(spec) =
            call.start.clone().filter(|spec| spec.ticks_per_commit > 0 && self.game.remote.is_none())
        {
            self.replica = Some(Replica { engine: self.new_engine(), spec, is_restored: false });
        }
        for input in call.entries.iter().filter(|it| call.date_ms != 0 && it.kind() == EntryKind::Input) {
            report("input", &self.audit.name_of(&self.game, input), Usage::Ran);
        }
        if self.game.remote.is_some() {
            return self.engine.call(call).inspect_err(|abort| self.note_abort(abort));
        }
        if self.replica.is_none() || !call.tick && call.start.is_none() {
            return self.engine.call(call);
        }

        let checked =
            Call { hash: true, view: false, snapshot: false, checks_rejections: false, ..call.clone() };
        let wants_hash = call.hash;
        let output = self.engine.call(Call { hash: true, ..call })?;
        self.verify(checked, Output { frame: None, snapshot: Vec::new(), ..output.clone() });
        Ok(Output { hash: output.hash.filter(|_| wants_hash), ..output })
    }
}

impl Audited {
    fn note_abort(&self, abort: &Abort) {
        if matches!(abort.cause, AbortCause::Panic | AbortCause::Limit) {
            self.audit.0.state.lock().abort.get_or_insert_with(|| abort.details.clone());
        }
    }

    fn new_engine(&self) -> Box<dyn Simulate> {
        let mut engine = self.game.engine();
        self.data.iter().for_each(|data| engine.set_data(data.clone()));
        engine
    }

    fn verify(&mut self, call: Call, output: Output) {
        let Some(mut replica) = self.replica.take() else { return };
        if let Some(difference) = self.audit.compare(&self.game, &output, replica.engine.call(call.clone())) {
            let violation = match replica.is_restored {
                true => format!("{difference} after a restore; {COMPLETE_SNAPSHOT}; {USE_CONTEXT}"),
                false => format!("{difference} when it runs again; {USE_CONTEXT}"),
            };
            self.audit.0.state.lock().violation.get_or_insert(violation);
            return;
        }

        // A snapshot does not include the events of `init`.
        if call.tick && output.tick.is_multiple_of(TICKS_PER_RESTORE) {
            self.restore(&mut replica);
        }
        self.replica = Some(replica);
        self.audit.record(self.run, Step::Call(Box::new((call, output))));
    }

    /// A host keeps the log in place of a snapshot that fails, and so the replica stays as it is.
    fn restore(&self, replica: &mut Replica) {
        let taken = replica.engine.call(Call { snapshot: true, ..Call::default() });
        let Some(output) = taken.ok().filter(|output| output.snapshot_error.is_none()) else { return };

        let mut engine = self.new_engine();
        let start = Some(replica.spec.clone());
        if engine.call(Call { start, restore: Some(output.snapshot.into()), ..Call::default() }).is_ok() {
            replica.engine = engine;
            replica.is_restored = true;
        }
    }
}
