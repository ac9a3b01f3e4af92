//! Settings that linkd starts with, but that match nothing, have no effect or defeat a protection.

use base::NodeId;
use node::config::BadSetting;

use super::{Auth, Config, Net, ProxyProtocol};

/// The size of a login with an ordinary account name and no ticket.
const LOGIN_BYTES: u64 = 64;

impl Config {
    /// Returns the valid settings that are probably mistakes. It reads no file.
    pub(crate) fn warnings(&self) -> Vec<BadSetting> {
        let mut found = Vec::new();
        let mut warn = |key: &str, why: String| found.push(BadSetting::new("linkd", key, why));
        for origin in &self.websocket.origins {
            if let Some(why) = unmatchable(origin) {
                warn("websocket.origins", format!("{origin:?} matches no browser: {why}"));
            }
        }
        for (name, module) in &self.modules {
            // Completed by one character, a valid prefix is a valid id.
            let invalid = |pattern: &&String| NodeId::new(&pattern.replace('*', "a")).is_err();
            for pattern in module.providers.iter().filter(invalid) {
                let why = "a node id has only letters, digits, '.', '_' and '-'";
                warn(&format!("modules.{name}.providers"), format!("{pattern:?} matches no provider: {why}"));
            }
        }
        if self.auth == Some(Auth::Jwt) {
            let jwt = &self.jwt;
            let texts =
                [("audience", &jwt.audience), ("issuer", &jwt.issuer), ("account_claim", &jwt.account_claim)];
            let audiences = self.jwt.audiences.iter().map(|text| ("audiences", text));
            let issuers = self.jwt.issuers.iter().map(|text| ("issuers", text));
            let texts = texts.into_iter().chain(audiences).chain(issuers);
            for (key, text) in texts.filter(|(_, text)| text.trim() != *text) {
                warn(&format!("jwt.{key}"), format!("{text:?} is compared exactly; remove the white space"));
            }
            if ["exp", "nbf", "iat", "aud", "iss"].contains(&jwt.account_claim.as_str()) {
                warn("jwt.account_claim", format!("{:?} does not identify a player", jwt.account_claim));
            }
        }
        if self.frame_max.0 < LOGIN_BYTES {
            warn(
                "frame_max",
                format!("{} is too small for most logins; set it to 1KiB or more", self.frame_max),
            );
        }
        let proxies = &self.websocket.trusted_proxies;
        if proxies.iter().any(Net::is_everything) {
            warn(
                "websocket.trusted_proxies",
                "every client can forge its address; list only the proxies".into(),
            );
        }
        let open = self.auth == Some(Auth::Open);
        let balancer = self.proxy_protocol == ProxyProtocol::Required;
        let unused = [
            ("proxy_from", !self.proxy_from.is_empty() && !balancer, "proxy_protocol is \"off\""),
            (
                "websocket.trusted_proxies",
                !proxies.is_empty() && self.ws_listen.addr().is_none(),
                "ws_listen is off",
            ),
            ("ticket.keys", open && !self.ticket.keys.is_empty(), "auth is \"open\""),
            ("jwt", open && (!self.jwt.keys.is_empty() || self.jwt.has_jwks()), "auth is \"open\""),
        ];
        for (key, _, cause) in unused.into_iter().filter(|(_, unused, _)| *unused) {
            warn(key, format!("has no effect, because linkd.{cause}"));
        }
        found.extend(self.check_proxied_pages());
        found
    }
}

/// Returns why no browser sends this origin, which has the form `scheme://host[:port]`.
fn unmatchable(origin: &str) -> Option<String> {
    let (scheme, rest) = origin.split_once("://")?;
    let (scheme, host) = (scheme.to_ascii_lowercase(), rest.split(['/', '?', '#']).next().unwrap_or(rest));
    let without_default_port = match scheme.as_str() {
        "http" => host.strip_suffix(":80"),
        "https" => host.strip_suffix(":443"),
        _ => None,
    };
    Some(if origin.contains([' ', '\t', '\n', ',']) {
        "list each origin separately, without white space".into()
    } else if origin.contains('*') {
        "patterns are not supported; list each origin, or \"*\" for all".into()
    } else if scheme == "ws" || scheme == "wss" {
        "an origin is the address of the page, with http or https, not that of the gateway".into()
    } else if scheme == "file" {
        "a page from a file has the origin \"null\"".into()
    } else if host.is_empty() || host.contains('@') || host.ends_with(':') {
        "expected one such as \"https://game.example\"".into()
    } else if !host.is_ascii() {
        "write an international name in its xn-- form".into()
    } else if let Some(host) = without_default_port {
        format!("an origin omits the default port; use \"{scheme}://{host}\"")
    } else if host != rest {
        format!("an origin has no path or trailing slash; use \"{scheme}://{host}\"")
    } else {
        return None;
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Module;

    fn warnings(change: impl FnOnce(&mut Config)) -> String {
        let mut config = Config { auth: Some(Auth::Open), ..Config::default() };
        change(&mut config);
        config.warnings().iter().map(ToString::to_string).collect()
    }

    #[test]
    fn origin_that_no_browser_sends_is_named() {
        let of = |origin: &str| warnings(|config| config.websocket.origins = vec![origin.into()]);
        for good in ["*", "null", "https://Game.example", "http://[::1]:8080", "capacitor://localhost"] {
            assert_eq!(of(good), "");
        }
        for near in ["https://a.example/", "https://a.example/play?b", "https://a.example:443"] {
            assert!(of(near).ends_with("use \"https://a.example\""), "{}", of(near));
        }
        for bad in
            ["https://*.a.example", "wss://a.example", "https://a https://b", "https://ä.example", "https://"]
        {
            assert!(of(bad).starts_with("linkd.websocket.origins: "), "{bad}");
        }
    }

    #[test]
    fn ineffective_settings_are_named() {
        let all = || vec![Net::try_from("0.0.0.0/0".to_owned()).unwrap()];
        assert_eq!(warnings(|_| {}), "");
        assert!(warnings(|config| config.frame_max.0 = 8).starts_with("linkd.frame_max: "));
        assert!(warnings(|config| config.proxy_from = all()).starts_with("linkd.proxy_from: has no effect"));
        assert!(warnings(|config| config.websocket.trusted_proxies = all()).contains("forge"));
        assert!(warnings(|config| config.ticket.keys = vec!["a".into()]).contains("\"open\""));
        let module = Module { providers: vec!["game-*".into(), "game 2".into()] };
        let found = warnings(|config| drop(config.modules.insert("Rank".into(), module)));
        assert!(found.starts_with("linkd.modules.Rank.providers: \"game 2\""), "{found}");
    }
}
