//! Ops-port operations of a linkd.

use std::sync::Arc;

use node::admin::{Kick, Operate, OperateError, Target, topology_json};
use node::{Directory, Shutdown};
use serde_json::Value;

use crate::router::SessionSelector;
use crate::{Linkd, status};

/// A linkd as its ops port shows it.
pub struct Operator {
    pub linkd: Arc<Linkd>,
    pub directory: Directory,
    pub shutdown: Shutdown,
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
