//! This node's claims: compare-and-set keys at the service manager, replayed if it restarts without state.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use base::{Mono, Retry, Span};
use tokio::sync::oneshot;
use wire::code;
use wire::directory as msg;

use super::Directory;
use super::pending::{NotQueued, PendingRequests};

/// Maximum number of held claims that this node can replay. Further ones are rejected, because they could be
/// won twice after a restart of the service manager.
pub const CLAIMS_KEPT_MAX: usize = 1_000_000;
/// Claims replayed in one batch before the session handles other events.
const REPLAYED_PER_TURN: usize = 256;

/// A key to claim.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claim {
    /// 1 byte to the service manager's `name_max`.
    pub key: String,
    /// Identifies the holder: a claim with an equal value succeeds again. At most 256 bytes.
    pub value: Vec<u8>,
    /// Counted from the service manager's receipt; at most its `claim_ttl_max`.
    pub ttl: Duration,
    /// Held for the whole `ttl`, also when this node is gone.
    pub outlives_node: bool,
}

/// The reason a claim failed.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClaimError {
    /// The key is already held with another value.
    #[error("the key is held for another value")]
    Taken,
    /// Nothing was claimed: there is no session, or the service manager is warming up or full. Retry.
    #[error("the service manager is unavailable; try again shortly")]
    NotNow,
    /// The outcome is unknown. Repeating the claim is safe, because an equal value succeeds again.
    #[error("the claim timed out at the service manager; it is safe to repeat")]
    Unknown,
    /// Nothing was claimed: this node has reached its limit.
    #[error("this node has too many claims; try again later")]
    Full,
    /// The claim is invalid.
    #[error("the service manager rejected the claim with {name}: {text}")]
    Refused { name: &'static str, text: String },
}

impl ClaimError {
    pub fn retry(&self) -> Retry {
        match self {
            Self::Taken | Self::Refused { .. } => Retry::Never,
            Self::NotNow | Self::Unknown | Self::Full => code::BUSY.retry,
        }
    }
}

type Answer = Result<(), ClaimError>;

/// The claim table, guarded by the handle's lock.
#[derive(Debug, Default)]
pub(super) struct Claims {
    pending: PendingRequests<Claim, Answer>,
    kept: BTreeMap<Arc<str>, HeldClaim>,
    /// When each of `kept` ends.
    due: BTreeSet<(Mono, Arc<str>)>,
}

#[derive(Debug)]
struct HeldClaim {
    value: Vec<u8>,
    outlives_node: bool,
    until: Mono,
}

impl Claims {
    fn ask(&mut self, now: Mono, claim: Claim) -> Result<oneshot::Receiver<Answer>, ClaimError> {
        self.forget_ended(now);
        if self.kept.len() + self.pending.len() >= CLAIMS_KEPT_MAX {
            return Err(ClaimError::Full);
        }
        self.pending.ask(claim).map_err(|why| match why {
            NotQueued::Closed => ClaimError::NotNow,
            NotQueued::Full => ClaimError::Full,
        })
    }

    fn forget_ended(&mut self, now: Mono) {
        while self.due.first().is_some_and(|(until, _)| *until <= now) {
            if let Some((_, key)) = self.due.pop_first() {
                self.kept.remove(&key);
            }
        }
    }

    /// A session begins.
    pub fn open(&mut self) {
        self.pending.open();
    }

    /// Drops the claims that ended with the previous epoch. Replaying them could take them from their new
    /// holder.
    pub fn start_over(&mut self) {
        self.kept.retain(|_, kept| kept.outlives_node);
        let kept = &self.kept;
        self.due.retain(|(_, key)| kept.contains_key(key));
    }

    /// Ends the session and fails all pending claims.
    pub fn close(&mut self) {
        self.pending.close(|| Err(ClaimError::Unknown));
    }

