//! Purchases with real money at the [`AppStore`], [`GooglePlay`] or another [`Store`]. Subscriptions are not supported.

#[cfg(feature = "purchases")]
mod app_store;
#[cfg(feature = "purchases")]
mod google_api;
#[cfg(feature = "purchases")]
mod google_play;
mod notifications;
mod part;
mod records;
mod refunds;
mod requests;
mod restores;
#[cfg(feature = "analytics")]
mod revenue;
pub(crate) mod store;
mod support;

use std::fmt::Display;
use std::sync::Arc;

use linkstead::collections::OrderedMap;
use linkstead::crates::net::admission::LogLimiter;
use linkstead::identifiers::AppVersion;
use linkstead::prelude::*;
use linkstead::transactions::{AutoKey, Outbox};
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};

#[cfg(feature = "purchases")]
pub use self::app_store::AppStore;
#[cfg(feature = "purchases")]
pub use self::google_play::GooglePlay;
pub(crate) use self::notifications::routes;
pub(crate) use self::records::Listed;
use self::records::{Acknowledgement, Buyer, Sale, SaleKey, WHOLE};
pub use self::requests::PurchaseRequests;
use self::store::Stores;
pub use self::store::{Event, Payment, Status, Store};
use crate::common::error::{ensure, misconfigured};
use crate::common::{Common, PlayerData, account, now_ms, paging};
use crate::economy::{Entry, Holder, Ledger, Trades};
use crate::hooks::Action;
pub use crate::hooks::types::ConsumptionRequest;
use crate::messages::{Goods, Paging, Purchase, PurchasePage, PurchasedGoods, Receipt, Redeemed};
use crate::profiles::Profiles;

/// The longest ID of a product or a transaction.
const ID_BYTES_MAX: usize = 256;

/// The errors of the module `Purchases`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ErrorCode)]
#[non_exhaustive]
pub enum PurchaseError {
    /// The game has no store of this name.
    UnknownStore = 1_126_301,
    /// The receipt is malformed, not authentic, for another app or product, or from StoreKit 1 or Xcode's local testing.
    InvalidReceipt = 1_126_302,
    /// The store cannot be reached; send the receipt again later.
    StoreUnavailable = 1_126_303,
    /// The payment is not complete; send the receipt again later.
    PaymentPending = 1_126_304,
    /// The game does not sell this product.
    UnknownProduct = 1_126_305,
    /// This account may not redeem test purchases.
    SandboxRefused = 1_126_306,
    /// The purchase belongs to another account.
    OtherAccount = 1_126_307,
    /// The store has refunded or cancelled the purchase.
    Refunded = 1_126_308,
    /// This purchase has been restored too often; try again tomorrow.
    TooManyRestores = 1_126_309,
    /// The catalog does not have this product as a non-consumable.
    NotRestorable = 1_126_310,
}

/// A receipt that [`Purchases::verify`] has accepted.
pub struct Verified {
    receipt: Receipt,
    payment: Payment,
    client_version: AppVersion,
}

impl Verified {
    /// Sets the version of the client that has sent the receipt, which may admit a test purchase.
    #[must_use]
    pub fn with_client_version(self, client_version: AppVersion) -> Self {
        Self { client_version, ..self }
    }
}

/// Verifies receipts, grants their goods once, and applies refunds. Cheap to clone.
///
/// ```no_run
/// use linkstead::prelude::*;
/// use linkstead_kit::messages::{Receipt, Redeemed};
/// use linkstead_kit::purchases::Purchases;
///
/// async fn redeem(purchases: &Purchases, db: &Db, player: &Account, receipt: Receipt) -> Result<Redeemed> {
///     let verified = purchases.verify(receipt).await?;
///     db.transact(|tx| purchases.grant(tx, player, &verified)).await
/// }
/// ```
#[derive(Clone)]
pub struct Purchases {
    common: Arc<Common>,
    profiles: Profiles,
    ledger: Ledger,
    trades: Trades,
    #[cfg(feature = "analytics")]
    analytics: Option<crate::analytics::Analytics>,
    stores: Arc<Stores>,
    sales: Table<SaleKey, Sale>,
    by_player: OrderedMap<Account, u64, Listed>,
    buyers: Table<String, Buyer>,
    ids: AutoKey,
    acknowledgements: Outbox<Acknowledgement>,
    sandbox_versions: Arc<[AppVersion]>,
    refusal_log: Arc<LogLimiter>,
}

