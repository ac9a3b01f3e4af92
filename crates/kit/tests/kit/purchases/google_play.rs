//! Google Play's API, its token service and Pub/Sub, as one mock.

use std::collections::BTreeMap;
use std::process::Command;
use std::sync::{Arc, LazyLock};

use axum::extract::{Path, State};
use axum::http::{HeaderMap, Method, StatusCode};
use axum::routing::{any, get, post};
use axum::{Json, Router};
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use jsonwebtoken::{Algorithm, DecodingKey, EncodingKey, Header, Validation};
use linkstead::crates::node::clock::unix_seconds;
use linkstead::crates::node::jwt;
use linkstead::testing::{Result, eventually};
use linkstead_kit::external::{Endpoint, OpenId};
use linkstead_kit::purchases::{GooglePlay, PurchaseError};
use parking_lot::Mutex;

use super::*;
use crate::economy::wallet;
use crate::world::{empty, refused};

const SENDER: &str = "push@example.com";

/// An RSA key in PEM, which ring cannot generate.
pub static KEY: LazyLock<String> = LazyLock::new(|| {
    let output = Command::new("openssl")
        .args(["genpkey", "-algorithm", "RSA", "-pkeyopt", "rsa_keygen_bits:2048"])
        .output()
        .expect("openssl is installed");
    String::from_utf8(output.stdout).unwrap()
});

#[derive(Default)]
struct Google {
    url: String,
    purchases: BTreeMap<String, Value>,
    /// Only the latest access token is valid.
    access_token: u32,
    /// The methods that get the status 503.
    failing: Vec<Method>,
    failures: u32,
    grants: u32,
}

#[derive(Clone)]
struct Mock(Arc<Mutex<Google>>);

impl Mock {
    fn start() -> Self {
        let listener = Tcp::listen(([127, 0, 0, 1], 0).into()).unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let mock = Self(Arc::new(Mutex::new(Google { url, ..Google::default() })));
        let keys =
            json!({ "keys": [{ "kty": "RSA", "alg": "RS256", "kid": "1", "e": "AQAB", "n": modulus() }] });
        let base = format!("/androidpublisher/v3/applications/{APP}/purchases");
        let router = Router::new()
            .route("/token", post(access_token))
            .route("/keys", get(Json(keys)))
            .route(&format!("{base}/products/{{product}}/tokens/{{token}}"), any(product))
            .route(
                &format!("{base}/products/gems/tokens/forbidden"),
                get((StatusCode::FORBIDDEN, "no permission")),
            )
            .route(
                &format!("{base}/products/gems/tokens/quota"),
                get((StatusCode::TOO_MANY_REQUESTS, [("retry-after", "600")])),
            )
            .route(&format!("{base}/productsv2/tokens/{{token}}"), get(product_v2));
        tokio::spawn(axum::serve(listener, router.with_state(mock.clone())).into_future());
        mock
    }

    fn store(&self) -> linkstead::Result<GooglePlay> {
        let url = self.0.lock().url.clone();
        let key = json!({ "client_email": "game@example.com", "private_key": *KEY, "token_uri": format!("{url}/token") });
        let tokens =
            OpenId::google(&["game"])?.endpoint(Endpoint::new(&format!("{url}/keys"))?.timeout(PATIENCE));
        let store = GooglePlay::new(APP, &key.to_string())?.endpoint(Endpoint::new(&url)?.timeout(PATIENCE));
        Ok(store.notifications(tokens, SENDER))
    }

    async fn cluster(&self) -> Result<Cluster> {
        let mock = self.clone();
        start(move || mock.store(), &[]).await
    }

    fn sell(&self, token: &str, changes: &Value) {
        let usual = json!({
            "orderId": format!("GPA.{token}"), "productId": "gems", "purchaseState": 0, "consumptionState": 0,
            "acknowledgementState": 0, "purchaseTimeMillis": "1700000000000",
        });
        self.0.lock().purchases.insert(token.to_owned(), changed(usual, changes));
    }
}

