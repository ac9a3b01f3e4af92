//! Three machines, each with a service manager and a global cache member, and two providers that increment
//! the same records. The leader is killed, paused, partitioned with a provider, and replaced. The counters
//! must stay linearizable.

use std::time::{Duration, Instant};

use serde_json::Value;
use servers::Server;
use servers::cluster::{Layout, Member, Role};

use crate::nets::net::{Host, Net};
use crate::nets::process::{POLL, Process, WAIT_MAX};
use crate::nets::world::{A, B, certificates, layout, linkstead, mesh_settings, provider};

const MACHINES: [Host; 3] = [
    Host { name: "one", address: "10.77.0.1" },
    Host { name: "two", address: "10.77.0.2" },
    Host { name: "three", address: "10.77.0.3" },
];
/// The database's machine, which has no faults.
const STORE: Host = Host { name: "store", address: "10.77.0.9" };
const SERVICE_MANAGERS: [&str; 3] = ["10.77.0.1:7720", "10.77.0.2:7720", "10.77.0.3:7720"];
/// Records that both providers count.
const RECORDS: u64 = 3;

/// Debian's library that overrides a process's wall clock. `CLOCK_FOLLOWS` is its reload delay.
const FAKETIME: &str = "/usr/$LIB/faketime/libfaketimeMT.so.1";
const CLOCK_FOLLOWS: Duration = Duration::from_millis(2_500);

/// The replicated services on each of the three machines.
const SERVICES: [Service; 2] = [
    Service { role: Role::ServiceManager, port: 7720, at_once: "service_manager.warming=0s" },
    Service { role: Role::GlobalCache, port: 7730, at_once: "global_cache.grace=0s" },
];

#[derive(Clone, Copy)]
struct Service {
    role: Role,
    /// The client port. Raft uses the next one.
    port: u16,
    /// A fresh cluster needs no warm-up or grace period.
    at_once: &'static str,
}

/// The processes end before their network does.
struct ReplicatedCluster {
    providers: Vec<Process>,
    /// By machine, then by service.
    centres: Vec<[Option<Process>; 2]>,
    counted: Vec<Counted>,
    /// Number of increments with an unknown outcome.
    unknown: u64,
    database: Server,
    layout: Layout,
    _certs: tempfile::TempDir,
    data: tempfile::TempDir,
    net: Net,
}

/// A successful increment and the value that it returned.
#[derive(Debug, Clone, Copy)]
struct Counted {
    record: u64,
    times: u64,
    began: Instant,
    ended: Instant,
}

impl ReplicatedCluster {
    fn start() -> Self {
        let net = Net::new(&[&MACHINES[..], &[A, B, STORE]].concat());
        let (certs, data) = (certificates(MACHINES.len(), &[A, B]), tempfile::tempdir().unwrap());
        let database = Server::start_in(&net.space(STORE.name), STORE.address).unwrap();
        let centres = MACHINES.iter().map(|_| [None, None]).collect();
        let mut world = Self {
            providers: Vec::new(),
            centres,
            counted: Vec::new(),
            unknown: 0,
            database,
            layout: layout(certs.path(), &SERVICE_MANAGERS),
            _certs: certs,
            data,
            net,
        };
        world.set_clocks("+0");
        for service in 0..SERVICES.len() {
            for machine in 0..MACHINES.len() {
                world.serve(machine, service, true);
            }
        }
        for host in [A, B] {
            let command = world.net.command(host.name, &servers::ours::test_game("game_calls").unwrap());
            let spec = provider(&world.layout, &host, &world.database).with(mesh_settings(&host));
            world.providers.push(Process::start(spec.configure(command)));
        }
        world
    }

