//! The reply to a renewal: whether every provider with a session has reported that it applies commit logs, and the
//! merged survey of the schema.

use base::Generation;
use wire::cache::message::{LogSupport, Renewal, SchemaSurvey};

use super::{Hub, Inner};

/// The reports of the connected sessions.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Survey {
    /// Those that apply commit logs. The others have not renewed yet.
    renewed: usize,
    schema: SchemaSurvey,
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
        let survey = self.survey.insert(survey);

        // During the grace period, sessions from before the restart may still be in use.
        LogSupport {
            all_apply: !status.warming && survey.renewed == status.sessions,
            schema: Some(survey.schema.clone()),
        }
    }

    fn survey_connections(&self) -> Survey {
        let unknown = SchemaSurvey::default();
        let mut applying = Vec::new();
        for open in self.open.values() {
            let is_current = open.session.is_some_and(|session| {
                self.core.is_live(session) && self.conn(session) == Some(open.link.generation)
            });
            if let Some(renewal) = open.renewal.as_ref().filter(|it| is_current && it.applies_logs) {
                applying.push(renewal.schema.as_ref().unwrap_or(&unknown));
            }
        }
        Survey { renewed: applying.len(), schema: SchemaSurvey::merged(applying) }
    }
}
