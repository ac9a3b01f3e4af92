//! Applies the pushes of subscriptions in a connection's reader, past the event queue. It sends nothing.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};

use base::TypeId;
use bytes::Bytes;
use parking_lot::Mutex;
use prost::Message;
use tokio::sync::watch;
use wire::code;
use wire::view::{ENDED, Ended, UPDATE, Update, delta};

use super::Latest;
use crate::{Cause, Error, game_code};

/// The subscription numbers that one client is using. Pushes for any other number are ignored.
#[derive(Debug, Default)]
pub(crate) struct Routes {
    last_number: AtomicU64,
    routes: Mutex<BTreeMap<u64, Route>>,
    /// Signals each change of the client's connection.
    pub(super) connection: watch::Sender<()>,
}

#[derive(Debug)]
struct Route {
    sequence: u64,
    previous: Bytes,
    latest: watch::Sender<Latest>,
    progress: watch::Sender<Progress>,
}

/// The state of one number, for its task.
#[derive(Debug, Clone, Default)]
pub(super) struct Progress {
    pub has_value: bool,
    /// The last update that requested an acknowledgement, or 0.
    pub acknowledge: u64,
    pub failure: Option<Error>,
}

impl Routes {
    /// Takes a new number, whose values go to `latest`.
    pub(super) fn add(&self, latest: watch::Sender<Latest>) -> (u64, watch::Receiver<Progress>) {
        let number = self.last_number.fetch_add(1, Ordering::Relaxed) + 1;
        let (progress, receiver) = watch::channel(Progress::default());
        self.routes.lock().insert(number, Route { sequence: 0, previous: Bytes::new(), latest, progress });
        (number, receiver)
    }

    pub(super) fn remove(&self, number: u64) {
        self.routes.lock().remove(&number);
    }

    /// Returns whether the push belongs to a subscription.
    pub fn push(&self, type_id: TypeId, body: &[u8]) -> Result<bool, Cause> {
        let protocol = type_id.protocol().0;
        // A game without views may use these protocol ids itself.
        if ![UPDATE, ENDED].contains(&protocol) || self.last_number.load(Ordering::Relaxed) == 0 {
            return Ok(false);
        }
        let malformed =
            |error| Cause::BadFrame(format!("failed to decode a push of a subscription: {error}"));
        if protocol == UPDATE {
            self.update(&Update::decode(body).map_err(malformed)?);
        } else {
            let Ended { subscription, code, name } = Ended::decode(body).map_err(malformed)?;
            let error = Error::refused(code).named(&game_code::encode_name(&name).unwrap_or_default());
            self.routes.lock().remove(&subscription).into_iter().for_each(|route| route.fail(error.clone()));
        }
        Ok(true)
    }

    fn update(&self, update: &Update) {
        let mut routes = self.routes.lock();
        let Some(route) = routes.get_mut(&update.subscription) else { return };
        match delta::apply(&route.previous, &update.pieces).filter(|_| update.sequence == route.sequence + 1)
        {
            Some(value) => route.advance(update, value),
            None => {
                tracing::warn!(target: "client", "an update does not follow the previous one; subscribing again");
                let error = Error::refused(code::UNAVAILABLE.result());
                routes.remove(&update.subscription).into_iter().for_each(|route| route.fail(error.clone()));
            }
        }
    }

    /// Restarts all subscriptions, because the linkd does not report which of them the provider had.
    pub fn provider_lost(&self) {
        let routes = std::mem::take(&mut *self.routes.lock());
        routes.into_values().for_each(|route| route.fail(Error::refused(code::PROVIDER_BROKEN.result())));
    }

    pub fn connection_changed(&self) {
        self.connection.send_replace(());
    }
}

impl Route {
    fn advance(&mut self, update: &Update, value: Bytes) {
        self.sequence = update.sequence;
        self.previous = value.clone();
        let value = Some(Ok(value));
        self.latest.send_if_modified(|latest| std::mem::replace(latest, value) != *latest);
        // Most updates do not wake the task.
        self.progress.send_if_modified(|progress| {
            progress.has_value = true;
            if update.acknowledge {
                progress.acknowledge = update.sequence;
            }
            update.acknowledge
        });
    }

    fn fail(self, error: Error) {
        self.progress.send_modify(|progress| progress.failure = Some(error));
    }
}
