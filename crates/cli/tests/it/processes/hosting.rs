//! Nodes under a supervisor: health checks, logs that cannot be written, and too few file descriptors.

use std::collections::BTreeMap;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::process::Command;

use servers::{Capture, Launcher, Poll};

use super::world::{GLOBAL_CACHE, NODES, SERVICE_MANAGER, World, ready};
use crate::process::{PATIENCE, Process, example_dev, free_addr, linkstead};

const POLL: Poll = Poll::every_ms(20);

/// Returns the whole response, or the empty text if the port is closed.
fn get(addr: &str, path: &str) -> String {
    let Ok(mut stream) = TcpStream::connect(addr) else { return String::new() };
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    write!(stream, "GET {path} HTTP/1.1\r\nHost: node\r\nConnection: close\r\n\r\n").unwrap();
    let mut response = String::new();
    stream.read_to_string(&mut response).unwrap();
    response
}

/// Returns the sum of the series whose lines start with `series`.
fn count(addr: &str, series: &str) -> u64 {
    let page = get(addr, "/metrics");
    let lines = page.lines().filter(|line| line.starts_with(series));
    lines.map(|line| line.rsplit(' ').next().unwrap().parse::<u64>().unwrap()).sum()
}

/// Runs `command` after a line of shell.
fn after(shell: &str, command: &Command) -> Command {
    let mut outer = Command::new("bash");
    outer.args(["-c", &format!("set -e; {shell}; exec \"$0\" \"$@\"")]).arg(command.get_program());
    outer.args(command.get_args()).current_dir(command.get_current_dir().unwrap());
    outer
}

/// The key of each role's port for other nodes.
fn node_port(node: &str) -> &'static str {
    match node {
        SERVICE_MANAGER => "service_manager.listen",
        GLOBAL_CACHE => "global_cache.listen",
        _ if node.starts_with("linkd") => "linkd.provider_listen",
        _ => "provider.mesh.listen",
    }
}

/// Gives every node a known port for other nodes, and returns these addresses.
fn node_ports(world: &mut World) -> BTreeMap<&'static str, String> {
    let ports: BTreeMap<_, _> = NODES.into_iter().map(|node| (node, free_addr())).collect();
    for node in NODES {
        world.set(node, &format!("{}={}", node_port(node), ports[node]));
        world.set(node, &format!("node.service_manager={}", ports[SERVICE_MANAGER]));
    }
    ports
}

fn warnings(process: &Process) -> Vec<&String> {
    process.seen.iter().filter(|line| line.contains(" WARN ") || line.contains(" ERROR ")).collect()
}

#[test]
fn start_health_checks_and_stop_log_no_warning() {
    let mut world = World::new();
    let ports = node_ports(&mut world);
    let probes: BTreeMap<_, _> = NODES.into_iter().map(|node| (node, free_addr())).collect();
    let raft = free_addr();
    for setting in ["mode=raft", "raft.data_dir=raft", &format!("raft.listen={raft}")] {
        world.set(GLOBAL_CACHE, &format!("global_cache.{setting}"));
    }
    world.set(GLOBAL_CACHE, &format!("global_cache.raft.members=global-cache-1={raft}"));
    // The defaults need more descriptors than some machines allow.
    world.set(GLOBAL_CACHE, "global_cache.sessions_max=100");
    for node in NODES {
        world.set(node, &format!("node.probes={}", probes[node]));
        world.set(node, "linkd.connections_max=100");
    }
    let mut nodes = world.start_all();
    let others = [raft.as_str(), world.gateway(0), world.ops(SERVICE_MANAGER)];
    for addr in ports.values().chain(probes.values()).map(String::as_str).chain(others) {
        drop(TcpStream::connect(addr).unwrap());
    }
    for node in NODES {
        POLL.blocking_until("the node is ready", || {
            get(&probes[node], "/readyz").starts_with("HTTP/1.1 200")
        });
        let page = get(&probes[node], "/metrics");
        for name in page.lines().filter_map(|line| line.strip_prefix("# TYPE ")?.split(' ').next()) {
            assert!(page.contains(&format!("# HELP {name} ")), "{node}: {name} has no help text");
        }
        assert!(page.contains("# TYPE linkstead_build_info"), "{page}");
    }
    for node in NODES.into_iter().rev() {
        let process = nodes.get_mut(node).unwrap();
        process.signal("TERM");
        assert!(process.end().success(), "{node}: {:#?}", process.seen);
        // This one is about the file system of the machine that runs the test.
        let mut logged = warnings(process);
        logged.retain(|line| !line.contains("synchronous writes"));
        assert!(logged.is_empty(), "{node}: {logged:#?}");
        assert!(process.seen.iter().any(|line| line.contains("stop: finished")), "{:#?}", process.seen);
    }
}

