//! A client that uses only Zeze's framing and Beans, through a real linkd. Its bytes are written out.

use std::time::Duration;

use linkstead::bean::{Bean, EmptyBean};
use linkstead::code;
use linkstead::prelude::*;
use linkstead::testing::{self, Cluster, simulated};
use net::Network;
use net::machine::Stream;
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

/// The argument of Login and of ReLogin. Their other fields are skipped.
#[derive(Debug, Default, Bean)]
struct BLogin {
    #[bean(id = 1)]
    role_id: i64,
}

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "hero", id = 1, key = u64)]
struct Hero {
    #[prost(string, tag = "1")]
    account: String,
}

#[derive(ErrorCode)]
enum OnlineError {
    /// The account has no such role.
    RoleNotExist = 3,
    /// No role is logged in.
    NotLogin = 7,
}

#[derive(Open)]
struct Online {
    heroes: Table<u64, Hero>,
}

#[module(id = 11013, errors(OnlineError))]
impl Online {
    #[handler(zeze = "Zeze.Builtin.Game.Online.Login")]
    async fn login(&self, tx: &mut Tx, request: BLogin) -> Result<EmptyBean> {
        let role = request.role_id.cast_unsigned();
        if self.heroes.get(tx, &role)?.is_none_or(|hero| hero.account != tx.account().as_str()) {
            return Err(OnlineError::RoleNotExist.into());
        }

        tx.set_role(Some(Role(role)));
        Ok(EmptyBean)
    }

    #[handler(zeze = "Zeze.Builtin.Game.Online.ReLogin")]
    async fn re_login(&self, tx: &mut Tx, request: BLogin) -> Result<EmptyBean> {
        self.login(tx, request).await
    }

    #[handler(zeze = "Zeze.Builtin.Game.Online.Logout")]
    async fn logout(&self, tx: &mut Tx, _request: EmptyBean) -> Result<EmptyBean> {
        if tx.role().is_none() {
            return Err(OnlineError::NotLogin.into());
        }

        tx.set_role(None);
        Ok(EmptyBean)
    }
}

/// Handlers whose replies the framework writes.
struct Camp;

#[module(id = 8)]
impl Camp {
    #[handler(id = 1)]
    async fn rest(&self, _cx: &Cx, _request: EmptyBean) -> Result<BMove> {
        // Sleep: the request stays in flight while the next ones arrive.
        tokio::time::sleep(Duration::from_secs(1)).await;
        Ok(BMove::default())
    }

    #[handler(id = 2)]
    async fn wave(&self, _cx: &Cx, _request: EmptyBean) -> Result<()> {
        Ok(())
    }

    #[handler(id = 3)]
    async fn settle(&self, _tx: &mut Tx, _request: EmptyBean) -> Result<()> {
        Ok(())
    }

    #[handler(id = 4)]
    async fn wave_in_protobuf(&self, _cx: &Cx, _request: ()) -> Result<()> {
        Ok(())
    }

    #[handler(id = 5)]
    async fn role(&self, cx: &Cx, _request: EmptyBean) -> Result<BLogin> {
        Ok(BLogin { role_id: cx.role().map_or(0, |role| role.0.cast_signed()) })
    }
}

type Ids = (i32, i32);

const AUTH: Ids = (10_000, -997_899_722);
const OWN_AUTH: Ids = (42, -5);
const MOVE: Ids = (7, base::hash::hash32("Game.Bag.Move"));
const CHANGED: Ids = (7, base::hash::hash32("Game.Bag.Changed"));
const ROLE_LOGIN: Ids = (11_013, -789_575_265);
const ROLE_RELOGIN: Ids = (11_013, -218_681_811);
const ROLE_LOGOUT: Ids = (11_013, -563_842_687);
const LOGIN: &[u8] = b"\x01\x01\x13\x03ann\x00";

struct ZezeClient(Stream);

impl ZezeClient {
    async fn connect(cluster: &Cluster) -> Self {
        let mut client = Self(Network::machine().connect(&cluster.options("ann").addrs[0]).await.unwrap());
        assert_eq!(client.receive().await, ((0, -2_018_202_792), b"\x02\0\0\0\0\0".to_vec()));
        client.send((0, 1_896_283_174), b"\x02\0").await;
        client
    }

