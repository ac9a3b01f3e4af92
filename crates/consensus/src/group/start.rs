//! Member startup: opens and cross-checks the storage, then starts openraft, the transport and the proposer.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use base::{Epoch, NodeId};
use net::hello::LocalIdentity;
use net::machine::Listener;
use node::Placement;
use node::watchdog::{Activity, Runs};
use openraft::async_runtime::WatchReceiver;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::proposer::Proposer;
use super::{Config, Env, Group, Inner, StartError, health};
use crate::election::{Campaign, end_former_lead};
use crate::log::{Log, Owner};
use crate::machine::{Machine, Replica, SnapshotStore};
use crate::transport::{Clients, PeerConnections, Receiver, Server, View, bind};
use crate::types::{Member, Raft, member_id};

pub(super) async fn start<M: Machine>(config: Config, env: Env, machine: M) -> Result<Group<M>, StartError> {
    if !env.security.may_listen(env.listen) {
        return Err(StartError::NotLoopback(env.listen));
    }
    let (started_tx, started) = oneshot::channel();
    let ended = CancellationToken::new();
    let (over, home) = (ended.clone(), env.home);
    let after = ended.drop_guard();
    let work = move || run(config, env, machine, over, started_tx);
    home.run_watched("linkstead-raft", Runs::Framework, work, move |()| drop(after))
        .map_err(|error| StartError::Thread(error.to_string()))?;
    started.await.map_err(|_| StartError::Thread("the thread exited immediately".to_owned()))?
}

/// Runs the member until it stops. `started_tx` receives the startup result.
async fn run<M: Machine>(
    config: Config,
    env: Env,
    machine: M,
    ended: CancellationToken,
    started_tx: oneshot::Sender<Result<Group<M>, StartError>>,
) {
    let home = env.home;
    let (group, campaign, listener) = match begin(config, env, machine, ended).await {
        Ok(begun) => begun,
        // The caller may be gone.
        Err(error) => return drop(started_tx.send(Err(error))),
    };
    let (stop, raft) = (group.0.stop.clone(), group.0.raft.clone());
    let mut metrics = raft.metrics();
    node::task::spawn(stop.clone().run_until_cancelled_owned(health::report(Arc::downgrade(&group.0))));
    if started_tx.send(Ok(group)).is_err() {
        stop.cancel();
    }
    let serving = campaign.server.clone().run(listener, stop.clone());
    let serving = node::task::spawn_essential("the Raft port", serving);
    let (peer_conns, mut campaigning) = (&campaign.peer_conns, Box::pin(campaign.run()));
    loop {
        tokio::select! {
            biased;
            () = stop.cancelled() => break,
            changed = metrics.changed() => {
                let (members, failed) = {
                    let metrics = metrics.borrow_and_update();
                    (metrics.membership_config.clone(), metrics.running_state.clone().err())
                };
                if let Some(failed) = failed {
                    tracing::error!(%failed, "Raft member stopped on a fatal error");
                    break;
                }
                if changed.is_err() {
                    break;
                }
                // Stop dialling removed members. A member without a membership is still polling the founders.
                peer_conns.retain(|id| members.log_id().is_none() || members.membership().get_node(&id).is_some());
            }
            Err(failed) = &mut campaigning => {
                tracing::error!(%failed, "Raft member stopped on a fatal error");
                break;
            }
        }
    }
    stop.cancel();
    let down = raft.try_shutdown().await;
    if let Err(error) = down {
        tracing::error!(%error, "Raft member did not stop cleanly");
    }
    peer_conns.retain(|_| false);
    if home == Placement::Threads && serving.await.is_err() {
        tracing::error!("Raft peer listener panicked");
    }
}

type Begun<M> = (Group<M>, Campaign, Listener);

