//! Decodes the incoming frames of one connection: delivers replies, answers keep-alives and collects the rest
//! as events. Does no I/O and reads no clock.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use base::TypeId;
use bytes::{Bytes, BytesMut};
use prost::Message;
use tokio::sync::oneshot;
use wire::code::{PROVIDER_BROKEN, SESSION_ENDED, SESSION_REPLACED};
use wire::frame::{self, Decoded, Frame};
use wire::handshake;
use wire::payload::{self, Family, Head};
use wire::report::{self, REPORT_ERROR, ReportError};
use wire::session::message::Reconnect;
use wire::varint::{read_long, read_uint};

use crate::arena::Routes;
use crate::client::{Counters, Shared};
use crate::link::Link;
use crate::{Cause, Event, Issued, Push, Report, subscription};

/// The state of one connection's receiving side.
#[derive(Debug)]
pub(crate) struct Reader {
    link: Arc<Link>,
    counters: Arc<Counters>,
    matches: Arc<Routes>,
    subscriptions: Arc<subscription::Routes>,
    /// The server has greeted.
    pub greeted: bool,
    /// Undelivered events of the last read; bounded by its size.
    pub events: Vec<Event>,
    /// The last frame, if it was a report. If the connection ends now, this is the reason.
    pub last_report: Option<Report>,
    /// The request numbers and codes of unprocessed replies to Sync and Logout.
    pub session_replies: Vec<(i64, i64)>,
    /// The server has sent `SESSION_REPLACED`, so a reconnect would displace the newer login.
    pub replaced: bool,
    /// The secrets that the login has not saved yet.
    pub issued: Option<Issued>,
    /// The login has a cluster-wide session.
    has_session: bool,
    /// Receives the delay of the first reconnect hint, if the client has requested hints.
    hinted: Option<oneshot::Sender<Duration>>,
}

impl Reader {
    pub fn new(link: Arc<Link>, shared: &Shared, hinted: Option<oneshot::Sender<Duration>>) -> Self {
        Self {
            link,
            counters: shared.counters.clone(),
            matches: shared.matches.clone(),
            subscriptions: shared.subscriptions.clone(),
            greeted: false,
            events: Vec::new(),
            last_report: None,
            session_replies: Vec::new(),
            replaced: false,
            issued: None,
            has_session: false,
            hinted,
        }
    }

    /// Decodes all complete frames. Returns the bytes consumed; an error ends the connection.
    pub fn decode(&mut self, bytes: &[u8]) -> (usize, Result<(), Cause>) {
        // Before a reply wakes its caller, whose next request starts another probe.
        self.link.activity.received();
        let mut used = 0;
        loop {
            let handled = match frame::decode(&bytes[used..], frame::PAYLOAD_BYTES_CEILING) {
                Ok(Decoded::Incomplete { .. }) => break,
                Ok(Decoded::Frame(frame)) => {
                    used += frame.whole.len();
                    self.frame(frame)
                }
                Err(error) => Err(Cause::BadFrame(error.to_string())),
            };
            if handled.is_err() {
                return (used, handled);
            }
        }
        (used, Ok(()))
    }

    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Cause> {
        let (head, body) =
            payload::decode(frame.payload).map_err(|error| Cause::BadFrame(error.to_string()))?;
        self.last_report = None;
        match head.family {
            Family::Response => self.response(frame.type_id, head, body),
            Family::Request => self.request(frame.type_id, head.session),
            Family::Protocol => return self.message(frame.type_id, body),
        }
        Ok(())
    }

    fn response(&mut self, type_id: TypeId, head: Head, body: &[u8]) {
        self.has_session |= type_id == wire::auth::AUTH && wire::session::decode_result(body).is_some();
        self.replaced |= head.code == SESSION_REPLACED.result() && !self.ticket_used();
        if self.link.calls.answer(head.session, type_id, head.code, body) || type_id == handshake::KEEP_ALIVE
        {
            return;
        }
        if type_id.module() == wire::session::MODULE {
            return self.session_replies.push((head.session, head.code));
        }
        if self.matches.reply(&self.link, type_id, head, body) {
            return;
        }
        self.counters.late_replies.fetch_add(1, Ordering::Relaxed);
        tracing::debug!(target: "client", %type_id, session = head.session, "ignoring a reply that matches no request");
    }

    fn ticket_used(&self) -> bool {
        self.link.ticket_used.load(Ordering::Relaxed)
    }

