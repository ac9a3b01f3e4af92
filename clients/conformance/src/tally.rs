//! The game's match types: inputs add to a sum, the input 0 ends the match, and one amount is rejected.

use std::time::Duration;

use linkstead::ErrorCode;
use linkstead::arena::{Context, Match, Rejection, Seat, View};
use linkstead::requests::GameCode;

use crate::game::Refusal;
use crate::messages::{Amount, Piece};

pub(crate) const REJECTED: u64 = 13;
/// The seat that leads a [`Voice`] match.
pub(crate) const LEADER: u32 = 1;

/// The real-time match.
pub type Tally = Sum<false, false>;
/// The event-driven match. Its input 0 only sets the deadline that ends it.
pub type Turns = Sum<true, false>;
/// The same with packets.
pub type Voice = Sum<true, true>;

pub struct Sum<const IS_TURN_BASED: bool, const HAS_PACKETS: bool>(u64);

/// Returns the entities for a sum. A change of the sum needs each of the four delta operations.
pub(crate) fn pieces(sum: u64) -> Vec<(u32, Piece)> {
    let piece = |label: String, value| Piece { label, value };
    let growing = "é".repeat((sum % 50) as usize);
    vec![
        (1, piece("the same length, with one byte changed".into(), sum)),
        (2, piece(format!("a long unchanged prefix {growing} and a long unchanged suffix"), 0)),
        (3, piece("never changes".into(), u64::MAX)),
        (u32::MAX - (sum % 1000) as u32, piece("removed and added".into(), sum)),
    ]
}

impl<const IS_TURN_BASED: bool, const HAS_PACKETS: bool> Match for Sum<IS_TURN_BASED, HAS_PACKETS> {
    const MODULE: i32 = match (IS_TURN_BASED, HAS_PACKETS) {
        (false, _) => 2,
        (true, false) => 4,
        (true, true) => 6,
    };
    const NAME: &'static str = match (IS_TURN_BASED, HAS_PACKETS) {
        (false, _) => "Tally",
        (true, false) => "Turns",
        (true, true) => "Voice",
    };
    const PACKETS: bool = HAS_PACKETS;
    const EVENT_DRIVEN: bool = IS_TURN_BASED;
    const MATCHES_PER_PLAYER: u32 = if IS_TURN_BASED { 2 } else { 1 };
    const BUILD: &'static str = "1";
    const REJECTIONS: &'static [GameCode] = Refusal::CODES;

    type Setup = ();
    type Input = Amount;
    type Reply = Amount;
    type Entity = Piece;
    type External = ();
    type Event = ();
    type Summary = Amount;

    fn init(_: &mut Context<Self>, (): (), _: &[Seat]) -> Result<Self, String> {
        Ok(Self(0))
    }

    fn apply(&mut self, cx: &mut Context<Self>, _: u32, input: Amount) -> Result<Amount, Rejection> {
        if input.value == REJECTED {
            return Err(Refusal::NotAllowed.into());
        }
        self.0 = self.0.saturating_add(input.value);
        match input.value {
            0 if IS_TURN_BASED => cx.set_deadline(0, Duration::from_millis(100)),
            0 => cx.finish(Amount { value: self.0 }),
            _ => {}
        }
        Ok(Amount { value: self.0 })
    }

    fn deadline_passed(&mut self, cx: &mut Context<Self>, _: u32) {
        cx.finish(Amount { value: self.0 });
    }

    fn tick(&mut self, _: &mut Context<Self>) {}

    fn leader(&self) -> Option<u32> {
        HAS_PACKETS.then_some(LEADER)
    }

    fn view(&self, view: &mut View<Piece>) {
        for (id, piece) in pieces(self.0) {
            view.add(id, &piece);
        }
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.to_le_bytes().into()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        Ok(Self(u64::from_le_bytes(snapshot.try_into().map_err(|_| "a snapshot has 8 bytes")?)))
    }
}
