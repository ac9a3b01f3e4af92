//! A zone continues with each published version.

use linkstead::arena::{Context, Crossing, Hooks, Layout, Match, Rejection, Seat, View, Zone};
use linkstead::client::arena::ZoneClient;
use linkstead::data::ContextExt;
use linkstead::prost::Message;
use linkstead::testing::{self, Cluster, eventually, simulated};

use super::matches::publish;
use super::{World, game, save};

/// The sum of the sword's prices in all versions that the zone has had.
struct Market(u64);

impl Match for Market {
    const MODULE: i32 = 3;
    const NAME: &'static str = "Market";
    const BUILD: &'static str = "1";

    type Setup = String;
    type Input = ();
    type Reply = u64;
    type Entity = ();
    type External = ();
    type Event = ();
    type Summary = ();

    fn init(cx: &mut Context<Self>, _: String, _: &[Seat]) -> Result<Self, String> {
        Ok(Self(game::sword_price(&cx.data())))
    }

    fn apply(&mut self, _: &mut Context<Self>, _: u32, (): ()) -> Result<u64, Rejection> {
        Ok(self.0)
    }

    fn tick(&mut self, _: &mut Context<Self>) {}

    fn view(&self, _: &mut View<()>) {}

    fn snapshot(&self) -> Vec<u8> {
        self.0.encode_to_vec()
    }

    fn restore(snapshot: &[u8]) -> Result<Self, String> {
        u64::decode(snapshot).map(Self).map_err(|error| error.to_string())
    }
}

impl Zone for Market {
    type Payload = ();

    fn layout(_: &str) -> Option<Layout> {
        Some(Layout::new(1).entrance())
    }

    fn entered(&mut self, _: &mut Context<Self>, _: u32, _: Crossing<Self>) -> Result<(), String> {
        Ok(())
    }

    fn left(&mut self, _: &mut Context<Self>, _: u32) {}

    fn data_changed(&mut self, cx: &mut Context<Self>) {
        self.0 += game::sword_price(&cx.data());
    }
}

/// A running zone adopts a version and recovers with it. A sleeping one skips to the latest.
#[simulated]
async fn zone_adopts_each_version_once() -> testing::Result {
    let dir = tempfile::tempdir()?;
    save(dir.path(), 1);
    let provider = || game::provider(game::schema()).zones::<Market>(|_| Ok(Hooks::new()));
    let builder =
        Cluster::builder(provider).providers(2).set("game.data.path", dir.path().join("design").display());
    let mut world = World { cluster: builder.start().await?, dir, is_upgraded: Default::default() };
    let sum = async |zones: &ZoneClient| zones.visit().input::<u64>(&()).await.map(|it| it.outcome.unwrap());

    let ann = world.cluster.player("ann").await?;
    let market = ZoneClient::enter(&ann, Market::MODULE, "market").await?;
    publish(&world, 10).await?;
    eventually("the zone has the new price", async || Ok(sum(&market).await? == 11)).await?;
    world.cluster.crash_match_host(market.visit().match_id()).await?;
    assert_eq!(sum(&market).await?, 11);

    market.leave().await?;
    let zones = world.cluster.zones::<Market>()?;
    eventually("the zone sleeps", async || Ok(zones.describe("market").await?["state"] == "sleeping"))
        .await?;
    publish(&world, 100).await?;
    publish(&world, 1_000).await?;

    let market = ZoneClient::enter(&ann, Market::MODULE, "market").await?;
    assert_eq!(sum(&market).await?, 1_011);
    world.cluster.check_replay(market.visit().match_id()).await
}
