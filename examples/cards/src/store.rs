//! A store that takes no money. A real game adds `AppStore` and `GooglePlay` instead.

use linkstead_kit::economy::{Price, Product};
use linkstead_kit::messages::Receipt;
use linkstead_kit::prelude::*;
use linkstead_kit::purchases::{Payment, Status, Store};

/// The game's only unique item.
pub const MEDAL: &str = "Medal";

/// Accepts any receipt as a test purchase, which the kit refuses without `game.kit.purchases.sandbox`.
pub struct TestStore;

impl Store for TestStore {
    async fn verify(&self, receipt: &Receipt) -> Result<Payment> {
        let mut payment = Payment::new(Status::new(&receipt.proof), &receipt.product);
        payment.is_sandbox = true;
        Ok(payment)
    }
}

/// The product with the ID `chest`.
pub fn chest() -> Product {
    Product::consumable([Goods::new("coins", 500), Goods::new(MEDAL, 1)])
        .with_price(Price::new("USD", 4_990_000))
}
