//! The bazaar's tables, and helpers that its modules share.

use linkstead::players::OnlineHandle;
use linkstead::prelude::*;

use crate::codes::Refusal;
use crate::messages::Balance;
use crate::records::{Account, Bag, Grants, Offer, Parcel, Shelf, Visits};

/// All tables and the online sessions. Each module opens them, and all get the same tables.
#[derive(Clone, Open)]
pub struct Store {
    pub accounts: Table<String, Account>,
    pub bags: Table<String, Bag>,
    pub offers: Table<(String, u64), Offer>,
    pub shelves: Table<String, Shelf>,
    pub visits: Table<String, Visits>,
    pub parcels: Table<(String, u64), Parcel>,
    pub grants: Table<String, Grants>,
    pub db: Db,
    online: OnlineHandle,
}

impl Store {
    /// Returns an existing account for writing.
    pub fn account<'t>(&self, tx: &'t mut DbTx, name: &String) -> Result<&'t mut Account> {
        self.accounts.get_mut(tx, name)?.ok_or_else(|| Refusal::NoAccount.into())
    }

    /// Returns an account's bag for writing.
    pub fn bag<'t>(&self, tx: &'t mut DbTx, name: &String) -> Result<&'t mut Bag> {
        self.bags.get_mut(tx, name)?.ok_or_else(|| Refusal::NoAccount.into())
    }

    /// Returns an account's balance, including this transaction's changes.
    pub fn balance(&self, tx: &mut DbTx, name: &String) -> Result<Balance> {
        let account = self.accounts.get(tx, name)?.ok_or(Refusal::NoAccount)?;
        let bag = self.bags.get(tx, name)?.ok_or(Refusal::NoAccount)?;
        Ok(Balance { coins: account.coins, items: bag.items.clone(), offers: account.offers.clone() })
    }

    /// Returns an account's session if it is on this provider. Players on other providers get no push; they
    /// see the change in their next balance.
    pub fn session(&self, name: &str) -> Option<LinkRef> {
        let account = linkstead::identifiers::Account::new(name).ok()?;
        self.online.account(&account)
    }
}

/// Returns the caller's account name.
pub fn who(tx: &Tx) -> String {
    tx.account().as_str().to_owned()
}
