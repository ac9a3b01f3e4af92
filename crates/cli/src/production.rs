//! `check-config --production`: the items of the production checklist that a program can check.

use net::hello::Role;
use node::production::{self, findings};
use service_manager::config::StoreKind;

use crate::Failed;
use crate::config::{ConfigSources, Start, listeners, raft};

/// Fails if the node has a finding that is not among `allowed`.
pub async fn check(sources: &ConfigSources, role: Option<Role>, allowed: &[String]) -> Result<(), Failed> {
    let role = role.ok_or_else(|| Failed::Usage("--production checks one node; add --role ROLE".into()))?;
    let Start { config, extra, ops, probes, prepared, .. } = sources.prepare(role)?;
    let ports = listeners(&config, &extra, role).1.into_iter().map(|(_, addr)| addr);
    let ports: Vec<_> = ports.chain([Some(ops), probes]).collect();

    sources.advise(role)?;
    production::advise_ops(&config.node, &prepared.security.security);

    let mut found = production::check(&config.node, &ports);
    if let Some((section, raft, _)) = raft(&config, role) {
        found.extend(production::check_raft(section, raft));
    }
    found.extend(match role {
        Role::Directory => {
            let is_volatile = config.service_manager.store == StoreKind::Memory;
            let why = "a restart forgets used tickets and epochs; use raft, or redb for a single instance";
            findings("service_manager", [("store", is_volatile, why)])
        }
        Role::Linkd => config.linkd.check_production(&extra.linkd),
        Role::Provider => linkstead::program::check_records(&config.provider).await,
        Role::Control => extra.control.check_production(),
        Role::Arbiter => Vec::new(),
    });
    production::verdict(&found, allowed).map_err(Failed::Usage)
}
