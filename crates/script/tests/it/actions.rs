//! Actions, and the hosts that they may reach.

use axum::http::HeaderMap;
use linkstead::code;
use linkstead::crates::net::Tcp;
use linkstead::named_services::{Failure, Service};
use linkstead::testing::{Cluster, Result};

use crate::{Game, call, power};

/// Returns the origin of a service that repeats the header `key` and the body.
fn service() -> String {
    let respond =
        async |headers: HeaderMap, body: String| format!("{}{body}", headers["key"].to_str().unwrap());
    let listener = Tcp::listen(([127, 0, 0, 1], 0).into()).unwrap();
    let origin = format!("http://{}", listener.local_addr().unwrap());
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(respond)).into_future());
    origin
}

#[tokio::test]
async fn fetch_reaches_only_listed_hosts() -> Result {
    let listed = service();
    let unlisted = service();
    let settings = Game::new().cluster().set("game.scripts.hosts", format!("[{listed:?}]"));
    let cluster = settings.set("game.scripts.secrets.key", "\"4\"").start().await?;
    let ann = cluster.player("ann").await?;

    assert_eq!(call(&ann, "fetch", &format!("{listed}/a?b"), 0).await?.power, 47);
    assert_eq!(call(&ann, "fetch", &unlisted, 0).await.unwrap_err().code(), Some(&code::EXCEPTION));
    assert_eq!(power(&ann, "ann").await?, 47);
    Ok(())
}

#[tokio::test]
async fn named_service_gets_and_returns_exact_integers() -> Result {
    let provider = Game::new().provider();
    let negate = || Service::new().method("negate", async |number: i64| Ok::<_, Failure>(-number));
    let cluster =
        Cluster::start(move || provider().raw_setup("camp", move |setup| setup.service("camp", negate())))
            .await?;
    let ann = cluster.player("ann").await?;

    for number in [7, i64::MAX, -i64::MAX] {
        assert_eq!(call(&ann, "service", "negate", number).await?.power, -number);
    }
    assert_eq!(call(&ann, "service", "other", 0).await.unwrap_err().code(), Some(&code::EXCEPTION));
    Ok(())
}

#[tokio::test]
async fn endless_action_times_out() -> Result {
    let cluster = Game::new().cluster().set("game.scripts.action_timeout", "100ms").start().await?;
    let ann = cluster.player("ann").await?;

    assert_eq!(call(&ann, "spin", "", 0).await.unwrap_err().code(), Some(&code::TIMEOUT));
    assert_eq!(power(&ann, "ann").await?, 0);
    Ok(())
}

#[tokio::test]
async fn action_catches_a_failed_transaction() -> Result {
    let cluster = Game::new().cluster().start().await?;
    let caught = call(&*cluster.player("ann").await?, "recover", "", 0).await?.name;
    assert!(caught.contains("Error: \u{fffd}"), "{caught}");
    Ok(())
}
