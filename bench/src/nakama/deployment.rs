//! The processes of a game in each of its forms. It has no client.

use std::time::Duration;

use anyhow::{Context, Result, ensure};
use servers::Server;
use servers::cluster::get;

use super::product::DATABASE;
use crate::cluster::{self, Cluster, Node, ONE_ADDRESS, POLL, Plan};
use crate::process::{self, Part, free_addr};
use crate::records::Storage;

/// The default ones, in place of the longer ones that a layout gives its providers.
const DEFAULT_THRESHOLDS: &str = "provider.overload.threshold=20ms provider.overload.overload=40ms";
/// An idle provider updates its metrics once a second.
const METRICS_DELAY: Duration = Duration::from_millis(1_100);

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Form {
    /// One process.
    Serve,
    /// A linkd, a provider, a service manager and a global cache.
    Cluster,
}

impl Form {
    /// Returns the subject of its rows.
    pub fn subject(self) -> &'static str {
        match self {
            Self::Serve => "serve",
            Self::Cluster => "linkstead",
        }
    }
}

pub enum Deployment {
    Serve { process: Part, ops: String, database: Box<Server> },
    Cluster { linkd: Box<Node>, cluster: Box<Cluster> },
}

impl Deployment {
    /// Returns once players can log in at `addr`. `game` has settings, separated by spaces.
    pub async fn start(
        form: Form,
        program: &'static str,
        database: Server,
        addr: &str,
        game: &str,
    ) -> Result<Self> {
        match form {
            Form::Serve => Self::start_serve(program, database, addr, game).await,
            Form::Cluster => Self::start_cluster(program, database, addr, game).await,
        }
    }

    async fn start_serve(program: &str, database: Server, addr: &str, game: &str) -> Result<Self> {
        let ops = free_addr()?;
        let console = free_addr()?;
        let url = database.create(DATABASE)?;
        let settings = format!(
            "node.log.format=text node.log.level=error node.ops={ops} \
             linkd.listen={addr} linkd.ws_listen=off linkd.auth=module provider.max_online_new=1000000 \
             control.http.listen={console} provider.records.backend=postgres provider.records.url={url} {game}"
        );
        let mut command = cluster::provider(program)?;
        command
            .arg("serve")
            .args(settings.split_whitespace().chain(ONE_ADDRESS).flat_map(|it| ["--set", it]));
        let process = process::start_silent(command, &ops).await?;

        let is_ready = async || {
            let (head, body) = get(&ops, "/readyz").await?;
            ensure!(head.starts_with("http/1.1 200"), "{body}");
            Ok(())
        };
        POLL.try_until("`serve` is ready", is_ready).await?;
        Ok(Self::Serve { process, ops, database: Box::new(database) })
    }

    async fn start_cluster(program: &'static str, database: Server, addr: &str, game: &str) -> Result<Self> {
        let plan = Plan {
            program,
            module: "Cards",
            providers: 1,
            storage: Storage::Postgres,
            node_settings: "node.log.level=error",
            provider_settings: &format!("{game} {DEFAULT_THRESHOLDS}"),
            provider_environment: &[],
        };

        let mut cluster = Box::new(Cluster::start_on(&plan, Some(database)).await?);
        let linkd = Box::new(cluster.linkd("linkd", addr, "linkd.auth=module").await?);
        Ok(Self::Cluster { linkd, cluster })
    }

    pub fn pids(&self) -> Result<Vec<u32>> {
        match self {
            Self::Serve { process, .. } => Ok(vec![process.pid()]),
            Self::Cluster { linkd, cluster } => {
                cluster.services.iter().chain(&cluster.providers).chain([&**linkd]).map(Node::pid).collect()
            }
        }
    }

    pub fn database(&self) -> &Server {
        match self {
            Self::Serve { database, .. } => database,
            Self::Cluster { cluster, .. } => {
                cluster.database.as_ref().expect("the cluster has started on one")
            }
        }
    }

    /// Returns a metric of the provider.
    pub async fn metric(&self, name: &str) -> Result<f64> {
        let ops = match self {
            Self::Serve { ops, .. } => ops,
            Self::Cluster { cluster, .. } => &cluster.providers[0].ops,
        };

        tokio::time::sleep(METRICS_DELAY).await;
        let (_, metrics) = get(ops, "/metrics").await?;
        let value =
            metrics.lines().find_map(|line| line.strip_prefix(name)?.rsplit(' ').next()?.parse().ok());
        value.with_context(|| format!("the provider has no metric {name}"))
    }
}
