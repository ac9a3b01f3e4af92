//! The transactions around a duel: fees, prizes, ratings and letters. Each commits exactly once.
//! An unrated duel only takes its own kind of energy.
//!
//! A failed hook is retried, which cannot help an erased player or a full inbox. The hooks skip those.

use std::sync::Arc;
use std::time::Duration;

use linkstead::arena::{Entrant, Hooks, Match, Outcome, Queue, RefundHook, Removal, RemovalCause, Turn};
use linkstead_kit::prelude::*;

use super::{
    Duels, EARLIER_DUEL, ENERGY, FEE, FRIEND, LIVE, REMATCH, REMATCH_WAIT_MAX, SLOW, UNRATED_ENERGY,
    UNRATED_SETUP, WINS, ignore_missing_energy, is_rated,
};
use crate::collection::{COINS, pay};
use crate::messages::{DuelSetup, DuelSummary};
use crate::ranking::{RATING, next_rating};

const DAY_SECONDS: u32 = 24 * 3_600;

pub fn hooks<M: Match<Setup = DuelSetup, Summary = DuelSummary>>(setup: &Setup) -> Result<Hooks<M>> {
    let duels = Arc::new(Duels::open(setup)?);
    let [entry, refund, removal, turn, result] = std::array::from_fn(|_| duels.clone());
    let queue = |name, turn_seconds| {
        Queue::new(name, 2..=2, &DuelSetup { turn_seconds }).rating_window(100..=1_000, 20)
    };
    Ok(Hooks::new()
        .queue(queue(LIVE, 60))
        .queue(queue(SLOW, 2 * DAY_SECONDS).wait_max(Duration::from_secs(DAY_SECONDS.into())))
        .queue(Queue::new(FRIEND, 2..=2, &UNRATED_SETUP))
        .queue(Queue::new(REMATCH, 2..=2, &UNRATED_SETUP).require(EARLIER_DUEL).wait_max(REMATCH_WAIT_MAX))
        .on_entry(move |tx, entrant| entry.charge(tx, entrant))
        .on_refund(move |tx, entrant| match is_rated(&entrant.queue) {
            true => refund.refund(tx, entrant.match_id, &entrant.account()?, entrant.fee),
            false => Ok(()),
        })
        .refund_aborts_in(RefundHook::OnResult)
        .on_removal(move |tx, party| removal.report_removal(tx, party))
        .on_turn(move |tx, Turn { match_id: id, queue, account, .. }| match queue.as_str() {
            SLOW => turn.notify(tx, &Account::new(account)?, &Draft::new(format!("Your turn in duel {id}"))),
            _ => Ok(()),
        })
        .on_result(move |tx, outcome| result.settle(tx, outcome)))
}

impl Duels {
    /// Checks again, because the player may have spent coins or traded cards while in the queue.
    fn charge(&self, tx: &mut DbTx, entrant: &mut Entrant) -> Result<()> {
        let player = entrant.account()?;
        self.check_entry(tx, &player, &entrant.queue, &entrant.payload()?)?;
        if !is_rated(&entrant.queue) {
            return ignore_missing_energy(self.kit.energy()?.spend(tx, &player, UNRATED_ENERGY, 1));
        }

        self.kit.energy()?.spend(tx, &player, ENERGY, 1)?;
        entrant.fee = FEE;
        pay(&self.kit, tx, &player, "duels", FEE)
    }

    fn refund(&self, tx: &mut DbTx, match_id: u64, player: &Account, fee: u64) -> Result<()> {
        self.pay_out(tx, match_id, player, fee)?;
        match self.kit.energy()?.grant(tx, player, ENERGY, 1) {
            // The player is erased, or has no room for it.
            Ok(_) | Err(Error::Game { .. }) => {}
            Err(error) => return Err(error),
        }

        let letter = Draft::new(format!("Duel {match_id} was cancelled"));
        self.notify(tx, player, &letter.body(format!("You got your {fee} coins back.")))
    }

    fn report_removal(&self, tx: &mut DbTx, party: &Removal) -> Result<()> {
        if !is_rated(&party.queue) {
            return Ok(());
        }

        let body = match party.cause {
            RemovalCause::EntryRefused(_) => "You no longer have the cards, the coins or the energy.",
            RemovalCause::Absent => "Your connection was lost.",
            _ => "No opponent was found.",
        };
        self.notify(tx, &Account::new(&party.accounts[0])?, &Draft::new("You have left the queue").body(body))
    }

    /// The winner gets both fees. After a draw or an abort, each player gets its own.
    fn settle<M: Match<Summary = DuelSummary>>(&self, tx: &mut DbTx, outcome: &Outcome<M>) -> Result<()> {
        let Outcome { match_id, players, summary, .. } = outcome;
        let Some(duel) = self.arena.allocation(tx, *match_id)?.filter(|duel| is_rated(&duel.queue)) else {
            return Ok(());
        };

        // These are the amounts that were charged, even if this build has another fee.
        let seats = duel.seats;
        let Ok(DuelSummary { winner }) = *summary else {
            let mut paid = players.iter().zip(&seats);
            return paid.try_for_each(|(it, seat)| self.refund(tx, *match_id, &it.account()?, seat.fee));
        };
        let accounts = [players[0].account()?, players[1].account()?];
        let ratings = [self.rating(tx, &accounts[0])?, self.rating(tx, &accounts[1])?];
        for (seat, player) in accounts.iter().enumerate() {
            if self.is_erased(tx, player)? {
                continue;
            }
            let (verb, score, coins) = match winner {
                Some(winner) if winner as usize == seat => ("won", 1.0, seats[0].fee + seats[1].fee),
                Some(_) => ("lost", 0.0, 0),
                None => ("drew", 0.5, seats[seat].fee),
            };
            let rating = next_rating(ratings[seat], ratings[1 - seat], score);
            self.kit.counters()?.add(tx, player, WINS, u64::from(winner == Some(seat as u32)))?;
            self.kit.leaderboards()?.submit(tx, RATING, player, rating.into())?;
            self.pay_out(tx, *match_id, player, coins)?;
            let body = format!("You got {coins} coins, and your rating is {rating}.");
            self.notify(tx, player, &Draft::new(format!("You {verb} duel {match_id}")).body(body))?;
        }
        Ok(())
    }

    fn pay_out(&self, tx: &mut DbTx, match_id: u64, player: &Account, coins: u64) -> Result<()> {
        if coins == 0 || self.is_erased(tx, player)? {
            return Ok(());
        }
        let holder = Holder::player(player);
        let goods = [Goods::new(COINS, coins)];
        let entry = Entry::new("duels", match_id).transfer(&Holder::source("duels"), &holder, goods);
        self.kit.ledger()?.post(tx, &entry).map(drop)
    }

    fn notify(&self, tx: &mut DbTx, player: &Account, letter: &Draft) -> Result<()> {
        // `nested` undoes the part of the letter that was stored before the error.
        match tx.nested(|tx| self.kit.mail()?.send(tx, std::slice::from_ref(player), letter)) {
            Err(error) if error.is(KitError::NoSuchPlayer) || error.is(MailError::InboxFull) => Ok(()),
            result => result.map(drop),
        }
    }
}
