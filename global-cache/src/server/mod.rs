//! The shell of the arbiter: one thread around the core, providers' connections in front. What comes is judged where it was
//! read, and what is said leaves when everything that one read brought is judged.

mod ask;
mod conn;
pub mod facts;
mod groups;
mod hub;
mod lead;
mod meters;
mod turn;

use std::io;
use std::net::SocketAddr;
use std::pin::Pin;
use std::rc::Rc;
use std::time::Duration;

use base::{Epoch, Mono, NodeId, Span};
use consensus::{Facts, Group};
use net::hello::{Ours, Role};
use net::io::is_transient;
use net::strangers::Strangers;
use net::{NetIo, Security, Tcp};
use node::config::BadSetting;
use node::{Clock, Directory, Home, Service};
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::MissedTickBehavior;
use tokio_util::sync::CancellationToken;

use crate::arbiter::{Arbiter, Status};
use crate::config::{Config, Mode, RAFT_PORT};
use crate::slots::{EXTRA_GROUP, Slots};
pub use ask::{Lock, NoAnswer, Record};
use ask::{QUESTIONS_MAX, Question};
use groups::{Company, Order, Places};
pub use groups::{Moved, NotMoved};
use hub::Hub;
use lead::Post;
use meters::Meters;
pub use turn::needs_the_lead;
use wire::code;

/// The directory service that an arbiter offers.
pub const SERVICE: &str = "arbiter";
/// How often leases and waiting requests are looked at.
const TICK: Duration = Duration::from_millis(50);
/// How long accepting rests when the system has no room for another connection.
const REST: Duration = Duration::from_millis(50);

/// What an arbiter is told by its process.
#[derive(Debug, Clone)]
pub struct Env {
    pub cluster: String,
    pub node: NodeId,
    /// This start of it, which the directory has given.
    pub epoch: Epoch,
    /// How providers prove who they are.
    pub security: Security,
}

/// Why an arbiter did not start. Nothing was opened that stays open.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    #[error("{}", .0.iter().map(BadSetting::to_string).collect::<Vec<_>>().join("\n"))]
    Config(Vec<BadSetting>),
    #[error("global_cache.listen: {0}")]
    Listen(io::Error),
    #[error("the arbiter's thread could not be started: {0}")]
    Thread(io::Error),
    #[error("global_cache.raft: {0}")]
    Group(#[from] consensus::StartError),
}

/// A running arbiter.
#[derive(Debug)]
pub struct Server {
    pub addr: SocketAddr,
    pub epoch: Epoch,
    status: watch::Receiver<Status>,
    /// By this clock nothing is granted before then.
    opens: (Clock, Mono),
    questions: mpsc::Sender<Question>,
    /// Where the members of all groups are, which somebody has to say.
    places: watch::Sender<Places>,
    slots: watch::Receiver<Option<Slots>>,
    /// `None`: it is alone.
    group: Option<Group<Facts>>,
    stop: CancellationToken,
    /// It has ended, by itself or since it was told to.
    over: CancellationToken,
    ended: Mutex<Option<oneshot::Receiver<()>>>,
}

/// Starts an arbiter on a thread of its own.
pub async fn start(config: &Config, env: Env) -> Result<Server, StartError> {
    start_over_tcp(config, env).await
}

/// Boxed and never inlined, so that the server is compiled once, in this crate and with its optimisation level.
#[inline(never)]
fn start_over_tcp(
    config: &Config,
    env: Env,
) -> Pin<Box<dyn Future<Output = Result<Server, StartError>> + Send + '_>> {
    Box::pin(begin(Tcp, consensus::join_over_tcp, Home::Threads, config, env))
}

/// Starts on the caller's current-thread runtime, inside its `LocalSet`, and over a network of the caller's.
pub async fn start_over<N: NetIo + std::fmt::Debug>(
    net: N,
    config: &Config,
    env: Env,
) -> Result<Server, StartError> {
    begin(net, consensus::join_over, Home::Here, config, env).await
}

