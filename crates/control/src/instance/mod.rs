//! One running control instance: its share of the cluster, its audit writer and its HTTP port.

mod erasures;
mod launch;
mod operator;

use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;

use agent::protocol::{Kind, MESSAGE_BYTES_MAX, truncated};
use control_store::Store;
use node::task::boxed;
use tokio::time::timeout;

use crate::audit::{AuditLog, Entry, NotStored, Outcome};
use crate::cluster::{Cluster, Delivery, Env};
use crate::http::{self, App};
use crate::{Config, StartError};

pub use launch::{STORE, launch};
pub use operator::Operator;

const SWEEP_INTERVAL: Duration = Duration::from_secs(300);
/// How long [`Instance::stop`] waits for requests in flight.
const DRAIN_MAX: Duration = Duration::from_secs(15);

/// A running instance. Dropping it cuts its HTTP connections; [`stop`](Self::stop) fails no request.
pub struct Instance {
    app: Arc<App>,
    http_addr: SocketAddr,
    setup_link: Option<String>,
}

impl Instance {
    /// Starts an instance on an open store, which other instances of this process may share.
    ///
    /// # Errors
    ///
    /// A setting is invalid, a port is in use, or the store is unavailable.
    pub fn start_on(
        config: &Config,
        mut env: Env,
        store: Store,
    ) -> impl Future<Output = Result<Self, StartError>> + Send {
        boxed(async move {
            config.http.check()?;
            config.access.check()?;
            let unusable = |error: std::io::Error| {
                node::config::BadSetting::new("control.http", "listen", error.to_string())
            };
            let listener = net::Tcp::listen(config.http.listen).map_err(unusable)?;
            let http_addr = listener.local_addr().map_err(unusable)?;
            // The audit writer needs the name before the first forwarded call can arrive.
            let audit = AuditLog::start(store.clone(), env.instance_id().as_str());
            let owner_side = audit.clone();
            let on_delivery = Arc::new(move |delivery| owner_side.note(delivery_entry(delivery)));
            let cluster = Box::pin(Cluster::start(config, env, store.clone(), on_delivery)).await?;
            let app = Arc::new(App::new(config, http_addr, cluster, store, audit));
            erasures::select_scopes(&app);
            let mut instance = Self { app, http_addr, setup_link: None };
            match instance.first_link().await {
                Ok(link) => instance.setup_link = link,
                Err(error) => {
                    instance.app.cluster.stop().await;
                    return Err(error.into());
                }
            }
            let app = &instance.app;
            let accepting = node::watchdog::essential("the HTTP port", http::accept(app.clone(), listener));
            app.tasks.spawn(app.aborted.clone().run_until_cancelled_owned(accepting));
            app.tasks.spawn(app.closing.clone().run_until_cancelled_owned(sweep(app.clone())));
            let following = erasures::follow(app.clone(), config.cluster.heartbeat.0);
            app.tasks.spawn(app.closing.clone().run_until_cancelled_owned(following));
            Ok(instance)
        })
    }

    async fn first_link(&self) -> Result<Option<String>, control_store::Error> {
        if !self.app.access.needs_setup().await? {
            return Ok(None);
        }
        Ok(Some(self.app.setup_link(&self.app.access.issue_admin_link(false).await?, None)))
    }

    pub fn http_addr(&self) -> SocketAddr {
        self.http_addr
    }

    /// Returns the URL of the console: the public one, if it is configured.
    pub fn url(&self) -> &str {
        self.app.base_url()
    }

    pub fn agent_addr(&self) -> SocketAddr {
        self.app.cluster.agent_addr()
    }

    pub fn cluster(&self) -> &Cluster {
        &self.app.cluster
    }

    /// Returns the link that creates the first administrator, if there was no operator at the start. It works once,
    /// within 24 hours, at any instance.
    pub fn setup_link(&self) -> Option<String> {
        self.setup_link.clone()
    }

    /// Returns a new link that creates an administrator, or makes an operator one and sets its password.
    ///
    /// # Errors
    ///
    /// The store is unavailable.
    pub async fn recovery_link(&self) -> Result<String, StartError> {
        let token = self.app.access.issue_admin_link(true).await?;
        self.app.audit.note(Entry::new("", "recover"));
        Ok(self.app.setup_link(&token, None))
    }

    /// Returns the reason, unless the store accepts writes and replies within a second.
    pub async fn store_problem(&self) -> Option<String> {
        self.app.check_store().await.err().map(|error| error.to_string())
    }

    /// Makes `/readyz` fail, so that the load balancer picks other instances. Requests are still served.
    pub fn set_not_ready(&self) {
        self.app.not_ready.cancel();
    }

    /// Closes the HTTP port, ends the event streams, waits for the requests in flight, and then sends the agents to
    /// other instances.
    pub async fn drain(&self) {
        self.set_not_ready();
        self.app.closing.cancel();
        self.app.tasks.close();
        self.app.tasks.wait().await;
        self.app.cluster.drain().await;
    }

    /// Returns the number of HTTP requests that have no response yet.
    pub fn requests_in_flight(&self) -> usize {
        self.app.requests.len()
    }

    /// Cuts the remaining connections, leaves the cluster, and writes the queued audit entries.
    ///
    /// # Errors
    ///
    /// The store did not take the entries within 5 s.
    pub fn close(&self) -> impl Future<Output = Result<(), NotStored>> + Send {
        boxed(async move {
            self.cancel_all();
            // The first flush saves the entries even if the caller gives up on the rest.
            let _ = tokio::join!(self.app.audit.flush(), self.app.cluster.stop());
            self.app.audit.flush().await
        })
    }

    /// Drains for at most 15 s, and closes.
    pub async fn stop(&self) {
        if timeout(DRAIN_MAX, self.drain()).await.is_err() {
            tracing::warn!("timed out waiting for the control API's requests at the stop; cutting them off");
        }
        if let Err(error) = self.close().await {
            tracing::error!(%error, "failed to save the last audit entries");
        }
    }

    fn cancel_all(&self) {
        [&self.app.not_ready, &self.app.closing, &self.app.aborted]
            .into_iter()
            .for_each(|token| token.cancel());
    }
}

impl Drop for Instance {
    fn drop(&mut self) {
        self.cancel_all();
    }
}

fn delivery_entry(delivery: Delivery) -> Entry {
    let Delivery { from, scope, agent, kind, function, task_id, caller, error, .. } = delivery;
    let action = match kind {
        Kind::Invoke | Kind::Inspect => "invoke",
        Kind::StartTask => "start_task",
        Kind::CancelTask => "cancel_task",
        Kind::Unknown => "unknown",
    };
    Entry {
        outcome: if error.is_some() { Outcome::Failed } else { Outcome::Ok },
        scope: Some(scope),
        function: Some(function),
        agent: Some(agent),
        forwarded: true,
        ..Entry::new(&caller.name, action)
    }
    .with("from", from)
    .with("task_id", task_id)
    .with("approved_by", caller.approved_by)
    .with("trace_id", caller.trace_id)
    .with("error", error.as_ref().map(|error| error.name()))
    .with("message", error.as_ref().map(|error| truncated(&error.message, MESSAGE_BYTES_MAX)))
}

async fn sweep(app: Arc<App>) {
    loop {
        if let Err(error) = app.access.sweep(crate::now_ms()).await {
            tracing::warn!(
                error = error.message,
                "failed to delete expired sessions and approvals; retrying"
            );
        }
        tokio::time::sleep(SWEEP_INTERVAL).await;
    }
}
