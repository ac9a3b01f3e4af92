//! A game whose requests and matches return the price of a sword in `design/items.csv`.

use linkstead::arena::{Arena, Context, Hooks, Match, MatchRequest, Rejection, Seat, View};
use linkstead::data::{ContextExt, Data, Live, Row, Schema};
use linkstead::embedding::BadSetting;
use linkstead::prelude::*;

#[derive(Row)]
#[row(table = "items")]
pub struct Item {
    #[row(key, client)]
    id: String,
    price: u64,
}

#[derive(Default, serde::Serialize, serde::Deserialize, schemars::JsonSchema)]
#[serde(default)]
struct Sale {
    title: String,
    percent: u32,
}

pub fn sword_price(data: &Data) -> u64 {
    data.get::<Item, _>("sword").map_or(0, |item| item.price)
}

pub struct Shop {
    db: Db,
    data: Live<Data>,
    sale: Live<Sale>,
    arena: Arena<Auction>,
}

#[module(id = 1, movable)]
impl Shop {
    #[on_start]
    async fn read_at_start(&self, _cx: &Cx) -> Result<()> {
        self.db.transact(|tx| self.data.current(tx).map(drop)).await
    }

    #[view]
    fn price(&self, tx: &mut DbTx, _player: &Subscriber, _arguments: ()) -> Result<u64> {
        Ok(sword_price(&*self.data.current(tx)?))
    }

    /// Panics if the price changes while it waits.
    #[handler]
    async fn price_twice(&self, tx: &mut Tx, _request: ()) -> Result<u64> {
        let first = sword_price(&*self.data.current(tx)?);
        tokio::task::yield_now().await;
        assert_eq!(sword_price(&*self.data.current(tx)?), first);
        Ok(first)
    }

    #[handler]
    async fn sale(&self, tx: &mut Tx, _request: ()) -> Result<String> {
        self.sale.current(tx).map(|sale| format!("{} {}", sale.title, sale.percent))
    }

    #[handler]
    async fn start(&self, tx: &mut Tx, _request: ()) -> Result<u64> {
        let request = MatchRequest::new(tx.account().as_str(), &()).player(tx.account());
        Ok(self.arena.allocate(tx, &request)?.id)
    }
}

/// Each input adds the price to a sum, and returns that.
pub struct Auction(u64);

impl Match for Auction {
    const MODULE: i32 = 2;
    const NAME: &'static str = "Auction";
    const BUILD: &'static str = "1";

    type Setup = ();
    type Input = ();
    type Reply = u64;
    type Entity = ();
    type External = ();
    type Event = ();
    type Summary = ();

    fn init(_: &mut Context<Self>, (): (), _: &[Seat]) -> Result<Self, String> {
        Ok(Self(0))
    }

    fn apply(&mut self, cx: &mut Context<Self>, _: u32, (): ()) -> Result<u64, Rejection> {
        self.0 += sword_price(&cx.data());
        Ok(self.0)
    }

    fn tick(&mut self, _: &mut Context<Self>) {}

    fn view(&self, _: &mut View<()>) {}

    fn snapshot(&self) -> Vec<u8> {
        self.0.to_le_bytes().to_vec()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        snapshot.try_into().map(|bytes| Self(u64::from_le_bytes(bytes))).map_err(|error| error.to_string())
    }
}

pub fn schema() -> Schema {
    Schema::new().table::<Item>()
}

pub fn provider(schema: Schema) -> Builder {
    linkstead::provider("shop")
        .module(|setup| {
            Ok(Shop {
                db: setup.db()?,
                data: setup.data()?,
                sale: setup.live_settings()?,
                arena: setup.arena()?,
            })
        })
        .matches(|_| Ok(Hooks::<Auction>::new()))
        .data("design", schema)
        .live_settings::<Sale>("game.sale")
        .check_settings(|sale: &Sale| match sale.percent {
            ..=100 => Ok(()),
            _ => Err(BadSetting::new("game.sale", "percent", "use at most 100")),
        })
}
