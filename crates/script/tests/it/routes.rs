//! HTTP routes.

use std::time::Duration;

use linkstead::crates::net::Tcp;
use linkstead::routes::{Router, body::Body, http::Request, routing::put};
use linkstead::testing::{Cluster, ClusterBuilder, Result, simulated};
use linkstead_script::Scripts;
use ring::hmac;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tower::ServiceExt;

use crate::publishing::{bundle, publish};
use crate::{DATED, Game, WORK, eval, files};

const BEARER: &str = "authorization: Bearer key";

/// Returns the status and the body, and then the headers.
pub async fn request(cluster: &Cluster, line: &str, header: &str, body: &[u8]) -> Result<(String, String)> {
    let mut stream = Tcp::dial(&cluster.http_addr(0)?.to_string()).await?;
    let length = body.len();
    let head = format!(
        "{line} HTTP/1.1\r\nhost: localhost\r\nconnection: close\r\ncontent-length: {length}\r\n{header}\r\n\r\n"
    );
    stream.write_all(&[head.as_bytes(), body].concat()).await?;

    let mut response = Vec::new();
    stream.read_to_end(&mut response).await?;
    let response = String::from_utf8_lossy(&response);
    let (head, body) = response.split_once("\r\n\r\n").unwrap();
    Ok((format!("{} {body}", &head[9..12]).trim().to_owned(), head.to_owned()))
}

fn signature(key: &str, body: &[u8]) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, key.as_bytes());
    format!("signature: {}", hex::encode(hmac::sign(&key, body)))
}

fn cluster() -> ClusterBuilder {
    Game::with_work().cluster().set("game.scripts.secrets.shop", "key")
}

/// The table is `grouped`, so only the route makes the payment durable.
#[tokio::test]
async fn webhook_pays_once_through_a_crash() -> Result {
    let mut cluster = cluster().set("provider.records.flush_interval", "50ms").start().await?;
    let body = b"{\"order\":\"o\xff\",\"amount\":9007199254740993}";
    let signed = signature("key", body);

    let repeats = (0..8).map(|_| request(&cluster, "POST /paid", &signed, body));
    for (response, _) in futures_util::future::try_join_all(repeats).await? {
        assert_eq!(response, "200");
    }
    cluster.kill_provider(0).await?;
    cluster.restart_provider(0).await?;

    let paid = r#"200 {"name":"total","asked":"é &","power":9007199254740993}"#;
    assert_eq!(request(&cluster, "GET /notes/tot%61l?a=%C3%A9+%26", BEARER, b"").await?.0, paid);
    Ok(())
}

