//! [`Kit`]: the game's choice of parts, and their registration with a provider.

use std::sync::Arc;

use linkstead::prelude::*;
use linkstead::requests::{Module, Plugin};

#[cfg(feature = "accounts")]
use crate::accounts::{self, Verifier};
use crate::common::error::misconfigured;
use crate::common::{CHECK_GOODS, Enabled};
use crate::gate::{self, Gate};
use crate::hooks::Hooks;
use crate::privacy::PrivacyRequests;
use crate::profiles::{ProfileRequests, ProfileSessions};
use crate::settings::Settings;

type MakeHooks = Box<dyn FnOnce(&Setup) -> Result<Arc<dyn Hooks>> + Send>;

/// Selects the parts of the kit, for [`Builder::with`]. Each part needs the cargo feature of its name, and the
/// built-in verifiers need `external`. Profiles, export, erasure and cluster-wide sessions are always on.
///
/// ```
/// use linkstead_kit::Kit;
///
/// linkstead::provider("game").with(Kit::new().accounts().guilds().chat().disable("Guilds.disband"));
/// ```
#[must_use]
pub struct Kit {
    pub(crate) enabled: Enabled,
    /// Each adds a part's module or session hooks.
    pub(crate) steps: Vec<Box<dyn FnOnce(Builder) -> Builder>>,
    /// The IDs of the modules that have `requests`.
    modules: Vec<i32>,
    requests: Vec<&'static str>,
    disabled: Vec<String>,
    hooks: Vec<MakeHooks>,
    #[cfg(feature = "accounts")]
    verifiers: accounts::verifier::Declared,
    #[cfg(feature = "parties")]
    queues: crate::parties::queues::Declared,
    #[cfg(feature = "purchases-core")]
    stores: crate::purchases::store::Declared,
    #[cfg(feature = "leaderboards")]
    boards: crate::leaderboards::board::Declared,
    #[cfg(feature = "seasons-core")]
    seasons: crate::seasons::rules::Declared,
}

impl Default for Kit {
    fn default() -> Self {
        Self::new()
    }
}

impl Kit {
    /// Creates a kit without optional parts.
    pub fn new() -> Self {
        let kit = Self {
            enabled: Enabled::default(),
            steps: Vec::new(),
            modules: vec![ProfileRequests::DESCRIPTOR.id],
            requests: request_names::<ProfileRequests>().collect(),
            disabled: Vec::new(),
            hooks: Vec::new(),
            #[cfg(feature = "accounts")]
            verifiers: Default::default(),
            #[cfg(feature = "parties")]
            queues: Default::default(),
            #[cfg(feature = "purchases-core")]
            stores: Default::default(),
            #[cfg(feature = "leaderboards")]
            boards: Default::default(),
            #[cfg(feature = "seasons-core")]
            seasons: Default::default(),
        };
        kit.part("privacy", PrivacyRequests::open, |builder| builder)
    }

    /// Sets the game's [`Hooks`]. `make` may open tables and the kit's handles. A second call fails the start.
    pub fn hooks<H: Hooks>(mut self, make: impl FnOnce(&Setup) -> Result<H> + Send + 'static) -> Self {
        self.hooks.push(Box::new(|setup| Ok(Arc::new(make(setup)?))));
        self
    }

    /// Switches a client request off, such as `"Guilds.found"`. An unknown name fails the start.
    pub fn disable(mut self, request: &str) -> Self {
        self.disabled.push(request.to_owned());
        self
    }

    /// Enables guest login and refresh tokens, as the provider's authenticator. Set `linkd.auth = "module"`.
    #[cfg(feature = "accounts")]
    pub fn accounts(self) -> Self {
        let verifiers = self.verifiers.clone();
        let open = move |setup: &Setup| accounts::Logins::open(setup, &verifiers);
        let open_authenticator = open.clone();
        self.part(
            "accounts",
            move |setup| open(setup).map(accounts::AccountRequests),
            |builder| builder.issuer(open_authenticator).guests(),
        )
    }

    /// Enables [accounts](Self::accounts), and login with a name or an email address and a password.
    #[cfg(feature = "passwords")]
    pub fn passwords(self) -> Self {
        self.accounts().part("passwords", accounts::PasswordRequests::open, |builder| builder)
    }

    /// Enables [accounts](Self::accounts), and a login method of this name. Identities are stored under the name, so
    /// never change it.
    #[cfg(feature = "accounts")]
    pub fn verifier<V: Verifier>(
        self,
        name: &str,
        make: impl FnOnce(&Setup) -> Result<V> + Send + 'static,
    ) -> Self {
        self.verifiers.add(name, make);
        self.accounts()
    }

