//! A cluster of skirmish processes, and its operator commands.

use std::collections::BTreeMap;

use serde_json::Value;
use servers::Poll;
use servers::{Kind, Proxy, Server};

use super::super::deployment::{Deployment, Node};
use super::checker::BULLETS;
use crate::process::{addr_after, free_addr, output};

pub const POLL: Poll = Poll::every_ms(20);
/// For tests that wait for a takeover. The others have the default leases, which a busy machine does not exceed.
pub const SHORT_LEASE: &str = "provider.matches.lease=2s";

pub struct Site {
    pub cluster: Deployment,
    pub games: BTreeMap<String, Node>,
    /// The service manager is the first.
    services: Vec<Node>,
    pub sets: Vec<String>,
    pub server: Option<Server>,
    pub dir: tempfile::TempDir,
}

impl Site {
    /// Starts two providers that share a database.
    pub async fn shared(kind: Kind, sets: &[&str]) -> Self {
        Self::shared_of("skirmish", kind, sets).await
    }

    pub async fn shared_of(game: &'static str, kind: Kind, sets: &[&str]) -> Self {
        let server = Server::start(kind).unwrap();
        let url = server.create("skirmish").unwrap();
        let mut site = Self::new(game, Some(server), sets);
        let lease = ["global_cache.self_release=3s", "global_cache.flush=100ms", "global_cache.eviction=5s"];
        site.services.push(site.cluster.global_cache(if sets.contains(&SHORT_LEASE) { &lease } else { &[] }));
        site.sets.extend([
            format!("provider.records.backend={}", url.split(':').next().unwrap()),
            format!("provider.records.url={url}"),
            "provider.records.global_cache=service_manager".to_owned(),
        ]);
        ["game-1", "game-2"].into_iter().for_each(|name| site.start(name));
        site.until_connected().await;
        site
    }

    /// Starts one provider, without a mesh, on a local backend.
    pub fn single(backend: &str, sets: &[&str]) -> Self {
        Self::single_of("skirmish", backend, sets)
    }

    pub fn single_of(game: &'static str, backend: &str, sets: &[&str]) -> Self {
        let mut site = Self::new(game, None, sets);
        site.sets.push(format!("provider.records.backend={backend}"));
        site.sets.push(format!("provider.records.data_dir={}/records", site.dir.path().display()));
        site.start("game-1");
        site
    }

    fn new(game: &'static str, server: Option<Server>, sets: &[&str]) -> Self {
        let mut cluster = Deployment::new();
        cluster.game = game;
        let dir = tempfile::tempdir().unwrap();
        let services = vec![cluster.service_manager(), linkd(&cluster, dir.path())];
        // Recoveries load a snapshot and replay a log, and `match replay` starts at the first tick.
        let always = ["provider.matches.snapshot_every=7", "provider.matches.keep_log=true"];
        let mut sets: Vec<_> = always.iter().chain(sets).map(ToString::to_string).collect();
        sets.extend([format!("game.ammunition={BULLETS}"), "game.kills_max=1".to_owned()]);
        Self { cluster, games: BTreeMap::new(), services, sets, server, dir }
    }

    /// Starts a provider, or starts it again.
    pub fn start(&mut self, name: &str) {
        let is_known = |set: &&str| self.cluster.game == "skirmish" || !set.starts_with("game.");
        let mesh = self.server.is_some().then(|| format!("provider.mesh.listen={}", free_addr()));
        let sets: Vec<_> = self.sets.iter().chain(&mesh).map(String::as_str).filter(is_known).collect();
        let number = name.strip_prefix("game-").unwrap().parse().unwrap();
        self.games.insert(name.to_owned(), self.cluster.provider_with(number, &sets).ready());
    }

    /// Restarts a provider so that it reaches the linkd through the first proxy. The second is in front of the service
    /// manager, where it replaces the linkd's address.
    pub async fn restart_behind_proxy(&mut self, name: &str) -> [Proxy; 2] {
        let ready =
            self.services[1].process.seen.iter().find(|line| line.starts_with("linkd ready")).unwrap();
        let linkd = addr_after(ready, "providers on ");
        let [to_linkd, to_manager] = [&linkd, &self.cluster.service_manager]
            .map(|address| Proxy::start(address.rsplit_once(':').unwrap().1.parse().unwrap()).unwrap());
        to_manager.rewrite_responses(&linkd, &format!("127.0.0.1:{}", to_linkd.port));
        self.game(name).stop();
        let direct =
            std::mem::replace(&mut self.cluster.service_manager, format!("127.0.0.1:{}", to_manager.port));
        self.start(name);
        self.cluster.service_manager = direct;
        self.until_connected().await;
        [to_linkd, to_manager]
    }

    pub fn kill_and_restart_linkd(&mut self) {
        self.services[1].kill();
        self.services[1] = linkd(&self.cluster, self.dir.path());
    }

    pub fn game(&mut self, name: &str) -> &mut Node {
        self.games.get_mut(name).unwrap()
    }

    /// Waits until each provider has the other's heartbeat and a mesh connection to it.
    pub async fn until_connected(&self) {
        for game in self.games.values() {
            game.shows("/status", r#""state":"online""#).await;
        }
        for name in self.games.keys() {
            let knows_both = || {
                let (_, listed, _) = self.run(&["function", "call", "match.list", &format!("--node={name}")]);
                listed.matches(r#""available":true"#).count() == 2
            };
            POLL.until("the providers know each other", async || knows_both().then_some(())).await;
        }
    }

    pub fn ops(&self) -> &str {
        &self.services[0].ops
    }

    /// Runs an operator's command, and returns its exit code, standard output and standard error.
    pub fn run(&self, args: &[&str]) -> (i32, String, String) {
        tokio::task::block_in_place(|| output(&[args, &["--ops", self.ops()]].concat()))
    }

    /// Runs a command that must succeed.
    pub fn json(&self, args: &[&str]) -> Value {
        let (code, out, err) = self.run(&[args, &["--json"]].concat());
        assert_eq!(code, 0, "{args:?}: {out}{err}");
        serde_json::from_str(&out).unwrap()
    }

    pub fn show(&self, id: u64) -> Value {
        self.json(&["match", "show", &id.to_string()])
    }

    /// Returns the match's owner and the other provider.
    pub fn owner(&self, id: u64) -> (&'static str, &'static str) {
        match self.show(id)["head"]["node"].as_str().unwrap() {
            "game-1" => ("game-1", "game-2"),
            _ => ("game-2", "game-1"),
        }
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        for (name, game) in self.games.iter_mut().filter(|_| std::thread::panicking()) {
            eprintln!("log of {name}:\n{}", game.process.output().join("\n"));
        }
    }
}

/// Starts the gateway. The village has accounts, so its players need tickets to choose their names.
fn linkd(cluster: &Deployment, dir: &std::path::Path) -> Node {
    if cluster.game != "village" {
        return cluster.linkd();
    }

    let key = dir.join("ticket-1.pub");
    std::fs::write(&key, crate::tickets::signer().public().to_string()).unwrap();
    let keys = format!("linkd.ticket.keys=[{key:?}]");
    cluster.linkd_with(1, &cluster.players, &["linkd.auth=ticket", "linkd.ticket.replay=local", &keys])
}
