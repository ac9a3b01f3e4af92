//! The port that providers dial. It accepts only the role `provider`.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use agent::connection::{self, Connection, Responder};
use agent::protocol::{Failure, HeartbeatAck, Registered, Registration, Report, Request};
use futures_util::future::BoxFuture;
use net::admission::{HandshakeLimit, HandshakeSlot};
use net::hello::{self, HelloError, LocalIdentity, Role};
use net::machine::{Listener, Stream};
use net::tls::HANDSHAKE_TIMEOUT;
use net::{Peer, Secured};
use serde_json::Value;
use tokio::sync::{Semaphore, mpsc};
use tokio_util::sync::CancellationToken;

use super::Cluster;
use super::sessions::{AGENTS_MAX, AgentLink, Session};

/// Maximum pending handshakes. All of them may come from one load balancer.
const HANDSHAKES_MAX: usize = 256;
/// Maximum unprocessed registrations and heartbeats of one connection. Further ones are rejected.
const REPORTS_MAX: usize = 16;
/// Maximum concurrent task reports of one connection. Further ones are rejected, and sent again.
const TASK_REPORTS_MAX: usize = 128;
/// The time in which a new connection must register.
const REGISTER_TIMEOUT: Duration = Duration::from_secs(10);

impl AgentLink for Connection {
    fn call<'a>(
        &'a self,
        request: &'a Request,
    ) -> BoxFuture<'a, Result<Result<Value, Failure>, connection::Error>> {
        Box::pin(Connection::call(self, request, Duration::from_millis(request.timeout_ms)))
    }
}

/// Accepts agents until the instance drains.
pub(super) async fn serve(cluster: Cluster, listener: Listener, identity: LocalIdentity) {
    let handshakes = HandshakeLimit::new(HANDSHAKES_MAX, HANDSHAKES_MAX);
    let slots = Arc::new(Semaphore::new(AGENTS_MAX + HANDSHAKES_MAX));
    while let Some(accepted) = cluster.0.draining.run_until_cancelled(listener.accept()).await {
        let (stream, addr) = match accepted {
            Ok(accepted) => accepted,
            Err(error) => {
                node::listen::accept_failed("agents", &error);
                tokio::time::sleep(Duration::from_millis(50)).await;
                continue;
            }
        };
        let (Ok(handshake), Ok(slot)) = (handshakes.enter(addr.ip()), slots.clone().try_acquire_owned())
        else {
            count_rejection("full");
            continue;
        };
        let (serving, identity) = (cluster.clone(), identity.clone());
        cluster.0.connections.spawn(async move {
            let accepted = Box::pin(accept(&serving, stream, addr, &identity, handshake));
            if let Some(Some((stream, peer, storage))) =
                serving.0.draining.run_until_cancelled(accepted).await
            {
                serve_agent(&serving, stream, peer, storage).await;
            }
            drop(slot);
        });
    }
}

/// Returns the connection, the provider and the ID of its storage.
async fn accept(
    cluster: &Cluster,
    stream: Stream,
    addr: SocketAddr,
    identity: &LocalIdentity,
    slot: HandshakeSlot,
) -> Option<(Secured<Stream>, Peer, String)> {
    let handshake = async {
        let secured = cluster.security().accept(stream, addr, HANDSHAKE_TIMEOUT).await;
        let (mut stream, proof) = secured.map_err(HelloError::Tls)?;
        let (peer, options) =
            hello::accept_with_options(&mut stream, &proof, identity, &[Role::Provider], |_| Ok(())).await?;
        Ok::<_, HelloError>((stream, peer, options.storage))
    };
    // A load balancer's health check connects and closes.
    let log = |error: &HelloError| {
        if !error.is_disconnect() {
            count_rejection(error.label());
            if let Some(not_logged) = slot.log().turn() {
                tracing::warn!(%addr, %error, not_logged, "rejected a connection on the agent port");
            }
        }
    };
    handshake.await.inspect_err(log).ok()
}

fn count_rejection(cause: &'static str) {
    metrics::counter!("linkstead_control_agents_rejected_total", "cause" => cause).increment(1);
}

