//! Players of the bazaar while the network of one of its two providers is partly broken.

use std::path::Path;

use serde_json::Value;
use servers::Server;

use crate::nets::net::{Host, Net};
use crate::nets::process::{POLL, Process};
use crate::nets::world::{
    A, B, CENTRE, OPS_PORT, SERVICE_MANAGER, certificates, common, flags, linkstead, node, server,
};

const GLOBAL_CACHE_PORT: u16 = 7730;
const LINKD_PORT: u16 = 7712;
const LARGE: &str = "meta length > 1200";
/// Matches no packet.
const NONE: &str = "meta length 0";

/// The services at the centre. The processes are dropped before their network.
struct Bazaar {
    services: Vec<Process>,
    database: Server,
    certs: tempfile::TempDir,
    net: Net,
}

impl Bazaar {
    fn start() -> Self {
        let (net, certs) = (Net::new(&[A, B, CENTRE]), certificates(1, &[A, B]));
        let database = Server::start_in(&net.space(CENTRE.name), CENTRE.address).unwrap();
        let mut bazaar = Self { services: Vec::new(), database, certs, net };
        for (role, listen) in [
            ("service-manager", format!("service_manager.listen={SERVICE_MANAGER}")),
            ("global-cache", format!("global_cache.listen={}:{GLOBAL_CACHE_PORT}", CENTRE.address)),
            ("linkd", format!("linkd.provider_listen={}:{LINKD_PORT}", CENTRE.address)),
        ] {
            let mut process = bazaar.spawn(&CENTRE, &linkstead(), role, &[listen]);
            process.wait_for(&format!("{role} ready"));
            bazaar.services.push(process);
        }
        let healthy = bazaar.provider(&A);
        bazaar.services.push(healthy);
        bazaar.until_ready(&A, true);
        bazaar
    }

    fn spawn(&self, host: &Host, program: &Path, subcommand: &str, sets: &[String]) -> Process {
        let mut command = self.net.command(host.name, program);
        command.args([subcommand, "--profile", "dev"]);
        command.args(flags(&common(self.certs.path(), &[SERVICE_MANAGER]))).args(flags(sets));
        Process::start(command)
    }

    fn provider(&self, host: &Host) -> Process {
        let sets = [
            format!("node.id={}", node(host)),
            format!("provider.server_id={}", server(host)),
            "provider.records.backend=postgres".to_owned(),
            format!("provider.records.url={}", self.database.url("postgres")),
            "provider.records.arbiter=directory".to_owned(),
        ];
        self.spawn(host, &servers::ours::program("bazaar").unwrap(), "run", &sets)
    }

    fn until_ready(&self, host: &Host, ready: bool) {
        let what = format!("the readiness of {} is {ready}", host.name);
        POLL.blocking_until(&what, || self.net.ask(host.name, OPS_PORT, "/readyz").is_ok() == ready);
    }

    /// Runs bots without an error, and returns how many requests provider B has received so far.
    fn play(&self) -> u64 {
        let mut bots = self.net.command(CENTRE.name, &linkstead());
        bots.args([
            "bot",
            "run",
            "--game",
            "bazaar",
            "--addrs",
            "127.0.0.1:7710",
            "--bots",
            "20",
            "--seconds",
            "1",
        ]);
        let ran = bots.arg("--json").output().unwrap();
        let summary: Value = serde_json::from_slice(&ran.stdout).unwrap_or_else(|_| panic!("{ran:?}"));
        assert!(summary["errors"] == 0 && summary["requests"].as_u64() > Some(20), "{summary}");
        let status: Value =
            serde_json::from_str(&self.net.ask(B.name, OPS_PORT, "/status").unwrap()).unwrap();
        status["counts"]["requests"].as_u64().unwrap()
    }
}

#[test]
fn provider_without_a_lease_gets_no_players_needs_netns() {
    let bazaar = Bazaar::start();
    let _partitioned = bazaar.provider(&B);
    bazaar.until_ready(&B, true);
    bazaar.net.drop_on_port(&B, GLOBAL_CACHE_PORT, ("", ""));
    bazaar.until_ready(&B, false);
    assert_eq!(bazaar.play(), 0);
    bazaar.net.heal(&B);
    bazaar.until_ready(&B, true);
    assert!(bazaar.play() > 0);
}

fn large_packets_are_dropped(rules: (&str, &str)) {
    let bazaar = Bazaar::start();
    bazaar.net.drop_on_port(&B, LINKD_PORT, rules);
    let mut provider = bazaar.provider(&B);
    provider.wait_for("large packets (MTU)");
    assert_eq!(bazaar.play(), 0);
    bazaar.net.heal(&B);
    bazaar.until_ready(&B, true);
}

#[test]
fn link_that_drops_large_replies_backs_off_needs_netns() {
    large_packets_are_dropped((LARGE, NONE));
}

#[test]
fn link_that_drops_large_requests_backs_off_needs_netns() {
    large_packets_are_dropped((NONE, LARGE));
}
