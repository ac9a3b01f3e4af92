//! A provider's connection to the further group of arbiters, as `tables`' client keeps it: under the session of the first group,
//! and no longer than that.

use tables::{Hear, Word};

use super::provider::Body;
use super::seat::{FIRST, FURTHER, NAMES};
use super::talk::{ConnId, Down, Up};
use super::world::World;

/// See the module.
#[derive(Debug, Default)]
pub struct Further {
    pub conn: Option<ConnId>,
    /// It was let in: what is said leaves.
    joined: bool,
}

impl World {
    /// Hears of the directory, now and then, and dials when it has a session and no connection.
    pub fn keep_further(&mut self, body: &mut Body) {
        if self.seats.len() == 1 {
            return;
        }
        if self.rng.one_in(3) {
            body.routing.listed(&self.routes);
        }
        if body.further.conn.is_none()
            && let Some(fence) = body.session.fence()
            && let Some(conn) = self.connect(body.place, FURTHER)
        {
            body.further.conn = Some(conn);
            self.send_up(conn, Up::Join { place: body.place, fence });
        }
    }

    pub fn hear_further(&mut self, body: &mut Body, down: Down) {
        match down {
            Down::Welcome { .. } => {
                body.further.joined = true;
                body.cache.resumed();
            }
            Down::Heard(heard) => {
                body.routing.heard(NAMES[FURTHER], &heard);
                body.cache.heard(&mut vec![heard]);
            }
            Down::Goodbye(_) => self.leave_further(body),
            Down::Renewed { .. } | Down::Done => {}
        }
    }

    pub fn leave_further(&mut self, body: &mut Body) {
        if let Some(conn) = std::mem::take(&mut body.further).conn {
            self.hang_up(conn);
        }
    }

    /// To the group that it takes for the record's; without a session there, it is lost.
    pub fn route(&mut self, body: &Body, word: Word) {
        let conn = match body.routing.group(&word) == NAMES[FIRST] {
            true => body.conn.filter(|_| body.inside),
            false => body.further.conn.filter(|_| body.further.joined),
        };
        if let Some(conn) = conn {
            self.send_up(conn, Up::Word(word));
        }
    }
}
