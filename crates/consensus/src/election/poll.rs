//! The poll (pre-vote) request, which reads another member's election state. It has no side effects.

use std::sync::Arc;
use std::time::Duration;

use prost::Message;
use wire::raft as message;

use crate::transport::PeerConnection;
use crate::types::{self, BadMessage, Ballot, Id, Members};

/// See [`message::PollAnswer`].
#[derive(Debug, Clone)]
pub(crate) struct Answer {
    pub would_vote: bool,
    pub vote: Ballot,
    pub last: Option<Id>,
    pub membership: Arc<Members>,
    pub relies: bool,
}

/// Polls one member.
///
/// # Errors
///
/// A readable reason if no valid response arrives within `timeout`.
pub(crate) async fn ask(
    peer_conn: &PeerConnection,
    poll: &message::Poll,
    timeout: Duration,
) -> Result<Answer, String> {
    let answer = peer_conn.call(message::POLL, &[], &poll.encode_to_vec(), timeout).await;
    Answer::read(&answer.map_err(|error| error.to_string())?).map_err(|error| error.to_string())
}

impl Answer {
    fn read(answer: &message::PollAnswer) -> Result<Self, BadMessage> {
        let membership = answer.membership.as_ref().ok_or(BadMessage::Missing("membership"))?;
        let membership =
            Members::new(types::read_id_if(&answer.membership_at)?, types::read_membership(membership)?);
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

    impl Default for Answer {
        fn default() -> Self {
            let vote = Ballot::new(0, 0);
            Self { would_vote: false, vote, last: None, membership: Arc::default(), relies: false }
        }
    }

    /// A recovering member would otherwise adopt such terms.
    /// Holds: BI-098.
    #[test]
    fn incomplete_or_out_of_range_responses_are_rejected() {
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
