//! Keeps a cluster and the holder of a [claim](super::claim) out of each other's database.

use bytes::Bytes;

use super::driver::{Driver, FORMAT_CLAIMED, Fault, IfEmpty, Session};
use crate::FailureKind;

/// Why a process opens a database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Purpose {
    /// To write beside other processes. A claimed database refuses it.
    Share,
    /// To take or to wait for the [`Claim`](crate::Claim).
    Claim,
    /// Only to read, which a claimed database allows.
    Read,
}

/// The server's evidence of processes that share the database. Providers of earlier releases leave it too.
#[derive(Debug, Default)]
pub(super) struct Users {
    /// The addresses of their connections.
    pub connections: Vec<String>,
    /// The reads of the writers so far, from a server that does not list a database's connections. Even an idle provider
    /// reads its writer.
    pub writer_reads: i64,
}

pub(super) async fn connect<D: Driver>(
    driver: &D,
    purpose: Purpose,
    if_empty: IfEmpty,
) -> Result<D::Session, Fault> {
    let mut session = driver.connect(if_empty).await?;
    admit(&mut session, purpose).await?;
    Ok(session)
}

/// Checks that a connection may be used for its purpose.
pub(super) async fn admit<S: Session>(session: &mut S, purpose: Purpose) -> Result<(), Fault> {
    match purpose {
        Purpose::Claim => session.mark_as_standalone().await,
        Purpose::Share if session.format().await? == FORMAT_CLAIMED => {
            let text = "a `serve` process has claimed it; use its console and ops port, or stop that process and its standbys first, or after a crash \
                        start `serve` once and stop it";
            Err(Fault::new(FailureKind::Denied, text, true))
        }
        // A reader must not block a restart of `serve`, and must also work on a server that refuses the mark.
        Purpose::Read => session.mark_as_standalone().await.or(Ok(())),
        Purpose::Share => Ok(()),
    }
}

/// A change between the claimed format and the shared one. It applies only to this revision of the schema.
pub(super) struct FormatSwitch {
    pub revision: u64,
    pub schema: Bytes,
    pub is_claimed: bool,
}

/// Returns false if the schema has another revision.
pub(super) async fn switch<S: Session>(session: &mut S, switch: &FormatSwitch) -> Result<bool, Fault> {
    if !switch.is_claimed && session.format().await? != FORMAT_CLAIMED {
        return Ok(true);
    }
    session.switch_claimed(switch).await
}
