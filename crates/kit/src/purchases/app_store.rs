//! Verifies StoreKit 2 transactions and App Store Server Notifications V2. It sends no request, and so does not
//! check whether a certificate is revoked.

use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD, Engine};
use linkstead::prelude::*;
use linkstead::routes::http::HeaderMap;
use ring::signature::{ECDSA_P256_SHA256_FIXED, UnparsedPublicKey};
use serde::Deserialize;
use serde_json::Value;
use x509_parser::certificate::X509Certificate;
use x509_parser::pem::Pem;

use super::{ConsumptionRequest, Event, Payment, PurchaseError, Status, Store, invalid, parse};
use crate::common::error::{ensure, misconfigured};
use crate::economy::Price;
use crate::external::required;
use crate::messages::Receipt;

/// The extensions that mark the App Store's certificates. Apple's root also certifies developers' keys.
const SIGNER_OID: &str = "1.2.840.113635.100.6.11.1";
const INTERMEDIATE_OID: &str = "1.2.840.113635.100.6.2.1";
/// The `revocationPercentage` of a complete refund.
const FULL_REVOCATION: u32 = 100_000;
const LOCAL_PURCHASE: &str = "it is a local purchase of Xcode, which Apple has not signed; remove the StoreKit \
    configuration from the scheme, and buy in the sandbox";

/// Apple's App Store. A receipt's proof is the transaction's `jwsRepresentation`.
#[derive(Debug)]
pub struct AppStore {
    bundle_id: String,
    /// In DER.
    roots: Vec<Vec<u8>>,
}

#[derive(Deserialize)]
struct Header {
    alg: String,
    /// The signer's, the intermediate and the root certificate. The last is ignored.
    x5c: Vec<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Transaction {
    transaction_id: String,
    original_transaction_id: String,
    bundle_id: String,
    product_id: String,
    environment: Environment,
    r#type: String,
    quantity: Option<u32>,
    /// In thousandths of the currency's unit, for the whole quantity.
    price: Option<u64>,
    currency: Option<String>,
    app_account_token: Option<String>,
    purchase_date: u64,
    signed_date: u64,
    revocation_date: Option<u64>,
    revocation_percentage: Option<u32>,
}

#[derive(Deserialize, PartialEq)]
enum Environment {
    Production,
    Sandbox,
}

impl AppStore {
    /// Accepts one app's transactions. `roots` is the content of `AppleRootCA-G3.cer`, or certificates in PEM.
    ///
    /// # Errors
    ///
    /// The bundle ID is empty, or a root is not a CA's certificate.
    pub fn new(bundle_id: &str, roots: &[u8]) -> Result<Self> {
        let blocks: Result<Vec<_>, _> =
            Pem::iter_from_buffer(roots).map(|pem| pem.map(|it| it.contents)).collect();
        let roots = blocks.ok().filter(|blocks| !blocks.is_empty()).unwrap_or_else(|| vec![roots.to_vec()]);
        let why = "a root is not a CA's certificate in DER or PEM; pass the content of AppleRootCA-G3.cer";
        ensure(
            roots.iter().all(|der| certificate(der).is_ok_and(|it| it.is_ca())),
            misconfigured("AppStore::new", why),
        )?;
        Ok(Self { bundle_id: required("the bundle ID", bundle_id)?, roots })
    }

    fn transaction(&self, jws: &str) -> Result<Transaction> {
        let transaction: Transaction = serde_json::from_value(self.signed_payload(jws)?).map_err(invalid)?;
        let why = format!("it is for another app, {:.200?}; check the bundle ID", transaction.bundle_id);
        ensure(transaction.bundle_id == self.bundle_id, invalid(why)).map(|()| transaction)
    }

    /// Returns the payload of a JSON Web Signature by the App Store.
    fn signed_payload(&self, jws: &str) -> Result<Value> {
        let decode = |part| BASE64_URL_SAFE_NO_PAD.decode(part).map_err(invalid);
        let (message, signature) = jws.trim().rsplit_once('.').unwrap_or_default();
        let (header, payload) = message.split_once('.').ok_or_else(|| not_signed(jws))?;
        let header: Header = parse(&decode(header)?)?;
        ensure(header.alg == "ES256", invalid("its algorithm is not ES256"))?;
        let payload: Value = parse(&decode(payload)?)?;
        ensure(
            !matches!(payload["environment"].as_str(), Some("Xcode" | "LocalTesting")),
            invalid(LOCAL_PURCHASE),
        )?;
        let signed_ms = payload["signedDate"].as_i64().ok_or_else(|| invalid("it has no signedDate"))?;
        let key =
            UnparsedPublicKey::new(&ECDSA_P256_SHA256_FIXED, self.signer_key(&header, signed_ms / 1_000)?);
        key.verify(message.as_bytes(), &decode(signature)?).map_err(|_| invalid("its signature is wrong"))?;
        Ok(payload)
    }

