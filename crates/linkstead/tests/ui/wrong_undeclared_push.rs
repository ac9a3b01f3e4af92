//! A push that no module declares.
use linkstead::prelude::*;

#[derive(Clone, PartialEq, prost::Message)]
pub struct Waved {}

pub struct Hall;

#[module(id = 7)]
impl Hall {
    #[handler]
    async fn wave(&self, cx: &Cx, _request: ()) -> Result<()> {
        cx.push(&Waved {})
    }
}

fn main() {}