    /// The next claim to send.
    pub fn next(&mut self) -> Option<msg::Claim> {
        let (seq, claim) = self.pending.next()?;
        Some(msg::Claim {
            seq,
            key: claim.key.clone(),
            value: claim.value.clone().into(),
            ttl_ms: millis(claim.ttl.into()),
            outlives_node: claim.outlives_node,
            replay: false,
        })
    }

    /// Handles a reply. A granted claim is recorded even if its caller has timed out.
    pub fn answered(&mut self, now: Mono, claimed: msg::Claimed) {
        let Some((claim, sender)) = self.pending.answered(claimed.seq) else {
            if claimed.code != 0 {
                tracing::error!(code = super::session::code_name(claimed.code), text = %claimed.text, "failed to restore a claim at the service manager; the claim is lost");
                metrics::counter!("linkstead_node_directory_refusals_total", "what" => "replayed_claim")
                    .increment(1);
            }
            return;
        };
        let answer = match claimed.code {
            0 => {
                self.keep(now, claim);
                Ok(())
            }
            number if number == code::TAKEN.number => {
                self.lost(&claim);
                Err(ClaimError::Taken)
            }
            number if number == code::BUSY.number => Err(ClaimError::NotNow),
            number => {
                let name = super::session::code_name(number);
                Err(ClaimError::Refused { name, text: claimed.text })
            }
        };
        let _ = sender.send(answer);
    }

    /// Forgets a claim that another node now holds. Replaying it could silently make this node the holder
    /// again.
    fn lost(&mut self, claim: &Claim) {
        let key: Arc<str> = Arc::from(claim.key.as_str());
        if let Some(old) = self.kept.get(&key).filter(|old| old.value == claim.value) {
            self.due.remove(&(old.until, key.clone()));
            self.kept.remove(&key);
        }
    }

    fn keep(&mut self, now: Mono, claim: Claim) {
        let (key, until): (Arc<str>, _) = (Arc::from(claim.key), now + Span::from(claim.ttl));
        if let Some(old) = self.kept.remove(&key) {
            self.due.remove(&(old.until, key.clone()));
        }
        self.due.insert((until, key.clone()));
        let kept = HeldClaim { value: claim.value, outlives_node: claim.outlives_node, until };
        self.kept.insert(key, kept);
    }

    /// Returns the next batch of held claims after `last`, and the key to continue from.
    pub fn replay(&mut self, now: Mono, last: Option<&Arc<str>>) -> (Vec<msg::Claim>, Option<Arc<str>>) {
        self.forget_ended(now);
        let from = last.map_or(std::ops::Bound::Unbounded, |key| std::ops::Bound::Excluded(key.clone()));
        let some = self.kept.range((from, std::ops::Bound::Unbounded)).take(REPLAYED_PER_TURN);
        let mut next = None;
        let claims: Vec<_> = some
            .map(|(key, kept)| {
                next = Some(key.clone());
                msg::Claim {
                    seq: 0,
                    key: key.to_string(),
                    value: kept.value.clone().into(),
                    ttl_ms: millis(kept.until.since(now)),
                    outlives_node: kept.outlives_node,
                    replay: true,
                }
            })
            .collect();
        let more = claims.len() == REPLAYED_PER_TURN;
        (claims, next.filter(|_| more))
    }
}

/// At least 1, because a ttl of 0 would expire immediately.
fn millis(span: Span) -> u32 {
    u32::try_from(span.as_millis()).unwrap_or(u32::MAX).max(1)
}

impl Directory {
    /// Claims a key. Of all nodes that claim one key with different values, exactly one succeeds.
    ///
    /// Waits at most `patience` for the reply. A granted claim is replayed in every later session, so it
    /// survives the restart of a service manager without a durable store.
    pub async fn claim(&self, claim: Claim, patience: Duration) -> Result<(), ClaimError> {
        let answer = self.shared.claims.lock().ask(self.shared.clock.now(), claim)?;
        self.shared.changed.notify_one();
        match tokio::time::timeout(patience, answer).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(_)) | Err(_) => Err(ClaimError::Unknown),
        }
    }
}

#[cfg(test)]
mod tests;
