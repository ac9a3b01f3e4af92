//! In-flight requests of one connection. Each ends once: by its reply, by being dropped, or with the
//! connection.

use std::collections::BTreeMap;
use std::sync::Arc;

use base::TypeId;
use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::oneshot;

use crate::{Cause, Error};

/// The result code and body of a reply, or why none can arrive.
pub(crate) type Answer = Result<(i64, Bytes), Cause>;

/// The table of one connection. A clone is the same table.
#[derive(Debug, Clone, Default)]
pub(crate) struct Calls(Arc<Mutex<Table>>);

#[derive(Debug, Default)]
struct Table {
    last: i64,
    /// Ordered, so that requests fail in creation order on disconnect and simulations are deterministic.
    waiting: BTreeMap<i64, (TypeId, oneshot::Sender<Answer>)>,
    closed: Option<Cause>,
    /// Dropped when the last request ends.
    busy: Option<oneshot::Sender<()>>,
}

impl Table {
    fn remove(&mut self, session: i64) -> Option<(TypeId, oneshot::Sender<Answer>)> {
        let removed = self.waiting.remove(&session);
        if self.waiting.is_empty() {
            self.busy = None;
        }
        removed
    }
}

/// A request's entry in the table; dropping it removes the entry.
#[derive(Debug)]
pub(crate) struct Waiting {
    pub session: i64,
    calls: Calls,
    answer: oneshot::Receiver<Answer>,
}

impl Calls {
    /// Registers a request. The table never holds more than `in_flight_max`.
    pub fn begin(&self, type_id: TypeId, in_flight_max: usize) -> Result<Waiting, Error> {
        let mut table = self.0.lock();
        if let Some(cause) = &table.closed {
            return Err(Error::Closed(cause.clone()));
        }
        if table.waiting.len() >= in_flight_max {
            return Err(Error::Busy { waiting: table.waiting.len() });
        }
        table.last += 1;
        let session = table.last;
        let (sender, answer) = oneshot::channel();
        table.waiting.insert(session, (type_id, sender));
        Ok(Waiting { session, calls: self.clone(), answer })
    }

    /// Allocates a session number for a request whose reply is ignored.
    pub fn number(&self) -> i64 {
        let mut table = self.0.lock();
        table.last += 1;
        table.last
    }

    /// Delivers a reply. Returns false if no request waits for it or its protocol differs.
    pub fn answer(&self, session: i64, type_id: TypeId, code: i64, body: &[u8]) -> bool {
        let mut table = self.0.lock();
        if table.waiting.get(&session).is_none_or(|(asked, _)| *asked != type_id) {
            return false;
        }
        let sender = table.remove(session);
        drop(table);
        sender.is_some_and(|(_, sender)| sender.send(Ok((code, Bytes::copy_from_slice(body)))).is_ok())
    }

    /// The connection ended: every request fails now, and every later one. The first cause stays.
    pub fn close(&self, cause: &Cause) {
        let mut table = self.0.lock();
        table.closed.get_or_insert_with(|| cause.clone());
        let waiting = std::mem::take(&mut table.waiting);
        drop(table);
        for (_, (_, sender)) in waiting {
            // A dropped receiver has already abandoned its request.
            let _ = sender.send(Err(cause.clone()));
        }
    }

    /// Waits until no request is in flight. Only one task may wait.
    pub async fn idle(&self) {
        let (busy, idle) = oneshot::channel();
        {
            let mut table = self.0.lock();
            table.busy = (!table.waiting.is_empty()).then_some(busy);
        }
        let _ = idle.await;
    }

    pub fn in_flight(&self) -> usize {
        self.0.lock().waiting.len()
    }
}

impl Waiting {
    /// The answer. Cancel-safe.
    pub async fn wait(&mut self) -> Answer {
        (&mut self.answer).await.unwrap_or(Err(Cause::ByUs))
    }
}

impl Drop for Waiting {
    fn drop(&mut self) {
        self.calls.0.lock().remove(self.session);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SAY: TypeId = TypeId(0x2_0000_0001);
    const WHO: TypeId = TypeId(0x2_0000_0002);

    #[tokio::test]
    async fn every_request_ends_exactly_once() {
        let calls = Calls::default();
        let begin = || calls.begin(SAY, 3).unwrap();
        let (mut a, mut b, c) = (begin(), begin(), begin());
        assert_eq!(calls.begin(SAY, 3).unwrap_err(), Error::Busy { waiting: 3 });
        assert!(!calls.answer(a.session, WHO, 0, b""), "an answer of another protocol");
        assert!(calls.answer(a.session, SAY, 7, b"x"));
        assert!(!calls.answer(a.session, SAY, 7, b"x"), "twice");
        assert_eq!(a.wait().await, Ok((7, Bytes::from_static(b"x"))));
        drop(c);
        assert_eq!(calls.in_flight(), 1);
        calls.close(&Cause::ByServer);
        assert_eq!(b.wait().await, Err(Cause::ByServer));
        assert_eq!(calls.begin(SAY, 3).unwrap_err(), Error::Closed(Cause::ByServer));
    }
}
