//! Takes a seat from a player who has not asked to leave.

use super::{Held, Selector};
use crate::allocation::seats::Leaver;
use crate::shared::inbox::{Dismissal, Inbox, Reply};
use crate::state::ledger::{Ledger, SeatState};
use crate::storage::records::{Entry, EntryKind};

/// A refusal is needed only for a join that has read the allocation just before its change.
const REFUSED_MAX: usize = 256;

impl Selector {
    /// Disconnects the player of a seat that it loses in this tick, and frees it after the commit.
    pub fn dismiss(&mut self, inbox: &Inbox, ledger: &Ledger, seat: u32) {
        let leaver = Leaver::of(&ledger.seats[seat as usize]);
        let member = self.viewers.detach(inbox, &leaver.account);
        forget(inbox, &leaver.account);
        self.held.push(Held::Dismissed(leaver, member));
    }

    pub(super) fn review(
        &mut self,
        inbox: &Inbox,
        ledger: &Ledger,
        dismissal: Dismissal,
        reply: Reply<bool>,
    ) -> Option<Entry> {
        let Dismissal { account, first_ticket, is_banned } = dismissal;
        let is_own =
            |seat: &SeatState| seat.admission.account == account && seat.known_ticket() >= first_ticket;
        let seat = ledger.seats.iter().position(is_own);
        // The review may have stopped.
        drop(reply.send(Ok(seat.is_some())));

        let Some(seat) = seat else {
            if self.refused.len() >= REFUSED_MAX {
                self.refused.pop_first();
            }
            self.refused.insert(account, first_ticket);
            return None;
        };
        (is_banned && !ledger.seats[seat].left).then(|| {
            self.dismiss(inbox, ledger, seat as u32);
            Entry::new(EntryKind::Leave, seat as u32)
        })
    }
}

/// Makes the next join of a player who has left depend on the allocation.
pub(super) fn forget(inbox: &Inbox, account: &str) {
    inbox.opened.get().into_iter().for_each(|opened| _ = opened.accounts.lock().remove(account));
}
