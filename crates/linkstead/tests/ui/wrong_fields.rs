//! Fields of `once` and `route_by` that are missing or have the wrong type, and clashing error codes.
use linkstead::{Cx, ErrorCode, Result, Tx, module};

#[derive(Clone, PartialEq, prost::Message)]
pub struct Buy {
    #[prost(uint64, tag = "1")]
    pub request: u64,
    #[prost(string, tag = "2")]
    pub item: String,
    #[prost(double, tag = "3")]
    pub price: f64,
}

#[derive(ErrorCode)]
pub enum Common {
    Closed = 1,
}

#[derive(ErrorCode)]
pub enum Trade {
    NoGold = 1,
}

pub struct Shop;

#[module(id = 7, errors(Common, Trade))]
impl Shop {
    #[handler(once = "requets")]
    async fn buy(&self, _tx: &mut Tx, _buy: Buy) -> Result<()> {
        Ok(())
    }

    #[handler(once = "item")]
    async fn sell(&self, _tx: &mut Tx, _buy: Buy) -> Result<()> {
        Ok(())
    }

    #[handler(route_by = "price")]
    async fn quote(&self, _cx: &Cx, _buy: Buy) -> Result<()> {
        Ok(())
    }
}

fn main() {}
