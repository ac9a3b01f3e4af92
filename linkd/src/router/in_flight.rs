//! Core: a session's in-flight requests. When a provider is lost, the gateway fails its requests.

use std::collections::VecDeque;

use base::{Generation, TypeId};

/// Identifies a request. A client that reuses an id concurrently gets two responses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Request {
    pub type_id: TypeId,
    /// The client's RPC session id.
    pub session: i64,
}

/// Capacity retained while empty.
const KEPT: usize = 64;
/// Keys of one-way messages per session. A further one replaces the least recently used.
const ONE_WAY_KEYS_MAX: usize = 16;
/// Failed requests that are remembered. The late response to an older one reaches the client, which ignores it.
const GIVEN_UP_MAX: usize = 64;

/// One session's in-flight requests, oldest first. Responses mostly arrive in order, so a scan from the front
/// beats a map. Allocates only to grow.
#[derive(Debug, Default)]
pub struct InFlight {
    /// Each with its connection and routing key.
    requests: VecDeque<(Generation, Request, Option<u64>)>,
    /// The latest routing keys of one-way messages, whose end only a Release reveals.
    one_way: Vec<(Generation, u64)>,
    /// The requests that a move has failed, and whose responses may still arrive; newest first.
    given_up: Vec<(Generation, Request)>,
}

impl InFlight {
    pub fn len(&self) -> usize {
        self.requests.len()
    }

    /// A request goes to this provider's connection.
    pub fn add(&mut self, to: Generation, request: Request, key: Option<u64>) {
        self.requests.push_back((to, request, key));
    }

    pub fn add_one_way(&mut self, to: Generation, key: u64) {
        self.one_way.retain(|sent| *sent != (to, key));
        if self.one_way.len() == ONE_WAY_KEYS_MAX {
            self.one_way.remove(0);
        }
        self.one_way.push((to, key));
    }

    pub fn forget_one_way(&mut self, to: Generation) {
        self.one_way.retain(|(conn, _)| *conn != to);
    }

    /// Returns the connections that may have an unfinished message with this routing key.
    pub fn conns_of(&self, key: u64) -> impl Iterator<Item = Generation> + '_ {
        let requests = self.requests.iter().filter_map(|&(conn, _, key)| Some((conn, key?)));
        requests.chain(self.one_way.iter().copied()).filter(move |&(_, of)| of == key).map(|(conn, _)| conn)
    }

    /// Removes a request that got its response or was not sent. Unknown requests are ignored.
    pub fn settle(&mut self, to: Generation, request: Request) {
        if let Some(index) = self.requests.iter().position(|&(conn, open, _)| conn == to && open == request) {
            self.requests.remove(index);
            self.give_back();
        }
    }

    /// Releases the capacity left by a burst.
    fn give_back(&mut self) {
        if self.requests.is_empty() && self.requests.capacity() > KEPT {
            self.requests = VecDeque::new();
        }
    }

    /// Removes and returns the requests in flight on a lost connection.
    pub fn lose(&mut self, to: Generation) -> Vec<Request> {
        let lost =
            self.requests.iter().filter(|(conn, ..)| *conn == to).map(|&(_, request, _)| request).collect();
        self.requests.retain(|(conn, ..)| *conn != to);
        self.give_back();
        lost
    }

    /// Like [`lose`](Self::lose), for a connection that stays open.
    pub fn give_up(&mut self, to: Generation) -> Vec<Request> {
        let lost = self.lose(to);
        self.given_up.splice(..0, lost.iter().map(|&request| (to, request)));
        self.given_up.truncate(GIVEN_UP_MAX.max(lost.len()));
        lost
    }

    /// Returns whether a response is for a request that was given up, and forgets that request.
    pub fn take_given_up(&mut self, from: Generation, request: Request) -> bool {
        let index = self.given_up.iter().position(|&failed| failed == (from, request));
        index.map(|index| self.given_up.remove(index)).is_some()
    }

    /// Removes and returns all requests.
    pub fn take_all(&mut self) -> Vec<Request> {
        std::mem::take(&mut self.requests).into_iter().map(|(_, request, _)| request).collect()
    }

    /// The connection of each in-flight request.
    pub fn conns(&self) -> impl Iterator<Item = Generation> + '_ {
        self.requests.iter().map(|&(conn, ..)| conn)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(session: i64) -> Request {
        Request { type_id: TypeId(5), session }
    }

    /// Holds: Z-08.
    #[test]
    fn request_is_settled_once_by_its_provider() {
        let (here, there) = (Generation(1), Generation(2));
        let mut owed = InFlight::default();
        for (to, session) in [(here, 1), (there, 2), (here, 3), (here, 3)] {
            owed.add(to, request(session), None);
        }
        owed.settle(there, request(1));
        assert_eq!(owed.len(), 4);
        owed.settle(here, request(3));
        assert_eq!(owed.lose(here), [request(1), request(3)]);
        assert_eq!(owed.lose(here), []);
        owed.settle(there, request(2));
        owed.settle(there, request(2));
        assert_eq!(owed.len(), 0);
    }

    #[test]
    fn capacity_is_released_after_a_burst() {
        let mut owed = InFlight::default();
        for session in 0..1_000 {
            owed.add(Generation(1), request(session), None);
        }
        (0..1_000).rev().for_each(|session| owed.settle(Generation(1), request(session)));
        assert!(owed.requests.capacity() <= KEPT);
        (0..1_000).for_each(|session| owed.add(Generation(1), request(session), None));
        assert_eq!(owed.lose(Generation(1)).len(), 1_000);
        assert!(owed.requests.capacity() <= KEPT);
    }
}