    /// Enables friends and blocking.
    #[cfg(feature = "friends")]
    pub fn friends(self) -> Self {
        self.part("friends", crate::friends::FriendRequests::open, |builder| builder)
    }

    /// Enables guilds.
    #[cfg(feature = "guilds")]
    pub fn guilds(self) -> Self {
        self.part("guilds", crate::guilds::GuildRequests::open, |builder| builder)
    }

    /// Enables parties.
    #[cfg(feature = "parties")]
    pub fn parties(self) -> Self {
        use crate::parties::{PartyRequests, PartySessions};
        self.part("parties", PartyRequests::open, |builder| builder.session_hooks(PartySessions::open))
    }

    /// Enables [parties](Self::parties), and lets them enter this matchmaking queue of the match type `M`.
    #[cfg(feature = "parties")]
    pub fn party_queue<M: linkstead::arena::Match>(mut self, queue: &str) -> Self {
        self.queues.add::<M>(queue);
        self.parties()
    }

    /// Enables direct chat and rooms, and chat in guilds and parties if those are enabled.
    #[cfg(feature = "chat")]
    pub fn chat(self) -> Self {
        use crate::chat::{ChatRequests, ChatSessions};
        self.part("chat", ChatRequests::open, |builder| builder.session_hooks(ChatSessions::open))
    }

    /// Enables mail. Attachments need [`Hooks::grant`].
    #[cfg(feature = "mail")]
    pub fn mail(self) -> Self {
        self.part("mail", crate::mail::MailRequests::open, |builder| builder)
    }

    /// Refuses goods that no player could receive. Such an attachment fails the sending of its letter, and such a fee
    /// or reward of a season fails the start. A data version that offers them, or deletes an asset that is in use, is
    /// not published. An attachment that is not in the catalog needs the hook `can_grant`.
    #[cfg(any(feature = "mail", feature = "economy"))]
    pub fn check_goods(mut self) -> Self {
        self.enabled.0.insert(CHECK_GOODS);
        self
    }

    /// Enables the ledger and the shop. `make` builds each provider's catalog, and cannot open the ledger or mail.
    ///
    /// Also call [`trades`](Self::trades) or [`without_trades`](Self::without_trades). Otherwise players can trade every
    /// asset, and the start logs a warning.
    #[cfg(feature = "economy")]
    pub fn economy<C: crate::economy::Catalog>(
        self,
        make: impl Fn(&Setup) -> Result<C> + Send + Sync + 'static,
    ) -> Self {
        use crate::economy::catalog::MakeCatalog;
        use crate::economy::{Shop, ShopRequests, WalletRequests};
        let make: MakeCatalog = Box::new(move |setup| Ok(Arc::new(make(setup)?)));
        self.part("economy", WalletRequests::open, |builder| builder.settings_value(make)).part(
            "shop",
            |setup| Shop::open(setup).map(ShopRequests),
            |builder| builder,
        )
    }

    /// Enables the view `Shop.live_offers`, for a catalog whose `offers` only reads. Disabling `Shop.offers`
    /// also disables the view.
    #[cfg(feature = "economy")]
    pub fn live_offers(mut self) -> Self {
        self.enabled.0.insert("live_offers");
        self
    }

    /// Lets the players of the [economy](Self::economy) trade the assets that
    /// [`Catalog::is_tradable`](crate::economy::Catalog::is_tradable) accepts.
    #[cfg(feature = "economy")]
    pub fn trades(mut self) -> Self {
        self.enabled.0.insert(crate::economy::CHOSEN_TRADES);
        self.trade_requests()
    }

    /// Leaves the module `Trades` out of the [economy](Self::economy), unless the game also calls
    /// [`trades`](Self::trades). Open trades expire, and return their goods.
    #[cfg(feature = "economy")]
    pub fn without_trades(mut self) -> Self {
        self.enabled.0.insert(crate::economy::CHOSEN_TRADES);
        self
    }

    #[cfg(feature = "economy")]
    fn trade_requests(self) -> Self {
        use crate::economy::TradeRequests;
        let is_switched_off = TradeRequests::are_disabled_by(&self.disabled);
        self.part("trades", move |setup| TradeRequests::open(setup, is_switched_off), |builder| builder)
    }

    /// Adds the trades of a game that has not chosen.
    fn with_default_trades(self) -> Self {
        #[cfg(feature = "economy")]
        if self.enabled.0.contains("economy") && !self.enabled.0.contains(crate::economy::CHOSEN_TRADES) {
            return self.trade_requests();
        }
        self
    }

    /// Switches the view of the offers off, unless the game has enabled it.
    fn with_default_live_offers(self) -> Self {
        #[cfg(feature = "economy")]
        if self.enabled.0.contains("economy") && !self.enabled.0.contains("live_offers") {
            return self.disable(crate::economy::ShopRequests::LIVE_OFFERS.name);
        }
        self
    }

