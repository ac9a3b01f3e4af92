//! Reports to the global cache that a provider's process has exited, which frees its records before its lease ends.

use base::Generation;
use net::hello::{self, LocalIdentity, Role};
use net::inbox::SCRATCH_BYTES;
use net::link::{self, Closed, IgnoreFrames, Link};
use net::{Network, Security};
use wire::node::Meta;
use wire::{cache, code};

/// Sends the report to one member of the first shard. Returns false if that is not the leader.
///
/// # Errors
///
/// Fails if the member is unreachable, or is of a release before 0.1.3.
#[doc(hidden)]
pub async fn report_exit(address: &str, security: &Security, exited: &LocalIdentity) -> Result<bool, String> {
    let dialled = hello::dial(&Network::tcp(), security, address, exited, Role::Arbiter).await;
    let (stream, peer) = dialled.map_err(|error| error.to_string())?;
    let (mut read, write) = tokio::io::split(stream);
    let link = Link::new(peer, Generation(0), write);

    // A follower may have closed already, and its goodbye is still to be read.
    let _ = link.push(&Meta::notice(cache::EXITED), &[], &[]);
    link.outbox.wake();
    match link::serve(&link, &mut read, &mut vec![0; SCRATCH_BYTES], &mut IgnoreFrames::default()).await {
        Closed::Goodbye(refusal) if refusal.code == code::SUPERSEDED.number => Ok(true),
        Closed::Goodbye(refusal) if refusal.code == code::NOT_LEADER.number => Ok(false),
        closed => Err(closed.to_string()),
    }
}
