//! Registers purchases at stores.

use std::sync::Arc;

use linkstead::prelude::*;

use super::store::Declared;
use super::support::PurchaseSupport;
use super::{PurchaseRequests, Purchases, Store, routes};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Services, handle};

impl Kit {
    /// Enables purchases at a store, and its HTTP route `/purchases/NAME`. It needs the [economy](Self::economy). Call
    /// it once per store. Transactions are stored under the name, so never change it.
    pub fn purchases<S: Store>(
        self,
        name: &str,
        make: impl Fn(&Setup) -> Result<S> + Send + Sync + 'static,
    ) -> Self {
        self.declare(Declared::new(name, make)).choice("stores", name, "").part::<Purchases>()
    }
}

handle!(Purchases, purchases of "purchases");

impl Part for Purchases {
    const NAME: &str = "purchases";
    const MODULES: fn(Kit) -> Kit = |kit| {
        kit.module(|setup| Purchases::open(setup).map(PurchaseRequests)).step(|builder| builder.http(routes))
    };
    const SUPPORT: Step = |builder| builder.module(PurchaseSupport::open);
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] = &[(PurchaseRequests::REDEEM.name, Rate::Receipts)];
    /// Before the goods, so that a reversed refund cannot return any afterwards.
    const PLAYER_DATA: Option<Erasure<Self>> = Some((150, "purchases", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |_, _| {};
}
