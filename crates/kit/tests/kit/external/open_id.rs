//! ID tokens, and the rotation of their keys.

use std::time::Duration;

use axum::http::StatusCode;
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use jsonwebtoken::{EncodingKey, Header};
use linkstead::authentication::Credential;
use linkstead::crates::node::clock::unix_seconds;
use linkstead::crates::node::jwt;
use linkstead_kit::accounts::{AccountError, Verifier};
use linkstead_kit::external::{AppleRevocation, Nonce, OpenId};
use ring::signature::{Ed25519KeyPair, KeyPair};
use serde_json::{Value, json};

use super::{Mock, NO_NONCE, UNAVAILABLE, WRONG, verify};

const NONCE: &str = "abc";
const NONCE_SHA256: &str = "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad";

fn key(kid: u8) -> Ed25519KeyPair {
    Ed25519KeyPair::from_seed_unchecked(&[kid; 32]).unwrap()
}

fn key_set(kids: &[u8]) -> Value {
    let member = |kid: &u8| {
        let point = URL_SAFE_NO_PAD.encode(key(*kid).public_key());
        json!({ "kty": "OKP", "crv": "Ed25519", "kid": kid.to_string(), "x": point })
    };
    json!({ "keys": kids.iter().map(member).collect::<Vec<_>>() })
}

/// Returns Google's claims with some replaced. Null removes one.
fn claims(changes: &Value) -> Value {
    let mut claims = json!({
        "iss": "https://accounts.google.com", "aud": "web", "sub": "ann", "nonce": NONCE_SHA256,
        "iat": unix_seconds(), "exp": unix_seconds() + 600,
    });
    let fields = claims.as_object_mut().unwrap();
    fields.extend(changes.as_object().unwrap().clone());
    fields.retain(|_, value| !value.is_null());
    claims
}

fn sign(signer: u8, header: &Value, changes: &Value) -> String {
    let message = [header, &claims(changes)].map(|part| URL_SAFE_NO_PAD.encode(part.to_string())).join(".");
    format!("{message}.{}", URL_SAFE_NO_PAD.encode(key(signer).sign(message.as_bytes())))
}

fn token(kid: u8, changes: &Value) -> String {
    sign(kid, &json!({ "alg": "EdDSA", "kid": kid.to_string() }), changes)
}

fn google(mock: &Mock) -> OpenId {
    mock.respond(key_set(&[1]));
    OpenId::google(&["web", "ios"]).unwrap().endpoint(mock.endpoint())
}

async fn verify_key(verifier: &OpenId, kid: u8) -> String {
    verify(verifier, &token(kid, &json!({})), NONCE).await
}

/// The clock runs again afterwards, since a paused one would skip to the timeout of each request.
async fn advance(seconds: u64) {
    tokio::time::pause();
    tokio::time::advance(Duration::from_secs(seconds)).await;
    tokio::time::resume();
}

#[tokio::test]
async fn every_claim_is_checked() {
    let google = google(&Mock::start());
    let now = unix_seconds();
    for (changes, outcome) in [
        (json!({ "iss": "accounts.google.com", "aud": "ios" }), "ann"),
        (json!({ "aud": ["web", "other"], "azp": "web" }), "ann"),
        (json!({ "exp": now - 5, "iat": now + 5 }), "ann"),
        (json!({ "iss": "https://appleid.apple.com" }), WRONG),
        (json!({ "iss": null }), WRONG),
        (json!({ "aud": "other", "azp": "web" }), WRONG),
        (json!({ "aud": ["web", "other"], "azp": "other" }), WRONG),
        (json!({ "aud": [] }), WRONG),
        (json!({ "aud": null }), WRONG),
        (json!({ "exp": now - 120 }), WRONG),
        (json!({ "exp": null }), WRONG),
        (json!({ "iat": now + 600 }), WRONG),
        (json!({ "nbf": "soon" }), WRONG),
        (json!({ "nonce": NONCE }), WRONG),
        (json!({ "nonce": null }), NO_NONCE),
        (json!({ "sub": "" }), WRONG),
        (json!({ "sub": "a".repeat(256) }), WRONG),
        (json!({ "padding": "a".repeat(8_192) }), WRONG),
    ] {
        assert_eq!(verify(&google, &token(1, &changes), NONCE).await, outcome, "{changes}");
    }
}

#[tokio::test]
async fn only_the_issuers_signature_counts() {
    let google = google(&Mock::start());
    let same = json!({});
    let public_key = EncodingKey::from_secret(key(1).public_key().as_ref()).unwrap();
    for forged in [
        sign(2, &json!({ "alg": "EdDSA", "kid": "1" }), &same),
        sign(1, &json!({ "alg": "none", "kid": "1" }), &same),
        jwt::encode(&Header::default(), &claims(&same), &public_key).unwrap(),
        String::new(),
    ] {
        assert_eq!(verify(&google, &forged, NONCE).await, WRONG, "{forged}");
    }
    assert_eq!(verify(&google, &sign(1, &json!({ "alg": "EdDSA" }), &same), NONCE).await, "ann");
}

