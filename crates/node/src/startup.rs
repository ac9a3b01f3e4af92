//! The checks that precede every role's start. `check-config` runs the same functions, so it fails when the
//! start would. Nothing here changes a file or keeps a port, so it is safe next to a running node.

use std::net::{IpAddr, SocketAddr};
use std::path::Path;

use base::NodeId;
use net::hello::Role;
use tokio_util::sync::CancellationToken;

use crate::config::{BadSetting, Loaded, NodeConfig, Problem, RaftConfig, address};
use crate::ops::{self, Ops, Readiness};
use crate::telemetry::{self, TelemetryError};
use crate::tls::{self, NodeSecurity};

/// A node whose `[node]` section and listen addresses are valid for its role.
#[derive(Debug)]
#[non_exhaustive]
pub struct Prepared {
    pub node: NodeId,
    pub security: NodeSecurity,
}

/// Returns the errors of `[node]` that do not depend on the role.
pub fn check(config: &NodeConfig) -> Vec<BadSetting> {
    let mut bad = Vec::new();
    let mut refuse = |key, why: Option<String>| bad.extend(why.map(|why| BadSetting::new("node", key, why)));
    let level = telemetry::filter::parse(&config.log.level).err().map(|error| error.to_string());
    refuse("log.level", level.map(|text| text.trim_start_matches("node.log.level: ").to_owned()));
    refuse("id", NodeId::new(&config.id).err().filter(|_| !config.id.is_empty()).map(|why| why.to_string()));
    refuse("grace", config.budgets().check().err().map(|why| why.to_string()));
    refuse("ops", config.ops.and_then(|addr| config.refuse_ops(addr)));
    refuse("watchdog.timeout", config.watchdog.refuse_timeout().map(str::to_owned));
    bad
}

/// Returns the settings that a node runs with, but that are ambiguous or cannot have their intended effect.
pub fn warnings<T>(loaded: &Loaded<T>, config: &NodeConfig) -> Vec<Problem> {
    let mut warnings = loaded.warnings().to_vec();
    let mut warn = |key, why: String| warnings.push(loaded.problem(key, why));
    for why in telemetry::level_warnings(&config.log) {
        warn("node.log.level", why);
    }
    let host = &config.host;
    if !address::is_host(host) || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_unspecified()) {
        let why = "use this machine's name or IP address, without a scheme or port";
        warn("node.host", format!("other machines cannot dial {host:?}; {why}"));
    }
    if config.cluster.is_empty() {
        warn(
            "node.cluster",
            "the name is empty, so only nodes that also have no name accept this one".to_owned(),
        );
    }
    if config.stop.save.0.is_zero() {
        warn(
            "node.stop.save",
            "0s leaves a stop no time to save anything; use a value such as 5s".to_owned(),
        );
    }
    if config.reconnect.first.0.is_zero() {
        warn("node.reconnect.first", "0s retries without any backoff; use a value such as 200ms".to_owned());
    }
    warnings
}

/// Validates `[node]` for `role`, and loads the certificates. `id` is the node's name, and `listeners` has
/// the key and address of each port that the role opens. Needs a runtime.
///
/// # Errors
///
/// Returns every setting with which the node cannot start. A port that is in use is not among them, because
/// the node that is about to be replaced may hold it.
pub fn prepare(
    config: &NodeConfig,
    role: Role,
    id: &str,
    listeners: &[(&str, Option<SocketAddr>)],
) -> Result<Prepared, Vec<BadSetting>> {
    let mut bad = check_listeners(listeners);
    if role != Role::Directory
        && let Err(unusable) = service_managers(config)
    {
        bad.push(unusable);
        return Err(bad);
    }
    let node = NodeId::new(id).map_err(|why| BadSetting::new("node", "id", why.to_string()));
    match node.and_then(|node| Ok(Prepared { security: tls::secure(config, role, &node)?, node })) {
        Ok(prepared) if bad.is_empty() => Ok(prepared),
        prepared => Err(bad.into_iter().chain(prepared.err()).collect()),
    }
}