fn modulus() -> String {
    let key =
        ring::rsa::KeyPair::from_pkcs8(&rcgen::KeyPair::from_pem(&KEY).unwrap().serialize_der()).unwrap();
    BASE64_URL_SAFE_NO_PAD.encode(ring::rsa::PublicKeyComponents::<Vec<u8>>::from(key.public()).n)
}

async fn access_token(State(mock): State<Mock>, form: String) -> Json<Value> {
    let mut google = mock.0.lock();
    google.grants += 1;
    let mut validation = Validation::new(Algorithm::RS256);
    validation.set_audience(&[format!("{}/token", google.url)]);
    let key = DecodingKey::from_rsa_components(&modulus(), "AQAB").unwrap();
    let assertion = form.split_once("jwt-bearer&assertion=").unwrap().1;
    let claims: Value = jwt::decode(assertion, &key, &validation).unwrap();
    assert_eq!(claims["scope"], "https://www.googleapis.com/auth/androidpublisher");
    Json(json!({ "access_token": google.access_token.to_string(), "expires_in": 3_599 }))
}

async fn product(
    State(mock): State<Mock>,
    Path((product, resource)): Path<(String, String)>,
    method: Method,
    headers: HeaderMap,
) -> Result<Json<Value>, StatusCode> {
    let mut google = mock.0.lock();
    if google.failing.contains(&method) {
        google.failures += 1;
        return Err(StatusCode::SERVICE_UNAVAILABLE);
    }
    if headers["authorization"] != format!("Bearer {}", google.access_token) {
        return Err(StatusCode::UNAUTHORIZED);
    }
    let (token, verb) = resource.split_once(':').unwrap_or((&resource, ""));
    let purchase = google
        .purchases
        .get_mut(token)
        .filter(|it| it["productId"] == product)
        .ok_or(StatusCode::BAD_REQUEST)?;
    if method == Method::POST {
        assert_eq!(headers["content-length"], "0");
        let field = if verb == "consume" { "consumptionState" } else { "acknowledgementState" };
        if purchase[field] == 1 || purchase["purchaseState"] != 0 {
            return Err(StatusCode::BAD_REQUEST);
        }
        purchase[field] = json!(1);
    }
    Ok(Json(purchase.clone()))
}

async fn product_v2(State(mock): State<Mock>, Path(token): Path<String>) -> Json<Value> {
    Json(json!({ "productLineItem": [{ "productOfferDetails": mock.0.lock().purchases[&token] }] }))
}

fn push_token(changes: &Value) -> String {
    let usual = json!({
        "iss": "https://accounts.google.com", "aud": "game", "exp": unix_seconds() + 600, "email": SENDER,
        "email_verified": true,
    });
    let key = EncodingKey::from_rsa_pem(KEY.as_bytes()).unwrap();
    jwt::encode(&Header::new(Algorithm::RS256), &changed(usual, changes), &key).unwrap()
}

fn voided(package: &str, token: &str, refund_type: u32) -> Value {
    let voided = json!({ "purchaseToken": token, "orderId": format!("GPA.{token}"), "productType": 2, "refundType": refund_type });
    let data = json!({ "version": "1.0", "packageName": package, "voidedPurchaseNotification": voided });
    json!({ "message": { "data": BASE64_STANDARD.encode(data.to_string()) } })
}

/// Sends `ONE_TIME_PRODUCT_PURCHASED`, and returns the HTTP status.
async fn purchased(cluster: &Cluster, token: &str) -> u16 {
    let bought = json!({ "version": "1.0", "notificationType": 1, "purchaseToken": token, "sku": "gems" });
    let data = json!({ "version": "1.0", "packageName": APP, "oneTimeProductNotification": bought });
    let body = json!({ "message": { "data": BASE64_STANDARD.encode(data.to_string()) } });
    notify(cluster, &push_token(&json!({})), &body).await
}

