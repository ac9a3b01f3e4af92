//! The export and erasure of payloads in zones.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use linkstead::arena::{Context, Crossing, Hooks, Layout, Match, Rejection, Seat, View, Zone};
use linkstead::client::arena::ZoneClient;
use linkstead::testing::{Cluster, Result, eventually, simulated};
use linkstead_kit::Kit;
use linkstead_kit::privacy::PrivacyRequests;
use prost::Message;
use serde_json::json;

use crate::world::{DAY, empty};

const PAYLOAD: &str = "private diary";

struct Room<const MODULE: i32>;

impl<const MODULE: i32> Match for Room<MODULE> {
    const MODULE: i32 = MODULE;
    const NAME: &'static str = if MODULE == 30 { "Room" } else { "Cave" };
    const BUILD: &'static str = "1";

    type Setup = String;
    type Input = ();
    type Reply = ();
    type Entity = ();
    type External = ();
    type Event = ();
    type Summary = ();

    fn init(_: &mut Context<Self>, _: String, _: &[Seat]) -> Result<Self, String> {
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

impl<const MODULE: i32> Zone for Room<MODULE> {
    type Payload = String;

    fn layout(_: &str) -> Option<Layout> {
        Some(Layout::new(2).entrance())
    }

    fn entered(&mut self, _: &mut Context<Self>, _: u32, _: Crossing<Self>) -> Result<(), String> {
        Ok(())
    }

    fn left(&mut self, _: &mut Context<Self>, _: u32) -> String {
        String::new()
    }
}

/// Only the location has the payload, and no zone's log.
fn hooks<const MODULE: i32>() -> Hooks<Room<MODULE>> {
    Hooks::new().on_leave(|_, player: &mut Crossing<Room<MODULE>>| {
        player.payload = PAYLOAD.to_owned();
        Ok::<_, linkstead::Error>(())
    })
}

#[simulated]
async fn provider_without_zones_exports_and_erases_payloads() -> Result {
    let has_zones = Arc::new(AtomicBool::new(true));
    let declares = has_zones.clone();
    let mut cluster = Cluster::start(move || {
        let game = linkstead::provider("game").with(Kit::new());
        match declares.load(Ordering::Relaxed) {
            true => game.zones(|_| Ok(hooks::<30>())).zones(|_| Ok(hooks::<31>())),
            false => game,
        }
    })
    .await?;
    let ann = cluster.player("ann").await?;
    for module in [30, 31] {
        ZoneClient::enter(&ann, module, "hall").await?.leave().await?;
    }
    cluster.drop_player(ann).await?;

    has_zones.store(false, Ordering::Relaxed);
    cluster.stop_provider(0).await?;
    cluster.restart_provider(0).await?;
    let ann = cluster.player("ann").await?;
    let saved =
        |module| json!({ "module": module, "zone": "hall", "payload": PAYLOAD.to_owned().encode_to_vec() });
    assert_eq!(super::export(&ann).await?["zones"], json!([saved(30), saved(31)]));
    assert!(cluster.storage_contains(PAYLOAD)?);

    ann.request(PrivacyRequests::REQUEST_ERASURE, empty()).await?;
    cluster.advance(15 * DAY).await?;
    eventually("the payloads are erased", async || Ok(!cluster.storage_contains(PAYLOAD)?)).await
}