async fn begin<N: NetIo + std::fmt::Debug>(
    net: N,
    join_group: consensus::JoinFn<N>,
    home: Home,
    config: &Config,
    env: Env,
) -> Result<Server, StartError> {
    config.check().map_err(StartError::Config)?;
    if !env.security.may_listen(config.listen) {
        let why = "beyond loopback providers must prove who they are; give this node certificates";
        return Err(StartError::Config(vec![BadSetting::new("global_cache", "listen", why)]));
    }
    let group = match config.mode {
        Mode::Memory => None,
        Mode::Raft => Some(join(&net, join_group, home, config, &env).await?),
    };
    let ((shown, status), stop) = (watch::channel(Status::default()), CancellationToken::new());
    let ((bound, at), (done, ended)) = (oneshot::channel(), oneshot::channel());
    let (questions, asked) = mpsc::channel(QUESTIONS_MAX);
    let ((places, known), (has, slots)) = (watch::channel(Places::new()), watch::channel(None));
    let (node, epoch, config) = (env.node.clone(), env.epoch, config.clone());
    let (clock, over) = (Clock::start(), CancellationToken::new());
    let parts =
        Parts { clock, bound, shown, asked, places: known, has, group: group.clone(), stop: stop.clone() };
    let ending = over.clone().drop_guard();
    let work = move || run(net, config, env, parts);
    let after = move |()| {
        drop(ending);
        // Nobody listens any more when the server was dropped without a stop.
        let _ = done.send(());
    };
    home.run("arbiter", work, after).map_err(StartError::Thread)?;
    let gone = || io::Error::other("its thread has ended");
    let (addr, opens) = at.await.unwrap_or_else(|_| Err(gone())).map_err(StartError::Listen)?;
    tracing::info!(%node, %epoch, %addr, "the arbiter runs");
    let ended = Mutex::new(Some(ended));
    let opens = (clock, opens);
    Ok(Server { addr, epoch, status, opens, questions, places, slots, group, stop, over, ended })
}

/// One of several arbiters.
async fn join<N: NetIo>(
    net: &N,
    join_group: consensus::JoinFn<N>,
    home: Home,
    config: &Config,
    env: &Env,
) -> Result<Group<Facts>, StartError> {
    let service = consensus::Service {
        group: config.group.clone(),
        port: RAFT_PORT,
        role: Role::Arbiter,
        cluster: env.cluster.clone(),
        node: env.node.clone(),
        security: env.security.clone(),
    };
    Ok(join_group(net.clone(), home, config.raft.clone(), service).await?)
}

impl Server {
    /// The core's numbers, at most 50 ms old.
    pub fn status(&self) -> Status {
        *self.status.borrow()
    }

    /// The same, and when they change.
    pub fn statuses(&self) -> watch::Receiver<Status> {
        self.status.clone()
    }

    /// Tells the directory, so that providers find it, and learns from it where other groups are. Of several arbiters each
    /// does, and sends providers to whoever leads. Inside of a runtime.
    pub fn announce(&self, directory: &Directory) {
        let address = directory.reachable(self.addr);
        let group = self.group.as_ref().map(|group| group.status().group);
        let extra = group.iter().map(|group| (EXTRA_GROUP.to_owned(), group.clone())).collect();
        directory.register(vec![Service { name: SERVICE.into(), address, extra, ..Service::default() }]);
        if let Some(group) = group {
            let (places, slots) = (self.places.clone(), self.slots.clone());
            tokio::spawn(groups::meet(directory.clone(), group, places, slots));
        }
    }

    /// Where the members of other groups are, for whoever has no directory.
    pub fn meet(&self, places: Places) {
        self.places.send_replace(places);
    }

    /// The slots of records that its group decides over, while it leads; as they change.
    pub fn slots(&self) -> watch::Receiver<Option<Slots>> {
        self.slots.clone()
    }

    /// Gives slots to another group, one after another. Each is nobody's for a moment, in which requests for its records are
    /// denied with MOVED and come again. Who gives up waiting ends nothing.
    pub async fn move_slots(&self, slots: &Slots, to: &str) -> Result<Moved, NotMoved> {
        if self.group.is_none() {
            return Err(NotMoved::Alone);
        }
        let (slots, to) = (slots.0.keys().copied().collect(), to.to_owned());
        let (answer, answered) = oneshot::channel();
        let order = Question::Move(Order { slots, to, answer });
        self.questions.try_send(order).map_err(|_| NotMoved::Busy)?;
        answered.await.unwrap_or(Err(NotMoved::Ended))
    }

    /// The group that it is a member of; `None`: it is alone.
    pub fn group(&self) -> Option<&Group<Facts>> {
        self.group.as_ref()
    }

    /// Returns when it has ended, also by itself, as a member does that can't write any more.
    pub async fn over(&self) {
        self.over.cancelled().await;
    }

    /// How long nothing is granted yet, after a start.
    pub fn opens_after(&self) -> Span {
        let (clock, opens) = &self.opens;
        opens.since(clock.now())
    }