    /// Starts or restarts a service on a machine. A member that is not a founder must be added by an
    /// operator.
    fn serve(&mut self, machine: usize, service: usize, founder: bool) {
        let host = MACHINES[machine];
        let Service { role, port, at_once } = SERVICES[service];
        let member = |(number, host): (usize, Host)| {
            let addr = |port| format!("{}:{port}", host.address);
            Member::new(&format!("{}-{number}", role.command()), addr(port), addr(port + 1))
        };
        let members: Vec<Member> = (1..).zip(MACHINES).map(member).collect();
        let founders = if founder { &members[..] } else { &[] };
        let spec = self.layout.raft_member(role, &members[machine], founders, self.data.path()).with([
            &format!("node.host={}", host.address),
            &format!("node.ops=127.0.0.1:{}", 7700 + service),
            at_once,
        ]);

        let mut command = self.net.command(host.name, &linkstead());
        command.arg(role.command());
        command.env("LD_PRELOAD", FAKETIME).env("FAKETIME_TIMESTAMP_FILE", self.data.path().join("clock"));
        command.envs(
            ["FAKETIME_DONT_FAKE_MONOTONIC", "FAKETIME_CACHE_DURATION", "NO_FAKE_STAT"]
                .map(|name| (name, "1")),
        );

        let mut process = Process::start(spec.configure(command));
        if service == 0 {
            process.wait_for("service-manager ready");
        }
        self.centres[machine][service] = Some(process);
    }

    /// The machine whose member leads this service.
    fn leader(&self, service: usize) -> usize {
        let leads = |&machine: &usize| {
            self.centres[machine][service].is_some() && self.raft(machine, service)["part"] == "leader"
        };
        let what = format!("{} has a leader", SERVICES[service].role.command());
        POLL.blocking_until(&what, || (0..MACHINES.len()).find(leads))
    }

    fn raft(&self, machine: usize, service: usize) -> Value {
        let status =
            self.net.ask(MACHINES[machine].name, 7700 + service as u16, "/status").unwrap_or_default();
        serde_json::from_str::<Value>(&status).unwrap_or_default()["raft"].take()
    }

    /// Runs a `raft` command against a service's leader while both providers keep counting.
    fn operate(&mut self, service: usize, words: &[&str]) {
        POLL.blocking_until(&format!("{words:?} succeeds"), || {
            let mut command = self.net.command(MACHINES[self.leader(service)].name, &linkstead());
            command.arg("raft").args(words).args(["--ops", &format!("127.0.0.1:{}", 7700 + service)]);
            let mut operator = servers::Process::spawn_with_log(command);
            while operator.status().is_none() {
                self.count();
            }
            if operator.end().success() { Ok(()) } else { Err(operator.seen.clone()) }
        });
    }

    /// Both providers count every record once.
    fn count(&mut self) {
        for record in 0..RECORDS {
            let mut calls = Vec::new();
            for (at, provider) in self.providers.iter_mut().enumerate() {
                let began = Instant::now();
                calls.push((at, began, provider.call(&format!("count {} {record}", at + 1))));
            }
            for (at, began, call) in calls {
                self.note(at, record, began, call);
            }
        }
    }

    /// Increments the first record on one provider, and returns whether that succeeded.
    fn count_at(&mut self, at: usize) -> bool {
        let (began, call) = (Instant::now(), self.providers[at].call(&format!("count {} 0", at + 1)));
        self.note(at, 0, began, call)
    }

    /// Waits for a call, adds it to the history, and returns whether it succeeded.
    fn note(&mut self, at: usize, record: u64, began: Instant, call: u32) -> bool {
        let ended = self.providers[at].ended(call);
        let times = ended.text.parse().ok().filter(|_| ended.code == "ok");
        match times {
            Some(times) => self.counted.push(Counted { record, times, began, ended: ended.at }),
            None => self.unknown += 1,
        }
        times.is_some()
    }

    /// Sets the wall clock offset of every service manager and global cache, for example `+1h`.
    fn set_clocks(&self, offset: &str) {
        let next = self.data.path().join("next");
        std::fs::write(&next, offset).unwrap();
        std::fs::rename(next, self.data.path().join("clock")).unwrap();
    }