    /// Replies to a server request; only keep-alives are supported.
    fn request(&mut self, type_id: TypeId, session: i64) {
        let answer = |out: &mut BytesMut| match type_id {
            handshake::KEEP_ALIVE => handshake::keep_alive_answer(out, session),
            other => payload::encode_refusal(out, other, session, wire::code::UNKNOWN_PROTOCOL.result()),
        };
        if type_id != handshake::KEEP_ALIVE {
            self.counters.unexpected.fetch_add(1, Ordering::Relaxed);
        }
        // A full send buffer needs no reply: its data shows that the client is alive.
        if self.link.outbox.push(64, answer).is_ok() {
            self.link.outbox.wake();
        }
    }

    fn message(&mut self, type_id: TypeId, body: &[u8]) -> Result<(), Cause> {
        match type_id {
            handshake::SHANDSHAKE0 if !self.greeted => {
                is_plain(body)?;
                self.greeted = true;
            }
            REPORT_ERROR => match ReportError::decode(body) {
                Ok(ReportError { from, code, text }) => {
                    // A provider ends a session with a kick, whose code is otherwise the game's.
                    let ends_session = self.has_session
                        && from == report::From::Provider as i64
                        && [SESSION_REPLACED, SESSION_ENDED].iter().any(|end| i64::from(end.number) == code);
                    let from = if ends_session { report::From::Link as i64 } else { from };
                    let report = Report { from, number: code, text, ban: crate::Ban::in_report(code, body) };
                    if report.code() == Some(&SESSION_REPLACED) && self.ticket_used() {
                        // If another login is the cause, the next resume finds that out.
                        return Err(Cause::Broken("the session has left this connection".into()));
                    }
                    self.replaced |= report.code() == Some(&SESSION_REPLACED);
                    if report.code() == Some(&PROVIDER_BROKEN) {
                        self.subscriptions.provider_lost();
                    }
                    self.last_report = Some(report.clone());
                    self.events.push(Event::Report(report));
                }
                Err(error) => return Err(Cause::BadFrame(error.to_string())),
            },
            <Reconnect as wire::Push>::TYPE_ID => {
                let hint = Reconnect::decode(body).map_err(|error| Cause::BadFrame(error.to_string()))?;
                if let Some(hinted) = self.hinted.take() {
                    // The receiver is gone only if the connection is ending.
                    let _ = hinted.send(Duration::from_millis(hint.delay_ms.into()));
                }
            }
            <Issued as wire::Push>::TYPE_ID => {
                self.issued = Some(Issued::decode(body).map_err(|error| Cause::BadFrame(error.to_string()))?);
            }
            framework if framework.module().0 == 0 => {
                self.counters.unexpected.fetch_add(1, Ordering::Relaxed);
                tracing::debug!(target: "client", type_id = %framework, "ignoring an unknown framework message");
            }
            _ if self.subscriptions.push(type_id, body)? => {}
            _ if self.matches.push(type_id, body) => {}
            _ => {
                self.events.push(Event::Push(Push { type_id, body: Bytes::copy_from_slice(body) }));
            }
        }
        Ok(())
    }
}

/// Checks that a greeting requests neither encryption nor compression, which this protocol lacks.
fn is_plain(mut greeting: &[u8]) -> Result<(), Cause> {
    let unreadable = |_| Cause::BadFrame("failed to decode its greeting".into());
    let refuse = |feature: &str| {
        Err(Cause::BadFrame(format!("its greeting requests {feature}, which is not supported")))
    };
    if read_long(&mut greeting).map_err(unreadable)? != 0 {
        return refuse("encryption");
    }
    for _ in 0..read_uint(&mut greeting).map_err(unreadable)? {
        read_long(&mut greeting).map_err(unreadable)?;
    }
    for _ in 0..2 {
        if read_long(&mut greeting).map_err(unreadable)? != 0 {
            return refuse("compression");
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn greeting_with_unsupported_features_is_rejected() {
        assert!(is_plain(&[0, 0, 0, 0, 0]).is_ok());
        assert!(is_plain(&[0, 3, 1, 2, 3, 0, 0, 2, 2, 1]).is_ok(), "Zeze's default greeting");
        assert!(is_plain(&[0]).is_err());
        assert!(is_plain(&[1, 0, 0, 0, 0]).is_err());
        assert!(is_plain(&[0, 0, 1, 0, 0]).is_err());
        assert!(is_plain(&[0, 0xf0, 0xff, 0xff, 0xff, 0xff]).is_err());
        assert!(is_plain(&[]).is_err());
    }
}
