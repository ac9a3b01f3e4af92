//! A game with an event-driven match under the skirmish's names, for the test of a rollout with an unloaded match.
//! It also has handlers and a start that never end, for the tests of the watchdog and of a stop.

use linkstead::arena::{Arena, Context, Hooks, Match, MatchRequest, Rejection, Seat, View};
use linkstead::transactions::{Db, Record, Table};
use linkstead::{Cx, Result, Tx, module};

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

    #[handler(id = 2)]
    async fn block_inline(&self, _cx: &Cx, _request: ()) -> Result<()> {
        block()
    }

    /// A handler that has waited continues on the pool.
    #[handler(id = 3)]
    async fn block_pool(&self, _cx: &Cx, _request: ()) -> Result<()> {
        tokio::task::yield_now().await;
        block()
    }
}

fn block() -> ! {
    loop {
        std::thread::park();
    }
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "started", id = 77, key = u64, write_back = true, durability = "grouped")]
struct Started {
    #[prost(uint64, tag = "1")]
    times: u64,
}

struct EndlessStart(Db, Table<u64, Started>);

#[module(id = 2)]
impl EndlessStart {
    #[on_start]
    async fn start(&self, _cx: &Cx) -> Result<()> {
        while self.0.commit_log().is_some_and(|log| log.changes == 0) {
            self.0.run(|tx| self.1.put(tx, &1, Started { times: 1 })).await?;
            tokio::time::sleep(std::time::Duration::from_millis(50)).await;
        }
        println!("the start has committed");
        std::future::pending().await
    }
}

pub async fn run() -> Result<()> {
    linkstead::run(|| {
        // It takes over the skirmish's storage, which has dependent records.
        let game = linkstead::provider("skirmish").dependent_records();
        let game = game.module(|setup| Ok(Hall(setup.arena()?)));
        let game = match std::env::var_os("ENDLESS_START") {
            Some(_) => game.module(|setup| Ok(EndlessStart(setup.db()?, setup.table()?))),
            None => game,
        };
        game.matches(|_| Ok(Hooks::<Idle>::new()))
    })
    .await
}
