//! Steam and WeChat, and the failures of a service.

use std::sync::Arc;
use std::time::Duration;

use axum::http::StatusCode;
use linkstead::client::{Credential, Options};
use linkstead::testing::{self, Cluster};
use linkstead_kit::Kit;
use linkstead_kit::accounts::AccountError;
use linkstead_kit::external::{Endpoint, OpenId, Steam, WeChat};
use serde_json::json;
use tokio::task::JoinSet;

use super::{Mock, SECRET, UNAVAILABLE, WRONG, verify};

fn steam(endpoint: Endpoint) -> Steam {
    Steam::new(480, SECRET, "my game").unwrap().endpoint(endpoint)
}

fn mini_game(mock: &Mock) -> WeChat {
    WeChat::mini_game("wx1", SECRET).unwrap().endpoint(mock.endpoint())
}

#[tokio::test]
async fn a_player_returns_to_the_account_after_an_outage() -> testing::Result {
    let mock = Mock::start();
    let service = mock.clone();
    let game = move || {
        let wechat = mini_game(&service);
        linkstead::provider("game").with(Kit::new().verifier("wechat", |_| Ok(wechat)))
    };
    let cluster = Cluster::builder(game).set("linkd.auth", "module").start().await?;
    let options = Options::credential(&cluster.addrs(), Credential::new("wechat").with_secret("code"))
        .without_reconnect();
    mock.respond(json!({ "openid": "o1" }));
    let first = cluster.player_with(options.clone()).await?;
    mock.fail(StatusCode::BAD_GATEWAY);
    let refused = cluster.player_with(options.clone()).await;
    assert!(refused.is_err_and(|error| error.is(AccountError::VerifierUnavailable)));
    mock.respond(json!({ "openid": "o1" }));
    assert_eq!(cluster.player_with(options).await?.account(), first.account());
    Ok(())
}

#[tokio::test]
async fn steam_ticket_names_the_player_not_the_owner() {
    let mock = Mock::start();
    let steam = steam(mock.endpoint());
    let player = |result, is_banned| json!({ "params": { "result": result, "steamid": "7", "ownersteamid": "8", "publisherbanned": is_banned } });
    for (response, outcome) in [
        (player("OK", false), "7"),
        (player("OK", true), WRONG),
        (player("Pending", false), UNAVAILABLE),
        (json!({ "error": { "errorcode": 101, "errordesc": "Invalid ticket" } }), WRONG),
    ] {
        mock.respond(json!({ "response": response }));
        assert_eq!(verify(&steam, "14aF", "").await, outcome, "{response}");
    }
    assert_eq!(mock.queries()[0], "key=s3cret&appid=480&ticket=14aF&identity=my%20game");
}

#[tokio::test]
async fn malformed_credentials_cause_no_request() {
    let mock = Mock::start();
    let steam = steam(mock.endpoint());
    for ticket in ["", "14&appid=1", &"a".repeat(5_121)] {
        assert_eq!(verify(&steam, ticket, "").await, WRONG);
    }
    for code in ["", &"a".repeat(513)] {
        assert_eq!(verify(&mini_game(&mock), code, "").await, WRONG);
    }
    assert!(mock.queries().is_empty());
}

#[tokio::test]
async fn wechat_separates_bad_codes_from_its_own_errors() {
    let mock = Mock::start();
    let wechat = mini_game(&mock);
    for (response, outcome) in [
        (json!({ "openid": "o1", "unionid": "u1", "session_key": SECRET }), "o1"),
        (json!({ "openid": "o1", "errcode": 0 }), "o1"),
        (json!({ "openid": "", "errcode": 40029 }), WRONG),
        (json!({ "openid": "o1", "errcode": 40226 }), WRONG),
        (json!({ "errcode": -1 }), UNAVAILABLE),
        (json!({ "errcode": 40125, "errmsg": SECRET }), UNAVAILABLE),
        (json!({ "openid": "", "session_key": SECRET }), UNAVAILABLE),
    ] {
        mock.respond(&response);
        assert_eq!(verify(&wechat, "a&b=é#\n", "").await, outcome, "{response}");
    }
    let query = "appid=wx1&secret=s3cret&js_code=a%26b%3D%C3%A9%23%0A&grant_type=authorization_code";
    assert_eq!(mock.queries()[0], query);
}

#[tokio::test]
async fn wechat_union_id_has_no_fallback() {
    let mock = Mock::start();
    let wechat = WeChat::app("wx2", SECRET).unwrap().union_id().endpoint(mock.endpoint());
    for (response, outcome) in [
        (json!({ "access_token": SECRET, "openid": "o2", "unionid": "u1" }), "u1"),
        (json!({ "access_token": SECRET, "openid": "o2" }), UNAVAILABLE),
        (json!({ "openid": "o3", "unionid": "u3", "is_snapshotuser": 1 }), WRONG),
    ] {
        mock.respond(&response);
        assert_eq!(verify(&wechat, "c", "").await, outcome, "{response}");
    }
    assert_eq!(mock.queries()[0], "appid=wx2&secret=s3cret&code=c&grant_type=authorization_code");
}

#[tokio::test]
async fn a_failing_service_is_unavailable() {
    let mock = Mock::start();
    let impatient = steam(mock.endpoint().timeout(Duration::from_millis(20)));
    assert_eq!(verify(&impatient, "14", "").await, UNAVAILABLE);
    let wechat = mini_game(&mock);
    for status in [StatusCode::OK, StatusCode::FOUND, StatusCode::FORBIDDEN, StatusCode::BAD_GATEWAY] {
        mock.fail(status);
        assert_eq!(verify(&wechat, "c", "").await, UNAVAILABLE, "{status}");
    }
    mock.respond(json!({ "openid": "o1", "padding": "x".repeat(1 << 20) }));
    assert_eq!(verify(&wechat, "c", "").await, UNAVAILABLE);
}

#[tokio::test]
async fn requests_beyond_the_limit_fail_at_once() {
    let mock = Mock::start();
    let wechat = Arc::new(mini_game(&mock));
    let log_in = async |wechat: Arc<WeChat>| verify(&*wechat, "c", "").await;
    let waiting: JoinSet<_> = (0..128).map(|_| log_in(wechat.clone())).collect();
    mock.requested(128).await;
    assert_eq!(log_in(wechat).await, UNAVAILABLE);
    mock.respond(json!({ "openid": "o1" }));
    assert_eq!(waiting.join_all().await, ["o1"; 128]);
}

#[test]
fn invalid_settings_are_named() {
    for (error, cause) in [
        (Endpoint::new("http://id.invalid/?key=s3cret").unwrap_err(), "use https"),
        (Endpoint::new("keys.json").unwrap_err(), "expected a URL"),
        (Endpoint::with_ca_file("https://127.0.0.1/", "missing.pem").unwrap_err(), "missing.pem"),
        (Steam::new(480, "\n", "game").unwrap_err(), "publisher key is empty"),
        (OpenId::google(&[""; 0]).unwrap_err(), "no audience"),
    ] {
        assert!(error.to_string().contains(cause) && !error.to_string().contains(SECRET), "{error}");
    }
}
