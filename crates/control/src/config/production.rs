//! A control instance's part of `check-config --production`.

use node::config::BadSetting;
use node::production::findings;

use super::{Config, StoreKind};

impl Config {
    /// Returns the valid settings that are risks for a live game.
    pub fn check_production(&self) -> Vec<BadSetting> {
        let http = &self.http;
        let is_volatile = self.registry.store == StoreKind::Memory && self.data_dir.as_os_str().is_empty();
        let is_https = http.public_url.to_ascii_lowercase().starts_with("https://");
        findings(
            "control",
            [
                (
                    "data_dir",
                    is_volatile,
                    "operators and the audit log are lost when the process exits; set it",
                ),
                (
                    "http.public_url",
                    !is_https,
                    "passwords and cookies may travel unencrypted; use a proxy with https",
                ),
                (
                    "http.trusted_proxies",
                    (is_https || http.behind_proxy) && http.trusted_proxies.is_empty(),
                    "all operators share the proxy's address in login limits and the audit log; list the proxy",
                ),
            ],
        )
    }
}
