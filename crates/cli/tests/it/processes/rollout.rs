//! `linkstead rollout` against real processes. Its commands print an order, and the test carries it out, as a
//! supervisor would.

use std::collections::BTreeMap;
use std::process::Command;

use client::{Client, Options};
use serde_json::Value;
use servers::cluster::{Layout, Member, Node, Role, Spec};
use wire::Rpc;

use super::world::game;
use crate::process::{Process, free_addr, linkstead, output};

const RELEASE: Rpc<(), String> = Rpc::new(1, 1, "Game.release");
const SURGE: [&str; 8] = [
    "--max-unavailable=0",
    "--surge=1",
    "--add",
    "echo order add $ROLLOUT_ROLE $ROLLOUT_COUNT",
    "--remove",
    "echo order remove $ROLLOUT_NODES",
    "--role",
    "provider",
];

struct Cluster {
    dir: tempfile::TempDir,
    layout: Layout,
    nodes: BTreeMap<String, Node>,
    gateways: Vec<String>,
    /// The settings with which providers start.
    release: Vec<&'static str>,
}

impl Cluster {
    /// Starts Raft groups of `members`, or single instances, with two linkds and `providers`.
    fn start(members: usize, providers: usize) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let managers = Member::several("sm", members);
        let gateways = vec![free_addr(), free_addr()];
        let settings = ["node.stop.propagation=0s", "node.stop.drain=1s", "node.reconnect.max=500ms"];
        let layout = Layout::insecure(Member::addrs(&managers)).with(settings);

        // Unlike `Layout::service_manager`, it keeps the warm-up that a rollout must wait for.
        let listen = format!("service_manager.listen={}", managers[0].addr);
        let mut specs =
            vec![layout.node(Role::ServiceManager, "sm-1").with([listen]), layout.global_cache("gc-1")];
        if members > 1 {
            specs = layout.raft_group(Role::ServiceManager, &managers, dir.path());
            specs.extend(layout.raft_group(Role::GlobalCache, &Member::several("gc", members), dir.path()));
        }
        specs.extend(
            (1..).zip(&gateways).map(|(number, addr)| layout.linkd(&format!("linkd-{number}"), addr)),
        );
        specs.extend((1..=providers).map(|number| layout.provider(number)));

        let mut cluster =
            Self { dir, layout, nodes: BTreeMap::new(), gateways, release: vec!["game.name=old"] };
        specs.into_iter().for_each(|spec| cluster.launch(spec));
        cluster.nodes = cluster.nodes.into_iter().map(|(name, node)| (name, node.ready())).collect();

