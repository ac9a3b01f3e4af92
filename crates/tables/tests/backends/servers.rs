//! The contract, over servers that processes share.

use ::servers::{Kind, Server};

use crate::contract::{self, ROLES, batch, put, value};
use crate::world::World;

/// The name that the framework has for a kind of server.
pub fn name(kind: Kind) -> &'static str {
    match kind {
        Kind::Postgres => "postgres",
        Kind::Mariadb => "mysql",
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

/// One process immediately reads another's writes, regardless of earlier reads.
///
/// Holds: A59.
#[tokio::test]
async fn writes_are_visible_to_other_processes() {
    for kind in Kind::ALL {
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
