//! Turns a PostgreSQL URL into the driver's configuration and the statements that set up a session.

use std::time::Duration;

use tokio_postgres::Config;
use tokio_postgres::config::{ChannelBinding, SslNegotiation};

use super::super::hosts::Hosts;
use super::super::settings::{DatabaseKind, DatabaseSettings};
use super::super::tls::{Mode, TlsParameters};
use super::super::url::{Parameter, Url};
use super::super::{IDLE_MAX, LOCK_WAIT_MAX};

/// Forces key lookups regardless of table statistics, and plans each statement once. A setting that the server does
/// not have is skipped. The last one is CockroachDB's, and is safe because no statement changes a row twice.
const PLANS: &str = "select set_config(name, wanted, false) from pg_settings join (values \
    ('plan_cache_mode', 'force_generic_plan'), ('jit', 'off'), ('enable_hashjoin', 'off'), \
    ('enable_mergejoin', 'off'), ('enable_seqscan', 'off'), ('enable_bitmapscan', 'off'), \
    ('enable_multiple_modifications_of_table', 'on')) as plans (name, wanted) using (name)";

/// An acknowledged commit must survive a server crash, and a commit that no standby has confirmed is reported
/// only as a warning. These come last, so that the URL cannot override them.
const DURABLE: &str = "set client_min_messages = warning; \
    select set_config('synchronous_commit', 'on', false) where current_setting('synchronous_commit') = 'off'";

/// Settings in `options` that take effect only in the login. `cluster` selects a CockroachDB cluster.
const LOGIN_ONLY: [&str; 5] =
    ["cluster", "ignore_system_indexes", "log_connections", "log_disconnections", "post_auth_delay"];

/// The validated settings of a PostgreSQL URL.
pub(in super::super) struct Options {
    /// Everything but the host and the TLS mode.
    pub(super) config: Config,
    pub(super) hosts: Hosts,
    pub(super) tls: TlsParameters,
    /// Run after the login, because connection poolers reject settings in it.
    pub(super) setup: Vec<String>,
}

impl Options {
    pub fn parse(settings: &DatabaseSettings) -> Result<Self, String> {
        let url = Url::parse(&settings.url, 5432)?;
        let mut config = Config::new();
        config.application_name("linkstead");
        config.tcp_user_timeout(settings.timeout * 2).keepalives_idle(Duration::from_secs(10));
        if let Some(user) = url.user {
            config.user(user);
        }
        if let Some(password) = settings.password.clone().or(url.password) {
            config.password(password);
        }
        if let Some(database) = url.database {
            config.dbname(database);
        }
        let setup = vec![
            format!("set statement_timeout = {}", settings.timeout.as_millis()),
            format!("set lock_timeout = {}", LOCK_WAIT_MAX.as_millis()),
            format!("set idle_in_transaction_session_timeout = {}", IDLE_MAX.as_millis()),
            "set default_transaction_isolation = 'read committed'".to_owned(),
            PLANS.to_owned(),
        ];
        let tls = TlsParameters::new(&url.hosts);
        let hosts = Hosts::new(url.hosts, settings.timeout);
        let mut options = Self { config, hosts, tls, setup };
        for parameter in &url.parameters {
            if !options.tls.take(parameter, DatabaseKind::Postgres)? {
                options.take(parameter)?;
            }
        }
        options.setup.push(DURABLE.to_owned());
        let mode = options.tls.mode(settings.ca.is_some())?;
        if options.config.get_ssl_negotiation() == SslNegotiation::Direct && mode < Mode::Require {
            return Err(
                "parameter `sslnegotiation` is direct, which needs `sslmode` to be require".to_owned()
            );
        }
        if options.config.get_channel_binding() == ChannelBinding::Require && mode == Mode::Disable {
            return Err("parameter `channel_binding` needs TLS, which `sslmode` disables".to_owned());
        }
        Ok(options)
    }

