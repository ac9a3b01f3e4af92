//! A release of the skirmish whose state has changed while its `BUILD` has not, for the tests of handovers.

use linkstead::arena::{Context, Hooks, Match, Rejection, Seat, View};

struct Changed;

impl Match for Changed {
    const MODULE: i32 = 32;
    const NAME: &'static str = "Skirmish";
    const BUILD: &'static str = "1";

    type Setup = ();
    type Input = ();
    type Reply = ();
    type Entity = ();
    type External = ();
    type Event = ();
    type Summary = ();

    fn init(_: &mut Context<Self>, (): (), _: &[Seat]) -> Result<Self, String> {
        Ok(Self)
    }

    fn apply(&mut self, _: &mut Context<Self>, _: u32, (): ()) -> Result<(), Rejection> {
        Ok(())
    }

    fn tick(&mut self, _: &mut Context<Self>) {}

    fn view(&self, _: &mut View<()>) {}

    fn snapshot(&self) -> Vec<u8> {
        Vec::new()
    }

    fn restore(_: &[u8]) -> Result<Self, String> {
        Ok(Self)
    }
}

#[tokio::main]
async fn main() -> linkstead::Result<()> {
    linkstead::run(|| linkstead::provider("skirmish").matches(|_| Ok(Hooks::<Changed>::new()))).await
}
