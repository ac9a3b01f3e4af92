//! The root configuration and the flags that select its sources.

use std::path::PathBuf;

use base::NodeId;
use clap::Args;
use net::hello::Role;
use node::config::{self, Loaded, NodeConfig, Problem, Sources};
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use service_manager::ServiceManagerConfig;

use crate::Failed;

/// Every section that a file may have.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Config {
    pub node: NodeConfig,
    pub service_manager: ServiceManagerConfig,
    pub global_cache: global_cache::Config,
    pub linkd: linkd::Config,
    pub provider: linkstead::Config,
}

/// The keys that have no field in [`Config`].
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Extra {
    pub linkd: linkd::config::Extra,
}

impl Extra {
    pub fn of(loaded: &Loaded<Config>) -> Result<Self, Failed> {
        loaded.extra().map_err(|problems| {
            Failed::Usage(problems.iter().map(Problem::to_string).collect::<Vec<_>>().join("\n"))
        })
    }
}

/// The configuration sources given on the command line.
#[derive(Debug, Clone, Default, Args)]
pub struct ConfigSources {
    /// A TOML file. Can be repeated; later files take precedence.
    #[arg(long)]
    pub config: Vec<PathBuf>,
    /// The profile to apply on top of the files; `dev` is built in.
    #[arg(long)]
    pub profile: Option<String>,
    /// One setting, such as `linkd.listen=127.0.0.1:7810`. Can be repeated.
    #[arg(long, value_name = "KEY=VALUE")]
    pub set: Vec<String>,
}

impl ConfigSources {
    fn sources(&self) -> Sources {
        let presets =
            [config::PRESETS, service_manager::PRESETS, global_cache::PRESETS, linkstead::PRESETS].concat();
        Sources {
            files: self.config.clone(),
            profile: self.profile.clone(),
            env: config::environment(),
            set: self.set.clone(),
            presets,
            tolerated: Vec::new(),
        }
    }

    /// Loads and validates the configuration, reporting all errors together.
    pub fn load(&self) -> Result<Loaded<Config>, Failed> {
        let lines = |problems: Vec<Problem>| {
            let lines: Vec<_> = problems.iter().map(Problem::to_string).collect();
            Failed::Usage(lines.join("\n"))
        };
        let loaded = config::load::<Config>(&self.sources()).map_err(lines)?;
        let mut problems = Vec::new();
        let all = &loaded.config;
        let mut bad = all.service_manager.check().err().unwrap_or_default();
        bad.extend(all.global_cache.check().err().unwrap_or_default());
        bad.extend(all.linkd.check_with(&Extra::of(&loaded)?.linkd).err());
        bad.extend(all.provider.check().err());
        problems.extend(bad.iter().map(|bad| loaded.problem(&bad.key, &bad.why)));
        if let Err(bad) = all.node.budgets().check() {
            problems.push(loaded.problem("node.grace", bad.to_string()));
        }
        let listens = [
            ("service_manager.listen", Some(all.service_manager.listen)),
            ("global_cache.listen", Some(all.global_cache.listen)),
            ("linkd.provider_listen", Some(all.linkd.provider_listen)),
        ];
        if let Some(why) = all.node.ops.and_then(|addr| all.node.refuse_ops(addr)) {
            problems.push(loaded.problem("node.ops", why));
        }
        for (key, addr) in listens {
            if let Some(why) = addr.and_then(|addr| all.node.refuse_beyond_loopback(addr)) {
                problems.push(loaded.problem(key, why));
            }
        }
        if problems.is_empty() { Ok(loaded) } else { Err(lines(problems)) }
    }

    /// Like [`load`](Self::load), but also validates the certificates; with `role`, as that role does at
    /// startup.
    pub fn check(&self, role: Option<Role>) -> Result<(), Failed> {
        let loaded = self.load()?;
        let (node, linkd) = (&loaded.config.node, &loaded.config.linkd);
        let certificates = match role {
            Some(role) => {
                let id = if node.id.is_empty() { default_id(role) } else { &node.id };
                let id = NodeId::new(id).map_err(|error| Failed::Usage(format!("node.id: {error}")))?;
                node::tls::secure(node, role, &id).map(|_| ())
            }
            None => node::tls::check(node),
        };
        let mut bad = Vec::from_iter(certificates.err());
        if role.is_none_or(|role| role == Role::Linkd) {
            match linkd::check(linkd, &Extra::of(&loaded)?.linkd) {
                Ok(warnings) => warnings
                    .iter()
                    .for_each(|odd| eprintln!("warning: {}", loaded.problem(&odd.key, &odd.why))),
                Err(unusable) => bad.extend(unusable),
            }
        }
        let lines: Vec<_> = bad.iter().map(|bad| loaded.problem(&bad.key, &bad.why).to_string()).collect();
        if lines.is_empty() { Ok(()) } else { Err(Failed::Usage(lines.join("\n"))) }
    }

    pub fn print(&self) -> Result<(), Failed> {
        let loaded = self.load()?;
        let extra = Extra::of(&loaded)?;
        let text = config::print_config(&loaded.config).and_then(|text| config::print_extra(&text, &extra));
        let text = text.map_err(|error| Failed::Running(error.into()))?;
        print!("{text}");
        Ok(())
    }
}

/// Returns a role's default node id.
pub fn default_id(role: Role) -> &'static str {
    match role {
        Role::Directory => "service-manager-1",
        Role::Linkd => "linkd-1",
        Role::Provider => "provider-1",
        Role::Arbiter => "global-cache-1",
        Role::Control => "control-1",
    }
}

#[deprecated(note = "renamed to `ConfigSources`")]
#[doc(hidden)]
pub use self::ConfigSources as Given;
