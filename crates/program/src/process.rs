//! The parts that every role's process opens before its service: the log, traces, the watchdog, the signal handlers,
//! and the ops and probe ports. The service and its stop are the role's.

use std::fmt::Display;
use std::io;
use std::sync::Arc;
use std::time::Duration;

use base::NodeId;
use net::Security;
use net::hello::Role;
use node::admin::Operate;
use node::config::{BadSetting, NodeConfig};
use node::ops::{self, Ops, Readiness, RoleSlot};
use node::service::Context;
use node::signal::{self, ReloadTrigger};
use node::startup::{self, Prepared};
use node::{Clock, Directory, Join, Shutdown, telemetry};
use tokio::net::TcpListener;
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::output::exit;
use crate::resolve::Start;
use crate::traces::start_tracing;

/// The target by which operators' filters select these log lines.
const LOG_TARGET: &str = "linkstead::runtime::program::serve";
/// Only SIGHUP reloads settings, so the trigger's timer is idle.
const RELOAD_TIMER: Duration = Duration::from_secs(86_400);

/// An open process.
pub struct Process {
    pub settings: NodeConfig,
    pub node: NodeId,
    /// How this node and the others authenticate each other.
    pub security: Security,
    pub ops_address: String,
    pub clock: Clock,
    pub shutdown: Shutdown,
    pub readiness: Readiness,
    pub metrics: telemetry::Metrics,
    /// SIGHUP, which never ends a node. One that comes during the start is kept.
    pub hangups: ReloadTrigger,
    /// Ends the ports and the session with the service manager.
    pub cancel: CancellationToken,
    /// The ops port, until it is served.
    pub ops_listener: Option<TcpListener>,
    role: Role,
    ops_port: Option<JoinHandle<io::Result<()>>>,
    certificate_reload: Option<JoinHandle<()>>,
}

impl Process {
    /// `service` is the name in traces. Exits the process after a failure, with code 2 if a setting is its cause.
    pub fn open(start: Start, service: &str, readiness: Readiness) -> Self {
        let Start { resolved, role, prepared, ops, warnings, .. } = start;
        let settings = resolved.node;
        let Prepared { node, security: credentials, .. } = prepared;
        or_exit(2, startup::begin(&settings, &warnings));
        or_exit(2, start_tracing(&settings.tracing, service, node.as_str()));
        let metrics = or_exit(1, telemetry::metrics());

        let unusable = |error: io::Error| BadSetting::new("node", "ops", error.to_string());
        let listener = or_exit(2, net::Tcp::listen(ops).map_err(unusable));
        let ops = or_exit(1, listener.local_addr());

        let clock = Clock::start();
        let shutdown = or_exit(2, Shutdown::new(settings.budgets(), clock));
        // Installed before anything advertises the process, so that the first signal always stops it gracefully.
        let supervised = signal::take_over(shutdown.clone())
            .and_then(|_| node::watchdog::start(&settings.watchdog, shutdown.clone()));
        or_exit(1, supervised.map_err(|error| format!("failed to set up signals and the watchdog: {error}")));
        startup::show_warnings(&warnings, &readiness);

        let process = Self {
            ops_address: startup::ops_address(&settings, ops),
            security: credentials.security.clone(),
            certificate_reload: credentials.keep(readiness.clone()),
            hangups: ReloadTrigger::new(RELOAD_TIMER),
            cancel: CancellationToken::new(),
            ops_listener: Some(listener),
            ops_port: None,
            settings,
            node,
            clock,
            shutdown,
            readiness,
            metrics,
            role,
        };
        or_exit(2, startup::open_probes(process.settings.probes, &process.ops(), &process.cancel));
        process
    }

    fn ops(&self) -> Ops {
        Ops {
            shutdown: self.shutdown.clone(),
            readiness: self.readiness.clone(),
            metrics: Some(self.metrics.clone()),
        }
    }

    /// Serves the ops port. `/status` names `waits_for` until the returned slot has the role's operator.
    pub fn serve_ops<O: Operate>(&mut self, waits_for: &'static str) -> Arc<RoleSlot<O>> {
        let slot = Arc::new(
            RoleSlot::new(self.node.clone(), self.role, self.shutdown.clone()).waiting_for(waits_for),
        );
        let listener = self.ops_listener.take().expect("a role serves its ops port once");
        let serving = ops::serve_secured(
            listener,
            self.ops(),
            slot.clone(),
            self.security.clone(),
            self.cancel.clone(),
        );
        self.ops_port = Some(node::task::spawn(serving));
        slot
    }

    /// Returns the parts that a service of this process uses.
    pub fn context(&self) -> Context {
        Context {
            cluster: self.settings.cluster.clone(),
            node: self.node.clone(),
            security: self.security.clone(),
            readiness: self.readiness.clone(),
            shutdown: self.shutdown.clone(),
        }
    }

    /// Joins the service manager.
    pub fn join(&self) -> Directory {
        let ops = self.ops_address.clone();
        let join =
            Join::new(&self.settings, self.node.clone(), self.role.as_str(), ops, self.security.clone());
        node::discovery::join(join, self.cancel.clone())
    }

    /// Closes the ops port. It ends last, so that the stop can be watched.
    pub async fn close(self) {
        self.cancel.cancel();
        if let Some(reloading) = self.certificate_reload {
            reloading.abort();
        }
        if let Some(serving) = self.ops_port
            && let Ok(Err(error)) = serving.await
        {
            tracing::warn!(target: LOG_TARGET, %error, "the ops port failed");
        }
    }
}

fn or_exit<T>(code: i32, result: Result<T, impl Display>) -> T {
    result.unwrap_or_else(|error| {
        telemetry::flush();
        exit(code, &error)
    })
}