    /// The records that are waited for most, at most [`Lock::COUNT_MAX`].
    pub async fn locks(&self, most: usize) -> Result<Vec<Lock>, NoAnswer> {
        let most = most.min(Lock::COUNT_MAX);
        self.ask(|answer| Question::Locks { most, answer }).await
    }

    /// Who holds the record with this key, and who waits for it.
    pub async fn record(&self, key: Vec<u8>) -> Result<Record, NoAnswer> {
        self.ask(|answer| Question::Record { key, answer }).await
    }

    async fn ask<T>(&self, question: impl FnOnce(oneshot::Sender<T>) -> Question) -> Result<T, NoAnswer> {
        let (answer, answered) = oneshot::channel();
        self.questions.try_send(question(answer)).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => NoAnswer::Full,
            mpsc::error::TrySendError::Closed(_) => NoAnswer::Stopping,
        })?;
        answered.await.map_err(|_| NoAnswer::Stopping)
    }

    /// Says goodbye to every provider and ends. What they hold they reassert at the next start.
    pub async fn stop(&self) {
        self.stop.cancel();
        let ended = self.ended.lock().take();
        if let Some(ended) = ended
            && ended.await.is_err()
        {
            tracing::error!("the arbiter ended by a panic");
        }
        if let Some(group) = &self.group {
            group.stop().await;
        }
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// What the arbiter's thread and its handle have in common.
struct Parts {
    clock: Clock,
    /// Where it listens, and until when it grants nothing.
    bound: oneshot::Sender<io::Result<(SocketAddr, Mono)>>,
    shown: watch::Sender<Status>,
    asked: mpsc::Receiver<Question>,
    places: watch::Receiver<Places>,
    has: watch::Sender<Option<Slots>>,
    group: Option<Group<Facts>>,
    stop: CancellationToken,
}

async fn run<N: NetIo>(net: N, config: Config, env: Env, parts: Parts) {
    let Parts { clock, bound, shown, mut asked, places, has, group, stop } = parts;
    let listen = async {
        let listener = net.bind(config.listen).await?;
        let addr = net.local_addr(&listener)?;
        Ok((listener, addr))
    };
    let (listener, addr) = match listen.await {
        Ok(listening) => listening,
        // Whoever started it hears why.
        Err(error) => return drop(bound.send(Err(error))),
    };
    let Env { cluster, node, epoch, security } = env;
    let (opens, post) = match &group {
        None => {
            let arbiter = Arbiter::new(config.settings(epoch), clock.now());
            let opens = arbiter.opens();
            (opens, Post::serving(Rc::new(Hub::new(arbiter, clock, config.terms(), false))))
        }
        Some(_) => (clock.now(), Post::default()),
    };
    let ours = Ours { cluster, node, role: Role::Arbiter, epoch, worker: 0 };
    let strangers = Strangers::new(config.strangers_max, config.strangers_per_address_max);
    let door = conn::Door::new(ours, security, strangers, group.is_some().then_some(&config.group));
    let company = Company::new(net.clone(), &door, places);
    if bound.send(Ok((addr, opens))).is_err() {
        return;
    }
    let leading = async {
        match &group {
            Some(group) => lead::lead(&post, group, &config, clock, (epoch, addr), &company).await,
            None => std::future::pending().await,
        }
    };
    tokio::pin!(leading);
    let mut meters = Meters::default();
    let mut ticks = tokio::time::interval(TICK);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            biased;
            () = stop.cancelled() => break,
            _ = ticks.tick() => {
                let now = post.tick();
                show_slots(&post, shown.borrow().slots != now.slots, &has);
                if shown.send_if_modified(|last| std::mem::replace(last, now) != now) {
                    meters.carry(now);
                }
            }
            Some(question) = asked.recv() => post.answer(question, group.as_ref()),
            why = &mut leading => {
                tracing::error!(%why, "this arbiter can be no member of its group any more, and ends");
                break;
            }
            accepted = net.accept(&listener) => match accepted {
                Ok((stream, addr)) => post.take(&door, stream, addr, group.as_ref()),
                Err(error) => {
                    if !is_transient(&error) {
                        tracing::error!(%error, "the arbiter's port fails; trying on");
                    }
                    tokio::time::sleep(REST).await;
                }
            },
        }
    }
    drop(listener);
    if let Some(hub) = post.hub() {
        hub.goodbye(&code::SHUTTING_DOWN, "the arbiter stops").await;
    }
}

/// Says which slots it decides over, when that is something else than before.
fn show_slots(post: &Post, changed: bool, has: &watch::Sender<Option<Slots>>) {
    if changed {
        has.send_replace(post.slots());
    }
}
