//! Redirect methods with incomplete or invalid signatures.
use linkstead::{Cx, Result, Tx, module};

pub struct Rank;

#[module(id = 7)]
impl Rank {
    #[redirect_hash(groups = 0)]
    async fn update(&self, _tx: &mut Tx) -> Result<()> {
        Ok(())
    }

    #[redirect_all(serial = false)]
    async fn top(&self, _cx: &Cx, _group: u32, _name: &str) -> Result<Vec<u64>> {
        Ok(Vec::new())
    }

    #[redirect_to_server]
    async fn fetch(&self, _cx: &Cx, _server: u32) -> Result<()> {
        Ok(())
    }
}

fn main() {}