#[tokio::test]
async fn completed_payment_is_granted_without_a_client() -> Result {
    let google = Mock::start();
    let cluster = google.cluster().await?;
    let player = cluster.player("player").await?;
    let token = player.request(PurchaseRequests::ACCOUNT_TOKEN, empty()).await?.token;
    google.sell("a", &json!({ "obfuscatedExternalAccountId": token, "purchaseState": 2 }));
    assert_eq!(purchased(&cluster, "a").await, 503);

    google.sell("a", &json!({ "obfuscatedExternalAccountId": token }));
    assert_eq!([purchased(&cluster, "a").await, purchased(&cluster, "a").await], [200, 200]);
    eventually("it is consumed", async || Ok(google.0.lock().purchases["a"]["consumptionState"] == 1))
        .await?;
    assert_eq!(wallet(&player).await?, "100 gems");

    for is_repeated in [false, true] {
        assert_eq!(redeem(&player, "gems", "a").await?.is_repeated, is_repeated);
    }
    assert_eq!(wallet(&player).await?, "100 gems");
    Ok(())
}

#[tokio::test]
async fn refusal_keeps_the_token_and_retry_after_pauses() -> Result {
    let google = Mock::start();
    google.sell("a", &json!({}));
    let store = google.store()?;
    for (proof, cause) in [("forbidden", "no permission"), ("quota", "429"), ("a", "asked for a pause")] {
        let receipt = linkstead_kit::messages::Receipt::default().with_product("gems").with_proof(proof);
        let error = linkstead_kit::purchases::Store::verify(&store, &receipt).await.err().unwrap();
        assert!(error.is(PurchaseError::StoreUnavailable) && error.to_string().contains(cause), "{error}");
    }
    assert_eq!(google.0.lock().grants, 1);
    Ok(())
}

#[tokio::test]
async fn payment_of_an_unknown_buyer_waits_for_a_client() -> Result {
    let before = notifications("not_granted");
    let google = Mock::start();
    let cluster = google.cluster().await?;
    google.sell("a", &json!({}));
    assert_eq!([purchased(&cluster, "a").await, purchased(&cluster, "unknown").await], [200, 200]);
    assert!(notifications("not_granted") >= before + 2);
    assert_eq!(google.0.lock().purchases["a"]["consumptionState"], 0);
    assert!(!redeem(&cluster.player("player").await?, "gems", "a").await?.is_repeated);
    Ok(())
}

#[tokio::test]
async fn banned_buyers_payment_and_refund_are_recorded() -> Result {
    let google = Mock::start();
    let cluster = google.cluster().await?;
    let token =
        cluster.player("player").await?.request(PurchaseRequests::ACCOUNT_TOKEN, empty()).await?.token;
    cluster.call_function("player.ban", json!({ "account": "player", "reason": "cheats" }))?.await?;
    google.sell("a", &json!({ "obfuscatedExternalAccountId": token }));
    assert_eq!(purchased(&cluster, "a").await, 200);
    assert_eq!(notify(&cluster, &push_token(&json!({})), &voided(APP, "a", 1)).await, 200);
    let list = cluster.call_function("economy.purchase.list", json!({ "account": "player" }))?.await?;
    assert_eq!(list["purchases"][0]["goods"][0]["taken_back"], 100);
    Ok(())
}

#[tokio::test]
async fn store_without_notifications_does_not_start() {
    let key = json!({ "client_email": "game@example.com", "private_key": *KEY, "token_uri": "http://127.0.0.1/token" });
    let refusal = start(move || GooglePlay::new(APP, &key.to_string()), &[]).await.err();

    let refusal = refusal.map(|error| error.to_string()).unwrap_or_default();
    assert!(refusal.contains("Google Play reports refunds only"), "{refusal}");
}

#[tokio::test]
async fn only_a_paid_purchase_is_granted() -> Result {
    assert!(GooglePlay::new(APP, "key.json").is_err());
    let google = Mock::start();
    let cluster = google.cluster().await?;
    let player = cluster.player("player").await?;
    for (changes, error) in [
        (json!({ "purchaseState": 2 }), PurchaseError::PaymentPending),
        (json!({ "purchaseState": 1 }), PurchaseError::Refunded),
        (json!({ "purchaseState": null }), PurchaseError::StoreUnavailable),
        (json!({ "purchaseType": 0 }), PurchaseError::SandboxRefused),
        (json!({ "productId": "sword" }), PurchaseError::InvalidReceipt),
        (json!({ "obfuscatedExternalAccountId": "other" }), PurchaseError::OtherAccount),
    ] {
        google.sell("a", &changes);
        refused(redeem(&player, "gems", "a").await, error);
    }
    for token in ["a", "b", "a"] {
        google.sell(token, &json!({ "purchaseType": 1, "orderId": null }));
        redeem(&player, "gems", token).await?;
    }
    for token in ["", "unknown", "a?", "%61", "a:"] {
        refused(redeem(&player, "gems", token).await, PurchaseError::InvalidReceipt);
    }
    assert_eq!(wallet(&player).await?, "200 gems");
    Ok(())
}

