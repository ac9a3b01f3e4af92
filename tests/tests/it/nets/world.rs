//! The test cluster, with certificates: a service manager, a global cache and a database on one machine, and
//! each provider on its own.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Instant;

use serde_json::Value;
use servers::Server;
use servers::cluster::{Layout, Spec};

use crate::nets::net::{Host, Net};
use crate::nets::process::{POLL, Process};

const CLUSTER: &str = "nets";
/// The machine of the service manager, global cache and database.
pub const CENTRE: Host = Host { name: "centre", address: "10.77.0.1" };
pub const A: Host = Host { name: "a", address: "10.77.0.11" };
pub const B: Host = Host { name: "b", address: "10.77.0.12" };
pub const C: Host = Host { name: "c", address: "10.77.0.13" };
const PROVIDERS: [Host; 3] = [A, B, C];
pub const SERVICE_MANAGER: &str = "10.77.0.1:7720";
pub const OPS_PORT: u16 = 7703;

/// The running cluster. The processes are dropped before their network.
pub struct World {
    providers: Vec<Process>,
    _global_cache: Process,
    _service_manager: Process,
    database: Server,
    programs: Vec<PathBuf>,
    layout: Layout,
    _certs: tempfile::TempDir,
    pub net: Net,
}

impl World {
    /// With so many providers of the game, all of which reach each other.
    pub fn start(providers: usize) -> Self {
        Self::with(&vec!["game_calls"; providers])
    }

    /// With a provider of each of these test games.
    pub fn with(games: &[&str]) -> Self {
        let hosts: Vec<Host> = PROVIDERS.into_iter().take(games.len()).collect();
        let net = Net::new(&[&hosts[..], &[CENTRE]].concat());
        let certs = certificates(1, &hosts);
        let layout = layout(certs.path(), &[SERVICE_MANAGER]);
        let central = |spec: Spec| {
            let mut command = net.command(CENTRE.name, &linkstead());
            command.arg(spec.role.command());
            let mut process = Process::start(spec.configure(command));
            process.wait_for(&format!("{} ready", spec.role.command()));
            process
        };
        let service_manager =
            central(layout.service_manager("service-manager-1").with(["service_manager.store=memory"]));
        let listen = format!("global_cache.listen={}:7730", CENTRE.address);
        let global_cache =
            central(layout.global_cache("global-cache-1").with([&listen, "global_cache.grace=0s"]));
        let database = Server::start_in(&net.space(CENTRE.name), CENTRE.address).unwrap();
        let programs = games.iter().map(|game| servers::ours::test_game(game).unwrap()).collect();
        let mut world = Self {
            providers: Vec::new(),
            _global_cache: global_cache,
            _service_manager: service_manager,
            database,
            programs,
            layout,
            _certs: certs,
            net,
        };
        for host in &hosts {
            let process = world.process(host);
            world.providers.push(process);
        }
        for host in &hosts {
            world.until(host, |mesh| offering(mesh) == hosts.len() - 1);
        }
        world
    }

    /// The provider at a machine.
    pub fn at(&mut self, host: &Host) -> &mut Process {
        &mut self.providers[index(host)]
    }

    /// Restarts a machine's provider at the same address.
    pub fn restart(&mut self, host: &Host) {
        self.providers[index(host)] = self.process(host);
    }

    fn process(&self, host: &Host) -> Process {
        let spec = provider(&self.layout, host, &self.database).with(mesh_settings(host));
        Process::start(spec.configure(self.net.command(host.name, &self.programs[index(host)])))
    }

    /// Fetches a provider's mesh status from its ops port.
    ///
    /// # Errors
    ///
    /// Fails if the provider does not respond or has no mesh yet.
    pub fn mesh(&self, host: &Host) -> Result<Value, String> {
        let status = self.net.ask(host.name, OPS_PORT, "/status")?;
        let status: Value = serde_json::from_str(&status).map_err(|error| error.to_string())?;
        match &status["mesh"] {
            Value::Null => Err("it has no mesh so far".to_owned()),
            mesh => Ok(mesh.clone()),
        }
    }

    /// How `host` sees another provider: all that it shows of it.
    pub fn view(&self, host: &Host, of: &Host) -> Value {
        seen(&self.mesh(host).unwrap(), of).clone()
    }

    /// Waits until the mesh status of `host` satisfies `holds`, and returns that time.
    pub fn until(&self, host: &Host, holds: impl Fn(&Value) -> bool) -> Instant {
        POLL.blocking_until(&format!("the mesh of {} matches", host.name), || {
            let mesh = self.mesh(host);
            if mesh.as_ref().is_ok_and(&holds) { Ok(Instant::now()) } else { Err(mesh) }
        })
    }

