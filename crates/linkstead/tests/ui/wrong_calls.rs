//! Invalid calls of redirect methods, and arguments that cannot be serialized.
use linkstead::identifiers::ServerId;
use linkstead::{Cx, Result, Tx, module};

pub struct Plain;

pub struct Rank {
    calls: RankCalls,
}

#[module(id = 7)]
impl Rank {
    #[redirect_hash]
    async fn mend(&self, _tx: &mut Tx, _hash: u32, _score: u64) -> Result<u64> {
        Ok(0)
    }

    #[redirect_hash]
    async fn store(&self, _cx: &Cx, _hash: u32, _plain: Plain) -> Result<()> {
        Ok(())
    }

    #[redirect_to_server]
    async fn fetch(&self, _cx: &Cx, _server: ServerId) -> Result<Plain> {
        Ok(Plain)
    }

    async fn beside_its_owner(&self, tx: &mut Tx) -> Result<u64> {
        self.mend(tx, 5, 1).await
    }

    async fn waits_in_a_transaction(&self, tx: &mut Tx) -> Result<u64> {
        self.calls.mend(tx, 5, 1).await
    }
}

fn main() {}