/// Checks that at least one address of a service manager can be dialled.
///
/// # Errors
///
/// Gives the fault of each address.
pub fn service_managers(config: &NodeConfig) -> Result<(), BadSetting> {
    let faults: Option<Vec<_>> =
        config.service_manager.iter().map(|addr| address::why_not_peer(addr)).collect();
    let why = match faults {
        None => return Ok(()),
        Some(faults) if faults.is_empty() => "no service manager is listed; add its HOST:PORT".to_owned(),
        Some(faults) => faults.join("; "),
    };
    Err(BadSetting::new("node", "service_manager", why))
}

fn check_listeners(listeners: &[(&str, Option<SocketAddr>)]) -> Vec<BadSetting> {
    let listeners: Vec<_> = listeners.iter().filter_map(|(key, addr)| Some((*key, (*addr)?))).collect();
    // A socket on `::` also takes the IPv4 port.
    let covers = |a: IpAddr, b: IpAddr| a == b || (a.is_unspecified() && (a.is_ipv6() || b.is_ipv4()));
    let mut bad = Vec::new();
    for (index, &(key, addr)) in listeners.iter().enumerate() {
        let clashes = |(_, other): &&(&str, SocketAddr)| {
            let overlaps = covers(addr.ip(), other.ip()) || covers(other.ip(), addr.ip());
            addr.port() != 0 && addr.port() == other.port() && overlaps
        };
        let mut any_port = addr;
        any_port.set_port(0);
        let why = match (listeners[..index].iter().find(clashes), net::Tcp::listen(any_port)) {
            (Some((other, _)), _) => {
                format!("{other} also uses port {}; give each its own port", addr.port())
            }
            (None, Err(error)) if error.kind() == std::io::ErrorKind::AddrNotAvailable => format!(
                "failed to listen on {addr}: this machine does not have that address; use one that it has, \
                 or :{} for all interfaces",
                addr.port()
            ),
            (None, _) => continue,
        };
        bad.push(BadSetting { key: key.to_owned(), why });
    }
    bad
}

/// Returns the errors of `section.raft` for the member `id`. `port` is the service's default Raft port.
pub fn check_raft(
    config: &NodeConfig,
    section: &str,
    raft: &RaftConfig,
    id: &str,
    port: u16,
) -> Vec<BadSetting> {
    let founders = raft.founders().unwrap_or_default();
    let is_missing = !founders.is_empty() && founders.iter().all(|(node, _)| node.as_str() != id);
    let missing =
        is_missing.then(|| format!("{id} is not among the members of its group; add it, or set node.id"));
    let found = [
        ("raft.listen", config.refuse_beyond_loopback(raft.listen_or(port))),
        ("raft.members", missing),
        ("raft.data_dir", refuse_data_dir(&raft.data_dir)),
    ];
    found.into_iter().filter_map(|(key, why)| Some(BadSetting::new(section, key, why?))).collect()
}

/// Returns the reason this process can neither write to `dir` nor create it.
pub fn refuse_data_dir(dir: &Path) -> Option<String> {
    let existing = dir.ancestors().find(|path| path.symlink_metadata().is_ok()).unwrap_or(Path::new("."));
    let why = match platform::files::check_writable(existing) {
        _ if !existing.is_dir() => "is not a directory".to_owned(),
        Err(error) => format!("is not writable: {error}"),
        Ok(()) => return None,
    };
    Some(format!("failed to use {} as a data directory: {} {why}", dir.display(), existing.display()))
}

/// Starts logging, and logs the configuration's `warnings`. Needs a runtime.
///
/// # Errors
///
/// Fails if the log level is invalid.
pub fn begin(config: &NodeConfig, warnings: &[Problem]) -> Result<(), TelemetryError> {
    platform::signals::survive_file_size_limit();
    telemetry::logs(&config.log)?;
    warnings.iter().for_each(|warning| telemetry::repeats::warn_unlimited(warning));
    crate::clock::warn_if_behind();
    Ok(())
}

/// Prints the configuration's `warnings` to standard error, for a command that starts no log.
pub fn print_warnings(warnings: &[Problem]) {
    warnings.iter().for_each(|warning| crate::output::error_line(&format!("warning: {warning}")));
    crate::output::flush();
}

