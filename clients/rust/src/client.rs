//! The client handle: requests, notifications and events of one player's connection.

mod state;

use std::pin::Pin;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use base::{Retry, TypeId};
use bytes::Bytes;
use net::Network;
use parking_lot::Mutex;
use prost::Message;
use tokio::sync::mpsc;
use tokio::time::timeout;
use tokio_util::sync::{CancellationToken, DropGuard};
use wire::payload::Head;
use wire::{Notify, Rpc};

pub(crate) use self::state::{Shared, State};
use crate::accounts::{Issued, Keyring};
use crate::arena::Routes;
use crate::calls::Waiting;
use crate::connector::Connector;
use crate::held::Sent;
use crate::link::{Link, Outgoing};
use crate::once::Target;
pub(crate) use crate::stats::Counters;
pub use crate::stats::Stats;
use crate::{Cause, Error, Events, Options, Pushes, subscription};

/// One player's connection to the cluster. A clone is the same connection; it closes when the last clone is dropped.
#[derive(Debug, Clone)]
pub struct Client(Arc<Handle>);

#[derive(Debug)]
struct Handle {
    shared: Arc<Shared>,
    cancel: CancellationToken,
    /// Stops the connection task when the last handle is dropped.
    _closes: DropGuard,
}

/// A connection attempt.
type Connecting = Pin<Box<dyn Future<Output = Result<Client, Error>> + Send>>;

/// A request that the client has accepted.
enum Begun {
    Sent(Waiting),
    Held(Sent),
}

impl Client {
    /// Connects over TCP, handshakes and logs in as the account of `options`. Tries each address once.
    ///
    /// # Errors
    ///
    /// [`Error::BadOptions`] before dialling; [`Error::Unreachable`], [`Error::ConnectTimeout`] or
    /// [`Error::NotLinkd`] for the last address; [`Error::Refused`] or [`Error::Closed`] with the cluster's
    /// code if it rejects the login.
    ///
    /// ```no_run
    /// # async fn example() -> Result<(), linkstead_client::Error> {
    /// use linkstead_client::{Client, Options};
    /// let client = Client::connect(Options::new("127.0.0.1:7710", "alice")).await?;
    /// # Ok(()) }
    /// ```
    pub fn connect(options: Options) -> impl Future<Output = Result<Self, Error>> + Send {
        Self::connect_over(Network::machine(), options)
    }

    /// As [`connect`](Self::connect), over another network: a simulated one, or a test's double.
    pub fn connect_over(io: Network, options: Options) -> impl Future<Output = Result<Self, Error>> + Send {
        // Boxed, so that the connection is compiled once, in this crate.
        Box::pin(Self::open(io, options)) as Connecting
    }

    async fn open(io: Network, options: Options) -> Result<Self, Error> {
        options.check()?;
        // A channel needs a capacity of at least 1; if events are disabled, its sender is dropped.
        let (sender, receiver) = mpsc::channel(options.events_max.max(1));
        let sender = (options.events_max > 0).then_some(sender);
        let counters = Arc::new(Counters::default());
        let shared = Arc::new(Shared {
            keyring: Keyring::load(&options)?.map(|keyring| Box::new(Mutex::new(keyring))),
            options,
            counters: counters.clone(),
            matches: Arc::default(),
            subscriptions: Arc::default(),
            ended: CancellationToken::new(),
            session: AtomicU64::new(0),
            state: Mutex::new(State::Reconnecting),
            first_account: OnceLock::new(),
            account: Mutex::default(),
            dial_now: tokio::sync::Notify::new(),
            retry: Mutex::new(None),
            udp: crate::transport::History::default(),
            events: Arc::new(tokio::sync::Mutex::new(receiver)),
        });
        let cancel = CancellationToken::new();
        let closes = cancel.clone().drop_guard();
        let mut connector =
            Connector::new(io, shared.clone(), Outgoing::new(sender, counters), cancel.clone());
        let connection = connector.first().await?;
        tokio::spawn(connector.run(connection));
        Ok(Self(Arc::new(Handle { shared, cancel, _closes: closes })))
    }

    /// Sends a request and waits for the reply for at most [`Options::deadline`]. Dropping the future
    /// abandons the request; the cluster may still execute it.
    ///
    /// If the handler has `once` and the message's id field is 0, this is [`request_once`](Self::request_once),
    /// which resends the request. Any other request is sent only once.
    ///
    /// ```no_run
    /// # use linkstead_client::{Client, Error, Rpc};
    /// # #[derive(Clone, PartialEq, prost::Message)]
    /// # struct Post { #[prost(string, tag = "1")] room: String, #[prost(string, tag = "2")] text: String }
    /// # #[derive(Clone, PartialEq, prost::Message)]
    /// # struct PostReply {}
    /// # struct Rooms;
    /// # impl Rooms { const POST: Rpc<Post, PostReply> = Rpc::new(2, 1, "Rooms.post"); }
    /// # async fn example(client: Client) -> Result<(), Error> {
    /// let post = Post { room: "attic".into(), text: "hello".into() };
    /// match client.request(Rooms::POST, post).await {
    ///     Ok(PostReply {}) => {}
    ///     Err(error) if error.game_code().is_some() => println!("the game rejected it: {error}"),
    ///     Err(error) => return Err(error),
    /// }
    /// # Ok(()) }
    /// ```
    pub async fn request<Q, A>(&self, rpc: Rpc<Q, A>, message: Q) -> Result<A, Error>
    where
        Q: Message,
        A: Message + Default,
    {
        self.request_within(rpc, message, self.0.shared.options.deadline).await
    }

