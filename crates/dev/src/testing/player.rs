//! A test's client, and the pushes that it expects.

use std::collections::VecDeque;
use std::ops::Deref;
use std::time::Duration;

use client::{Client, Event, Options};
use node::lock::Mutex;
use node::task::boxed;
use tokio::sync::watch;
use wire::Push;

use super::network::{Network, State};
use super::{Failure, PATIENCE, Result};

/// How many events a player holds that the test has not taken.
const EVENTS_MAX: usize = 65_536;
/// How long [`Player::expect_no_push`] watches.
const QUIET_PERIOD: Duration = Duration::from_millis(200);

/// A logged-in client. It has all methods of [`Client`], such as `request` and `notify`.
///
/// It holds up to 65,536 pushes until the test expects them, in any order of types.
#[derive(Debug)]
pub struct Player {
    client: Client,
    network: watch::Sender<State>,
    /// Events that arrived while the test expected others.
    skipped: Mutex<VecDeque<Event>>,
}

impl Deref for Player {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.client
    }
}

impl Player {
    pub(super) fn connect(options: Options) -> impl Future<Output = Result<Self, client::Error>> + Send {
        boxed(async move {
            let (network, state) = watch::channel(State::default());
            let options = Options { events_max: EVENTS_MAX, ..options };
            let client = Client::connect_over(net::Network::custom(Network(state)), options).await?;
            Ok(Self { client, network, skipped: Mutex::default() })
        })
    }

    /// Takes this player's network down: both sides lose the connection, and new ones fail until
    /// [`go_online`](Self::go_online).
    pub fn go_offline(&self) {
        self.outage(false);
    }

    /// Like [`go_offline`](Self::go_offline), but the gateway's side stays open, as when a phone loses its signal.
    pub fn go_offline_silently(&self) {
        self.outage(true);
    }

    fn outage(&self, is_silent: bool) {
        self.network
            .send_modify(|state| *state = State { is_down: true, outages: state.outages + 1, is_silent });
    }

    /// Restores the network. A client with `Options::reconnect` then connects again.
    pub fn go_online(&self) {
        self.network.send_modify(|state| state.is_down = false);
    }

    /// Takes the oldest event that `matches`, such as `Event::Reconnected`, and waits for one if there is none.
    ///
    /// # Errors
    ///
    /// As [`expect_push`](Self::expect_push).
    pub async fn expect_event(&self, matches: impl Fn(&Event) -> bool) -> Result<Event> {
        let found = self.take(PATIENCE, |event| matches(event).then(|| event.clone())).await;
        found.ok_or_else(|| self.missing("an event"))
    }

    /// Returns the oldest push of type `P` that the test has not taken, and waits for one if there is none.
    ///
    /// # Errors
    ///
    /// Fails after [`PATIENCE`], or when the connection closes, and lists the events that arrived instead.
    pub async fn expect_push<P: Push>(&self) -> Result<P> {
        self.expect_push_where(|_: &P| true).await
    }

    /// Like [`expect_push`](Self::expect_push), for a push that `matches`. Others stay queued.
    ///
    /// # Errors
    ///
    /// As [`expect_push`](Self::expect_push).
    pub async fn expect_push_where<P: Push>(&self, matches: impl Fn(&P) -> bool) -> Result<P> {
        let found = self.take(PATIENCE, |event| decoded(event).filter(&matches)).await;
        found.ok_or_else(|| self.missing(&format!("a push {}", P::NAME)))
    }

    /// Checks that no push of type `P` is queued or arrives within 200 ms.
    ///
    /// # Errors
    ///
    /// Fails if one does.
    pub async fn expect_no_push<P: Push>(&self) -> Result {
        match self.take(QUIET_PERIOD, decoded::<P>).await {
            Some(_) => Err(Failure(format!("{} received an unexpected push {}", self.account(), P::NAME))),
            None => Ok(()),
        }
    }

    /// Waits until the cluster closes this connection, for example with a kick, and returns the cause.
    ///
    /// # Errors
    ///
    /// Fails after [`PATIENCE`].
    pub async fn expect_closed(&self) -> Result<client::Cause> {
        let closed =
            |event: &Event| if let Event::Closed(cause) = event { Some(cause.clone()) } else { None };
        let cause = self.take(PATIENCE, closed).await.or_else(|| self.closed());
        cause.ok_or_else(|| self.missing("the connection to close"))
    }

    /// Removes the first event that `pick` accepts.
    async fn take<T>(&self, within: Duration, pick: impl Fn(&Event) -> Option<T>) -> Option<T> {
        let queued = {
            let mut skipped = self.skipped.lock();
            let found = skipped.iter().enumerate().find_map(|(at, event)| Some((at, pick(event)?)));
            found.inspect(|(at, _)| drop(skipped.remove(*at)))
        };
        if let Some((_, picked)) = queued {
            return Some(picked);
        }
        let arrival = async {
            while self.skipped.lock().len() < EVENTS_MAX {
                let event = self.client.events().next().await?;
                match pick(&event) {
                    Some(picked) => return Some(picked),
                    None => self.skipped.lock().push_back(event),
                }
            }
            None
        };
        tokio::time::timeout(within, arrival).await.ok().flatten()
    }

    fn missing(&self, expected: &str) -> Failure {
        const LISTED_MAX: usize = 8;
        let describe = |event: &Event| match event {
            Event::Push(push) => format!("push {}", push.type_id),
            Event::Report(report) => format!("report \"{report}\""),
            Event::Closed(cause) => format!("the close \"{cause}\""),
            other => format!("{other:?}"),
        };
        let skipped = self.skipped.lock();
        let last: Vec<_> =
            skipped.iter().skip(skipped.len().saturating_sub(LISTED_MAX)).map(describe).collect();
        let received = if last.is_empty() { "nothing".to_owned() } else { last.join(", ") };
        Failure(format!("{} expected {expected}, but received {received}", self.account()))
    }
}

fn decoded<P: Push>(event: &Event) -> Option<P> {
    let Event::Push(push) = event else { return None };
    push.decode()?.ok()
}
