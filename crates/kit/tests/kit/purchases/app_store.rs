//! Signed transactions, and the rules that are the same for all stores.

use base64::prelude::{BASE64_STANDARD, Engine};
use jsonwebtoken::{Algorithm, EncodingKey, Header};
use linkstead::crates::node::jwt;
use linkstead::testing::{Result, eventually, simulated};
use linkstead_kit::economy::{LedgerError, Price, TradeRequests, WalletRequests};
use linkstead_kit::privacy::PrivacyRequests;
use linkstead_kit::purchases::{AppStore, PurchaseError};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, CustomExtension, IsCa, KeyPair};
use tokio::task::JoinSet;

use super::*;
use crate::economy::{buy_sword, put, wallet};
use crate::world::{empty, id, refused};

/// November 2023. The certificates have expired since.
const SIGNED_MS: u64 = 1_700_000_000_000;

/// A chain with the curves and the extensions of Apple's.
struct Signer {
    root: rcgen::Certificate,
    chain: Vec<String>,
    key: EncodingKey,
}

impl Signer {
    fn new() -> Self {
        Self::with(|_| ())
    }

    /// `change` gets the signer's, the intermediate and the root certificate.
    fn with(change: fn(&mut [CertificateParams; 3])) -> Self {
        let mut all = [11, 2, 0].map(|marker| {
            let mut params = CertificateParams::default();
            let oid = [1, 2, 840, 113_635, 100, 6, marker, 1];
            params.custom_extensions.push(CustomExtension::from_oid_content(&oid, vec![5, 0]));
            params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
            params.not_after = rcgen::date_time_ymd(2024, 1, 1);
            params
        });
        all[0].is_ca = IsCa::ExplicitNoCa;
        change(&mut all);
        let [leaf, intermediate, root] = all;
        let p384 = || KeyPair::generate_for(&rcgen::PKCS_ECDSA_P384_SHA384).unwrap();
        let root = CertifiedIssuer::self_signed(root, p384()).unwrap();
        let intermediate = CertifiedIssuer::signed_by(intermediate, p384(), &root).unwrap();
        let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap();
        let leaf = leaf.signed_by(&key, &intermediate).unwrap();
        let chain =
            [leaf.der(), intermediate.der(), root.der()].map(|der| BASE64_STANDARD.encode(der)).into();
        Self { root: root.as_ref().clone(), chain, key: EncodingKey::from_ec_der(&key.serialize_der()) }
    }

    async fn start(&self, settings: &[(&str, &str)]) -> Result<Cluster> {
        let root = self.root.der().clone();
        start(move || AppStore::new(APP, &root), settings).await
    }

    fn sign(&self, payload: &Value) -> String {
        let header = Header { x5c: Some(self.chain.clone()), ..Header::new(Algorithm::ES256) };
        jwt::encode(&header, payload, &self.key).unwrap()
    }

    fn transaction(&self, id: usize, changes: &Value) -> String {
        let usual = json!({
            "transactionId": id.to_string(), "originalTransactionId": "1", "bundleId": APP, "productId": "gems",
            "environment": "Production", "type": "Consumable", "purchaseDate": SIGNED_MS, "signedDate": SIGNED_MS,
        });
        self.sign(&changed(usual, changes))
    }

    fn gems(&self, id: usize) -> String {
        self.transaction(id, &json!({}))
    }

    fn sword(&self, id: usize) -> String {
        self.transaction(id, &json!({ "productId": "sword", "type": "Non-Consumable" }))
    }

    fn notification(&self, kind: &str, later_ms: u64, transaction: &str) -> Value {
        let data = json!({ "bundleId": APP, "signedTransactionInfo": transaction, "consumptionRequestReason": "OTHER" });
        let payload = json!({ "notificationUUID": "u", "notificationType": kind, "signedDate": SIGNED_MS + later_ms, "data": data });
        json!({ "signedPayload": self.sign(&payload) })
    }

    async fn send(&self, cluster: &Cluster, kind: &str, later_ms: u64, transaction: &str) {
        assert_eq!(notify(cluster, "", &self.notification(kind, later_ms, transaction)).await, 200);
    }

    async fn refuses(&self, proof: &str, why: &str) {
        let store = AppStore::new(APP, self.root.pem().as_bytes()).unwrap();
        let error = store.verify(&Receipt::default().with_proof(proof)).await.expect_err(why);
        assert!(error.to_string().contains(why), "expected {why}, got {error}");
    }
}

