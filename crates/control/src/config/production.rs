//! A control instance's part of `check-config --production`.

use control_store::Store;
use net::tls::is_loopback;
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
                    "registry.url",
                    is_remote_plaintext_redis(&self.registry.url),
                    "operators' password hashes cross the network unencrypted; use rediss:// or rediss+sentinel://",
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

fn is_remote_plaintext_redis(url: &str) -> bool {
    Store::plaintext_redis_addresses(url).iter().any(|address| !is_loopback(address))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn plaintext_redis_beyond_this_machine_is_a_finding() {
        let is_found = |url: &str| {
            let config: Config =
                serde_json::from_value(json!({"registry": {"store": "redis", "url": url}})).unwrap();
            config
                .check_production()
                .iter()
                .any(|found| found.to_string().starts_with("control.registry.url"))
        };

        for url in [
            "redis://cache",
            "redis://localhost:x@10.0.0.5:6379/1",
            "redis://cache/1?client=a@localhost",
            "redis+sentinel://localhost,b/main",
        ] {
            assert!(is_found(url), "{url}");
        }
        for url in [
            "rediss://cache",
            "rediss+sentinel://a,b/main",
            "redis+unix:///run/redis.sock",
            "redis://:x@localhost/1",
            "redis://[::1]",
            "redis+sentinel://[::1],[::1]:2,127.0.0.1:3/main",
        ] {
            assert!(!is_found(url), "{url}");
        }
    }
}
