//! The computer's deck and moves. They are part of the rules, so a change needs a new `Duel::BUILD`.

use linkstead::arena::Context;
use linkstead::data::ContextExt;

use super::Duel;
use crate::design::CardRow;
use crate::messages::{DuelCard, DuelSide};

const STRENGTH_DIFFERENCE_MAX: u32 = 2;

/// Draws a card of similar strength for each card of the player, so that any deck has a chance.
pub fn deal(cx: &mut Context<Duel>, player: &DuelSide) -> DuelSide {
    let to_card = |row: &CardRow| DuelCard { name: row.name.clone(), strength: row.strength };
    let all: Vec<_> = cx.data().rows().iter().map(to_card).collect();

    let mut side = DuelSide { is_computer: true, ..DuelSide::default() };
    for card in &player.hand {
        let is_similar =
            |other: &&DuelCard| other.strength.abs_diff(card.strength) <= STRENGTH_DIFFERENCE_MAX;
        let similar: Vec<_> = all.iter().filter(is_similar).collect();
        side.hand.push(similar[cx.random_below(similar.len() as u32) as usize].clone());
    }
    side
}

/// Leads at random. Answers with the weakest card that takes the trick, or else with the weakest of all.
pub fn choose<'a>(
    cx: &mut Context<Duel>,
    hand: &'a [DuelCard],
    lead: Option<&DuelCard>,
) -> Option<&'a DuelCard> {
    match lead {
        Some(lead) => hand.iter().min_by_key(|card| (card.strength <= lead.strength, card.strength)),
        None => hand.get(cx.random_below(hand.len() as u32) as usize),
    }
}
