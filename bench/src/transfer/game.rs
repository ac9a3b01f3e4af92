//! A game that moves coins between accounts in a `sync` table. Its handlers are written the obvious way, without
//! prefetching.

use std::ops::Bound;

use linkstead::transactions::{Record, Table};
use linkstead::{Builder, Cx, Result, Tx, module};

/// The program name that makes this binary a provider.
pub const PROVIDER: &str = "ledger-provider";
pub const MODULE: &str = "Ledger";
pub const START_COINS: i64 = 1_000_000;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "account", id = 1, key = u32, durability = "sync")]
struct Account {
    #[prost(int64, tag = "1")]
    coins: i64,
    /// The transfers that it has paid.
    #[prost(uint64, tag = "2")]
    paid: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Transfer {
    #[prost(uint32, tag = "1")]
    pub from: u32,
    #[prost(uint32, tag = "2")]
    pub to: u32,
    #[prost(uint64, tag = "3")]
    pub request: u64,
}

/// The accounts `first..end`.
#[derive(Clone, PartialEq, prost::Message)]
pub struct Accounts {
    #[prost(uint32, tag = "1")]
    pub first: u32,
    #[prost(uint32, tag = "2")]
    pub end: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Totals {
    #[prost(int64, tag = "1")]
    pub coins: i64,
    #[prost(uint64, tag = "2")]
    pub transfers: u64,
}

pub struct Ledger(Table<u32, Account>);

#[module(id = 920, choice = "hash_account")]
impl Ledger {
    #[handler]
    async fn transfer(&self, tx: &mut Tx, transfer: Transfer) -> Result<()> {
        self.pay(tx, &transfer)
    }

    #[handler(once = "request")]
    async fn transfer_once(&self, tx: &mut Tx, transfer: Transfer) -> Result<()> {
        self.pay(tx, &transfer)
    }

    #[handler(parallel)]
    async fn transfer_parallel(&self, tx: &mut Tx, transfer: Transfer) -> Result<()> {
        self.pay(tx, &transfer)
    }

    #[handler]
    async fn ping(&self, _cx: &Cx, _request: ()) -> Result<()> {
        Ok(())
    }

    #[handler]
    async fn open(&self, tx: &mut Tx, accounts: Accounts) -> Result<()> {
        let keys: Vec<u32> = (accounts.first..accounts.end).collect();
        self.0.prefetch_mut(tx, &keys)?;
        Ok(keys.iter().try_for_each(|key| self.0.put(tx, key, Account { coins: START_COINS, paid: 0 }))?)
    }

    #[handler]
    async fn totals(&self, _cx: &Cx, accounts: Accounts) -> Result<Totals> {
        let range = (Bound::Included(accounts.first), Bound::Excluded(accounts.end));
        let found = self.0.scan(range, (accounts.end - accounts.first) as usize).await?;
        let coins = found.iter().map(|(_, account)| account.coins).sum();
        Ok(Totals { coins, transfers: found.iter().map(|(_, account)| account.paid).sum() })
    }
}

impl Ledger {
    fn pay(&self, tx: &mut Tx, transfer: &Transfer) -> Result<()> {
        let payer = self.0.get_or_default(tx, &transfer.from)?;
        (payer.coins, payer.paid) = (payer.coins - 1, payer.paid + 1);
        self.0.get_or_default(tx, &transfer.to)?.coins += 1;
        Ok(())
    }
}

pub fn provider() -> Builder {
    linkstead::provider("ledger").module(|setup| Ok(Ledger(setup.table()?)))
}
