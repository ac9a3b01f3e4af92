//! The contract, over servers that processes share.

use ::servers::{Kind, Server};

use crate::backends::contract::{self, ROLES, batch, put, value};
use crate::backends::world::World;

/// The name that the framework has for a kind of server.
pub fn name(kind: Kind) -> &'static str {
    match kind {
        Kind::Postgres => "postgres",
        Kind::Mariadb => "mysql",
        Kind::Mongodb(_) => "mongodb",
    }
}

async fn contract(kind: Kind) {
    let server = Server::start(kind).unwrap();
    macro_rules! each {
        ($($case:ident)*) => {
            $(
                println!("{}", stringify!($case));
                let database = format!("d{:x}", base::hash::bytes(stringify!($case).as_bytes()));
                let url = server.create(&database).unwrap();
                contract::$case(&World::Server(name(kind), url)).await;
            )*
        };
    }
    contract::cases!(each);
}

#[tokio::test]
async fn postgres_keeps_the_contract() {
    contract(Kind::Postgres).await;
}

#[tokio::test]
async fn mariadb_keeps_the_contract() {
    contract(Kind::Mariadb).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn contract_needs_mongodb() {
    contract(Kind::REPLICA_SET).await;
    contract(Kind::SHARDED).await;
}

/// One process immediately reads another's writes, regardless of earlier reads.
#[tokio::test]
async fn writes_are_visible_to_other_processes() {
    for kind in Kind::selected() {
        let server = Server::start(kind).unwrap();
        let world = World::Server(name(kind), server.create("game").unwrap());
        let (one, other) = (world.open().await, world.open().await);
        for number in 1..=20 {
            let change = put(ROLES, "a", number, &number.to_string());
            one.apply(batch(1, number, number, vec![change])).await.unwrap();
            let read = value(&*other, ROLES, "a").await;
            assert_eq!(read, Some(number.to_string()), "{}", world.name());
        }
    }
}

/// A plan is made once per connection, so one that suits a new game's few records would outlast them.
#[tokio::test]
async fn postgres_uses_the_index_of_a_small_table() {
    let server = Server::start(Kind::Postgres).unwrap();
    let world = World::Server("postgres", server.create("game").unwrap());
    let backend = world.open().await;
    backend.apply(batch(1, 1, 1, vec![put(ROLES, "a", 1, "1")])).await.unwrap();
    let record_scans = "analyze linkstead_record;
        create table scans (count bigint);
        create function note() returns trigger language plpgsql as
            'begin insert into scans select pg_stat_get_xact_numscans(tg_relid); return null; end';
        create trigger note after update on linkstead_record execute function note()";
    server.sql("game", record_scans).unwrap();
    let backend = world.again(backend).await;
    backend.apply(batch(1, 2, 2, vec![put(ROLES, "a", 2, "2")])).await.unwrap();
    assert_eq!(server.sql("game", "select max(count) from scans").unwrap().trim(), "0");
}
