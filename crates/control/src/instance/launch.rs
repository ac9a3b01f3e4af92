//! The start and the stop that every launcher uses.

use std::sync::Arc;
use std::time::Duration;

use control_store::Store;
use node::ops::Readiness;
use node::service::{Context, LaunchError};
use node::shutdown::RequestCounts;

use super::{Instance, Operator};
use crate::cluster::Env;
use crate::{Config, StartError};

/// The readiness condition that is met while the store accepts writes.
pub const STORE: &str = "store";
const HEALTH_INTERVAL: Duration = Duration::from_secs(1);

/// Starts an instance on `store`, or else on the configured one.
///
/// # Errors
///
/// A setting is invalid, a port is in use, or the store is unavailable.
pub async fn launch(
    config: &Config,
    context: Context,
    store: Option<Store>,
) -> Result<Operator, LaunchError> {
    let store = match store {
        Some(store) => store,
        None => config.open_store().await?,
    };

    let env = Env { cluster: context.cluster, node: Some(context.node), security: context.security };
    let instance = Arc::new(Instance::start_on(config, env, store).await?);
    Ok(Operator { instance, shutdown: context.shutdown })
}

impl Operator {
    /// Prints the set-up link while there is no operator. With `recover`, it prints one that resets an administrator.
    ///
    /// # Errors
    ///
    /// The store is unavailable.
    pub async fn print_link(&self, recover: bool) -> Result<(), LaunchError> {
        let link =
            if recover { Some(self.instance.recovery_link().await?) } else { self.instance.setup_link() };
        if let Some(link) = link {
            node::output::print_line(&format!("set-up link: {link}"));
        }
        Ok(())
    }

    /// Keeps `readiness` current until the shutdown, and then drains and closes the instance. Returns whether a newer
    /// instance with the same id has caused that.
    pub async fn run(self, readiness: Readiness) -> bool {
        let Self { instance, shutdown } = self;
        let pass = shutdown.hold();
        let counted = Arc::downgrade(&instance);
        let in_flight = move || counted.upgrade().map_or(0, |instance| instance.requests_in_flight() as u64);
        shutdown.count_requests_with(move || RequestCounts::new(in_flight(), 0));

        let is_superseded = tokio::select! {
            biased;
            () = shutdown.stopping().cancelled_owned() => false,
            () = instance.cluster().superseded() => true,
            () = report_health(&instance, &readiness) => false,
        };
        shutdown.stop();
        instance.set_not_ready();

        let draining = instance.clone();
        let close = || async {
            node::task::spawn(async move { (draining.drain().await, drop(pass)) });
        };
        let save = || async { instance.close().await.map_err(|error| error.to_string()) };
        if let Err(error) = shutdown.run(close, save).await {
            tracing::warn!(%error, "failed to stop gracefully; stopping anyway");
        }
        is_superseded
    }
}

/// Keeps the ops port's readiness and warnings current. Never returns.
async fn report_health(instance: &Instance, readiness: &Readiness) {
    loop {
        match instance.store_problem().await {
            None => readiness.met(STORE),
            Some(problem) => readiness.unmet(STORE, problem),
        }
        match instance.cluster().warnings().join("\n") {
            none if none.is_empty() => readiness.calm("control"),
            warnings => readiness.warn("control", warnings),
        }
        tokio::time::sleep(HEALTH_INTERVAL).await;
    }
}

/// The launchers have checked the values, so an unusable setting names a port or a store.
impl From<StartError> for LaunchError {
    fn from(error: StartError) -> Self {
        if error.is_misconfiguration() {
            Self::InUse(error.to_string())
        } else {
            Self::Transient(error.to_string())
        }
    }
}
