//! Runs the rules of a script's match. Each call gets a new VM and a copy of the state, so a replay gives the same
//! result, and a call that throws changes nothing.

use std::sync::Arc;
use std::time::Duration;

use linkstead::Error;
use linkstead::arena::{Context, Match, Refusal, Rejection, Seat, SeatChange, View, Viewer};
use linkstead::crates::base::hash::mix;
use linkstead::data::{ContextExt, Data};
use linkstead::raw::RawMessage;
use prost::Message;
use prost::encoding::uint32;
use rquickjs::{Ctx, IntoJs, Object, Value};

use super::{Messages, WINNERS_TAG};
use crate::budget::Limits;
use crate::fault::{Result, exception, misuse};
use crate::log::Lines;
use crate::program::{Program, cause_of};
use crate::values::{Arguments, array, elements, integer, is_absent, millis};
use crate::vm::{Host, entry};

/// They are no settings, because every host and every replay must have the same.
const LIMITS: Limits =
    Limits { time: Duration::from_millis(500), heap_bytes: 64 * 1024 * 1024, is_replayed: true };
/// The effects and entities of one call, which are outside the VM's heap.
const OUTPUT_BYTES_MAX: usize = 4 * 1024 * 1024;
const OUTPUTS_MAX: usize = 4_096;

/// A match of any script's type. This is also its snapshot.
#[derive(Clone, PartialEq, Message)]
pub(crate) struct Script {
    #[prost(string, tag = "1")]
    name: String,
    #[prost(bytes = "vec", tag = "2")]
    state: Vec<u8>,
    #[prost(fixed64, tag = "3")]
    random: u64,
    /// `view` gets no code, so each call leaves its result here.
    #[prost(message, repeated, tag = "4")]
    entities: Vec<Entity>,
}

#[derive(Clone, PartialEq, Message)]
struct Entity {
    #[prost(uint32, tag = "1")]
    id: u32,
    #[prost(bytes = "vec", tag = "2")]
    bytes: Vec<u8>,
    #[prost(bool, tag = "3")]
    is_private: bool,
    /// The viewers of a private entity.
    #[prost(uint32, repeated, tag = "4")]
    seats: Vec<u32>,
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

/// It reaches the match after its call has succeeded.
enum Effect {
    SetDeadline(u32, Duration),
    CancelDeadline(u32),
    StartTurn(Vec<u32>),
    Emit(RawMessage),
    Finish(RawMessage),
}

/// The host of one call.
struct Play<'a> {
    program: &'a Program,
    messages: &'a Messages,
    data: &'a Data,
    elapsed: Duration,
    random: u64,
    effects: Vec<Effect>,
    entities: Vec<Entity>,
    output_bytes: usize,
    lines: Lines,
}

impl Match for Script {
    // Each type has its own module and name.
    const MODULE: i32 = 0;
    const NAME: &str = "Script";
    // A match has its code in its version of the data.
    const BUILD: &str = "script-1";
    const EVENT_DRIVEN: bool = true;
    const CLOCK_STOPS_IN_DOWNTIME: bool = true;

    type Setup = Setup;
    type Input = RawMessage;
    type Reply = RawMessage;
    type Entity = RawMessage;
    type External = ();
    type Event = RawMessage;
    type Summary = RawMessage;

    fn init(cx: &mut Context<Self>, setup: Setup, seats: &[Seat]) -> Result<Self, String> {
        let mut script = Self { name: setup.name, random: cx.random(), ..Self::default() };
        let created = script.run(cx, "init", |ctx, messages| {
            let seats = array(ctx, seats.iter().map(|seat| describe_seat(ctx, seat, messages)))?;
            Ok([messages.setup.decode(ctx, &setup.bytes)?, seats])
        });
        created.map(|_| script).map_err(cause_of)
    }

    fn apply(
        &mut self,
        cx: &mut Context<Self>,
        seat: u32,
        input: RawMessage,
    ) -> Result<RawMessage, Rejection> {
        match self.run(cx, "apply", |ctx, messages| {
            Ok([seat.into_js(ctx)?, messages.input.decode(ctx, &input.bytes)?])
        }) {
            Ok(reply) => Ok(RawMessage::new(reply)),
            Err(Error::Game { code, .. }) => Err(Rejection::new(code)),
            Err(error) => {
                crate::log::rejected_input(&self.name, &error);
                Err(Refusal::InputInvalid.into())
            }
        }
    }