struct AgentConnection<'a> {
    cluster: &'a Cluster,
    connection: Connection,
    /// Empty if the provider has named none.
    storage: String,
    close: CancellationToken,
    session: OnceLock<Arc<Session>>,
    task_reports: Arc<Semaphore>,
}

async fn serve_agent(cluster: &Cluster, stream: Secured<Stream>, peer: Peer, storage: String) {
    let (read, write) = tokio::io::split(stream);
    let agent = AgentConnection {
        cluster,
        connection: Connection::new(peer, write),
        storage,
        close: cluster.0.disconnected.child_token(),
        session: OnceLock::new(),
        task_reports: Arc::new(Semaphore::new(TASK_REPORTS_MAX)),
    };
    let (queue, mut reports) = mpsc::channel(REPORTS_MAX);
    let receive = async {
        let enqueue = |report: Report, responder: Responder| {
            if let Err(full) = queue.try_send((report, responder)) {
                full.into_inner().1.reject("too many reports are queued".to_owned());
            }
        };
        let unregistered = async {
            tokio::time::sleep(REGISTER_TIMEOUT).await;
            if agent.session.get().is_some() {
                std::future::pending::<()>().await;
            }
        };
        let cause = tokio::select! {
            biased;
            () = agent.close.cancelled() => "the control instance has ended this session".to_owned(),
            () = unregistered => "the provider did not register".to_owned(),
            closed = agent.connection.serve(read, enqueue) => closed.to_string(),
        };
        agent.connection.close(&cause);
        agent.close.cancel();
        tracing::info!(agent = %agent.connection.peer().node, %cause, "a provider has disconnected");
    };
    // A claim in progress ends before the release, so that it cannot restore what the release has removed.
    let process = async {
        while let Some(Some((report, responder))) = agent.close.run_until_cancelled(reports.recv()).await {
            agent.process(report, responder).await;
        }
    };
    tokio::join!(process, receive);
    if let Some(session) = agent.session.get() {
        cluster.disconnect(session).await;
    }
}

impl AgentConnection<'_> {
    async fn process(&self, report: Report, responder: Responder) {
        match (report, self.session.get()) {
            (Report::Register(registration), _) => {
                let registered = self.register(registration).await;
                responder.reply(&registered);
                if let Err(cause) = registered {
                    count_rejection("registration");
                    tracing::debug!(agent = %self.connection.peer().node, %cause, "rejected a registration");
                    // The reply may not be sent before the connection closes.
                    self.connection.close(&cause);
                    self.close.cancel();
                }
            }
            (Report::Heartbeat(heartbeat), Some(session)) => {
                responder
                    .reply(&HeartbeatAck { registered: self.cluster.heartbeat(session, heartbeat).await });
            }
            (Report::Task(report), Some(session)) => match self.task_reports.clone().try_acquire_owned() {
                // A slow store must not delay the heartbeats behind this report.
                Ok(slot) => {
                    let (cluster, agent) = (self.cluster.clone(), session.owner.agent.clone());
                    self.cluster.0.connections.spawn(async move {
                        responder.reply(
                            &cluster.store_report(&agent, &report).await.map_err(|error| error.message),
                        );
                        drop(slot);
                    });
                }
                Err(_) => responder.reject("too many task reports are in progress".to_owned()),
            },
            (_, None) => responder.reject("the provider has not registered".to_owned()),
        }
    }

    async fn register(&self, registration: Registration) -> Result<Registered, String> {
        let peer = self.connection.peer();
        if registration.generation.epoch != peer.epoch.0 {
            return Err("the epoch of the registration differs from that of the hello".to_owned());
        }
        let link = Arc::new(self.connection.clone());
        let id = peer.node.as_str();
        let storages = self.cluster.check_storage(&registration.scope, id, &self.storage).await?;
        let latest = self.cluster.session(id, registration, storages, link, self.close.clone())?;
        let session = self.session.get_or_init(|| latest.clone());
        session.update(&latest);
        self.cluster.register(session).await?;
        tracing::info!(agent = %peer.node, scope = %session.owner.agent.scope, "a provider has registered");
        Ok(Registered { owner: self.cluster.instance().to_owned() })
    }
}
