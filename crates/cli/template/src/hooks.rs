//! The game's part in the kit's transactions. `export` and `erase` cover player data whose key is no `Account`.

use linkstead_kit::prelude::*;

use crate::messages::Purse;

#[derive(Open)]
pub struct GameHooks {
    purses: Table<String, Purse>,
}

impl Hooks for GameHooks {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        let purse = self.purses.get(tx, &account.to_string())?;
        Ok(json!({ "coins": purse.unwrap_or_default().coins }))
    }

    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        self.purses.remove(tx, &account.to_string())?;
        Ok(true)
    }
}
