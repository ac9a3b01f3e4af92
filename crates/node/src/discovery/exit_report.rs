//! Reports to the service manager that a node's process has exited, which removes it before its lease ends.

use base::Epoch;
use wire::code;
use wire::directory::{self as msg, from_directory::Kind as From, to_directory::Kind as To};

use super::Join;

/// The protocol version of a hello that is such a report. An earlier release refuses it, where it would ignore a new
/// field and admit the dead node again.
#[doc(hidden)]
pub const PROTO_EXITED: u32 = u32::MAX;

/// Sends the report to one service manager. Returns false if that is not the leader.
///
/// # Errors
///
/// Fails if the service manager is unreachable, refuses the node's identity, or is of a release before 0.1.3.
#[doc(hidden)]
pub async fn report_exit(address: &str, join: &Join, epoch: Epoch) -> Result<bool, String> {
    let hello = msg::Hello {
        cluster: join.cluster.clone(),
        node: join.node.to_string(),
        role: join.role.clone(),
        epoch: epoch.0,
        proto: PROTO_EXITED,
        ..msg::Hello::default()
    };
    let (to, mut from) = super::dial::open(join, address).await?;
    // A follower may have closed already, and its refusal is still to be read.
    let _ = to.send(msg::ToDirectory { kind: Some(To::Hello(hello)) }).await;

    match from.message().await.map_err(|status| status.message().to_owned())?.and_then(|reply| reply.kind) {
        Some(From::Refused(refused)) if refused.code == code::STALE_EPOCH.number => Ok(true),
        Some(From::Refused(refused)) if refused.code == code::NOT_LEADER.number => Ok(false),
        Some(From::Refused(refused)) => Err(refused.text),
        _ => Err("the session closed without a reply".to_owned()),
    }
}
