//! Runs the rules of a script's turn-based match. Each call gets a copy of the state, so a call that throws changes nothing.
//!
//! The steps and the memory of a call depend on the runtime, which changes between releases. So only the first run of a
//! call decides whether it is within the limits. A replay takes that verdict from the log.

use std::sync::Arc;
use std::time::Duration;

use linkstead::Error;
use linkstead::arena::{Context, Match, Refusal, Rejection, Seat, SeatChange, View};
use linkstead::data::ContextExt;
use linkstead::raw::RawMessage;
use prost::Message;

use super::play::{Dice, Outputs, Play};
use super::scene::{self, Entity, Watch};
use super::step::Step;
use crate::budget::{Exceeded, Limits};
use crate::edition::Edition;
use crate::fault::{Result, exception};
use crate::log::Lines;
use crate::program::{Program, cause_of};
use crate::runtime::entry;
use crate::vm::{Purpose, Vm};

/// They are no settings, so that every host of a release accepts the same inputs.
const LIMITS: Limits = Limits {
    time: Duration::from_millis(500),
    heap_bytes: 64 * 1024 * 1024,
    name: "its limit",
    is_counted: true,
    has_stack_reserve: false,
    // A step that is a built-in function may take a hundred times as long as it counts.
    last_resort: Some(Duration::from_secs(3)),
};

/// A replayed call was within [`LIMITS`] before, so these only end one that has taken another path and loops.
const REPLAY_LIMITS: Limits =
    Limits { time: Duration::from_secs(5), last_resort: Some(Duration::from_secs(15)), ..LIMITS };
/// For the second attempt of a replayed call that has run out of memory. The first has the usual memory, because a
/// script may have caught the overflow of its stack.
const REPLAY_LIMITS_WITH_RESERVE: Limits =
    Limits { heap_bytes: 2 * LIMITS.heap_bytes, has_stack_reserve: true, ..REPLAY_LIMITS };

const USES_GLOBAL: &str = "its result depends on a global variable, so the match would not survive a takeover; keep that value in the state";

/// One call of a rule.
struct Called {
    result: Result<Outputs, Error>,
    lines: Lines,
    exceeded: Option<Exceeded>,
}

/// Such an input has failed or exceeded a limit, and so has changed nothing. It might succeed in this runtime.
fn is_logged_as_invalid(cx: &Context<Script>) -> bool {
    cx.logged_code() == Some(Refusal::InputInvalid as i32)
}

/// A turn-based match of any script's type. This is also its snapshot, and that of a room of 1859de7.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Script {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(bytes = "vec", tag = "2")]
    pub state: Vec<u8>,
    #[prost(fixed64, tag = "3")]
    pub random: u64,
    /// `view` gets no code, so each call leaves its result here.
    #[prost(message, repeated, tag = "4")]
    entities: Vec<Entity>,
    /// The other fields of [`Dice`]. The first edition leaves them at 0.
    #[prost(uint64, tag = "5")]
    pub rolls: u64,
    #[prost(uint64, tag = "6")]
    pub crypto_draws: u64,
    /// The first edition leaves it at 0.
    #[prost(uint32, tag = "7")]
    seat_count: u32,
    #[prost(message, repeated, tag = "8")]
    watches: Vec<Watch>,
}

/// Selects the match type, and has the script's own setup.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Setup {
    #[prost(string, tag = "1")]
    pub name: String,
    #[prost(bytes = "vec", tag = "2")]
    pub bytes: Vec<u8>,
}

#[derive(Clone, PartialEq, Message)]
struct Winners {
    #[prost(uint32, repeated, tag = "4095")]
    seats: Vec<u32>,
}

impl Match for Script {
    // Each type has its own module and name.
    const MODULE: i32 = 0;
    const NAME: &str = "Script";
    // A match has its code in its version of the data.
    const BUILD: &str = "script-1";
    const EVENT_DRIVEN: bool = true;
    const SKIPS_LATE_EXTERNALS: bool = true;

    type Setup = Setup;
    type Input = RawMessage;
    type Reply = RawMessage;
    type Entity = RawMessage;
    type External = RawMessage;
    type Event = RawMessage;
    type Summary = RawMessage;

    fn init(cx: &mut Context<Self>, setup: Setup, seats: &[Seat]) -> Result<Self, String> {
        Self::create(cx, setup, seats)
    }

    fn apply(
        &mut self,
        cx: &mut Context<Self>,
        seat: u32,
        input: RawMessage,
    ) -> Result<RawMessage, Rejection> {
        if is_logged_as_invalid(cx) {
            return Err(Refusal::InputInvalid.into());
        }

        let result = self.run(cx, &Step::Apply { seat, input });
        self.answer(cx, seat, result)
    }

