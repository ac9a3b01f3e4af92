//! The functions of a client: its lifecycle, requests and subscriptions.

use std::ffi::c_void;
use std::mem::MaybeUninit;
use std::sync::atomic::{AtomicBool, Ordering};

use client::Rpc;
use parking_lot::Mutex;

use super::event::{self, Event};
use super::options::Options;
use super::{Bytes, Status, Text, guard, produce, required};
use crate::operations::{self, Call};
use crate::raw::Raw;
use crate::session::Session;
use crate::settings::{Settings, millis};

/// One poll delivers at most this many events, so that it returns even if the server never pauses.
const POLL_EVENTS_MAX: usize = 2048;

/// One player's connection, with its own network thread. Any thread may call its functions, but no call may overlap
/// with linkstead_free.
pub struct Handle {
    /// It is unlocked during a callback, which may start and cancel operations.
    session: Mutex<Session>,
    is_polling: AtomicBool,
}

/// Receives an event. It must return normally: no exception and no longjmp. It may call every function but
/// linkstead_poll and linkstead_free of the same client.
pub type Callback = Option<extern "C" fn(context: *mut c_void, event: &Event)>;

/// Starts to connect and log in, and writes a new client to `client`. The outcome is a CONNECTED or a CLOSED event.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_connect(
    options: Option<&Options>,
    client: Option<&mut MaybeUninit<Box<Handle>>>,
) -> Status {
    produce(client, || {
        let options = required(options)?;
        if options.size != size_of::<Options>() {
            return Err(Status::InvalidArgument);
        }
        let session = Session::connect(&Settings::read(options)?).map_err(|_| Status::NoResources)?;
        Ok(Box::new(Handle { session: Mutex::new(session), is_polling: AtomicBool::new(false) }))
    })
}

/// Passes the waiting events to `callback` on this thread, and does not block. `context` is only passed on, and may
/// be null. Returns CLOSED once the CLOSED event has been delivered, even by this call.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_poll(
    client: Option<&Handle>,
    callback: Callback,
    context: *mut c_void,
) -> Status {
    let (Some(client), Some(callback)) = (client, callback) else { return Status::NullPointer };
    if client.is_polling.swap(true, Ordering::Acquire) {
        return Status::InCallback;
    }
    let status = guard(|| {
        for delivery in std::iter::from_fn(|| client.session.lock().next()).take(POLL_EVENTS_MAX) {
            event::lend(&delivery, |event| callback(context, event));
        }
        if client.session.lock().has_ended() { Err(Status::Closed) } else { Ok(()) }
    });
    client.is_polling.store(false, Ordering::Release);
    status
}

/// Starts to log out and close, without blocking. Later polls deliver the last event of each open operation, and
/// then CLOSED. Only linkstead_poll, linkstead_cancel and linkstead_free remain usable.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_close(client: Option<&Handle>) -> Status {
    let close = |session: &mut Session| {
        session.close();
        Ok(())
    };
    guard(|| with_open(client, close))
}

/// Closes the client and frees it, without further events. It waits for the logout, which takes up to 5 s on a dead
/// network; after the CLOSED event, only a pending name lookup can delay it, by 1 s.
#[unsafe(no_mangle)]
#[expect(clippy::not_unsafe_ptr_arg_deref, reason = "only C calls it, under the header's rules")]
pub extern "C" fn linkstead_free(client: *mut Handle) -> Status {
    guard(|| {
        // SAFETY: The pointer is null or comes from `linkstead_connect`, and has not been freed.
        if required(unsafe { client.as_ref() })?.is_polling.load(Ordering::Acquire) {
            return Err(Status::InCallback);
        }
        // SAFETY: As above. No poll is running, and the caller guarantees that no other call is.
        drop(unsafe { Box::from_raw(client) });
        Ok(())
    })
}

/// Answers the latest TOKEN_NEEDED event. An empty token fails that login attempt. Returns UNKNOWN_ID if no login is
/// waiting.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_provide_token(client: Option<&Handle>, token: Text) -> Status {
    guard(|| with_open(client, |session| session.provide_token(token.read()?)))
}

/// Checks the connection, and replaces it if it is dead. Call it when the platform reports a change of networks.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_probe(client: Option<&Handle>) -> Status {
    guard(|| with_open(client, |session| session.client().map(client::Client::probe)))
}

/// Replaces the connection without a check. It does nothing with the option `no_reconnect`.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_reconnect(client: Option<&Handle>) -> Status {
    guard(|| with_open(client, |session| session.client().map(|client| _ = client.reconnect())))
}

