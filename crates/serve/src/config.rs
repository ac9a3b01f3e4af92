//! The sections that `serve` reads besides the provider's. It ignores the addresses of internal ports, so that one file
//! also works for a cluster.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::{Path, absolute};

use control::config::StoreKind;
use game_program::defaults::{Defaults, Entries};
use linkd::config::{Auth, Extra};
use node::config::{BadSetting, Loaded, Problem, print_extra, schema_of};
use schemars::Schema;

use crate::services::GATEWAY;

/// The valid settings of the gateway and the console.
pub struct Config {
    pub(crate) linkd: linkd::Config,
    pub(crate) linkd_extra: Extra,
    pub(crate) control: control::Config,
    /// Whether the console keeps its data with the game's records.
    pub(crate) shares_storage: bool,
    /// The gateway's warnings, which its start logs.
    pub warnings: Vec<Problem>,
}

impl Config {
    /// Returns the sections for the loader.
    pub fn sections() -> [(&'static str, Schema); 2] {
        [("linkd", schema_of::<linkd::Config>()), ("control", schema_of::<control::Config>())]
    }

    /// Reads and checks the sections. `records_url` is the game's database.
    ///
    /// # Errors
    ///
    /// Returns the settings with which the process cannot start.
    pub fn read<T>(
        loaded: &Loaded<T>,
        defaults: Option<Defaults>,
        has_authenticator: bool,
        records_url: &str,
    ) -> Result<Self, Vec<Problem>> {
        let located =
            |bad: Vec<BadSetting>| bad.iter().map(|bad| loaded.problem(&bad.key, &bad.why)).collect();

        let mut linkd: linkd::Config = loaded.section("linkd")?;
        let mut linkd_extra = loaded.section("linkd")?;
        linkd_entries().apply(defaults, &|key| loaded.is_set(key), &mut linkd_extra);
        linkd.provider_listen = net::in_process::reserve();
        if has_authenticator && !loaded.is_set("linkd.auth") {
            linkd.auth = Auth::Module;
        }
        check_auth(linkd.auth, has_authenticator).map_err(|why| vec![loaded.problem("linkd.auth", why)])?;
        let warnings = located(linkd::check(&linkd, &linkd_extra).map_err(located)?);

        let mut control: control::Config = loaded.section("control")?;
        control.agents = net::in_process::reserve();
        control.cluster.enabled = false;
        control.http.service_manager_ops.clear();
        let url = control.registry.url.trim();
        let shares_storage = match control.registry.store {
            StoreKind::Memory => url.is_empty() && !loaded.is_set("control.data_dir"),
            StoreKind::Db => url.is_empty() || url == records_url.trim(),
            _ => false,
        };
        if shares_storage {
            control.registry = Default::default();
        }
        control.check().map_err(|bad| located(vec![bad]))?;

        Ok(Self { linkd, linkd_extra, control, shares_storage, warnings })
    }

    /// Returns the first conflict with the provider's node ID or its data directory.
    pub fn conflict(&self, node: &str, records_dir: &Path) -> Option<BadSetting> {
        if node == GATEWAY {
            return Some(BadSetting::new("node", "id", "the gateway of `serve` has this ID; choose another"));
        }

        let is_same_dir = absolute(&self.control.data_dir).ok() == absolute(records_dir).ok();
        let why = "it is the records' directory; remove this key to store the console's data with them";
        (is_same_dir && !self.shares_storage).then(|| BadSetting::new("control", "data_dir", why))
    }

    /// Returns the value for `provider.control.address`.
    pub fn agent_addr(&self) -> SocketAddr {
        self.control.agents
    }

    /// Returns the key and the address of each port.
    pub fn listeners(&self) -> [(&'static str, Option<SocketAddr>); 3] {
        [
            ("linkd.listen", Some(self.linkd.listen)),
            ("linkd.ws_listen", self.linkd.ws_listen.addr()),
            ("control.http.listen", Some(self.control.http.listen)),
        ]
    }

    /// Adds both sections to a printed configuration.
    ///
    /// # Errors
    ///
    /// Fails if a value has no form in TOML.
    pub fn print(&self, text: &str) -> Result<String, String> {
        print_extra(text, &BTreeMap::from([("linkd", &self.linkd)]))
            .and_then(|text| print_extra(&text, &BTreeMap::from([("linkd", &self.linkd_extra)])))
            .and_then(|text| print_extra(&text, &BTreeMap::from([("control", &self.control)])))
            .map_err(|error| error.to_string())
    }

    /// Returns the risks for a live game.
    pub fn check_production(&self) -> Vec<BadSetting> {
        let mut found =
            [self.linkd.check_production(&self.linkd_extra), self.control.check_production()].concat();

        // Operators reach such a console through a tunnel.
        let http = &self.control.http;
        let is_private = !http.behind_proxy && http.public_url.is_empty();
        found.retain(|finding| !is_private || finding.key != "control.http.public_url");
        found
    }
}

fn check_auth(auth: Auth, has_authenticator: bool) -> Result<(), &'static str> {
    match auth {
        Auth::Open => Err(
            "`serve` has no open login, with which any client could be any player; use ticket or jwt, or module in a \
             game with accounts",
        ),
        Auth::Module if !has_authenticator => {
            Err("this game has no authenticator, so every login would fail; add one, or use ticket or jwt")
        }
        _ => Ok(()),
    }
}

/// Returns the entries of `[linkd]`. `docs/reference/defaults.md` lists them.
pub fn linkd_entries() -> Entries<Extra> {
    Entries::<Extra>::default()
        .setting(Defaults::V2027_01, "linkd.login_queue.resumes_per_second = 1000", |linkd| {
            linkd.login_queue.resumes_per_second = 1_000;
        })
        .setting(Defaults::V2027_01, "linkd.login_queue.accepts_per_second = 1800", |linkd| {
            linkd.login_queue.accepts_per_second = 1_800;
        })
        .setting(Defaults::V2027_02, "linkd.websocket.local_pages_only = true", |linkd| {
            linkd.websocket.local_pages_only = true;
        })
}
