//! One member asks another where it stands. Nothing changes by that, so it may be asked at any time and by any number.

use std::sync::Arc;
use std::time::Duration;

use prost::Message;
use wire::raft as message;

use crate::transport::Line;
use crate::types::{self, BadMessage, Ballot, Id, Members};

/// See [`message::PollAnswer`].
#[derive(Debug, Clone, Default)]
pub(crate) struct Answer {
    pub would_vote: bool,
    pub vote: Ballot,
    pub last: Option<Id>,
    pub membership: Arc<Members>,
    pub relies: bool,
}

/// Errors: why there is no answer within `timeout`, for people.
pub(crate) async fn ask(line: &Line, poll: &message::Poll, timeout: Duration) -> Result<Answer, String> {
    let answer = line.call(message::POLL, &[], &poll.encode_to_vec(), timeout).await;
    Answer::read(&answer.map_err(|error| error.to_string())?).map_err(|error| error.to_string())
}

impl Answer {
    fn read(answer: &message::PollAnswer) -> Result<Self, BadMessage> {
        let membership = answer.membership.as_ref().ok_or(BadMessage::Missing("membership"))?;
        let membership =
            Members::new(types::read_id_if(&answer.membership_at)?, types::read_membership(membership));
        Ok(Self {
            would_vote: answer.would_vote,
            vote: types::read_vote(&answer.vote)?,
            last: types::read_id_if(&answer.last)?,
            membership: Arc::new(membership),
            relies: answer.relies,
        })
    }

    pub fn write(&self) -> message::PollAnswer {
        message::PollAnswer {
            would_vote: self.would_vote,
            vote: Some(types::write_vote(&self.vote)),
            last: self.last.as_ref().map(types::write_id),
            membership: Some(types::write_membership(self.membership.membership())),
            membership_at: self.membership.log_id().as_ref().map(types::write_id),
            relies: self.relies,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A member with an empty disk would take their terms for its own.
    /// Holds: BI-098.
    #[test]
    fn answers_that_are_not_whole_or_name_absurd_terms_count_as_none() {
        let whole = || Answer::default().write();
        assert!(Answer::read(&whole()).is_ok());
        let term = message::TERM_MAX + 1;
        let id = Some(message::LogId { term, member: 1, index: 1 });
        for odd in [
            message::PollAnswer { vote: None, ..whole() },
            message::PollAnswer { vote: Some(message::Vote { term, member: 1, committed: true }), ..whole() },
            message::PollAnswer { last: id, ..whole() },
            message::PollAnswer { membership: None, ..whole() },
            message::PollAnswer { membership_at: id, ..whole() },
        ] {
            assert!(Answer::read(&odd).is_err(), "{odd:?}");
        }
    }
}
