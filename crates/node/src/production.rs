//! The checks of `check-config --production` that all roles share. A node starts with these settings, but they
//! are risks for a live game. The key of a finding is also the name by which an operator accepts it.

use std::net::SocketAddr;

use crate::config::{BadSetting, LogFormat, NodeConfig, RaftConfig};

/// Returns a finding for each rule that is broken. A rule is a key in `section`, whether it is broken, and why it matters.
pub fn findings<const N: usize>(section: &str, rules: [(&str, bool, &str); N]) -> Vec<BadSetting> {
    let broken = rules.into_iter().filter(|(_, is_broken, _)| *is_broken);
    broken.map(|(key, _, why)| BadSetting::new(section, key, why)).collect()
}

/// Checks `[node]`, and the ports of a role against this machine's ephemeral range.
pub fn check(config: &NodeConfig, listeners: &[Option<SocketAddr>]) -> Vec<BadSetting> {
    let dir = &config.tls.dir;
    let has_ca_key = !dir.as_os_str().is_empty() && dir.join("ca.key").exists();
    let mut found = findings(
        "node",
        [
            ("insecure", config.insecure, "any local process can join the cluster; set node.tls instead"),
            (
                "profile",
                config.profile == "dev",
                "`dev` removes the waits that make restarts safe; remove it",
            ),
            (
                "tls.dir",
                has_ca_key,
                "it contains ca.key, which can sign for any node; move it off this machine",
            ),
            (
                "stop.propagation",
                config.stop.propagation.0.is_zero(),
                "a stop closes the ports before other nodes and load balancers notice it; use 5s",
            ),
            (
                "log.format",
                config.log.format != LogFormat::Json,
                "log collectors lose the fields of text; use json",
            ),
        ],
    );

    let name = "net.ipv4.ip_local_port_range";
    if let [first, last] = sysctl(name)[..]
        && let Some(addr) =
            listeners.iter().flatten().find(|addr| (first..=last).contains(&addr.port().into()))
    {
        let why = format!(
            "an outgoing connection can take port {} during a restart; use one below {first}",
            addr.port()
        );
        found.push(BadSetting::new("sysctl", name, why));
    }
    found
}

/// Checks that a Raft group survives the loss of a member. A member that is added later lists none.
pub fn check_raft(section: &str, raft: &RaftConfig) -> Vec<BadSetting> {
    let why = "a Raft group of fewer than three members stops when one fails; list three";
    findings(section, [("raft.members", matches!(raft.members.len(), 1 | 2), why)])
}

/// Checks that a parameter of this machine's kernel is at least `min`. `risk` is the effect of a lower value.
pub fn check_sysctl(name: &str, min: u64, risk: &str) -> Option<BadSetting> {
    let value = sysctl(name).first().copied().filter(|value| *value < min)?;
    Some(BadSetting::new("sysctl", name, format!("with {value}, {risk}; raise it to {min}")))
}

/// Returns no numbers on a system that does not have the parameter.
fn sysctl(name: &str) -> Vec<u64> {
    let text = std::fs::read_to_string(format!("/proc/sys/{}", name.replace('.', "/"))).unwrap_or_default();
    text.split_whitespace().filter_map(|word| word.parse().ok()).collect()
}

/// Accepts the findings whose key is in `allowed`, or is below one of those, as `node.insecure` is below `node`.
///
/// # Errors
///
/// Returns the other findings, one per line.
pub fn verdict(findings: &[BadSetting], allowed: &[String]) -> Result<(), String> {
    let is_allowed = |key: &str| allowed.iter().any(|it| format!("{key}.").starts_with(&format!("{it}.")));
    let open = findings.iter().filter(|finding| !is_allowed(&finding.key));
    let lines: String = open.map(|BadSetting { key, why }| format!("{key}: {why}\n")).collect();
    if lines.is_empty() {
        return Ok(());
    }
    Err(format!("{lines}not ready for production; correct each finding, or accept it with --allow KEY"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_keys_and_sections_are_accepted() {
        let found = findings("node", [("log.format", true, "a risk"), ("insecure", false, "")]);
        for (allowed, passes) in [("node.log.format", true), ("node", true), ("node.lo", false), ("", false)]
        {
            assert_eq!(verdict(&found, &[allowed.to_owned()]).is_ok(), passes, "{allowed}");
        }
    }

    #[cfg(target_os = "linux")]
    #[test]
    fn kernel_parameters_are_read() {
        assert!(check_sysctl("net.core.somaxconn", u64::MAX, "a risk").is_some());
        assert!(check_sysctl("net.core.somaxconn", 1, "a risk").is_none());

        let name = "net.ipv4.ip_local_port_range";
        let first = sysctl(name)[0] as u16;
        for (port, is_ephemeral) in [(first, true), (first - 1, false)] {
            let found = check(&NodeConfig::default(), &[Some(([0, 0, 0, 0], port).into())]);
            assert_eq!(found.iter().any(|finding| finding.key.ends_with(name)), is_ephemeral);
        }
    }
}