impl Purchases {
    /// Returns the handle. Fails without [`Kit::purchases`](crate::Kit::purchases).
    pub fn open(setup: &Setup) -> Result<Self> {
        setup.shared(|| {
            let common = Common::open_for(setup, "purchases")?;
            let stores = Arc::new(Stores::open(setup)?);
            // Weak, because the database owns this handler and a game's store may own the database.
            let weak = Arc::downgrade(&stores);
            let acknowledge = move |_, Acknowledgement { receipt, is_consumable }| {
                let stores = weak.upgrade().ok_or(PurchaseError::StoreUnavailable);
                async move { stores?.get(&receipt.store)?.acknowledge(&receipt, is_consumable).await }
            };
            Ok(Self {
                sandbox_versions: sandbox_versions(&common.settings.purchases.sandbox_versions)?,
                refusal_log: Arc::default(),
                common,
                profiles: Profiles::open(setup)?,
                ledger: Ledger::open(setup)?,
                trades: Trades::open(setup)?,
                #[cfg(feature = "analytics")]
                analytics: Common::open_if(setup, "analytics", crate::analytics::Analytics::open)?,
                stores,
                sales: setup.table()?,
                by_player: setup.ordered_map()?,
                buyers: setup.table()?,
                ids: setup.auto_key("kit_purchase")?,
                acknowledgements: setup.outbox_to("kit_acknowledgement", acknowledge)?,
            })
        })
    }

    /// Returns the player's [`account_token`], and stores it so that a store's notification can grant the goods.
    pub fn register_buyer(&self, tx: &mut DbTx, player: &Account) -> Result<String> {
        let token = account_token(player);
        if !self.buyers.contains(tx, &token)? {
            self.profiles.require(tx, player)?;
            self.buyers.put(tx, &token, Buyer { account: player.to_string() })?;
        }
        Ok(token)
    }

    /// Verifies a receipt with its store. Call it before the transaction.
    pub async fn verify(&self, receipt: Receipt) -> Result<Verified> {
        let payment = self.payment(&receipt).await;
        // The client receives only the code, so the cause must be in the log.
        if let Err(error) = &payment
            && error.is(PurchaseError::InvalidReceipt)
            && let Some(suppressed) = self.refusal_log.turn()
        {
            tracing::warn!(
                store = receipt.store,
                suppressed,
                "failed to verify a receipt: {error}; refusing it"
            );
        }
        Ok(Verified { payment: payment?, receipt, client_version: AppVersion::default() })
    }

    /// Records the store's transaction and grants its goods, unless the player already has got them. It restores a
    /// non-consumable if the receipt and the setting `purchases.restore` both ask for that.
    pub fn grant(&self, tx: &mut DbTx, player: &Account, verified: &Verified) -> Result<Redeemed> {
        let Verified { receipt, payment, .. } = verified;
        let key = self.key(&receipt.store, &payment.status.transaction)?;
        self.apply(tx, &receipt.store, &payment.status)?;
        let sale = self.sales.get_or_default(tx, &key)?;
        let refund = sale.refund;
        if let Some(earlier) = sale.purchase.clone() {
            if earlier.account == player.as_str() {
                let is_repeated = !std::mem::take(&mut sale.is_unreported);
                return Ok(Redeemed { purchase: Some(earlier), is_repeated, is_restored: false });
            }
            ensure(self.may_restore(tx, verified)?, PurchaseError::OtherAccount)?;
            let purchase = self.restore_receipt(tx, player, verified, earlier)?;
            return Ok(Redeemed { purchase: Some(purchase), is_repeated: false, is_restored: true });
        }

        ensure(refund.billionths < WHOLE, PurchaseError::Refunded)?;
        self.check_sandbox(tx, player, verified)?;
        self.check_buyer(tx, player, verified)?;

        let mut purchase = self.deliver(tx, player, verified)?;
        self.list_under(tx, player, &key)?;
        self.sales.get_or_default(tx, &key)?.purchase = Some(purchase.clone());
        #[cfg(feature = "analytics")]
        self.report_purchase(tx, &purchase, payment)?;
        self.common.action(tx, player, Action::Purchase { purchase: &purchase })?;
        if refund.billionths > 0 {
            self.settle(tx, &mut purchase, refund.billionths)?;
        }
        Ok(Redeemed { purchase: Some(purchase), is_repeated: false, is_restored: false })
    }