    /// Enables leaderboards, and adds boards that never start over.
    #[cfg(feature = "leaderboards")]
    pub fn leaderboards(mut self, boards: impl IntoIterator<Item = crate::leaderboards::Board>) -> Self {
        self.boards.0.extend(boards);
        self.part("leaderboards", crate::leaderboards::BoardRequests::open, |builder| {
            builder.session_hooks(crate::leaderboards::bans::BanReview::open)
        })
    }

    /// Enables leaderboards, mail and seasons, and adds a board that starts empty in each season.
    #[cfg(feature = "seasons-core")]
    pub fn seasons(mut self, board: crate::leaderboards::Board, season: crate::seasons::Season) -> Self {
        use crate::seasons::{SeasonRequests, Seasons};
        self.seasons.0.push((board.name.clone(), season));
        let kit = self.leaderboards([board]).mail();
        kit.part("seasons", |setup| Seasons::open(setup).map(SeasonRequests), |builder| builder)
    }

    /// Enables purchases at a store, and its HTTP route `/purchases/NAME`. It needs the [economy](Self::economy). Call
    /// it once per store. Transactions are stored under the name, so never change it.
    #[cfg(feature = "purchases-core")]
    pub fn purchases<S: crate::purchases::Store>(
        mut self,
        name: &str,
        make: impl Fn(&Setup) -> Result<S> + Send + Sync + 'static,
    ) -> Self {
        use crate::purchases::{PurchaseRequests, Purchases, routes};
        self.stores.add(name, make);
        self.part(
            "purchases",
            |setup| Purchases::open(setup).map(PurchaseRequests),
            |builder| builder.http(routes),
        )
    }

    pub(crate) fn part<M: Module>(
        mut self,
        name: &'static str,
        open: impl FnOnce(&Setup) -> Result<M> + Send + 'static,
        add_more: impl FnOnce(Builder) -> Builder + 'static,
    ) -> Self {
        if self.enabled.0.insert(name) {
            self.modules.push(M::DESCRIPTOR.id);
            self.requests.extend(request_names::<M>());
            self.steps.push(Box::new(move |builder| add_more(builder.module(open))));
        }
        self
    }
}

impl Plugin for Kit {
    const NAME: &str = "Kit";
    const DESCRIPTORS: &[u8] = include_bytes!(concat!(env!("OUT_DIR"), "/descriptors.bin"));

    fn add_to(mut self, builder: Builder) -> Builder {
        self = self.with_default_trades().with_default_live_offers();
        #[cfg(feature = "rewards")]
        let builder = self.add_catalog_tables(builder);
        #[cfg(feature = "parties")]
        let builder = builder.settings_value(self.queues);
        #[cfg(feature = "purchases-core")]
        let builder = builder.settings_value(self.stores);
        #[cfg(feature = "leaderboards")]
        let builder = builder.settings_value(self.boards);
        #[cfg(feature = "seasons-core")]
        let builder = builder.settings_value(self.seasons);
        #[cfg(feature = "seasons-core")]
        let checks_seasons = self.enabled.0.contains("seasons") && self.enabled.0.contains(CHECK_GOODS);
        let requests = self.requests.clone();
        let builder = crate::support::add_to(builder, &self.enabled)
            .settings::<Settings>("game.kit")
            .check_settings(Settings::check)
            .check_production(|settings: &Settings| settings.purchases.check_sandbox())
            .check_production(|settings: &Settings| settings.purchases.check_sandbox_versions())
            .check_settings(move |settings: &Settings| {
                settings.disabled.iter().try_for_each(|name| gate::find(&requests, name).map(drop))
            })
            .settings_value(self.enabled)
            .interceptor_for(&self.modules, move |setup| Gate::open(setup, &self.requests, &self.disabled))
            .session_hooks(ProfileSessions::open)
            .module(move |setup| ProfileRequests::open(setup, open_hooks(setup, self.hooks)?));
        #[cfg(feature = "seasons-core")]
        let builder =
            if checks_seasons { builder.module(crate::seasons::goods::SeasonGoods::open) } else { builder };
        self.steps.into_iter().fold(builder, |builder, step| step(builder))
    }
}

fn open_hooks(setup: &Setup, mut declared: Vec<MakeHooks>) -> Result<Arc<dyn Hooks>> {
    match declared.pop() {
        None => Ok(Arc::new(())),
        Some(make) if declared.is_empty() => make(setup),
        Some(_) => Err(misconfigured("Kit::hooks", "it was called twice; put all hooks in one `impl Hooks`")),
    }
}

fn request_names<M: Module>() -> impl Iterator<Item = &'static str> {
    M::DESCRIPTOR.protocols.iter().map(|protocol| protocol.name)
}
