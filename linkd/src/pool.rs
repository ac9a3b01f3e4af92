//! The worker pool: starts a linkd's workers and holds their handles.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use arc_swap::ArcSwap;
use base::{Generation, hash};
use node::Placement;
use tokio::sync::oneshot;

use crate::config::{Config, Handshake, ProxyProtocol};
use crate::counters::{Counters, Share, Totals};
use crate::drain::SharedDrain;
use crate::gateway::{Env, StartError};
use crate::login_queue::SharedLoginQueue;
use crate::mailbox::Mailbox;
use crate::router::{Rate, Refusals, Rules, Verifier};
use crate::worker::{self, Command, Layers, Options, Settings, Shared, Transport};

/// Capacity of a worker's mailbox.
const COMMANDS_MAX: usize = 4_096;

/// Handle to a worker, for other threads.
pub struct WorkerHandle {
    pub mailbox: Mailbox<Command>,
    pub counters: Arc<Counters>,
}

/// All workers of a linkd.
pub struct WorkerPool {
    pub workers: Vec<WorkerHandle>,
    refusals: Arc<[ArcSwap<Refusals>]>,
    generations: AtomicU64,
    pub(crate) login_queue: Option<Arc<SharedLoginQueue>>,
    pub(crate) drain: Arc<SharedDrain>,
}

impl WorkerPool {
    pub(crate) fn least_loaded(&self) -> &WorkerHandle {
        &self.workers[self.least_loaded_index()]
    }

    fn least_loaded_index(&self) -> usize {
        // There is always at least one worker.
        (0..self.workers.len()).min_by_key(|index| self.workers[*index].counters.sessions()).unwrap_or(0)
    }

    pub fn generation(&self) -> Generation {
        Generation(self.generations.fetch_add(1, Ordering::Relaxed) + 1)
    }

    pub(crate) fn refusals(&self) -> Refusals {
        self.refusals.iter().flat_map(|worker| Refusals::clone(&worker.load())).collect()
    }

    pub(crate) fn totals(&self) -> Totals {
        let mut totals = Totals::default();
        for worker in &self.workers {
            worker.counters.add_to(&mut totals);
        }
        totals
    }

    pub(crate) fn share(&self, by: Transport) -> Share {
        let mut share = Share::default();
        for worker in &self.workers {
            worker.counters.add_share_to(by, &mut share);
        }
        share
    }
}

/// One receiver per worker, signalled when it exits. The sender is dropped if the worker panics.
pub type Ends = Vec<oneshot::Receiver<()>>;

/// Starts the workers.
pub(crate) fn start_workers(
    home: Placement,
    config: &Config,
    env: &Env,
    shared: &Shared,
) -> Result<(WorkerPool, Ends), StartError> {
    let (mut workers, mut ends) = (Vec::new(), Vec::new());
    let options = Options::new(config);
    for index in 0..config.worker_count() {
        let (mailbox, counters) = (Mailbox::new(COMMANDS_MAX), Arc::new(Counters::default()));
        let settings = settings(config, shared.gate.judge(), env, index as u8);
        let handle = WorkerHandle { mailbox: mailbox.clone(), counters: counters.clone() };
        let (ended, end) = oneshot::channel();
        let shared = shared.clone();
        let options = options.clone();
        let work = move || worker::run(settings, options, shared, counters, mailbox);
        // The receiver is gone if the linkd was dropped without being stopped.
        let after = |()| {
            let _ = ended.send(());
        };
        let name = format!("{}-w{index}", env.node);
        home.run_watched(&name, node::watchdog::Runs::Framework, work, after).map_err(StartError::Thread)?;
        workers.push(handle);
        ends.push(end);
    }
    let pool = WorkerPool {
        workers,
        refusals: options.refusals,
        generations: AtomicU64::new(0),
        login_queue: options.login_queue,
        drain: options.drain,
    };
    Ok((pool, ends))
}

fn settings(config: &Config, judge: Verifier, env: &Env, worker: u8) -> Settings {
    let rules = Rules {
        worker,
        region: config.region.clone(),
        narrow: config.narrow(),
        sessions_max: config.connections_max,
        auth_timeout: config.auth_timeout.span(),
        idle_timeout: config.idle_timeout.span(),
        judge,
        is_development: env.is_development,
        owed_max: config.in_flight_max,
        unauthed_frames_max: 2,
        frames: Rate::new(config.frames_per_second.into(), config.frames_burst.into()),
        bytes: Rate::new(config.bytes_per_second.0, config.bytes_burst.0),
        out_bytes_per_second: config.out_bytes_per_second.0.div_ceil(config.worker_count() as u64),
        broadcasts_max: config.broadcasts_max,
        broadcast_bytes_max: config.broadcast_max.bytes(),
        seed: hash::parts([env.node.as_str().as_bytes(), &[worker]]),
    };
    let layers = Layers {
        handshake_timeout: config.handshake_timeout.0,
        proxy: config.proxy_protocol == ProxyProtocol::Required,
        origins: config.websocket.origins(),
        message_bytes_max: config.websocket.message_max.0,
    };
    Settings {
        rules,
        layers,
        bounds: config.bounds(),
        frame_bytes_max: config.frame_max.bytes() as u32,
        out_bytes_max: config.out_queue_max.bytes(),
        frame_timeout: config.frame_timeout.0,
        write_timeout: config.write_timeout.0,
        greet: config.handshake == Handshake::First,
        tls: env.tls.clone(),
    }
}
