//! The closed-loop load of `bench acquire`: one or two global cache sessions on one thread.

use std::net::SocketAddr;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use anyhow::{Result, anyhow, bail};
use base::{Epoch, Fence, Mono, NodeId};
use bytes::Bytes;
use global_cache::config::Grants;
use net::Security;
use node::Clock;
use node::config::{NodeConfig, Time};
use parking_lot::Mutex;
use tables::global_cache_client::client::{Addresses, Client, Env};
use tables::{Arbiter, ArbiterListener, FromArbiter, Mode, ToArbiter};
use tokio::sync::Notify;

use super::load::Measured;
use super::process;
use super::raft::group::Member;
use super::tally::{Pace, Tally};

/// The load fails if it overruns by this much.
const WAIT_MAX: Duration = Duration::from_secs(20);

/// One run of the load.
#[derive(Debug, Clone, clap::Args)]
pub struct Plan {
    #[arg(value_enum)]
    pub shape: Shape,
    /// The global cache's address.
    #[arg(long)]
    pub addr: String,
    #[command(flatten)]
    pub pace: Pace,
    /// Acquire and hold this many records, instead of running for a fixed time.
    #[arg(long)]
    pub total: Option<u64>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Shape {
    /// One session acquires unheld records in Modify mode.
    Modify,
    /// One session that sends its whole window in one message.
    Many,
    /// Two sessions read each record, one after the other.
    Share,
    /// Two sessions take each record from one another.
    Pingpong,
}

impl Shape {
    fn sessions(self) -> u64 {
        match self {
            Self::Modify | Self::Many => 1,
            Self::Share | Self::Pingpong => 2,
        }
    }

    fn mode(self) -> Mode {
        if self == Self::Share { Mode::Share } else { Mode::Modify }
    }

    /// Returns the session and record of a request. Requests of one slot are a window apart.
    fn target(self, request: u64, window: u64) -> (usize, u64) {
        let (turn, slot) = (request / window, request % window);
        match self {
            Self::Modify | Self::Many => (0, request),
            Self::Share => ((turn % 2) as usize, turn / 2 * window + slot),
            Self::Pingpong => ((turn % 2) as usize, slot),
        }
    }
}

/// One member of a replicated global cache.
#[derive(Debug, Clone, clap::Args)]
pub struct ReplicaOptions {
    /// The grant mode: replicated or reclaim.
    #[arg(long, value_parser = grants)]
    grants: Grants,
    #[command(flatten)]
    member: Member,
}

fn grants(name: &str) -> Result<Grants, String> {
    serde_json::from_value(serde_json::json!(name)).map_err(|error| error.to_string())
}

/// Runs a global cache without a grace period until the process is killed.
pub async fn serve_global_cache(listen: SocketAddr, one_of: Option<&ReplicaOptions>) -> Result<()> {
    let mut config = global_cache::Config { listen, grace: Some(Time::secs(0)), ..Default::default() };
    let mut name = "global-cache-1";
    if let Some(ReplicaOptions { grants, member }) = one_of {
        (config.mode, config.raft, name) = (global_cache::config::Mode::Raft, member.config(), &member.node);
        config.grants = *grants;
    }
    let (cluster, node) = (NodeConfig::default().cluster, NodeId::new(name)?);
    let env = global_cache::Env { cluster, node, epoch: Epoch(1), security: Security::Insecure };
    let server = global_cache::start(&config, env).await?;
    process::print_ready(&server.addr.to_string());
    std::future::pending().await
}

/// Creates a client with a fresh epoch. `addr` is one address, or the comma-separated members of a Raft
/// group.
pub fn client(addr: &str, node: &str, clock: Clock) -> Result<Client> {
    let (cluster, node) = (NodeConfig::default().cluster, NodeId::new(node)?);
    let (security, epoch) = (Security::Insecure, Epoch(node::clock::unix_micros()));
    let target = Addresses::Listed(addr.split(',').map(str::to_owned).collect());
    Ok(Client::new(Env { cluster, node, epoch, security, clock, storages: Vec::new(), place: target }))
}

/// Runs the plan on this thread's runtime.
pub async fn run(plan: &Plan) -> Result<Measured> {
    tokio::task::LocalSet::new().run_until(measure(plan)).await
}

async fn measure(plan: &Plan) -> Result<Measured> {
    let load = Arc::new(Load::new(plan)?);
    let began = Instant::now();
    let sessions = plan.shape.sessions();
    let clients: Result<Vec<Client>> =
        (1..=sessions).map(|number| client(&plan.addr, &format!("load-{number}"), Clock::start())).collect();
    let clients = load.clients.get_or_init(|| clients.unwrap_or_default());
    if clients.is_empty() {
        bail!("no sessions");
    }
    for (session, client) in clients.iter().enumerate() {
        client.start_here(Arc::new(Listener { load: load.clone(), session }))?;
    }
    let longest = Duration::from_millis(plan.pace.warm_ms + plan.pace.measure_ms) + WAIT_MAX;
    let ended = tokio::time::timeout(longest, load.ended.notified()).await;
    let failed = load.state.lock().failed.take();
    if let Some(failed) = failed {
        bail!(failed);
    }
    ended.map_err(|_| anyhow!("timed out waiting for the load to finish"))?;
    if let Some(total) = plan.total {
        let rate = total as f64 / began.elapsed().as_secs_f64();
        process::print_ready(&rate.to_string());
        std::future::pending::<()>().await;
    }
    for client in clients {
        client.leave().await;
    }
    Ok(load.state.lock().tally.measured())
}

struct Load {
    plan: Plan,
    clients: OnceLock<Vec<Client>>,
    state: Mutex<State>,
    ended: Notify,
}

struct State {
    tally: Tally,
    /// When each slot sent its last request.
    sent: Vec<Instant>,
    /// The first key of this run, above all keys of earlier runs.
    first_key: u64,
    opened: u64,
    granted: u64,
    /// For `Many`: the outstanding grants of the current message.
    due: usize,
    /// Each session's queued messages.
    said: [Vec<ToArbiter>; 2],
    failed: Option<&'static str>,
}

impl Load {
    fn new(plan: &Plan) -> Result<Self> {
        let window = plan.pace.window;
        let state = State {
            tally: Tally::new(&plan.pace)?,
            sent: vec![Instant::now(); window],
            // The shift leaves more keys per microsecond than can be granted.
            first_key: node::clock::unix_micros() << 8,
            opened: 0,
            granted: 0,
            due: window,
            said: Default::default(),
            failed: None,
        };
        Ok(Self {
            plan: plan.clone(),
            clients: OnceLock::new(),
            state: Mutex::new(state),
            ended: Notify::new(),
        })
    }

