//! The erasure of a record's history on a database server. The provider's tests cover which changes are selected.

use std::sync::Arc;

use ::servers::{Kind, Server};
use base::{Epoch, NodeId};
use node::Clock;
use tables::backend::{Database, DatabaseSettings};
use tables::global_cache_client::embedded::Embedded;
use tables::{Db, Options, Record, Settings, Table, Tx};

use crate::backends::game::PATIENCE;

#[derive(Clone, PartialEq, prost::Message, Record)]
#[record(crate = "tables", table = "diary", id = 3, key = u64, history = true, durability = "sync")]
struct Diary {
    #[prost(string, tag = "1")]
    text: String,
}

/// Two erasures race for more rows than one batch. Every second row is shared with another record.
#[tokio::test]
async fn postgres_keeps_no_erased_history() {
    let server = Server::start(Kind::Postgres).unwrap();
    let settings =
        DatabaseSettings { timeout: PATIENCE, ..DatabaseSettings::new(&server.create("game").unwrap()) };
    let database = Arc::new(Database::open(&settings).await.unwrap());
    let clock = Clock::start();
    let global_cache = Embedded::new(Epoch(1), Box::new(move || clock.now()));
    let db =
        Db::beside(Settings::new(NodeId::new("game-1").unwrap()), database, &global_cache, Epoch(1)).unwrap();
    let diaries: Table<u64, Diary> = db.table().unwrap();
    for day in 0..=140 {
        let write = |tx: &mut Tx| {
            if day % 2 == 1 {
                diaries.put(tx, &2, Diary { text: format!("Link {day}") })?;
            }
            diaries.put(
                tx,
                &1,
                Diary { text: if day < 140 { format!("Zelda {day}") } else { "anonymous".into() } },
            )
        };
        db.run_with(Options { timeout: PATIENCE.into(), ..Options::default() }, write).await.unwrap();
    }
    let rows_with = |text| {
        let select =
            format!("select count(*) from linkstead_record where position('{text}'::bytea in value) > 0");
        server.sql("game", &select).unwrap().trim().parse::<u32>().unwrap()
    };
    assert_eq!(["Zelda", "Link", "anonymous"].map(rows_with), [140, 71, 2]);
    let selector = |table, key: &[u8]| table == Diary::ID && key == 1_u64.to_be_bytes();
    tokio::try_join!(db.erase_history(&selector), db.erase_history(&selector)).unwrap();
    assert_eq!(["Zelda", "Link", "anonymous"].map(rows_with), [0, 71, 2]);
}
