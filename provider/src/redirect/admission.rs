//! Decides whether an incoming call may run on this provider.

use wire::hello::Refusal;
use wire::{Level, code};

use super::Redirects;
use super::executor::{Executor, Job};
use super::method::MethodExt;
use super::outcome::refusal;
use crate::shared::common::Common;
use crate::shared::method::{Method, RedirectMode};

/// Counts a call that is shed, and returns its refusal.
pub(super) fn shed(common: &Common, level: Level) -> Refusal {
    common.metrics.shed(level);
    refusal(&code::BUSY, "the provider is overloaded")
}

impl Executor {
    /// Returns the called method, or why this provider rejects the call.
    pub(super) fn admit(&self, redirects: &Redirects, job: &Job) -> Result<&'static Method, Refusal> {
        let Some(entry) = self.methods().and_then(|methods| methods.get(job.method)) else {
            return Err(refusal(
                &code::METHOD_NOT_FOUND,
                format!("method {} does not exist on this provider", job.method),
            ));
        };
        let method = entry.method;
        if job.scope.depth > wire::redirect::DEPTH_MAX {
            return Err(refusal(&code::DEPTH, format!("{} is nested too deeply", method.name)));
        }
        if let Some(held) = method.held(job.info.module, job.info.route_key)
            && job.scope.chain.contains(held)
        {
            return Err(refusal(&code::REENTRANT, format!("{} would wait for its caller", method.name)));
        }
        if redirects.common.scheduler.refuses(job.class(method), 0) {
            return Err(shed(&redirects.common, job.level));
        }
        let Some(partition) = method.owned(job.info.module, job.info.route_key) else {
            let ours = redirects.common.identity.server_id.0;
            if job.info.route_key == ours || method.way == (RedirectMode::Server { or_other: true }) {
                return Ok(method);
            }
            // The caller's view of the server ids is stale.
            let text = format!("{} is for server {}, and this is {ours}", method.name, job.info.route_key);
            return Err(refusal(&code::NOT_OWNER, text));
        };
        if matches!(method.way, RedirectMode::All { .. }) && job.info.route_key >= partition.groups {
            let text = format!(
                "{} has {} groups, so group {} does not exist",
                method.name, partition.groups, job.info.route_key
            );
            return Err(refusal(&code::BAD_MESSAGE, text));
        }
        let members = self.members(job.info.module);
        match members.owner(partition) {
            Some(owner) if *owner == redirects.common.identity.node => Ok(method),
            Some(owner) => Err(refusal(
                &code::NOT_OWNER,
                format!("group {} of {} is owned by {owner}", partition.group, method.name),
            )),
            None => Err(refusal(&code::NOT_OWNER, format!("{} is not offered here now", method.name))),
        }
    }
}
