//! Ops-port operations of a linkd.

use std::sync::Arc;
use std::time::Duration;

use node::admin::{Drained, Kick, Operate, OperateError, Target, topology_json};
use node::{Directory, Shutdown};
use serde_json::Value;

use crate::router::SessionSelector;
use crate::{Linkd, status};

/// A linkd as its ops port shows it.
#[derive(Clone)]
pub struct Operator {
    pub linkd: Arc<Linkd>,
    pub directory: Directory,
    pub shutdown: Shutdown,
}

impl Operator {
    fn check_running(&self) -> Result<(), OperateError> {
        match self.shutdown.statistics().ready {
            true => Ok(()),
            false => Err(OperateError::Refused("this linkd is already stopping".to_owned())),
        }
    }
}

impl Operate for Operator {
    fn status(&self) -> Value {
        let mut status = self.linkd.status();
        status["lifecycle"] = node::ops::lifecycle_json(self.shutdown.statistics());
        status
    }

    async fn topology(&self) -> Result<Value, OperateError> {
        Ok(topology_json(&self.directory.nodes().await))
    }

    async fn kick(&self, kick: Kick) -> Result<u32, OperateError> {
        let who = who(kick.target);
        // The worker needs a `&'static Code`, so look it up in the registry.
        let code = wire::Code::find(kick.code.number).unwrap_or(&wire::code::KICKED);
        let kicked = self.linkd.kick(who, code, &kick.text).await;
        Ok(u32::try_from(kicked).unwrap_or(u32::MAX))
    }

    async fn drain(&self, closed: bool) -> Result<Drained, OperateError> {
        if closed {
            let why = "only a provider can be drained without a deadline; give a linkd `--deadline`";
            return Err(OperateError::Refused(why.to_owned()));
        }
        self.check_running()?;
        self.linkd.undrain();
        Ok(Drained::default())
    }

    async fn evacuate(&self, deadline: Duration) -> Result<(), OperateError> {
        self.check_running()?;
        let wait = Duration::from(self.shutdown.budgets().propagation);
        if deadline <= wait {
            return Err(OperateError::Refused(format!(
                "failed to drain: this linkd waits {wait:?} for load balancers (node.stop.propagation); give a longer \
                 deadline"
            )));
        }
        self.linkd.drain(wait, deadline - wait);
        Ok(())
    }

    async fn announce_stop(&self) {
        self.linkd.announce_stop();
    }

    async fn lookup(&self, target: Target) -> Result<Value, OperateError> {
        let found = self.linkd.lookup(who(target)).await;
        Ok(found.iter().map(status::found).collect())
    }

    fn stop(&self, now: bool) -> bool {
        let already = !self.shutdown.statistics().ready;
        self.shutdown.stop();
        if now {
            self.shutdown.hurry();
        }
        already
    }
}

fn who(target: Target) -> SessionSelector {
    match target {
        Target::Account(account) => SessionSelector::Account(account),
        Target::LinkSid(sid) => SessionSelector::Sid(sid),
    }
}
