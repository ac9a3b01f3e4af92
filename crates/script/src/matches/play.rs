//! The host of one call of a match's rules: its random numbers, and the outputs that it collects.

use std::time::Duration;

use linkstead::arena::Context;
use linkstead::crates::base::hash::mix;
use linkstead::data::Data;
use linkstead::raw::RawMessage;
use prost::encoding::uint32;
use ring::digest::{SHA256, digest};
use rquickjs::{Ctx, Value};

use super::scene::{Entity, Point, SPECTATORS, Watch, coordinate};
use super::{Messages, Script, WINNERS_TAG};
use crate::edition::Edition;
use crate::fault::{Result, misuse};
use crate::host_calls::{BasicCall, HostCall, PlayCall, RoomCall};
use crate::log::Lines;
use crate::program::Program;
use crate::values::{bound, elements, integer, is_absent, js, millis, refuse, scale};
use crate::vm::Host;

/// The effects and entities of one call, which are outside the VM's heap.
const OUTPUT_BYTES_MAX: usize = 4 * 1024 * 1024;
const OUTPUTS_MAX: usize = 4_096;

pub(super) struct Play<'a> {
    pub program: &'a Program,
    pub messages: &'a Messages,
    pub lines: Lines,
    data: &'a Data,
    elapsed: Duration,
    /// It is 0 if it is unknown.
    seat_count: u32,
    outputs: Outputs,
    output_bytes: usize,
}

/// They reach the match after the call has succeeded.
#[derive(Default, PartialEq)]
pub(super) struct Outputs {
    pub state: Vec<u8>,
    pub reply: Vec<u8>,
    pub dice: Dice,
    pub effects: Vec<Effect>,
    pub entities: Vec<Entity>,
    pub watches: Vec<Watch>,
}

#[derive(PartialEq)]
pub(super) enum Effect {
    SetDeadline(u32, Duration),
    CancelDeadline(u32),
    StartTurn(Vec<u32>),
    RemovePlayer(u32),
    Emit(RawMessage),
    Finish(RawMessage),
}

/// The random numbers of a match: one stream for its rolls, and one for `crypto`.
#[derive(Clone, Copy, Default, PartialEq)]
pub(super) struct Dice {
    pub seed: u64,
    pub rolls: u64,
    pub crypto_draws: u64,
}

impl Dice {
    fn next(&mut self, edition: Edition, is_crypto: bool) -> u64 {
        if edition == Edition::First {
            // SplitMix64.
            self.seed = self.seed.wrapping_add(0x9e37_79b9_7f4a_7c15);
            return mix(self.seed);
        }

        // A hash, so that a number which players see reveals no other one.
        let count = if is_crypto { &mut self.crypto_draws } else { &mut self.rolls };
        *count += 1;
        let hash =
            digest(&SHA256, [self.seed, is_crypto.into(), *count].map(u64::to_le_bytes).as_flattened());
        u64::from_le_bytes(*hash.as_ref().first_chunk().expect("SHA-256 has 32 bytes"))
    }
}

impl Effect {
    pub fn apply(self, cx: &mut Context<Script>) {
        match self {
            Self::SetDeadline(key, delay) => cx.set_deadline(key, delay),
            Self::CancelDeadline(key) => _ = cx.cancel_deadline(key),
            Self::StartTurn(seats) => cx.start_turn(seats),
            Self::RemovePlayer(seat) => cx.remove_player(seat),
            Self::Emit(event) => cx.emit(event),
            Self::Finish(summary) => cx.finish(summary),
        }
    }
}

impl Host for Play<'_> {
    fn call<'js>(&mut self, ctx: &Ctx<'js>, call: HostCall<'js>) -> Result<Value<'js>> {
        match call {
            HostCall::Play(call) => self.serve(ctx, call),
            HostCall::Data(call) => {
                let process =
                    self.program.process.as_ref().ok_or_else(|| misuse("the code has no data tables"))?;
                crate::data_tables::call(ctx, &process.folder, self.data, call)
            }
            HostCall::Basic(BasicCall::Now {}) => {
                // A match's log has no date, so a replay could not repeat it.
                refuse(
                    "the rules of a match have no Date; use `play.elapsed`, or pass `tx.now` in the setup",
                )?;
                js(ctx, self.elapsed.as_millis() as f64)
            }
            HostCall::Basic(BasicCall::Below { bound: value, is_crypto, is_list }) => {
                let bound = bound(&value, is_list)?;
                let number = self.outputs.dice.next(self.program.source.edition, is_crypto.is_some());
                js(ctx, scale(number, bound) as f64)
            }
            HostCall::Basic(BasicCall::Log { level, text }) => {
                self.lines.add(level, &text);
                js(ctx, ())
            }
            HostCall::Room(RoomCall::Tick {}) => Err(misuse("only a match with a `tickRate` has ticks")),
            HostCall::Room(RoomCall::Push { .. }) => {
                Err(misuse("only a room has `play.push`; use `onEvent` and `tx.pushTo`"))
            }
            HostCall::Room(_) => Err(misuse(format_args!(
                "`play.{}` needs the options `tickRate` and `rewindMax`",
                call.name()
            ))),
            other => Err(other.refuse("the rules of a match cannot call", "; use `onEvent`")),
        }
    }
}

impl<'a> Play<'a> {
    pub fn new(
        program: &'a Program,
        messages: &'a Messages,
        data: &'a Data,
        elapsed: Duration,
        seat_count: u32,
        dice: Dice,
    ) -> Self {
        let outputs = Outputs { dice, ..Outputs::default() };
        Self {
            program,
            messages,
            data,
            elapsed,
            seat_count,
            outputs,
            output_bytes: 0,
            lines: Lines::default(),
        }
    }