#[test]
fn dev_starts_and_stops_without_a_warning() {
    let flags = ["--web", "off", "--global-caches", "3", "--bots", "2", "--seconds", "1"];
    let mut dev = Process::spawn_with_log(example_dev("tavern", &flags));
    assert!(dev.end().success(), "{:#?}", dev.seen);
    assert!(warnings(&dev).is_empty(), "{:#?}", dev.seen);
}

/// Starts one node of each role with the output that `redirect` gives it. Each must become ready, count
/// dropped lines if `drops`, and stop on SIGTERM.
fn serves_with(redirect: impl Fn(Command) -> Command, drops: bool) {
    let world = World::new();
    let roles = [SERVICE_MANAGER, GLOBAL_CACHE, "linkd-1", "game-1"];
    let start =
        |node| Launcher::new(Capture::Nothing).start(&mut redirect(world.command(node, false))).unwrap();
    let mut children = roles.map(start);
    for node in roles {
        POLL.blocking_until("the node is ready", || {
            get(world.ops(node), "/readyz").starts_with("HTTP/1.1 200")
        });
        let series = "linkstead_log_lines_dropped_total{cause=\"write_failed\"}";
        POLL.blocking_until("dropped lines are counted", || (count(world.ops(node), series) > 0) == drops);
    }
    for child in children.iter_mut().rev() {
        child.signal("TERM");
        assert!(child.end().success());
    }
}

fn to(writer: &std::io::PipeWriter, mut command: Command) -> Command {
    command.stdout(writer.try_clone().unwrap()).stderr(writer.try_clone().unwrap());
    command
}

#[test]
fn nodes_serve_with_a_closed_log_pipe() {
    let (_, writer) = std::io::pipe().unwrap();
    serves_with(|command| to(&writer, command), true);
}

#[test]
fn nodes_serve_with_their_log_on_a_full_disk() {
    serves_with(|command| after("exec >/dev/full 2>&1", &command), true);
}

#[test]
fn nodes_serve_with_a_stalled_log_reader() {
    let (mut reader, writer) = std::io::pipe().unwrap();
    // Fills the pipe, and ends when the reader is dropped.
    let mut filler = writer.try_clone().unwrap();
    std::thread::spawn(move || filler.write_all(&vec![b'\n'; 4 << 20]));
    reader.read_exact(&mut [0]).unwrap();
    serves_with(|command| to(&writer, command), false);
}

/// Idle connections to each role's port for other nodes take all of its descriptors.
#[test]
fn probes_answer_without_free_descriptors() {
    // Below every port's limit of pending handshakes from one address.
    const FILES: usize = 64;
    let mut world = World::new();
    let ports = node_ports(&mut world);
    let mut running = Vec::new();
    for node in [SERVICE_MANAGER, GLOBAL_CACHE, "linkd-1", "game-1"] {
        let probes = free_addr();
        for setting in [&format!("node.probes={probes}"), "linkd.workers=1", "provider.workers=1"] {
            world.set(node, setting);
        }
        let mut process =
            Process::spawn_with_log(after(&format!("ulimit -n {FILES}"), &world.command(node, false)));
        process.wait_for(&ready(node));
        let crowd: Vec<_> = (0..FILES * 8).map(|_| TcpStream::connect(&ports[node]).unwrap()).collect();
        process.wait_for("out of file descriptors");
        // More requests than there are spare descriptors.
        for addr in [&probes, world.ops(node)].repeat(20) {
            assert!(get(addr, "/livez").starts_with("HTTP/1.1 200"), "{node}");
        }
        assert!(count(&probes, "linkstead_accept_errors_total") > 0, "{node}");
        // The crowd is still waiting, so the probes did not have to wait for its handshakes to time out.
        let mut last = crowd.last().unwrap();
        last.set_nonblocking(true).unwrap();
        assert_eq!(last.read(&mut [0]).unwrap_err().kind(), std::io::ErrorKind::WouldBlock, "{node}");
        running.push(process);
    }
}

