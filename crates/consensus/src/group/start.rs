//! Starting a member: what it has kept is opened and compared, then openraft, the ways in and out and the proposer begin.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use base::{Epoch, NodeId};
use net::NetIo;
use net::hello::Ours;
use node::Home;
use openraft::Raft;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;

use super::proposer::Proposer;
use super::{Config, Env, Group, Inner, StartError, health};
use crate::election::Campaign;
use crate::log::{Log, Owner};
use crate::machine::{Machine, Replica, Shelf};
use crate::transport::{Clients, Lines, Receiver, Server, View, ahead, bind};
use crate::types::{Member, Types, member_id};

pub(super) async fn start<M: Machine, N: NetIo + std::fmt::Debug>(
    config: Config,
    env: Env<N>,
    machine: M,
) -> Result<Group<M>, StartError> {
    if !env.security.may_listen(env.listen) {
        return Err(StartError::NotLoopback(env.listen));
    }
    let (told, started) = oneshot::channel();
    let ended = CancellationToken::new();
    let (over, home) = (ended.clone(), env.home);
    let after = ended.drop_guard();
    let work = move || run(config, env, machine, over, told);
    home.run("linkstead-raft", work, move |()| drop(after))
        .map_err(|error| StartError::Thread(error.to_string()))?;
    started.await.map_err(|_| StartError::Thread("it ended at once".to_owned()))?
}

/// The member, from its start to its end. `told` hears of the start.
async fn run<M: Machine, N: NetIo + std::fmt::Debug>(
    config: Config,
    env: Env<N>,
    machine: M,
    ended: CancellationToken,
    told: oneshot::Sender<Result<Group<M>, StartError>>,
) {
    let (net, home) = (env.net.clone(), env.home);
    let (group, campaign, listener) = match begin(config, env, machine, ended).await {
        Ok(begun) => begun,
        // Whoever asked may be gone; then nobody is told.
        Err(error) => return drop(told.send(Err(error))),
    };
    let (stop, raft) = (group.0.stop.clone(), group.0.raft.clone());
    let mut metrics = raft.metrics();
    tokio::spawn(stop.clone().run_until_cancelled_owned(health::report(Arc::downgrade(&group.0))));
    if told.send(Ok(group)).is_err() {
        stop.cancel();
    }
    let serving = tokio::spawn(campaign.server.clone().run(net, listener, stop.clone()));
    let (lines, mut campaigning) = (&campaign.lines, Box::pin(campaign.run()));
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
                    tracing::error!(%failed, "a member of a group has stopped");
                    break;
                }
                if changed.is_err() {
                    break;
                }
                // Who is no member any more is not dialled any more. One that knows of no members is asking the founders.
                lines.retain(|id| members.log_id().is_none() || members.membership().get_node(&id).is_some());
            }
            Err(failed) = &mut campaigning => {
                tracing::error!(%failed, "a member of a group has stopped");
                break;
            }
        }
    }
    stop.cancel();
    let down = raft.shutdown().await;
    if let Err(error) = down {
        tracing::error!(%error, "a member of a group ended with a panic");
    }
    lines.retain(|_| false);
    if home == Home::Threads && serving.await.is_err() {
        tracing::error!("what serves the members of a group panicked");
    }
}

type Begun<M, N> = (Group<M>, Campaign<N>, <N as NetIo>::Listener);

async fn begin<M: Machine, N: NetIo + std::fmt::Debug>(
    config: Config,
    env: Env<N>,
    machine: M,
    ended: CancellationToken,
) -> Result<Begun<M, N>, StartError> {
    let id = member_id(&env.node);
    let owner = Owner { group: config.group.clone(), node: env.node.to_string() };
    let storage = &env.storage;
    let shelf = Shelf::open(storage.files.clone(), config.snapshot_bytes_max)?;
    let mut log = Log::open(storage.store.clone(), &storage.path, &owner, env.home)?;
    one_piece(&log, &shelf, &env)?;
    log.purge_behind(&shelf);
    let replica = Replica::open(machine, shelf.clone(), id, env.home)?;
    let (listener, addr) = bind(&env.net, env.listen).await.map_err(|e| StartError::Listen(e.to_string()))?;
    let ours = Ours {
        cluster: env.cluster.clone(),
        node: env.node.clone(),
        role: env.role,
        epoch: Epoch(log.starts()),
        worker: 0,
    };
    let view = View::new(&config.group, id);
    let lines = Lines::new(env.net.clone(), env.security.clone(), ours.clone());
    let founders = founders(&env)?;
    let settings = config.raft().map_err(StartError::Setting)?;
    let clients = Clients { lines: lines.clone(), view: view.clone() };
    let demoted = ahead::end_former_lead(&mut log, id).await;
    demoted.map_err(|error| StartError::Raft(error.to_string()))?;
    tokio::spawn(ahead::run(clients.clone(), log.unwritten(id)));
    let raft = Raft::<Types>::new(id, Arc::new(settings), clients, log.clone(), replica.clone());
    let raft = raft.await.map_err(|error| StartError::Raft(error.to_string()))?;
    view.see(raft.metrics());
    let receiver = Receiver::new(shelf, env.home);
    let room = env.storage.room.clone();
    let server = Server::new(raft.clone(), log, view.clone(), env.security, ours, room.clone(), receiver);
    let (proposals, waiting) = mpsc::channel(config.waiting_max.max(1));
    tokio::spawn(Proposer::new(raft.clone(), waiting, room.clone(), &config).run());
    tracing::info!(group = %config.group, node = %env.node, %addr, "a member of a group has started");
    let (changes, stop) = (tokio::sync::Mutex::new(()), CancellationToken::new());
    let silent = AtomicBool::new(false);
    let me = Member { node: env.node.to_string(), address: addr.to_string() };
    let dialler = Arc::new(lines.clone());
    let inner =
        Inner { raft, replica, view, me, config, room, proposals, changes, silent, dialler, stop, ended };
    Ok((Group(Arc::new(inner)), Campaign { server, lines, founders }, listener))
}

/// The log goes on where the newest snapshot ends, or before. openraft would take a hole between them for an empty state.
fn one_piece<N: NetIo>(log: &Log, shelf: &Shelf, env: &Env<N>) -> Result<(), StartError> {
    let snapshot = shelf.newest().and_then(|kept| kept.meta.last_log_id);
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

/// By their numbers, of which no two are the same, and this one is among them if there are any.
fn founders<N: NetIo>(env: &Env<N>) -> Result<BTreeMap<u64, Member>, StartError> {
    let mut founders = BTreeMap::new();
    for member in &env.founders {
        let node = NodeId::new(&member.node).map_err(|error| StartError::Setting(error.to_string()))?;
        if let Some(other) = founders.insert(member_id(&node), member.clone()) {
            let text = format!("the members {} and {} have one number; rename one", member.node, other.node);
            return Err(StartError::Setting(text));
        }
    }
    if !founders.is_empty() && !founders.contains_key(&member_id(&env.node)) {
        return Err(StartError::Setting(format!("{} is not among the members of its group", env.node)));
    }
    Ok(founders)
}