    /// Returns a page of a player's purchases, newest first. It is shorter by those that were restored elsewhere.
    pub fn list(&self, tx: &mut DbTx, player: &Account, page: &Paging) -> Result<PurchasePage> {
        let count = self.common.page_size(page.count)?;
        let page = self.by_player.page_rev(tx, player, page.after_number()?.as_ref(), count)?;
        let keys: Vec<_> = page.entries.iter().map(|(_, listed)| listed.key()).collect();
        self.sales.prefetch(tx, &keys)?;

        let mut purchases = Vec::new();
        let mut positions = Vec::new();
        for ((position, _), key) in page.entries.iter().zip(&keys) {
            let sale = self.sales.get(tx, key)?.unwrap_or_default();
            if let Some(purchase) = sale.listed_at(player, *position) {
                purchases.push(purchase.clone());
                positions.push(*position);
            }
        }

        let next = if paging::fit(&mut purchases) { Some(positions[purchases.len() - 1]) } else { page.next };
        Ok(PurchasePage { purchases, next: next.map(|position| position.to_string()).unwrap_or_default() })
    }

    /// Returns the purchase with a store's transaction ID. Its account is empty after an erasure.
    pub fn find(&self, tx: &mut DbTx, store: &str, transaction: &str) -> Result<Option<Purchase>> {
        Ok(self.sales.get(tx, &self.key(store, transaction)?)?.and_then(|sale| sale.purchase.clone()))
    }

    fn key(&self, store: &str, transaction: &str) -> Result<SaleKey> {
        self.stores.get(store)?;
        ensure(
            (1..=ID_BYTES_MAX).contains(&transaction.len()),
            invalid("the transaction ID is empty or too long"),
        )?;
        Ok((store.to_owned(), transaction.to_owned()))
    }

    async fn payment(&self, receipt: &Receipt) -> Result<Payment> {
        let store = self.stores.get(&receipt.store)?;
        let too_long = "the proof exceeds purchases.proof_bytes_max, as a StoreKit 1 receipt may";
        ensure(receipt.proof.len() <= self.common.settings.purchases.proof_bytes_max, invalid(too_long))?;
        let is_complete = !receipt.proof.is_empty() && (1..=ID_BYTES_MAX).contains(&receipt.product.len());
        ensure(is_complete, invalid("the proof is empty, or the product is empty or too long"))?;

        let payment = store.verify(receipt).await?;
        ensure(payment.product == receipt.product, invalid("it is for another product")).map(|()| payment)
    }

    fn check_sandbox(&self, tx: &mut DbTx, player: &Account, verified: &Verified) -> Result<()> {
        let settings = &self.common.settings.purchases;
        let is_admitted = !verified.payment.is_sandbox
            || settings.sandbox
            || settings.testers.iter().any(|tester| tester == player.as_str())
            || self.sandbox_versions.contains(&verified.client_version)
            || self.common.hooks()?.admits_sandbox(tx, player, verified.client_version)?;
        ensure(is_admitted, PurchaseError::SandboxRefused)
    }

    fn check_buyer(&self, tx: &mut DbTx, player: &Account, verified: &Verified) -> Result<()> {
        let token = &verified.payment.account_token;
        if token.is_empty() || token.eq_ignore_ascii_case(&account_token(player)) {
            return Ok(());
        }

        // The buyer may have lost the account before the client could send the receipt.
        ensure(self.may_restore(tx, verified)?, PurchaseError::OtherAccount)?;
        let buyer = self.buyer(tx, &verified.payment)?;
        buyer.iter().chain([player]).try_for_each(|account| self.profiles.require_not_banned(tx, account))
    }

    /// Returns the account that has registered the payment's token.
    fn buyer(&self, tx: &mut DbTx, payment: &Payment) -> Result<Option<Account>> {
        if payment.account_token.len() > ID_BYTES_MAX {
            return Ok(None);
        }
        let buyer = self.buyers.get(tx, &payment.account_token.to_ascii_lowercase())?;
        buyer.map(|buyer| account(&buyer.account)).transpose()
    }

