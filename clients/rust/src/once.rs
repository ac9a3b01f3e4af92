//! Requests of `once` handlers, numbered by the client from a range that the provider issues per login.
//!
//! The number travels in an extra field of the request, and the message's own id field stays 0. A provider that
//! does not know the extra field therefore rejects the request instead of running it without deduplication.

use std::collections::BTreeMap;
use std::marker::PhantomData;
use std::pin::Pin;
use std::time::Duration;

use base::{ModuleId, ProtocolId, Retry, TypeId};
use bytes::{Buf, BufMut, Bytes};
use prost::encoding::{DecodeContext, WireType};
use prost::{DecodeError, Message};
use tokio::time::{Instant, sleep, timeout};
use wire::{Rpc, code, skim};

use crate::bots::{Bot, Failure};
use crate::{Client, Error};

/// The protocol that issues ranges, in every module with a `once` handler.
#[doc(hidden)]
pub const RANGE_PROTOCOL: ProtocolId = ProtocolId(i32::MIN + 1);
/// The tag of the field with an issued number. Protobuf reserves it, so no `.proto` file uses it.
#[doc(hidden)]
pub const NUMBER_TAG: u32 = 19_999;

/// [`Client::request_once`] starts no attempt after this many times [`Options::deadline`](crate::Options::deadline).
const DEADLINES_MAX: u32 = 3;
/// `EXCEPTION` may mean that a commit's outcome is unknown, which a resend resolves. If it repeats, the handler is
/// at fault.
const EXCEPTIONS_MAX: u32 = 3;
/// The wait before another attempt, unless the error specifies one.
const PAUSE: Duration = Duration::from_millis(200);

/// The reply of [`RANGE_PROTOCOL`].
#[doc(hidden)]
#[derive(Clone, PartialEq, Message)]
pub struct IssuedRange {
    #[prost(uint64, tag = "1")]
    pub first: u64,
    #[prost(uint64, tag = "2")]
    pub count: u64,
    /// The ids of the module's `once` protocols.
    #[prost(int32, repeated, tag = "3")]
    pub protocols: Vec<i32>,
}

/// The unused numbers of one connection, by module. The lock is held while a range is requested.
pub(crate) type Ranges = tokio::sync::Mutex<BTreeMap<ModuleId, IssuedRange>>;

/// A request with its number. It runs at most once, however often [`Client::request_numbered`] sends it, also
/// from another client of the same account.
#[derive(Debug)]
pub struct Numbered<A> {
    call: NumberedCall,
    reply: PhantomData<fn() -> A>,
}

impl<A> Numbered<A> {
    /// Returns the number, which the handler sees in the request's id field.
    pub fn number(&self) -> u64 {
        self.call.number
    }
}

#[derive(Debug)]
struct NumberedCall {
    target: Target,
    account: String,
    number: u64,
    body: Encoded,
}

/// A protocol without its types, so that a game does not compile the resending for each of them.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Target {
    type_id: TypeId,
    name: &'static str,
}

impl Target {
    pub fn of<Q, A>(rpc: Rpc<Q, A>) -> Self {
        Self { type_id: rpc.type_id, name: rpc.name }
    }

    pub fn decode<A: Message + Default>(self, reply: Bytes) -> Result<A, Error> {
        A::decode(reply).map_err(|error| Error::BadReply { name: self.name, reason: error.to_string() })
    }
}

/// An encoded reply. The box keeps the futures of all other requests small.
type Reply<'a> = Pin<Box<dyn Future<Output = Result<Bytes, Error>> + Send + 'a>>;

/// A message that is encoded already, so that every attempt sends the same bytes.
#[derive(Debug)]
pub(crate) struct Encoded(pub Vec<u8>);

impl Message for Encoded {
    fn encode_raw(&self, out: &mut impl BufMut) {
        out.put_slice(&self.0);
    }

    fn merge_field(
        &mut self,
        tag: u32,
        wire: WireType,
        from: &mut impl Buf,
        cx: DecodeContext,
    ) -> Result<(), DecodeError> {
        prost::encoding::skip_field(wire, tag, from, cx)
    }