    async fn logged_in(cluster: &Cluster) -> Self {
        let mut client = Self::connect(cluster).await;
        assert_eq!(client.request(AUTH, &LOGIN[2..]).await.0, 0);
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

    /// Returns the code and the body of the response.
    async fn request(&mut self, ids: Ids, body: &[u8]) -> (i64, Vec<u8>) {
        let payload = self.call(ids, &[b"\x01\x01", body].concat()).await;
        let (head, body) = wire::payload::decode(&payload).unwrap();
        (head.code, body.to_vec())
    }

    async fn role(&mut self) -> i64 {
        BLogin::from_bytes(&self.request((8, 5), b"\0").await.1).unwrap().role_id
    }
}

fn game() -> Builder {
    linkstead::provider("bag").module(|_| Ok(Bag))
}

fn game_with_sessions() -> Builder {
    game().sessions(|_| Ok(())).module(Online::open).module(|_| Ok(Camp))
}

fn refusal(code: &linkstead::requests::Code, session: u8) -> Vec<u8> {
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

/// Field 2 of the result is a list, and the SDKs look for the retry time in field 2.
#[simulated]
async fn busy_reply_is_an_empty_bean_with_a_retry_time() -> testing::Result {
    let cluster = Cluster::builder(game_with_sessions).set("provider.in_flight_max", 1).start().await?;
    let mut client = ZezeClient::logged_in(&cluster).await;
    client.send((8, 1), b"\x01\x02\0").await;

    let (result, body) = client.request((8, 1), b"\0").await;
    assert_eq!(result, code::BUSY.result());
    assert_eq!(BMove::from_bytes(&body)?.to_bytes(), [0]);
    assert_eq!(wire::busy::decode_retry(&body), Some(Duration::from_millis(200)));

    assert_eq!(client.request((8, 4), b"").await, (result, b"\x20\x40\xc8\0".to_vec()));
    cluster.stop().await
}

#[simulated]
async fn unit_reply_to_a_bean_suits_both_kinds_of_client() -> testing::Result {
    let cluster = Cluster::start(game_with_sessions).await?;
    let mut client = ZezeClient::logged_in(&cluster).await;
    let bob = cluster.player("bob").await?;
    for rpc in [Camp::WAVE, Camp::SETTLE] {
        let (result, body) = client.request((8, rpc.type_id.protocol().0), b"\0").await;
        assert_eq!((result, BMove::from_bytes(&body)?.to_bytes()), (0, vec![0]));
        bob.request(rpc, EmptyBean).await?;
    }

    assert_eq!(client.request((8, 4), b"").await, (0, Vec::new()));
    cluster.stop().await
}

#[simulated]
async fn reply_to_own_auth_has_a_session_only_on_request() -> testing::Result {
    let builder = Cluster::builder(game_with_sessions).set("linkd.auth_module_id", OWN_AUTH.0);
    let cluster = builder.set("linkd.auth_protocol_id", OWN_AUTH.1).start().await?;
    let mut client = ZezeClient::connect(&cluster).await;
    assert_eq!(client.call(OWN_AUTH, LOGIN).await, b"\0\x01\0");

    let resumable: &[u8] = b"\x13\x03bob\x43\x02\x08\x01\0";
    for (ids, auth) in [(OWN_AUTH, resumable), (AUTH, &LOGIN[2..])] {
        let (_, body) = ZezeClient::connect(&cluster).await.request(ids, auth).await;
        assert!(wire::session::decode_result(&body).is_some(), "{body:?}");
    }
    cluster.stop().await
}

#[simulated]
async fn role_login_sets_and_clears_the_role() -> testing::Result {
    let cluster = Cluster::start(game_with_sessions).await?;
    cluster.put_record(5_u64, Hero { account: "ann".into() }).await?;
    cluster.put_record(6_u64, Hero { account: "bob".into() }).await?;
    let success = (0, vec![0]);

    let mut client = ZezeClient::logged_in(&cluster).await;
    assert_eq!(client.request(ROLE_LOGIN, b"\x10\x06\0").await.0, (11_013 << 32) | 3);
    assert_eq!(client.request(ROLE_LOGIN, b"\x10\x05\x13\x03set\0").await, success);
    assert_eq!(client.role().await, 5);

    let mut client = ZezeClient::logged_in(&cluster).await;
    assert_eq!(client.role().await, 0);
    assert_eq!(client.request(ROLE_RELOGIN, b"\x10\x05\x10\x09\x13\x03set\0").await, success);
    assert_eq!(client.role().await, 5);

    assert_eq!(client.request(ROLE_LOGOUT, b"\0").await, success);
    assert_eq!(client.role().await, 0);
    assert_eq!(client.request(ROLE_LOGOUT, b"\0").await.0, (11_013 << 32) | 7);
    cluster.stop().await
}

#[test]
fn guide_shows_the_tested_module() {
    let guide = include_str!("../../../../../docs/guides/zeze.md");
    let blocks: Vec<_> =
        guide.split("```rust\n").skip(1).filter_map(|it| it.split("}\n```").next()).collect();
    assert_eq!(blocks.len(), 2);
    for code in blocks {
        assert!(code.contains("#[module") && include_str!("zeze.rs").contains(code), "{code}");
    }
}
