//! A transaction whose message cannot be sent does not commit.

use linkstead::players::{Audience, Links};
use linkstead::testing::{self, Cluster, simulated};
use linkstead::transactions::{Db, DbTx, Record, Table};
use linkstead::{Builder, Cx, Result, Tx, code, module};
use serde_json::{Value, json};

const FRAME_MAX: u32 = 2 * 1024 * 1024;
const BROADCAST_MAX: u32 = 4 * 1024;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "sale", id = 1, key = String, durability = "sync")]
pub struct Sales {
    #[prost(uint32, tag = "1")]
    pub count: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Order {
    #[prost(string, tag = "1")]
    pub way: String,
    #[prost(uint32, tag = "2")]
    pub bytes: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Atlas {
    #[prost(string, tag = "1")]
    pub text: String,
}

pub struct Maps {
    sales: Table<String, Sales>,
    links: Links,
    db: Db,
}

impl Maps {
    fn sell(&self, tx: &mut DbTx, order: &Order) -> Result<Atlas> {
        self.sales.get_or_default(tx, &order.way)?.count += 1;
        Ok(Atlas { text: "x".repeat(order.bytes as usize) })
    }
}

#[module(id = 3, choice = "hash_account", pushes(Atlas))]
impl Maps {
    #[handler]
    async fn buy(&self, tx: &mut Tx, order: Order) -> Result<Atlas> {
        let atlas = self.sell(tx, &order)?;
        let account = tx.account().clone();
        match order.way.as_str() {
            "push" => tx.push(&atlas),
            "account" => _ = tx.push_to_account(&account, &atlas)?,
            "broadcast" => tx.broadcast(Audience::Everybody, &atlas),
            "channel" => tx.publish("shop", &atlas)?,
            _ => return Ok(atlas),
        }
        Ok(Atlas::default())
    }

    #[handler]
    async fn buy_outside(&self, cx: &Cx, order: Order) -> Result<Atlas> {
        let buy = |tx: &mut DbTx| {
            let atlas = self.sell(tx, &order)?;
            match order.way.as_str() {
                "push_at_commit" => self.links.push_at_commit(tx, &cx.link(), &atlas),
                _ => self.links.broadcast_at_commit(tx, Audience::Everybody, &atlas),
            }
            Ok(Atlas::default())
        };
        self.db.run(buy).await
    }

    #[gm_function(id = "maps.long", risk = "write")]
    async fn long(&self, tx: &mut Tx) -> Result<Value> {
        let atlas = self.sell(tx, &Order { way: "maps.long".to_owned(), bytes: 512 * 1024 })?;
        Ok(json!(atlas.text))
    }

    #[gm_function(id = "maps.deep", risk = "write")]
    async fn deep(&self, tx: &mut Tx) -> Result<Value> {
        self.sell(tx, &Order { way: "maps.deep".to_owned(), bytes: 0 })?;
        Ok((0..65).fold(json!(0), |inner, _| json!([inner])))
    }

    #[handler]
    async fn show(&self, cx: &Cx, order: Order) -> Result<()> {
        cx.push(&Atlas { text: "x".repeat(order.bytes as usize) })
    }
}

fn provider() -> Builder {
    linkstead::provider("maps")
        .sessions(|_| Ok(()))
        .module(|setup| Ok(Maps { sales: setup.table()?, links: setup.links(), db: setup.db()? }))
}

#[simulated]
async fn message_beyond_its_limit_prevents_the_commit() -> testing::Result {
    let cluster = Cluster::builder(provider).set("linkd.broadcast_max", "4KiB").start().await?;
    let ann = cluster.player("ann").await?;

    for (request, way, bytes_max, expected) in [
        (Maps::BUY, "push", FRAME_MAX, &code::LIMIT),
        (Maps::BUY, "account", FRAME_MAX, &code::LIMIT),
        (Maps::BUY, "broadcast", BROADCAST_MAX, &code::LIMIT),
        (Maps::BUY, "channel", BROADCAST_MAX, &code::LIMIT),
        (Maps::BUY, "reply", FRAME_MAX, &code::REPLY_TOO_LARGE),
        (Maps::BUY_OUTSIDE, "push_at_commit", FRAME_MAX, &code::LIMIT),
        (Maps::BUY_OUTSIDE, "broadcast_at_commit", BROADCAST_MAX, &code::LIMIT),
    ] {
        let order = |bytes| Order { way: way.to_owned(), bytes };
        let refusal = ann.request(request, order(bytes_max)).await.err();
        assert_eq!(refusal.and_then(|error| error.code()), Some(expected), "{way}");

        ann.request(request, order(bytes_max - 32)).await?;
        assert_eq!(cluster.record::<Sales>(way).await?, Some(Sales { count: 1 }), "{way}");
    }
    Ok(())
}

/// The tag, the length and the payload's head have 5 bytes.
#[simulated]
async fn push_outside_a_transaction_has_the_same_limit() -> testing::Result {
    let cluster = Cluster::start(provider).await?;
    let ann = cluster.player("ann").await?;
    let show = async |bytes| ann.request(Maps::SHOW, Order { bytes, ..Order::default() }).await;

    assert_eq!(show(FRAME_MAX - 4).await.err().and_then(|error| error.code()), Some(&code::LIMIT));
    show(FRAME_MAX - 5).await?;
    assert_eq!(ann.expect_push::<Atlas>().await?.text.len(), FRAME_MAX as usize - 5);
    Ok(())
}

#[simulated]
async fn function_result_beyond_its_limit_prevents_the_commit() -> testing::Result {
    let cluster = Cluster::start(provider).await?;

    for id in ["maps.long", "maps.deep"] {
        let failure = cluster.call_function(id, json!({}))?.await.err();
        assert!(failure.is_some_and(|it| it.message.starts_with("LIMIT")), "{id}");
        assert_eq!(cluster.record::<Sales>(id).await?, None, "{id}");
    }
    Ok(())
}
