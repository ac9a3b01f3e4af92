//! The game's zones, of one seat each. Inputs add to a sum that the player carries, and some amounts are doors.

use linkstead::arena::{Context, Crossing, Layout, Match, Rejection, Seat, View, Zone};

use crate::messages::{Amount, Note, Piece};
use crate::tally::pieces;

pub(crate) const HALL: &str = "hall";
/// It is no entrance.
pub(crate) const CELLAR: &str = "cellar:地窖";
/// It refuses every player with [`LOCKED`].
pub(crate) const VAULT: &str = "vault";
pub(crate) const LOCKED: &str = "fermé 锁";

pub(crate) const TO_HALL: u64 = 1001;
pub(crate) const TO_CELLAR: u64 = 1002;
pub(crate) const TO_VAULT: u64 = 1003;
pub(crate) const LOG_OUT: u64 = 1004;
pub(crate) const PANIC: u64 = 1005;

/// The zone's name and its player's sum.
pub struct Room(Note);

impl Match for Room {
    const MODULE: i32 = 5;
    const NAME: &'static str = "Room";
    const BUILD: &'static str = "1";

    type Setup = String;
    type Input = Amount;
    type Reply = Amount;
    type Entity = Piece;
    type External = ();
    type Event = ();
    type Summary = ();

    fn init(_: &mut Context<Self>, name: String, _: &[Seat]) -> Result<Self, String> {
        Ok(Self(Note::new(&name, 0)))
    }

    fn apply(&mut self, cx: &mut Context<Self>, seat: u32, input: Amount) -> Result<Amount, Rejection> {
        assert_ne!(input.value, PANIC, "the scenario has requested this panic");
        match input.value {
            TO_HALL => cx.send_player(seat, HALL),
            TO_CELLAR => cx.send_player(seat, CELLAR),
            TO_VAULT => cx.send_player(seat, VAULT),
            LOG_OUT => cx.send_player(seat, ""),
            amount => self.0.number += amount,
        }
        Ok(Amount { value: self.0.number })
    }

    fn tick(&mut self, _: &mut Context<Self>) {}

    fn view(&self, view: &mut View<Piece>) {
        for (id, piece) in pieces(self.0.number) {
            view.add(id, &piece);
        }
    }

    fn snapshot(&self) -> Vec<u8> {
        prost::Message::encode_to_vec(&self.0)
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        prost::Message::decode(snapshot).map(Self).map_err(|error| error.to_string())
    }
}

impl Zone for Room {
    type Payload = u64;

    fn layout(name: &str) -> Option<Layout> {
        match name {
            HALL | VAULT => Some(Layout::new(1).entrance()),
            CELLAR => Some(Layout::new(1)),
            _ => None,
        }
    }

    /// Each entry adds 100, so that a sum identifies its visit.
    fn entered(&mut self, _: &mut Context<Self>, _: u32, player: Crossing<Self>) -> Result<(), String> {
        if self.0.text == VAULT {
            return Err(LOCKED.to_owned());
        }
        self.0.number = player.payload + 100;
        Ok(())
    }

    fn left(&mut self, _: &mut Context<Self>, _: u32) -> u64 {
        std::mem::take(&mut self.0.number)
    }
}
