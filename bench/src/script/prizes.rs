//! The loop of the workload `payout`, in Rust.

use linkstead::prelude::*;
use linkstead_kit::economy::Ledger;
use linkstead_kit::prelude::Goods;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "rust_sack", id = 900, key = Account, durability = "sync", erasure = "erased", export = "shown")]
struct Sack {
    #[prost(uint64, tag = "1")]
    nuggets: u64,
}

pub struct Prizes {
    ledger: Ledger,
    sacks: Table<Account, Sack>,
    winners: Vec<Account>,
}

impl Prizes {
    pub fn open(setup: &Setup) -> Result<Self> {
        let winners = (0..1_000).filter_map(|number| Account::new(&format!("winner{number}")).ok()).collect();
        Ok(Self { ledger: Ledger::open(setup)?, sacks: setup.table()?, winners })
    }
}

#[module(id = 900)]
impl Prizes {
    #[handler]
    async fn pay(&self, tx: &mut Tx, _request: ()) -> Result<()> {
        let paid = tx.each(&self.winners, |tx, player| {
            self.sacks.get_or_default(tx, player)?.nuggets += 1;
            self.ledger.grant(tx, "prize", player, Goods::new("coins", 1))
        });
        paid.map(drop)
    }
}
