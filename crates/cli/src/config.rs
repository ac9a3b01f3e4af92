//! The root configuration and the flags that select its sources.

use std::io::Write;
use std::net::SocketAddr;
use std::path::PathBuf;

use clap::Args;
use linkstead::dev::linkd_entries;
use linkstead::program::defaults::{DefaultsKey, advise_key, node_entries};
use net::hello::Role;
use node::config::{self, BadSetting, Loaded, NodeConfig, Problem, RaftConfig, Sources};
use node::startup::{self, Prepared, print_warnings};
use node::tls::Players;
use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use service_manager::ServiceManagerConfig;
use service_manager::config::StoreKind;

use crate::Failed;

/// Default ops ports of a linkd, a provider and a control instance.
const LINKD_OPS_PORT: u16 = 7702;
const PROVIDER_OPS_PORT: u16 = 7703;
const CONTROL_OPS_PORT: u16 = 7704;

/// Every section that a file may have.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(default)]
#[schemars(transform = config::add_keys::<ControlSection>, transform = config::add_keys::<DefaultsKey>)]
pub struct Config {
    pub node: NodeConfig,
    pub service_manager: ServiceManagerConfig,
    pub global_cache: global_cache::Config,
    pub linkd: linkd::Config,
    pub provider: linkstead::Config,
}

/// The section that [`Config`] has no field for.
#[derive(Default, Serialize, JsonSchema)]
#[serde(default)]
struct ControlSection {
    control: control::Config,
}

/// The keys that have no field in [`Config`].
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Extra {
    pub linkd: linkd::config::Extra,
    pub provider: linkstead::program::ProviderExtra,
    pub control: control::Config,
}

impl Extra {
    pub fn of(loaded: &Loaded<Config>) -> Result<Self, Failed> {
        let mut extra: Self = loaded.extra().map_err(lines)?;
        let selected = DefaultsKey::of(loaded).map_err(lines)?.selected();
        linkd_entries().apply(selected, &|key| loaded.is_set(key), &mut extra.linkd);
        Ok(extra)
    }

    /// Like [`of`](Self::of), with the values that `[control]` takes from other sections.
    pub fn resolved(loaded: &Loaded<Config>) -> Result<Self, Failed> {
        let mut extra = Self::of(loaded)?;
        let (registry, records) = (&mut extra.control.registry, &loaded.config.provider.records);
        if registry.store == control::config::StoreKind::Db && registry.url.is_empty() {
            registry.url.clone_from(&records.url);
            for (own, theirs) in [
                (&mut registry.password_file, &records.password_file),
                (&mut registry.ca_file, &records.ca_file),
            ] {
                if own.as_os_str().is_empty() {
                    own.clone_from(theirs);
                }
            }
        }
        Ok(extra)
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

/// A configuration that has passed every check of one role, and the files that were loaded for them.
pub(crate) struct Start {
    pub config: Config,
    pub extra: Extra,
    pub prepared: Prepared,
    /// A linkd's certificate for players.
    pub players: Option<Players>,
    pub ops: SocketAddr,
    pub probes: Option<SocketAddr>,
    pub tracing: config::Tracing,
    pub watchdog: config::Watchdog,
    pub warnings: Vec<Problem>,
    /// The warnings that a linkd logs by itself when it starts.
    pub linkd_warnings: Vec<Problem>,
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
            // Only the game's own program knows its keys.
            tolerated: vec!["game".to_owned()],
        }
    }

    /// Loads and validates the configuration, reporting all errors together.
    pub fn load(&self) -> Result<Loaded<Config>, Failed> {
        let mut loaded = config::load::<Config>(&self.sources()).map_err(lines)?;
        let selected = DefaultsKey::of(&loaded).map_err(lines)?.selected();
        let mut node = loaded.config.node.clone();
        node_entries().apply(selected, &|key| loaded.is_set(key), &mut node);
        loaded.config.node = node;

        let mut problems = Vec::new();
        let all = &loaded.config;
        let mut bad = all.service_manager.check().err().unwrap_or_default();
        bad.extend(all.global_cache.check().err().unwrap_or_default());
        bad.extend(all.linkd.check_with(&Extra::of(&loaded)?.linkd).err());
        bad.extend(all.provider.check().err());
        bad.extend(Extra::resolved(&loaded)?.control.check().err());
        bad.extend(startup::check(&all.node));
        bad.extend(linkstead::program::check_tracing(loaded.tracing()).err());
        problems.extend(bad.iter().map(|bad| loaded.problem(&bad.key, &bad.why)));
        let listens = [
            ("service_manager.listen", Some(all.service_manager.listen)),
            ("global_cache.listen", Some(all.global_cache.listen)),
            ("linkd.provider_listen", Some(all.linkd.provider_listen)),
        ];
        for (key, addr) in listens {
            if let Some(why) = addr.and_then(|addr| all.node.refuse_beyond_loopback(addr)) {
                problems.push(loaded.problem(key, why));
            }
        }
        if problems.is_empty() { Ok(loaded) } else { Err(lines(problems)) }
    }

