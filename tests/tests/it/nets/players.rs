//! Players of the bazaar while the network of one of its two providers is partly broken.

use std::path::Path;

use serde_json::Value;
use servers::Server;
use servers::cluster::{Layout, Role, Spec};

use crate::nets::net::{Host, Net};
use crate::nets::process::{POLL, Process};
use crate::nets::world::{
    A, B, CENTRE, OPS_PORT, SERVICE_MANAGER, certificates, layout, linkstead, provider,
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
    layout: Layout,
    _certs: tempfile::TempDir,
    net: Net,
}

impl Bazaar {
    fn start() -> Self {
        let (net, certs) = (Net::new(&[A, B, CENTRE]), certificates(1, &[A, B]));
        let database = Server::start_in(&net.space(CENTRE.name), CENTRE.address).unwrap();
        let layout = layout(certs.path(), &[SERVICE_MANAGER]);
        let specs = [
            layout
                .node(Role::ServiceManager, "service-manager-1")
                .with([&format!("service_manager.listen={SERVICE_MANAGER}"), "service_manager.store=memory"]),
            layout
                .global_cache("global-cache-1")
                .with([format!("global_cache.listen={}:{GLOBAL_CACHE_PORT}", CENTRE.address)]),
            layout
                .node(Role::Linkd, "linkd-1")
                .with(["linkd.auth=open"])
                .with([format!("linkd.provider_listen={}:{LINKD_PORT}", CENTRE.address)]),
        ];

        let mut bazaar = Self { services: Vec::new(), database, layout, _certs: certs, net };
        for spec in specs {
            let mut process = bazaar.spawn(&CENTRE, &linkstead(), &spec);
            process.wait_for(&format!("{} ready", spec.role.command()));
            bazaar.services.push(process);
        }
        let healthy = bazaar.provider(&A);
        bazaar.services.push(healthy);
        bazaar.until_ready(&A, true);
        bazaar
    }

    fn spawn(&self, host: &Host, program: &Path, spec: &Spec) -> Process {
        let mut command = self.net.command(host.name, program);
        command.args([spec.role.command(), "--profile", "dev"]);
        Process::start(spec.configure(command))
    }

    fn provider(&self, host: &Host) -> Process {
        let spec = provider(&self.layout, host, &self.database);
        self.spawn(host, &servers::ours::program("bazaar").unwrap(), &spec)
    }

    fn until_ready(&self, host: &Host, ready: bool) {
        let what = format!("the readiness of {} is {ready}", host.name);
        POLL.blocking_until(&what, || self.net.ask(host.name, OPS_PORT, "/readyz").is_ok() == ready);
    }

    /// Runs bots without an error, and returns how many requests provider B has received so far.
    fn play(&self) -> u64 {
        let mut bots = self.net.command(CENTRE.name, &servers::ours::program("bazaar").unwrap());
        bots.args(["bots", "--addrs", "127.0.0.1:7710", "--bots", "20", "--seconds", "1"]);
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