/// The repetition writes nothing, and must still wait for the payment that it has seen.
#[simulated]
async fn repeated_webhook_waits_for_the_first_payment() -> Result {
    let cluster = cluster().start().await?;
    let routes = cluster.provider(0)?.take_routes().unwrap();
    let pay = async |order: &str| {
        let body = format!(r#"{{"order":"{order}","amount":1}}"#);
        let signed = signature("key", body.as_bytes());
        let request = Request::post("/paid").header("signature", &signed["signature: ".len()..]);
        routes.clone().oneshot(request.body(Body::from(body)).unwrap()).await.unwrap().status()
    };

    // The records are in the cache before the database stalls.
    eval(&cluster, "['a', 'total'].forEach((key) => notes.remove(tx, key))").await.unwrap();
    cluster.pause_database();
    for _ in 0..2 {
        assert!(tokio::time::timeout(Duration::from_millis(500), pay("a")).await.is_err());
    }

    cluster.resume_database();
    assert_eq!(pay("a").await, 200);
    assert_eq!(eval(&cluster, "notes.get(tx, 'total').power").await.unwrap(), "1");
    Ok(())
}

#[tokio::test]
async fn publication_and_rollback_change_the_routes() -> Result {
    let game = Game::with_work();
    let cluster = game.cluster().set("game.scripts.secrets.shop", "key").start().await?;
    let statuses = async || -> Result<_> {
        let old = request(&cluster, "PUT /eval", "code: ({})", b"").await?.0;
        Ok([old, request(&cluster, "PUT /new", "code: ({})", b"").await?.0].map(|it| it[..3].to_owned()))
    };

    let code = Game::eval_code(DATED) + &WORK.replace("/eval", "/new");
    publish(&cluster, &bundle(&game, &code)).await?;
    assert_eq!(statuses().await?, ["404", "200"]);

    let refusal = publish(&cluster, &bundle(&game, &code.replace("shop", "other"))).await.unwrap_err();
    assert!(refusal.to_string().contains("needs game.scripts.secrets.other"), "{refusal}");

    cluster.call_function("data.rollback", serde_json::json!({}))?.await?;
    assert_eq!(statuses().await?, ["200", "404"]);
    Ok(())
}

#[tokio::test]
async fn bad_request_gets_its_status() -> Result {
    let cluster = cluster().start().await?;
    for (line, header, body, status) in [
        ("POST /paid", &*signature("other", b"{}"), "{}", "401"),
        ("POST /paid", BEARER, "{}", "401"),
        ("POST /paid", &signature("key", b"{"), "{", "400 the body is not JSON"),
        ("GET /notes/a", "authorization: Bearer ", "", "401"),
        ("GET /notes/a", "authorization: key", "", "401"),
        ("HEAD /notes/a", "authorization: bearer key", "", "200"),
        ("GET /notes/%ff", BEARER, "", "400"),
        ("GET /paid", BEARER, "", "405"),
        ("GET /other", BEARER, "", "404"),
        ("PUT /lax", BEARER, "", "500"),
    ] {
        let (response, _) = request(&cluster, line, header, body.as_bytes()).await?;
        assert!(response.starts_with(status), "{line} {header}: {response}");
    }
    Ok(())
}

#[tokio::test]
async fn response_is_checked() -> Result {
    const FAILED: &str = r#"500 {"error":"EXCEPTION"}"#;
    let cluster = cluster().start().await?;

    for (code, expected, header) in [
        (
            "({ body: request.body })",
            "200 <b>",
            "text/plain; charset=utf-8\r\nx-content-type-options: nosniff",
        ),
        ("({ status: 201, body: request.bytes })", "201 <b>", "application/octet-stream"),
        ("({ json: null, headers: { 'Content-Type': 'a/b' } })", "200 null", "content-type: a/b"),
        ("({ json: 1, headers: { a: 'é' } })", "200 1", "a: é"),
        ("throw Errors.TIRED", r#"422 {"code":1,"name":"TIRED"}"#, ""),
        ("cx.call('game-1:forge', 'echo', 1, { timeout: 0 })", r#"503 {"error":"TIMEOUT"}"#, ""),
        ("({ ok: true })", FAILED, ""),
        ("'done'", FAILED, ""),
        ("({ body: {} })", FAILED, ""),
        ("({ status: 100 })", FAILED, ""),
        (r"({ headers: { a: 'b\r\nc: d' } })", FAILED, ""),
        ("({ headers: { 'content-length': '1' } })", FAILED, ""),
        ("cx.account", FAILED, ""),
        ("void cx.transact(() => null.a)", FAILED, ""),
    ] {
        let (response, head) = request(&cluster, "PUT /eval", &format!("code: {code}"), b"<b>").await?;
        assert!(response == expected && head.contains(header), "{code}: {response}\n{head}");
    }
    Ok(())
}

#[tokio::test]
async fn mistake_is_shown_in_development() -> Result {
    let cluster = cluster().set("game.scripts.fresh_vms", true).start().await?;
    let (response, _) = request(&cluster, "PUT /eval", "code: ({ ok: true })", b"").await?;
    assert!(response.starts_with("500") && response.contains("ok is none of status"), "{response}");
    Ok(())
}

#[tokio::test]
async fn route_in_rust_takes_the_place_of_a_script() -> Result {
    let provider = Game::with_work().provider();
    let game = move || provider().http(|_| Ok(Router::new().route("/lax", put(async || "Rust"))));
    let cluster = Cluster::builder(game).set("game.scripts.secrets.shop", "key").start().await?;

    assert_eq!(request(&cluster, "PUT /lax", BEARER, b"").await?.0, "200 Rust");
    assert_eq!(request(&cluster, "PUT /eval", "code: ({})", b"").await?.0, "200");
    Ok(())
}

#[tokio::test]
async fn start_needs_the_secret_of_each_route() {
    let game = Game::with_work();
    for cluster in [game.cluster(), game.cluster().set("game.scripts.secrets.shop", "\"\"")] {
        let error = cluster.start().await.err().unwrap().to_string();
        assert!(error.contains("route POST /paid needs game.scripts.secrets.shop"), "{error}");
    }
}

#[test]
fn wrong_declaration_fails_the_load() {
    for (declaration, cause) in [
        ("route('GET', '/a', {}, () => {})", "name a `secret`, or set `public: true`"),
        ("route('GET', '/a', { public: 'no' }, () => {})", "name a `secret`"),
        ("route('GET', '/a', { public: true, secret: 'a' }, () => {})", "a public route has no"),
        ("route('GET', '/a', () => {})", "expected an object"),
        ("route('GET', '/a', { public: true })", "needs a function"),
        ("route('get', '/a', { public: true }, () => {})", "the method is one of GET"),
        ("route('GET', '/a/:id', { public: true }, () => {})", "/orders/{id}"),
        ("route('GET', 'a', { public: true }, () => {})", "/orders/{id}"),
        ("route('PUT', '/notes/{id}', { public: true }, () => {})", "conflict"),
        ("route('PUT', '/eval', { public: true }, () => {})", "declared twice"),
        ("service('a:b', { c() {} })", "is no name"),
        ("service('a.b', { c() {} })", "is no name"),
        ("service('a', { c: 1 })", "needs a function"),
        ("job('a', { table: notes, async each() {} })", "cannot be async"),
        ("every('1h', () => {})", "a schedule runs only as a member of a module"),
        ("match('A', { id: 9, queues: { a: { backfill: true } } }, {})", "at matches[1].queues.a.backfill"),
        ("job('a', { each() {} })", "needs a `table`"),
        ("job('a', { table: notes, batch: 0, each() {} })", "1 to 1,000 records"),
        ("job('a', { table: notes, each() {}, finish() {} })", "finish is none of"),
        (
            "module('A', { id: 9 }, { a: handler(Order, Empty, () => {}, { routeBy: 'guild' }) })",
            "no field guild",
        ),
        (
            "module('A', { id: 9 }, { a: handler(Hero, Empty, () => {}, { routeBy: 'left' }) })",
            "a single integer",
        ),
        ("module('A', { id: 9 }, { a: view(Order, Empty, () => {}, { routeBy: 'name' }) })", "is a view"),
    ] {
        let code = format!("{DATED}{}{WORK}api.{declaration};", crate::CODE);
        let error = Scripts::from_files(files(&code)).err().map(|it| it.to_string()).unwrap_or_default();
        assert!(error.contains(cause), "{declaration}: {error}");
    }
}
