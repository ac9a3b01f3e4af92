//! `check-config` and a start refuse the same configurations, with exit code 2 and the same key.

use super::world::{GLOBAL_CACHE, SERVICE_MANAGER, World, ready};
use crate::process::Process;

const LINKD: &str = "linkd-1";
const GAME: &str = "game-1";

fn run(world: &World, node: &'static str, check: bool, settings: &[&str]) -> (Option<i32>, String) {
    let mut command = world.command(node, check);
    command.args(settings.iter().flat_map(|setting| ["--set", setting]));
    let mut process = Process::spawn_with_log(command);
    (process.end().code(), process.seen.join("\n"))
}

#[test]
fn check_config_fails_whenever_the_start_does() {
    let world = World::new();
    let (all, joining) =
        (&[SERVICE_MANAGER, GLOBAL_CACHE, LINKD, GAME][..], &[GLOBAL_CACHE, LINKD, GAME][..]);
    let raft =
        ["global_cache.mode=raft", "global_cache.raft.data_dir=raft", "global_cache.raft.members=a=h:1"];
    let plain_mesh = ["node.tls.dir=", "node.insecure=true", "provider.mesh.listen=:0"];
    let records = ["provider.records.backend=redb", "provider.records.data_dir=certs/ca.pem"];
    for (nodes, settings, cause) in [
        (all, &["node.log.level=linkd=loud"][..], "node.log.level: failed to parse"),
        (all, &["node.id=bad name"], "node.id"),
        (all, &["node.tls.dir="], "node.insecure"),
        (all, &["node.tls.dir=nowhere"], "nowhere"),
        (all, &["node.ops=localhost:7", "node.probes=:7"], "node.ops also uses port 7"),
        (all, &["node.probes=192.0.2.1:7"], "does not have that address"),
        (joining, &["node.service_manager=[]"], "no service manager is listed"),
        (joining, &["node.service_manager=http://127.0.0.1:7720"], "is a URL"),
        (joining, &["node.service_manager=localhost"], "has no port"),
        (&[SERVICE_MANAGER], &["service_manager.data_dir=certs/ca.pem/data"], "is not a directory"),
        (&[SERVICE_MANAGER], &["service_manager.hello=0"], "would close every connection"),
        (&[SERVICE_MANAGER], &["service_manager.set_max=0"], "would refuse everything"),
        (&[GLOBAL_CACHE], &raft, "global-cache-1 is not among the members"),
        (&[GAME], &plain_mesh, "provider.mesh.listen"),
        (&[GAME], &["provider.records.backend=mongodb"], "must have the form mongodb://"),
        (
            &[GAME],
            &["provider.records.backend=postgres", "provider.records.url=mongodb://db/game"],
            "must be mongodb",
        ),
        (&[GAME], &records, "provider.records.data_dir"),
    ] {
        for (node, check) in nodes.iter().flat_map(|node| [(*node, true), (*node, false)]) {
            let (code, text) = run(&world, node, check, settings);
            assert!(code == Some(2) && text.contains(cause), "{node} {check} {settings:?}: {code:?} {text}");
        }
    }
}

#[test]
fn check_config_passes_next_to_the_running_node() {
    let world = World::new();
    let mut running = world.start(SERVICE_MANAGER);
    running.wait_for(&ready(SERVICE_MANAGER));
    assert_eq!(run(&world, SERVICE_MANAGER, true, &[]).0, Some(0));
    let (code, text) = run(&world, SERVICE_MANAGER, true, &["service_manager.store=sled"]);
    assert!(code == Some(2) && text.contains("contains redb, expected sled"), "{text}");
}

#[test]
fn wrong_cluster_name_exits_with_2() {
    let mut world = World::new();
    let plain = ["node.tls.dir=", "node.insecure=true"];
    plain.iter().for_each(|setting| world.set(SERVICE_MANAGER, setting));
    let mut running = world.start(SERVICE_MANAGER);
    running.wait_for(&ready(SERVICE_MANAGER));
    for node in [GLOBAL_CACHE, LINKD, GAME] {
        let (code, text) = run(&world, node, false, &[plain[0], plain[1], "node.cluster=other"]);
        assert!(code == Some(2) && text.contains("serves cluster \"isles\""), "{node}: {code:?} {text}");
    }
}

#[test]
fn ambiguous_settings_warn_in_the_check_and_the_log() {
    let mut world = World::new();
    for node in [LINKD, GAME] {
        world.set(node, "node.log.level=verbose");
        world.set(node, "node.tls.reload_interval=5M");
        let (code, text) = run(&world, node, true, &[]);
        assert!(code == Some(0) && text.matches("warning: ").count() == 2, "{text}");
        let mut running = world.start(node);
        assert!(running.wait_for("is read as minutes").contains("WARN"));
        assert!(running.wait_for("is not a level").contains("WARN"));
    }
}

#[test]
fn provider_without_capacity_warns() {
    let (code, text) = run(&World::new(), GAME, true, &["provider.propose_max_online=0"]);
    assert!(code == Some(0) && text.contains("linkd ignores load reports"), "{text}");
}

/// The `linkstead` command has no game, but shares the checks of `[provider]`. So do the other roles.
#[test]
fn command_refuses_what_a_provider_refuses() {
    for bad in [
        "matches.lease=100ms",
        "http.connections_max=0",
        "sessions.devices_max=0",
        "records.store_cache_max=1",
    ] {
        let set = ["--set=node.insecure=true", &format!("--set=provider.{bad}")];
        let start = std::process::Command::new(super::world::game("tavern")).args(set).output().unwrap();
        let check = |role| crate::process::output(&[&["check-config", role], &set[..]].concat());

        let (code, _, error) = check("--role=provider");
        assert_eq!((Some(code), error.into_bytes()), (start.status.code(), start.stderr), "{bad}");
        assert_eq!((code, check("--role=linkd").0), (2, 2), "{bad}");
    }
}
