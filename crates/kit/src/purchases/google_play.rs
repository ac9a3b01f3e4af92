//! Verifies and acknowledges Google Play's one-time products, and reads its real-time developer notifications.

use base64::prelude::{BASE64_STANDARD, Engine};
use linkstead::prelude::*;
use linkstead::routes::http::header::AUTHORIZATION;
use linkstead::routes::http::{HeaderMap, Method};
use ring::digest::{SHA256, digest};
use serde::Deserialize;
use serde_json::Value;

use super::google_api::{Api, unavailable};
use super::{Event, Payment, PurchaseError, Status, Store, invalid, parse};
use crate::accounts::AccountError;
use crate::common::error::{ensure, misconfigured};
use crate::external::{Endpoint, Nonce, OpenId, required};
use crate::messages::Receipt;

const STATE_PURCHASED: u32 = 0;
const STATE_CANCELLED: u32 = 1;
const PURCHASE_TYPE_TEST: u32 = 0;
const PRODUCT_TYPE_ONE_TIME: u32 = 2;
const REFUND_TYPE_PARTIAL: u32 = 2;
const ONE_TIME_PRODUCT_PURCHASED: u32 = 1;

/// Google Play. A receipt's proof is the purchase token.
pub struct GooglePlay {
    package: String,
    api: Api,
    /// The verifier of Pub/Sub's tokens, and the email address that they must have.
    sender: Option<(OpenId, String)>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct ProductPurchase {
    purchase_state: u32,
    purchase_type: Option<u32>,
    purchase_time_millis: Option<String>,
    order_id: Option<String>,
    product_id: Option<String>,
    quantity: Option<u32>,
    refundable_quantity: Option<u32>,
    obfuscated_external_account_id: Option<String>,
    acknowledgement_state: Option<u32>,
    consumption_state: Option<u32>,
}

impl GooglePlay {
    /// Accepts one app's purchases. `key_json` is the content of a service account's key file.
    ///
    /// # Errors
    ///
    /// The package name is empty, or the key is unusable.
    pub fn new(package: &str, key_json: &str) -> Result<Self> {
        Ok(Self { package: required("the package name", package)?, api: Api::new(key_json)?, sender: None })
    }

    /// Accepts the notifications of an authenticated Pub/Sub push subscription. `tokens` is [`OpenId::google`] with
    /// the subscription's audience, and `email` is the address of its service account. A provider does not start
    /// without it, since refunds would not arrive.
    #[must_use]
    pub fn notifications(self, tokens: OpenId, email: &str) -> Self {
        Self { sender: Some((tokens.nonce(Nonce::Unchecked), email.trim().to_owned())), ..self }
    }

    /// Replaces `https://androidpublisher.googleapis.com`.
    #[must_use]
    pub fn endpoint(mut self, endpoint: Endpoint) -> Self {
        self.api.endpoint = endpoint;
        self
    }

    /// Refuses a segment that could select another resource, since clients choose the product and the token.
    fn path(&self, segments: &[&str]) -> Result<String> {
        let is_plain = |segment: &&str| {
            segment.bytes().any(|byte| byte != b'.')
                && segment.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-=".contains(&byte))
        };
        ensure(segments.iter().all(is_plain), invalid("the product or the token has an invalid character"))?;
        Ok(format!("/androidpublisher/v3/applications/{}/purchases/{}", self.package, segments.join("/")))
    }

    fn path_of(&self, receipt: &Receipt) -> Result<String> {
        self.path(&["products", &receipt.product, "tokens", &receipt.proof])
    }

    fn sender(&self) -> Result<&(OpenId, String)> {
        let why = "Google Play reports refunds only to a Pub/Sub push subscription; create one, and call \
                   `GooglePlay::notifications`";
        self.sender.as_ref().ok_or_else(|| misconfigured("Kit::purchases", why))
    }

    /// Any Google account can get a token for any audience, so the address must match too.
    async fn authenticate(&self, headers: &HeaderMap) -> Result<()> {
        let (tokens, email) = self.sender()?;
        let token = headers.get(AUTHORIZATION).and_then(|value| value.to_str().ok()?.strip_prefix("Bearer "));
        let claims = tokens.claims(token.unwrap_or_default(), "").await;
        let claims = claims
            .map_err(|error| if error.is(AccountError::WrongCredential) { invalid(error) } else { error })?;
        ensure(
            claims["email"] == *email && claims["email_verified"] == true,
            invalid("it is from another sender; check the email address in GooglePlay::notifications"),
        )
    }

