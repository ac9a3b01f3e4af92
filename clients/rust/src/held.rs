//! Messages that wait, in order, while the client moves to another linkd.

use base::TypeId;
use prost::Message;
use tokio::sync::oneshot;
use wire::payload::Head;

use crate::calls::Waiting;
use crate::link::{Link, checked_len};
use crate::once::Encoded;
use crate::{Error, Options};

/// Receives a held request's entry in the table of the connection that it was sent on.
pub(crate) type Sent = oneshot::Receiver<Result<Waiting, Error>>;

/// At most `in_flight_max` requests and `outbox_bytes_max` bytes. Dropping it fails the requests.
#[derive(Debug, Default)]
pub(crate) struct Held {
    messages: Vec<Entry>,
    requests: usize,
    bytes: usize,
}

#[derive(Debug)]
struct Entry {
    type_id: TypeId,
    body: Encoded,
    /// `None` for a notification.
    caller: Option<oneshot::Sender<Result<Waiting, Error>>>,
}

impl Held {
    pub fn request(
        &mut self,
        type_id: TypeId,
        body: &impl Message,
        options: &Options,
    ) -> Result<Sent, Error> {
        if self.requests >= options.in_flight_max {
            return Err(Error::Busy { waiting: self.requests });
        }
        let (caller, sent) = oneshot::channel();
        let body = self.reserve(body, options)?;
        self.messages.push(Entry { type_id, body, caller: Some(caller) });
        self.requests += 1;
        Ok(sent)
    }

    pub fn notify(&mut self, type_id: TypeId, body: &impl Message, options: &Options) -> Result<(), Error> {
        let body = self.reserve(body, options)?;
        self.messages.push(Entry { type_id, body, caller: None });
        Ok(())
    }

    fn reserve(&mut self, body: &impl Message, options: &Options) -> Result<Encoded, Error> {
        let bytes = self.bytes + checked_len(body, options.payload_bytes_max)?;
        if self.bytes > 0 && bytes > options.outbox_bytes_max {
            return Err(Error::Busy { waiting: self.bytes });
        }
        self.bytes = bytes;
        Ok(Encoded(body.encode_to_vec()))
    }

    /// Sends everything, except the requests that have timed out or were dropped.
    pub fn release(self, link: &Link, options: &Options) {
        for Entry { type_id, body, caller } in self.messages {
            let Some(caller) = caller else {
                if let Err(error) = link.notify(type_id, &body, options.payload_bytes_max) {
                    tracing::warn!(target: "client", %type_id, %error, "failed to send a held notification; dropping it");
                }
                continue;
            };
            if !caller.is_closed() {
                let sent = link.calls.begin(type_id, options.in_flight_max).and_then(|waiting| {
                    link.send(type_id, Head::request(waiting.session), &body, options.payload_bytes_max)?;
                    Ok(waiting)
                });
                // A caller that is gone has abandoned its request.
                let _ = caller.send(sent);
            }
        }
    }
}
