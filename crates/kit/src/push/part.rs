//! Registers push notifications.

use std::sync::Arc;

use linkstead::prelude::*;

use super::sender::MakeSender;
use super::{Push, PushRequests, Sender};
use crate::accounts::PushTokens;
use crate::common::error::{ensure, misconfigured};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Services, handle};

impl Kit {
    /// Enables push notifications. `make` builds each provider's sender, and cannot open the kit's handles. A second
    /// call fails the start.
    pub fn push<S: Sender>(self, make: impl Fn(&Setup) -> Result<S> + Send + Sync + 'static) -> Self {
        let is_first = !self.has(Push::NAME);
        let make: MakeSender = Box::new(move |setup| {
            ensure(
                is_first,
                misconfigured("Kit::push", "it was called twice; use one `Sender` for all services"),
            )?;
            Ok(Arc::new(make(setup)?))
        });
        self.step(|builder| builder.settings_value(make)).part::<Push>()
    }
}

handle!(Push, push of "push");

impl Part for Push {
    const NAME: &str = "push";
    const MODULES: fn(Kit) -> Kit = |kit| kit.module(|setup| Push::open(setup).map(PushRequests));
    const SUPPORT: Step = NOTHING;
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] = &[(PushRequests::REGISTER.name, Rate::Attempts)];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((90, "push", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |it, services| services.add::<dyn PushTokens>(it);
}

impl PushTokens for Push {
    fn revoke(&self, tx: &mut DbTx, account: &Account) -> Result<()> {
        self.store.remove_all_devices(tx, account)
    }
}
