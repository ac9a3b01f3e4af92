//! Invalid error codes and lifecycle hooks.
use linkstead::{Cx, ErrorCode, Result, Tx, module};

#[derive(ErrorCode)]
pub struct Plain;

#[derive(ErrorCode)]
#[repr(i32)]
pub enum Refusal {
    Fine = 0,
    Unnumbered,
    Detailed(u32) = 5,
    NoPvp = 6,
    NoPVP = 7,
}

pub struct Shop;

#[module(id = 7)]
impl Shop {
    #[on_start]
    async fn start(&self, _tx: &mut Tx) -> Result<u32> {
        Ok(1)
    }

    #[on_stop(now)]
    async fn stop(&self, _cx: &Cx) {}

    #[on_stop]
    async fn halt(&self, _cx: &Cx) {}
}

fn main() {}
