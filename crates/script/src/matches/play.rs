//! The host of one call of a match's rules: its random numbers, and the outputs that it collects.

use std::time::Duration;

use linkstead::arena::Context;
use linkstead::crates::base::hash::mix;
use linkstead::data::Data;
use linkstead::raw::RawMessage;
use prost::Message;
use prost::encoding::uint32;
use ring::digest::{SHA256, digest};
use rquickjs::Value;

use super::{Messages, Script, WINNERS_TAG};
use crate::edition::Edition;
use crate::fault::{Result, misuse};
use crate::log::Lines;
use crate::program::Program;
use crate::values::{Arguments, bound, elements, integer, is_absent, millis, scale};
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
}

#[derive(PartialEq)]
pub(super) enum Effect {
    SetDeadline(u32, Duration),
    CancelDeadline(u32),
    StartTurn(Vec<u32>),
    Emit(RawMessage),
    Finish(RawMessage),
}

#[derive(Clone, PartialEq, Message)]
pub(super) struct Entity {
    #[prost(uint32, tag = "1")]
    pub id: u32,
    #[prost(bytes = "vec", tag = "2")]
    pub bytes: Vec<u8>,
    #[prost(bool, tag = "3")]
    pub is_private: bool,
    /// The viewers of a private entity.
    #[prost(uint32, repeated, tag = "4")]
    pub seats: Vec<u32>,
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
            "elapsed" => return arguments.result(self.elapsed.as_millis() as f64),
            "now" => return arguments.result(self.date()?),
            "below" => {
                let bound = bound(arguments)?;
                let number = self.outputs.dice.next(self.program.source.edition, !is_absent(&second));
                return arguments.result(scale(number, bound) as f64);
            }
            "log" => return arguments.result(self.lines.add(arguments)?),
            "show" => return arguments.result(self.show(arguments)?),
            "row" | "rows" => {
                let declarations =
                    self.program.process.ok_or_else(|| misuse("the code has no data tables"))?;
                return crate::data_tables::call(declarations.folder, self.data, name, arguments);
            }
            "setDeadline" => {
                if !self.messages.has("deadline") {
                    self.refuse("the match sets a deadline, but has no rule `deadline`")?;
                }
                Effect::SetDeadline(integer(&first)?, millis(&second)?)
            }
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
        self.outputs.effects.push(effect);
        Ok(arguments.undefined())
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

    /// A match's log has no date, so a replay could not repeat it.
    fn date(&self) -> Result<f64> {
        self.refuse("the rules of a match have no Date; use `play.elapsed`, or pass `tx.now` in the setup")?;
        Ok(self.elapsed.as_millis() as f64)
    }

    /// Code without the dated defaults gets a warning.
    fn refuse(&self, mistake: &str) -> Result<()> {
        if self.program.source.edition == Edition::Dated {
            return Err(misuse(mistake));
        }
        crate::standard::warn(mistake);
        Ok(())
    }

    fn show(&mut self, arguments: &Arguments<'_, '_>) -> Result<()> {
        let id = integer(&arguments.at(0))?;
        let bytes = self.count(self.messages.entity.encode(&arguments.at(1))?)?;
        let viewers = arguments.at(2);
        let is_private = !is_absent(&viewers);
        let seats = if is_private { self.seats(&viewers)? } else { Vec::new() };

        self.outputs.entities.push(Entity { id, bytes, is_private, seats });
        Ok(())
    }

    fn seats(&self, list: &Value<'_>) -> Result<Vec<u32>> {
        let seats: Vec<u32> = elements(list)?.take(101).map(|seat| integer(&seat?)).collect::<Result<_>>()?;
        if self.seat_count > 0 && seats.iter().any(|seat| *seat >= self.seat_count) {
            self.refuse("the list has a seat that the match lacks; seats count from 0")?;
        }
        if seats.len() > 100 { Err(misuse("a match has at most 100 seats")) } else { Ok(seats) }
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