/// Shows the configuration's `warnings` on the ops port.
pub fn show_warnings(warnings: &[Problem], readiness: &Readiness) {
    if !warnings.is_empty() {
        readiness.warn("config", warnings.iter().map(Problem::to_string).collect::<Vec<_>>().join("\n"));
    }
}

/// Opens `node.probes`, if it is set, and serves it until `cancel`.
///
/// # Errors
///
/// Fails if the port cannot be opened.
pub fn open_probes(
    addr: Option<SocketAddr>,
    ops: &Ops,
    cancel: &CancellationToken,
) -> Result<(), BadSetting> {
    let Some(addr) = addr else { return Ok(()) };
    let listener =
        net::Tcp::listen(addr).map_err(|why| BadSetting::new("node", "probes", why.to_string()))?;
    tracing::info!(addr = %listener.local_addr().unwrap_or(addr), "serving probes");
    let serving = ops::serve_probes(listener, ops.clone(), cancel.clone());
    tokio::spawn(async move {
        if let Err(error) = serving.await {
            tracing::error!(%error, "the probe port failed; restart this node");
        }
    });
    Ok(())
}

/// Returns the address at which operators reach an ops port that listens on `addr`.
pub fn ops_address(config: &NodeConfig, addr: SocketAddr) -> String {
    advertised(&config.host, addr)
}

/// Returns `addr`, with `host` in place of a wildcard. An IPv6 address gets brackets.
pub(crate) fn advertised(host: &str, addr: SocketAddr) -> String {
    match (addr.ip().is_unspecified(), host.parse::<IpAddr>()) {
        (false, _) => addr.to_string(),
        (true, Ok(ip)) => SocketAddr::new(ip, addr.port()).to_string(),
        (true, Err(_)) => format!("{host}:{}", addr.port()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn overlapping_listeners_are_refused() {
        for (first, second, clashes) in [
            ("127.0.0.1:7", "127.0.0.1:7", true),
            ("127.0.0.1:7", "0.0.0.0:7", true),
            ("127.0.0.1:7", "127.0.0.2:7", false),
            ("127.0.0.1:7", "127.0.0.1:8", false),
            ("127.0.0.1:0", "127.0.0.1:0", false),
        ] {
            let bad = check_listeners(&[("a", first.parse().ok()), ("b", second.parse().ok()), ("c", None)]);
            assert_eq!(bad.len(), usize::from(clashes), "{first} {second}: {bad:?}");
        }
    }

    #[test]
    fn advertised_ipv6_host_has_brackets() {
        let addresses =
            ["fd00::5", "10.0.0.5", "pod"].map(|host| advertised(host, "[::]:7".parse().unwrap()));
        assert_eq!(addresses, ["[fd00::5]:7", "10.0.0.5:7", "pod:7"]);
    }

    #[test]
    fn one_usable_service_manager_is_enough() {
        let check = |addrs: &[&str]| {
            let service_manager = addrs.iter().map(ToString::to_string).collect();
            service_managers(&NodeConfig { service_manager, ..NodeConfig::default() }).map_err(|bad| bad.why)
        };
        for good in ["sm-1.internal:7720", "[::1]:7720", "::1:7720", "10.0.0.1:1"] {
            assert_eq!(check(&["http://a:1", good]), Ok(()));
        }
        for (bad, cause) in [
            ("http://a:1", "URL"),
            ("a", "no port"),
            ("[::1]", "no port"),
            ("a:0", "port 0"),
            ("a/b:1", "host"),
        ] {
            assert!(check(&[bad]).is_err_and(|why| why.contains(cause)), "{bad}");
        }
        assert!(check(&[]).is_err());
    }

    #[test]
    fn data_dir_may_be_missing_but_not_below_a_file() {
        let dir = tempfile::tempdir().unwrap();
        std::fs::write(dir.path().join("file"), "").unwrap();
        assert_eq!(refuse_data_dir(&dir.path().join("a/b")), None);
        assert!(!dir.path().join("a").exists());
        for path in ["file", "file/a"] {
            assert!(refuse_data_dir(&dir.path().join(path)).unwrap().ends_with("file is not a directory"));
        }
    }
}