    /// Posts the goods, and queues the acknowledgement.
    fn deliver(&self, tx: &mut DbTx, player: &Account, verified: &Verified) -> Result<Purchase> {
        let Verified { receipt, payment, .. } = verified;
        let product = self.ledger.catalog.product(tx, &receipt.store, &payment.product)?;
        let product =
            product.ok_or_else(|| Error::detailed(&PurchaseError::UnknownProduct, &payment.product))?;
        let is_consumable = product.is_consumable;

        let id = self.ids.next(tx)?;
        let origin = source(&receipt.store, payment.is_sandbox);
        let goods = self.post_goods(tx, &origin, player, id, product.times(payment.quantity))?;
        if payment.needs_acknowledgement {
            self.acknowledgements.send(tx, Acknowledgement { receipt: receipt.clone(), is_consumable })?;
        }
        Ok(Purchase {
            id,
            account: player.to_string(),
            store: receipt.store.clone(),
            transaction: payment.status.transaction.clone(),
            product: payment.product.clone(),
            quantity: payment.quantity,
            goods,
            is_sandbox: payment.is_sandbox,
            is_refunded: false,
            paid_ms: payment.paid_ms,
            granted_ms: now_ms(tx),
        })
    }

    fn post_goods(
        &self,
        tx: &mut DbTx,
        source: &Holder,
        player: &Account,
        purchase: u64,
        goods: Vec<Goods>,
    ) -> Result<Vec<PurchasedGoods>> {
        let entry = Entry::new("purchase", purchase).transfer(source, &Holder::player(player), goods);
        let unrefunded =
            |Goods { asset, amount, item, .. }| PurchasedGoods { asset, amount, item, ..Default::default() };
        Ok(self.ledger.post(tx, &entry)?.goods.into_iter().map(unrefunded).collect())
    }

    /// Adds a sale to the player's list, and returns its position.
    fn list_under(&self, tx: &mut DbTx, player: &Account, key: &SaleKey) -> Result<u64> {
        let position = self.by_player.len(tx, player)?;
        let (store, transaction) = key.clone();
        self.by_player.insert(tx, player, &position, Listed { store, transaction })?;
        Ok(position)
    }
}

impl PlayerData for Purchases {
    fn export(&self, tx: &mut DbTx, account: &Account) -> Result<Value> {
        Ok(json!(paging::all(|page| self.list(tx, account, page).map(|it| (it.purchases, it.next)))?))
    }

    /// The store can identify a person by a transaction ID, so the sale loses its links to the account and the ledger.
    fn erase(&self, tx: &mut DbTx, account: &Account) -> Result<bool> {
        self.buyers.remove(tx, &account_token(account))?;
        let page = self.by_player.page(tx, account, None, self.common.page_size(0)?)?;
        tx.each(&page.entries, |tx, (position, listed)| -> Result<_> {
            let sale = self.sales.get(tx, &listed.key())?.unwrap_or_default();
            if let Some(purchase) = sale.listed_at(account, *position) {
                self.anonymize(tx, account, purchase)?;
            }
            Ok(self.by_player.remove(tx, account, position)?)
        })?;
        Ok(page.entries.is_empty())
    }
}

/// Returns the UUID that ties a payment to an account. It is a hash, since the stores must not get the account ID.
pub fn account_token(account: &Account) -> String {
    let hex = hex::encode(digest(&SHA256, format!("linkstead purchases {account}").as_bytes()));
    format!("{}-{}-8{}-8{}-{}", &hex[..8], &hex[8..12], &hex[13..16], &hex[17..20], &hex[20..32])
}

fn sandbox_versions(texts: &[String]) -> Result<Arc<[AppVersion]>> {
    let parse = |text: &String| {
        // A client without a version has 0.
        let version = text.parse().ok().filter(|version| *version != AppVersion::default());
        let why = format!("{text:?} is not a client's version; use one such as 1.4.2");
        version.ok_or_else(|| misconfigured("game.kit.purchases.sandbox_versions", why))
    };
    texts.iter().map(parse).collect()
}

fn source(store: &str, is_sandbox: bool) -> Holder {
    let origin = if is_sandbox { "sandbox" } else { "store" };
    Holder::source(&format!("{origin}/{store}"))
}

/// `why` is for the log, and must not quote the receipt.
fn invalid(why: impl Display) -> Error {
    Error::detailed(&PurchaseError::InvalidReceipt, why)
}

fn parse<T: serde::de::DeserializeOwned>(json: &[u8]) -> Result<T> {
    serde_json::from_slice(json).map_err(|_| invalid("it is not the expected JSON"))
}
