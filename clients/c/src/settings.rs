//! Converts the options of the C interface to those of the Rust client.

use std::io;
use std::time::Duration;

use client::{Credential, FileStorage, LoginStorage, Options, Reconnect, Token};
use net::tls::ClientTls;
use tokio::sync::oneshot;

use crate::abi::error::ErrorKind;
use crate::abi::{self, Status};
use crate::failure::Failure;
use crate::queue::{Notice, Sender};

/// The caller's options with their texts validated. An absent text is empty.
pub(crate) struct Settings<'a> {
    given: &'a abi::options::Options,
    url: &'a str,
    ca_pem: &'a str,
    server_name: &'a str,
    account: &'a str,
    token: &'a str,
    credential: Credential,
    storage_path: &'a str,
    saved_login: &'a str,
    app_version: &'a str,
    device: &'a str,
    quic_hash: &'a str,
}

impl<'a> Settings<'a> {
    pub fn read(given: &'a abi::options::Options) -> Result<Self, Status> {
        let credential = Credential::new(given.method.or_empty()?)
            .with_name(given.name.or_empty()?)
            .with_secret(given.secret.or_empty()?)
            .with_code(given.code.or_empty()?);
        Ok(Self {
            given,
            url: given.url.read()?,
            ca_pem: given.ca_pem.or_empty()?,
            server_name: given.server_name.or_empty()?,
            account: given.account.or_empty()?,
            token: given.token.or_empty()?,
            credential,
            storage_path: given.storage_path.or_empty()?,
            saved_login: given.saved_login.or_empty()?,
            app_version: given.app_version.or_empty()?,
            device: given.device.or_empty()?,
            quic_hash: given.quic_hash.or_empty()?,
        })
    }

    pub fn options(&self, events: &Sender) -> Result<Options, Failure> {
        let given = self.given;
        let (urls, quic_port) = split_quic_port(self.url)?;
        let (scheme, addrs) = split_urls(urls)?;
        let latest = events.latest.clone();
        let mut options = self
            .login(&addrs.join(","), events)?
            .device(self.device)
            .retry_first_login(given.first_login_retries_max)
            .on_queued(move |queued| latest.lock().queued = Some(queued));
        if given.no_resume {
            options = options.without_reconnect();
        }
        let reconnect = Reconnect { tries_max: given.reconnect_tries_max, ..Reconnect::default() };
        options.reconnect = (!given.no_reconnect).then_some(reconnect);
        options.app_version = self.app_version.to_owned();
        options.connect_timeout = millis(given.connect_timeout_ms).unwrap_or(options.connect_timeout);
        options.deadline = millis(given.request_timeout_ms).unwrap_or(options.deadline);
        if let Some(interval) = millis(given.keep_alive_ms) {
            options = options.keep_alive(interval);
        }
        if let Some(interval) = given.no_probes.then_some(Duration::ZERO).or(millis(given.probe_ms)) {
            options = options.probe_interval(interval);
        }
        match quic_port {
            #[cfg(feature = "quic")]
            Some(port) if scheme == "quic" => options = options.quic_port(port),
            Some(_) if scheme != "quic" => return Err(invalid("quic_port needs quic://")),
            _ => {}
        }
        self.transport(scheme, options)
    }

    fn login(&self, addrs: &str, events: &Sender) -> Result<Options, Failure> {
        let has_method = !self.credential.method.is_empty();
        if self.given.fresh_tokens || !self.account.is_empty() || !self.token.is_empty() {
            if has_method || !self.storage_path.is_empty() || !self.saved_login.is_empty() {
                return Err(invalid("an account or a token excludes method, storage_path and saved_login"));
            }
            let token = if self.given.fresh_tokens { fresh_token(events.clone()) } else { self.token.into() };
            return Ok(Options::new(addrs, self.account).token(token));
        }
        let options = if has_method {
            Options::credential(addrs, self.credential.clone())
        } else {
            if self.storage_path.is_empty() && self.given.saved_login.is_null() {
                return Err(invalid(
                    "a guest needs storage_path or saved_login, or the player loses the account",
                ));
            }
            Options::guest(addrs)
        };
        match (self.storage_path, self.saved_login) {
            ("", text) => Ok(options.storage(GameStorage { text: text.to_owned(), events: events.clone() })),
            (path, "") => Ok(options.storage(FileStorage::new(path))),
            _ => Err(invalid("storage_path excludes saved_login")),
        }
    }

    fn transport(&self, scheme: &str, mut options: Options) -> Result<Options, Failure> {
        match scheme {
            "tcp" | "tls" if !self.quic_hash.is_empty() => return Err(invalid("quic_hash needs quic://")),
            "tcp" if self.ca_pem.is_empty() && self.server_name.is_empty() => {}
            "tcp" => return Err(invalid("tcp:// is not encrypted, so ca_pem and server_name need tls://")),
            "tls" => options.tls = Some(self.tls(&options)?),
            #[cfg(feature = "quic")]
            "quic" => return self.quic(options),
            #[cfg(not(feature = "quic"))]
            "quic" => return Err(invalid("this library lacks QUIC; build it with `--features quic`")),
            _ => {
                return Err(invalid(&format!("{scheme}:// is not supported; use tcp://, tls:// or quic://")));
            }
        }
        Ok(options)
    }