#[tokio::test]
async fn chain_signature_and_app_are_checked() {
    for (signer, why) in [
        (Signer::with(|all| all[0].custom_extensions.clear()), "not the App Store's"),
        (Signer::with(|all| all[1].custom_extensions.clear()), "not the App Store's"),
        (Signer::with(|all| all[1].is_ca = IsCa::ExplicitNoCa), "configured root"),
        (Signer::with(|all| all[0].not_after = rcgen::date_time_ymd(2023, 1, 1)), "not valid at"),
    ] {
        signer.refuses(&signer.gems(1), why).await;
    }
    let apple = Signer::new();
    let mut other = Signer::new();
    for (at, why) in [(2, "configured root"), (1, "configured root"), (0, "signature is wrong")] {
        other.chain[at].clone_from(&apple.chain[at]);
        apple.refuses(&other.gems(1), why).await;
    }
    for (changes, why) in [
        (json!({ "bundleId": "com.example.other" }), "another app"),
        (json!({ "environment": "Xcode" }), "Xcode"),
        (json!({ "type": "Auto-Renewable Subscription" }), "subscriptions"),
    ] {
        apple.refuses(&apple.transaction(1, &changes), why).await;
    }
    for proof in ["", "..", "é.é.é", "e30.e30."] {
        apple.refuses(proof, "malformed").await;
    }
    assert!(AppStore::new(APP, b"AppleRootCA-G3.cer").is_err());
}

#[tokio::test]
async fn payment_has_the_signed_price() -> Result {
    let apple = Signer::new();
    let proof = apple.transaction(1, &json!({ "price": 3_980, "currency": "EUR", "quantity": 2 }));
    let payment = AppStore::new(APP, apple.root.der())?.verify(&Receipt::default().with_proof(proof)).await?;
    assert_eq!(payment.price, Some(Price::new("EUR", 3_980_000)));
    Ok(())
}

#[simulated]
async fn unsupported_proofs_name_their_cause() {
    let apple = Signer::new();
    apple
        .refuses("MIAGCSqGSIb3DQEHAqCAMIACAQExDzANBglghkgBZQMEAgEFADCABgkq", "(it is a StoreKit 1 receipt")
        .await;
    let mut xcode = Signer::new();
    xcode.chain.truncate(1);
    apple.refuses(&xcode.transaction(1, &json!({ "environment": "Xcode" })), "local purchase of Xcode").await;
    apple.refuses(&xcode.gems(1), "three certificates").await;
}