    fn encoded_len(&self) -> usize {
        self.0.len()
    }

    fn clear(&mut self) {
        self.0.clear();
    }
}

impl Client {
    /// Numbers a request of a `once` handler and sends it; leave the message's id field 0. After a lost reply, a
    /// lost connection or a temporary refusal, it resends the request with the same number, for up to three times
    /// [`Options::deadline`](crate::Options::deadline). It waits for the retry time of a `BUSY` reply.
    /// The handler's changes are committed at most once.
    ///
    /// # Errors
    ///
    /// As [`number`](Self::number) and [`request`](Self::request). If [`Error::retry`] is `Unknown`, the request
    /// may have been executed, and another call would be a new request. To decide about each resend yourself, use
    /// [`number`](Self::number).
    pub async fn request_once<Q, A>(&self, rpc: Rpc<Q, A>, message: Q) -> Result<A, Error>
    where
        Q: Message,
        A: Message + Default,
    {
        let target = Target::of(rpc);
        target.decode(self.call_once(target, message.encode_to_vec(), self.options().deadline).await?)
    }

    /// Gives a request of a `once` handler its number, without sending it; leave the message's id field 0. The
    /// first call per login and module requests a range of numbers from the provider.
    ///
    /// # Errors
    ///
    /// [`Error::BadOptions`] if the handler has no `once`; otherwise as [`request`](Self::request).
    pub async fn number<Q: Message, A>(&self, rpc: Rpc<Q, A>, message: &Q) -> Result<Numbered<A>, Error> {
        let call =
            self.number_call(Target::of(rpc), message.encode_to_vec(), self.options().deadline).await?;
        Ok(Numbered { call, reply: PhantomData })
    }

    /// Sends a numbered request once. If it has been executed before, the reply is the stored one.
    ///
    /// # Errors
    ///
    /// As [`request`](Self::request). `RESYNC_REQUIRED` if a later request has replaced its stored reply, and
    /// [`Error::BadOptions`] if it was numbered for another account.
    pub async fn request_numbered<A: Message + Default>(&self, request: &Numbered<A>) -> Result<A, Error> {
        request.call.target.decode(self.call_numbered(&request.call, self.options().deadline).await?)
    }

    /// Sends a request whose id field has the tag `once_tag`. It is numbered and resent if that field is 0.
    pub(crate) fn call_marked(
        &self,
        target: Target,
        once_tag: u32,
        body: Vec<u8>,
        within: Duration,
    ) -> Reply<'_> {
        if matches!(skim::field(&body, once_tag), Ok(None | Some(skim::Key::Number(0)))) {
            return self.call_once(target, body, within);
        }