    fn deadline_passed(&mut self, cx: &mut Context<Self>, key: u32) {
        self.run_or_abort(cx, &Step::Deadline(key));
    }

    fn seat_changed(&mut self, cx: &mut Context<Self>, seat: u32, change: SeatChange<'_>) {
        self.run_or_abort(cx, &Step::of_change(seat, change));
    }

    fn seat_filled(&mut self, cx: &mut Context<Self>, number: u32, seat: &Seat) {
        self.run_or_abort(cx, &Step::SeatFilled(number, seat.clone()));
    }

    fn external(&mut self, cx: &mut Context<Self>, message: RawMessage) {
        self.run_or_abort(cx, &Step::Receive(message));
    }

    fn refuses_externals(&self, cx: &Context<Self>) -> bool {
        let program = cx.data().code::<Program>();
        !program.is_some_and(|it| it.matches.get(&self.name).is_some_and(|messages| messages.has("receive")))
    }

    fn tick(&mut self, _cx: &mut Context<Self>) {}

    fn view(&self, view: &mut View<RawMessage>) {
        scene::show(&self.entities, &self.watches, view);
    }

    fn snapshot(&self) -> Vec<u8> {
        self.encode_to_vec()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        Self::decode(snapshot).map_err(|error| error.to_string())
    }

    fn winners(summary: &RawMessage) -> Vec<u32> {
        Winners::decode(&summary.bytes[..]).unwrap_or_default().seats
    }
}

impl Script {
    fn create(cx: &mut Context<Self>, setup: Setup, seats: &[Seat]) -> Result<Self, String> {
        let is_first = cx.data().code::<Program>().is_none_or(|it| it.source.edition == Edition::First);
        let seat_count = if is_first { 0 } else { seats.len() as u32 };
        let mut script = Self { name: setup.name, random: cx.random(), seat_count, ..Self::default() };

        let created = script.run(cx, &Step::Init { setup: setup.bytes, seats: seats.to_vec() });
        created.map(|_| script).map_err(cause_of)
    }

    /// Turns the result of `apply` into the player's reply.
    fn answer(
        &self,
        cx: &mut Context<Self>,
        seat: u32,
        result: Result<Vec<u8>, Error>,
    ) -> Result<RawMessage, Rejection> {
        match result {
            Ok(reply) => Ok(RawMessage::new(reply)),
            Err(Error::Game { code, .. }) => Err(Rejection::new(code)),
            Err(_) if cx.is_aborted() => Err(Refusal::InputInvalid.into()),
            Err(error) => {
                crate::log::rejected_input(&self.name, &error);
                if cx.data().code::<Program>().is_some_and(|program| program.is_development()) {
                    cx.explain_rejection(seat, &cause_of(error));
                }
                Err(Refusal::InputInvalid.into())
            }
        }
    }

    fn dice(&self) -> Dice {
        Dice { seed: self.random, rolls: self.rolls, crypto_draws: self.crypto_draws }
    }

    /// Takes the state and the view of a call.
    fn store(&mut self, outputs: &mut Outputs) {
        self.state = std::mem::take(&mut outputs.state);
        self.entities = std::mem::take(&mut outputs.entities);
        self.watches = std::mem::take(&mut outputs.watches);
        Dice { seed: self.random, rolls: self.rolls, crypto_draws: self.crypto_draws } = outputs.dice;
    }

    /// No player could get the error, and the match could not go on without this call.
    fn run_or_abort(&mut self, cx: &mut Context<Self>, step: &Step) {
        if let Err(error) = self.run(cx, step) {
            cx.abort(format!("{}.{}: {}", self.name, step.rule(), cause_of(error)));
        }
    }

    /// Runs a rule if the script has it, and then `view`. Returns the encoded reply.
    fn run(&mut self, cx: &mut Context<Self>, step: &Step) -> Result<Vec<u8>, Error> {
        let rule = step.rule();
        let data = cx.data();
        let missing = || exception(format_args!("the published code lacks the match {}", self.name));
        let program: Arc<Program> = data.code().ok_or_else(missing)?;
        let messages = program.matches.get(&self.name).ok_or_else(missing)?;
        if !messages.has(rule) || cx.is_aborted() {
            return Ok(Vec::new());
        }

        let begin = || Play::new(&program, messages, &data, cx.elapsed(), self.seat_count, self.dice());
        let key = format!("{}.{rule}", self.name);
        let reuses_vms = program.source.edition >= Edition::Dated;
        let limits = if cx.is_replay() { REPLAY_LIMITS } else { LIMITS };
        let in_used_vm = reuses_vms.then(|| self.call_in_used_vm(begin(), step, limits)).flatten();

        let mut called = match in_used_vm {
            Some(used) if !program.is_development() || used.exceeded.is_some() => used,
            used => {
                let mut fresh = self.call_in_new_vm(begin(), step, limits);
                if cx.is_replay() && fresh.exceeded == Some(Exceeded::Memory) {
                    fresh = self.call_in_new_vm(begin(), step, REPLAY_LIMITS_WITH_RESERVE);
                }
                if used.is_some_and(|used| used.result.as_ref().ok() != fresh.result.as_ref().ok()) {
                    cx.abort(format!("{key}: {USES_GLOBAL}{}", program.place_of(&key)));
                }
                fresh
            }
        };
        called.lines.write(&key);

        // Each further input of this kind would block the thread as long. A failed `init` ends the match anyway.
        if let Err(error) = &called.result
            && called.exceeded == Some(Exceeded::ProcessorTime)
            && rule != "init"
        {
            cx.abort(format!("{key}: {}", cause_of(error.clone())));
        }

        let mut outputs = called.result?;
        self.store(&mut outputs);
        outputs.effects.into_iter().for_each(|effect| effect.apply(cx));
        Ok(outputs.reply)
    }

