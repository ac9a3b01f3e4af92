//! The interface of a store, and the stores that a game has added.

use std::collections::BTreeMap;
use std::pin::Pin;

use linkstead::prelude::*;
use linkstead::routes::http::HeaderMap;

use super::PurchaseError;
use super::records::{RefundState, WHOLE};
use crate::common::Common;
use crate::common::error::misconfigured;
use crate::economy::Price;
use crate::hooks::types::ConsumptionRequest;
use crate::messages::Receipt;
use crate::protection::OwnPins;

/// Verifies one store's receipts and notifications, outside transactions. Add it with
/// [`Kit::purchases`](crate::Kit::purchases).
#[allow(unused_variables, reason = "the names document the parameters")]
pub trait Store: Send + Sync + 'static {
    /// Checks that a receipt is authentic and belongs to this game.
    ///
    /// # Errors
    ///
    /// `INVALID_RECEIPT`, `PAYMENT_PENDING`, `STORE_UNAVAILABLE` or a code of the game.
    fn verify(&self, receipt: &Receipt) -> impl Future<Output = Result<Payment>> + Send;

    /// Confirms the delivery of a payment that [needs it](Payment::needs_acknowledgement). It runs at least once
    /// after the commit, and again after an error.
    fn acknowledge(&self, receipt: &Receipt, is_consumable: bool) -> impl Future<Output = Result<()>> + Send {
        async { Ok(()) }
    }

    /// Authenticates a request to `POST /purchases/NAME`. Returns `None` unless it concerns a refund in this game.
    ///
    /// # Errors
    ///
    /// `INVALID_RECEIPT` becomes the status 401, and any other error 503.
    fn notification(
        &self,
        headers: &HeaderMap,
        body: &[u8],
    ) -> impl Future<Output = Result<Option<Status>>> + Send {
        async { Err(PurchaseError::InvalidReceipt.into()) }
    }

    /// Replaces [`notification`](Self::notification) for a store that reports more than refunds, with the same errors.
    fn event(&self, headers: &HeaderMap, body: &[u8]) -> impl Future<Output = Result<Option<Event>>> + Send {
        async { Ok(self.notification(headers, body).await?.map(Event::Refund)) }
    }

    /// Fails the start if the store lacks a setting.
    #[doc(hidden)]
    fn check(&self) -> Result<()> {
        Ok(())
    }

    /// Returns the app that its transactions belong to. It is stored, so its text must never change.
    #[doc(hidden)]
    fn pin(&self) -> String {
        String::new()
    }
}

/// The content of an authentic notification.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub enum Event {
    /// A transaction is refunded, or its refund is reversed.
    Refund(Status),
    /// A payment is complete. The kit verifies the receipt, and grants its goods to the account of its token.
    Paid(Receipt),
    /// The store asks for facts about a purchase.
    ConsumptionRequest(ConsumptionRequest),
    /// The notification is for the app with this ID, and not for the game.
    OtherApp(String),
}

impl Event {
    pub(super) fn into_refund(self) -> Option<Status> {
        if let Self::Refund(status) = self { Some(status) } else { None }
    }
}

/// How much of a transaction is refunded. Of two statuses, the later one counts, and otherwise the larger refund.
#[derive(Debug, Clone, PartialEq)]
#[must_use]
pub struct Status {
    pub(super) transaction: String,
    pub(super) refund: RefundState,
}

impl Status {
    /// A transaction without a refund. Its ID is unique at the store, and has 1 to 256 bytes.
    pub fn new(transaction: impl Into<String>) -> Self {
        Self { transaction: transaction.into(), refund: RefundState::default() }
    }

    /// Sets the sum of all refunds so far to the fraction `part / whole`.
    pub fn refunded(mut self, part: u32, whole: u32) -> Self {
        self.refund.billionths = (u64::from(part) * WHOLE).div_ceil(whole.max(1).into()).min(WHOLE);
        self
    }

