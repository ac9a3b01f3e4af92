//! A game's own HTTP routes.

use std::net::SocketAddr;
use std::sync::Arc;

use linkstead::routes::Router;
use linkstead::routes::extract::Path;
use linkstead::routes::routing::post;
use linkstead::testing::{self, Cluster, eventually};
use linkstead::{Builder, Error};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::TcpStream;
use tokio::sync::Semaphore;

use crate::clusters::guild::{Guild, Vault, provider};

/// `/paid` adds the body's length to the vault. `/slow` does the same after it has added a permit to `started`
/// and got one of `proceed`.
fn shop(started: Arc<Semaphore>, proceed: Arc<Semaphore>) -> Builder {
    let faulty = Router::new()
        .route("/panic", post(async || -> () { panic!("a bug in a route") }))
        .route("/hang", post(std::future::pending::<()>));
    provider().http(|_| Ok(faulty)).http(|setup| {
        let (db, vaults) = (setup.db()?, setup.table::<String, Vault>()?);
        let paid = async move |Path(speed): Path<String>, body: String| {
            if speed == "slow" {
                started.add_permits(1);
                proceed.acquire().await.unwrap().forget();
            }
            if body.is_empty() {
                return Err(Error::code(4, "a secret detail"));
            }
            db.run(|tx| {
                vaults.get_or_default(tx, &"guild".to_owned())?.gold += body.len() as u64;
                Ok(())
            })
            .await
        };
        Ok(Router::new().route("/{speed}", post(paid)))
    })
}

fn permits() -> Arc<Semaphore> {
    Arc::new(Semaphore::new(0))
}

async fn send(addr: SocketAddr, path: &str, body: &str) -> TcpStream {
    let mut stream = net::Tcp::dial(&addr.to_string()).await.unwrap();
    let head =
        format!("POST {path} HTTP/1.1\r\nHost: x\r\nConnection: close\r\nContent-Length: {}", body.len());
    stream.write_all(format!("{head}\r\n\r\n{body}").as_bytes()).await.unwrap();
    stream
}

async fn response(mut stream: TcpStream) -> (u16, String) {
    let mut text = String::new();
    stream.read_to_string(&mut text).await.unwrap();
    (text[9..12].parse().unwrap(), text.split_once("\r\n\r\n").unwrap().1.to_owned())
}

#[tokio::test]
async fn webhook_changes_a_record_that_players_see() -> testing::Result {
    let cluster = Cluster::builder(|| shop(permits(), permits())).providers(2).start().await?;
    for index in 0..2 {
        assert_eq!(response(send(cluster.http_addr(index)?, "/paid", "xxx").await).await.0, 200);
    }
    assert_eq!(cluster.player("ann").await?.request(Guild::DEPOSIT, Vault { gold: 1 }).await?.gold, 7);
    Ok(())
}

#[tokio::test]
async fn failures_of_a_route_become_status_codes() -> testing::Result {
    let builder = Cluster::builder(|| shop(permits(), permits())).set("provider.http.body_max", "16B");
    let cluster = builder.set("provider.http.timeout", "1s").start().await?;
    let addr = cluster.http_addr(0)?;
    assert_eq!(response(send(addr, "/paid", "").await).await, (422, r#"{"code":4}"#.to_owned()));
    for (path, body, status) in
        [("/paid", "x".repeat(17), 413), ("/panic", String::new(), 500), ("/hang", String::new(), 504)]
    {
        assert_eq!(response(send(addr, path, &body).await).await.0, status, "{path}");
    }
    assert_eq!(cluster.record::<Vault>("guild").await?, None);
    Ok(())
}

#[tokio::test]
async fn route_survives_a_disconnect_and_delays_a_stop() -> testing::Result {
    let (started, proceed) = (permits(), permits());
    let both = (started.clone(), proceed.clone());
    let mut cluster = Cluster::start(move || shop(both.0.clone(), both.1.clone())).await?;
    let addr = cluster.http_addr(0)?;
    let (gone, waiting) = (send(addr, "/slow", "x").await, send(addr, "/slow", "xx").await);
    started.acquire_many(2).await?.forget();
    drop(gone);
    cluster.provider(0)?.shutdown().stop();
    let refuses = async || Ok(response(send(addr, "/paid", "").await).await.0 == 503);
    eventually("the provider refuses new requests", refuses).await?;
    proceed.add_permits(2);
    assert_eq!(response(waiting).await.0, 200);
    cluster.restart_provider(0).await?;
    assert_eq!(cluster.record::<Vault>("guild").await?, Some(Vault { gold: 3 }));
    Ok(())
}

#[tokio::test]
async fn routes_refuse_sites_that_are_not_listed() -> testing::Result {
    for (origins, of_game) in [("[]", 403), (r#"["https://game.example"]"#, 200)] {
        let builder = Cluster::builder(|| shop(permits(), permits()));
        let cluster = builder.set("provider.http.origins", origins).start().await?;
        let addr = cluster.http_addr(0)?.to_string();

        for (headers, status) in [
            ("Host: hooks.example", 200),
            ("Host: localhost\r\nOrigin: http://localhost:5173", 200),
            ("Host: localhost\r\nOrigin: https://game.example", of_game),
            ("Host: localhost\r\nOrigin: https://other.example", 403),
            ("Host: other.example\r\nOrigin: http://other.example", 403),
        ] {
            let mut stream = net::Tcp::dial(&addr).await?;
            let request = format!(
                "POST /paid HTTP/1.1\r\n{headers}\r\nConnection: close\r\nContent-Length: 1\r\n\r\nx"
            );
            stream.write_all(request.as_bytes()).await?;
            assert_eq!(response(stream).await.0, status, "{origins} {headers}");
        }
    }
    Ok(())
}
