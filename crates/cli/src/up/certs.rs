//! The certificates of `up`: in memory for one run, or in a directory shared with other processes.

use std::sync::Arc;

use base::NodeId;
use dev::{Credentials, Error};
use net::hello::Role;
use node::tls::NodeSecurity;

use super::Options;
use crate::Failed;
use crate::cert::{self, Authority};

/// Creates the certificates. With `--certs`, writes any that are missing from the directory. Returns `None` if
/// other processes must join and there is no directory.
pub fn credentials(options: &Options, cluster: &str) -> Result<Option<Credentials>, Failed> {
    let Some(dir) = options.certs.clone() else {
        if options.game().is_none() {
            return Ok(None);
        }
        let (authority, _) = Authority::new(cluster)?;
        return Ok(Some(Arc::new(move |_, role, node| {
            let security = authority.security(role, node).map_err(Error::failed_to("issue a certificate"))?;
            Ok(NodeSecurity::without_files(security))
        })));
    };
    let mut nodes = Vec::new();
    for (role, name, count) in [
        (Role::Directory, "service-manager", options.service_managers),
        (Role::Arbiter, "global-cache", options.global_caches),
        (Role::Linkd, "linkd", options.linkds),
        (Role::Provider, "game", options.providers),
        (Role::Control, "control", options.controls),
    ] {
        for number in 1..=count {
            nodes.push((role, id(&format!("{name}-{number}"))?));
        }
    }
    cert::provide(&dir, cluster, &nodes)?;
    Ok(Some(Arc::new(move |config, role, node| {
        let mut config = config.clone();
        config.tls.dir.clone_from(&dir);
        node::tls::secure(&config, role, node).map_err(Error::usage)
    })))
}

fn id(name: &str) -> Result<NodeId, Failed> {
    NodeId::new(name).map_err(|error| Failed::Usage(error.to_string()))
}
