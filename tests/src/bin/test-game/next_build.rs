//! A game with the skirmish's match type in another build, for the tests of launchers and rollouts.
//!
//! With `KEEP_BUILD` in its environment it is a faulty release, whose state has changed while its `BUILD` has not.

use linkstead::arena::{Context, Hooks, Match, Rejection, Seat, View};

struct Release<const KEEPS_BUILD: bool>;

impl<const KEEPS_BUILD: bool> Match for Release<KEEPS_BUILD> {
    const MODULE: i32 = 32;
    const NAME: &'static str = "Skirmish";
    const BUILD: &'static str = if KEEPS_BUILD { "1" } else { "next" };
    /// It also follows the game `turns`, whose unloaded matches only such a build finds.
    const EVENT_DRIVEN: bool = !KEEPS_BUILD;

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

pub async fn run() -> linkstead::Result<()> {
    linkstead::run(|| {
        let game = linkstead::provider("skirmish");
        match std::env::var_os("KEEP_BUILD") {
            Some(_) => game.matches(|_| Ok(Hooks::<Release<true>>::new())),
            None => game.matches(|_| Ok(Hooks::<Release<false>>::new())),
        }
    })
    .await
}
