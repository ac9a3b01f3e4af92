//! The start of a session: hello, and the service manager's admission or rejection.

use std::fmt::Display;

use tokio::sync::mpsc;
use tokio::time::Instant;
use tokio_stream::{Stream, StreamExt};
use wire::code;
use wire::directory::{self as msg, from_directory::Kind as From, to_directory::Kind as To};

use super::{ADMISSION_TIMEOUT, End, PROTO};
use crate::discovery::Shared;
use crate::discovery::error::JoinError;

pub(super) async fn admission<S, E>(
    shared: &Shared,
    from: &mut S,
    to: &mpsc::Sender<msg::ToDirectory>,
) -> Result<msg::Welcome, End>
where
    S: Stream<Item = Result<msg::FromDirectory, E>> + Unpin,
    E: Display,
{
    let join = &shared.join;
    let hello = msg::Hello {
        cluster: join.cluster.clone(),
        node: join.node.as_str().to_owned(),
        role: join.role.clone(),
        host: join.host.clone(),
        ops_address: join.ops_address.clone(),
        epoch: shared.epoch.borrow().0,
        epoch_seen_max: shared.known.lock().view.epoch_seen_max().0,
        proto: PROTO,
    };
    let deadline = Instant::now() + ADMISSION_TIMEOUT;
    let hello = msg::ToDirectory { kind: Some(To::Hello(hello)) };
    // A service manager that admits no nodes may reject and close before it reads the hello.
    let is_sent = to.send(hello).await.is_ok();
    let answer = tokio::time::timeout_at(deadline, from.next()).await;
    match answer.map_err(|_| End::Silent(ADMISSION_TIMEOUT))? {
        Some(Ok(msg::FromDirectory { kind: Some(From::Welcome(welcome)) })) => match welcome.epoch {
            0 => Err(End::OutOfOrder("a welcome without an epoch")),
            _ => Ok(welcome),
        },
        Some(Ok(msg::FromDirectory { kind: Some(From::Refused(refused)) })) => Err(refusal(shared, refused)),
        Some(Ok(_)) => Err(End::OutOfOrder("a message before welcome")),
        Some(Err(error)) => Err(End::Closed(error.to_string())),
        None if !is_sent => Err(End::Closed("before hello".to_owned())),
        None => Err(End::Closed("before an answer to hello".to_owned())),
    }
}

/// Converts a rejection or a leader redirect into the end of the session.
pub(super) fn refusal(shared: &Shared, refused: msg::Refused) -> End {
    let node = shared.join.node.clone();
    if refused.code == code::NOT_LEADER.number {
        return End::Elsewhere(Some(refused.text).filter(|leader| !leader.is_empty()));
    }
    End::Refused(if refused.code == code::DUPLICATE_NODE.number {
        JoinError::DuplicateNode { node, ours: shared.join.host.clone(), theirs: refused.other_host }
    } else {
        JoinError::refused(node, refused.code, refused.text)
    })
}
