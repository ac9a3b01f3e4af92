//! Tells providers whether they may keep a commit log. Only a provider with a session can load a record, and one of an
//! earlier release would load it without applying the log.

use base::Generation;
use wire::cache::message::LogSupport;

use super::{Hub, Inner};

impl Hub {
    pub fn set_applies_logs(&self, conn: Generation, applies_logs: bool) {
        if let Some(open) = self.inner.borrow_mut().open.get_mut(&conn) {
            open.applies_logs = Some(applies_logs);
        }
    }
}

impl Inner {
    pub(super) fn log_support(&self) -> LogSupport {
        let mut applying = 0;
        for open in self.open.values() {
            let is_current = open.session.is_some_and(|session| {
                self.core.is_live(session) && self.conn(session) == Some(open.link.generation)
            });
            match open.applies_logs.filter(|_| is_current) {
                Some(true) => applying += 1,
                Some(false) => {
                    return LogSupport {
                        all_apply: false,
                        earlier_provider: open.link.peer.node.to_string(),
                    };
                }
                None => {}
            }
        }
        // During the grace period, sessions from before the restart may still be in use.
        let status = self.core.status();
        LogSupport { all_apply: !status.warming && applying == status.sessions, ..LogSupport::default() }
    }
}