        cluster.until_ready();
        cluster
    }

    fn plan(&self) -> (i32, String, String) {
        output(&["rollout", "plan", "--ops", &self.ops(), "--failures=0"])
    }

    fn until_ready(&self) {
        let began = std::time::Instant::now();
        while let (1.., out, err) = self.plan() {
            assert!(began.elapsed() < crate::process::PATIENCE, "{out}{err}");
        }
    }

    /// Runs a rollout of one role that cannot restart a node. Returns its error.
    fn rollout_without_restarts(&self, role: &str, args: &[&str]) -> String {
        let state = format!("--state={}", self.dir.path().join(role).with_extension("json").display());
        let command = ["rollout", "run", "--restart=false", "--probe=true", "--failures=0"];
        output(&[&command[..], &["--ops", &self.ops(), "--role", role, &state], args].concat()).2
    }

    fn launch(&mut self, spec: Spec) {
        let mut command = linkstead(&[spec.role.command()]);
        if spec.role == Role::Provider {
            command = Command::new(game("game_releases"));
            command.arg("run").args(self.release.iter().flat_map(|setting| ["--set", setting]));
        }

        command.current_dir(self.dir.path());
        self.nodes.insert(spec.name.clone(), spec.spawn(command));
    }

    fn stop(&mut self, name: &str) {
        let process = &mut self.nodes.get_mut(name).unwrap().process;
        if process.status().is_none() {
            process.signal("TERM");
            process.end();
        }
    }

    fn restart(&mut self, name: &str) {
        self.stop(name);
        self.launch(Spec::clone(&self.nodes[name]));
    }

    fn ops(&self) -> String {
        let managers = self.nodes.values().filter(|node| node.role == Role::ServiceManager);
        managers.map(|node| node.ops.as_str()).collect::<Vec<_>>().join(",")
    }

    fn leads(&self, name: &str) -> bool {
        let (_, out, _) = output(&["raft", "status", "--json", "--ops", &self.nodes[name].ops]);
        serde_json::from_str::<Value>(&out).is_ok_and(|raft| raft["part"] == "leader")
    }

    /// Runs a rollout to its end, calling `before` ahead of each order. Returns the orders and the last line.
    fn rollout(&mut self, args: &[&str], mut before: impl FnMut(&mut Self, &str)) -> (Vec<String>, String) {
        let bots = game("game_releases");
        let probe = format!("'{}' bots --addrs $ROLLOUT_GATEWAYS --bots 12 --seconds 1", bots.display());
        let mut command =
            linkstead(&["rollout", "run", "--ops", &self.ops(), "--observe=0s", "--failures=0"]);
        command.args(["--restart", "echo order restart $ROLLOUT_NODE", "--probe", &probe]);
        command.args(args).current_dir(self.dir.path());
        let (mut rollout, mut orders) = (Process::spawn_with_log(command), Vec::new());
        loop {
            let line = rollout.wait_for("");
            if line.starts_with("the rollout ") {
                assert_eq!(rollout.end().success(), line.contains("has restarted"), "{line}");
                assert_eq!(
                    self.dir.path().join("linkstead-rollout.json").exists(),
                    line.contains("is paused")
                );
                return (orders, line);
            }
            let Some(order) = line.strip_prefix("order ") else { continue };
            before(self, order);
            match order.split_once(' ').unwrap() {
                ("restart", name) => self.restart(name),
                ("remove", name) => self.stop(name),
                _ => self.launch(self.layout.provider(9)),
            }
            orders.push(order.to_owned());
        }
    }

    async fn player(&self, version: &str) -> Client {
        let options = Options::new(&self.gateways.join(","), format!("player-{version}")).without_reconnect();
        Client::connect(Options { app_version: version.to_owned(), ..options }).await.unwrap()
    }
}

#[test]
fn every_role_restarts_and_raft_leaders_come_last() {
    let mut cluster = Cluster::start(3, 2);
    let leaders: Vec<_> = cluster.nodes.keys().filter(|name| cluster.leads(name)).cloned().collect();
    let (orders, end) = cluster.rollout(&[], |cluster, order| {
        assert!(!cluster.leads(order.strip_prefix("restart ").unwrap()), "{order}: it is the leader");
    });
    assert_eq!(end, "the rollout has restarted 10 nodes");
    let names: Vec<_> = orders.iter().map(|order| order.strip_prefix("restart ").unwrap()).collect();
    assert_eq!([names[5], names[2]], leaders[..], "{names:?}");
    assert_eq!(names[6..], ["linkd-1", "linkd-2", "game-1", "game-2"]);
}

/// Holds: G-31.
#[test]
fn ready_provider_that_hangs_pauses_the_rollout() {
    let mut cluster = Cluster::start(1, 2);
    cluster.release = vec!["game.hangs=true"];
    let (orders, end) = cluster.rollout(&["--role=provider"], |_, _| {});
    assert!(end.starts_with("the rollout is paused: --probe failed"), "{end}");
    assert_eq!(orders, ["restart game-1"]);

    let (ops, state) = (cluster.ops(), cluster.dir.path().join("linkstead-rollout.json"));
    let resume = [
        "rollout",
        "run",
        "--restart=false",
        "--probe=true",
        "--ops",
        &ops,
        "--state",
        state.to_str().unwrap(),
    ];
    for (mistake, cause) in
        [("--role=linkd", "unfinished rollout of the providers"), ("--skip=gmae-1", "no node is called")]
    {
        let (code, _, err) = output(&[&resume[..], &[mistake]].concat());
        assert!(code == 2 && err.contains(cause), "{code}: {err}");
    }

    // A supervisor starts the faulty release again.
    cluster.restart("game-1");
    cluster.until_ready();

    cluster.release = vec!["game.name=fixed"];
    let (orders, end) = cluster.rollout(&["--role=provider"], |_, _| {});
    assert_eq!(orders, ["restart game-1", "restart game-2"], "{end}");
}

#[test]
fn resumed_batch_is_checked_again() {
    let cluster = Cluster::start(3, 2);
    for (role, change, cause) in [
        ("provider", "--load=90", "the next batch of providers does not fit"),
        ("global-cache", "--skip=gc-3", "--skip: without gc-3"),
    ] {
        let error = cluster.rollout_without_restarts(role, &[]);
        assert!(error.contains("--restart failed"), "{error}");

        let error = cluster.rollout_without_restarts(role, &[change]);
        assert!(error.contains(cause), "{error}");
    }
}

