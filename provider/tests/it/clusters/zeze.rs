//! A client that uses only Zeze's framing and Beans, through a real linkd. Its bytes are written out.

use std::time::Duration;

use linkstead::bean::EmptyBean;
use linkstead::testing::{self, Cluster, simulated};
use linkstead::{Bean, Cx, Result, code, module};
use net::machine::Stream;
use net::{NetIo, Network};
use tokio::io::{AsyncReadExt, AsyncWriteExt};

#[derive(Debug, Default, Bean)]
struct BMove {
    #[bean(id = 1)]
    item: String,
    #[bean(id = 2)]
    slots: Vec<i32>,
}

#[derive(Debug, Default, Bean)]
struct Changed {
    #[bean(id = 1)]
    slot_count: i64,
}

struct Bag;

#[module(id = 7, name = "Game.Bag", pushes(Changed))]
impl Bag {
    #[handler(zeze = "Game.Bag.Move")]
    async fn move_item(&self, cx: &Cx, request: BMove) -> Result<BMove> {
        cx.push(&Changed { slot_count: request.slots.len() as i64 })?;
        Ok(BMove { item: request.item, slots: request.slots.into_iter().rev().collect() })
    }

    /// Zeze's source gives this name the id 560224048.
    #[handler(zeze = "Zeze.Services.GlobalCacheManager.KeepAlive")]
    async fn ping(&self, _cx: &Cx, _request: EmptyBean) -> Result<EmptyBean> {
        Ok(EmptyBean)
    }
}

type Ids = (i32, i32);

const AUTH: Ids = (10_000, -997_899_722);
const OWN_AUTH: Ids = (42, -5);
const MOVE: Ids = (7, base::hash::hash32("Game.Bag.Move"));
const CHANGED: Ids = (7, base::hash::hash32("Game.Bag.Changed"));
const LOGIN: &[u8] = b"\x01\x01\x13\x03ann\x00";

struct ZezeClient(Stream);

impl ZezeClient {
    async fn connect(cluster: &Cluster) -> Self {
        let mut client = Self(Network.connect(&cluster.options("ann").addrs[0]).await.unwrap());
        assert_eq!(client.receive().await, ((0, -2_018_202_792), b"\x02\0\0\0\0\0".to_vec()));
        client.send((0, 1_896_283_174), b"\x02\0").await;
        client
    }

    async fn send(&mut self, (module, protocol): Ids, payload: &[u8]) {
        let header = [module, protocol, payload.len() as i32].map(i32::to_le_bytes).concat();
        self.0.write_all(&[&header[..], payload].concat()).await.unwrap();
    }

    async fn receive(&mut self) -> (Ids, Vec<u8>) {
        let read = async {
            let ids = (self.0.read_i32_le().await?, self.0.read_i32_le().await?);
            let mut payload = vec![0; self.0.read_u32_le().await? as usize];
            self.0.read_exact(&mut payload).await.map(|_| (ids, payload))
        };
        tokio::time::timeout(Duration::from_secs(60), read).await.unwrap().unwrap()
    }

    async fn call(&mut self, ids: Ids, payload: &[u8]) -> Vec<u8> {
        self.send(ids, payload).await;
        let (replied, payload) = self.receive().await;
        assert_eq!(replied, ids);
        payload
    }
}

fn game() -> linkstead::Builder {
    linkstead::provider("bag").module(|_| Ok(Bag))
}

fn refusal(code: &linkstead::Code, session: u8) -> Vec<u8> {
    let mut payload = vec![0x20];
    wire::varint::write_long(&mut payload, code.result());
    [payload, vec![session, 0]].concat()
}

#[simulated]
async fn zeze_client_calls_a_bean_handler() -> testing::Result {
    let cluster = Cluster::start(game).await?;
    let mut client = ZezeClient::connect(&cluster).await;
    assert_eq!(client.call(AUTH, LOGIN).await, b"\0\x01\0");
    // Field 3 is unknown to the handler.
    client.send(MOVE, b"\x01\x02\x13\x03axe\x14\x30\x01\x00\xff\x19\x01\xfe\0").await;
    let frames = [client.receive().await, client.receive().await];
    assert!(frames.contains(&(CHANGED, b"\x02\x10\x03\0".to_vec())), "{frames:?}");
    assert!(frames.contains(&(MOVE, b"\0\x02\x13\x03axe\x14\x30\xff\x00\x01\0".to_vec())), "{frames:?}");
    assert_eq!(client.call((7, 560_224_048), b"\x01\x03\0").await, b"\0\x03\0");
    assert_eq!(client.call(MOVE, b"\x01\x04\x13\x7f").await, refusal(&code::DECODE_ERROR, 4));
    cluster.stop().await
}

#[simulated]
async fn auth_is_also_served_at_configured_ids() -> testing::Result {
    let builder = Cluster::builder(game).set("linkd.auth_module_id", OWN_AUTH.0);
    let cluster = builder.set("linkd.auth_protocol_id", OWN_AUTH.1).start().await?;
    for ids in [OWN_AUTH, AUTH] {
        let mut client = ZezeClient::connect(&cluster).await;
        assert_eq!(client.call(ids, LOGIN).await, b"\0\x01\0");
        assert_eq!(client.call(OWN_AUTH, LOGIN).await, refusal(&code::ALREADY_AUTHED, 1));
        let mut nameless = ZezeClient::connect(&cluster).await;
        assert_eq!(nameless.call(ids, b"\x01\x01\0").await, refusal(&code::NAME_INVALID, 1));
    }
    cluster.stop().await
}

#[test]
fn guide_shows_the_tested_module() {
    let guide = include_str!("../../../../docs/guides/zeze.md");
    let code = guide.split("```rust\n").nth(1).and_then(|rest| rest.split("}\n```").next()).unwrap();
    assert!(code.contains("#[module") && include_str!("zeze.rs").contains(code), "{code}");
}
