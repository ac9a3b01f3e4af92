//! The configuration of a game in an in-process cluster: `[game]`, `[provider]` and `[linkd]` apply as in
//! production, except for addresses and identities.

use dev::{Auth, LinkdConfig, Plan, Ports, Progress};
use node::config::{Loaded, Sources, schema_of};
use tables::backend::LocalOptions;

use super::ProviderPlan;
use crate::program::load::Configuration;
use crate::runtime::program::Root;
use crate::runtime::start::Builder;
use crate::shared::start_error::StartError;

/// The plans of a cluster, and the configuration that they come from.
pub(crate) struct ClusterConfig {
    pub loaded: Loaded<Root>,
    pub services: Plan,
    /// It has no storage yet.
    pub providers: ProviderPlan,
    /// The options of a storage on disk.
    pub local_options: LocalOptions,
    pub has_dated_defaults: bool,
}

impl ClusterConfig {
    /// Returns whether players log in to this cluster as guests.
    pub fn has_guests(&self, game: &Builder) -> bool {
        game.program.has_guests && self.services.linkd.auth == Auth::Module
    }

    /// Makes a game with guests verify logins, unless `linkd.auth` is set.
    pub fn use_game_logins(&mut self, game: &Builder) {
        if game.program.has_guests && !self.loaded.is_set("linkd.auth") {
            self.services.linkd.auth = Auth::Module;
        }
    }

    /// Reads the configuration, and stores the game's settings in `game`.
    pub fn load(
        game: &mut Builder,
        sources: Sources,
        ports: Ports,
        progress: Progress,
    ) -> Result<Self, StartError> {
        game.program.check_file()?;
        if game.modules.is_empty() {
            return Err(StartError::NoModules);
        }

        let more = [("linkd", schema_of::<LinkdConfig>())];
        let Configuration { loaded, http, key } = game.load_with_services(sources, &more)?;

        game.game.is_development = true;

        let is_set = |key| loaded.is_set(key);
        let mut services = Plan::new(ports, progress);
        let mut linkd: LinkdConfig = loaded.section("linkd").map_err(StartError::Config)?;
        if !is_set("linkd.per_address_max") {
            linkd.per_address_max = linkd.connections_max;
        }
        if is_set("linkd.tls") {
            let why = "`dev` serves only plaintext on loopback; keep this section in a profile that `dev` does not \
                       use, and test TLS with `serve` or a separate `linkstead linkd`";
            return Err(StartError::Config(vec![loaded.problem("linkd.tls", why)]));
        }

        services.cluster.clone_from(&loaded.config.node.cluster);
        services.listen = is_set("linkd.listen").then_some(linkd.listen);
        services.ws_listen = is_set("linkd.ws_listen").then_some(linkd.ws_listen);
        services.linkd = linkd;
        services.linkd_extra = loaded.section("linkd").map_err(StartError::Config)?;
        super::linkd_entries().apply(key.selected(), &|key| loaded.is_set(key), &mut services.linkd_extra);

        let http_listen = is_set("provider.http.listen").then_some(http.listen);
        let config = loaded.config.provider.clone();
        let providers = ProviderPlan { config, http, http_listen, storage: None };
        let local_options = game.game.records.local_options();
        let has_dated_defaults = game.game.storage.defaults.is_some();
        Ok(Self { providers, services, loaded, local_options, has_dated_defaults })
    }
}
