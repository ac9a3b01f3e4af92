//! The client requests of mail.

use linkstead::prelude::*;

use super::{Mail, MailError};
use crate::messages::{Claimed, Inbox, LetterId, MailArrived, Paging};

/// The module `Mail`.
pub struct MailRequests(Mail);

impl MailRequests {
    pub(crate) fn open(setup: &Setup) -> Result<Self> {
        Mail::open(setup).map(Self)
    }
}

#[module(id = 11250, name = "Mail", choice = "hash_account", movable, pushes(MailArrived), errors(MailError))]
impl MailRequests {
    /// A page of letters, newest first, and the number of unread ones.
    #[view]
    fn inbox(&self, tx: &mut DbTx, player: &Subscriber, page: Paging) -> Result<Inbox> {
        self.0.inbox(tx, player.account(), &page)
    }

    /// Marks a letter as read.
    #[handler]
    async fn mark_read(&self, tx: &mut Tx, letter: LetterId) -> Result<()> {
        let player = tx.account().clone();
        self.0.mark_read(tx, &player, letter.id)
    }

    /// Grants a letter's attachments. A repetition fails with `ALREADY_CLAIMED`.
    #[handler]
    async fn claim(&self, tx: &mut Tx, letter: LetterId) -> Result<Claimed> {
        let player = tx.account().clone();
        Ok(Claimed { attachments: self.0.claim(tx, &player, letter.id)? })
    }

    /// Removes a letter. Its attachments must be claimed first.
    #[handler]
    async fn remove(&self, tx: &mut Tx, letter: LetterId) -> Result<()> {
        let player = tx.account().clone();
        self.0.remove(tx, &player, letter.id)
    }
}
