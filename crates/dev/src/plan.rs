//! The description of a cluster's services, before they start.

use std::net::SocketAddr;

use node::config::{NodeConfig, Time};

use crate::simulation::Simulation;
use crate::{Auth, LinkdConfig, Listen, Ports};

/// Which services to start, and their settings. They use plaintext on loopback, so any process of this machine may join.
#[derive(Clone)]
#[non_exhaustive]
pub struct Plan {
    pub cluster: String,
    /// More than one form a Raft group.
    pub service_managers: u16,
    /// More than one form a Raft group.
    pub global_caches: u16,
    pub linkds: u16,
    pub ports: Ports,
    /// The settings of every gateway, except its addresses.
    pub linkd: LinkdConfig,
    /// The first gateway's TCP address, if it is not the one in `ports`.
    pub listen: Option<SocketAddr>,
    /// The first gateway's WebSocket address, if it is not the one in `ports`.
    pub ws_listen: Option<Listen>,
    /// Clients wait until `Services::open_ports`, and so meet no gateway without providers.
    pub holds_clients: bool,
    /// How long the service manager lists a node that sends no heartbeats.
    pub node_ttl: Time,
    /// Whether to install the process's metrics recorder, for `/metrics` on the ops ports.
    pub metrics: bool,
    pub progress: Progress,
    /// Gives each node a simulated machine, the default leases, and no ops port.
    pub simulation: Option<Simulation>,
}

impl Plan {
    /// Returns a plan with one node of each kind and open logins.
    pub fn new(ports: Ports, progress: Progress) -> Self {
        let linkd = LinkdConfig::default();
        Self {
            cluster: NodeConfig::default().cluster,
            service_managers: 1,
            global_caches: 1,
            linkds: 1,
            ports,
            // All clients have the same address.
            linkd: LinkdConfig { auth: Some(Auth::Open), per_address_max: linkd.connections_max, ..linkd },
            listen: None,
            ws_listen: None,
            holds_clients: false,
            node_ttl: Time::secs(3),
            metrics: true,
            progress,
            simulation: None,
        }
    }
}

/// Whether progress lines are printed to standard output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Progress {
    Print,
    Quiet,
}

impl Progress {
    /// Returns `Quiet` if standard output is reserved for JSON.
    pub fn unless_json(json: bool) -> Self {
        if json { Self::Quiet } else { Self::Print }
    }

    pub fn line(self, text: &str) {
        if self == Self::Print {
            node::output::print_line(text);
        }
    }
}
