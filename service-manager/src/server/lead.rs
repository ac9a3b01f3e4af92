//! One directory of several: whoever leads their group answers, the others send nodes to it.

use std::net::SocketAddr;

use base::Epoch;
use consensus::{Error, Facts, Group, JoinFn, Lead, Lost};
use net::NetIo;
use net::hello::Role;
use node::Home;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;
use wire::code;
use wire::directory::from_directory::Kind;

use super::facts::{self, Reading};
use super::hub::Hub;
use super::keeper::{Keeper, NotKept};
use super::outbox::{Outbox, encode};
use super::seat::Seat;
use super::session::Input;
use super::{Parts, ServeError};
use crate::config::{RAFT_PORT, ServiceManagerConfig};
use crate::directory::Refusal;

/// Names the group to its members.
const GROUP: &str = "directory";

/// Becomes a member of the group that the configuration describes.
pub(super) async fn join<N: NetIo>(
    net: &N,
    join: JoinFn<N>,
    home: Home,
    config: &ServiceManagerConfig,
    parts: &Parts,
) -> Result<Group<Facts>, ServeError> {
    let service = consensus::Service {
        group: GROUP.to_owned(),
        port: RAFT_PORT,
        role: Role::Directory,
        cluster: parts.cluster.clone(),
        node: parts.node.clone(),
        security: parts.security.clone(),
    };
    Ok(join(net.clone(), home, config.raft.clone(), service).await?)
}

/// Leads whenever it is this member's turn. Returns with `over`, or when the member has stopped or what it was left can't be
/// read.
pub(super) async fn lead(
    seat: Seat,
    group: Group<Facts>,
    serves: SocketAddr,
    mut inputs: mpsc::Receiver<Input>,
    over: CancellationToken,
) -> Result<(), ServeError> {
    loop {
        let lead = tokio::select! {
            biased;
            () = over.cancelled() => return Ok(()),
            taken = Lead::take(&group, Epoch::NONE, serves) => taken.map_err(|error| ServeError::Member(error.to_string()))?,
            () = send_on(&mut inputs, &group) => return Ok(()),
        };
        let lost = match begin(&seat, &lead).await? {
            Err(lost) => lost,
            Ok(mut hub) => {
                tracing::info!(epoch = %lead.epoch(), "this directory leads");
                metrics::counter!("linkstead_directory_leads_total").increment(1);
                let ended = tokio::select! {
                    biased;
                    ended = hub.run(&mut inputs, over.clone()) => ended,
                    () = lead.over() => Err(Lost::Taken.into()),
                };
                hub.goodbye(&group.leads_at());
                match ended {
                    Ok(()) => return Ok(()),
                    Err(NotKept::Store(error)) => return Err(error.into()),
                    Err(NotKept::Lost(lost)) => lost,
                }
            }
        };
        tracing::warn!(epoch = %lead.epoch(), %lost, "this directory leads no more");
        if let Lost::Group(Error::Stopped(why)) = lost {
            return Err(ServeError::Member(why));
        }
    }
}

/// Tells every node that comes who leads; empty: nobody knows yet. Returns when nobody can come any more.
async fn send_on(inputs: &mut mpsc::Receiver<Input>, group: &Group<Facts>) {
    while let Some(input) = inputs.recv().await {
        if let Input::Opened { outbox, over, .. } = input {
            turn_away(&outbox, &over, group.leads_at());
        }
    }
}

/// The session ends with this word, whether the node goes or not.
fn turn_away(outbox: &Outbox, over: &CancellationToken, leader: String) {
    // A new outbox has room.
    let _ = outbox.push(encode(Kind::Refused(Refusal::new(code::NOT_LEADER, leader).message())));
    over.cancel();
    metrics::counter!("linkstead_directory_sessions_total", "cause" => "sent_on").increment(1);
}

/// The core as the leads before have left it.
async fn begin(seat: &Seat, lead: &Lead) -> Result<Result<Hub, Lost>, ServeError> {
    let mut reading = Reading::default();
    lead.facts(&[], &mut |key, value| reading.take(key, value));
    let saved = reading.end().map_err(|error| ServeError::Member(error.to_string()))?;
    if saved.is_empty()
        && let Err(lost) = lead.save(&facts::first(seat.first())).await
    {
        return Ok(Err(lost));
    }
    Ok(Ok(seat.hub(saved, Keeper::Group(lead.clone()))))
}

#[cfg(test)]
mod tests {
    use base::Generation;
    use net::hello::Proof;
    use node::listen::Caller;
    use tokio_stream::StreamExt;

    use super::*;
    use crate::server::{outbox, session};

    /// One who neither speaks nor goes holds nothing at a directory that does not lead.
    #[tokio::test(start_paused = true)]
    async fn who_is_sent_on_and_stays_is_closed() {
        let (outbox, mut answers) = outbox(4, 1 << 10);
        let (inputs, mut heard) = mpsc::channel(1);
        let caller = Caller { addr: ([127, 0, 0, 1], 9).into(), proof: Proof::Simulated };
        let mute = tokio_stream::pending::<Result<wire::directory::ToDirectory, tonic::Status>>();
        let served = tokio::spawn(session(Generation(1), caller, mute, outbox, inputs));
        let Some(Input::Opened { outbox, over, .. }) = heard.recv().await else { panic!("nobody came") };
        turn_away(&outbox, &over, "10.0.0.2:7720".to_owned());
        drop(outbox);
        let told = tokio::time::timeout(std::time::Duration::from_secs(60), async {
            (answers.next().await.is_some_and(|said| said.is_ok()), answers.next().await.is_none())
        });
        assert_eq!(told.await, Ok((true, true)));
        served.await.unwrap();
    }
}