async fn begin<M: Machine>(
    config: Config,
    env: Env,
    machine: M,
    ended: CancellationToken,
) -> Result<Begun<M>, StartError> {
    let id = member_id(&env.node);
    let owner = Owner { group: config.group.clone(), node: env.node.to_string() };
    let storage = &env.storage;
    let opening = Activity::DiskAccess.begin();
    let snapshots = SnapshotStore::open(storage.files.clone(), config.snapshot_bytes_max)?;
    let mut log = Log::open(storage.store.clone(), &storage.path, &owner, env.home)?;
    check_no_gap(&log, &snapshots, &env)?;
    log.purge_behind(&snapshots);
    let replica = Replica::open(machine, snapshots.clone(), id, env.home)?;
    drop(opening);
    let (listener, addr) = bind(&env.net, env.listen).await.map_err(|e| StartError::Listen(e.to_string()))?;
    let ours = LocalIdentity {
        cluster: env.cluster.clone(),
        node: env.node.clone(),
        role: env.role,
        epoch: Epoch(log.starts()),
        worker: 0,
    };
    let view = View::new(&config.group, id);
    let peer_conns = PeerConnections::new(env.net.clone(), env.security.clone(), ours.clone());
    let founders = founders(&env)?;
    let settings = config.raft().map_err(StartError::Setting)?;
    let clients = Clients { peer_conns: peer_conns.clone(), view: view.clone() };
    end_former_lead(&mut log, id).await.map_err(|error| StartError::Raft(error.to_string()))?;
    let raft = Raft::new(id, Arc::new(settings), clients, log.clone(), replica.adapter());
    let raft = raft.await.map_err(|error| StartError::Raft(error.to_string()))?;
    view.see(raft.metrics());
    let receiver = Receiver::new(snapshots, env.home);
    let room = env.storage.room.clone();
    let server = Server::new(raft.clone(), log, view.clone(), env.security, ours, room.clone(), receiver);
    let (proposals, waiting) = mpsc::channel(config.waiting_max.max(1));
    let proposer = Proposer::new(raft.clone(), view.clone(), waiting, room.clone(), &config);
    node::task::spawn_essential("the Raft proposer", proposer.run());
    tracing::info!(group = %config.group, node = %env.node, %addr, "Raft member started");
    let (changes, stop) = (tokio::sync::Mutex::new(()), CancellationToken::new());
    let silent = AtomicBool::new(false);
    let me = Member { node: env.node.to_string(), address: addr.to_string() };
    let inner = Inner {
        raft,
        replica,
        view,
        me,
        config,
        room,
        proposals,
        changes,
        silent,
        peer_conns: peer_conns.clone(),
        stop,
        ended,
    };
    Ok((Group(Arc::new(inner)), Campaign { server, peer_conns, founders }, listener))
}

/// Checks that there is no gap between the newest snapshot and the log. openraft would treat one as an empty
/// state.
fn check_no_gap(log: &Log, snapshots: &SnapshotStore, env: &Env) -> Result<(), StartError> {
    let snapshot = snapshots.newest().and_then(|kept| kept.meta.last_log_id);
    match log.purged() {
        Some(purged) if snapshot.is_none_or(|snapshot| snapshot.index < purged.index) => {
            Err(StartError::Hole {
                path: env.storage.path.display().to_string(),
                purged: purged.index,
                snapshot: snapshot.map_or("nothing".to_owned(), |snapshot| snapshot.index.to_string()),
            })
        }
        _ => Ok(()),
    }
}

/// The founders by member ID. IDs must be unique, and a non-empty list must include this node.
fn founders(env: &Env) -> Result<BTreeMap<u64, Member>, StartError> {
    let mut founders = BTreeMap::new();
    for member in &env.founders {
        let node = NodeId::new(&member.node).map_err(|error| StartError::Setting(error.to_string()))?;
        if let Some(other) = founders.insert(member_id(&node), member.clone()) {
            let text = format!(
                "the members {} and {} hash to the same member ID; rename one",
                member.node, other.node
            );
            return Err(StartError::Setting(text));
        }
    }
    if !founders.is_empty() && !founders.contains_key(&member_id(&env.node)) {
        return Err(StartError::Setting(format!("{} is not among the members of its group", env.node)));
    }
    Ok(founders)
}
