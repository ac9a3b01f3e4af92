//! `linkstead cert`: a certificate authority for a cluster, and certificates for its nodes.

mod authority;
mod files;

use std::path::{Path, PathBuf};

use base::NodeId;
use net::hello::Role;
use serde_json::json;

use crate::Failed;
pub use authority::{Authority, Issued};

/// Subcommands of `cert`.
#[derive(Debug, clap::Subcommand)]
pub enum Command {
    /// Create a cluster's certificate authority (CA): ca.pem for every node, and ca.key, needed only for
    /// issuing.
    Init {
        /// The directory to create it in.
        #[arg(long)]
        dir: PathBuf,
        /// The cluster's name, as in node.cluster.
        #[arg(long, default_value = "linkstead")]
        cluster: String,
        #[arg(long)]
        json: bool,
    },
    /// Issue a node's certificate: NODE.pem and NODE.key.
    Issue(Issue),
}

/// Options of `cert issue`.
#[derive(Debug, clap::Args)]
pub struct Issue {
    /// The directory that holds the CA.
    #[arg(long)]
    dir: PathBuf,
    /// The node's role: service-manager, global-cache, linkd, provider or control.
    #[arg(long, value_parser = role)]
    role: Role,
    /// The node's id, as in node.id.
    #[arg(long, value_parser = NodeId::new)]
    node: NodeId,
    /// Validity in days.
    #[arg(long, default_value_t = 365, value_parser = clap::value_parser!(u32).range(1..=3_650))]
    days: u32,
    /// An extra DNS name or address for players to verify. Can be repeated.
    #[arg(long = "name")]
    names: Vec<String>,
    /// Replace the node's existing certificate. A running node reloads it automatically.
    #[arg(long)]
    replace: bool,
    #[arg(long)]
    json: bool,
}

/// Runs a `cert` subcommand. Overwrites files only with `--replace`.
pub fn run(command: Command) -> Result<(), Failed> {
    match command {
        Command::Init { dir, cluster, json } => {
            let [cert, key] = init(&dir, &cluster)?;
            report(json, json!({ "cluster": cluster, "ca": cert, "key": key }), || {
                format!("created the CA of {cluster} in {}; keep {} secret", cert.display(), key.display())
            });
        }
        Command::Issue(issue) => {
            let authority = open(&issue.dir)?;
            let [cert, key] = write(&authority, &issue)?;
            let (role, node, cluster) = (issue.role.as_str(), &issue.node, &authority.cluster);
            let about = json!({
                "cluster": cluster, "role": role, "node": node.as_str(), "days": issue.days, "cert": cert, "key": key,
            });
            report(issue.json, about, || {
                format!(
                    "issued {} for {} {node} of cluster {cluster}, valid for {} days; its key is {}",
                    cert.display(),
                    issue.role.service_name(),
                    issue.days,
                    key.display()
                )
            });
        }
    }
    Ok(())
}

/// Parses a role on the command line.
pub fn role(text: &str) -> Result<Role, String> {
    let role = Role::ALL.into_iter().find(|role| role.service_name() == text);
    role.ok_or_else(|| "the roles are service-manager, global-cache, linkd, provider and control".to_owned())
}

/// Creates a cluster's CA in `dir`.
fn init(dir: &Path, cluster: &str) -> Result<[PathBuf; 2], Failed> {
    let (authority, key) = Authority::new(cluster).map_err(usage)?;
    files::write(dir, files::AUTHORITY, &authority.pem, &key, false).map_err(usage)
}

/// Loads the CA from `dir`.
fn open(dir: &Path) -> Result<Authority, Failed> {
    let (pem, key) = files::read(dir, files::AUTHORITY).map_err(|error| {
        Failed::Usage(format!("{error:#}; create the CA with: linkstead cert init --dir {}", dir.display()))
    })?;
    Authority::read(&pem, &key).map_err(usage)
}

fn write(authority: &Authority, issue: &Issue) -> Result<[PathBuf; 2], Failed> {
    let Issue { dir, role, node, days, names, replace, .. } = issue;
    if node.as_str() == files::AUTHORITY {
        return Err(Failed::Usage(
            "a node can't be called ca: its files would overwrite the CA's".to_owned(),
        ));
    }
    let issued = authority.issue(*role, node, names, *days).map_err(usage)?;
    files::write(dir, node.as_str(), &issued.cert, &issued.key, *replace).map_err(usage)
}

/// Creates the CA of `cluster` and these nodes' certificates in `dir`, where missing.
pub fn provide(dir: &Path, cluster: &str, nodes: &[(Role, NodeId)]) -> Result<(), Failed> {
    let [ca, _] = files::paths(dir, files::AUTHORITY);
    if !ca.exists() {
        init(dir, cluster)?;
    }
    for (role, node) in nodes {
        if files::paths(dir, node.as_str()).iter().any(|path| path.exists()) {
            continue;
        }
        let (dir, node, names) = (dir.to_owned(), node.clone(), Vec::new());
        let issue = Issue { dir, role: *role, node, days: 365, names, replace: false, json: false };
        write(&open(&issue.dir)?, &issue)?;
    }
    Ok(())
}

fn usage(error: anyhow::Error) -> Failed {
    Failed::Usage(format!("{error:#}"))
}

fn report(json: bool, about: serde_json::Value, text: impl FnOnce() -> String) {
    if json {
        println!("{about}");
    } else {
        println!("{}", text());
    }
}
