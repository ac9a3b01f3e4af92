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

/// One session's in-flight requests, oldest first. Responses mostly arrive in order, so a scan from the front
/// beats a map. Allocates only to grow.
#[derive(Debug, Default)]
pub struct InFlight(VecDeque<(Generation, Request)>);

impl InFlight {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// A request goes to this provider's connection.
    pub fn add(&mut self, to: Generation, request: Request) {
        self.0.push_back((to, request));
    }

    /// Removes a request that got its response or was not sent. Unknown requests are ignored.
    pub fn settle(&mut self, to: Generation, request: Request) {
        if let Some(index) = self.0.iter().position(|open| *open == (to, request)) {
            self.0.remove(index);
            self.give_back();
        }
    }

    /// Releases the capacity left by a burst.
    fn give_back(&mut self) {
        if self.0.is_empty() && self.0.capacity() > KEPT {
            self.0 = VecDeque::new();
        }
    }

    /// Removes and returns the requests in flight on a lost connection.
    pub fn lose(&mut self, to: Generation) -> Vec<Request> {
        let lost = self.0.iter().filter(|(conn, _)| *conn == to).map(|&(_, request)| request).collect();
        self.0.retain(|(conn, _)| *conn != to);
        self.give_back();
        lost
    }

    /// Removes and returns all requests.
    pub fn take_all(&mut self) -> Vec<Request> {
        std::mem::take(&mut self.0).into_iter().map(|(_, request)| request).collect()
    }

    /// The connection of each in-flight request.
    pub fn conns(&self) -> impl Iterator<Item = Generation> + '_ {
        self.0.iter().map(|&(conn, _)| conn)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(session: i64) -> Request {
        Request { type_id: TypeId(5), session }
    }

    /// Holds: Z-08, Q60.
    #[test]
    fn request_is_settled_once_by_its_provider() {
        let (here, there) = (Generation(1), Generation(2));
        let mut owed = InFlight::default();
        for (to, session) in [(here, 1), (there, 2), (here, 3), (here, 3)] {
            owed.add(to, request(session));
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
            owed.add(Generation(1), request(session));
        }
        (0..1_000).rev().for_each(|session| owed.settle(Generation(1), request(session)));
        assert!(owed.0.capacity() <= KEPT);
        (0..1_000).for_each(|session| owed.add(Generation(1), request(session)));
        assert_eq!(owed.lose(Generation(1)).len(), 1_000);
        assert!(owed.0.capacity() <= KEPT);
    }
}