    fn window(&self) -> u64 {
        self.plan.pace.window as u64
    }

    fn ask(&self, state: &mut State, request: u64, now: Instant) {
        let (session, number) = self.plan.shape.target(request, self.window());
        let key = key(state.first_key.wrapping_add(number));
        let key = Bytes::copy_from_slice(&key);
        state.sent[(request % self.window()) as usize] = now;
        state.said[session].push(ToArbiter::Ask { request, want: self.plan.shape.mode(), have: 0, key });
    }

    /// Sends the slot's next request after a response, unless the run is over.
    fn go_on(&self, state: &mut State, request: u64, now: Instant) {
        state.granted += 1;
        let over = match self.plan.total {
            Some(total) => state.granted >= total,
            None => state.tally.is_over(now),
        };
        if over {
            return self.ended.notify_one();
        }
        let next = request + self.window();
        if self.plan.total.is_some_and(|total| next >= total) {
            return;
        }
        if self.plan.shape != Shape::Many {
            return self.ask(state, next, now);
        }
        state.due -= 1;
        if state.due == 0 {
            state.due = self.plan.pace.window;
            let first = next - next % self.window();
            (first..first + self.window()).for_each(|request| self.ask(state, request, now));
        }
    }

    /// Sends the queued messages. The session in `replied` flushes by itself after its callback.
    fn say(&self, state: &mut State, replied: Option<usize>) {
        for (session, client) in self.clients.get().into_iter().flatten().enumerate() {
            if state.said[session].is_empty() {
                continue;
            }
            client.say(&mut state.said[session]);
            if replied != Some(session) {
                client.send();
            }
        }
    }

    fn fail(&self, why: &'static str) {
        self.state.lock().failed.get_or_insert(why);
        self.ended.notify_one();
    }
}

/// Twelve bytes: a table's number and a key of 64 bits.
fn key(number: u64) -> [u8; 12] {
    let mut key = [0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0];
    key[4..].copy_from_slice(&number.to_be_bytes());
    key
}

struct Listener {
    load: Arc<Load>,
    session: usize,
}

impl ArbiterListener for Listener {
    fn receive(&self, words: &mut Vec<FromArbiter>, _: std::collections::BTreeMap<usize, bytes::Bytes>) {
        let load = &*self.load;
        let mut state = load.state.lock();
        let now = Instant::now();
        for word in words.drain(..) {
            match word {
                FromArbiter::Granted { request, .. } => {
                    let began = state.sent[(request % load.window()) as usize];
                    state.tally.note(began, now);
                    load.go_on(&mut state, request, now);
                }
                FromArbiter::Denied { request, .. } => {
                    state.tally.errors += 1;
                    load.go_on(&mut state, request, now);
                }
                FromArbiter::Reduce { record, seq, to, .. } => {
                    state.said[self.session].push(ToArbiter::Reduced { record, seq, to, flushed: 0 });
                }
                FromArbiter::Reasserted { .. } => {}
            }
        }
        load.say(&mut state, Some(self.session));
    }

    fn opened(&self, _epoch: Epoch, _fence: Fence, _until: Mono) {
        let load = &*self.load;
        let mut state = load.state.lock();
        state.opened += 1;
        if state.opened == load.plan.shape.sessions() {
            let now = Instant::now();
            (0..load.window()).for_each(|request| load.ask(&mut state, request, now));
            load.say(&mut state, None);
        }
    }

    fn reopened(&self, _epoch: Epoch, _fence: Fence) -> Vec<ToArbiter> {
        self.load.fail("the global cache restarted");
        Vec::new()
    }

    fn resumed(&self) {
        self.load.fail("a connection was lost");
    }

    fn extended(&self, _until: Mono) {}

    fn released(&self) {}

    fn lost(&self) {
        self.load.fail("a session was lost");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn two_sessions_take_turns_at_the_records_of_their_slots() {
        let targets = |shape: Shape| (0..6).map(|request| shape.target(request, 2)).collect::<Vec<_>>();
        assert_eq!(targets(Shape::Modify), [(0, 0), (0, 1), (0, 2), (0, 3), (0, 4), (0, 5)]);
        assert_eq!(targets(Shape::Share), [(0, 0), (0, 1), (1, 0), (1, 1), (0, 2), (0, 3)]);
        assert_eq!(targets(Shape::Pingpong), [(0, 0), (0, 1), (1, 0), (1, 1), (0, 0), (0, 1)]);
    }
}