    /// Like [`load`](Self::load), but also validates the files that the configuration names; with `role`, runs
    /// every check of that role's start. Prints warnings to standard error.
    pub fn check(&self, role: Option<Role>) -> Result<(), Failed> {
        let Some(role) = role else {
            let loaded = self.load()?;
            let all = &loaded.config;
            print_warnings(&startup::warnings(&loaded, &all.node));
            let mut bad = Vec::from_iter(node::tls::check(&all.node).err());
            // An empty list is right for a service manager.
            bad.extend(startup::service_managers(&all.node).err().filter(|_| !all.node.directory.is_empty()));
            print_warnings(&check_linkd(&loaded, &Extra::of(&loaded)?, &mut bad));
            return if bad.is_empty() { Ok(()) } else { Err(refusal(&loaded, &bad)) };
        };
        // The check of the listen addresses needs a runtime, and the caller may already be inside one.
        let runtime = tokio::runtime::Builder::new_current_thread().enable_io().build();
        let runtime = runtime.map_err(|error| Failed::Running(error.into()))?;
        let start = {
            let _entered = runtime.enter();
            self.prepare(role)
        };
        runtime.shutdown_background();
        start.map(|start| print_warnings(&[start.warnings, start.linkd_warnings].concat()))
    }

    /// Loads the configuration and runs every check of `role` that needs no other node. A start and
    /// `check-config --role` both use it. Needs a runtime.
    pub(crate) fn prepare(&self, role: Role) -> Result<Start, Failed> {
        let loaded = self.load()?;
        let all = &loaded.config;
        let (extra, id) = (Extra::resolved(&loaded)?, &node_id(&all.node, role));
        let (ops_port, mut listeners) = listeners(all, &extra, role);
        let (ops, probes) = (all.node.ops_or(ops_port), loaded.probes());
        listeners.extend([("node.ops", Some(ops)), ("node.probes", probes)]);
        let mut node = all.node.clone();
        if role == Role::Control {
            // It dials no service manager.
            node.directory = NodeConfig::default().directory;
        }
        let prepared = startup::prepare(&node, role, id, &listeners)
            .and_then(|prepared| prepared.with_ops_certificate(loaded.ops_requires_certificate()));
        let mut bad = prepared.as_ref().err().cloned().unwrap_or_default();
        if let Some((section, raft, port)) = raft(all, role) {
            bad.extend(startup::check_raft(&all.node, section, raft, id, port));
        }
        let (mut players, mut linkd_warnings) = (None, Vec::new());
        let mut warnings = startup::warnings(&loaded, &all.node);
        match role {
            Role::Linkd => {
                linkd_warnings = check_linkd(&loaded, &extra, &mut bad);
                if bad.is_empty() {
                    players = all.linkd.tls.load().map_err(|unusable| refusal(&loaded, &[unusable]))?;
                }
            }
            Role::Directory => bad.extend(check_store(&all.service_manager)),
            Role::Provider => bad.extend(all.provider.check_start(&all.node)),
            Role::Control => warnings.extend(check_control(&loaded, &extra.control, &mut bad)),
            Role::Arbiter => {}
        }
        match prepared {
            Ok(prepared) if bad.is_empty() => Ok(Start {
                tracing: loaded.tracing().clone(),
                watchdog: loaded.watchdog().clone(),
                config: loaded.config,
                extra,
                prepared,
                players,
                ops,
                probes,
                warnings,
                linkd_warnings,
            }),
            _ => {
                // An ignored variable may be the cause.
                print_warnings(loaded.warnings());
                Err(refusal(&loaded, &bad))
            }
        }
    }

    /// Recommends the dated defaults that a node of this role has neither selected nor set.
    pub(crate) fn advise(&self, role: Role) -> Result<(), Failed> {
        let loaded = self.load()?;
        let selected = DefaultsKey::of(&loaded).map_err(lines)?.selected();

        let mut missed = node_entries().missed(selected, &|key| loaded.is_set(key));
        if role == Role::Linkd {
            missed.extend(linkd_entries().missed(selected, &|key| loaded.is_set(key)));
        }
        advise_key(&missed);
        Ok(())
    }

    /// Prints the effective configuration, and its warnings to standard error.
    pub fn print(&self) -> Result<(), Failed> {
        let loaded = self.load()?;
        print_warnings(&startup::warnings(&loaded, &loaded.config.node));
        let extra = Extra::of(&loaded)?;
        let text = loaded.print().and_then(|text| config::print_extra(&text, &extra));
        let key = DefaultsKey::of(&loaded).map_err(lines)?;
        let text = text.and_then(|text| config::print_extra(&text, &key));
        let text = text.map_err(|error| Failed::Running(error.into()))?;

        let node = node_entries().comments(key.selected(), &text);
        let linkd = linkd_entries().comments(key.selected(), &text);
        match std::io::stdout().write_all((node + &linkd + &text).as_bytes()) {
            Err(error) if error.kind() != std::io::ErrorKind::BrokenPipe => {
                Err(Failed::Running(error.into()))
            }
            _ => Ok(()),
        }
    }
}