    /// As [`request`](Self::request), with a deadline of its own. A request that is resent has it for each attempt.
    pub async fn request_within<Q, A>(&self, rpc: Rpc<Q, A>, message: Q, within: Duration) -> Result<A, Error>
    where
        Q: Message,
        A: Message + Default,
    {
        let target = Target::of(rpc);
        let body = match rpc.once_tag() {
            None => self.call(rpc.type_id, &message, within).await,
            Some(tag) => self.call_marked(target, tag, message.encode_to_vec(), within).await,
        };
        target.decode(body?)
    }

    /// Sends a message that gets no reply. `Ok` only means that it is queued on this connection.
    pub fn notify<M: Message>(&self, rpc: Notify<M>, message: M) -> Result<(), Error> {
        let Shared { options, state, .. } = &*self.0.shared;
        match state.lock().open()? {
            (_, Some(held)) => held.notify(rpc.type_id, &message, options),
            (link, None) => link.notify(rpc.type_id, &message, options.payload_bytes_max),
        }
    }

    /// Sends a request by type id, for tools that know only a protocol's id. The reply is returned undecoded.
    pub async fn call(&self, type_id: TypeId, body: &impl Message, within: Duration) -> Result<Bytes, Error> {
        let begun = self.begin(type_id, body)?;
        self.reply_to(begun, within).await
    }

    /// The part of a call that is the same for all types of request.
    async fn reply_to(&self, begun: Begun, within: Duration) -> Result<Bytes, Error> {
        let reply = async {
            let mut waiting = match begun {
                Begun::Sent(waiting) => waiting,
                Begun::Held(sent) => {
                    let dropped = |_| self.closed().map_or(Error::Reconnecting, Error::Closed);
                    sent.await.map_err(dropped)?.map_err(|error| self.not_sent(error))?
                }
            };
            waiting.wait().await.map_err(Error::Lost)
        };

        let Ok(reply) = timeout(within, reply).await else {
            self.link().iter().for_each(|link| link.activity.expect_data());
            return Err(Error::Timeout(within));
        };

        match reply? {
            (0, body) => Ok(body),
            (code, body) => Err(self.refused(code, &body)),
        }
    }

    fn begin(&self, type_id: TypeId, body: &impl Message) -> Result<Begun, Error> {
        let Shared { options, state, .. } = &*self.0.shared;
        // Registered under the lock, so that a move waits for every request that it does not hold.
        let (link, waiting) = match state.lock().open()? {
            (_, Some(held)) => return held.request(type_id, body, options).map(Begun::Held),
            (link, None) => (link.clone(), link.calls.begin(type_id, options.in_flight_max)),
        };
        let waiting = waiting.map_err(|error| self.not_sent(error))?;
        link.send(type_id, Head::request(waiting.session), body, options.payload_bytes_max)
            .map_err(|error| self.not_sent(error))?;
        Ok(Begun::Sent(waiting))
    }

    fn refused(&self, code: i64, body: &[u8]) -> Error {
        let error = Error::refused(code).named(body);
        if matches!(error.retry(), Retry::After(_)) {
            *self.0.shared.retry.lock() = wire::busy::decode_retry(body).map(|time| (code, time));
        }
        // A resume that seemed to fail may have fenced this connection. The request did not run.
        let may_have_moved = || match self.link() {
            Ok(link) => link.ticket_used.load(Ordering::Relaxed),
            Err(error) => error == Error::Reconnecting,
        };
        let is_fenced = code == wire::code::SESSION_REPLACED.result();
        if is_fenced && self.options().takes_hints() && may_have_moved() {
            Error::Reconnecting
        } else {
            error
        }
    }

    /// Returns how long to wait before retrying after `error`, or `None` if waiting does not help. This is the
    /// time in the latest reply with the error's code, such as `BUSY`, or else that of [`Error::retry`]. Add
    /// jitter, so that rejected clients do not return together.
    ///
    /// ```no_run
    /// # async fn example(client: linkstead_client::Client, error: linkstead_client::Error) {
    /// if let Some(wait) = client.retry_after(&error) {
    ///     tokio::time::sleep(wait).await;
    /// }
    /// # }
    /// ```
    pub fn retry_after(&self, error: &Error) -> Option<Duration> {
        let Retry::After(default) = error.retry() else { return None };
        Some(self.requested_wait(error).unwrap_or(default.into()))
    }

