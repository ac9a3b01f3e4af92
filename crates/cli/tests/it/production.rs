//! `check-config --production` for each role.

use crate::process::output;

/// Returns the keys of the findings, without those of this machine's kernel.
fn findings(role: &str, settings: &[&str], allowed: &[&str]) -> Vec<String> {
    let mut args = vec!["check-config", "--production", "--allow=sysctl", "--role", role];
    args.extend(["node.insecure=true"].iter().chain(settings).flat_map(|setting| ["--set", *setting]));
    args.extend(allowed.iter().flat_map(|key| ["--allow", *key]));
    let (code, _, err) = output(&args);

    let keys =
        err.lines().filter_map(|line| line.split(' ').find(|word| word.contains('.'))?.strip_suffix(':'));
    let keys: Vec<_> = keys.map(str::to_owned).collect();
    assert_eq!(code, if keys.is_empty() { 0 } else { 2 }, "{err}");
    keys
}

#[test]
fn development_defaults_are_findings() {
    assert_eq!(findings("global-cache", &[], &[]), ["node.insecure"]);
    assert_eq!(findings("service-manager", &[], &["node"]), ["service_manager.store"]);
    assert_eq!(findings("linkd", &["linkd.auth=open"], &["node"]), ["linkd.auth", "linkd.per_address_max"]);
    assert_eq!(findings("provider", &[], &["node"]), ["provider.records.backend"]);
}

#[test]
fn corrected_and_accepted_findings_pass() {
    let settings = [
        "linkd.auth=module",
        "linkd.websocket.trusted_proxies=127.0.0.1",
        "linkd.websocket.origins=https://game.example",
    ];
    assert!(findings("linkd", &settings, &["node.insecure"]).is_empty());
}

#[test]
fn production_check_needs_a_role() {
    let (code, _, err) = output(&["check-config", "--production", "--set", "node.insecure=true"]);
    assert!(code == 2 && err.contains("add --role"), "{err}");
}
