//! A game with an event-driven match under the skirmish's names, for the test of a rollout with an unloaded match.

use linkstead::arena::{Arena, Context, Hooks, Match, MatchRequest, Rejection, Seat, View};
use linkstead::{Result, Tx, module};

struct Idle;

impl Match for Idle {
    const MODULE: i32 = 32;
    const NAME: &'static str = "Skirmish";
    const BUILD: &'static str = "turns";
    const EVENT_DRIVEN: bool = true;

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

struct Hall(Arena<Idle>);

#[module(id = 1)]
impl Hall {
    #[handler(id = 1)]
    async fn open(&self, tx: &mut Tx, _request: ()) -> Result<u64> {
        let request = MatchRequest::new("match", &()).player(tx.account());
        Ok(self.0.allocate(tx, &request)?.id)
    }
}

#[tokio::main]
async fn main() -> Result<()> {
    linkstead::run(|| {
        let game = linkstead::provider("skirmish").module(|setup| Ok(Hall(setup.arena()?)));
        game.matches(|_| Ok(Hooks::<Idle>::new()))
    })
    .await
}
