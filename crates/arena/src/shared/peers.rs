//! Requests to the other hosts of the match type. `host` serves them.

use prost::Message;
use wire::arena::Refusal;
use wire::game_code::ErrorCode;

use super::Shared;
use crate::environment::{PeerAction, PeerRequest};
use crate::error::Error;
use crate::storage::records::Head;

impl Shared {
    /// Asks `successor` to restore a frozen match that this host still owns.
    pub async fn request_trial(&self, successor: &str, match_id: u64, head: &Head) -> Result<(), Error> {
        let request =
            PeerRequest { match_id, action: PeerAction::Prepare, trial: Some(head.encode_to_vec()) };
        self.send(successor, request).await.map(drop)
    }

    pub async fn call(&self, node: &str, match_id: u64, action: PeerAction) -> Result<Vec<u8>, Error> {
        self.send(node, PeerRequest { match_id, action, trial: None }).await
    }

    async fn send(&self, node: &str, request: PeerRequest) -> Result<Vec<u8>, Error> {
        let reply = self.env.call(node, request).await;
        let reply =
            reply.map_err(|why| Error::Unavailable(format!("failed to reach match host {node}: {why}")))?;
        reply.map_err(|(code, text)| match Refusal::from_code(code) {
            Some(refusal) => Error::Refused(refusal, text),
            None => Error::Unavailable(text),
        })
    }
}