#[simulated]
async fn sandbox_is_admitted_by_version_or_hook() -> Result {
    let apple = Signer::new();
    let cluster = apple.start(&[("purchases.sandbox_versions", r#"["1.4.2"]"#)]).await?;
    let cases =
        [("old", "1.4.1", false), ("none", "", false), ("reviewer", "1.4.2", true), ("beta", "1.9", true)];
    for (number, (account, version, is_admitted)) in cases.into_iter().enumerate() {
        let mut options = cluster.options(account);
        options.app_version = version.to_owned();
        let player = cluster.player_with(options).await?;
        let result =
            redeem(&player, "gems", &apple.transaction(number, &json!({ "environment": "Sandbox" }))).await;
        if is_admitted {
            assert!(result?.purchase.is_some_and(|it| it.is_sandbox));
            let changes = player.request(WalletRequests::HISTORY, empty()).await?.changes;
            assert_eq!(changes[0].counterpart, "source:sandbox/test");
        } else {
            refused(result, PurchaseError::SandboxRefused);
        }
    }

    let error =
        apple.start(&[("purchases.sandbox_versions", r#"[""]"#)]).await.err().expect("the start fails");
    assert!(error.to_string().contains("sandbox_versions"), "{error}");
    Ok(())
}

#[tokio::test]
async fn consumption_request_reaches_the_hook() -> Result {
    let apple = Signer::new();
    let cluster = apple.start(&[]).await?;
    let player = cluster.player("player").await?;
    redeem(&player, "sword", &apple.sword(1)).await?;
    for proof in [apple.sword(5), apple.gems(7)] {
        apple.send(&cluster, "CONSUMPTION_REQUEST", 1, &proof).await;
    }
    assert_eq!(refund_log(&cluster, &player).await?, "test u 5 OTHER;");
    assert_eq!(cluster.record::<Purse>("unknown").await?.unwrap_or_default().note, "test u 7 OTHER;");
    assert_eq!(wallet(&player).await?, "1 sword");
    Ok(())
}

#[tokio::test]
async fn wrong_root_and_app_are_counted() -> Result {
    let apple = Signer::new();
    let before = ["rejected", "other_app"].map(notifications);
    let cluster = apple.start(&[]).await?;
    assert_eq!(notify(&cluster, "", &Signer::new().notification("REFUND", 1, &apple.gems(1))).await, 401);
    let test =
        json!({ "notificationType": "TEST", "signedDate": SIGNED_MS, "data": { "bundleId": "other" } });
    assert_eq!(notify(&cluster, "", &json!({ "signedPayload": apple.sign(&test) })).await, 200);
    assert!(notifications("rejected") > before[0] && notifications("other_app") > before[1]);
    Ok(())
}

#[tokio::test]
async fn concurrent_receipts_of_many_accounts_grant_once() -> Result {
    let apple = Signer::new();
    let cluster = apple.start(&[]).await?;
    let mut players = Vec::new();
    for number in 0..6 {
        players.push(cluster.player(&format!("player-{number}")).await?);
    }
    let mut tasks = JoinSet::new();
    for player in players {
        let proof = apple.gems(1);
        tasks.spawn(async move {
            match tokio::join!(redeem(&player, "gems", &proof), redeem(&player, "gems", &proof)) {
                (Ok(first), Ok(second)) => assert_ne!(first.is_repeated, second.is_repeated),
                (first, second) => refused(first.or(second), PurchaseError::OtherAccount),
            }
            wallet(&player).await.unwrap()
        });
    }
    assert_eq!(tasks.join_all().await.concat(), "100 gems");
    Ok(())
}

#[simulated]
async fn entry_of_a_purchase_cannot_be_reversed() -> Result {
    let apple = Signer::new();
    let cluster = apple.start(&[]).await?;
    let player = cluster.player("ann").await?;
    redeem(&player, "gems", &apple.gems(1)).await?;
    let postings = json!({ "postings": [{ "holder": "player:ann", "number": 1 }] });
    let error = cluster.call_function("economy.reverse", postings)?.await.unwrap_err();
    assert!(error.to_string().contains("revoke the purchase"), "{error}");
    Ok(())
}

#[simulated]
async fn product_environment_and_buyer_are_checked() -> Result {
    let apple = Signer::new();
    let cluster = apple.start(&[("purchases.testers", r#"["tester"]"#), ("economy.assets_max", "1")]).await?;
    let player = cluster.player("player").await?;
    let tester = cluster.player("tester").await?;
    refused(redeem(&player, "sword", &apple.gems(1)).await, PurchaseError::InvalidReceipt);
    refused(
        redeem(&player, "hat", &apple.transaction(1, &json!({ "productId": "hat" }))).await,
        PurchaseError::UnknownProduct,
    );
    let token = tester.request(PurchaseRequests::ACCOUNT_TOKEN, empty()).await?.token.to_uppercase();
    let bound = apple.transaction(2, &json!({ "appAccountToken": token, "quantity": 2 }));
    let sandbox = apple.transaction(2, &json!({ "environment": "Sandbox" }));
    for (proof, error) in [(bound, PurchaseError::OtherAccount), (sandbox, PurchaseError::SandboxRefused)] {
        refused(redeem(&player, "gems", &proof).await, error);
        redeem(&tester, "gems", &proof).await?;
    }
    assert_eq!(wallet(&tester).await?, "300 gems");
    let first = tester.request(PurchaseRequests::LIST, Paging::default().with_count(1)).await?;
    let second = tester.request(PurchaseRequests::LIST, Paging::default().with_after(first.next)).await?;
    assert_eq!([&first.purchases[0].transaction, &second.purchases[0].transaction], ["sandbox/2", "2"]);

    refused(redeem(&tester, "sword", &apple.sword(1)).await, LedgerError::InventoryFull);
    assert!(!redeem(&player, "sword", &apple.sword(1)).await?.is_repeated);
    assert!(redeem(&player, "sword", &apple.sword(3)).await?.is_repeated, "a restored purchase");
    Ok(())
}

/// A full refund, its reversal and then a refund of 40% arrive before and after the receipt.
#[tokio::test]
async fn notifications_in_any_order_have_one_result() -> Result {
    let apple = Signer::new();
    let cluster = apple.start(&[]).await?;
    for (id, order) in ["0123", "0321", "0213", "0312", "1023", "2103", "3210", "13021"].iter().enumerate() {
        let player = cluster.player(order).await?;
        let proof = apple.gems(id);
        let prorated = apple.transaction(id, &json!({ "revocationPercentage": 40_000 }));
        for step in order.chars() {
            match step {
                '0' if *order == "1023" => {
                    refused(redeem(&player, "gems", &proof).await, PurchaseError::Refunded)
                }
                '0' => drop(redeem(&player, "gems", &proof).await?),
                '1' => apple.send(&cluster, "REFUND", 1, &proof).await,
                '2' => apple.send(&cluster, "REFUND_REVERSED", 2, &proof).await,
                _ => apple.send(&cluster, "REFUND", 3, &prorated).await,
            }
        }
        redeem(&player, "gems", &proof).await?;
        assert_eq!(wallet(&player).await?, "60 gems", "{order}");
    }
    assert_balanced(&cluster).await
}

#[tokio::test]
async fn refund_takes_the_rest_and_reports_spent_goods() -> Result {
    let apple = Signer::new();
    let cluster = apple.start(&[]).await?;
    let player = cluster.player("player").await?;
    let proofs = [apple.gems(2), apple.sword(1)];
    redeem(&player, "gems", &proofs[0]).await?;
    redeem(&player, "sword", &proofs[1]).await?;
    buy_sword(&player).await?;
    let trade = player.request(TradeRequests::BEGIN, id(&cluster.player("other").await?)).await?;
    put(&player, &trade, gems(50)).await?;
    assert_eq!(notify(&cluster, "", &Signer::new().notification("REFUND", 1, &proofs[0])).await, 401);
    let rounds = [
        ("REFUND_DECLINED", "40 gems, 2 sword"),
        ("REFUND", "1 sword"),
        ("REFUND_REVERSED", "90 gems, 2 sword"),
    ];
    for (later_ms, (kind, expected)) in (1..).zip(rounds) {
        for proof in proofs.iter().chain(&proofs) {
            apple.send(&cluster, kind, later_ms, proof).await;
        }
        assert_eq!(wallet(&player).await?, expected);
    }
    assert_eq!(refund_log(&cluster, &player).await?, "10;0;0;0;");
    assert_balanced(&cluster).await
}

#[simulated]
async fn revocation_without_take_back_only_runs_the_hook() -> Result {
    let apple = Signer::new();
    let cluster = apple.start(&[("purchases.take_back", "false")]).await?;
    let player = cluster.player("player").await?;
    let revoke =
        || cluster.call_function("economy.purchase.revoke", json!({ "store": "test", "transaction": "1" }));
    assert!(revoke()?.await.is_err());
    redeem(&player, "gems", &apple.gems(1)).await?;
    assert_eq!(revoke()?.await?["is_refunded"], true);
    assert_eq!([wallet(&player).await?, refund_log(&cluster, &player).await?], ["100 gems", "100;"]);
    Ok(())
}

#[tokio::test]
async fn erased_purchase_is_not_granted_again() -> Result {
    let apple = Signer::new();
    let cluster = apple.start(&[]).await?;
    let player = cluster.player("player").await?;
    redeem(&player, "gems", &apple.gems(1)).await?;
    let export: Value =
        serde_json::from_str(&player.request(PrivacyRequests::EXPORT_DATA, empty()).await?.json)?;
    assert_eq!(export["purchases"][0]["product"], "gems");
    cluster.call_function("support.erasure.now", json!({ "account": "player" }))?.await?;
    let find =
        || cluster.call_function("economy.purchase.find", json!({ "store": "test", "transaction": "1" }));
    eventually("the account is removed", async || Ok(find()?.await?["account"] == "")).await?;
    refused(
        redeem(&cluster.player("other").await?, "gems", &apple.gems(1)).await,
        PurchaseError::OtherAccount,
    );
    apple.send(&cluster, "REFUND", 1, &apple.gems(1)).await;
    Ok(())
}
