//! The sender for FCM, against a mock on loopback with the responses of Google's reference.

use std::sync::Arc;
use std::time::Duration;

use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use axum::routing::post;
use axum::{Json, Router};
use base64::prelude::{BASE64_URL_SAFE_NO_PAD, Engine};
use linkstead::crates::net::Tcp;
use linkstead::testing::{PATIENCE, Result, eventually};
use linkstead_kit::external::Endpoint;
use linkstead_kit::push::{Delivery, Fcm, Notification, SendError, Sender};
use parking_lot::Mutex;
use prost::Message;
use serde_json::{Value, json};

use super::{World, id};
use crate::purchases::google_play::KEY;

#[derive(Default)]
struct Log {
    grants: u32,
    messages: Vec<Value>,
    results: Vec<Result<(), SendError>>,
}

type Shared = Arc<Mutex<Log>>;

struct Logged(Fcm, Shared);

impl Sender for Logged {
    async fn send(&self, delivery: &Delivery) -> Result<(), SendError> {
        let result = self.0.send(delivery).await;
        self.1.lock().results.push(result.clone());
        result
    }
}

async fn grant(State(log): State<Shared>, form: String) -> Json<Value> {
    let claims = BASE64_URL_SAFE_NO_PAD.decode(form.split('.').nth(1).unwrap()).unwrap();
    let claims: Value = serde_json::from_slice(&claims).unwrap();
    assert_eq!(claims["scope"], "https://www.googleapis.com/auth/firebase.messaging");

    let mut log = log.lock();
    log.grants += 1;
    Json(json!({ "access_token": log.grants.to_string(), "expires_in": 3_599 }))
}

/// The device's token selects the response.
async fn receive(State(log): State<Shared>, headers: HeaderMap, Json(body): Json<Value>) -> Response {
    let mut log = log.lock();
    assert_eq!(headers["authorization"], format!("Bearer {}", log.grants));
    log.messages.push(body["message"].clone());

    let code =
        |code| json!({ "@type": "type.googleapis.com/google.firebase.fcm.v1.FcmError", "errorCode": code });
    let field = |field| json!({ "fieldViolations": [{ "field": field }] });
    let (status, message, detail) = match body["message"]["token"].as_str().unwrap() {
        "good" => return Json(json!({ "name": "projects/game/messages/1" })).into_response(),
        "wrong-url" => return (StatusCode::NOT_FOUND, "<html>").into_response(),
        "uninstalled" => (404, "", code("UNREGISTERED")),
        "garbled" => {
            (400, "The registration token is not a valid FCM registration token", code("INVALID_ARGUMENT"))
        }
        "cut" => (400, "", field("message.token")),
        "bad-message" => (400, "", field("message.data[0].value")),
        "foreign" => (403, "", code("SENDER_ID_MISMATCH")),
        "no-apns" => (401, "", code("THIRD_PARTY_AUTH_ERROR")),
        "forbidden" => (403, "The API is disabled, so forbidden gets nothing", json!({})),
        "quota" => (429, "", code("QUOTA_EXCEEDED")),
        _ => (401, "", json!({})),
    };
    let error = json!({ "error": { "code": status, "message": message, "details": [detail] } });
    (StatusCode::from_u16(status).unwrap(), [("retry-after", "120")], Json(error)).into_response()
}

/// Sends one notification to these tokens.
async fn notify(tokens: &[&str]) -> Result<(World, Log)> {
    notify_with(tokens, Notification::new("\"Bob\" <b>").body("has moved").data("7")).await
}

async fn notify_with(tokens: &[&str], notification: Notification) -> Result<(World, Log)> {
    let log = Shared::default();
    let listener = Tcp::listen(([127, 0, 0, 1], 0).into())?;
    let url = format!("http://{}", listener.local_addr()?);
    let router =
        Router::new().route("/token", post(grant)).route("/v1/projects/game/messages:send", post(receive));
    tokio::spawn(axum::serve(listener, router.with_state(log.clone())).into_future());

    let key = json!({ "client_email": "game@example.com", "private_key": *KEY, "token_uri": format!("{url}/token") });
    let shared = log.clone();
    let sender = move || {
        let fcm = Fcm::new("game", &key.to_string())?.endpoint(Endpoint::new(&url)?.timeout(PATIENCE));
        Ok(Logged(fcm, shared.clone()))
    };
    let world = World::start(sender, 1, &[("game.kit.push.devices_max", "16")]).await?;
    world.offline("ann", tokens).await?;

    world.transact(|game, tx| game.push.send(tx, &id("ann"), "turn", &notification)).await?;
    eventually("all devices were tried", async || Ok(log.lock().results.len() >= tokens.len())).await?;
    let log = std::mem::take(&mut *log.lock());
    Ok((world, log))
}

