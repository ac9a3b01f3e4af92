//! Raft mode: the leader serves, and followers redirect nodes to it.

use std::net::SocketAddr;

use base::Epoch;
use consensus::{Error, Group, KvState, Leadership, LeadershipLost};
use net::hello::Role;
use node::Placement;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use wire::code;
use wire::directory::from_directory::Kind;

use super::factory::HubFactory;
use super::hub::Hub;
use super::outbox::{Outbox, encode};
use super::persistence::{CommitError, Persistence};
use super::saved_state::{self, Reading};
use super::session::Input;
use super::{Parts, ServeError};
use crate::config::{RAFT_PORT, ServiceManagerConfig};
use crate::registry::Refusal;

/// The Raft group's name.
const GROUP: &str = "directory";

/// Starts this node's Raft member.
pub(super) async fn join(
    home: Placement,
    config: &ServiceManagerConfig,
    parts: &Parts,
) -> Result<Group<KvState>, ServeError> {
    let service = consensus::Service {
        group: GROUP.to_owned(),
        port: RAFT_PORT,
        role: Role::Directory,
        cluster: parts.cluster.clone(),
        node: parts.node.clone(),
        security: parts.security.clone(),
    };
    Ok(consensus::join(home, config.raft.clone(), service).await?)
}

/// Serves whenever this member is the leader. Returns when `over` is cancelled, the member stops or the saved
/// state is unreadable.
pub(super) async fn lead(
    factory: HubFactory,
    group: Group<KvState>,
    serves: SocketAddr,
    mut inputs: mpsc::Receiver<Input>,
    over: CancellationToken,
) -> Result<(), ServeError> {
    loop {
        let lead = tokio::select! {
            biased;
            () = over.cancelled() => return Ok(()),
            taken = Leadership::take(&group, Epoch::NONE, serves) => taken.map_err(|error| ServeError::Member(error.to_string()))?,
            () = redirect_all(&mut inputs, &group) => return Ok(()),
        };
        let lost = match begin(&factory, &lead).await? {
            Err(lost) => lost,
            Ok(mut hub) => {
                tracing::info!(epoch = %lead.epoch(), "this node is now the service manager leader");
                metrics::counter!("linkstead_directory_leads_total").increment(1);
                let ended = tokio::select! {
                    biased;
                    ended = hub.run(&mut inputs, over.clone()) => ended,
                    () = lead.over() => Err(LeadershipLost::Taken.into()),
                };
                hub.goodbye(&group.leads_at());
                match ended {
                    Ok(()) => return Ok(()),
                    Err(CommitError::Store(error)) => return Err(error.into()),
                    Err(CommitError::Lost(lost)) => lost,
                }
            }
        };
        tracing::warn!(epoch = %lead.epoch(), %lost, "this node is no longer the service manager leader; redirecting nodes");
        if let LeadershipLost::Group(Error::Stopped(why)) = lost {
            return Err(ServeError::Member(why));
        }
    }
}

/// Redirects each new session to the leader, if known. Returns when the input channel closes.
async fn redirect_all(inputs: &mut mpsc::Receiver<Input>, group: &Group<KvState>) {
    while let Some(input) = inputs.recv().await {
        if let Input::Opened { outbox, over, .. } = input {
            redirect(&outbox, &over, group.leads_at());
        }
    }
}

/// Sends the redirect and ends the session, whether or not the node disconnects.
fn redirect(outbox: &Outbox, over: &CancellationToken, leader: String) {
    // A new send buffer is empty.
    let _ = outbox.push(encode(Kind::Refused(Refusal::new(code::NOT_LEADER, leader).message())));
    over.cancel();
    metrics::counter!("linkstead_directory_sessions_total", "cause" => "sent_on").increment(1);
}

/// Restores the core from the state that earlier leaders saved.
async fn begin(factory: &HubFactory, lead: &Leadership) -> Result<Result<Hub, LeadershipLost>, ServeError> {
    let mut reading = Reading::default();
    lead.facts(&[], &mut |key, value| reading.take(key, value));
    let saved = reading.end().map_err(|error| ServeError::Member(error.to_string()))?;
    if saved.is_empty()
        && let Err(lost) = lead.save(&saved_state::first(factory.first())).await
    {
        return Ok(Err(lost));
    }
    Ok(Ok(factory.hub(saved, Persistence::Group(lead.clone()))))
}

#[cfg(test)]
mod tests {
    use base::Generation;
    use net::hello::Proof;
    use node::listen::Caller;
    use tokio_stream::StreamExt;

    use super::*;
    use crate::server::{outbox, session};

    /// An idle peer must not hold resources on a follower.
    #[tokio::test(start_paused = true)]
    async fn redirected_idle_session_is_closed() {
        let (outbox, mut answers) = outbox(4, 1 << 10);
        let (inputs, mut received) = mpsc::channel(1);
        let caller = Caller { addr: ([127, 0, 0, 1], 9).into(), proof: Proof::Simulated };
        let mute = tokio_stream::pending::<Result<wire::directory::ToDirectory, tonic::Status>>();
        let served = tokio::spawn(session(Generation(1), caller, mute, outbox, inputs));
        let Some(Input::Opened { outbox, over, .. }) = received.recv().await else {
            panic!("expected a new session")
        };
        redirect(&outbox, &over, "10.0.0.2:7720".to_owned());
        drop(outbox);
        let notified = tokio::time::timeout(std::time::Duration::from_secs(60), async {
            (answers.next().await.is_some_and(|said| said.is_ok()), answers.next().await.is_none())
        });
        assert_eq!(notified.await, Ok((true, true)));
        served.await.unwrap();
    }
}