#[test]
fn plan_waits_for_nodes_to_reconnect() {
    let mut cluster = Cluster::start(1, 2);
    cluster.restart("sm-1");
    let manager = cluster.nodes.remove("sm-1").unwrap().ready();
    cluster.nodes.insert("sm-1".into(), manager);

    let (code, out, err) = cluster.plan();
    assert!(code == 0 && out.contains("game-1, then game-2"), "{code}: {out}{err}");

    // The nodes may have been quick this time.
    let (_, out, _) = output(&["status", "--json", "--ops", &cluster.ops()]);
    assert_eq!(serde_json::from_str::<Value>(&out).unwrap()["sm-1"]["warming"], false, "{out}");
}

/// Holds: G-29.
#[test]
fn failure_of_another_node_pauses_the_rollout() {
    let mut cluster = Cluster::start(1, 3);
    let args = ["--role=service-manager,provider", "--timeout=20s"];
    let (orders, end) = cluster.rollout(&args, |cluster, order| {
        if order == "restart game-1" {
            cluster.stop("game-3");
        }
    });
    assert!(end.ends_with("game-3 is not running; start it, or --skip it"), "{end}");
    assert_eq!(orders, ["restart sm-1", "restart game-1"]);

    let (orders, end) = cluster.rollout(&["--skip=game-3"], |_, _| {});
    assert_eq!(orders, ["restart game-2"], "{end}");
}

/// Holds: G-30.
#[tokio::test(flavor = "multi_thread")]
async fn versions_serve_together_until_the_old_one_is_retired() {
    let mut cluster = Cluster::start(1, 2);
    let veteran = cluster.player("1").await;
    cluster.release = vec!["game.name=new", "provider.app_version=2"];
    // The player must be on the last old provider when its turn comes.
    let play = |_: &mut Cluster, _: &str| {
        let request = veteran.request(RELEASE, ());
        assert_eq!(tokio::runtime::Handle::current().block_on(request).unwrap(), "old");
    };
    let (orders, end) = tokio::task::block_in_place(|| {
        cluster.rollout(&SURGE, |cluster, order| {
            if order == "restart game-1" {
                cluster.stop("game-1");
                play(cluster, order);
            }
        })
    });
    assert!(end.contains("the last providers of version 1"), "{end}");
    assert_eq!(orders, ["add provider 1", "restart game-1"]);
    assert_eq!(veteran.request(RELEASE, ()).await.unwrap(), "old");
    assert_eq!(cluster.player("2").await.request(RELEASE, ()).await.unwrap(), "new");

    let args = [&SURGE[..], &["--retire-old-version"]].concat();
    let (orders, end) = tokio::task::block_in_place(|| cluster.rollout(&args, |_, _| {}));
    assert_eq!(orders, ["restart game-2", "remove game-9"], "{end}");
}

#[test]
fn cluster_survives_sighup_and_an_impossible_stop() {
    let mut cluster = Cluster::start(1, 2);
    cluster.nodes.values().for_each(|node| node.process.signal("HUP"));
    cluster.nodes.get_mut("game-2").unwrap().kill();
    let (code, _, err) = output(&["stop", "--all", "--timeout=1m", "--ops", &cluster.ops()]);
    assert!(code == 3 && err.starts_with("nothing was stopped, because game-2 "), "{code}: {err}");
    let (_, out, _) = output(&["status", "--json", "--ops", &cluster.ops()]);
    let status: Value = serde_json::from_str(&out).unwrap();
    for node in ["sm-1", "gc-1", "linkd-1", "linkd-2", "game-1"] {
        assert!(
            status[node]["lifecycle"]["ready"] == true && status[node]["drain"].is_null(),
            "{node}: {out}"
        );
    }
}

#[test]
fn plan_without_a_cluster_refuses_too_high_a_load() {
    let plan = |load| output(&["rollout", "plan", "--nodes=20", "--max-unavailable=2", "--load", load]);
    let (code, out, _) = plan("60%");
    assert!(code == 0 && out.contains("111 % of the present load"), "{code}: {out}");
    let (code, _, err) = plan("70");
    assert!(code == 1 && err.contains("107 % of their capacity"), "{code}: {err}");
}
