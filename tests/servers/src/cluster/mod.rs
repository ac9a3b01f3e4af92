//! Clusters of Linkstead processes. A [`Layout`] writes the settings of each node into a [`Spec`], which starts a
//! [`Node`]. The caller supplies the program, and so also its environment, its wrapper or its network namespace.

mod node;

use std::path::Path;
use std::process::Command;

pub use self::node::{Node, get};
use crate::{Capture, Launcher, or_panic};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Role {
    ServiceManager,
    GlobalCache,
    Linkd,
    Control,
    Provider,
}

impl Role {
    /// The subcommand of `linkstead`, or of a game's program for a provider.
    pub fn command(self) -> &'static str {
        match self {
            Self::ServiceManager => "service-manager",
            Self::GlobalCache => "global-cache",
            Self::Linkd => "linkd",
            Self::Control => "control",
            Self::Provider => "run",
        }
    }
}

/// The settings that the nodes of a cluster share. Each setting is `key=value`, and a later one replaces an earlier one.
#[derive(Debug, Clone)]
pub struct Layout {
    /// The addresses of the service managers.
    pub managers: Vec<String>,
    settings: Vec<String>,
    launcher: Launcher,
}

impl Layout {
    /// Returns the layout of a cluster whose nodes have the certificates in `dir`.
    pub fn secure(managers: Vec<String>, dir: &Path) -> Self {
        Self::new(managers, format!("node.tls.dir={}", dir.display()))
    }

    /// Returns the layout of a cluster without certificates.
    pub fn insecure(managers: Vec<String>) -> Self {
        Self::new(managers, "node.insecure=true".to_owned())
    }

    fn new(managers: Vec<String>, security: String) -> Self {
        Self { managers, settings: vec![security], launcher: Launcher::new(Capture::Both) }
    }

    pub fn with(mut self, settings: impl IntoIterator<Item: ToString>) -> Self {
        self.settings.extend(settings.into_iter().map(|setting| setting.to_string()));
        self
    }

    /// Leaves the nodes' logs on this program's standard error, instead of making them lines of their processes.
    pub fn with_visible_logs(self) -> Self {
        Self { launcher: Launcher::new(Capture::Stdout), ..self }
    }

    /// Describes a node with an ops port of its own, and otherwise the defaults of its role.
    pub fn node(&self, role: Role, name: &str) -> Spec {
        let own = [format!("node.id={name}"), format!("node.service_manager={:?}", self.managers)];
        let settings = self.settings.iter().cloned().chain(own).collect();
        Spec { role, name: name.to_owned(), ops: free_addr(), settings, launcher: self.launcher }
    }

    /// Describes the only service manager, which serves at once.
    pub fn service_manager(&self, name: &str) -> Spec {
        let listen = format!("service_manager.listen={}", self.managers[0]);
        self.node(Role::ServiceManager, name).with([&listen, "service_manager.warming=0s"])
    }

    /// Describes an unreplicated global cache.
    pub fn global_cache(&self, name: &str) -> Spec {
        self.node(Role::GlobalCache, name).with([format!("global_cache.listen={}", free_addr())])
    }

    /// Describes a linkd whose clients connect to `addr`, and log in by name.
    pub fn linkd(&self, name: &str, addr: &str) -> Spec {
        let listen = [format!("linkd.listen={addr}"), format!("linkd.provider_listen={}", free_addr())];
        self.node(Role::Linkd, name).with(listen).with(["linkd.ws_listen=off", "linkd.auth=open"])
    }

    /// Describes the provider `game-NUMBER`, with its records in memory. It sheds requests only after seconds, because it
    /// shares its machine with other nodes and with clients that do not retry.
    pub fn provider(&self, number: usize) -> Spec {
        self.node(Role::Provider, &format!("game-{number}")).with([
            &format!("provider.server_id={number}"),
            "provider.records.backend=memory",
            "provider.overload.threshold=2s",
            "provider.overload.overload=4s",
        ])
    }

    /// Describes the founders of a Raft group of service managers or global caches, with their data in `dir`.
    pub fn raft_group(&self, role: Role, members: &[Member], dir: &Path) -> Vec<Spec> {
        members.iter().map(|member| self.raft_member(role, member, members, dir)).collect()
    }

    /// Describes one member. Without `founders`, it waits until an operator adds it.
    pub fn raft_member(&self, role: Role, member: &Member, founders: &[Member], dir: &Path) -> Spec {
        let section = role.command().replace('-', "_");
        let key = if role == Role::ServiceManager { "store" } else { "mode" };
        let founders: Vec<String> = founders.iter().map(Member::entry).collect();

        self.node(role, &member.name).with([
            format!("{section}.{key}=raft"),
            format!("{section}.listen={}", member.addr),
            format!("{section}.raft.listen={}", member.raft_addr),
            format!("{section}.raft.data_dir={}", dir.join(&member.name).display()),
            format!("{section}.raft.members={founders:?}"),
        ])
    }
}

/// The name and the addresses of a Raft member.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct Member {
    pub name: String,
    /// The address of its service.
    pub addr: String,
    pub raft_addr: String,
}

impl Member {
    pub fn new(name: &str, addr: String, raft_addr: String) -> Self {
        Self { name: name.to_owned(), addr, raft_addr }
    }

    /// Returns the members `PREFIX-1` to `PREFIX-COUNT`, on free loopback ports.
    pub fn several(prefix: &str, count: usize) -> Vec<Self> {
        (1..=count).map(|number| Self::new(&format!("{prefix}-{number}"), free_addr(), free_addr())).collect()
    }

    /// Returns the address of each member's service.
    pub fn addrs(members: &[Self]) -> Vec<String> {
        members.iter().map(|member| member.addr.clone()).collect()
    }

    /// Returns its entry in `raft.members`.
    pub fn entry(&self) -> String {
        format!("{}={}", self.name, self.raft_addr)
    }
}

/// A node that has not started.
#[derive(Debug, Clone)]
pub struct Spec {
    pub role: Role,
    pub name: String,
    /// The address of its ops port.
    pub ops: String,
    settings: Vec<String>,
    launcher: Launcher,
}

impl Spec {
    pub fn with(mut self, settings: impl IntoIterator<Item: ToString>) -> Self {
        self.settings.extend(settings.into_iter().map(|setting| setting.to_string()));
        self
    }

    /// Returns `command` with the node's settings.
    pub fn configure(&self, mut command: Command) -> Command {
        command.arg("--set").arg(format!("node.ops={}", self.ops));
        command.args(self.settings.iter().flat_map(|setting| ["--set", setting]));
        command
    }
}

/// Returns a loopback address that stays free for a process that starts later, or starts again.
///
/// Without certificates, each port that other nodes dial needs one. They keep dialling a killed node, and port 0 would let a node of another
/// test, with the same names, take its place.
#[track_caller]
pub fn free_addr() -> String {
    or_panic(net::port::reserve().map_err(Into::into)).to_string()
}