#[tokio::test]
async fn nonce_is_required_where_it_is_supported() {
    let mock = Mock::start();
    let plain = google(&mock).nonce(Nonce::Plain);
    assert_eq!(verify(&plain, &token(1, &json!({ "nonce": NONCE })), NONCE).await, "ann");
    assert_eq!(verify_key(&plain, 1).await, WRONG);
    let apple = OpenId::apple(&["web"]).unwrap().endpoint(mock.endpoint());
    for (nonce, is_supported, code, outcome) in [
        (Some(NONCE_SHA256), true, NONCE, "ann"),
        (Some(NONCE_SHA256), true, NONCE_SHA256, WRONG),
        (Some(NONCE_SHA256), true, "", NO_NONCE),
        (None, true, "", NO_NONCE),
        (None, false, NONCE, "ann"),
    ] {
        let changes =
            json!({ "iss": "https://appleid.apple.com", "nonce": nonce, "nonce_supported": is_supported });
        assert_eq!(verify(&apple, &token(1, &changes), code).await, outcome, "{changes} {code}");
    }
}

/// Google's older SDKs set no nonce on Android, and one that the app cannot read on iOS.
#[tokio::test]
async fn sdk_without_nonces_needs_them_unchecked() {
    let mock = Mock::start();
    for changes in [json!({ "nonce": null }), json!({ "nonce": "drawn by the SDK" })] {
        assert_eq!(verify(&google(&mock), &token(1, &changes), "").await, NO_NONCE);
        assert_eq!(verify(&google(&mock).nonce(Nonce::Unchecked), &token(1, &changes), "").await, "ann");
    }
}

#[tokio::test]
async fn apple_revokes_the_token_of_a_fresh_code() {
    let keys = Mock::start();
    keys.respond(key_set(&[1]));
    let api = Mock::start();
    api.respond(json!({ "refresh_token": "r/1" }));
    let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
    let revocation = AppleRevocation::new("TEAM", "KEY", &key.serialize_pem()).unwrap();
    let revocation = revocation.redirect_uri("web", "https://game.example").endpoint(api.endpoint());
    let apple = OpenId::apple(&["ios", "web"]).unwrap().endpoint(keys.endpoint()).revocation(revocation);
    let id_token = token(1, &json!({ "iss": "https://appleid.apple.com" }));
    let credential = Credential::new("apple").with_secret(id_token).with_code(NONCE).with_name("c&1");

    apple.revoke_authorization(&credential).await.unwrap();
    let mut validation = jsonwebtoken::Validation::new(jsonwebtoken::Algorithm::ES256);
    validation.set_audience(&["https://appleid.apple.com"]);
    let public_key = jsonwebtoken::DecodingKey::from_ec_der(key.public_key_raw());
    let mut forms = Vec::new();
    for query in api.queries() {
        let secret = query.split('&').find_map(|pair| pair.strip_prefix("client_secret=")).unwrap();
        let signed = jwt::decode(secret, &public_key, &validation).unwrap();
        assert_eq!(
            json!([jsonwebtoken::decode_header(secret).unwrap().kid, signed["iss"], signed["sub"]]),
            json!(["KEY", "TEAM", "web"])
        );
        forms.push(query.replace(&format!("&client_secret={secret}"), ""));
    }
    let exchange = "/api/token client_id=web&grant_type=authorization_code&code=c%261&redirect_uri=https%3A%2F%2Fgame.example";
    assert_eq!(forms, [exchange, "/api/revoke client_id=web&token=r%2F1&token_type_hint=refresh_token"]);

    for (status, code) in [
        (StatusCode::BAD_REQUEST, AccountError::WrongCredential),
        (StatusCode::BAD_GATEWAY, AccountError::VerifierUnavailable),
    ] {
        api.fail(status);
        assert!(apple.revoke_authorization(&credential).await.unwrap_err().is(code));
    }
    assert!(AppleRevocation::new("TEAM", "KEY", "no key").unwrap_err().to_string().contains(".p8"));
}

/// The file has a key set, and a token for the project `cards` that OpenSSL has signed with RS256.
#[tokio::test]
async fn firebase_accepts_only_its_own_project() {
    let fixture: Value = serde_json::from_str(include_str!("rsa.json")).unwrap();
    let mock = Mock::start();
    mock.respond(&fixture);
    for (project, outcome) in [("cards", "ann"), ("dice", WRONG)] {
        let firebase = OpenId::firebase(project).unwrap().endpoint(mock.endpoint());
        assert_eq!(verify(&firebase, fixture["token"].as_str().unwrap(), "").await, outcome);
    }
}

#[tokio::test]
async fn keys_rotate_with_few_requests() {
    let mock = Mock::start();
    let google = google(&mock);
    assert_eq!(tokio::join!(verify_key(&google, 1), verify_key(&google, 2)), ("ann".into(), WRONG.into()));
    assert_eq!(verify_key(&google, 3).await, WRONG);
    mock.respond(key_set(&[1, 2]));
    advance(6).await;
    assert_eq!(verify_key(&google, 1).await, "ann");
    assert_eq!(mock.queries().len(), 1);
    assert_eq!(verify_key(&google, 2).await, "ann");
    mock.respond(key_set(&[2]));
    advance(601).await;
    assert_eq!(verify_key(&google, 1).await, WRONG);
    assert_eq!(mock.queries().len(), 3);
}

#[tokio::test]
async fn known_keys_outlast_an_outage_for_a_day() {
    let mock = Mock::start();
    let google = google(&mock);
    assert_eq!(verify_key(&google, 1).await, "ann");
    mock.fail(StatusCode::SERVICE_UNAVAILABLE);
    advance(3_600).await;
    assert_eq!(verify_key(&google, 1).await, "ann");
    assert_eq!(verify_key(&google, 2).await, UNAVAILABLE);
    advance(24 * 3_600).await;
    assert_eq!(verify_key(&google, 1).await, UNAVAILABLE);
    mock.respond(key_set(&[1]));
    advance(6).await;
    assert_eq!(verify_key(&google, 1).await, "ann");
}
