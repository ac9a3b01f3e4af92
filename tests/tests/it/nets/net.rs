//! A private network for each test: one namespace per machine, joined by a bridge in another namespace, with
//! rules that drop packets on demand. It is removed however the test ends.
//!
//! Namespaces are named after the test's process, so tests can run in parallel. The links exist only inside
//! them, so every test uses the same addresses.

use std::fs::File;
use std::path::Path;
use std::process::{Command, Output};
use std::sync::atomic::{AtomicU32, Ordering};

/// The programs, and the Debian packages that have them.
const NEEDED: [(&str, &str); 3] = [("ip", "iproute2"), ("nft", "nftables"), ("curl", "curl")];
/// What the namespaces' names begin with.
const PREFIX: &str = "linkstead";

/// One test's network.
pub struct Net {
    name: String,
    hosts: Vec<Host>,
}

/// A machine, as far as the network goes.
#[derive(Clone, Copy)]
pub struct Host {
    pub name: &'static str,
    pub address: &'static str,
}

impl Net {
    /// Creates a fully connected network of these machines.
    pub fn new(hosts: &[Host]) -> Self {
        demand_what_is_needed();
        let _alone = alone();
        sweep();
        static NEXT: AtomicU32 = AtomicU32::new(0);
        let number = NEXT.fetch_add(1, Ordering::Relaxed);
        // Constructed first, so that `Drop` cleans up after a partial failure.
        let net = Self { name: format!("{PREFIX}-{}-{number}", std::process::id()), hosts: hosts.to_vec() };
        let switch = net.space("switch");
        run(&["ip", "netns", "add", &switch]);
        run(&["ip", "-n", &switch, "link", "add", "bridge", "type", "bridge"]);
        run(&["ip", "-n", &switch, "link", "set", "bridge", "up"]);
        hosts.iter().for_each(|host| net.add(host));
        net
    }

    fn add(&self, Host { name, address }: &Host) {
        let (space, switch, port) = (self.space(name), self.space("switch"), format!("to-{name}"));
        // A fixed MAC address, which survives a power cycle.
        let mac = format!("02:00:00:00:00:{}", address.rsplit('.').next().expect("four numbers"));
        run(&["ip", "netns", "add", &space]);
        run(&[
            "ip", "-n", &space, "link", "add", "eth0", "address", &mac, "type", "veth", "peer", "name",
            &port, "netns", &switch,
        ]);
        run(&["ip", "-n", &switch, "link", "set", &port, "master", "bridge", "up"]);
        run(&["ip", "-n", &space, "address", "add", &format!("{address}/24"), "dev", "eth0"]);
        run(&["ip", "-n", &space, "link", "set", "lo", "up"]);
        run(&["ip", "-n", &space, "link", "set", "eth0", "up"]);
    }

    /// Simulates a power cycle of a machine whose processes have ended. Its peers see no connection close.
    pub fn power_cycle(&self, host: &Host) {
        // Delete the link explicitly: the kernel removes a namespace asynchronously.
        let (switch, port) = (self.space("switch"), format!("to-{}", host.name));
        run(&["ip", "-n", &switch, "link", "delete", &port]);
        run(&["ip", "netns", "delete", &self.space(host.name)]);
        self.add(host);
    }

    /// The namespace that is a machine.
    pub fn space(&self, host: &str) -> String {
        format!("{}-{host}", self.name)
    }

    /// A program at a machine. It ends when the test does, also when that is killed.
    pub fn command(&self, host: &str, program: &Path) -> Command {
        let mut command = Command::new("setpriv");
        command.args(["--pdeathsig", "KILL", "--", "ip", "netns", "exec", &self.space(host)]);
        command.arg(program);
        command
    }

    /// Silently drops all packets to and from a machine.
    pub fn isolate(&self, host: &Host) {
        self.drop_at(host, &[("input", "iifname != \"lo\""), ("output", "oifname != \"lo\"")]);
    }

