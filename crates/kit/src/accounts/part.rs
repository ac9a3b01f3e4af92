//! Registers accounts.

use std::sync::Arc;

use linkstead::prelude::*;

use super::support::AccountSupport;
use super::verifier::Declared;
use super::{AccountRequests, Accounts, Logins, Verifier};
use crate::common::part::{Erasure, Kit, NOTHING, Part, Rate, Step};
use crate::common::services::{Proofs, Services, handle};
use crate::support::{Identities, PlayerDetails};

impl Kit {
    /// Enables guest login and refresh tokens, as the provider's authenticator. Set `linkd.auth = "module"`.
    pub fn accounts(self) -> Self {
        self.part::<Accounts>()
    }

    /// Enables [accounts](Self::accounts), and a login method of this name. Identities are stored under the name, so
    /// never change it.
    pub fn verifier<V: Verifier>(
        self,
        name: &str,
        make: impl FnOnce(&Setup) -> Result<V> + Send + 'static,
    ) -> Self {
        self.constructors.add(Declared::new(name, make));
        self.choice("logins", name, "").accounts()
    }
}

handle!(Accounts, accounts of "accounts");

impl Part for Accounts {
    const NAME: &str = "accounts";
    const MODULES: fn(Kit) -> Kit = |kit| {
        let constructors = kit.constructors.clone();
        let open = move |setup: &Setup| Logins::open(setup, &constructors);
        let open_issuer = open.clone();
        kit.module(move |setup| open(setup).map(AccountRequests))
            .step(|builder| builder.issuer(open_issuer).guests())
    };
    const SUPPORT: Step = |builder| builder.module(AccountSupport::open);
    const TABLES: Step = NOTHING;
    const RATES: &[(&str, Rate)] = &[
        (AccountRequests::LINK.name, Rate::Attempts),
        (AccountRequests::PROVE.name, Rate::Attempts),
        (AccountRequests::REVOKE_AUTHORIZATION.name, Rate::Attempts),
    ];
    const PLAYER_DATA: Option<Erasure<Self>> = Some((10, "accounts", |it| it));
    const SERVICES: fn(Arc<Self>, &mut Services) = |it, services| {
        services.add::<dyn PlayerDetails>(it.clone());
        services.add::<dyn Proofs>(it.clone());
        services.add::<dyn Identities>(it);
    };
}
