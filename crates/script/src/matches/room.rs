//! Runs the rules of a room: a script's match with a tick rate. The state is an object in a VM only during a tick, and a
//! message between ticks, so that a recovery continues with the same values.

use std::sync::Arc;
use std::time::Duration;

use linkstead::Error;
use linkstead::arena::{Context, Match, Rejection, Seat, SeatChange, View};
use linkstead::data::{ContextExt, Data};
use linkstead::raw::RawMessage;

use super::Messages;
use super::play::{Dice, Outputs, Play, Time};
use super::rules::{Called, Script, Setup, USES_GLOBAL, is_logged_as_invalid};
use super::step::Step;
use crate::budget::Limits;
use crate::fault::exception;
use crate::log::Lines;
use crate::program::{Program, cause_of};
use crate::vm::{Purpose, Vm, entries, entry};

/// The budget of all calls of one tick. It depends on the host, so exceeding it aborts the match.
const LIMITS: Limits = Limits {
    time: Duration::from_millis(100),
    heap_bytes: 64 * 1024 * 1024,
    name: "the budget of a tick",
    is_counted: false,
    has_stack_reserve: false,
    last_resort: Some(Duration::from_secs(3)),
};
/// A logged tick was within its budget, so these only end a loop. This host may be slower, and its runtime larger.
const REPLAY_LIMITS: Limits = Limits {
    time: Duration::from_secs(2),
    heap_bytes: 2 * LIMITS.heap_bytes,
    has_stack_reserve: true,
    ..LIMITS
};
/// After this many rejected inputs, a tick stores its state, so that further ones repeat fewer calls.
const REPEATS_MAX: u32 = 4;
/// The ticks after which the second VM of development is replaced.
const TICKS_PER_CONTROL: u64 = 20;

/// A room of any script's type.
pub(crate) struct Room {
    stored: Script,
    /// The last tick whose rule `tick` has run. A removed player leaves after that.
    ticked: u64,
    tick: Option<Tick>,
    /// In development, each call also runs in this VM. It is younger than the first, so their global variables differ.
    control: Option<(Arc<Program>, Vm)>,
}

/// The code and the VMs of the current tick.
struct Tick {
    program: Arc<Program>,
    data: Data,
    main: Run,
    control: Option<Run>,
}

/// The calls of one tick in one VM.
struct Run {
    vm: Vm,
    has_begun: bool,
    rejections: u32,
    /// The state and the dice before `accepted`, from which a rejected input is undone.
    base: (Vec<u8>, Dice),
    /// While it is empty, the VM does not have the state.
    accepted: Vec<(Step, Time)>,
    dice: Dice,
}

/// What the calls of a tick have in common.
struct Scope<'a> {
    stored: &'a Script,
    program: &'a Program,
    messages: &'a Messages,
    data: &'a Data,
    cx: &'a Context<Room>,
    limits: Limits,
}

/// What a call does with the state after its rule.
#[derive(Clone, Copy, PartialEq)]
enum Then {
    Keep,
    /// Within a tick, the state need not fit its message.
    TryToStore,
    StoreAndShow,
}

impl Match for Room {
    // Each type has its own module, name and tick rate.
    const MODULE: i32 = 0;
    const NAME: &str = "Room";
    const BUILD: &str = "script-room-1";

    type Setup = Setup;
    type Input = RawMessage;
    type Reply = RawMessage;
    type Entity = RawMessage;
    type External = ();
    type Event = RawMessage;
    type Summary = RawMessage;

    fn init(cx: &mut Context<Self>, setup: Setup, seats: &[Seat]) -> Result<Self, String> {
        Script::create(cx, setup, seats).map(Self::new)
    }

    fn apply(
        &mut self,
        cx: &mut Context<Self>,
        seat: u32,
        input: RawMessage,
    ) -> Result<RawMessage, Rejection> {
        let result = self.run(cx, &Step::Apply { seat, input });
        self.stored.answer(cx, seat, result)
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

    fn tick(&mut self, cx: &mut Context<Self>) {
        self.ticked = cx.tick();
        self.run_or_abort(cx, &Step::Tick);
    }

    fn view(&self, view: &mut View<RawMessage>) {
        self.stored.view(view);
    }

    fn snapshot(&self) -> Vec<u8> {
        self.stored.snapshot()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        Script::restore(snapshot).map(Self::new)
    }

    fn winners(summary: &RawMessage) -> Vec<u32> {
        Script::winners(summary)
    }
}

impl Room {
    fn new(stored: Script) -> Self {
        Self { stored, ticked: 0, tick: None, control: None }
    }

    fn run_or_abort(&mut self, cx: &mut Context<Self>, step: &Step) {
        if let Err(error) = self.run(cx, step) {
            self.stored.abort(step.rule(), &cause_of(error));
        }
    }

