//! Transactions on a saturated storage.

use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use base::{Epoch, NodeId};
use linkstead::embedding::{Config, Env, Linkds, Overload};
use linkstead::testing::simulated;
use linkstead::transactions::{Record, Table};
use linkstead::{Result, Tx, module};
use node::config::Time;
use tables::backend::{self, Answer, Backend, LocalKind, Over, Stored, TableId};
use tokio::sync::{Mutex, watch};

use crate::linkd::Gateway;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(table = "items", id = 1, key = i64, durability = "grouped")]
pub struct Item {
    #[prost(int64, tag = "1")]
    key: i64,
}

struct Items(Table<i64, Item>);

#[module(id = 5)]
impl Items {
    #[handler]
    async fn read(&self, tx: &mut Tx, item: Item) -> Result<()> {
        self.0.get(tx, &item.key)?;
        Ok(())
    }
}

/// Serves one read at a time, and records the length of its queue at each.
#[derive(Debug)]
struct OneConnection {
    storage: Arc<dyn Backend>,
    waiting: AtomicUsize,
    lengths: Mutex<Vec<usize>>,
}

impl Over for OneConnection {
    fn over(&self) -> &dyn Backend {
        &*self.storage
    }

    fn load<'a>(&'a self, table: TableId, key: &'a [u8]) -> Answer<'a, Option<Stored>> {
        Box::pin(async move {
            self.waiting.fetch_add(1, Ordering::SeqCst);
            let mut lengths = self.lengths.lock().await;
            // Sleep: the read's service time.
            tokio::time::sleep(Duration::from_millis(2)).await;
            lengths.push(self.waiting.fetch_sub(1, Ordering::SeqCst));
            self.storage.load(table, key).await
        })
    }
}

/// 100 sessions have eight reads each. Without a limit, 100 reads would wait at the storage until the last round.
#[simulated]
async fn requests_wait_in_the_run_queue_and_not_at_the_storage() {
    let storage = backend::open(LocalKind::Memory, Path::new("")).unwrap();
    let storage = Arc::new(OneConnection { storage, waiting: 0.into(), lengths: Mutex::default() });
    let gateway = Gateway::new("linkd-1", 3).await;
    let (_list, linkds) = watch::channel(Arc::new(vec![gateway.listed(1)]));
    let mut env = Env::new("test", NodeId::new("game-1").unwrap(), Linkds::Fixed { epoch: Epoch(7), linkds });
    env.storage = Some(storage.clone());
    let overload = Overload { threshold: Time::millis(20), overload: Time::secs(600), ..Overload::default() };
    let game = linkstead::provider("game").module(|setup| Ok(Items(setup.table()?)));
    let _running = game.start(Config { overload, ..crate::config() }, env, Default::default()).await.unwrap();
    let mut linkd = gateway.accept().await;
    linkd.introduce().await;
    (0..100).for_each(|sid| linkd.open(sid, &format!("player-{sid}"), None));
    for key in 1_000..1_040 {
        linkd.request(0, Items::READ, key, &Item { key });
        assert_eq!(linkd.sent().await.result(key), 0);
    }
    storage.lengths.lock().await.clear();
    (0..800).for_each(|key| linkd.request(key as u64 % 100, Items::READ, key, &Item { key }));
    for _ in 0..800 {
        assert_eq!(linkd.sent().await.head.code, 0);
    }
    let lengths = storage.lengths.lock().await;
    assert!(lengths[600..700].iter().any(|length| *length < 60), "{lengths:?}");
}
