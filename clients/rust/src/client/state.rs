//! The state that a client's handles share with its connection task.

use std::sync::atomic::AtomicU64;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::accounts::Keyring;
use crate::arena::Routes;
use crate::event::Queue;
use crate::held::Held;
use crate::link::Link;
use crate::stats::Counters;
use crate::{Cause, Error, Options, subscription};

/// State shared by the client's handles and its connection task.
#[derive(Debug)]
pub(crate) struct Shared {
    pub options: Options,
    pub udp: crate::transport::History,
    /// `None` unless the client logs in with credentials.
    pub keyring: Option<Box<Mutex<Keyring>>>,
    pub counters: Arc<Counters>,
    pub matches: Arc<Routes>,
    pub subscriptions: Arc<subscription::Routes>,
    /// The connection task has ended.
    pub ended: CancellationToken,
    /// The id of the cluster-wide session, or 0.
    pub session: AtomicU64,
    pub(super) state: Mutex<State>,
    pub(super) first_account: OnceLock<String>,
    pub(super) account: Mutex<String>,
    /// Ends the backoff between two attempts to reconnect.
    pub(super) dial_now: tokio::sync::Notify,
    /// The code and the retry time of the latest temporary refusal, if it had a time.
    pub(super) retry: Mutex<Option<(i64, Duration)>>,
    pub(super) events: Queue,
}

#[derive(Debug)]
pub(crate) enum State {
    /// The link, the address it leads to, and the messages that wait during a move.
    Open(Arc<Link>, String, Option<Held>),
    Reconnecting,
    Closed(Cause),
}

impl Shared {
    pub fn set(&self, state: State) {
        *self.state.lock() = state;
        self.matches.connection_changed();
        self.subscriptions.connection_changed();
    }

    pub fn set_account(&self, account: String) {
        self.first_account.get_or_init(|| account.clone());
        *self.account.lock() = account;
    }

    /// Handles a failed login. Returns whether the client has another credential to try.
    pub fn falls_back(&self, error: &Error) -> bool {
        self.keyring.as_ref().is_some_and(|keyring| keyring.lock().falls_back(error))
    }

    pub async fn back_off(&self, delay: Duration) {
        let _ = timeout(delay, self.dial_now.notified()).await;
    }

    /// Holds new messages until the next change of the state.
    pub fn hold(&self) {
        if let State::Open(_, _, held) = &mut *self.state.lock() {
            held.get_or_insert_default();
        }
    }

    /// Sends the held messages on `link`, and all later ones.
    pub fn open(&self, link: &Arc<Link>, addr: &str) {
        // The lock keeps new messages behind the held ones.
        let mut state = self.state.lock();
        let before = std::mem::replace(&mut *state, State::Open(link.clone(), addr.to_owned(), None));
        if let State::Open(_, _, Some(held)) = before {
            held.release(link, &self.options);
        }
        drop(state);
        self.matches.connection_changed();
        self.subscriptions.connection_changed();
    }

    pub(super) fn link(&self) -> Result<Arc<Link>, Error> {
        Ok(self.state.lock().open()?.0.clone())
    }
}

impl State {
    pub(super) fn open(&mut self) -> Result<(&Arc<Link>, Option<&mut Held>), Error> {
        match self {
            State::Open(link, _, held) => Ok((link, held.as_mut())),
            State::Reconnecting => Err(Error::Reconnecting),
            State::Closed(cause) => Err(Error::Closed(cause.clone())),
        }
    }
}
