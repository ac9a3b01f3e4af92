//! A connection that has joined a match, and the signs that its client is alive.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use node::lock::Mutex;
use tokio::sync::Semaphore;
use tokio::time::Instant;
use wire::arena::message::INPUT_WINDOW;

use crate::environment::Connection;
use crate::shared::lag::Lag;
use crate::view::Viewer;

/// A member counts as a sender of packets until it has sent only other messages for this long.
const SENDING_FOR: Duration = Duration::from_secs(2);

/// A connection that has joined.
pub(crate) struct Member {
    pub connection: Connection,
    pub account: String,
    pub viewer: Viewer,
    pub session: u64,
    /// The newest tick that it has acknowledged.
    pub acknowledged: AtomicU64,
    pub lag: Mutex<Lag>,
    /// Set by each of its messages, and cleared by the match.
    pub is_active: AtomicBool,
    pub is_closed: AtomicBool,
    /// One permit per unanswered input.
    pub(super) slots: Arc<Semaphore>,
    signs: Mutex<Signs>,
}

struct Signs {
    heard_at: Instant,
    packet_at: Option<Instant>,
    /// When the probe was sent that it has not answered yet.
    probed_at: Option<Instant>,
}

impl Member {
    pub fn new(connection: Connection, account: String, viewer: Viewer, session: u64) -> Arc<Self> {
        Arc::new(Self {
            connection,
            account,
            viewer,
            session,
            acknowledged: AtomicU64::new(0),
            lag: Mutex::default(),
            is_active: AtomicBool::new(false),
            is_closed: AtomicBool::new(false),
            slots: Arc::new(Semaphore::new(INPUT_WINDOW as usize)),
            signs: Mutex::new(Signs { heard_at: Instant::now(), packet_at: None, probed_at: None }),
        })
    }

    pub fn note_message(&self, now: Instant) {
        self.is_active.store(true, Ordering::Relaxed);
        let mut signs = self.signs.lock();
        signs.heard_at = now;
        signs.probed_at = None;
    }

    pub fn note_packets(&self, now: Instant) {
        self.signs.lock().packet_at = Some(now);
    }

    pub fn note_probe(&self, now: Instant) {
        self.signs.lock().probed_at = Some(now);
    }

    /// Continues the member that it replaces on the same connection.
    pub fn continue_from(&self, earlier: &Self) {
        let packet_at = earlier.signs.lock().packet_at;
        self.signs.lock().packet_at = packet_at;
    }

    /// Returns the time of its last message, and of the probe that it has not answered.
    pub fn liveness(&self) -> (Instant, Option<Instant>) {
        let signs = self.signs.lock();
        (signs.heard_at, signs.probed_at)
    }

    pub fn was_sending_packets(&self) -> bool {
        let signs = self.signs.lock();
        signs.packet_at.is_some_and(|at| signs.heard_at < at + SENDING_FOR)
    }
}