    /// Returns the retry time that the server sent with the code of `error`.
    pub(crate) fn requested_wait(&self, error: &Error) -> Option<Duration> {
        let (latest, time) = (*self.0.shared.retry.lock())?;
        matches!(error, Error::Refused { code, .. } if *code == latest).then_some(time)
    }

    pub(crate) fn link(&self) -> Result<Arc<Link>, Error> {
        self.0.shared.link()
    }

    pub(crate) fn matches(&self) -> &Routes {
        &self.0.shared.matches
    }

    pub(crate) fn subscriptions(&self) -> &subscription::Routes {
        &self.0.shared.subscriptions
    }

    pub(crate) fn options(&self) -> &Options {
        &self.0.shared.options
    }

    /// Maps the error of a connection that has ended but is not yet marked as reconnecting.
    fn not_sent(&self, error: Error) -> Error {
        match error {
            Error::Closed(cause)
                if self.0.shared.options.reconnect.is_some() && cause.retry() != Retry::Never =>
            {
                Error::Reconnecting
            }
            other => other,
        }
    }

    /// Returns the queue of unsolicited events. All handles share it; each event goes to one of them.
    ///
    /// It holds [`Options::events_max`] events. While it is full the connection is not read, so nothing is
    /// lost.
    pub fn events(&self) -> Events {
        Events(self.0.shared.events.clone())
    }

    /// Returns the same queue, filtered to pushes.
    pub fn pushes(&self) -> Pushes {
        Pushes(self.events())
    }

    /// Returns the account that the authenticator assigned at the first login.
    pub fn account(&self) -> &str {
        self.0.shared.first_account.get().unwrap_or(&self.options().account)
    }

    /// Returns the account of the latest login. It differs from [`account`](Self::account) only if the
    /// authenticator assigned another one after a reconnect, as it may for a guest.
    pub fn latest_account(&self) -> String {
        self.0.shared.account.lock().clone()
    }

    /// Returns the secrets that were issued last to a client with [credentials](crate::accounts).
    pub fn issued(&self) -> Option<Issued> {
        self.0.shared.keyring.as_ref()?.lock().issued.clone()
    }

    /// Returns whether a login of this client created its account.
    pub fn is_new_account(&self) -> bool {
        self.issued().is_some_and(|issued| issued.is_new)
    }

    /// Checks the connection, and replaces it if it stays silent while a new one works. Between connections, ends
    /// the backoff. Call it when the platform reports a change of networks. It needs [`Options::reconnect`].
    ///
    /// Also call it when the device wakes: a turn-based match then checks its clock.
    pub fn probe(&self) {
        self.matches().check_clocks();
        match self.link() {
            Ok(link) => link.activity.expect_data(),
            Err(_) => self.0.shared.dial_now.notify_one(),
        }
    }

    /// Replaces the connection without a check, or ends the backoff. Requests in flight fail with [`Error::Lost`].
    /// Returns false and does nothing if the client is closed or has no [`Options::reconnect`].
    pub fn reconnect(&self) -> bool {
        match self.link() {
            Ok(link) if self.options().reconnect.is_some() => link.abandoned.notify_one(),
            Err(Error::Reconnecting) => self.0.shared.dial_now.notify_one(),
            _ => return false,
        }
        true
    }

    /// Returns the id of the latest cluster-wide session, which a resume preserves; `None` if the game has none.
    pub fn session(&self) -> Option<u64> {
        Some(self.0.shared.session.load(Ordering::Relaxed)).filter(|id| *id != 0)
    }

    /// The linkd it leads to now; `None` while it is down.
    pub fn addr(&self) -> Option<String> {
        match &*self.0.shared.state.lock() {
            State::Open(_, addr, _) => Some(addr.clone()),
            _ => None,
        }
    }

    /// Returns the cause, once the client is permanently closed.
    pub fn closed(&self) -> Option<Cause> {
        match &*self.0.shared.state.lock() {
            State::Closed(cause) => Some(cause.clone()),
            _ => None,
        }
    }

    /// Requests waiting for an answer now.
    pub fn in_flight(&self) -> usize {
        self.0.shared.link().map_or(0, |link| link.calls.in_flight())
    }

    /// Returns the client's counters.
    pub fn stats(&self) -> Stats {
        self.0.shared.counters.read()
    }

    /// Closes the connection after sending queued data, within 2 s. In-flight requests fail. A resumable
    /// client first logs out, which takes up to 1 s more.
    pub async fn close(&self) {
        self.matches().flush_packets();
        self.0.cancel.cancel();
        self.0.shared.ended.cancelled().await;
    }
}
