//! Handles requests from other shards' leaders.

use std::rc::Rc;

use base::Generation;
use net::link::{Closed, Handler, Link};
use prost::Message;
use wire::cache::{self, message};
use wire::code;
use wire::node::Frame;

use super::transfer;
use crate::lock_manager::{Event, SlotTransfer};
use crate::server::hub::Hub;

/// The connection of another shard's leader.
pub struct ShardConnection {
    pub hub: Rc<Hub>,
    pub conn: Generation,
    pub link: Link,
    /// This node's shard.
    pub group: Rc<str>,
    /// A partly received slot.
    pub begun: Option<Box<SlotTransfer>>,
}

impl ShardConnection {
    fn adopt(&mut self, call: u64, message: message::Adopt) -> Result<(), Closed> {
        let refuse = |code, text: String| {
            // If the send buffer is full, the peer retries.
            let _ = self.link.refuse(call, code, text);
            Ok(())
        };
        if message.group != *self.group {
            let text = format!("this is shard {:?}, not {:?}", self.group, message.group);
            return refuse(&code::IDENTITY_MISMATCH, text);
        }
        if !self.hub.is_ready() {
            let text = format!("shard {:?} has not fetched the provider sessions yet", self.group);
            return refuse(&code::UNAVAILABLE, text);
        }
        // A probe of whether slots would be accepted.
        let asked = message.moves == 0;
        let read = if asked { Ok(None) } else { transfer::read(message, &mut self.begun) };
        match read.map_err(|error| bad(&error))? {
            Some(parcel) => self.hub.ask(self.conn, call, Event::Adopt(parcel)),
            None => drop(self.link.reply(call, &message::Done {})),
        }
        Ok(())
    }
}

impl Handler for ShardConnection {
    fn frame(&mut self, frame: Frame<'_>) -> Result<(), Closed> {
        match frame.meta.kind {
            cache::LIVING => {
                self.hub.ask(self.conn, frame.meta.call, Event::AskLiving { conn: self.conn });
                Ok(())
            }
            cache::ADOPT => {
                let message = message::Adopt::decode(frame.body).map_err(|error| bad(&error))?;
                self.adopt(frame.meta.call, message)
            }
            kind => Err(bad(&format!("unexpected message kind {} from another shard", kind.0))),
        }
    }

    fn batch_end(&mut self) {
        self.hub.flush();
    }
}

fn bad(error: &impl std::fmt::Display) -> Closed {
    Closed::Refused { code: &code::BAD_MESSAGE, text: error.to_string() }
}
