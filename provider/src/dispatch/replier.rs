//! Ends a client's request: passes its outcome to the interceptors, and sends the reply.

use std::sync::Arc;

use super::interceptor::Interceptors;
use crate::api::cx::Cx;
use crate::gateway::job::Work;
use crate::gateway::reply::Answer;
use crate::gateway::send::Body;
use crate::shared::descriptor::Protocol;
use crate::shared::error::Error;
use crate::shared::game_codes::GameCodes;

/// Replies to the requests of one protocol.
#[derive(Clone)]
pub(super) struct Replier {
    pub protocol: &'static Protocol,
    pub codes: GameCodes,
    pub interceptors: Option<Arc<Interceptors>>,
}

impl Replier {
    /// Sends a handler's result. If the send buffer is full, returns the future that sends it later.
    #[must_use]
    pub fn reply(&self, cx: &Cx, answer: Answer, result: Result<Body<'_>, &Error>) -> Option<Work> {
        if let Some(interceptors) = &self.interceptors {
            interceptors.after(cx, self.protocol, answer, result.err());
        }

        answer.finish(cx.session(), self.protocol, self.codes, result)
    }
}