/// Returns a role's default ops port, and the key and address of its other ports.
pub(crate) fn listeners(
    all: &Config,
    extra: &Extra,
    role: Role,
) -> (u16, Vec<(&'static str, Option<SocketAddr>)>) {
    let raft = raft(all, role).map(|(_, raft, port)| raft.listen_or(port));
    match role {
        Role::Directory => (
            service_manager::config::OPS_PORT,
            vec![
                ("service_manager.listen", Some(all.service_manager.listen)),
                ("service_manager.raft.listen", raft),
            ],
        ),
        Role::Arbiter => (
            global_cache::config::OPS_PORT,
            vec![("global_cache.listen", Some(all.global_cache.listen)), ("global_cache.raft.listen", raft)],
        ),
        Role::Linkd => (
            LINKD_OPS_PORT,
            vec![
                ("linkd.listen", Some(all.linkd.listen)),
                ("linkd.ws_listen", all.linkd.ws_listen.addr()),
                ("linkd.provider_listen", Some(all.linkd.provider_listen)),
            ],
        ),
        Role::Provider => (PROVIDER_OPS_PORT, vec![("provider.mesh.listen", all.provider.mesh.listen)]),
        Role::Control => (CONTROL_OPS_PORT, control_listeners(&extra.control).to_vec()),
    }
}

fn control_listeners(config: &control::Config) -> [(&'static str, Option<SocketAddr>); 3] {
    [
        ("control.http.listen", Some(config.http.listen)),
        ("control.agents", Some(config.agents)),
        ("control.cluster.listen", config.cluster.enabled.then_some(config.cluster.listen)),
    ]
}

/// Validates the ports and the directory of a control instance, and returns its warnings.
fn check_control(
    loaded: &Loaded<Config>,
    config: &control::Config,
    bad: &mut Vec<BadSetting>,
) -> Vec<Problem> {
    // The HTTP port has its own rule, since operators have no certificates.
    for (key, addr) in control_listeners(config).into_iter().skip(1) {
        let why = addr.and_then(|addr| loaded.config.node.refuse_beyond_loopback(addr));
        bad.extend(why.map(|why| BadSetting { key: key.to_owned(), why }));
    }
    if config.registry.store == control::config::StoreKind::Memory && !config.data_dir.as_os_str().is_empty()
    {
        bad.extend(
            startup::refuse_data_dir(&config.data_dir).map(|why| BadSetting::new("control", "data_dir", why)),
        );
    }
    let warnings = config.warnings().into_iter().chain(config.http.warnings());
    // Each warning begins with its key.
    let place = |why: &str| loaded.place(why.split([' ', ':']).next().unwrap_or_default());
    warnings.map(|why| Problem::BadValue { place: place(&why), key: "control".to_owned(), why }).collect()
}

/// Returns the configured id or the role's default. A control instance without a certificate gets a new UUID, so that
/// all instances can share one configuration.
fn node_id(config: &NodeConfig, role: Role) -> String {
    match config.id.as_str() {
        "" if role == Role::Control && !config.tls.is_set() => control::fresh_id().to_string(),
        "" => default_id(role).to_owned(),
        id => id.to_owned(),
    }
}

/// Returns the section, the Raft settings and the default Raft port of a role that is replicated.
pub(crate) fn raft(all: &Config, role: Role) -> Option<(&'static str, &RaftConfig, u16)> {
    match role {
        Role::Directory if all.service_manager.store == StoreKind::Raft => {
            Some(("service_manager", &all.service_manager.raft, service_manager::config::RAFT_PORT))
        }
        Role::Arbiter if all.global_cache.mode == global_cache::config::Mode::Raft => {
            Some(("global_cache", &all.global_cache.raft, global_cache::config::RAFT_PORT))
        }
        _ => None,
    }
}

/// Validates the files that `[linkd]` names, and returns its warnings.
fn check_linkd(loaded: &Loaded<Config>, extra: &Extra, bad: &mut Vec<BadSetting>) -> Vec<Problem> {
    let warnings = linkd::check(&loaded.config.linkd, &extra.linkd).unwrap_or_else(|unusable| {
        bad.extend(unusable);
        Vec::new()
    });
    warnings.iter().map(|odd| loaded.problem(&odd.key, &odd.why)).collect()
}

fn check_store(config: &ServiceManagerConfig) -> Option<BadSetting> {
    let (kind, dir) = (config.store.on_disk()?, &config.data_dir);
    let why = startup::refuse_data_dir(dir)
        .or_else(|| Some(store::data_dir::check(dir, kind).err()?.to_string()))?;
    Some(BadSetting::new("service_manager", "data_dir", why))
}

fn lines(problems: Vec<Problem>) -> Failed {
    Failed::Usage(problems.iter().map(Problem::to_string).collect::<Vec<_>>().join("\n"))
}

fn refusal(loaded: &Loaded<Config>, bad: &[BadSetting]) -> Failed {
    let lines: Vec<_> = bad.iter().map(|bad| loaded.problem(&bad.key, &bad.why).to_string()).collect();
    Failed::Usage(lines.join("\n"))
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
