//! The root configuration and the flags that select its sources.

use std::io::Write;
use std::path::PathBuf;

use clap::Args;
use linkd::config::LinkdSection;
use linkstead::launch::ProviderSection;
use linkstead::launch::resolve::{Resolved, Start, resolve};
use net::hello::Role;
use node::config::{self, CommandKind, Findings, Loaded, NodeConfig, Problem, Section, Sources};
use node::startup::{self, print_warnings};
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
    pub provider: linkstead::embedding::Config,
    pub control: control::Config,
}

/// The sections besides `[node]`. Every role checks the values of all, since nodes share their files.
#[derive(Default)]
pub(crate) struct Sections {
    pub service_manager: ServiceManagerConfig,
    pub global_cache: global_cache::Config,
    pub linkd: LinkdSection,
    pub provider: ProviderSection,
    pub control: control::config::ControlSection,
}

impl Sections {
    fn all(&mut self) -> [&mut dyn Section; 5] {
        [
            &mut self.service_manager,
            &mut self.global_cache,
            &mut self.linkd,
            &mut self.provider,
            &mut self.control,
        ]
    }

    /// Returns the section that a role runs, and its default ops port.
    fn of(&mut self, role: Role) -> (&mut dyn Section, u16) {
        match role {
            Role::Directory => (&mut self.service_manager, service_manager::config::OPS_PORT),
            Role::Arbiter => (&mut self.global_cache, global_cache::config::OPS_PORT),
            Role::Linkd => (&mut self.linkd, 7702),
            Role::Provider => (&mut self.provider, 7703),
            Role::Control => (&mut self.control, 7704),
        }
    }
}

/// The configuration sources given on the command line.
#[derive(Debug, Clone, Default, Args)]
pub struct ConfigSources {
    /// A TOML file to apply on top of linkstead.toml. Can be repeated; later files take precedence.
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
    /// Returns whether no file, flag or variable has a setting.
    pub(crate) fn is_empty(&self) -> bool {
        let Sources { project, files, profile, env, set, .. } = self.sources(CommandKind::Tool);
        let has_variable =
            env.iter().any(|(name, _)| name.starts_with(config::ENV_PREFIX) && name.contains("__"));
        project.is_none() && files.is_empty() && profile.is_none() && set.is_empty() && !has_variable
    }

    pub(crate) fn sources(&self, kind: CommandKind) -> Sources {
        let presets =
            [config::PRESETS, service_manager::PRESETS, global_cache::PRESETS, linkstead::embedding::PRESETS]
                .concat();
        Sources {
            kind: Some(kind),
            project: config::project_file(),
            files: self.config.clone(),
            profile: self.profile.clone(),
            env: config::environment(),
            set: self.set.clone(),
            presets,
            // Only the game's own program knows its keys.
            tolerated: vec!["game".to_owned()],
        }
    }

    pub(crate) fn resolve(
        &self,
        kind: CommandKind,
        role: Option<Role>,
    ) -> Result<(Resolved, Sections), Failed> {
        let mode = |loaded: &mut Loaded<()>| {
            ProviderSection::order_thresholds(loaded)?;
            if role == Some(Role::Control) {
                // It dials no service manager.
                loaded.ignore("node.service_manager");
            }
            Ok(())
        };
        let mut sections = Sections::default();
        let resolved = resolve(&self.sources(kind), &mode, &mut sections.all());
        Ok((resolved.map_err(lines)?, sections))
    }

    /// Loads and validates the configuration, reporting all errors together.
    pub fn load(&self) -> Result<Loaded<Config>, Failed> {
        let (Resolved { node, loaded, .. }, sections) = self.resolve(CommandKind::Tool, None)?;
        let Sections { service_manager, global_cache, linkd, provider, control } = sections;
        let config = Config {
            node,
            service_manager,
            global_cache,
            linkd: linkd.config,
            provider: provider.config,
            control: control.config,
        };
        Ok(loaded.with_config(config))
    }

    /// Like [`load`](Self::load), but also validates the files that the configuration names; with `role`, runs
    /// every check of that role's start. Prints warnings to standard error.
    pub fn check(&self, role: Option<Role>) -> Result<(), Failed> {
        let Some(role) = role else { return self.check_files() };

        // The check of the listen addresses needs a runtime, and the caller may already be inside one.
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build();
        let runtime = runtime.map_err(|error| Failed::Running(error.into()))?;
        let prepared = {
            let _entered = runtime.enter();
            self.prepare(role)
        };
        runtime.shutdown_background();
        prepared.map(|(start, _)| start.print_warnings())
    }

    /// Validates the files that every machine of a cluster has.
    fn check_files(&self) -> Result<(), Failed> {
        let (resolved, mut sections) = self.resolve(CommandKind::Production, None)?;
        let Resolved { node, loaded, .. } = &resolved;
        let mut found = Findings::default();
        found.errors.extend(node::tls::check(node).err());
        // An empty list is right for a service manager.
        found
            .errors
            .extend(startup::service_managers(node).err().filter(|_| !node.service_manager.is_empty()));
        sections.linkd.open_files(&mut found);

        print_warnings(&[resolved.warnings(&[]), loaded.locate(found.service_warnings)].concat());
        if found.errors.is_empty() { Ok(()) } else { Err(lines(loaded.locate(found.errors))) }
    }

    /// `check-config --production`. Fails if the node has a finding that is not among `allowed`.
    pub(crate) async fn check_production(&self, role: Role, allowed: &[String]) -> Result<(), Failed> {
        let (start, mut sections) = self.prepare(role)?;
        start.print_warnings();

        let mut found = start.check_production(&[sections.of(role).0]);
        if role == Role::Provider {
            found.extend(sections.provider.check_storage(None).await);
        }
        node::production::verdict(&found, allowed).map_err(Failed::Usage)
    }

    /// Loads the configuration and runs every check of `role` that needs no other node. Needs a runtime.
    pub(crate) fn prepare(&self, role: Role) -> Result<(Start, Sections), Failed> {
        let (resolved, mut sections) = self.resolve(CommandKind::Production, Some(role))?;
        // A control instance without a certificate gets a new UUID, so that all instances can share one configuration.
        let is_anonymous = role == Role::Control && !resolved.node.tls.is_set();
        let id = if is_anonymous { control::fresh_id().to_string() } else { default_id(role).to_owned() };

        let (section, ops_port) = sections.of(role);
        let start = resolved.prepare(role, &id, ops_port, &mut [section]).map_err(lines)?;
        Ok((start, sections))
    }

    /// Prints the effective configuration of one role or of all, and its warnings to standard error.
    pub fn print(&self, role: Option<Role>) -> Result<(), Failed> {
        let (resolved, mut sections) = self.resolve(CommandKind::Tool, role)?;
        print_warnings(&resolved.warnings(&[]));

        let text = match role {
            Some(role) => resolved.print(&[sections.of(role).0]),
            None => resolved.print(&sections.all()),
        };
        let text = text.map_err(anyhow::Error::msg)?;
        match std::io::stdout().write_all(text.as_bytes()) {
            Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => {
                Err(Failed::Running(error.into()))
            }
            _ => Ok(()),
        }
    }
}

pub(crate) fn lines(problems: Vec<Problem>) -> Failed {
    Failed::Usage(problems.iter().map(Problem::to_string).collect::<Vec<_>>().join("\n"))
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