    /// Counts until a full round succeeds.
    fn recovers(&mut self, what: &str) {
        let since = Instant::now();
        loop {
            let before = self.counted.len();
            self.count();
            let took = since.elapsed();
            if self.counted.len() - before == self.providers.len() * RECORDS as usize {
                println!("{what}: recovered after {took:?}");
                return;
            }
            if took > WAIT_MAX {
                let centres = self.centres.iter_mut().flatten().flatten();
                let said: Vec<_> = self.providers.iter_mut().chain(centres).map(|one| one.last(20)).collect();
                panic!("{what}: timed out waiting for recovery; {said:#?}");
            }
        }
    }

    /// Checks that each value was returned once, and in real-time order.
    fn check(&mut self) {
        for record in 0..RECORDS {
            let mut counted: Vec<Counted> =
                self.counted.iter().filter(|counted| counted.record == record).copied().collect();
            counted.sort_by_key(|counted| counted.times);
            for pair in counted.windows(2) {
                assert!(pair[0].times < pair[1].times, "record {record} was counted twice as {pair:?}");
                assert!(pair[0].began < pair[1].ended, "record {record} went back: {pair:?}");
            }
            let last = counted.last().map_or(0, |counted| counted.times);
            let least = counted.len() as u64;
            assert!(
                (least..=least + self.unknown).contains(&last),
                "{least} increments of record {record}, whose value is {last}"
            );
        }
    }
}

/// Holds: Z-61, Z-62, Z-63.
#[test]
fn counters_stay_linearizable_across_failovers_needs_netns() {
    let mut world = ReplicatedCluster::start();
    world.recovers("at first");

    for (service, what) in
        [(1, "the global cache leader is killed"), (0, "the service manager leader is killed")]
    {
        let leader = world.leader(service);
        world.centres[leader][service].take().unwrap().kill();
        world.recovers(what);
        world.serve(leader, service, true);
    }

    for (service, what) in
        [(1, "the global cache leader is paused"), (0, "the service manager leader is paused")]
    {
        let leader = world.leader(service);
        let frozen = world.centres[leader][service].take().unwrap();
        frozen.signal("STOP");
        world.recovers(what);
        // Counting does not need the service manager, so check its failover separately.
        world.leader(service);
        frozen.signal("CONT");
        world.centres[leader][service] = Some(frozen);
        world.recovers("the stale leader resumes");
    }

    // The first provider holds the record while the clocks jump forward one hour, then back two.
    for offset in ["+1h", "-1h", "+0"] {
        let set = Instant::now();
        world.set_clocks(offset);
        while set.elapsed() < CLOCK_FOLLOWS {
            assert!(world.count_at(0), "with clocks at {offset}");
        }
    }

    // Partition the leader's machine, with one provider, from the other two.
    let leader = world.leader(1);
    let others: Vec<Host> = (0..MACHINES.len()).filter(|at| *at != leader).map(|at| MACHINES[at]).collect();
    world.net.isolate_from(&MACHINES[leader], &[&others[..], &[B]].concat());
    world.net.isolate_from(&A, &others);
    let partitioned_at = Instant::now();
    while !world.count_at(1) {
        assert!(partitioned_at.elapsed() < WAIT_MAX, "the majority never gives the record to its provider");
    }
    assert!(!world.count_at(0), "the provider on the minority side still commits");
    world.net.heal(&MACHINES[leader]);
    world.net.heal(&A);
    world.recovers("the partition ends");

    // Replace a member under load with one that has an empty log.
    let gone = (world.leader(1) + 1) % MACHINES.len();
    world.centres[gone][1].take().unwrap().kill();
    let name = format!("global-cache-{}", gone + 1);
    world.operate(1, &["remove", &name]);
    std::fs::remove_dir_all(world.data.path().join(&name)).unwrap();
    world.serve(gone, 1, false);
    world.operate(1, &["add", &format!("{name}={}:7731", MACHINES[gone].address)]);
    world.operate(1, &["transfer", &name]);
    world.recovers("a member was replaced, and leads");
    world.check();
}