/// A network namespace gives the machine an address that is not loopback. Creating it needs root.
#[test]
fn remote_operator_needs_a_control_certificate() {
    if !Command::new("unshare").args(["-n", "ip", "link"]).output().is_ok_and(|done| done.status.success()) {
        return eprintln!("skipped: a network namespace needs root");
    }
    let script = r#"
        ip link set lo up; ip addr add 192.0.2.5/32 dev lo
        "$0" cert init --dir .
        for role in service-manager global-cache control; do "$0" cert issue --dir . --role $role --node $role-1; done
        for role in service-manager global-cache; do
            port=$((${port:-7699} + 1))
            setpriv --pdeathsig KILL "$0" $role --profile dev --set node.tls.dir=. --set node.host=192.0.2.5 \
                --set node.ops=:$port --set service_manager.store=memory &
        done
        wait"#;
    let dir = tempfile::tempdir().unwrap();
    let mut cluster = Command::new("unshare");
    cluster.args(["-n", "bash", "-ec", script, env!("CARGO_BIN_EXE_linkstead")]);
    cluster.current_dir(dir.path());
    let mut cluster = Process::spawn(cluster);
    cluster.wait_for("global-cache ready");
    let run = |args: &[&str]| {
        let mut command = Command::new("nsenter");
        command.args(["-n", "-t", &cluster.id().to_string(), env!("CARGO_BIN_EXE_linkstead")]);
        let done = command.args(args).current_dir(dir.path()).output().unwrap();
        (done.status.code(), String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).into_owned())
    };
    let remote = |more: &[&str]| run(&[&["status", "--ops", "192.0.2.5:7700"], more].concat());
    assert_eq!(remote(&[]).0, Some(3));
    let (code, text) = remote(&["--cert", "global-cache-1.pem"]);
    assert!(code == Some(3) && text.contains("role control"), "{text}");
    let (code, text) = remote(&["--cert", "control-1.pem"]);
    assert!(code == Some(0) && text.contains("global-cache-1"), "{text}");
    let (code, text) = run(&["topology", "--json"]);
    assert!(code == Some(0) && text.contains("192.0.2.5:7701"), "{text}");
}

/// A tunnel connects from loopback, as these commands do.
#[test]
fn ops_port_takes_a_certificate_on_loopback() {
    let world = World::new();
    let _nodes = world.start_all();

    let dir = world.command(SERVICE_MANAGER, true).get_current_dir().unwrap().join("certs");
    let run = |args: &[&str]| {
        let done = linkstead(args).current_dir(&dir).output().unwrap();
        (done.status.success(), String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).into_owned())
    };
    assert!(run(&["cert", "issue", "--dir=.", "--role=control", "--node=ann"]).0);

    for node in [SERVICE_MANAGER, "game-1"] {
        let topology = |more: &[&str]| run(&[&["topology", "--ops", world.ops(node)], more].concat());
        let (is_done, text) = topology(&[]);
        assert!(is_done, "{node}: {text}");
        let (is_done, text) = topology(&["--cert=linkd-1.pem"]);
        assert!(!is_done && text.contains("role control"), "{node}: {text}");
    }

    let (is_done, text) = run(&["status", "--ops", world.ops(SERVICE_MANAGER), "--cert=ann.pem"]);
    assert!(is_done && text.contains("game-1") && text.contains("linkd-1"), "{text}");
}

/// Changing the user needs root.
#[test]
fn another_local_user_is_no_operator() {
    let dir = tempfile::tempdir().unwrap();
    let as_nobody = |args: &[&str]| {
        let mut command = Command::new("setpriv");
        command
            .args(["--reuid=65534", "--regid=65534", "--clear-groups"])
            .args(args)
            .current_dir(&dir)
            .output()
    };
    if !as_nobody(&["true"]).is_ok_and(|done| done.status.success()) {
        return eprintln!("skipped: changing the user needs root");
    }
    platform::files::set_mode(dir.path(), 0o755).unwrap();
    std::fs::copy(env!("CARGO_BIN_EXE_linkstead"), dir.path().join("linkstead")).unwrap();

    let world = World::new();
    let mut node = world.start(SERVICE_MANAGER);
    node.wait_for(&ready(SERVICE_MANAGER));

    let args = ["./linkstead", "topology", "--ops", world.ops(SERVICE_MANAGER)];
    let refused = as_nobody(&args).unwrap();
    let text = String::from_utf8_lossy(&refused.stderr);
    assert!(!refused.status.success() && text.contains("as its user"), "{text}");
    assert!(linkstead(&args[1..]).output().unwrap().status.success());
}
