//! Tells providers whether they may keep a commit log. Only a provider with a session can load a record, and one of an
//! earlier release would load it without applying the log. The same reply has the merged survey of the schema.

use base::{Generation, NodeId};
use wire::cache::message::{LogSupport, Renewal, SchemaSurvey};

use super::{Hub, Inner};

/// The support for commit logs that the connected sessions have reported.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Survey {
    /// This many apply logs, and the others have not renewed yet.
    Applying(usize, SchemaSurvey),
    /// This provider is of an earlier release.
    Earlier(NodeId),
}

impl Hub {
    pub fn set_renewal(&self, conn: Generation, renewal: Renewal) {
        let mut inner = self.inner.borrow_mut();
        if let Some(open) = inner.open.get_mut(&conn)
            && open.renewal.as_ref() != Some(&renewal)
        {
            open.renewal = Some(renewal);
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
            Survey::Earlier(node) => {
                LogSupport { earlier_provider: node.to_string(), ..LogSupport::default() }
            }
            // During the grace period, sessions from before the restart may still be in use.
            Survey::Applying(count, schema) => LogSupport {
                all_apply: !status.warming && *count == status.sessions,
                schema: Some(schema.clone()),
                ..LogSupport::default()
            },
        }
    }

    fn survey_connections(&self) -> Survey {
        let unknown = SchemaSurvey::default();
        let mut applying = Vec::new();
        for open in self.open.values() {
            let is_current = open.session.is_some_and(|session| {
                self.core.is_live(session) && self.conn(session) == Some(open.link.generation)
            });
            match open.renewal.as_ref().filter(|_| is_current) {
                Some(Renewal { applies_logs: true, schema }) => {
                    applying.push(schema.as_ref().unwrap_or(&unknown))
                }
                Some(_) => return Survey::Earlier(open.link.peer.node.clone()),
                None => {}
            }
        }
        Survey::Applying(applying.len(), SchemaSurvey::merged(applying))
    }
}