    #[cfg(feature = "quic")]
    fn quic(&self, mut options: Options) -> Result<Options, Failure> {
        if self.quic_hash.is_empty() || !self.ca_pem.is_empty() || !self.server_name.is_empty() {
            options.tls = Some(self.tls(&options)?);
        }
        let options =
            if self.quic_hash.is_empty() { options.quic() } else { options.quic_pinned(self.quic_hash) };
        options.map_err(|error| (&error).into())
    }

    fn tls(&self, options: &Options) -> Result<ClientTls, Failure> {
        let name = match (self.server_name, options.addrs.first()) {
            ("", Some(first)) if options.addrs.iter().all(|addr| host(addr) == host(first)) => host(first),
            ("", _) => return Err(invalid("the URLs have different hosts; set server_name")),
            (name, _) => name,
        };
        match self.ca_pem {
            "" => ClientTls::https(None, name).map_err(|error| invalid(&error.to_string())),
            roots => ClientTls::player(roots.as_bytes(), name).map_err(|error| {
                invalid(&format!(
                    "failed to use ca_pem, which is PEM text and not a path, for {name}: {error}"
                ))
            }),
        }
    }
}

/// Returns the URLs without a final `?quic_port=N`, and that port.
fn split_quic_port(list: &str) -> Result<(&str, Option<u16>), Failure> {
    let Some((urls, query)) = list.split_once('?') else { return Ok((list, None)) };
    match query.trim_end().strip_prefix("quic_port=").map(str::parse) {
        Some(Ok(port @ 1..)) => Ok((urls, Some(port))),
        _ => Err(invalid("the only parameter of url is ?quic_port=PORT, once, after the last address")),
    }
}

/// Returns the common scheme, and each `host:port`.
fn split_urls(list: &str) -> Result<(&str, Vec<&str>), Failure> {
    let split = |url| str::split_once(url, "://").unwrap_or(("tcp", url));
    let (schemes, addrs): (Vec<_>, Vec<_>) = list.split(',').map(str::trim).map(split).unzip();
    match schemes.split_first() {
        Some((first, others)) if others.iter().all(|other| other == first) => Ok((first, addrs)),
        _ => Err(invalid("the URLs have different schemes")),
    }
}

fn host(addr: &str) -> &str {
    addr.rsplit_once(':').map_or(addr, |(host, _)| host).trim_matches(['[', ']'])
}

/// 0 selects the default.
pub(crate) fn millis(count: u32) -> Option<Duration> {
    (count > 0).then(|| Duration::from_millis(count.into()))
}

fn invalid(reason: &str) -> Failure {
    Failure::new(ErrorKind::Invalid, format!("invalid options: {reason}"))
}

fn fresh_token(events: Sender) -> Token {
    Token::fresh(move || {
        let events = events.clone();
        async move {
            let (reply, token) = oneshot::channel();
            events.send(Notice::TokenNeeded(Some(reply))).await;
            token
                .await
                .ok()
                .filter(|token| !token.is_empty())
                .ok_or_else(|| "the game provided none".to_owned())
        }
    })
}

/// A storage that the game keeps. Its code runs only inside a poll, so it receives each new text as an event.
struct GameStorage {
    text: String,
    events: Sender,
}

impl LoginStorage for GameStorage {
    fn load(&self) -> io::Result<Option<String>> {
        Ok(Some(self.text.clone()))
    }

    fn save(&self, text: &str) -> io::Result<()> {
        self.events.latest.lock().login = Some(text.to_owned());
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_yield_a_scheme_and_hosts() {
        let (scheme, addrs) = split_urls("tls://play.example.com:1, tls://[::1]:2").unwrap();
        assert_eq!(scheme, "tls");
        assert_eq!(addrs.into_iter().map(host).collect::<Vec<_>>(), ["play.example.com", "::1"]);
        assert_eq!(split_urls("a:1").unwrap(), ("tcp", vec!["a:1"]));
        assert!(split_urls("tls://a:1,b:2").is_err());
    }

    #[test]
    fn quic_port_follows_the_last_url() {
        assert_eq!(
            split_quic_port("quic://a:1,quic://b:1?quic_port=2").unwrap(),
            ("quic://a:1,quic://b:1", Some(2))
        );
        for bad in ["a:1?quic_port=0", "a:1?quic_port=70000", "a:1?port=2", "a:1?quic_port=2,b:1"] {
            assert!(split_quic_port(bad).is_err(), "{bad}");
        }
    }
}
