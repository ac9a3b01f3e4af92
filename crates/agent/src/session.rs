//! The agent's connection: dials, registers, sends heartbeats, and dials again when it ends.

use std::sync::Arc;
use std::time::Duration;

use net::admission::LogLimiter;
use net::dial::Backoff;
use net::hello::{self, LocalIdentity, Role};
use net::{InOrder, Network};
use tokio::sync::watch;
use tokio::time::{Instant, MissedTickBehavior};
use tokio_util::sync::CancellationToken;
use wire::hello::HelloOptions;

use crate::Settings;
use crate::connection::Connection;
use crate::executor::Executor;
use crate::protocol::{Generation, Heartbeat, HeartbeatAck, Registered, Registration, Report};

/// The time limit of the connection and handshake. It is short because a load balancer may pick a frozen instance.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(2);
const REGISTER_TIMEOUT: Duration = Duration::from_secs(4);
const RETRY_FIRST: Duration = Duration::from_millis(50);
const RETRY_MAX: Duration = Duration::from_secs(5);
/// This many consecutive missed heartbeats mean a half-open connection.
const MISSED_MAX: u32 = 2;

/// A registered connection.
#[derive(Debug, Clone)]
pub(crate) struct Session {
    pub owner: String,
    pub connection: Connection,
}

struct Dialer {
    settings: Settings,
    executor: Arc<Executor>,
    current: watch::Sender<Option<Session>>,
    stop: CancellationToken,
    started: Instant,
}

/// Maintains a session until `stop`.
pub(crate) async fn run(
    settings: Settings,
    executor: Arc<Executor>,
    current: watch::Sender<Option<Session>>,
    stop: CancellationToken,
) {
    let mut backoff =
        Backoff::new(RETRY_FIRST, RETRY_MAX, base::hash::bytes(settings.node.as_str().as_bytes()));
    let dialer = Dialer { settings, executor, current, stop, started: Instant::now() };
    let (address, log) = (&dialer.settings.address, LogLimiter::default());
    for connection in 1.. {
        let since = Instant::now();
        let cause = dialer.connect(Generation { epoch: dialer.settings.epoch.0, connection }).await;
        let registered = dialer.current.send_replace(None).is_some();
        if dialer.stop.is_cancelled() {
            return;
        }
        if registered {
            tracing::info!(%address, %cause, "disconnected from the control plane; reconnecting");
        } else if log.turn().is_some() {
            tracing::warn!(%address, %cause, "failed to register with the control plane; retrying (provider.control.address must lead to the port \
                 of control.agents)");
        }
        // A session that ends at once must not cause a tight loop.
        if registered && since.elapsed() >= RETRY_FIRST * 10 {
            backoff.reset();
        } else if dialer.stop.run_until_cancelled(tokio::time::sleep(backoff.wait())).await.is_none() {
            return;
        }
    }
}

impl Dialer {
    /// Runs one connection, and returns why it ended.
    async fn connect(&self, generation: Generation) -> String {
        let Settings { address, cluster, node, epoch, security, .. } = &self.settings;
        let identity = LocalIdentity {
            cluster: cluster.clone(),
            node: node.clone(),
            role: Role::Provider,
            epoch: *epoch,
            worker: 0,
        };
        let storage = self.executor.host.storage_id().unwrap_or_default();
        let options = HelloOptions { storage, ..HelloOptions::default() };
        let network = Network::machine();
        let dial = Box::pin(hello::dial_with_options(
            &network,
            security,
            address,
            &identity,
            Role::Control,
            &options,
        ));
        let (stream, peer) =
            match self.stop.run_until_cancelled(tokio::time::timeout(HANDSHAKE_TIMEOUT, dial)).await {
                Some(Ok(Ok(connected))) => connected,
                Some(Ok(Err(error))) => return error.to_string(),
                Some(Err(_)) | None => return format!("no handshake within {HANDSHAKE_TIMEOUT:?}"),
            };
        let (read, write) = tokio::io::split(stream);
        let connection = Connection::new(peer, write);
        let cause = tokio::select! {
            biased;
            () = self.stop.cancelled() => "the provider is stopping".to_owned(),
            Err(cause) = self.maintain(&connection, generation) => cause,
            closed = connection.serve(read, |request, responder| self.executor.receive(request, responder)) => {
                closed.to_string()
            }
        };
        connection.close(&cause);
        cause
    }

    /// Registers, and sends heartbeats until they fail.
    async fn maintain(&self, connection: &Connection, generation: Generation) -> Result<(), String> {
        let mut functions = self.executor.functions.subscribe();
        let owner = self.register(connection, generation).await?;
        tracing::info!(%owner, scope = %self.settings.scope, "registered with the control plane");
        self.current.send_replace(Some(Session { owner: owner.clone(), connection: connection.clone() }));
        let mut interval = tokio::time::interval(self.settings.heartbeat);
        interval.set_missed_tick_behavior(MissedTickBehavior::Delay);
        let mut missed = 0;
        while missed < MISSED_MAX {
            tokio::select! {
                biased;
                _ = interval.tick() => {}
                _ = functions.changed().in_order() => {
                    self.register(connection, generation).await?;
                    continue;
                }
            }

            let mut sample = self.executor.host.sample();
            sample.uptime_ms = u64::try_from(self.started.elapsed().as_millis()).unwrap_or(u64::MAX);
            let heartbeat = Report::Heartbeat(Heartbeat { owner: owner.clone(), sample });
            match connection.call(&heartbeat, self.settings.heartbeat).await {
                Err(_) => missed += 1,
                Ok(HeartbeatAck { registered: false }) => {
                    return Err(format!("{owner} is no longer the owner"));
                }
                Ok(HeartbeatAck { registered: true }) if missed > 0 => {
                    // The instance may have lost its state while it did not reply.
                    missed = 0;
                    self.register(connection, generation).await?;
                }
                Ok(HeartbeatAck { registered: true }) => {}
            }
        }
        Err(format!("{owner} missed {MISSED_MAX} heartbeats"))
    }

    /// Sends the complete registration, and returns the owner.
    async fn register(&self, connection: &Connection, generation: Generation) -> Result<String, String> {
        let functions = self.executor.functions.borrow().values().cloned().collect();
        let registration = Report::Register(Registration {
            scope: self.settings.scope.clone(),
            generation,
            version: self.settings.version.clone(),
            functions,
        });
        let reply: Result<Registered, String> =
            connection.call(&registration, REGISTER_TIMEOUT).await.map_err(|error| error.to_string())?;
        Ok(reply?.owner)
    }
}