        Box::pin(async move { self.call(target.type_id, &Encoded(body), within).await })
    }

    fn call_once(&self, target: Target, body: Vec<u8>, within: Duration) -> Reply<'_> {
        Box::pin(self.number_and_resend(target, body, within))
    }

    async fn number_and_resend(
        &self,
        target: Target,
        body: Vec<u8>,
        within: Duration,
    ) -> Result<Bytes, Error> {
        let began = Instant::now();
        let patience = within.saturating_mul(DEADLINES_MAX);
        let mut numbered = None;
        // The error of the last attempt that may have been executed.
        let mut unknown = None;
        let mut exceptions = 0;
        loop {
            let attempt = async {
                let call = match numbered.take() {
                    Some(call) => call,
                    None => self.number_call(target, body.clone(), within).await?,
                };
                self.call_numbered(numbered.insert(call), within).await
            };
            let error = match attempt.await {
                Ok(reply) => return Ok(reply),
                Err(error) if is_final(&error) => return Err(error),
                Err(error) => error,
            };
            exceptions += u32::from(error.code() == Some(&code::EXCEPTION));
            let wait = match error.retry() {
                // The request has never been executed, so it may get another number.
                Retry::Never if is_superseded(&error) && unknown.is_none() => {
                    numbered = None;
                    PAUSE
                }
                Retry::Never => return Err(unknown.unwrap_or(error)),
                Retry::After(wait) => self.requested_wait(&error).map_or(wait.into(), with_jitter),
                Retry::Now => PAUSE,
                Retry::Unknown => {
                    unknown = numbered.is_some().then(|| error.clone());
                    PAUSE
                }
            };
            if began.elapsed() + wait >= patience || exceptions >= EXCEPTIONS_MAX {
                return Err(unknown.unwrap_or(error));
            }
            sleep(wait).await;
        }
    }

    async fn number_call(
        &self,
        target: Target,
        mut body: Vec<u8>,
        within: Duration,
    ) -> Result<NumberedCall, Error> {
        let number = timeout(within, self.next_number(target.type_id, within)).await;
        let Some(number) = number.map_err(|_| Error::Timeout(within))?? else {
            return Err(Error::BadOptions(format!(
                "failed to number {}: its provider has no such `once` handler or issues no numbers; use `request`",
                target.name
            )));
        };

        prost::encoding::uint64::encode(NUMBER_TAG, &number, &mut body);
        Ok(NumberedCall { target, account: self.latest_account(), number, body: Encoded(body) })
    }

    async fn call_numbered(&self, call: &NumberedCall, within: Duration) -> Result<Bytes, Error> {
        let NumberedCall { target: Target { type_id, name }, account, body, .. } = call;
        if *account != self.latest_account() {
            let text = format!("failed to send {name}: it was numbered for the account {account:?}");
            return Err(Error::BadOptions(text));
        }

        let reply = self.call(*type_id, body, within).await;
        if let (Err(error), Ok(link)) = (&reply, self.link())
            && is_superseded(error)
        {
            link.ranges.lock().await.remove(&type_id.module());
        }
        reply
    }

    /// Returns `None` if the provider does not deduplicate the protocol.
    async fn next_number(&self, type_id: TypeId, within: Duration) -> Result<Option<u64>, Error> {
        let (link, module, protocol) = (self.link()?, type_id.module(), type_id.protocol().0);
        let mut ranges = link.ranges.lock().await;
        if ranges.get(&module).is_none_or(|range| range.count == 0) {
            let target = Target {
                type_id: TypeId::new(module, RANGE_PROTOCOL),
                name: "the request for a range of numbers",
            };
            match self.call(target.type_id, &(), within).await {
                Ok(range) => drop(ranges.insert(module, target.decode(range)?)),
                Err(error) if error.code() == Some(&code::UNKNOWN_PROTOCOL) => return Ok(None),
                Err(error) => return Err(error),
            }
        }
        let range =
            ranges.get_mut(&module).filter(|range| range.count > 0 && range.protocols.contains(&protocol));
        Ok(range.map(|range| {
            let number = range.first;
            (range.first, range.count) = (number.wrapping_add(1), range.count - 1);
            number
        }))
    }
}

impl Bot {
    /// Like [`request`](Self::request), with [`Client::request_once`].
    pub async fn request_once<Q, A>(&mut self, rpc: Rpc<Q, A>, message: Q) -> Result<A, Failure>
    where
        Q: Message,
        A: Message + Default,
    {
        let client = self.client();
        let reply = self.timed(rpc.name, client.request_once(rpc, message)).await;
        reply.map_err(|error| Failure::Request { step: rpc.name, error })
    }
}

/// Adds up to a half, so that clients that were rejected together do not return together.
fn with_jitter(wait: Duration) -> Duration {
    wait + wait.mul_f64(f64::from(net::machine::random_number() as u32) / f64::from(u32::MAX)) / 2
}

/// Returns whether the handler produced this outcome, so that a resend would produce it again.
fn is_final(error: &Error) -> bool {
    error.game_code().is_some() || matches!(error, Error::BadReply { .. })
}

/// Returns whether another request occupies the number's deduplication slot.
fn is_superseded(error: &Error) -> bool {
    [Some(&code::RESYNC_REQUIRED), Some(&code::ID_CONFLICT)].contains(&error.code())
}