    /// Waits until `host` sees another one in a state.
    pub fn until_state(&self, host: &Host, of: &Host, state: &str) -> Instant {
        self.until(host, |mesh| seen(mesh, of)["state"] == state)
    }

    /// A hash of which `owner` is the owner, as `asker` sees it.
    pub fn hash_of(&mut self, asker: &Host, owner: &Host) -> u32 {
        let start = format!("{}/", node(owner));
        let owned = |world: &mut Self, hash: &u32| {
            world.answered(asker, &format!("owner {hash}")).starts_with(&start)
        };
        (0..8).find(|hash| owned(self, hash)).expect("each of a few providers owns one of eight groups")
    }

    /// Retries a call until it succeeds, since service discovery is asynchronous.
    pub fn answered(&mut self, asker: &Host, words: &str) -> String {
        POLL.blocking_until(&format!("`{words}` succeeds"), || {
            let ended = self.at(asker).ask(words);
            if ended.code == "ok" { Ok(ended.text) } else { Err(ended) }
        })
    }
}

/// What a mesh shows of a provider.
pub fn seen<'a>(mesh: &'a Value, of: &Host) -> &'a Value {
    let nodes = mesh["nodes"].as_array().expect("a mesh lists its nodes");
    nodes.iter().find(|one| one["node"] == node(of).as_str()).unwrap_or(&Value::Null)
}

/// Counts the providers that are online and have advertised their services.
fn offering(mesh: &Value) -> usize {
    let nodes = mesh["nodes"].as_array().map(Vec::as_slice).unwrap_or_default();
    let offers = |node: &&Value| node["services"].as_array().is_some_and(|names| !names.is_empty());
    nodes.iter().filter(|node| node["state"] == "online").filter(offers).count()
}

fn index(host: &Host) -> usize {
    PROVIDERS.iter().position(|one| one.name == host.name).expect("a provider's machine")
}

/// The number of a machine's provider.
pub fn server(host: &Host) -> usize {
    index(host) + 1
}

/// The name of a machine's provider.
pub fn node(host: &Host) -> String {
    format!("game-{}", server(host))
}

pub fn layout(certs: &Path, service_managers: &[&str]) -> Layout {
    let managers = service_managers.iter().map(|addr| addr.to_string()).collect();
    Layout::secure(managers, certs).with([&format!("node.cluster={CLUSTER}"), "node.log.level=warn"])
}

/// Describes a machine's provider, with its records in `database`.
pub fn provider(layout: &Layout, host: &Host, database: &Server) -> Spec {
    layout.provider(server(host)).with([
        format!("node.ops=127.0.0.1:{OPS_PORT}"),
        "provider.records.backend=postgres".to_owned(),
        format!("provider.records.url={}", database.url("postgres")),
        "provider.records.global_cache=service_manager".to_owned(),
    ])
}

/// Returns the settings with which other providers reach a machine's provider. It has no exit watcher, whose report
/// would overtake the mesh's own detection of a kill.
pub fn mesh_settings(host: &Host) -> [String; 3] {
    [
        format!("node.host={}", host.address),
        format!("provider.mesh.listen={}:7740", host.address),
        "provider.exit_watcher.enabled=false".to_owned(),
    ]
}

/// Creates certificates with the CLI for `centres` service managers and global caches, a linkd, and these
/// providers.
pub fn certificates(centres: usize, providers: &[Host]) -> tempfile::TempDir {
    let dir = tempfile::tempdir().unwrap();
    let make = |words: &[&str]| {
        let made = Command::new(linkstead()).args(words).arg("--dir").arg(dir.path()).output().unwrap();
        assert!(made.status.success(), "{words:?}: {}", String::from_utf8_lossy(&made.stderr));
    };
    make(&["cert", "init", "--cluster", CLUSTER]);
    for number in 1..=centres {
        make(&["cert", "issue", "--role", "service-manager", "--node", &format!("service-manager-{number}")]);
        make(&["cert", "issue", "--role", "global-cache", "--node", &format!("global-cache-{number}")]);
    }
    make(&["cert", "issue", "--role", "linkd", "--node", "linkd-1"]);
    for host in providers {
        make(&["cert", "issue", "--role", "provider", "--node", &node(host)]);
    }
    dir
}

/// Returns the path of the `linkstead` CLI.
pub fn linkstead() -> PathBuf {
    servers::ours::program("linkstead").unwrap()
}
