//! Gives the blocks to the queues and lobbies of every match type.

use linkstead::arena::Blocks;
use linkstead::collections::RANGE_ENTRIES_MAX;
use linkstead::prelude::*;
use linkstead::transactions::DbError;

use super::{Friends, List};

impl Blocks for Friends {
    fn blocked(&self, tx: &mut DbTx, player: &str) -> Result<Vec<String>, DbError> {
        let Ok(player) = Account::new(player) else { return Ok(Vec::new()) };
        let mut accounts = Vec::new();
        loop {
            let page = self.lists.page(tx, &List::Blocked.of(&player), accounts.last(), RANGE_ENTRIES_MAX)?;
            accounts.extend(page.entries.into_iter().map(|(account, _)| account));
            if page.next.is_none() {
                return Ok(accounts.iter().map(Account::to_string).collect());
            }
        }
    }

    fn has_blocked(&self, tx: &mut DbTx, player: &str, other: &str) -> Result<bool, DbError> {
        let pair = Account::new(player).ok().zip(Account::new(other).ok());
        pair.map_or(Ok(false), |pair| self.profiles.blocks.contains(tx, &pair))
    }
}