    /// Returns the encoded reply.
    fn run(&mut self, cx: &mut Context<Self>, step: &Step) -> Result<Vec<u8>, Error> {
        let rule = step.rule();
        let begun = self.tick.take().map_or_else(|| self.begin(cx), Ok);
        let mut tick = begun.unwrap_or_else(|error| self.stored.abort(rule, &cause_of(error)));
        let then = if self.ticked == cx.tick() { Then::StoreAndShow } else { Then::Keep };

        let Tick { program, data, main, control } = &mut tick;
        let messages = &program.matches[&self.stored.name];
        let limits = if cx.is_replay() { REPLAY_LIMITS } else { LIMITS };
        // The two VMs take turns on this thread, so each is charged for both.
        let limits = Limits { time: limits.time * (1 + u32::from(control.is_some())), ..limits };
        let scope = Scope { stored: &self.stored, program, messages, data, cx, limits };
        let (result, mut lines) = main.run(&scope, step, then);
        if !lines.is_empty() {
            lines.write(&format!("{}.{rule}", self.stored.name));
        }
        if control
            .as_mut()
            .is_some_and(|it| it.run(&scope, step, then).0.as_ref().ok() != result.as_ref().ok())
        {
            let place = program.place_of(&format!("{}.{rule}", self.stored.name));
            self.stored.abort(rule, &format!("{USES_GLOBAL}{place}"));
        }

        let mut outputs = match (result, then) {
            (Ok(mut outputs), Then::StoreAndShow) => {
                self.stored.store(&mut outputs);
                self.control = tick.control.map(|run| (tick.program.clone(), run.vm));
                tick.program.return_vm(tick.main.vm);
                outputs
            }
            (result, _) => {
                self.tick = Some(tick);
                result?
            }
        };
        outputs.effects.drain(..).for_each(|effect| effect.apply(cx));
        Ok(outputs.reply)
    }

    fn begin(&mut self, cx: &Context<Self>) -> Result<Tick, Error> {
        let name = &self.stored.name;
        let with_rules = |data: Data| {
            let program = data.code::<Program>()?;
            (program.matches.get(name)?.tick_rate == Some(cx.tick_rate())).then_some((program, data))
        };
        let saved =
            cx.data().code::<Program>().and_then(|program| program.process.as_ref()?.saved.lock().upgrade());
        let saved = saved.map(Arc::unwrap_or_clone);
        let (program, data) =
            saved.and_then(with_rules).or_else(|| with_rules(cx.data())).ok_or_else(|| {
                let rate = cx.tick_rate();
                exception(format_args!(
                    "the `tickRate` of {name} is now {rate}, unlike that of this room; start a new one"
                ))
            })?;

        let run = |vm| {
            let base = (self.stored.state.clone(), self.stored.dice());
            Run { vm, has_begun: false, rejections: 0, dice: base.1, base, accepted: Vec::new() }
        };
        let is_due = cx.tick().is_multiple_of(TICKS_PER_CONTROL);
        let control = match self.control.take().filter(|(own, _)| Arc::ptr_eq(own, &program) && !is_due) {
            Some((_, vm)) => Some(vm),
            None => program.is_development().then(|| program.take_vm(Purpose::Rules, true)).transpose()?,
        };
        let main = run(program.take_vm(Purpose::Rules, false)?);
        Ok(Tick { program, data, main, control: control.map(run) })
    }
}

impl Run {
    /// A rejected input changes nothing, because the earlier calls of its tick run again from `base`.
    fn run(&mut self, scope: &Scope<'_>, step: &Step, then: Then) -> Called {
        let called = if is_logged_as_invalid(scope.cx) {
            (Err(exception("the log has this input as invalid")), Lines::default())
        } else {
            self.call(scope, step, Time::of(scope.cx), then)
        };
        if called.0.is_ok() || !matches!(step, Step::Apply { .. }) {
            return called;
        }

        self.rejections += 1;
        self.dice = self.base.1;
        let accepted = std::mem::take(&mut self.accepted);
        for (at, (earlier, time)) in accepted.iter().enumerate() {
            let stores = at + 1 == accepted.len() && self.rejections >= REPEATS_MAX;
            match self.call(scope, earlier, *time, if stores { Then::TryToStore } else { Then::Keep }).0 {
                Ok(outputs) if outputs.state.is_empty() => {}
                Ok(outputs) => {
                    self.base = (outputs.state, outputs.dice);
                    self.accepted.clear();
                }
                Err(error) => scope.stored.abort(earlier.rule(), &cause_of(error)),
            }
        }
        called
    }

    fn call(&mut self, scope: &Scope<'_>, step: &Step, time: Time, then: Then) -> Called {
        let Scope { stored, program, messages, data, cx, limits } = *scope;
        let Script { name, seat_count, .. } = stored;
        let mut play = Play::new(program, messages, data, time, *seat_count, self.dice);
        play.past = Some(cx);

        let shares_budget = std::mem::replace(&mut self.has_begun, true);
        let result = self.vm.enter_rule(name, &mut play, limits, shares_budget, |ctx| {
            let [first, second] = step.arguments(ctx, messages)?;
            let state = match self.accepted.is_empty() {
                true => messages.state.decode(ctx, &self.base.0)?,
                false => entries(ctx)?.get("state")?,
            };
            let returned = entry(ctx, "play", (name, step.rule(), state.clone(), first, second))?;
            let reply = step.reply(&returned, messages)?;

            entries(ctx)?.set("state", state.clone())?;

            let encoded = match then {
                Then::Keep => Vec::new(),
                Then::TryToStore => messages
                    .state
                    .encode_stored(&state)
                    .inspect_err(|_| drop(ctx.catch()))
                    .unwrap_or_default(),
                Then::StoreAndShow => {
                    let encoded = messages.state.encode_stored(&state)?;
                    entry(ctx, "show", (name, state))?;
                    encoded
                }
            };
            Ok((encoded, reply))
        });

        let result: Result<Outputs, Error> = match result {
            // Another host might not reach the limit, so the input cannot just be rejected.
            Err(error) if self.vm.exceeded().is_some() => stored.abort(step.rule(), &cause_of(error)),
            result => result.map(|(state, reply)| play.finish(state, reply)),
        };
        if let Ok(outputs) = &result {
            self.dice = outputs.dice;
            self.accepted.push((step.clone(), time));
        }
        (result, play.lines)
    }
}