#[tokio::test]
async fn message_has_its_text_key_and_life() -> Result {
    let (_world, log) = notify(&["good"]).await?;
    let message = &log.messages[0];
    assert_eq!(log.results, [Ok(())]);
    assert_eq!(message["notification"], json!({ "title": "\"Bob\" <b>", "body": "has moved" }));
    assert_eq!(message["data"], json!({ "key": "turn", "data": "7" }));
    assert_eq!(message["android"]["notification"]["tag"], "turn");

    let seconds: u32 = message["android"]["ttl"].as_str().unwrap().strip_suffix('s').unwrap().parse()?;
    assert!((86_000..=86_400).contains(&seconds), "{seconds}");
    Ok(())
}

#[tokio::test]
async fn message_has_its_sound_link_channel_and_badge() -> Result {
    let link = "https://game.example/duels/7";
    let notification = Notification::new("Your turn").sound("default").link(link).channel("turns").badge(3);
    let (_world, log) = notify_with(&["good"], notification).await?;
    let message = &log.messages[0];
    let android =
        json!({ "tag": "turn", "sound": "default", "channel_id": "turns", "notification_count": 3 });
    assert_eq!(message["android"]["notification"], android);
    assert_eq!(message["apns"]["payload"], json!({ "aps": { "sound": "default", "badge": 3 } }));
    assert_eq!([&message["webpush"]["fcm_options"]["link"], &message["data"]["link"]], [link, link]);
    Ok(())
}

#[tokio::test]
async fn link_of_an_app_is_only_in_the_data() -> Result {
    let (_world, log) = notify_with(&["good"], Notification::new("Hi").link("game://duels/7")).await?;
    let message = &log.messages[0];
    assert_eq!(message["data"]["link"], "game://duels/7");
    assert!(message["webpush"]["fcm_options"].is_null() && message["apns"]["payload"].is_null());
    Ok(())
}

/// The bytes are a title, a body and data under the tags 1 to 3.
#[test]
fn stored_notification_keeps_its_encoding() {
    let stored = b"\x0a\x01t\x12\x01b\x1a\x01d";
    let notification = Notification::new("t").body("b").data("d");
    assert_eq!(Notification::decode(&stored[..]).unwrap(), notification);
    assert_eq!(notification.encode_to_vec(), stored);
    assert!(notification.sound("s").link("l").channel("c").badge(0).encode_to_vec().starts_with(stored));
}

#[tokio::test]
async fn only_dead_tokens_are_removed() -> Result {
    let tokens = ["uninstalled", "garbled", "cut", "bad-message", "foreign", "no-apns", "wrong-url"];
    let (world, log) = notify(&tokens).await?;
    assert!(log.results[3..6].iter().all(|it| matches!(it, Err(SendError::Refused(_)))), "{:?}", log.results);
    assert_eq!(log.grants, 1);
    eventually("the dead tokens are removed", async || Ok(world.devices("ann").await? == tokens[3..])).await
}

#[tokio::test]
async fn quota_pauses_the_whole_sender() -> Result {
    let (_world, log) = notify(&["quota", "good"]).await?;
    assert_eq!(log.messages.len(), 1);
    for result in log.results {
        let Err(SendError::Unavailable { retry_after, .. }) = result else { panic!("{result:?}") };
        assert!(retry_after > Duration::from_secs(60), "{retry_after:?}");
    }
    Ok(())
}

#[tokio::test]
async fn only_status_401_renews_the_access_token() -> Result {
    let (_world, log) = notify(&["forbidden", "wrong-url", "unauthenticated", "good"]).await?;
    assert_eq!(log.grants, 2);
    assert_eq!(log.results[3], Ok(()));

    let Err(SendError::Unavailable { why, .. }) = &log.results[0] else { panic!("{:?}", log.results) };
    assert!(why.contains("403 Forbidden (The API is disabled, so *** gets nothing)"), "{why}");
    Ok(())
}

#[test]
fn malformed_project_or_key_is_named() {
    for (project, cause) in [("a/b", "ID of a Firebase project"), ("game", "service account's JSON")] {
        let error = Fcm::new(project, "{}").err().unwrap().to_string();
        assert!(error.contains(cause), "{error}");
    }
}