    pub fn finish(&mut self, state: Vec<u8>, reply: Vec<u8>) -> Outputs {
        Outputs { state, reply, ..std::mem::take(&mut self.outputs) }
    }

    fn serve<'js>(&mut self, ctx: &Ctx<'js>, call: PlayCall<'js>) -> Result<Value<'js>> {
        let effect = match call {
            PlayCall::Elapsed {} => return js(ctx, self.elapsed.as_millis() as f64),
            PlayCall::Show { id, entity, viewers } => {
                return js(ctx, self.show(id, &entity, viewers.0.first())?);
            }
            PlayCall::ShowAt { id, entity, x, y, viewers } => {
                if !viewers.0.is_empty() {
                    self.refuse_leak("`show.at` takes no viewers; use `show` for a private entity")?;
                }
                return js(ctx, self.show_at(id, &entity, Point::read(&x, &y)?)?);
            }
            PlayCall::Watch { viewer, x, y, radius } => {
                return js(ctx, self.watch(&viewer, Point::read(&x, &y)?, &radius)?);
            }
            PlayCall::SetDeadline { key, delay } => {
                if !self.messages.has("deadline") {
                    refuse("the match sets a deadline, but has no rule `deadline`")?;
                }
                Effect::SetDeadline(key, millis(&delay)?)
            }
            PlayCall::CancelDeadline { key } => Effect::CancelDeadline(key),
            PlayCall::StartTurn { seats } => Effect::StartTurn(self.seats(&seats)?),
            PlayCall::RemovePlayer { seat } => Effect::RemovePlayer(self.seat(&seat)?),
            PlayCall::Emit { event } => {
                Effect::Emit(RawMessage::new(self.count(self.messages.event.encode(&event)?)?))
            }
            PlayCall::Finish { summary, winners } => {
                let mut summary = self.count(self.messages.summary.encode(&summary)?)?;
                uint32::encode_packed(WINNERS_TAG, &self.seats(&winners)?, &mut summary);
                Effect::Finish(RawMessage::new(summary))
            }
        };

        self.count(Vec::new())?;
        self.outputs.effects.push(effect);
        js(ctx, ())
    }

    /// Stored code of an earlier runtime shows the entity, as the logs of its matches have recorded.
    fn refuse_leak(&self, mistake: &str) -> Result<()> {
        if self.program.source.edition >= Edition::Current { Err(misuse(mistake)) } else { Ok(()) }
    }

    fn show(&mut self, id: u32, entity: &Value<'_>, viewers: Option<&Value<'_>>) -> Result<()> {
        let bytes = self.count(self.messages.entity.encode(entity)?)?;
        if viewers.is_some_and(is_absent) {
            self.refuse_leak("the viewers of `show` are undefined or null; pass a list, or omit the argument to show the entity to all")?;
        }

        let seats =
            viewers.filter(|it| !is_absent(it)).map(|it| self.listed(it, Self::viewer)).transpose()?;
        let is_private = seats.is_some();
        self.outputs.entities.push(Entity {
            id,
            bytes,
            is_private,
            seats: seats.unwrap_or_default(),
            position: None,
        });
        Ok(())
    }

    fn show_at(&mut self, id: u32, entity: &Value<'_>, position: Point) -> Result<()> {
        let bytes = self.count(self.messages.entity.encode(entity)?)?;
        self.outputs.entities.push(Entity { id, bytes, position: Some(position), ..Entity::default() });
        Ok(())
    }

    fn watch(&mut self, viewer: &Value<'_>, centre: Point, radius: &Value<'_>) -> Result<()> {
        let seat = self.viewer(viewer)?;
        let radius = coordinate(radius)?.try_into().map_err(|_| misuse("the radius is negative"))?;

        self.outputs.watches.retain(|it| it.seat != seat);
        self.outputs.watches.push(Watch { seat, centre, radius });
        Ok(())
    }

    fn seats(&self, list: &Value<'_>) -> Result<Vec<u32>> {
        self.listed(list, Self::seat)
    }

    fn listed(&self, list: &Value<'_>, read: fn(&Self, &Value<'_>) -> Result<u32>) -> Result<Vec<u32>> {
        let seats: Vec<u32> = elements(list)?.take(101).map(|it| read(self, &it?)).collect::<Result<_>>()?;
        if seats.len() > 100 { Err(misuse("a match has at most 100 seats")) } else { Ok(seats) }
    }

    fn seat(&self, value: &Value<'_>) -> Result<u32> {
        let seat = integer(value)?;
        if self.seat_count > 0 && seat >= self.seat_count {
            refuse("the match lacks this seat; seats count from 0")?;
        }
        Ok(seat)
    }

    fn viewer(&self, value: &Value<'_>) -> Result<u32> {
        let is_spectators =
            value.as_string().is_some_and(|it| it.to_string().is_ok_and(|it| it == "spectators"));
        if is_spectators { Ok(SPECTATORS) } else { self.seat(value) }
    }

    /// Returns an output if it is within the limits.
    fn count(&mut self, output: Vec<u8>) -> Result<Vec<u8>> {
        self.output_bytes += output.len();
        if self.output_bytes > OUTPUT_BYTES_MAX
            || self.outputs.effects.len() + self.outputs.entities.len() >= OUTPUTS_MAX
        {
            return Err(misuse(format_args!(
                "one call has at most {OUTPUTS_MAX} effects and entities, of 4 MiB"
            )));
        }
        Ok(output)
    }
}