    /// Validates the chain at the time of the signature, since a receipt outlives its certificate.
    fn signer_key(&self, header: &Header, signed_seconds: i64) -> Result<Vec<u8>> {
        let [signer, intermediate, _] = &header.x5c[..] else {
            return Err(invalid("it does not have three certificates"));
        };
        let signer = BASE64_STANDARD.decode(signer).map_err(invalid)?;
        let signer = certificate(&signer)?;
        let intermediate = BASE64_STANDARD.decode(intermediate).map_err(invalid)?;
        let intermediate = certificate(&intermediate)?;
        let mut roots = self.roots.iter().filter_map(|der| certificate(der).ok());
        let root =
            roots.find(|root| has_issued(root, &intermediate)).filter(|_| has_issued(&intermediate, &signer));
        let root = root.ok_or_else(|| {
            invalid("its certificates do not lead to a configured root; pass AppleRootCA-G3.cer")
        })?;
        let is_marked = has_extension(&signer, SIGNER_OID) && has_extension(&intermediate, INTERMEDIATE_OID);
        ensure(is_marked, invalid("its certificates are not the App Store's"))?;
        let mut periods = [&signer, &intermediate, &root].into_iter().map(|it| it.validity());
        let was_valid = periods
            .all(|it| (it.not_before.timestamp()..=it.not_after.timestamp()).contains(&signed_seconds));
        ensure(was_valid, invalid("a certificate was not valid at the time of the signature"))?;
        Ok(signer.public_key().subject_public_key.data.to_vec())
    }
}

impl Store for AppStore {
    fn pin(&self) -> String {
        self.bundle_id.clone()
    }

    async fn verify(&self, receipt: &Receipt) -> Result<Payment> {
        let transaction = self.transaction(&receipt.proof)?;
        let unsupported = Error::detailed(&PurchaseError::UnknownProduct, "subscriptions are not supported");
        ensure(transaction.r#type != "Auto-Renewable Subscription", unsupported)?;
        let status = transaction.status(transaction.revocation_date.is_some());
        let price = transaction.currency.zip(transaction.price);
        Ok(Payment {
            price: price.map(|(currency, millis)| Price::new(&currency, millis.saturating_mul(1_000))),
            quantity: transaction.quantity.unwrap_or(1),
            is_sandbox: transaction.environment == Environment::Sandbox,
            account_token: transaction.app_account_token.unwrap_or_default(),
            paid_ms: transaction.purchase_date,
            ..Payment::new(status, transaction.product_id)
        })
    }

    async fn notification(&self, headers: &HeaderMap, body: &[u8]) -> Result<Option<Status>> {
        Ok(self.event(headers, body).await?.and_then(Event::into_refund))
    }

    async fn event(&self, _headers: &HeaderMap, body: &[u8]) -> Result<Option<Event>> {
        let body: Value = parse(body)?;
        let unsigned = || invalid("it has no signedPayload; choose version 2 of the notifications");
        let payload = self.signed_payload(body["signedPayload"].as_str().ok_or_else(unsigned)?)?;
        let data = &payload["data"];
        let signed_ms = payload["signedDate"].as_u64().unwrap_or_default();
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        let transaction = || self.transaction(&text(&data["signedTransactionInfo"]));

        Ok(match payload["notificationType"].as_str() {
            Some("REFUND" | "REVOKE") => Some(Event::Refund(transaction()?.status(true).as_of(signed_ms))),
            Some("REFUND_REVERSED") => Some(Event::Refund(transaction()?.status(false).as_of(signed_ms))),
            Some("CONSUMPTION_REQUEST") => {
                let transaction = transaction()?;
                Some(Event::ConsumptionRequest(ConsumptionRequest {
                    id: text(&payload["notificationUUID"]),
                    transaction: transaction.status(false).transaction,
                    store_transaction: transaction.transaction_id,
                    reason: text(&data["consumptionRequestReason"]),
                    is_sandbox: transaction.environment == Environment::Sandbox,
                    requested_ms: signed_ms,
                    ..ConsumptionRequest::default()
                }))
            }
            _ => data["bundleId"]
                .as_str()
                .filter(|id| *id != self.bundle_id)
                .map(|id| Event::OtherApp(id.to_owned())),
        })
    }
}

impl Transaction {
    fn status(&self, is_refunded: bool) -> Status {
        // Restoring a non-consumable can give it a new transaction ID.
        let id = if self.r#type == "Non-Consumable" {
            &self.original_transaction_id
        } else {
            &self.transaction_id
        };
        let prefix = if self.environment == Environment::Sandbox { "sandbox/" } else { "" };
        let part = if is_refunded { self.revocation_percentage.unwrap_or(FULL_REVOCATION) } else { 0 };
        Status::new(format!("{prefix}{id}")).refunded(part, FULL_REVOCATION).as_of(self.signed_date)
    }
}

/// A StoreKit 1 receipt is a DER sequence in Base64, which begins with these letters.
fn not_signed(proof: &str) -> Error {
    if proof.trim().starts_with("MI") {
        invalid("it is a StoreKit 1 receipt; send the jwsRepresentation of a StoreKit 2 transaction")
    } else {
        invalid("it is not a signed transaction; send the jwsRepresentation of a StoreKit 2 transaction")
    }
}

fn certificate(der: &[u8]) -> Result<X509Certificate<'_>> {
    x509_parser::parse_x509_certificate(der)
        .map(|(_, it)| it)
        .map_err(|_| invalid("a certificate is malformed"))
}

fn has_issued(issuer: &X509Certificate<'_>, subject: &X509Certificate<'_>) -> bool {
    issuer.is_ca() && subject.verify_signature(Some(issuer.public_key())).is_ok()
}

fn has_extension(certificate: &X509Certificate<'_>, oid: &str) -> bool {
    certificate.extensions().iter().any(|extension| extension.oid.to_id_string() == oid)
}
