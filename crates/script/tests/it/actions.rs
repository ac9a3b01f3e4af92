//! Actions, and the hosts that they may reach.

use axum::http::HeaderMap;
use linkstead::code;
use linkstead::crates::net::Tcp;
use linkstead::named_services::{Failure, Service};
use linkstead::testing::{Cluster, Result};

use crate::{DATED, Game, call, eval, power};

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

#[tokio::test]
async fn fetch_follows_the_standard() -> Result {
    let describe = async |uri: axum::http::Uri, headers: HeaderMap, body: String| {
        let header =
            |name| headers.get(name).map_or("none", |value| str::from_utf8(value.as_bytes()).unwrap());
        format!(
            "\u{feff}{uri} {} {} {} {body}",
            header("content-length"),
            header("content-type"),
            header("user-agent")
        )
    };
    let listener = Tcp::listen(([127, 0, 0, 1], 0).into())?;
    let origin = format!("http://{}", listener.local_addr()?);
    tokio::spawn(axum::serve(listener, axum::Router::new().fallback(describe)).into_future());
    let cluster =
        Game::with_eval(DATED).cluster().set("game.scripts.hosts", format!("[{origin:?}]")).start().await?;
    let ann = cluster.player("ann").await?;

    for (path, request, sent) in [
        ("/a b?q=\"é\"%20{}#top", "{}", "/a%20b?q=%22%C3%A9%22%20{} none none linkstead "),
        ("/", "{ method: 'POST', headers: new Map([['User-Agent', 'mine']]) }", "/ 0 none mine "),
        ("/", "{ headers: { 'User-Agent': 'é' } }", "/ none none é "),
        ("/", "{ method: 'PUT', body: 'é' }", "/ 2 text/plain;charset=UTF-8 linkstead é"),
        (
            "/",
            "{ method: 'POST', body: new URLSearchParams({ a: '&' }) }",
            "/ 5 application/x-www-form-urlencoded;charset=UTF-8 linkstead a=%26",
        ),
    ] {
        let code = format!("cx.fetch('{origin}{path}', {request}).then((it) => it.body)");
        assert_eq!(call(&ann, "eval", &code, 0).await?.name, sent);
    }
    let code = format!("cx.fetch('{origin}').then((it) => it.headers.get('Content-Type'))");
    assert_eq!(call(&ann, "eval", &code, 0).await?.name, "text/plain; charset=utf-8");

    for wrong in ["{ body: { a: 1 } }", "{ json: {} }", "{ headers: new Set(['a']) }"] {
        assert!(call(&ann, "eval", &format!("cx.fetch('{origin}', {wrong})"), 0).await.is_err(), "{wrong}");
    }
    Ok(())
}

/// The vectors are those of FIPS 180-2 and RFC 4231.
#[tokio::test]
async fn script_can_sign_a_request() -> Result {
    let cluster = Game::with_eval("").cluster().start().await?;
    for (code, result) in [
        ("api.sha256('abc')", "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"),
        (
            "api.hmacSha256('Jefe', 'what do ya want for nothing?', 'base64url')",
            "W9zBRr9gdU5qBCQmCJV1x1oAPwidJzmDnexYuWTsOEM",
        ),
        ("['a', 'b', 'aa'].map((it) => api.timingSafeEqual(new Uint8Array([97]), it))", "true,false,false"),
    ] {
        assert_eq!(eval(&cluster, code).await.unwrap(), result);
    }
    Ok(())
}

#[linkstead::testing::simulated]
async fn record_call_in_an_action_names_its_remedy() -> Result {
    let cluster = Game::with_eval(DATED).cluster().start().await?;
    let ann = cluster.player("ann").await?;

    for method in ["get", "getMany", "edit", "put", "remove", "find"] {
        let code = format!("try {{ heroes.{method}(cx, 'ann') }} catch (error) {{ error.message }}");
        assert!(call(&ann, "eval", &code, 0).await?.name.contains("cx.transact"), "{method}");
    }
    Ok(())
}