    /// The notification has neither the quantity nor the product, and only the second version of the API needs none.
    async fn partly_refunded(&self, status: Status, token: &str) -> Result<Status> {
        let purchase: Value = self.api.get(&self.path(&["productsv2", "tokens", token])?).await?;
        let count = |name| {
            u32::deserialize(&purchase["productLineItem"][0]["productOfferDetails"][name]).unwrap_or(0)
        };
        match count("quantity").saturating_sub(count("refundableQuantity")) {
            0 => Err(unavailable("the purchase does not show its partial refund yet")),
            refunded => Ok(status.refunded(refunded, count("quantity"))),
        }
    }
}

impl Store for GooglePlay {
    fn check(&self) -> Result<()> {
        self.sender().map(drop)
    }

    fn pin(&self) -> String {
        self.package.clone()
    }

    async fn verify(&self, receipt: &Receipt) -> Result<Payment> {
        let purchase: ProductPurchase = self.api.get(&self.path_of(receipt)?).await?;
        let quantity = purchase.quantity.unwrap_or(1);
        let refunded = match purchase.purchase_state {
            STATE_PURCHASED => quantity.saturating_sub(purchase.refundable_quantity.unwrap_or(quantity)),
            STATE_CANCELLED => quantity,
            _ => return Err(PurchaseError::PaymentPending.into()),
        };
        let status = status(purchase.order_id.as_deref(), &receipt.proof).refunded(refunded, quantity);
        Ok(Payment {
            quantity,
            is_sandbox: purchase.purchase_type == Some(PURCHASE_TYPE_TEST),
            account_token: purchase.obfuscated_external_account_id.unwrap_or_default(),
            paid_ms: purchase.purchase_time_millis.and_then(|text| text.parse().ok()).unwrap_or(0),
            needs_acknowledgement: true,
            ..Payment::new(status, purchase.product_id.as_ref().unwrap_or(&receipt.product))
        })
    }

    async fn acknowledge(&self, receipt: &Receipt, is_consumable: bool) -> Result<()> {
        let path = self.path_of(receipt)?;
        let verb = if is_consumable { "consume" } else { "acknowledge" };
        let refusal = match self.api.send(Method::POST, &format!("{path}:{verb}")).await {
            Err(error) if error.is(PurchaseError::InvalidReceipt) => error,
            result => return result.map(drop),
        };
        // Google also refuses a repetition, and a purchase that it has refunded meanwhile.
        match self.api.get::<ProductPurchase>(&path).await {
            Ok(purchase) => {
                let state =
                    if is_consumable { purchase.consumption_state } else { purchase.acknowledgement_state };
                ensure(state == Some(1) || purchase.purchase_state == STATE_CANCELLED, refusal)
            }
            Err(error) if error.is(PurchaseError::InvalidReceipt) => {
                tracing::error!(product = receipt.product, %error, "failed to acknowledge a purchase: Google Play no longer has it; giving up");
                Ok(())
            }
            Err(error) => Err(error),
        }
    }

    async fn notification(&self, headers: &HeaderMap, body: &[u8]) -> Result<Option<Status>> {
        Ok(self.event(headers, body).await?.and_then(Event::into_refund))
    }

    async fn event(&self, headers: &HeaderMap, body: &[u8]) -> Result<Option<Event>> {
        self.authenticate(headers).await?;
        let data =
            BASE64_STANDARD.decode(parse::<Value>(body)?["message"]["data"].as_str().unwrap_or_default());
        let notification: Value = parse(&data.map_err(invalid)?)?;
        let text = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        if notification["packageName"] != self.package {
            return Ok(Some(Event::OtherApp(text(&notification["packageName"]))));
        }

        let bought = &notification["oneTimeProductNotification"];
        if bought["notificationType"] == ONE_TIME_PRODUCT_PURCHASED {
            let receipt = Receipt::default().with_product(text(&bought["sku"]));
            return Ok(Some(Event::Paid(receipt.with_proof(text(&bought["purchaseToken"])))));
        }

        let voided = &notification["voidedPurchaseNotification"];
        if voided["productType"] != PRODUCT_TYPE_ONE_TIME {
            return Ok(None);
        }
        let token = voided["purchaseToken"].as_str().ok_or_else(|| invalid("it has no purchase token"))?;
        let status = status(voided["orderId"].as_str(), token);
        if voided["refundType"] == REFUND_TYPE_PARTIAL {
            return Ok(Some(Event::Refund(self.partly_refunded(status, token).await?)));
        }
        Ok(Some(Event::Refund(status.refunded(1, 1))))
    }
}

/// Prefers the order ID, which Google chooses and players can quote. A purchase with a promo code has none.
fn status(order_id: Option<&str>, token: &str) -> Status {
    match order_id {
        None | Some("") => Status::new(hex::encode(digest(&SHA256, token.as_bytes()))),
        Some(id) => Status::new(id),
    }
}
