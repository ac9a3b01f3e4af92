//! Rust modules beside scripts, and in their place.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};

use linkstead::data::Schema;
use linkstead::gm::{Function, Risk};
use linkstead::raw::RawModule;
use linkstead::requests::Module;
use linkstead::testing::{self, Cluster, simulated};
use linkstead_kit::prelude::*;

use crate::{Game, Hero, Order, call, train};

#[derive(Open)]
struct Camp {
    heroes: Table<Account, Hero>,
}

#[module(id = 1)]
impl Camp {
    #[handler(once = "request_id")]
    async fn train(&self, tx: &mut Tx, order: Order) -> Result<Hero> {
        let account = tx.account().clone();
        let hero = self.heroes.get_or_default(tx, &account)?;
        hero.power += order.amount;
        hero.title.push('!');
        Ok(hero.clone())
    }

    #[handler]
    async fn find(&self, tx: &mut Tx, order: Order) -> Result<Hero> {
        let found = self.heroes.find(tx, Hero::BY_NAME, &order.name)?;
        Ok(found.map(|(_, hero)| Hero::clone(&hero)).unwrap_or_default())
    }
}

struct Beside;

#[module(id = 3)]
impl Beside {}

/// Adds a Rust module, which passes the kit's handles out.
pub fn with_parts(builder: Builder, parts: Arc<OnceLock<Parts>>) -> Builder {
    builder.module(move |setup| {
        let opened = Parts::open(setup)?;
        parts.get_or_init(|| opened);
        Ok(Beside)
    })
}

/// The script then runs again, and keeps the field that only Rust knows.
#[simulated]
async fn rust_takes_over_a_table_and_its_protocols() -> testing::Result {
    let game = Game::new();
    let scripted = game.provider();
    let is_rust = Arc::new(AtomicBool::new(false));
    let chosen = is_rust.clone();
    let provider = move || match chosen.load(Ordering::SeqCst) {
        true => linkstead::provider("game")
            .data(game.design.path(), Schema::new())
            .with(Kit::new().economy_from_tables())
            .module(Camp::open),
        false => scripted(),
    };
    let mut cluster = Cluster::start(provider).await?;

    for (power, title) in [(1, ""), (2, "!"), (3, ""), (4, "!!")] {
        let ann = cluster.player("ann").await?;
        assert_eq!(train(&ann, 1).await?, Hero { name: "ann".to_owned(), power, title: title.to_owned() });
        assert_eq!(call(&ann, "find", "ANN", 0).await?.power, power);

        is_rust.fetch_not(Ordering::SeqCst);
        cluster.stop_provider(0).await?;
        cluster.restart_provider(0).await?;
    }
    Ok(())
}

/// A binding's own bug is reported as that of a Rust module is.
#[tokio::test]
async fn panic_in_a_raw_function_fails_its_call() -> testing::Result {
    let function = linkstead::raw::intern::value(Function::new("beside.panic", Risk::Write));
    let cluster = Cluster::start(move || {
        linkstead::provider("game").raw_module(RawModule::new(Beside::DESCRIPTOR), move |_, handlers| {
            handlers.gm_transaction(function, |_, _, _| panic!("a bug of the binding"));
            Ok(())
        })
    });
    let cluster = cluster.await?;

    let failure = cluster.call_function("beside.panic", serde_json::json!({}))?.await.unwrap_err();
    assert!(failure.to_string().contains("a bug of the binding"), "{failure:?}");
    Ok(())
}

/// The first attempt panics on its cache miss.
#[tokio::test]
async fn raw_function_reruns_after_a_cache_miss() -> testing::Result {
    let function = linkstead::raw::intern::value(Function::new("beside.read", Risk::Write));
    let cluster = Cluster::start(move || {
        linkstead::provider("game").raw_module(RawModule::new(Beside::DESCRIPTOR), move |setup, handlers| {
            let heroes = Camp::open(setup)?.heroes;
            let ann = Account::new("ann").unwrap();
            handlers
                .gm_transaction(function, move |tx, _, _| Ok(heroes.get(tx, &ann).unwrap().is_some().into()));
            Ok(())
        })
    });
    let cluster = cluster.await?;

    assert_eq!(cluster.call_function("beside.read", serde_json::json!({}))?.await?, false);
    Ok(())
}
