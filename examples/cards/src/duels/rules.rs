//! The rules of a duel: one player leads a card, the other answers, and the stronger card takes the trick.
//! The player who answered leads the next. Coins and ratings are not part of the rules.

use std::cmp::Ordering;
use std::time::Duration;

use linkstead::arena::{Context, Match, Rejection, Seat, SeatChange, View, Viewer, match_defaults};
use linkstead::client::GameCode;
use linkstead::data::ContextExt;
use linkstead::prelude::*;
use prost::Message;

use super::computer;
use crate::design::CardRow;
use crate::messages::{Deck, DuelCard, DuelSetup, DuelSide, DuelState, DuelSummary, PlayCard};

/// The key of the only deadline.
const TURN_TIMER: u32 = 0;
/// The computer's turn, which is long enough for the player to follow the cards.
const COMPUTER_PAUSE: Duration = Duration::from_millis(700);

#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
pub enum Foul {
    /// It is not your turn.
    NotYourTurn = 10,
    /// This card is not in your hand.
    NotInHand = 11,
}

pub struct Duel(pub DuelState);

impl Duel {
    /// Validates before it changes anything, because a rejection is not rolled back.
    pub fn play(&mut self, seat: u32, name: &str) -> Result<(), Foul> {
        let DuelState { sides, turn, summary, .. } = &mut self.0;
        // The timer may have decided the duel earlier in this tick.
        if seat != *turn || summary.is_some() {
            return Err(Foul::NotYourTurn);
        }
        let own = &mut sides[seat as usize];
        let at = own.hand.iter().position(|card| card.name == name).ok_or(Foul::NotInHand)?;
        own.played.push(own.hand.remove(at));
        if sides[0].played.len() != sides[1].played.len() {
            *turn = 1 - seat;
        } else if let Some(taker) = higher(sides, |side| side.played.last().map_or(0, |card| card.strength)) {
            sides[taker as usize].tricks += 1;
        }
        if sides.iter().all(|side| side.hand.is_empty()) {
            *summary = Some(DuelSummary { winner: higher(sides, |side| side.tricks) });
        }
        Ok(())
    }

    fn start_turn(&mut self, cx: &mut Context<Self>) {
        let time = match self.is_computer_turn() {
            true => COMPUTER_PAUSE,
            false => Duration::from_secs(self.0.turn_seconds.into()),
        };
        self.0.deadline_ms = (cx.elapsed() + time).as_millis() as u64;
        cx.set_deadline(TURN_TIMER, time);
        cx.start_turn([self.0.turn]);
    }

    fn is_computer_turn(&self) -> bool {
        self.0.sides[self.0.turn as usize].is_computer
    }

    fn play_computer(&mut self, cx: &mut Context<Self>) -> Result<(), Foul> {
        let seat = self.0.turn;
        let own = &self.0.sides[seat as usize];
        let lead = self.0.sides[1 - seat as usize].played.get(own.played.len());
        let name = computer::choose(cx, &own.hand, lead).ok_or(Foul::NotInHand)?.name.clone();
        self.play(seat, &name)
    }

    fn forfeit(&mut self, seat: u32) {
        self.0.summary.get_or_insert(DuelSummary { winner: Some(1 - seat) });
    }
}

#[match_defaults]
impl Match for Duel {
    const MODULE: i32 = 3;
    const NAME: &'static str = "Duel";
    const BUILD: &'static str = "2";
    /// Build 1 had no computer, and the same snapshots.
    const CONTINUES: &'static [&'static str] = &["1"];
    const EVENT_DRIVEN: bool = true;
    /// Longer than six slow turns.
    const DURATION_MAX: Duration = Duration::from_secs(14 * 24 * 3_600);
    const MATCHES_PER_PLAYER: u32 = 5;
    const REJECTIONS: &'static [GameCode] = Foul::CODES;

    type Setup = DuelSetup;
    type Input = PlayCard;
    type Entity = DuelState;
    type Summary = DuelSummary;

    fn init(cx: &mut Context<Self>, setup: DuelSetup, seats: &[Seat]) -> Result<Self, String> {
        let [first, second] = seats else { return Err("a duel needs two seats".into()) };
        let first = deal(cx, first)?;
        let second = if second.is_bot { computer::deal(cx, &first) } else { deal(cx, second)? };

        let mut duel = Self(DuelState {
            sides: vec![first, second],
            turn: cx.random_below(2),
            turn_seconds: setup.turn_seconds,
            ..DuelState::default()
        });
        duel.start_turn(cx);
        Ok(duel)
    }

    fn apply(&mut self, cx: &mut Context<Self>, seat: u32, input: PlayCard) -> Result<(), Rejection> {
        self.play(seat, &input.name)?;
        self.start_turn(cx);
        Ok(())
    }

    fn deadline_passed(&mut self, cx: &mut Context<Self>, _key: u32) {
        if self.is_computer_turn() && self.play_computer(cx).is_ok() {
            self.start_turn(cx);
        } else {
            self.forfeit(self.0.turn);
        }
    }

    fn seat_changed(&mut self, _cx: &mut Context<Self>, seat: u32, change: SeatChange<'_>) {
        if change == SeatChange::Left {
            self.forfeit(seat);
        }
    }

    fn tick(&mut self, cx: &mut Context<Self>) {
        if let Some(summary) = self.0.summary {
            cx.finish(summary);
        }
    }

    fn view(&self, view: &mut View<DuelState>) {
        for seat in 0..2 {
            let mut seen = self.0.clone();
            seen.sides[1 - seat as usize].hand.clear();
            view.add_to(seat, &seen, [Viewer::Seat(seat)]);
        }
    }

    fn snapshot(&self) -> Vec<u8> {
        self.0.encode_to_vec()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        DuelState::decode(snapshot).map(Self).map_err(|error| error.to_string())
    }

    fn winners(summary: &DuelSummary) -> Vec<u32> {
        summary.winner.into_iter().collect()
    }
}

/// Fails if a card has left the data table since the entry. Both fees are then refunded.
fn deal(cx: &Context<Duel>, seat: &Seat) -> Result<DuelSide, String> {
    let data = cx.data();
    let mut side = DuelSide::default();
    for name in seat.payload::<Deck>()?.names {
        let row = data.get::<CardRow, _>(&name).ok_or_else(|| format!("there is no card {name:?}"))?;
        side.hand.push(DuelCard { name, strength: row.strength });
    }
    Ok(side)
}

/// Returns the seat with the higher value, or `None` for a tie.
fn higher(sides: &[DuelSide], value: impl Fn(&DuelSide) -> u32) -> Option<u32> {
    match value(&sides[0]).cmp(&value(&sides[1])) {
        Ordering::Greater => Some(0),
        Ordering::Less => Some(1),
        Ordering::Equal => None,
    }
}
