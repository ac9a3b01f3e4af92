//! The sections that `serve` reads besides the provider's. It ignores the addresses of internal ports, so that one file
//! also works for a cluster.

use std::net::SocketAddr;
use std::path::{Path, absolute};

use control::config::{ControlSection, RegistryConfig, StoreKind};
use linkd::config::{Auth, LinkdSection};
use net::in_process::reserve;
use node::config::{BadSetting, Findings, Loaded, NodeConfig, Problem, Section, Stop, schema_of};
use schemars::Schema;

use super::services::GATEWAY;

/// The valid settings of the gateway and the console.
#[derive(Default)]
pub struct Config {
    pub(crate) linkd: LinkdSection,
    pub(crate) control: ControlSection,
    /// Whether the console keeps its data with the game's records.
    pub(crate) shares_storage: bool,
    has_authenticator: bool,
}

impl Config {
    /// Returns the sections for the resolver.
    #[doc(hidden)]
    pub fn unread(has_authenticator: bool) -> Self {
        Self { has_authenticator, ..Self::default() }
    }

    /// Adds the layers of `serve` for both sections, and reads them.
    fn read_beside(&mut self, mut loaded: Loaded<()>, records_url: &str) -> Result<(), Vec<Problem>> {
        loaded.replace(&format!("linkd.provider_listen = '{}'\ncontrol.agents = '{}'", reserve(), reserve()));
        loaded.replace("control.cluster.enabled = false\ncontrol.http.service_manager_ops = []");
        if self.has_authenticator {
            loaded.add_defaults("linkd.auth = 'module'");
        }

        let registry: RegistryConfig = loaded.section("control.registry")?;
        let url = registry.url.trim();
        self.shares_storage = match registry.store {
            StoreKind::Memory => url.is_empty() && !loaded.is_set("control.data_dir"),
            StoreKind::Db => url.is_empty() || url == records_url.trim(),
            _ => false,
        };
        if self.shares_storage {
            loaded.ignore("control.registry");
        }

        let unreadable = [self.linkd.read(&loaded), self.control.read(&loaded)];
        let problems: Vec<_> = unreadable.into_iter().filter_map(Result::err).flatten().collect();
        if problems.is_empty() { Ok(()) } else { Err(problems) }
    }

    /// Returns the first conflict with the provider's node ID or its data directory.
    pub fn conflict(&self, node: &str, records_dir: &Path) -> Option<BadSetting> {
        if node == GATEWAY {
            return Some(BadSetting::new("node", "id", "the gateway of `serve` has this ID; choose another"));
        }

        let is_same_dir = absolute(&self.control.config.data_dir).ok() == absolute(records_dir).ok();
        let why = "it is the records' directory; remove this key to store the console's data with them";
        (is_same_dir && !self.shares_storage).then(|| BadSetting::new("control", "data_dir", why))
    }

    /// Returns the value for `provider.control.address`.
    pub fn agent_addr(&self) -> SocketAddr {
        self.control.config.agents
    }

    /// Returns the key and the address of each port.
    pub(crate) fn listeners(&self) -> [(&'static str, Option<SocketAddr>); 3] {
        [
            ("linkd.listen", Some(self.linkd.config.listen)),
            ("linkd.ws_listen", self.linkd.config.ws_listen.addr()),
            ("control.http.listen", Some(self.control.config.http.listen)),
        ]
    }

    /// Returns the risks for a live game.
    pub fn check_production(&self) -> Vec<BadSetting> {
        let mut found = [self.linkd.risks(), self.control.risks()].concat();

        // Operators reach such a console through a tunnel.
        let http = &self.control.config.http;
        let is_private = !http.behind_proxy && http.public_url.is_empty();
        found.retain(|finding| !is_private || finding.key != "control.http.public_url");
        found
    }
}

#[doc(hidden)]
impl Section for Config {
    fn schemas(&self) -> Vec<(&'static str, Schema)> {
        vec![("linkd", schema_of::<linkd::Config>()), ("control", schema_of::<control::Config>())]
    }

    fn read(&mut self, loaded: &Loaded<()>) -> Result<(), Vec<Problem>> {
        // The provider's section reports a bad value.
        let records: serde_json::Value = loaded.section("provider.records").unwrap_or_default();
        self.read_beside(loaded.clone(), records["url"].as_str().unwrap_or_default())
    }

    fn check(&self, node: &NodeConfig) -> Vec<BadSetting> {
        let gateway = match check_auth(self.linkd.config.auth, self.has_authenticator) {
            Ok(()) => self.linkd.check(node),
            Err(why) => vec![BadSetting::new("linkd", "auth", why)],
        };
        [gateway, self.control.check(node)].concat()
    }

    fn prepare(&mut self, _: &NodeConfig, found: &mut Findings) {
        self.linkd.open_files(found);
        found.errors.extend(self.control.check_data_dir().filter(|_| !self.shares_storage));
        found.listeners.extend(self.listeners());
    }

    fn warnings(&self, loaded: &Loaded<()>) -> Vec<Problem> {
        const SAVE: &str = "node.stop.save";
        let is_short = loaded.section::<Stop>("node.stop").is_ok_and(|it| it.save == Stop::default().save);
        let why = "it falls from 20s to 5s because node.grace or the time of another stage is set, so a stop may not \
                   outlast a restart of the database; set it too, and node.grace above the sum of the stages";
        Vec::from_iter((is_short && !loaded.is_set(SAVE)).then(|| loaded.problem(SAVE, why)))
    }

    fn risks(&self) -> Vec<BadSetting> {
        self.check_production()
    }

    fn print(&self, printed: &str) -> Result<String, String> {
        self.control.print(&self.linkd.print(printed)?)
    }
}

fn check_auth(auth: Option<Auth>, has_authenticator: bool) -> Result<(), &'static str> {
    match auth {
        None => Err("it is not set, and this game has no accounts; add them, or use ticket or jwt"),
        Some(Auth::Open) => Err(
            "`serve` has no open login, with which any client could be any player; use ticket or jwt, or module in a \
             game with accounts",
        ),
        Some(Auth::Module) if !has_authenticator => {
            Err("this game has no authenticator, so every login would fail; add one, or use ticket or jwt")
        }
        _ => Ok(()),
    }
}
