//! Decides whether an incoming call may run on this provider.

use wire::code;
use wire::hello::Refusal;

use super::Redirects;
use super::office::{Job, Office};
use super::outcome::refusal;
use crate::shared::method::{Method, Way};

impl Office {
    /// The method that is called, if the call belongs here.
    pub(super) fn admit(&self, redirects: &Redirects, job: &Job) -> Result<&'static Method, Refusal> {
        let Some(entry) = self.methods().and_then(|methods| methods.get(job.method)) else {
            return Err(refusal(&code::METHOD_NOT_FOUND, format!("there is no method {} here", job.method)));
        };
        let method = entry.method;
        if job.within.depth > wire::redirect::DEPTH_MAX {
            return Err(refusal(&code::DEPTH, format!("{} is called too deep", method.name)));
        }
        if let Some(held) = method.held(job.ask.module, job.ask.place)
            && job.within.chain.contains(held)
        {
            return Err(refusal(&code::REENTRANT, format!("{} would wait for its caller", method.name)));
        }
        if !redirects.common.gauge.pressure().admits(wire::Level::Normal) {
            return Err(refusal(&code::BUSY, "the provider is overloaded"));
        }
        let Some(place) = method.owned(job.ask.module, job.ask.place) else {
            let ours = redirects.common.identity.server_id.0;
            if job.ask.place == ours || method.way == (Way::Server { or_other: true }) {
                return Ok(method);
            }
            // Its number was another's a moment ago.
            let text = format!("{} is for server {}, and this is {ours}", method.name, job.ask.place);
            return Err(refusal(&code::NOT_OWNER, text));
        };
        if matches!(method.way, Way::All { .. }) && job.ask.place >= place.groups {
            let text = format!("{} has {} groups and none {}", method.name, place.groups, job.ask.place);
            return Err(refusal(&code::BAD_MESSAGE, text));
        }
        let members = self.members(job.ask.module);
        match members.owner(place) {
            Some(owner) if *owner == redirects.common.identity.node => Ok(method),
            Some(owner) => Err(refusal(
                &code::NOT_OWNER,
                format!("group {} of {} is {owner}'s", place.group, method.name),
            )),
            None => Err(refusal(&code::NOT_OWNER, format!("{} is not offered here now", method.name))),
        }
    }
}
