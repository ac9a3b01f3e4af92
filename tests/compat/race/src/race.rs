//! The match type: the first of two players to run 100 metres wins.

use linkstead::ErrorCode;
use linkstead::arena::{Context, Match, Rejection, Seat, View};
use prost::Message;

#[derive(Clone, PartialEq, Message)]
pub struct Race {
    #[prost(message, repeated, tag = "1")]
    runners: Vec<Runner>,
}

#[derive(Clone, PartialEq, Message)]
pub struct Runner {
    #[prost(string, tag = "1")]
    account: String,
    #[prost(uint32, tag = "2")]
    metres: u32,
}

#[derive(ErrorCode)]
pub enum Foul {
    /// A stride is at most 50 metres.
    TooFar = 1,
}

impl Match for Race {
    const MODULE: i32 = 20;
    const NAME: &'static str = "Race";
    const BUILD: &'static str = "1";

    type Setup = ();
    type Input = u32; // a stride
    type Reply = u32; // the distance so far
    type Entity = Runner;
    type External = ();
    type Event = String; // an account to pay
    type Summary = String; // the winner

    fn init(_cx: &mut Context<Self>, _setup: (), seats: &[Seat]) -> Result<Self, String> {
        let runner = |seat: &Seat| Runner { account: seat.account.clone().unwrap_or_default(), metres: 0 };
        Ok(Self { runners: seats.iter().map(runner).collect() })
    }

    fn apply(&mut self, _cx: &mut Context<Self>, seat: u32, stride: u32) -> Result<u32, Rejection> {
        if stride > 50 {
            return Err(Foul::TooFar.into());
        }
        let runner = &mut self.runners[seat as usize];
        runner.metres += stride;
        Ok(runner.metres)
    }

    fn tick(&mut self, cx: &mut Context<Self>) {
        if let Some(winner) = self.runners.iter().find(|runner| runner.metres >= 100) {
            cx.emit(winner.account.clone());
            cx.finish(winner.account.clone());
        }
    }

    fn view(&self, view: &mut View<Runner>) {
        for (seat, runner) in (0..).zip(&self.runners) {
            view.add(seat, runner);
        }
    }

    fn snapshot(&self) -> Vec<u8> {
        self.encode_to_vec()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        Self::decode(snapshot).map_err(|error| error.to_string())
    }
}