#[tokio::test]
async fn acknowledgement_survives_an_outage_and_crashes() -> Result {
    let google = Mock::start();
    let mut cluster = google.cluster().await?;
    let player = cluster.player("player").await?;
    google.sell("a", &json!({}));
    google.sell("b", &json!({ "productId": "sword" }));
    google.0.lock().failing = vec![Method::GET];
    refused(redeem(&player, "gems", "a").await, PurchaseError::StoreUnavailable);
    google.0.lock().failing = vec![Method::POST];
    redeem(&player, "gems", "a").await?;
    redeem(&player, "sword", "b").await?;
    eventually("the outbox retries", async || Ok(google.0.lock().failures > 3)).await?;
    for provider in 0..2 {
        cluster.kill_provider(provider).await?;
        cluster.restart_provider(provider).await?;
    }
    google.0.lock().failing.clear();
    for (token, field) in [("a", "consumptionState"), ("b", "acknowledgementState")] {
        eventually(field, async || Ok(google.0.lock().purchases[token][field] == 1)).await?;
    }
    let player = cluster.player("player").await?;
    assert!(redeem(&player, "gems", "a").await?.is_repeated);
    assert_eq!(wallet(&player).await?, "100 gems, 1 sword");
    Ok(())
}

#[tokio::test]
async fn acknowledgement_is_retried_only_while_it_can_succeed() -> Result {
    let google = Mock::start();
    let store = google.store()?;
    let receipt = Receipt::default().with_product("gems").with_proof("a");
    for (changes, is_final) in [
        (json!({ "consumptionState": 1 }), true),
        (json!({ "purchaseState": 1 }), true),
        (json!({ "purchaseState": 2 }), false),
        (json!({}), true),
    ] {
        google.sell("a", &changes);
        assert_eq!(store.acknowledge(&receipt, true).await.is_ok(), is_final, "{changes}");
    }
    google.0.lock().access_token += 1;
    assert!(store.acknowledge(&receipt, true).await.is_err(), "the cached access token is refused");
    Ok(store.acknowledge(&receipt, true).await?)
}

#[tokio::test]
async fn authenticated_refunds_apply_once_in_any_order() -> Result {
    let google = Mock::start();
    let cluster = google.cluster().await?;
    let player = cluster.player("player").await?;
    google.sell("a", &json!({ "quantity": 3, "refundableQuantity": 3 }));
    redeem(&player, "gems", "a").await?;
    let wrong = [json!({ "email": "other@example.com" }), json!({ "aud": "other" }), json!({ "exp": 1 })];
    for token in wrong.iter().map(push_token).chain([String::new()]) {
        assert_eq!(notify(&cluster, &token, &voided(APP, "a", 1)).await, 401);
    }
    let token = push_token(&json!({}));
    assert_eq!(notify(&cluster, &token, &voided("com.example.other", "a", 1)).await, 200);
    assert_eq!(notify(&cluster, &token, &voided(APP, "a", 2)).await, 503);
    google.sell("a", &json!({ "quantity": 3, "refundableQuantity": 2 }));
    for (refund_type, expected) in [(2, "200 gems"), (2, "200 gems"), (1, ""), (2, ""), (1, "")] {
        assert_eq!(notify(&cluster, &token, &voided(APP, "a", refund_type)).await, 200);
        assert_eq!(wallet(&player).await?, expected);
    }
    assert_eq!(refund_log(&cluster, &player).await?, "0;0;");

    google.sell("early", &json!({}));
    assert_eq!(notify(&cluster, &token, &voided(APP, "early", 1)).await, 200);
    refused(redeem(&player, "gems", "early").await, PurchaseError::Refunded);
    assert_balanced(&cluster).await
}