    fn deadline_passed(&mut self, cx: &mut Context<Self>, key: u32) {
        self.run_or_abort(cx, "deadline", key, "");
    }

    fn seat_changed(&mut self, cx: &mut Context<Self>, seat: u32, change: SeatChange<'_>) {
        let change = match change {
            SeatChange::Connected(_) => "connected",
            SeatChange::Left => "left",
            _ => "disconnected",
        };
        self.run_or_abort(cx, "seatChanged", seat, change);
    }

    fn tick(&mut self, _cx: &mut Context<Self>) {}

    fn view(&self, view: &mut View<RawMessage>) {
        for Entity { id, bytes, is_private, seats } in &self.entities {
            let entity = RawMessage::new(&bytes[..]);
            if *is_private {
                view.add_to(*id, &entity, seats.iter().copied().map(Viewer::Seat));
            } else {
                view.add(*id, &entity);
            }
        }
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
    /// No player could get the error, and the match could not go on without this call.
    fn run_or_abort(&mut self, cx: &mut Context<Self>, rule: &str, number: u32, word: &str) {
        if let Err(error) =
            self.run(cx, rule, |ctx, _| Ok([f64::from(number).into_js(ctx)?, word.into_js(ctx)?]))
        {
            // The framework aborts a match that panics, and logs this text.
            std::panic::resume_unwind(Box::new(format!("{}.{rule}: {}", self.name, cause_of(error))));
        }
    }

    /// Runs a rule if the script has it, and then `view`. Returns the encoded reply.
    fn run(
        &mut self,
        cx: &mut Context<Self>,
        rule: &str,
        arguments: impl for<'js> FnOnce(&Ctx<'js>, &Messages) -> Result<[Value<'js>; 2]>,
    ) -> Result<Vec<u8>, Error> {
        let data = cx.data();
        let missing = || exception(format_args!("the published code lacks the match {}", self.name));
        let program: Arc<Program> = data.code().ok_or_else(missing)?;
        let messages = program.matches.get(&self.name).ok_or_else(missing)?;
        if !messages.has(rule) {
            return Ok(Vec::new());
        }

        let mut play = Play {
            program: &program,
            messages,
            data: &data,
            elapsed: cx.elapsed(),
            random: self.random,
            effects: Vec::new(),
            entities: Vec::new(),
            output_bytes: 0,
            lines: Lines::default(),
        };
        let result = program.take_vm(true)?.enter(&mut play, LIMITS, |ctx| {
            let [first, second] = arguments(ctx, messages)?;
            let state = messages.state.decode(ctx, &self.state)?;
            let returned = entry(ctx, "play", (&self.name, rule, state.clone(), first, second))?;

            let state = messages.state.encode(if rule == "init" { &returned } else { &state })?;
            let reply = if rule == "apply" { messages.reply.encode(&returned)? } else { Vec::new() };
            entry(ctx, "show", (&self.name, messages.state.decode(ctx, &state)?))?;
            Ok((state, reply))
        });
        play.lines.write(&format!("{}.{rule}", self.name));

        let (state, reply) = result?;
        self.state = state;
        self.random = play.random;
        self.entities = play.entities;
        play.effects.into_iter().for_each(|effect| effect.apply(cx));
        Ok(reply)
    }
}

impl Effect {
    fn apply(self, cx: &mut Context<Script>) {
        match self {
            Self::SetDeadline(key, delay) => cx.set_deadline(key, delay),
            Self::CancelDeadline(key) => _ = cx.cancel_deadline(key),
            Self::StartTurn(seats) => cx.start_turn(seats),
            Self::Emit(event) => cx.emit(event),
            Self::Finish(summary) => cx.finish(summary),
        }
    }
}

impl Host for Play<'_> {
    fn call<'js>(&mut self, name: &str, arguments: &Arguments<'_, 'js>) -> Result<Value<'js>> {
        let first = arguments.at(0);
        let second = arguments.at(1);

        let effect = match name {
            "now" => return arguments.result(self.elapsed.as_millis() as f64),
            "below" => return arguments.result(self.below(integer(&first)?) as f64),
            "log" => return arguments.result(self.lines.add(arguments)?),
            "show" => return arguments.result(self.show(arguments)?),
            "row" | "rows" => {
                let declarations =
                    self.program.process.ok_or_else(|| misuse("the code has no data tables"))?;
                return crate::data_tables::call(declarations, self.data, name, arguments);
            }
            "setDeadline" => Effect::SetDeadline(integer(&first)?, millis(&second)?),
            "cancelDeadline" => Effect::CancelDeadline(integer(&first)?),
            "startTurn" => Effect::StartTurn(self.seats(&first)?),
            "emit" => Effect::Emit(RawMessage::new(self.count(self.messages.event.encode(&first)?)?)),
            "finish" => {
                let mut summary = self.count(self.messages.summary.encode(&first)?)?;
                uint32::encode_packed(WINNERS_TAG, &self.seats(&second)?, &mut summary);
                Effect::Finish(RawMessage::new(summary))
            }
            _ => {
                return Err(misuse(format_args!("the rules of a match cannot call `{name}`; use `onEvent`")));
            }
        };

        self.count(Vec::new())?;
        self.effects.push(effect);
        Ok(arguments.undefined())
    }
}

