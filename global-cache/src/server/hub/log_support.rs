//! Tells providers whether they may keep a commit log. Only a provider with a session can load a record, and one of an
//! earlier release would load it without applying the log.

use base::{Generation, NodeId};
use wire::cache::message::LogSupport;

use super::{Hub, Inner};

/// The support for commit logs that the connected sessions have reported.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Survey {
    /// This many apply logs, and the others have not renewed yet.
    Applying(usize),
    /// This provider is of an earlier release.
    Earlier(NodeId),
}

impl Hub {
    pub fn set_applies_logs(&self, conn: Generation, applies_logs: bool) {
        let mut inner = self.inner.borrow_mut();
        if let Some(open) = inner.open.get_mut(&conn)
            && open.applies_logs.replace(applies_logs) != Some(applies_logs)
        {
            inner.survey = None;
        }
    }
}

impl Inner {
    pub(super) fn log_support(&mut self) -> LogSupport {
        let survey = self.survey.take().unwrap_or_else(|| self.survey_connections());
        debug_assert_eq!(survey, self.survey_connections(), "the cached survey is stale");
        let status = self.core.status();
        match self.survey.insert(survey) {
            Survey::Earlier(node) => LogSupport { all_apply: false, earlier_provider: node.to_string() },
            // During the grace period, sessions from before the restart may still be in use.
            Survey::Applying(count) => LogSupport {
                all_apply: !status.warming && *count == status.sessions,
                ..LogSupport::default()
            },
        }
    }

    fn survey_connections(&self) -> Survey {
        let mut applying = 0;
        for open in self.open.values() {
            let is_current = open.session.is_some_and(|session| {
                self.core.is_live(session) && self.conn(session) == Some(open.link.generation)
            });
            match open.applies_logs.filter(|_| is_current) {
                Some(true) => applying += 1,
                Some(false) => return Survey::Earlier(open.link.peer.node.clone()),
                None => {}
            }
        }
        Survey::Applying(applying)
    }
}