/// Sends a message that has no reply. OK only means that it is queued on the current connection.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_notify(
    client: Option<&Handle>,
    module_id: i32,
    protocol_id: i32,
    body: Bytes,
) -> Status {
    let notify = |session: &mut Session| {
        let sent = session.client()?.notify(Rpc::new(module_id, protocol_id, ""), Raw(body.copy()?));
        sent.map_err(|error| match error {
            client::Error::TooLarge { .. } => Status::TooLarge,
            client::Error::Busy { .. } => Status::Busy,
            _ => Status::NotConnected,
        })
    };
    guard(|| with_open(client, notify))
}

/// Sends a request, and writes the id of the operation, which ends with REPLY or FAILED. A `timeout_ms` of 0 selects
/// the option `request_timeout_ms`. Like every operation, it waits for the first login if necessary.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_request(
    client: Option<&Handle>,
    module_id: i32,
    protocol_id: i32,
    body: Bytes,
    timeout_ms: u32,
    id: Option<&mut MaybeUninit<u64>>,
) -> Status {
    linkstead_request_tagged(client, module_id, protocol_id, 0, body, timeout_ms, id)
}

/// Like linkstead_request, for a protocol whose id field has the tag `once_tag`, which is 0 if its handler has no `once`.
/// If the body leaves that field 0, it acts as linkstead_request_once, with `timeout_ms` for each attempt.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_request_tagged(
    client: Option<&Handle>,
    module_id: i32,
    protocol_id: i32,
    once_tag: u32,
    body: Bytes,
    timeout_ms: u32,
    id: Option<&mut MaybeUninit<u64>>,
) -> Status {
    begin(client, id, |session| {
        let mut call = call(module_id, protocol_id, &body)?;
        call.rpc = call.rpc.with_once_tag(once_tag);
        session.start(move |client, _| operations::request(client, call, millis(timeout_ms)))
    })
}

/// Like linkstead_request, for a `once` handler; leave the message's id field 0. The client numbers the request, and
/// resends it for up to three request timeouts. Its changes are committed at most once.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_request_once(
    client: Option<&Handle>,
    module_id: i32,
    protocol_id: i32,
    body: Bytes,
    id: Option<&mut MaybeUninit<u64>>,
) -> Status {
    begin(client, id, |session| {
        let call = call(module_id, protocol_id, &body)?;
        session.start(|client, _| operations::request_once(client, call))
    })
}

/// Numbers a request of a `once` handler without sending it. After its NUMBERED event, the operation holds the request
/// for linkstead_request_numbered until it is cancelled.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_number(
    client: Option<&Handle>,
    module_id: i32,
    protocol_id: i32,
    body: Bytes,
    id: Option<&mut MaybeUninit<u64>>,
) -> Status {
    begin(client, id, |session| {
        let call = call(module_id, protocol_id, &body)?;
        session.start(|client, _| operations::number(client, call))
    })
}

/// Sends the request of the operation `numbered`, as a new operation that ends with REPLY or FAILED. If the request has
/// been executed before, the reply is the stored one.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_request_numbered(
    client: Option<&Handle>,
    numbered: u64,
    id: Option<&mut MaybeUninit<u64>>,
) -> Status {
    begin(client, id, |session| {
        let request = session.numbered(numbered)?;
        session.start(|client, _| operations::request_numbered(client, request))
    })
}

/// Subscribes to a view. The operation has VALUE events, across reconnects, until it is cancelled or ends with FAILED.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_subscribe(
    client: Option<&Handle>,
    module_id: i32,
    protocol_id: i32,
    arguments: Bytes,
    id: Option<&mut MaybeUninit<u64>>,
) -> Status {
    begin(client, id, |session| {
        let view = call(module_id, protocol_id, &arguments)?;
        session.start(|client, events| operations::subscribe(client, view, events))
    })
}

/// Ends an operation without a further event. The server may still execute a request or an input. A subscription
/// stops, and a match is disconnected but keeps the seat.
#[unsafe(no_mangle)]
pub extern "C" fn linkstead_cancel(client: Option<&Handle>, id: u64) -> Status {
    guard(|| required(client)?.session.lock().cancel(id))
}

pub(super) fn with_open<T>(
    client: Option<&Handle>,
    body: impl FnOnce(&mut Session) -> Result<T, Status>,
) -> Result<T, Status> {
    let mut session = required(client)?.session.lock();
    if session.is_closed() {
        return Err(Status::Closed);
    }
    let runtime = session.runtime();
    let _context = runtime.enter();
    body(&mut session)
}

pub(super) fn begin(
    client: Option<&Handle>,
    id: Option<&mut MaybeUninit<u64>>,
    start: impl FnOnce(&mut Session) -> Result<u64, Status>,
) -> Status {
    produce(id, || with_open(client, start))
}

fn call(module_id: i32, protocol_id: i32, body: &Bytes) -> Result<Call, Status> {
    Ok(Call { rpc: Rpc::new(module_id, protocol_id, "the request"), body: Raw(body.copy()?) })
}