impl Play<'_> {
    /// SplitMix64.
    fn below(&mut self, bound: u64) -> u64 {
        self.random = self.random.wrapping_add(0x9e37_79b9_7f4a_7c15);
        ((u128::from(mix(self.random)) * u128::from(bound)) >> 64) as u64
    }

    fn show(&mut self, arguments: &Arguments<'_, '_>) -> Result<()> {
        let id = integer(&arguments.at(0))?;
        let bytes = self.count(self.messages.entity.encode(&arguments.at(1))?)?;
        let viewers = arguments.at(2);
        let is_private = !is_absent(&viewers);
        let seats = if is_private { self.seats(&viewers)? } else { Vec::new() };

        self.entities.push(Entity { id, bytes, is_private, seats });
        Ok(())
    }

    fn seats(&self, list: &Value<'_>) -> Result<Vec<u32>> {
        let seats: Vec<u32> = elements(list)?.take(101).map(|seat| integer(&seat?)).collect::<Result<_>>()?;
        if seats.len() > 100 { Err(misuse("a match has at most 100 seats")) } else { Ok(seats) }
    }

    /// Returns an output if it is within the limits.
    fn count(&mut self, output: Vec<u8>) -> Result<Vec<u8>> {
        self.output_bytes += output.len();
        if self.output_bytes > OUTPUT_BYTES_MAX || self.effects.len() + self.entities.len() >= OUTPUTS_MAX {
            return Err(misuse(format_args!(
                "one call has at most {OUTPUTS_MAX} effects and entities, of 4 MiB"
            )));
        }
        Ok(output)
    }
}

fn describe_seat<'js>(ctx: &Ctx<'js>, seat: &Seat, messages: &Messages) -> Result<Value<'js>> {
    let payload: RawMessage = seat.payload().map_err(misuse)?;
    let object = Object::new(ctx.clone())?;
    object.set("account", seat.account.as_deref())?;
    object.set("team", seat.team)?;
    object.set("isBot", seat.is_bot)?;
    object.set("payload", messages.payload.decode(ctx, &payload.bytes)?)?;
    Ok(object.into_value())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Never change these bytes: a snapshot, a setup and a summary in format 1.
    #[test]
    fn match_of_format_1_opens_whole() {
        let snapshot = b"\x0a\x04Bids\x12\x02\x10\x07\x19\x09\0\0\0\0\0\0\0\x22\x0a\x08\x03\x12\x01s\x18\x01\x22\x01\x01";
        let entity = Entity { id: 3, bytes: b"s".to_vec(), is_private: true, seats: vec![1] };
        let script =
            Script { name: "Bids".to_owned(), state: vec![0x10, 7], random: 9, entities: vec![entity] };
        assert_eq!(script.snapshot(), snapshot);
        assert_eq!(Script::restore(snapshot), Ok(script));

        let setup = Setup { name: "Bids".to_owned(), bytes: vec![0x10, 7] };
        assert_eq!(Setup::decode(&b"\x0a\x04Bids\x12\x02\x10\x07"[..]), Ok(setup));
        assert_eq!(Script::winners(&RawMessage::new(*b"\x10\x07\xfa\xff\x01\x02\x00\x02")), [0, 2]);
    }
}
