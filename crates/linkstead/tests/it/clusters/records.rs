//! Transactions outside handlers, and the game clock.

use std::time::{Duration, SystemTime};

use linkstead::players::{Audience, Links};
use linkstead::testing::{self, Cluster, simulated};
use linkstead::transactions::{Db, DbTx, Record, Table};
use linkstead::{Builder, Cx, Error, Result, Tx, module};

const HOUR: Duration = Duration::from_secs(3_600);

/// Exists for an hour after it was lit.
#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "torch", id = 1, key = String, durability = "sync")]
pub struct Torch {
    #[prost(uint64, tag = "1")]
    pub lit_at: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
pub struct Lit {}

pub struct Camp {
    torches: Table<String, Torch>,
    links: Links,
    db: Db,
}

fn seconds(time: SystemTime) -> u64 {
    time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default().as_secs()
}

impl Camp {
    fn ignite(&self, tx: &mut DbTx, owner: String) -> Result<Torch> {
        // Before the first cache miss, so that a retry would repeat it.
        self.links.broadcast_at_commit(tx, Audience::Everybody, &Lit {});
        if self.torches.contains(tx, &owner)? {
            return Err(Error::code(1, "it is still burning"));
        }
        let torch = Torch { lit_at: seconds(tx.now()) };
        self.torches.put(tx, &owner, torch.clone())?;
        self.torches.remove_later(tx, &owner, HOUR)?;
        Ok(torch)
    }
}

#[module(id = 3, choice = "hash_account", pushes(Lit))]
impl Camp {
    #[handler]
    async fn light(&self, tx: &mut Tx, _: Lit) -> Result<Torch> {
        let owner = tx.account().to_string();
        self.ignite(tx, owner)
    }

    #[handler]
    async fn light_outside(&self, cx: &Cx, _: Lit) -> Result<Torch> {
        self.db.run(|tx| self.ignite(tx, cx.account().to_string())).await
    }
}

fn provider() -> Builder {
    linkstead::provider("camp")
        .module(|setup| Ok(Camp { torches: setup.table()?, links: setup.links(), db: setup.db()? }))
}

/// Each kind of transaction reads the advanced clock, and pushes once if it commits.
#[simulated]
async fn time_and_removals_follow_the_game_clock() -> testing::Result {
    let cluster = Cluster::builder(provider).providers(2).start().await?;
    let ann = cluster.player("ann").await?;
    for light in [Camp::LIGHT, Camp::LIGHT_OUTSIDE, Camp::LIGHT] {
        let before = seconds(cluster.now());
        let torch = ann.request(light, Lit {}).await?;
        assert!((before..=seconds(cluster.now())).contains(&torch.lit_at));
        ann.expect_push::<Lit>().await?;
        cluster.advance(HOUR - Duration::from_secs(60)).await?;
        assert!(ann.request(light, Lit {}).await.is_err());
        ann.expect_no_push::<Lit>().await?;
        cluster.advance(Duration::from_secs(60)).await?;
        assert_eq!(cluster.record::<Torch>("ann").await?, None);
    }
    cluster.stop().await
}