    fn take(&mut self, parameter: &Parameter) -> Result<(), String> {
        let seconds = || Ok::<_, String>(Duration::from_secs(parameter.number()?.into()));
        let config = &mut self.config;
        match (parameter.key.as_str(), parameter.word().as_str()) {
            // Zero selects the default.
            ("connecttimeout" | "keepalivesidle" | "keepalivesinterval" | "tcpusertimeout", "0") => {}
            ("connecttimeout", _) => self.hosts.deadline = seconds()?,
            ("keepalives", _) => _ = config.keepalives(parameter.number()? != 0),
            ("keepalivesidle", _) => _ = config.keepalives_idle(seconds()?),
            ("keepalivesinterval", _) => _ = config.keepalives_interval(seconds()?),
            ("keepalivescount" | "keepalivesretries", _) => {
                _ = config.keepalives_retries(parameter.number()?)
            }
            ("tcpusertimeout", _) => _ = config.tcp_user_timeout(seconds()? / 1_000),
            ("applicationname", _) => _ = config.application_name(&parameter.value),
            ("options", _) => self.take_options(&parameter.value),
            ("schema" | "currentschema", _) => self.set("search_path", &parameter.value),
            ("channelbinding", "disable") => _ = config.channel_binding(ChannelBinding::Disable),
            ("channelbinding", "prefer") => _ = config.channel_binding(ChannelBinding::Prefer),
            ("channelbinding", "require") => _ = config.channel_binding(ChannelBinding::Require),
            ("channelbinding", _) => return Err(parameter.refused("must be disable, prefer or require")),
            ("sslnegotiation", "direct") => _ = config.ssl_negotiation(SslNegotiation::Direct),
            ("loadbalancehosts", word @ ("disable" | "random")) => self.hosts.random = word == "random",
            // These are what the driver does anyway. Only a writable server is ever used.
            ("sslnegotiation", "postgres")
            | ("targetsessionattrs", "any" | "readwrite" | "primary" | "readonly")
            | ("gssencmode", "disable" | "prefer")
            | ("sslsni", "1")
            | ("sslcompression", "0")
            | ("pgbouncer", "false") => {}
            ("targetsessionattrs", _) => return Err(parameter.refused("must be any, primary or read-write")),
            ("sslnegotiation" | "loadbalancehosts" | "gssencmode" | "sslsni" | "sslcompression", _) => {
                return Err(parameter.refused("has an unsupported value; remove it"));
            }
            ("pgbouncer", _) => {
                let why = "marks a pooler in transaction mode; use the direct URL, or one in session mode";
                return Err(parameter.refused(why));
            }
            // Records are bytes, and the others configure or label a client library's own pool.
            ("charset" | "clientencoding" | "fallbackapplicationname", _)
            | ("connectionlimit" | "pooltimeout" | "supa", _) => {}
            _ => return Err(parameter.unsupported()),
        }
        Ok(())
    }

    /// Moves the `-c name=value` and `--name=value` of `options` into the setup. The other words stay in the
    /// login, where a hosting provider's proxy reads them, such as Neon's `endpoint=ID`.
    fn take_options(&mut self, options: &str) {
        let mut login = Vec::new();
        let mut words = words(options).into_iter();
        while let Some(mut word) = words.next() {
            if word == "-c" {
                word.extend(words.next());
            }
            let setting = word.strip_prefix("-c").or_else(|| word.strip_prefix("--"));
            match setting.and_then(|setting| setting.split_once('=')) {
                Some((name, value)) if !LOGIN_ONLY.contains(&name) => {
                    self.set(&name.replace('-', "_"), value)
                }
                _ => login.push(word.replace('\\', "\\\\").replace(' ', "\\ ")),
            }
        }
        if !login.is_empty() {
            self.config.options(login.join(" "));
        }
    }

    /// Uses `set_config`, which parses a list such as a `search_path` as the login does.
    fn set(&mut self, name: &str, value: &str) {
        let literal = |text: &str| format!("E'{}'", text.replace('\\', "\\\\").replace('\'', "''"));
        self.setup.push(format!("select set_config({}, {}, false)", literal(name), literal(value)));
    }
}

/// Splits at whitespace that no backslash escapes.
fn words(options: &str) -> Vec<String> {
    let (mut words, mut word) = (Vec::new(), String::new());
    let mut characters = options.chars();
    while let Some(character) = characters.next() {
        match character {
            '\\' => word.extend(characters.next()),
            space if space.is_whitespace() => words.push(std::mem::take(&mut word)),
            other => word.push(other),
        }
    }
    words.push(word);
    words.retain(|word| !word.is_empty());
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(query: &str) -> Options {
        Options::parse(&DatabaseSettings::new(&format!("postgres://game@db/game?{query}"))).unwrap()
    }

    /// PgBouncer closes a connection whose login has `options`.
    #[test]
    fn settings_are_not_sent_in_the_login() {
        assert_eq!(parse("").config.get_options(), None);
        let options = parse("options=-c search_path=a,\\ b --work-mem=it's -cjit=on");
        assert_eq!(options.config.get_options(), None);
        let setup = options.setup.join(";");
        for wanted in ["E'search_path', E'a, b'", "E'work_mem', E'it''s'", "E'jit', E'on'"] {
            assert!(setup.contains(wanted), "{setup}");
        }
    }

    #[test]
    fn routing_options_stay_in_the_login() {
        let options = parse("options=endpoint%3Dep-1%20--cluster%3Dc-2%20-c%20jit%3Don");
        assert_eq!(options.config.get_options(), Some("endpoint=ep-1 --cluster=c-2"));
    }
}