    /// Everything between a machine and these others is lost.
    pub fn isolate_from(&self, host: &Host, others: &[Host]) {
        let all = others.iter().map(|other| other.address).collect::<Vec<_>>().join(", ");
        let (from, to) = (format!("ip saddr {{ {all} }}"), format!("ip daddr {{ {all} }}"));
        self.drop_at(host, &[("input", &from), ("output", &to)]);
    }

    /// Drops packets from `from` to `to`, but not in the other direction.
    pub fn drop_packets(&self, from: &Host, to: &Host) {
        self.drop_at(to, &[("input", &format!("ip saddr {}", from.address))]);
    }

    /// Drops the packets that a machine sends to a port, or receives from it, and that match an nftables expression.
    pub fn drop_on_port(&self, host: &Host, port: u16, (sent, received): (&str, &str)) {
        let (sent, received) = (format!("tcp dport {port} {sent}"), format!("tcp sport {port} {received}"));
        self.drop_at(host, &[("output", &sent), ("input", &received)]);
    }

    fn drop_at(&self, host: &Host, what: &[(&str, &str)]) {
        let chain = |(hook, of): &(&str, &str)| {
            format!(
                "add chain inet cut {hook} {{ type filter hook {hook} priority 0; }}; \
                 add rule inet cut {hook} {of} counter drop"
            )
        };
        let chains: Vec<String> = what.iter().map(chain).collect();
        let commands = format!("add table inet cut; {}", chains.join("; "));
        run(&["ip", "netns", "exec", &self.space(host.name), "nft", &commands]);
    }

    /// Removes this machine's drop rules.
    pub fn heal(&self, host: &Host) {
        run(&["ip", "netns", "exec", &self.space(host.name), "nft", "delete table inet cut"]);
    }

    /// Fetches a path from a machine's ops port.
    ///
    /// # Errors
    ///
    /// Fails if the request fails.
    pub fn ask(&self, host: &str, port: u16, path: &str) -> Result<String, String> {
        let url = format!("http://127.0.0.1:{port}{path}");
        let space = self.space(host);
        let asked =
            output(&["ip", "netns", "exec", &space, "curl", "--silent", "--fail", "--max-time", "5", &url]);
        match asked.status.success() {
            true => Ok(String::from_utf8_lossy(&asked.stdout).into_owned()),
            false => Err(format!("{url} at {host}: {}", asked.status)),
        }
    }
}

impl Drop for Net {
    fn drop(&mut self) {
        // Deleting a namespace deletes its links. A missing namespace is not an error.
        for name in self.hosts.iter().map(|host| host.name).chain(["switch"]) {
            output(&["ip", "netns", "delete", &self.space(name)]);
        }
    }
}

/// Fails with the missing prerequisite. These tests are never skipped.
fn demand_what_is_needed() {
    let who = output(&["id", "-u"]);
    assert_eq!(who.stdout, b"0\n", "network namespaces are made by root: run the tests as root");
    for (program, package) in NEEDED {
        let there = Command::new(program).arg("--version").output().is_ok();
        assert!(there, "{program} is missing: apt-get install {package} (./test.sh system does)");
    }
}

/// Takes a machine-wide lock: concurrent creation of the first namespace would race.
fn alone() -> File {
    let lock = File::create(std::env::temp_dir().join(format!("{PREFIX}-nets.lock"))).unwrap();
    lock.lock().unwrap();
    lock
}

/// Removes what is left of tests that were killed.
fn sweep() {
    let listed = output(&["ip", "netns", "list"]).stdout;
    for name in String::from_utf8_lossy(&listed).lines().filter_map(|line| line.split(' ').next()) {
        let process = name.strip_prefix(PREFIX).and_then(|rest| rest.split('-').nth(1));
        let gone = |process: &str| !Path::new("/proc").join(process).exists();
        if process.is_some_and(gone) {
            output(&["ip", "netns", "delete", name]);
        }
    }
}

fn run(words: &[&str]) {
    let ran = output(words);
    assert!(ran.status.success(), "{words:?}: {}", String::from_utf8_lossy(&ran.stderr));
}

fn output(words: &[&str]) -> Output {
    let ran = Command::new(words[0]).args(&words[1..]).output();
    ran.unwrap_or_else(|error| panic!("{words:?}: {error}"))
}
