//! One call of a match's rules, with its arguments.

use linkstead::arena::{Seat, SeatChange};
use linkstead::raw::RawMessage;
use rquickjs::{Ctx, IntoJs, Object, Value};

use super::Messages;
use crate::fault::{Result, misuse};
use crate::values::array;

pub(super) enum Step {
    Init { setup: Vec<u8>, seats: Vec<Seat> },
    Apply { seat: u32, input: RawMessage },
    Receive(RawMessage),
    Deadline(u32),
    SeatChanged(u32, &'static str),
    SeatFilled(u32, Seat),
}

impl Step {
    pub fn of_change(seat: u32, change: SeatChange<'_>) -> Self {
        match change {
            SeatChange::Connected(_) => Self::SeatChanged(seat, "connected"),
            SeatChange::Left => Self::SeatChanged(seat, "left"),
            _ => Self::SeatChanged(seat, "disconnected"),
        }
    }

    pub fn rule(&self) -> &'static str {
        match self {
            Self::Init { .. } => "init",
            Self::Apply { .. } => "apply",
            Self::Receive(_) => "receive",
            Self::Deadline(_) => "deadline",
            Self::SeatChanged(..) => "seatChanged",
            Self::SeatFilled(..) => "seatFilled",
        }
    }

    pub fn arguments<'js>(&self, ctx: &Ctx<'js>, messages: &Messages) -> Result<[Value<'js>; 2]> {
        let number = |number: &u32| f64::from(*number).into_js(ctx);
        Ok(match self {
            Self::Init { setup, seats } => {
                let seats = array(ctx, seats.iter().map(|seat| describe_seat(ctx, seat, messages)))?;
                [messages.setup.decode(ctx, setup)?, seats]
            }
            Self::Apply { seat, input } => [number(seat)?, messages.input.decode(ctx, &input.bytes)?],
            Self::Receive(message) => [messages.message.decode(ctx, &message.bytes)?, ().into_js(ctx)?],
            Self::Deadline(key) => [number(key)?, "".into_js(ctx)?],
            Self::SeatChanged(seat, change) => [number(seat)?, change.into_js(ctx)?],
            Self::SeatFilled(at, seat) => [number(at)?, describe_seat(ctx, seat, messages)?],
        })
    }

    /// Encodes what the rule has returned, if a player gets that.
    pub fn reply(&self, returned: &Value<'_>, messages: &Messages) -> Result<Vec<u8>> {
        let has_reply = matches!(self, Self::Apply { .. }) && messages.reply.0.is_some();
        if has_reply { messages.reply.encode(returned) } else { Ok(Vec::new()) }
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