    /// The steps and the heap of a used VM depend on its earlier calls, so it gets half of each limit. If that is too
    /// little, it returns `None`, and a new VM decides as it would on every host.
    fn call_in_used_vm(&self, play: Play<'_>, step: &Step, limits: Limits) -> Option<Called> {
        let limits = Limits { time: LIMITS.time / 2, heap_bytes: LIMITS.heap_bytes / 2, ..limits };
        let program = play.program;
        let vm = program.take_vm(Purpose::Rules).ok()?;
        let called = self.call(&vm, play, step, limits);

        program.return_vm(vm, &self.name);
        matches!(called.exceeded, None | Some(Exceeded::ProcessorTime)).then_some(called)
    }

    fn call_in_new_vm(&self, play: Play<'_>, step: &Step, limits: Limits) -> Called {
        let last_resort = limits.last_resort.filter(|_| play.program.source.edition > Edition::First);
        match play.program.new_vm(Purpose::Rules) {
            Ok(vm) => self.call(&vm, play, step, Limits { last_resort, ..limits }),
            Err(error) => Called { result: Err(error), lines: play.lines, exceeded: None },
        }
    }

    /// Calls a rule, and changes nothing.
    fn call(&self, vm: &Vm, mut play: Play<'_>, step: &Step, limits: Limits) -> Called {
        let messages = play.messages;
        let rule = step.rule();
        let result = vm.enter_once(&format!("{}.{rule}", self.name), &mut play, limits, |ctx| {
            let [first, second] = step.arguments(ctx, messages)?;
            let state = messages.state.decode(ctx, &self.state)?;
            let returned = entry(ctx, "play", (&self.name, rule, state.clone(), first, second))?;

            let state = messages.state.encode_stored(if rule == "init" { &returned } else { &state })?;
            let reply = step.reply(&returned, messages)?;
            entry(ctx, "show", (&self.name, messages.state.decode(ctx, &state)?))?;
            Ok((state, reply))
        });

        let result = result.map(|(state, reply)| play.finish(state, reply));
        Called { result, lines: play.lines, exceeded: vm.exceeded() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Never change these bytes: a snapshot, a setup and a summary in format 1.
    #[test]
    fn match_of_format_1_opens_whole() {
        let snapshot = b"\x0a\x04Bids\x12\x02\x10\x07\x19\x09\0\0\0\0\0\0\0\x22\x0a\x08\x03\x12\x01s\x18\x01\x22\x01\x01";
        let entity = Entity { id: 3, bytes: b"s".to_vec(), is_private: true, seats: vec![1], position: None };
        let script = Script {
            name: "Bids".to_owned(),
            state: vec![0x10, 7],
            random: 9,
            entities: vec![entity],
            ..Script::default()
        };
        assert_eq!(script.snapshot(), snapshot);
        assert_eq!(Script::restore(snapshot), Ok(script));

        // Later fields: an entity's position, and a circle of seat 1.
        let snapshot = b"\x22\x06\x2a\x04\x08\x02\x10\x03\x42\x08\x08\x01\x12\x02\x08\x04\x18\x09";
        let Script { entities, watches, .. } = Script::restore(snapshot).unwrap();
        let shown = format!("{:?} {watches:?}", entities[0].position);
        assert_eq!(
            shown,
            "Some(Point { x: 1, y: -2 }) [Watch { seat: 1, centre: Point { x: 2, y: 0 }, radius: 9 }]"
        );

        let setup = Setup { name: "Bids".to_owned(), bytes: vec![0x10, 7] };
        assert_eq!(Setup::decode(&b"\x0a\x04Bids\x12\x02\x10\x07"[..]), Ok(setup));
        assert_eq!(Script::winners(&RawMessage::new(*b"\x10\x07\xfa\xff\x01\x02\x00\x02")), [0, 2]);
    }
}