    /// Sets the store's time of this status. Only a store that can reverse a refund needs it.
    pub fn as_of(mut self, unix_ms: u64) -> Self {
        self.refund.as_of_ms = unix_ms;
        self
    }
}

/// The facts of a verified receipt.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Payment {
    /// The transaction and its refunds.
    pub status: Status,
    /// The product that was paid for, according to the store.
    pub product: String,
    /// Multiplies the product's goods.
    pub quantity: u32,
    /// Whether it is a test purchase.
    pub is_sandbox: bool,
    /// The buyer's [`account_token`](super::account_token), or empty if any account may redeem it.
    pub account_token: String,
    /// The store's time of the payment in Unix milliseconds, or 0.
    pub paid_ms: u64,
    /// Whether [`Store::acknowledge`] must run.
    pub needs_acknowledgement: bool,
    /// The price of all units together, if the store reports it.
    pub price: Option<Price>,
}

impl Payment {
    /// A real payment for one unit, which any account may redeem.
    pub fn new(status: Status, product: impl Into<String>) -> Self {
        Self {
            status,
            product: product.into(),
            quantity: 1,
            is_sandbox: false,
            account_token: String::new(),
            paid_ms: 0,
            needs_acknowledgement: false,
            price: None,
        }
    }
}

type Pending<'a, T> = Pin<Box<dyn Future<Output = Result<T>> + Send + 'a>>;

/// [`Store`] as a trait object.
pub(super) trait DynStore: Send + Sync {
    fn verify<'a>(&'a self, receipt: &'a Receipt) -> Pending<'a, Payment>;
    fn acknowledge<'a>(&'a self, receipt: &'a Receipt, is_consumable: bool) -> Pending<'a, ()>;
    fn event<'a>(&'a self, headers: &'a HeaderMap, body: &'a [u8]) -> Pending<'a, Option<Event>>;
}

impl<S: Store> DynStore for S {
    fn verify<'a>(&'a self, receipt: &'a Receipt) -> Pending<'a, Payment> {
        Box::pin(Store::verify(self, receipt))
    }

    fn acknowledge<'a>(&'a self, receipt: &'a Receipt, is_consumable: bool) -> Pending<'a, ()> {
        Box::pin(Store::acknowledge(self, receipt, is_consumable))
    }

    fn event<'a>(&'a self, headers: &'a HeaderMap, body: &'a [u8]) -> Pending<'a, Option<Event>> {
        Box::pin(Store::event(self, headers, body))
    }
}

type Make = Box<dyn Fn(&Setup) -> Result<Box<dyn DynStore>> + Send + Sync>;

/// A store's name, and its constructor.
pub(super) struct Declared(String, Make);

pub(super) struct Stores(BTreeMap<String, Box<dyn DynStore>>);

impl Declared {
    pub fn new<S: Store>(name: &str, make: impl Fn(&Setup) -> Result<S> + Send + Sync + 'static) -> Self {
        let choice = format!("stores.{name}");
        let open = move |setup: &Setup| -> Result<Box<dyn DynStore>> {
            let store = make(setup)?;
            store.check()?;
            OwnPins::open(setup)?.add(choice.clone(), store.pin());
            Ok(Box::new(store))
        };
        Self(name.to_owned(), Box::new(open))
    }
}

impl Stores {
    pub fn open(setup: &Setup) -> Result<Self> {
        let mut stores = BTreeMap::new();
        for Declared(name, make) in Common::open(setup)?.registry.declared() {
            let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
            if !is_plain || !(1..=32).contains(&name.len()) || stores.contains_key(name) {
                let why = format!("{name:?} is not an unused name of 1 to 32 letters, digits, `-` and `_`");
                return Err(misconfigured("Kit::purchases", why));
            }
            stores.insert(name.clone(), make(setup)?);
        }
        Ok(Self(stores))
    }

    pub fn names(&self) -> impl Iterator<Item = &String> {
        self.0.keys()
    }

    pub fn get(&self, name: &str) -> Result<&dyn DynStore> {
        Ok(self.0.get(name).ok_or(PurchaseError::UnknownStore)?.as_ref())
    }
}
